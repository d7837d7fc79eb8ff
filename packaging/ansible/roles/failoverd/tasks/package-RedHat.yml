---
- name: Install failoverd with dnf
  ansible.builtin.dnf:
    name: "{{ failoverd_system.package }}"
    disable_gpg_check: "{{ not failoverd_package_signed | bool }}"
    state: present
