---
argument_specs:
  main:
    short_description: Set up, reconfigure and upgrade a failoverd cluster
    description: Run the role on all members in one play. Each member is named as in the inventory.
    options:
      failoverd_group:
        description: The inventory group that has the members.
        default: failoverd
      failoverd_address:
        description: The IP address or host name at which the other members reach this host. Set it in the inventory.
        required: true
      failoverd_role:
        description: A witness only votes. Set it in the inventory.
        choices: [member, witness]
        default: member
      failoverd_member_options:
        description: Options of this host's member block, such as its site and ports. Set them in the inventory.
        type: dict
      failoverd_package:
        description: The .deb or .rpm file on the controller. Another one starts a rolling upgrade.
        type: path
        required: true
      failoverd_package_signed:
        description: Whether dnf checks the signature of that file.
        type: bool
        default: false
      failoverd_cluster:
        description: The name of the cluster. It cannot be changed.
        required: true
      failoverd_service:
        description: The name of the service. It cannot be changed.
        required: true
      failoverd_vips:
        description: The virtual IPs, each as ADDRESS/PREFIX or as a dictionary with the options of a vip block.
        type: list
        elements: raw
        default: []
      failoverd_database:
        description: The service's database.
        choices: [postgresql, mariadb, none]
        required: true
      failoverd_postgresql_version:
        description: The major version. Required with PostgreSQL.
        type: int
      failoverd_postgresql_upgrade:
        description: Allows a major upgrade, if the database is older than that version. Only a backup can undo it.
        type: bool
        default: false
      failoverd_database_packages:
        description: >-
          The packages of the database, which are installed but never upgraded. The default is the distribution's,
          except for PostgreSQL on RPM systems, where it is PGDG's.
        type: list
        elements: str
      failoverd_first_master:
        description: The host whose database is adopted, or created if it has none. Required with a database.
      failoverd_replication_password:
        description: One line of at most 96 bytes. Without it, the cluster makes its own.
        no_log: true
      failoverd_secure:
        description: >-
          Adds what "failoverctl setup" does: certificates from the cluster's CA by which your clients can verify the
          databases, strict replication for three of them, and a token in /etc/failoverd/monitoring.token on the first host.
        type: bool
        default: false
      failoverd_pg_hba:
        description: Lines for the clients, which are kept in a block at the end of pg_hba.conf. An empty list removes it.
        type: list
        elements: str
      failoverd_tokens:
        description: Tokens for clients of the API. They are added, but never changed or removed.
        type: list
        elements: dict
        default: []
        options:
          name:
            description: The name of the token.
            required: true
          roles:
            description: Its roles, such as read or operate.
            type: list
            elements: str
            required: true
          secret:
            description: The output of "echo fod.NAME.$(openssl rand -hex 32)".
            required: true
            no_log: true
      failoverd_cluster_options:
        description: Options of the cluster block.
        type: dict
        default: {}
      failoverd_service_options:
        description: Options of the service block.
        type: dict
        default: {}
      failoverd_database_options:
        description: Options of the postgres or mysql block.
        type: dict
        default: {}
      failoverd_service_blocks:
        description: Text for the service block, such as checks and hooks. It is logged, so keep secrets out of it.
        default: ""
      failoverd_timeout:
        description: How long to wait for a quorum, or for a healthy cluster.
        default: 5min
