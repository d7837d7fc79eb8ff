---
- name: Ask who is master now
  ansible.builtin.command: failoverctl -o json who-is-master {{ failoverd_service | quote }}
  register: failoverd_master_after
  changed_when: false
  failed_when: false
  check_mode: false

- name: Report that the master has moved
  ansible.builtin.debug:
    msg: >-
      The master of {{ failoverd_service }} has moved from {{ failoverd_from }} to {{ failoverd_to }} during this run.
      See "failoverctl history".
  when: failoverd_master_after.rc == 0 and failoverd_from != failoverd_to
  changed_when: true
  vars:
    failoverd_from: "{{ (failoverd_master_before.stdout | from_json).master }}"
    failoverd_to: "{{ (failoverd_master_after.stdout | from_json).master }}"
