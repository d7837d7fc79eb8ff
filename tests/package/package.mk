# The Debian package, its manual pages and completion, and what `make install` makes.

.PHONY: package
package: all
	$(Q)$(PYTEST) tests/package
