---
# The other hosts must not even skip these tasks: that would overwrite what they have registered.
- name: Give the turn to {{ failoverd_turn }}
  ansible.builtin.include_tasks: restart.yml
  when: inventory_hostname == failoverd_turn
