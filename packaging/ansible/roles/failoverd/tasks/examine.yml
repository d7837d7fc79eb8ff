---
- name: Identify the distribution
  ansible.builtin.setup:
    gather_subset: ["!all", "!min", distribution, pkg_mgr]
  when: ansible_facts.os_family is not defined

- name: Ask whether failoverd runs  # noqa: command-instead-of-module (it only reads)
  ansible.builtin.command: systemctl is-active failoverd
  register: failoverd_unit
  changed_when: false
  failed_when: failoverd_unit.rc not in [0, 3, 4]
  check_mode: false

# The status is 1 for somebody else's file, and 2 if there is none.
- name: Look for the role's configuration
  ansible.builtin.command: grep -qxF {{ failoverd_mark | quote }} {{ failoverd_file }}
  register: failoverd_marked
  changed_when: false
  failed_when: failoverd_marked.rc not in [0, 1, 2]
  check_mode: false

- name: Refuse what the role cannot do safely
  ansible.builtin.fail:
    msg: "{{ failoverd_obstacle | trim }}"
  when: failoverd_obstacle | default('', true) | trim | length > 0
  vars:
    failoverd_obstacle: >-
      {% set password = failoverd_replication_password | default('') | string %}
      {% if ansible_play_batch | sort != failoverd_members | sort %}
      Run the role on exactly the hosts of the group {{ failoverd_group }}, without --limit or serial. All must be reachable.
      {% elif ansible_facts.os_family not in failoverd_systems %}
      The role knows the families Debian and RedHat, but not {{ ansible_facts.os_family }}.
      {% elif failoverd_database == 'postgresql' and failoverd_postgresql_version is not defined %}
      Set failoverd_postgresql_version to a major version, such as 17.
      {% elif failoverd_has_database and failoverd_first_master | default('') not in failoverd_candidates %}
      Set failoverd_first_master to one of {{ failoverd_candidates | join(', ') }}.
      {% elif failoverd_has_database and password
         and (password.splitlines() != [password] or password.encode() | length > 96) %}
      Set failoverd_replication_password to one line of 1 to 96 bytes.
      {% elif failoverd_marked.rc == 1 %}
      The role did not write {{ failoverd_file }}. To have it replaced, turn on TLS with the cluster's CA,
      and add the line "{{ failoverd_mark }}"
      {% elif failoverd_marked.rc == 2 and 0 in failoverd_members | map('extract', hostvars, ['failoverd_unit', 'rc']) %}
      The cluster runs already, and this host is new. Add it with "failoverctl member add" and "failoverd --join" first.
      {% elif ansible_check_mode and not failoverd_was_running %}
      --check needs a running cluster, but failoverd does not run here.
      {% endif %}

- name: Look whether an earlier run has come as far as strict replication
  ansible.builtin.command: grep -qF 'replication = "strict"' {{ failoverd_file }}
  register: failoverd_strict
  when: failoverd_wants_strict
  changed_when: false
  failed_when: false
  check_mode: false

- name: Note that
  ansible.builtin.set_fact:
    failoverd_is_cloned: "{{ failoverd_strict.rc == 0 }}"
  when: failoverd_wants_strict

- name: Ask who is master
  ansible.builtin.command: failoverctl -o json who-is-master {{ failoverd_service | quote }}
  register: failoverd_master_before
  when: failoverd_was_running and inventory_hostname == failoverd_members[0]
  changed_when: false
  failed_when: false
  check_mode: false
