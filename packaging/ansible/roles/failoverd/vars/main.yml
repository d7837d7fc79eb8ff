---
failoverd_file: /etc/failoverd/failoverd.conf
failoverd_mark: "# Managed by the Ansible role failoverd."
failoverd_members: "{{ groups[failoverd_group] | default([]) }}"
failoverd_witnesses: >-
  {{ failoverd_members | map('extract', hostvars) | selectattr('failoverd_role', 'defined')
     | selectattr('failoverd_role', 'eq', 'witness') | map(attribute='inventory_hostname') | list }}
failoverd_candidates: "{{ failoverd_members | reject('in', failoverd_witnesses) | list }}"
failoverd_has_database: "{{ failoverd_database != 'none' and failoverd_role == 'member' }}"
failoverd_was_running: "{{ failoverd_unit.rc == 0 }}"

failoverd_major: "{{ failoverd_postgresql_version | default(0) }}"
failoverd_systems:
  Debian:
    package: /var/cache/failoverd.deb
    print_version: dpkg-deb --show --showformat=${Version}
    postgresql:
      packages: ["postgresql-{{ failoverd_major }}"]
      options:
        data_dir: /var/lib/postgresql/{{ failoverd_major }}/main
        version: "{{ failoverd_major }}"
    mariadb:
      packages: [mariadb-server, mariadb-backup]
      option_file: /etc/mysql/mariadb.conf.d/70-failoverd.cnf
      options:
        data_dir: /var/lib/mysql
  RedHat:
    package: /var/cache/failoverd.rpm
    print_version: rpm --query --queryformat=%{VERSION} --package
    postgresql:
      packages: ["postgresql{{ failoverd_major }}-server"]
      options:
        data_dir: /var/lib/pgsql/{{ failoverd_major }}/data
        version: "{{ failoverd_major }}"
    mariadb:
      packages: [mariadb-server, mariadb-backup]
      option_file: /etc/my.cnf.d/zz-failoverd.cnf
      options:
        data_dir: /var/lib/mysql
        socket: /var/lib/mysql/mysql.sock
failoverd_system: "{{ failoverd_systems[ansible_facts.os_family] }}"

failoverd_kinds:
  postgresql:
    block: postgres
    sign_of_data: PG_VERSION
    tls_dir: /etc/ssl/failoverd
    passfile: /etc/failoverd/pgpass
    options:
      user: postgres
      replication_user: failoverd
  mariadb:
    block: mysql
    sign_of_data: mysql
    tls_dir: /etc/mysql/failoverd
    passfile: /etc/failoverd/replication
    options:
      user: mysql
failoverd_db: >-
  {{ failoverd_kinds[failoverd_database]
     | combine(failoverd_system[failoverd_database], {'options': failoverd_tls_options if failoverd_secure else {}},
               {'options': failoverd_password_options}, {'options': failoverd_database_options}, recursive=true) }}
# Without a passfile, the cluster makes a password.
failoverd_password_options: >-
  {{ {'passfile': failoverd_kinds[failoverd_database].passfile}
     if failoverd_secure or failoverd_replication_password | default('') | string | length > 0 else {} }}
failoverd_tls_files: "{{ failoverd_kinds[failoverd_database].tls_dir }}/{{ failoverd_service }}"
failoverd_tls_options:
  sslmode: verify-full
  sslrootcert: "{{ failoverd_tls_files }}-ca.crt"
failoverd_issues: "{{ failoverd_secure and 'sslrootcert' not in failoverd_database_options }}"
failoverd_own_certificate: >-
  The database has a certificate of its own, which the role does not replace. Give each node one, and name their CA as
  sslrootcert in failoverd_database_options.
# Until a standby has been cloned, strict would stop all commits of an existing database.
failoverd_wants_strict: "{{ failoverd_secure and failoverd_database != 'none' and failoverd_candidates | length > 2 }}"
failoverd_replication: >-
  {{ {'replication': 'strict' if failoverd_wants_strict and failoverd_is_cloned else 'sync'}
     if failoverd_secure and failoverd_database != 'none' else {} }}
failoverd_psql: >-
  runuser -u {{ failoverd_db.options.user }} -- psql -p {{ failoverd_db.options.port | default(5432) }}
  -h {{ failoverd_db.options.socket_dir | default('/run/postgresql') }} -d postgres -XAtqc

# These read the answers that the tasks have registered.
failoverd_verdict: "{{ failoverd_candidate.stdout | from_json }}"
failoverd_changes: "{{ failoverd_verdict.changes if failoverd_was_running else [] }}"
failoverd_needs: "{{ failoverd_changes | map(attribute='needs') | list }}"
failoverd_state: "{{ failoverd_status.stdout | from_json }}"
failoverd_has_new_package: >-
  {{ failoverd_copy is changed or failoverd_newer.stdout != '' or failoverd_version.stdout != failoverd_state.version }}
failoverd_service_state: "{{ failoverd_state.services | selectattr('name', 'eq', failoverd_service) | first }}"
