# Compiler and linker flags of libraries, from pkg-config.
#
# pkg-config is asked once for each set of libraries, and not before a recipe needs the answer: the targets that
# install the libraries must work without them.

PKG_CONFIG ?= $(CROSS:%=%-)pkg-config

# The oldest versions that will do. tests/lib/floor.sh builds with them.
OLDEST := glibc=2.34 linux-headers=5.14 libcurl=7.76 jansson=2.13 libssl=3.0 libcrypto=3.0 \
          libconfuse=3.3 libevent_core=2.1 libmariadb=3.1 libpcre2-8=10.36 libpq=13 libsystemd=247

# $(call pkg_cflags,LIBRARIES), $(call pkg_libs,LIBRARIES). -isystem keeps our warnings out of their headers.
# _GNU_SOURCE includes the feature macros that ncurses asks for.
pkg_cflags = $(patsubst -I%,-isystem %,$(filter-out -D_DEFAULT_SOURCE -D_XOPEN_SOURCE=%,$(call pkg_config,--cflags,$(1))))
pkg_libs   = $(call pkg_config,--libs,$(1))

INCLUDES = $(call pkg_cflags,$(PKG_CONFIG_LIBS))$(uthash_check)$(age_check)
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
pkg_fail    = $(error $(PKG_CONFIG) does not find: $(pkg_missing). $(pkg_advice))
pkg_advice  = $(if $(CROSS),Install pkgconf and these libraries for $(CROSS),Run "make deps TIER=$(pkg_tier)")
pkg_tier    = $(if $(filter cmocka,$(pkg_missing)),check,build)

# uthash is only a header, and pkg-config does not know it. The compiler is asked once.
uthash_found = $(shell $(CC) $(CPPFLAGS) $(CFLAGS) -w -E -include uthash.h -x c /dev/null >/dev/null 2>&1 && echo yes)
uthash_check = $(if $(uthash_known),,$(if $(uthash_found),$(eval uthash_known := yes),$(uthash_fail)))
uthash_fail  = $(error $(CC) does not find: uthash.h. Run "make deps TIER=build")

# Asked once, too.
age_check = $(if $(age_known),,$(eval age_known := yes)$(call age_fail,$(shell $(age_ask))))
age_ask   = $(CC) $(CPPFLAGS) $(CFLAGS) -w -E -dM -include features.h -include linux/version.h -x c /dev/null | \
            PKG_CONFIG='$(PKG_CONFIG)' sh packaging/make/too-old.sh $(OLDEST)
age_fail  = $(if $(1),$(error $(1) See docs/start/install.md))
