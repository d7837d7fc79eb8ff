# Compiler and linker flags of libraries, from pkg-config.
#
# pkg-config is asked once for each set of libraries, and not before a recipe needs the answer: the targets that
# install the libraries must work without them.

PKG_CONFIG ?= pkg-config

# $(call pkg_cflags,LIBRARIES), $(call pkg_libs,LIBRARIES). -isystem keeps our warnings out of their headers.
# _GNU_SOURCE includes the feature macros that ncurses asks for.
pkg_cflags = $(patsubst -I%,-isystem %,$(filter-out -D_DEFAULT_SOURCE -D_XOPEN_SOURCE=%,$(call pkg_config,--cflags,$(1))))
pkg_libs   = $(call pkg_config,--libs,$(1))

INCLUDES = $(call pkg_cflags,$(PKG_CONFIG_LIBS))$(uthash_check)
$(BUILD)/tests/unit/%.o $(BUILD)/tests/lib/%.o: INCLUDES += $(call pkg_cflags,cmocka)

# For tools that parse the sources, such as clang-tidy.
.PHONY: print-includes
print-includes:
	@echo $(INCLUDES) $(call pkg_cflags,cmocka)

# $(call pkg_config,OPTION,LIBRARIES) keeps each answer in a variable that is named after the question.
pkg_key     = pkg$(subst $() ,+,$(1) $(sort $(2)))
pkg_config  = $(if $(filter undefined,$(origin $(pkg_key))),$(eval $(pkg_key) := $$(pkg_ask)))$($(pkg_key))
pkg_ask     = $(shell $(PKG_CONFIG) $(1) $(2) 2>/dev/null)$(if $(filter 0,$(.SHELLSTATUS)),,$(pkg_fail))
pkg_missing = $(shell for name in $(2); do $(PKG_CONFIG) --exists $$name 2>/dev/null || echo $$name; done)
pkg_fail    = $(error $(PKG_CONFIG) does not find: $(pkg_missing). Run "make deps TIER=$(pkg_tier)")
pkg_tier    = $(if $(filter cmocka,$(pkg_missing)),check,build)

# uthash is only a header, and pkg-config does not know it. The compiler is asked once.
uthash_found = $(shell $(CC) $(CPPFLAGS) $(CFLAGS) -w -E -include uthash.h -x c /dev/null >/dev/null 2>&1 && echo yes)
uthash_check = $(if $(uthash_known),,$(if $(uthash_found),$(eval uthash_known := yes),$(uthash_fail)))
uthash_fail  = $(error $(CC) does not find: uthash.h. Run "make deps TIER=build")
