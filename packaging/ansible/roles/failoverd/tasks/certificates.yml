---
- name: Get a certificate from a member that has the CA's key
  vars:
    failoverd_answers: "{{ failoverd_members | map('extract', hostvars, ['failoverd_tls', 'stdout']) | map('from_json') | list }}"
    failoverd_signers: "{{ failoverd_members | zip(failoverd_answers) | selectattr('1.ca_key') | map('first') | list }}"
    failoverd_signer: "{{ (failoverd_signers + failoverd_candidates) | first }}"
  block:
    - name: Refuse to create a second CA
      ansible.builtin.fail:
        msg: Some members have certificates, but none has the CA's key. Run "failoverd --replace-ca".
      when: not failoverd_signers and failoverd_answers | map(attribute='expires') is any

    # Its output has tokens. Without them, a failure can be shown.
    - name: Create the CA
      ansible.builtin.shell: failoverd --init-ca --if-needed >/dev/null
      when: inventory_hostname == failoverd_signer
      changed_when: true

    - name: Join the cluster
      when: inventory_hostname != failoverd_signer
      block:
        - name: Get a token
          ansible.builtin.command: failoverctl -o json tls token {{ inventory_hostname | quote }}
          delegate_to: "{{ failoverd_signer }}"
          register: failoverd_invitation
          until: failoverd_invitation.rc == 0
          retries: 15
          delay: 1
          changed_when: true
          no_log: true

        # The signer takes a moment to load its own certificate.
        - name: Exchange it for a certificate
          ansible.builtin.command:
            cmd: failoverd --join - --if-needed
            stdin: "{{ (failoverd_invitation.stdout | from_json).token }}"
          register: failoverd_join
          until: failoverd_join.rc == 0
          retries: 15
          delay: 1
          changed_when: true
          no_log: true
      rescue:
        - name: Say why this host has no certificate
          ansible.builtin.fail:
            msg: "{{ (failoverd_join | default(failoverd_invitation)).stderr | default('The command could not be run.') }}"
