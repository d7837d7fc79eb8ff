---
# The module's disable_gpg_check would also cover the dependencies, which come from repositories.
- name: Install failoverd with dnf
  ansible.builtin.command: >-
    dnf install --assumeyes --setopt=localpkg_gpgcheck={{ failoverd_package_signed | bool }} {{ failoverd_system.package }}
  environment:
    LC_ALL: C
  register: failoverd_installed
  changed_when: "'Nothing to do' not in failoverd_installed.stdout"

- name: Install a rebuild of the same version
  ansible.builtin.command: >-
    dnf reinstall --assumeyes --setopt=localpkg_gpgcheck={{ failoverd_package_signed | bool }} {{ failoverd_system.package }}
  when: "'Nothing to do' in failoverd_installed.stdout"
  changed_when: true
