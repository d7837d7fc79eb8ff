---
# This comes before the new configuration, whose paths lead to no data until the upgrade is done.
- name: Look at the running database
  ansible.builtin.import_tasks: status.yml

- name: Upgrade PostgreSQL
  when: failoverd_running.epoch | default(0) > 0 and failoverd_in_force | int < failoverd_major | int
  vars:
    failoverd_running: "{{ failoverd_state.services | selectattr('name', 'eq', failoverd_service) | first | default({}) }}"
    # 0 if failoverd is too old to tell.
    failoverd_in_force: >-
      {{ failoverd_running.upgrade.version | default(
           failoverd_running.nodes | map(attribute='database_version', default=0) | max, true) }}
  block:
    - name: Refuse a major upgrade that nobody has asked for
      ansible.builtin.fail:
        msg: >-
          The database has PostgreSQL {{ failoverd_in_force }}, but failoverd_postgresql_version is {{ failoverd_major }}.
          To upgrade it, which only a backup can undo, set failoverd_postgresql_upgrade to true.
      when: not failoverd_postgresql_upgrade | bool and failoverd_in_force | int > 0

    - name: Install the new version, and switch to it
      ansible.builtin.include_tasks: major-upgrade.yml
      when: failoverd_postgresql_upgrade | bool
