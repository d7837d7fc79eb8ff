---
- name: Ask which certificate PostgreSQL uses
  ansible.builtin.command: >-
    {{ failoverd_psql }} "SELECT current_setting('ssl_cert_file') WHERE current_setting('ssl')::bool"
  register: failoverd_used
  changed_when: false

- name: Refuse to replace a certificate
  ansible.builtin.fail:
    msg: "{{ failoverd_own_certificate }}"
  when: failoverd_used.stdout not in ['', '/etc/ssl/certs/ssl-cert-snakeoil.pem', failoverd_tls_files + '.crt']

- name: Turn TLS on
  ansible.builtin.command: >-
    {{ failoverd_psql }} "ALTER SYSTEM SET ssl_cert_file = '{{ failoverd_tls_files }}.crt'"
    -c "ALTER SYSTEM SET ssl_key_file = '{{ failoverd_tls_files }}.key'"
    -c "ALTER SYSTEM SET ssl = on" -c "SELECT pg_reload_conf()"
  when: failoverd_used.stdout != failoverd_tls_files + '.crt'
  changed_when: true
