---
- name: Read MariaDB's options
  ansible.builtin.command: mariadbd --print-defaults
  register: failoverd_defaults
  environment:
    PATH: /usr/sbin:/usr/libexec
  changed_when: false
  failed_when: failoverd_defaults.rc != 0
  check_mode: false

- name: Refuse to replace a certificate
  ansible.builtin.fail:
    msg: "{{ failoverd_own_certificate }}"
  when: failoverd_defaults.stdout is search('--ssl[-_]cert=(?!' + failoverd_tls_files | regex_escape + ')')

- name: Name the certificate in an option file
  ansible.builtin.copy:
    dest: "{{ failoverd_db.option_file | replace('.cnf', '-tls.cnf') }}"
    content: |
      [mariadb]
      ssl_cert = {{ failoverd_tls_files }}.crt
      ssl_key = {{ failoverd_tls_files }}.key
    mode: "0644"
