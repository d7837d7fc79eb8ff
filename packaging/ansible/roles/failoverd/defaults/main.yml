---
# meta/argument_specs.yml describes all variables.
failoverd_group: failoverd
failoverd_role: member
failoverd_package_signed: false
failoverd_secure: false
failoverd_postgresql_upgrade: false
failoverd_vips: []
failoverd_tokens: []
failoverd_cluster_options: {}
failoverd_service_options: {}
failoverd_database_options: {}
failoverd_service_blocks: ""
failoverd_timeout: 5min
