---
- name: Install failoverd with apt
  ansible.builtin.apt:
    deb: "{{ failoverd_system.package }}"
