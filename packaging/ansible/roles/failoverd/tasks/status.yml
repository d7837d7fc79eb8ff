---
- name: Read this member's status
  ansible.builtin.command: failoverctl -o json status
  register: failoverd_status
  until: failoverd_status.rc in [0, 1] and (failoverd_status.stdout | from_json).node == inventory_hostname
  retries: 60
  delay: 1
  changed_when: false
  failed_when: failoverd_status.rc not in [0, 1]
  check_mode: false
