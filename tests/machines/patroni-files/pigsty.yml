#!/usr/bin/env patroni
#==============================================================#
# In the manner of Pigsty: a linked data directory, names with
# hyphens, callbacks, and keys that Patroni does not know.
#==============================================================#
---
namespace: /pg/
name: pg-test-1
scope: pg-test   # common pgsql cluster

log:
  level: INFO
  format: '%(asctime)s %(levelname)s: %(message)s'

etcd3:
  hosts: '10.0.0.3:2379'
  protocol: http

restapi:
  listen: 10.0.0.1:8008
  connect_address: 10.0.0.1:8008
  authentication:
    username: 'postgres'
    password: 'Patroni.API'
  allowlist: [ 10.0.0.1, 10.0.0.2, 10.0.0.3 ]

ctl:
  insecure: true

tags:
  nofailover: false
  clonefrom: true
  noloadbalance: false
  nosync: false
  version:  '15'
  spec: '2C.4G.100G'

watchdog:
  mode: off
  device: /dev/watchdog

bootstrap:
  method: initdb
  initdb:
    - data-checksums
    - encoding: UTF8
  dcs:
    ttl: 30
    loop_wait: 2
    retry_timeout: 10
    primary_start_timeout: 10
    maximum_lag_on_failover: 2097152
    maximum_lag_on_syncnode: -1
    primary_stop_timeout: 30
    synchronous_mode: true
    synchronous_mode_strict: true
    failsafe_mode: true
    pg_cluster: pg-test
    postgresql:
      use_slots: true
      use_pg_rewind: true
      remove_data_directory_on_rewind_failure: true
      parameters:
        max_connections: 60
        shared_buffers: 32MB
        track_commit_timestamp: 'on'
        wal_level: logical
        hot_standby_feedback: 'on'
        max_slot_wal_keep_size: 1GB
  pg_hba:
    - host all all 10.0.0.0/24 md5
    - host replication replicator 10.0.0.0/24 md5

postgresql:
  bin_dir: /usr/lib/postgresql/15/bin
  data_dir: /pg/data
  config_dir: /pg/data
  pgpass: /pg/.pgpass
  listen: 0.0.0.0:5432
  connect_address: 10.0.0.1:5432
  use_unix_socket: true
  authentication:
    superuser:
      username: 'postgres'
    replication:
      username: 'replicator'
      password: 'DBUser.Replicator'
  parameters:
    unix_socket_directories: '/var/run/postgresql, /tmp'
  callbacks:
    on_start: /usr/bin/logger
    on_role_change: /usr/bin/logger
  create_replica_methods:
    - basebackup
  basebackup:
    - max-rate: '1000M'
    - checkpoint: fast
    - verbose
...
