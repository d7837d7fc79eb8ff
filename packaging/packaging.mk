# The version, manual pages and completion, and the Debian package.

# The newest heading of the changes is the version of all that is built.
VERSION := $(shell sed -n 's/^\#\# \([0-9][^ ]*\).*/\1/p' CHANGELOG.md | head -n 1)

# "git archive" writes the commit into packaging/commit. A package's copy of the sources inherits it.
ifndef SOURCE_COMMIT
SOURCE_COMMIT := $(shell grep -oE '^[0-9a-f]{12}' packaging/commit || \
        git --git-dir=.git rev-parse --short=12 HEAD 2>/dev/null || echo unknown)
endif
export SOURCE_COMMIT

# Only the programs name the commit, or each commit would have all tests linked again. Their object hides the archive's.
version_flags = -DFAILOVERD_VERSION='"$(VERSION)"' -DFAILOVERD_COMMIT='"$(1)"'
$(BUILD)/election/base/version.o: override CFLAGS += $(call version_flags,unknown)
$(BUILD)/election/base/version.o: $(BUILD)/version
$(BUILD)/commit.o: election/base/version.c $(BUILD)/version $(BUILD)/commit
	$(Q)$(CC) $(CPPFLAGS) $(CFLAGS) $(call version_flags,$(SOURCE_COMMIT)) -c -o $@ $<

# Written only when it is another one.
$(BUILD)/version: STAMP = $(VERSION)
$(BUILD)/commit: STAMP = $(SOURCE_COMMIT)
$(BUILD)/version $(BUILD)/commit: FORCE
	@mkdir -p $(@D)
	@echo '$(STAMP)' | cmp -s - $@ || echo '$(STAMP)' >$@

# Pages and completion: templates, filled with the tables of commands and options.
MANUAL := $(patsubst packaging/manual/%.in,$(BUILD)/manual/%,$(wildcard packaging/manual/*.in))
all: $(MANUAL)

$(BUILD)/manual/%: packaging/manual/%.in $(BUILD)/write-manual
	$(Q)mkdir -p $(@D)
	$(Q)$(emulator) $(BUILD)/write-manual <$< >$@.part && mv $@.part $@

$(BUILD)/write-manual: $(BUILD)/$(ROOM_manual)/main.o $(call archives,$(NEEDS_manual))
	@echo "  LD   $@"
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $^ $(call pkg_libs,$(LINK_failoverctl) $(LINK_failoverd)) -lm

.PHONY: docs
docs: $(BUILD)/write-manual
	$(Q)$(PYTHON) packaging/manual/reference.py $(BUILD)

.PHONY: deb rpm FORCE
deb:
	$(Q)CROSS=$(CROSS) packaging/deb.sh $(VERSION) $(ABSOLUTE_BUILD) $(patsubst -j%,%,$(filter -j%,$(MAKEFLAGS)))

rpm:
	$(if $(CROSS),$(error "make rpm" cannot cross-build. Run it on a machine of that architecture))
	$(Q)packaging/rpm/build.sh $(VERSION) $(ABSOLUTE_BUILD) $(patsubst -j%,%,$(filter -j%,$(MAKEFLAGS)))
