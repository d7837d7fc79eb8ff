---
- name: Set up a failoverd cluster
  hosts: failoverd
  become: true
  gather_facts: false
  roles:
    - failoverd
