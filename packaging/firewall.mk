# Names for failoverd's default ports. They open nothing until an administrator allows them.

.PHONY: install-firewall
install: install-firewall
install-firewall:
	install -D -m 644 -t $(DESTDIR)/usr/lib/firewalld/services packaging/firewall/*.xml
	install -D -m 644 packaging/firewall/ufw $(DESTDIR)/etc/ufw/applications.d/failoverd
