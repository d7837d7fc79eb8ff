---
- name: Wait until the cluster is healthy
  ansible.builtin.command: failoverctl wait well --timeout {{ failoverd_timeout | quote }}
  changed_when: false
  check_mode: false
