# The monitoring plugin, which is failoverctl under another name, and files for monitoring systems.

.PHONY: install-monitoring
install: install-monitoring
install-monitoring:
	install -d $(addprefix $(DESTDIR)$(PREFIX)/,lib/nagios/plugins share/failoverd)
	ln -sf ../../../bin/failoverctl $(DESTDIR)$(PREFIX)/lib/nagios/plugins/check_failoverd
	install -m 644 packaging/monitoring/* $(DESTDIR)$(PREFIX)/share/failoverd/
	sed -i 's|/usr/local/|$(PREFIX)/|' $(addprefix $(DESTDIR)$(PREFIX)/share/failoverd/,nagios.cfg icinga2.conf)
