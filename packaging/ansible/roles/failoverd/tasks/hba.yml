---
- name: Find pg_hba.conf
  ansible.builtin.command: "{{ failoverd_psql }} 'SHOW hba_file'"
  register: failoverd_hba_file
  changed_when: false
  check_mode: false

- name: Write the clients' rules
  ansible.builtin.blockinfile:
    path: "{{ failoverd_hba_file.stdout }}"
    marker: "# {mark} of the clients' rules from Ansible"
    block: "{{ failoverd_pg_hba | join('\n') }}"
    # Only the server can check the rules, and only in their place. It does not start with a bad file.
    validate: >-
      sh -ec 'cp -p "$1" "$1.failoverd"; cat "$0" >"$1";
      errors=$({{ failoverd_psql }} "$2") || errors="the server does not answer";
      cp -p "$1.failoverd" "$1"; rm "$1.failoverd"; echo "$errors" >&2; test -z "$errors"'
      %s {{ failoverd_hba_file.stdout | quote }}
      "SELECT concat('pg_hba.conf, line ', line_number, ': ', error) FROM pg_hba_file_rules WHERE type IS NULL"
  register: failoverd_hba

# The times tell whether an interrupted run has left that undone.
- name: Reload PostgreSQL
  ansible.builtin.command: >-
    {{ failoverd_psql }} "SELECT pg_reload_conf() WHERE {{ failoverd_hba is changed }}
    OR (pg_stat_file(current_setting('hba_file'))).modification > pg_conf_load_time()"
  register: failoverd_hba_reload
  changed_when: failoverd_hba_reload.stdout == 't'
