---
- name: Look for missing tokens
  ansible.builtin.command: failoverctl -o json auth token list
  register: failoverd_listed
  changed_when: >-
    ansible_check_mode and failoverd_listed.rc == 0 and failoverd_tokens | map(attribute='name')
    is not subset((failoverd_listed.stdout | from_json).tokens | default([], true) | map(attribute='token') | list)
  check_mode: false

- name: Add the tokens
  ansible.builtin.command:
    argv: "{{ ['failoverctl', '-o', 'json', 'auth', 'token', 'add', '--if-needed', '--secret-file', '-', item.name] + item.roles }}"
    stdin: "{{ item.secret }}"
  loop: "{{ failoverd_tokens }}"
  register: failoverd_added
  when: not ansible_check_mode
  changed_when: failoverd_added.rc == 0 and (failoverd_added.stdout | from_json).changed
  ignore_errors: true
  no_log: true

- name: Say why a token was refused
  ansible.builtin.fail:
    msg: >-
      {% for result in failoverd_added.results | default([]) | select('failed') %}
      Token {{ result.item.name }}: {{ result.stderr | default('') or result.stdout | default('') }}
      {% else %}
      Each of failoverd_tokens needs a name, a list of roles and a secret.
      {% endfor %}
  when: failoverd_added is failed

- name: Ask whether authentication is enabled
  ansible.builtin.command: failoverctl -o json auth status
  register: failoverd_auth
  changed_when: ansible_check_mode and failoverd_auth.rc == 0 and not (failoverd_auth.stdout | from_json).enabled
  check_mode: false

- name: Add a token for monitoring
  ansible.builtin.shell:
    cmd: |
      set -e
      umask 077
      failoverctl auth token add monitoring read >/etc/failoverd/monitoring.token.new
      mv /etc/failoverd/monitoring.token.new /etc/failoverd/monitoring.token
    creates: /etc/failoverd/monitoring.token
  when: >-
    failoverd_secure and 'monitoring' not in failoverd_tokens | map(attribute='name')
    and 'monitoring' not in (failoverd_listed.stdout | from_json).tokens | default([], true) | map(attribute='token')

# Only a trusted network, or an operator, leaves it off.
- name: Enable authentication
  ansible.builtin.command: failoverctl auth enable
  when: not (failoverd_auth.stdout | from_json).enabled
  changed_when: true
