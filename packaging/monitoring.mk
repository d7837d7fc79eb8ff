# The monitoring plugin, which is failoverctl under another name, and files for monitoring systems.

# The RHEL family has its plugins below lib64.
PLUGIN_LIB ?= lib

.PHONY: install-monitoring
install: install-monitoring
install-monitoring:
	install -d $(addprefix $(DESTDIR)$(PREFIX)/,$(PLUGIN_LIB)/nagios/plugins share/failoverd)
	ln -sf ../../../bin/failoverctl $(DESTDIR)$(PREFIX)/$(PLUGIN_LIB)/nagios/plugins/check_failoverd
	install -m 644 packaging/monitoring/* $(DESTDIR)$(PREFIX)/share/failoverd/
	sed -i 's|/usr/local/|$(PREFIX)/|; s|/lib/nagios/|/$(PLUGIN_LIB)/nagios/|' $(addprefix $(DESTDIR)$(PREFIX)/share/failoverd/,nagios.cfg icinga2.conf)
