---
# A node that is away would be cloned afterwards.
- name: Confirm that all nodes can take part
  ansible.builtin.import_tasks: well.yml

- name: Install the new version of PostgreSQL
  ansible.builtin.package:
    name: "{{ failoverd_database_packages | default(failoverd_db.packages) }}"
    state: present
  register: failoverd_programs

# A rehearsal needs the programs, which --check does not install.
- name: Run the upgrade, or rehearse it  # noqa: run-once[task] (the role needs the linear strategy anyway)
  ansible.builtin.command: >-
    failoverctl upgrade {{ failoverd_service | quote }} --to {{ failoverd_major }}
    {{ '--dry-run' if ansible_check_mode else '--yes' }}
  register: failoverd_upgraded
  when: not ansible_check_mode or failoverd_programs is not changed
  run_once: true
  changed_when: true
  check_mode: false

- name: Show its warnings, and what is left to do  # noqa: run-once[task]
  ansible.builtin.debug:
    var: failoverd_upgraded.stdout_lines
  when: failoverd_upgraded is not skipped
  run_once: true

# The new paths lead to no data yet. With run_once, the witnesses get the fact too.
- name: Preview the other changes with the old version  # noqa: run-once[task]
  ansible.builtin.set_fact:
    failoverd_major: "{{ failoverd_in_force }}"
  when: ansible_check_mode
  run_once: true
