---
# Keep failoverd_tokens in a vault.
failoverd:
  hosts:
    db1:
      failoverd_address: 10.0.0.1
    db2:
      failoverd_address: 10.0.0.2
    witness:
      failoverd_address: 10.0.0.3
      failoverd_role: witness
  vars:
    ansible_host: "{{ failoverd_address }}"
    failoverd_package: failoverd.deb
    failoverd_secure: true  # certificates that clients can verify, and a token for monitoring
    failoverd_cluster: prod
    failoverd_service: orders
    failoverd_vips: [10.0.0.100/24]
    failoverd_database: postgresql  # or mariadb, or none for an address alone
    failoverd_postgresql_version: 15
    failoverd_first_master: db1
    # failoverd_pg_hba: [host all app 10.0.0.0/24 scram-sha-256]
