---
# There are no handlers, because an interrupted run would lose them. Each run asks the hosts what is left to do.
- name: Stop all hosts at the first failure
  any_errors_fatal: true
  block:
    - name: Examine the inventory and the hosts
      ansible.builtin.import_tasks: examine.yml

    - name: Install the packages
      ansible.builtin.import_tasks: install.yml

    - name: Compare PostgreSQL's version with the inventory's
      ansible.builtin.include_tasks: major.yml
      when: failoverd_database == 'postgresql' and failoverd_has_database and failoverd_was_running

    - name: Configure and start failoverd
      ansible.builtin.import_tasks: configure.yml

    - name: Form the cluster
      ansible.builtin.import_tasks: cluster.yml

    - name: Set up the databases
      ansible.builtin.include_tasks: database.yml
      when: failoverd_has_database

    - name: Make replication strict
      ansible.builtin.include_tasks: strict.yml
      when: failoverd_wants_strict and not failoverd_is_cloned

    - name: Note whether this host needs an upgrade or a restart
      ansible.builtin.set_fact:
        failoverd_is_due: "{{ failoverd_upgrade or failoverd_restart }}"
        failoverd_started: "{{ failoverd_state.started_ms }}"
      vars:
        failoverd_upgrade: "{{ failoverd_was_running and failoverd_has_new_package }}"
        failoverd_restart: "{{ failoverd_needs | reject('eq', 'reload') | list | length > 0 }}"
      changed_when: failoverd_upgrade or failoverd_changes | length > 0

    # Every host includes every turn, by one host's view. Ansible would not keep the order otherwise.
    - name: Upgrade or restart the witnesses, the standbys and then the master
      ansible.builtin.include_tasks: turn.yml
      loop: >-
        {{ failoverd_witnesses + failoverd_candidates | reject('in', failoverd_masters) | list
           + failoverd_candidates | select('in', failoverd_masters) | list }}
      loop_control:
        loop_var: failoverd_turn
      vars:
        failoverd_masters: >-
          {{ (hostvars[failoverd_members[0]].failoverd_status.stdout | from_json).services
             | map(attribute='holder', default='') | list }}
      when: not ansible_check_mode and hostvars[failoverd_turn].failoverd_is_due

    - name: Confirm the result
      ansible.builtin.import_tasks: well.yml

    - name: Compare the master with the one at the start
      ansible.builtin.include_tasks: report.yml
      when: failoverd_master_before.rc | default(1) == 0
