---
- name: Look for a certificate
  ansible.builtin.command: failoverctl -o json tls status
  register: failoverd_tls
  # While this member starts, another one may answer.
  until: >-
    failoverd_tls.rc in [0, 1] and inventory_hostname in
    (failoverd_tls.stdout | from_json).members | selectattr('connection', 'eq', 'self') | map(attribute='name')
  retries: 60
  delay: 1
  changed_when: false
  failed_when: failoverd_tls.rc not in [0, 1]
  check_mode: false

- name: Issue the missing certificates
  ansible.builtin.include_tasks: certificates.yml
  when: not ansible_check_mode and not (failoverd_tls.stdout | from_json).expires

- name: Wait for a quorum
  ansible.builtin.command: failoverctl wait quorum --timeout {{ failoverd_timeout | quote }}
  changed_when: false
  check_mode: false

- name: Set up authentication
  ansible.builtin.include_tasks: access.yml
  when: inventory_hostname == failoverd_members[0]

- name: Look at the cluster
  ansible.builtin.import_tasks: status.yml
