---
- name: Upgrade or restart one host
  any_errors_fatal: true
  block:
    - name: Confirm that the cluster can spare it
      ansible.builtin.import_tasks: well.yml

    - name: Move the services away
      ansible.builtin.command: failoverctl drain
      when: failoverd_role == 'member' and 'restart as standby' in failoverd_needs
      changed_when: true

    - name: Upgrade the package
      ansible.builtin.include_tasks: package-{{ ansible_facts.os_family }}.yml
      when: failoverd_has_new_package

    - name: See whether the package has restarted failoverd
      ansible.builtin.import_tasks: status.yml

    - name: Restart it otherwise
      when: failoverd_state.started_ms == failoverd_started | int
      block:
        # A new version may refuse what the running one accepts.
        - name: Check that failoverd would start again
          ansible.builtin.command: failoverctl config check
          changed_when: false

        - name: Restart failoverd
          ansible.builtin.systemd:
            name: failoverd
            state: restarted

    - name: Confirm that it is back
      ansible.builtin.import_tasks: well.yml

    - name: Confirm that it runs the package's version
      ansible.builtin.command: failoverctl -o json status
      register: failoverd_after
      changed_when: false
      failed_when: failoverd_after.rc not in [0, 1] or (failoverd_after.stdout | from_json).version != failoverd_version.stdout
