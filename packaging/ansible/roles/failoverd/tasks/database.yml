---
# No command gets --yes or --force, so failoverd refuses whatever would replace data.
- name: Issue the database's certificate, and its password if there is none
  ansible.builtin.command: failoverctl -o json tls database {{ failoverd_service | quote }} --if-needed
  register: failoverd_issued
  when: failoverd_secure and not ansible_check_mode
  changed_when: failoverd_issued.rc == 0 and (failoverd_issued.stdout | from_json).databases[0].changed

- name: Make the first master
  when: not failoverd_service_state.epoch | default(0)
  block:
    - name: Give MariaDB its certificate
      ansible.builtin.include_tasks: tls-mariadb.yml
      when: failoverd_database == 'mariadb' and failoverd_issues

    - name: Write MariaDB's option file
      ansible.builtin.copy:
        src: mariadb.cnf
        dest: "{{ failoverd_db.option_file }}"
        mode: "0644"
        force: false
      when: failoverd_database == 'mariadb'

    # Before version 10.6, there is no socket unit.
    - name: List MariaDB's units  # noqa: command-instead-of-module (it only reads)
      ansible.builtin.command: systemctl list-unit-files mariadb.socket mariadb.service
      register: failoverd_units
      when: failoverd_database == 'mariadb'
      changed_when: false
      check_mode: false

    - name: Take MariaDB away from systemd
      ansible.builtin.systemd:
        name: "{{ item }}"
        state: stopped
        enabled: false
      loop: [mariadb.socket, mariadb.service]
      when: failoverd_database == 'mariadb' and item in failoverd_units.stdout

    - name: Look for a database
      ansible.builtin.stat:
        path: "{{ failoverd_db.options.data_dir }}/{{ failoverd_db.sign_of_data }}"
      register: failoverd_data
      when: inventory_hostname == failoverd_first_master

    - name: Adopt or create the database
      ansible.builtin.command: >-
        failoverctl -o json bootstrap {{ failoverd_service | quote }} --if-needed
        {{ '--adopt --restart' if failoverd_data.stat.exists else '--initdb' }}
      register: failoverd_bootstrap
      when: inventory_hostname == failoverd_first_master and not ansible_check_mode
      changed_when: failoverd_bootstrap.rc == 0 and (failoverd_bootstrap.stdout | from_json).changed

# The clones get these settings with the data.
- name: Give PostgreSQL its certificate
  ansible.builtin.include_tasks: tls-postgresql.yml
  when: >-
    failoverd_database == 'postgresql' and failoverd_issues and not ansible_check_mode
    and (inventory_hostname == failoverd_first_master or failoverd_service_state.nodes
         | selectattr('node', 'eq', inventory_hostname) | map(attribute='streaming', default=false) is any)

- name: Clone the master's database
  ansible.builtin.command: failoverctl -o json clone {{ failoverd_service | quote }} --if-needed
  register: failoverd_clone
  when: not ansible_check_mode
  changed_when: failoverd_clone.rc == 0 and (failoverd_clone.stdout | from_json).changed

- name: Let the clients in
  ansible.builtin.include_tasks: hba.yml
  when: failoverd_database == 'postgresql' and failoverd_pg_hba is defined
