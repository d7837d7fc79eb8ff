---
# Unlike a template's "validate", this runs on all hosts before any gets the file, and also with --check.
- name: Check the new configuration
  ansible.builtin.shell:
    cmd: |
      set -e
      file=$(mktemp)
      trap 'rm -f "$file"' EXIT
      cat >"$file"
      failoverctl -o json config check "$file" --as {{ failoverd_file }}
    stdin: "{{ lookup('ansible.builtin.template', 'failoverd.conf.j2') }}"
  register: failoverd_candidate
  changed_when: false
  failed_when: not failoverd_candidate.stdout
  check_mode: false

- name: Check the configuration in effect, for comparison
  ansible.builtin.command: failoverctl -o json config check -c /run/failoverd/failoverd.conf
  register: failoverd_baseline
  when: failoverd_changes | default([], true) | length > 0
  changed_when: false
  failed_when: not failoverd_baseline.stdout
  check_mode: false

- name: Refuse a bad setting
  ansible.builtin.fail:
    msg: "No configuration was installed: {{ failoverd_objection | trim }}"
  when: failoverd_objection | default('', true) | trim | length > 0
  vars:
    failoverd_objection: >-
      {% if not failoverd_verdict.ok %}
      {{ failoverd_verdict.error.text }} ({{ failoverd_verdict.error.file }}:{{ failoverd_verdict.error.line }})
      {% elif failoverd_was_running and failoverd_verdict.changes | default(none) is none %}
      failoverctl cannot compare it with the one in effect. Upgrade or restart failoverd by hand.
      {% elif failoverd_changes %}
      {% for change in failoverd_changes %}
      {% if change.drops_service %}
      {{ change.text }}; that takes "failoverctl remove", which the role does not run.
      {% elif change.needs not in ['reload', 'restart', 'restart as standby', 'restart of all'] %}
      {{ change.text }}; that takes a {{ change.needs }}, which the role does not do.
      {% endif %}
      {% endfor %}
      {% set faults = failoverd_verdict.machine | selectattr('verdict', 'eq', 'wrong') | list %}
      {% set known = (failoverd_baseline.stdout | from_json).machine | selectattr('verdict', 'eq', 'wrong') | list %}
      {% if faults | length > known | length %}
      {{ faults | reject('in', known) | map(attribute='text') | join('; ') }}
      {% endif %}
      {% endif %}

- name: Write the replication password
  ansible.builtin.template:
    src: passfile.j2
    dest: "{{ failoverd_db.options.passfile }}"
    owner: "{{ failoverd_db.options.user }}"
    mode: "0600"
  when: failoverd_has_database and failoverd_replication_password | default('') | string | length > 0
  no_log: true
  diff: false

- name: Write the configuration
  ansible.builtin.template:
    src: failoverd.conf.j2
    dest: "{{ failoverd_file }}"
    backup: true  # somebody may have written or edited it by hand
    mode: "0644"

- name: Start failoverd
  ansible.builtin.systemd:
    name: failoverd
    state: started
    enabled: true

- name: Reload failoverd
  ansible.builtin.command: failoverctl reload
  when: "'reload' in failoverd_needs"
  changed_when: true
