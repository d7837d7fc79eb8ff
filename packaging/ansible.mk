# The Ansible role with its example playbook.

.PHONY: install-ansible
install: install-ansible
install-ansible:
	cd packaging && find ansible/ansible.cfg ansible/inventory.yml ansible/site.yml ansible/roles -type f | while read -r file; do \
		install -D -m 644 $$file $(abspath $(DESTDIR)$(PREFIX))/share/failoverd/$$file || exit; \
	done
