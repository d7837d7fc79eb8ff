---
- name: Copy the package
  ansible.builtin.copy:
    src: "{{ failoverd_package }}"
    dest: "{{ failoverd_system.package }}"
    mode: "0644"
  register: failoverd_copy
  diff: false

- name: Read its version
  ansible.builtin.command: "{{ failoverd_system.print_version }} {{ failoverd_system.package }}"
  register: failoverd_version
  when: not (ansible_check_mode and failoverd_copy is changed)
  changed_when: false
  check_mode: false

# A rebuild has the same version. The times also hold after an interrupted run.
- name: See whether it was copied after the last installation
  ansible.builtin.command: find {{ failoverd_system.package }} -newermc /usr/sbin/failoverd
  register: failoverd_newer
  changed_when: false
  failed_when: false
  check_mode: false

# The package restarts a running failoverd, so such a host waits for its turn.
- name: Install it where failoverd does not run
  ansible.builtin.include_tasks: package-{{ ansible_facts.os_family }}.yml
  when: not failoverd_was_running

- name: Install the database
  ansible.builtin.package:
    name: "{{ failoverd_database_packages | default(failoverd_db.packages) }}"
    state: present
  when: failoverd_has_database and not failoverd_was_running
