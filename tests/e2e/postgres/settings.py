"""Settings that people change in postgresql.conf.

{dir} is a directory that all servers can write to, with a certificate and its key."""

from pairwise import Setting

SETTINGS: list[Setting] = [
    # WAL and checkpoints. The archive comes first, so that wal_level = minimal can turn it off.
    ("archive_mode = on\narchive_command = 'cp %p {dir}/%f.$$ && mv {dir}/%f.$$ {dir}/%f'",
     "archive_mode = always\narchive_command = 'true'"),
    ("wal_level = logical", "wal_level = minimal\nmax_wal_senders = 0\narchive_mode = off"),
    ("wal_log_hints = on",),
    ("full_page_writes = off",),
    ("fsync = off",),
    ("synchronous_commit = off", "synchronous_commit = remote_apply"),
    ("wal_compression = on",),
    ("wal_init_zero = off\nwal_recycle = off",),
    ("wal_sync_method = open_datasync",),
    ("commit_delay = 1000\ncommit_siblings = 0",),
    ("min_wal_size = 32MB\nmax_wal_size = 32MB", "checkpoint_timeout = 1d\nmax_wal_size = 100GB"),
    ("wal_keep_size = 1GB",),
    ("max_slot_wal_keep_size = 512MB",),
    ("track_commit_timestamp = on",),
    # Replication
    ("hot_standby = off",),
    ("hot_standby_feedback = on",),
    ("max_replication_slots = 0",),
    ("max_standby_streaming_delay = -1\nmax_standby_archive_delay = -1",),
    ("wal_receiver_status_interval = 0",),
    ("wal_sender_timeout = 0\nwal_receiver_timeout = 0",),
    ("wal_receiver_create_temp_slot = on",),
    ("primary_conninfo = 'host=/nonexistent'\nprimary_slot_name = 'former'",),
    ("recovery_target_timeline = current", "recovery_target_name = 'former_restore'"),
    ("restore_command = 'cp {dir}/%f %p'",),
    # Limits and memory
    ("max_connections = 300", "max_connections = 20"),
    ("max_prepared_transactions = 10",),
    ("max_locks_per_transaction = 256",),
    ("max_worker_processes = 16", "max_worker_processes = 0"),
    ("shared_buffers = 16MB\nhuge_pages = off",),
    ("work_mem = 64kB\ntemp_file_limit = 64MB",),
    ("autovacuum = off\ntrack_counts = off\ntrack_activities = off",),
    ("restart_after_crash = off",),
    ("shared_preload_libraries = 'pg_stat_statements, auto_explain, passwordcheck'",
     "shared_preload_libraries = 'pg_prewarm'"),
    # What every session gets
    ("statement_timeout = 20s\nlock_timeout = 10s\nidle_in_transaction_session_timeout = 10s",),
    ("default_transaction_isolation = serializable", "default_transaction_isolation = 'repeatable read'"),
    ("search_path = 'app'",),
    ("standard_conforming_strings = off\nbackslash_quote = off",),
    ("bytea_output = escape\nextra_float_digits = -3",),
    ("DateStyle = 'German'\nIntervalStyle = iso_8601\nTimeZone = 'Asia/Kathmandu'",),
    ("client_encoding = LATIN1",),
    ("array_nulls = off\ntransform_null_equals = on\nquote_all_identifiers = on",),
    ("client_min_messages = error", "client_min_messages = log"),
    # Connections
    ("ssl = on\nssl_cert_file = '{dir}/server.crt'\nssl_key_file = '{dir}/server.key'",),
    ("password_encryption = md5",),
    ("unix_socket_permissions = 0700",),
    # Logs and process titles
    ("logging_collector = on\nlog_destination = csvlog", "logging_collector = on\nlog_directory = '{dir}'"),
    ("log_line_prefix = ''\nlog_error_verbosity = verbose", "log_min_messages = panic"),
    ("log_statement = all\nlog_connections = on\nlog_replication_commands = on",),
    ("cluster_name = '15/main: a'", "update_process_title = off"),
]
