---
- name: Write the configuration for a cluster with standbys
  ansible.builtin.template:
    src: failoverd.conf.j2
    dest: "{{ failoverd_file }}"
    mode: "0644"
  vars:
    failoverd_replication: {replication: strict}
  register: failoverd_stricter

- name: Reload failoverd  # noqa: no-handler (see main.yml)
  ansible.builtin.command: failoverctl reload
  when: failoverd_stricter is changed
  changed_when: true
