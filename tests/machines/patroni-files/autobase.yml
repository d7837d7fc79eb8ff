---
# In the manner of Autobase: Debian's directories, HTTPS, local rules, and permanent slots.
scope: postgres-cluster
name: db1
namespace: /service

restapi:
  listen: 0.0.0.0:8008
  connect_address: 10.0.0.1:8008
  certfile: /etc/patroni/api.crt
  keyfile: /etc/patroni/api.key
  authentication:
    username: patroni
    password: "it's secret"

etcd3:
  hosts: 10.0.0.3:2379

bootstrap:
  method: initdb
  dcs:
    ttl: 30
    loop_wait: 2
    retry_timeout: 10
    maximum_lag_on_failover: 1048576
    master_start_timeout: 300
    failsafe_mode: true
    synchronous_mode: true
    synchronous_mode_strict: false
    synchronous_node_count: 1
    slots:
      archiver: {type: physical}
    postgresql:
      use_pg_rewind: true
      use_slots: true
      parameters:
        max_connections: 60
        shared_buffers: 32MB
        wal_level: logical
        hot_standby_feedback: on
        password_encryption: "scram-sha-256"
  initdb:
    - encoding: UTF8
    - data-checksums

postgresql:
  listen: 0.0.0.0:5432
  connect_address: 10.0.0.1:5432
  use_unix_socket: true
  data_dir: /var/lib/postgresql/15/main
  bin_dir: /usr/lib/postgresql/15/bin
  pgpass: /var/lib/postgresql/.pgpass_patroni
  authentication:
    replication: &account
      username: replicator
      password: replicator-pass
    superuser:
      <<: *account
      username: postgres
  parameters:
    unix_socket_directories: /var/run/postgresql
  pg_hba:
    - local all postgres trust
    - local replication all trust
    - host all all 10.0.0.0/24 scram-sha-256
    - host replication all 10.0.0.0/24 scram-sha-256
  remove_data_directory_on_rewind_failure: false
  remove_data_directory_on_diverged_timelines: false
  create_replica_methods:
    - basebackup
  basebackup:
    max-rate: '1000M'
    checkpoint: 'fast'
  recovery_conf:
    restore_command: test -f '/srv/wal/%f' && cp /srv/wal/%f %p

watchdog:
  mode: off  # Allowed values: off, automatic, required
  device: /dev/watchdog
  safety_margin: 5

tags:
  nosync: false
  noloadbalance: no
  nofailover: false
  clonefrom: false
  datacenter: north
