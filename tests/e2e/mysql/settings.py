"""Settings that people change in their option files.

A setting is a tuple of alternatives to the default. {dir} is a directory of the server's own, outside of its data.

Most options were seen in these public configurations. The values are ours, chosen to be awkward in a short test.

- vendors: MariaDB's enable_encryption.preset, Debian's 50-server.cnf, GreatSQL's my.cnf-example, Nextcloud's manual
- operators: Wikimedia's production.my.cnf.erb, Vitess's config/mycnf, jdaaaaaavid/mysql_best_configuration
- playbooks: geerlingguy/ansible-role-mysql, dev-sec's mysql_hardening, OpenStack's kolla-ansible
- what customers may change in the managed MySQL of Akamai and Yandex Cloud

The others, such as completion_type, were added because they change how a session or a log behaves."""

from pairwise import Setting

CHARSETS = ("character_set_server = utf8mb3\ncollation_server = utf8mb3_unicode_ci", "character_set_server = latin1")
BOTH: list[Setting] = [
    ("autocommit = 0",),
    ("completion_type = CHAIN",),
    ("sql_mode = ANSI,NO_BACKSLASH_ESCAPES", "sql_mode = TRADITIONAL,ONLY_FULL_GROUP_BY,PAD_CHAR_TO_FULL_LENGTH"),
    ("loose_skip_character_set_client_handshake",),
    ("init_connect = 'SET NAMES latin1'",),
    ("transaction_isolation = READ-COMMITTED", "transaction_isolation = SERIALIZABLE"),
    ("wait_timeout = 10\ninteractive_timeout = 10",),
    ("lock_wait_timeout = 20\ninnodb_lock_wait_timeout = 10",),
    ("max_join_size = 100000",),
    ("group_concat_max_len = 16",),
    ("default_time_zone = '+05:30'",),
    ("lower_case_table_names = 1",),
    ("default_storage_engine = MyISAM",),
    ("default_password_lifetime = 90",),
    ("skip_name_resolve",),
    ("skip_show_database\nsafe_user_create\nautomatic_sp_privileges = 0",),
    ("max_allowed_packet = 2M",),
    ("max_connections = 40\nmax_user_connections = 30",),
    ("event_scheduler = ON",),
    ("auto_increment_increment = 2",),
    ("local_infile = 0\nsecure_file_priv = {dir}",),
    ("log_error = {dir}/error.log\npid_file = {dir}/pid",),
    ("slow_query_log = 1\nlong_query_time = 0\nlog_output = TABLE",),
    ("log_bin = {dir}/bin.log", "log_bin = other\nlog_bin_index = names.index"),
    ("relay_log = {dir}/relay",),
    ("relay_log_recovery = ON",),
    ("relay_log_purge = OFF",),
    ("slave_net_timeout = 8",),
    ("max_binlog_size = 4096",),
    ("binlog_expire_logs_seconds = 3600",),
    ("binlog_format = MIXED",),
    ("binlog_row_image = MINIMAL",),
    ("binlog_checksum = NONE",),
    ("sync_binlog = 0",),
    ("innodb_flush_log_at_trx_commit = 2",),
    ("innodb_file_per_table = 0",),
    ("innodb_page_size = 8k",),
    ("innodb_data_file_path = ibdata1:12M;ibdata2:12M:autoextend",),
    ("innodb_doublewrite = 0",),
    ("innodb_autoinc_lock_mode = 1",),
]
MARIADB: list[Setting] = [
    (*CHARSETS, "character_set_server = binary\ncharacter_set_filesystem = binary"),
    ("slave_parallel_threads = 4",),
    ("plugin_load_add = file_key_management\nfile_key_management_filename = {dir}/keys\n"
     "innodb_encrypt_tables = ON\ninnodb_encrypt_log = ON\nencrypt_binlog = ON\nencrypt_tmp_files = ON",),
    ("plugin_load_add = simple_password_check",),
    ("rpl_semi_sync_master_enabled = ON\nrpl_semi_sync_slave_enabled = ON\nrpl_semi_sync_master_timeout = 1000",),
    ("max_statement_time = 10",),
    ("gtid_strict_mode = OFF",),
    ("gtid_domain_id = 7",),
    ("log_bin_compress = ON",),
    ("query_cache_type = 1\nquery_cache_size = 8M",),
    ("thread_handling = pool-of-threads",),
    ("innodb_undo_tablespaces = 3",),
    ("performance_schema = ON",),
]
MYSQL: list[Setting] = [
    (*CHARSETS, "character_set_server = gbk"),  # preflight refuses binary
    ("replica_parallel_workers = 8", "replica_parallel_workers = 1"),
    ("plugin_load_add = validate_password.so\nloose_validate_password_policy = STRONG",),
    ("loose_default_authentication_plugin = mysql_native_password",),
    ("performance_schema = OFF",),
    ("password_history = 3\npassword_reuse_interval = 30",),
    ("plugin_load_add = semisync_master.so;semisync_slave.so\nloose_rpl_semi_sync_master_enabled = ON\n"
     "loose_rpl_semi_sync_slave_enabled = ON\nloose_rpl_semi_sync_master_timeout = 3600000",
     "plugin_load_add = semisync_source.so;semisync_replica.so\nloose_rpl_semi_sync_source_enabled = ON\n"
     "loose_rpl_semi_sync_replica_enabled = ON\nloose_rpl_semi_sync_source_timeout = 3600000"),
    ("max_execution_time = 10000",),
    ("sql_require_primary_key = ON",),
    ("binlog_transaction_compression = ON",),
    ("binlog_rows_query_log_events = ON",),
    ("explicit_defaults_for_timestamp = OFF",),
]
# No option: the administrator runs what "failoverctl grants" prints, and gives no more.
HARDENED = "# minimal privileges"
