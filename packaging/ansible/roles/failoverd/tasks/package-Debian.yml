---
- name: Install failoverd with apt  # noqa: command-instead-of-module (the module skips a rebuild of the same version)
  ansible.builtin.command: >-
    apt-get install --yes --reinstall -o DPkg::Lock::Timeout=60 -o DPkg::Options::=--force-confold
    {{ failoverd_system.package }}
  environment:
    DEBIAN_FRONTEND: noninteractive
  changed_when: true
