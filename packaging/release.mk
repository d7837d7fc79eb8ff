# What a release publishes beside the packages: an apt repository, the sources, and the manual as a site.

.PHONY: repository dist site
REPOSITORY ?= $(BUILD)/repository
repository: $(if $(KEY),deb)
	$(if $(KEY),,$(error Name the key that signs it, as in: make repository KEY=you@example.org))
	$(Q)for package in $(BUILD)/failoverd_$(VERSION)_*.deb; do \
		packaging/repository.sh '$(REPOSITORY)' '$(KEY)' $$package || exit; \
	done

dist:
	$(Q)git diff --quiet HEAD || { echo '"make dist" needs a clone without uncommitted changes.' >&2; exit 1; }
	$(Q)mkdir -p $(BUILD)
	$(Q)git -c tar.umask=022 archive --prefix=failoverd-$(VERSION)/ -o $(BUILD)/failoverd-$(VERSION).tar.gz HEAD
	$(Q)cd $(BUILD) && sha256sum failoverd-$(VERSION).tar.gz >failoverd-$(VERSION).tar.gz.sha256
	@echo $(BUILD)/failoverd-$(VERSION).tar.gz

# The headings and links of the index become the navigation.
site:
	$(Q)tests/lib/deps.sh build mkdocs python3-pymdownx
	$(Q)rm -rf $(BUILD)/pages
	$(Q)packaging/copy-manual.sh $(BUILD)/pages/docs
	$(Q)cd $(BUILD)/pages/docs && mv README.md overview.md && sed -i 's,README\.md\([)#]\),overview.md\1,g' *.md */*.md
	$(Q)cp packaging/mkdocs.yml $(BUILD)/pages/
	$(Q)sed -n '/^## /,$$p' $(BUILD)/pages/docs/index.md | grep -oE '^## .*|\]\([^)#]+\.md\)' | \
		sed -E 's/^## (.*)/  - "\1":/; s/^\]\((.*)\)/    - \1/' >>$(BUILD)/pages/mkdocs.yml
	$(Q)mkdocs build --strict -f $(BUILD)/pages/mkdocs.yml
	@echo $(BUILD)/site/index.html
