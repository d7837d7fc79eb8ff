# A policy module for PostgreSQL. It does nothing until an administrator loads it.

.PHONY: install-selinux
install: install-selinux
install-selinux:
	install -D -m 644 -t $(DESTDIR)$(PREFIX)/share/failoverd packaging/failoverd.cil
