/*
 * Which options a service may share. The lists say what is allowed, because some options run code, name files, or turn the
 * server into another program, and each version adds more. What the agent reads from the option files must stay there.
 */
#include <fnmatch.h>

#include "actions/mysql/base/base.h"

/* clang-format off */
static const char *const managed[] = {
        "datadir", "port", "socket", "server_id", "ignore_db_dirs", "?(super_)read_only", "offline_mode",
        "skip_@(slave|replica)_start", "relay_log_recovery", "rpl_semi_sync_*", "sync_relay_log*",
        "@(slave|replica)_net_timeout", "innodb_fast_shutdown", NULL,
};

static const char *const safe[] = {
        /* What applications get */
        "sql_@(mode|require_primary_key|generate_invisible_primary_key|safe_updates)", "old_mode", "default_time_zone",
        "character_set_@(server|collations)", "collation_server", "transaction_isolation", "autocommit", "completion_type",
        "auto_increment_increment", "default_@(week_format|regex_flags)", "div_precision_increment", "lc_@(time_names|messages)",
        "explicit_defaults_for_timestamp", "group_concat_max_len", "block_encryption_mode", "ft_@(min|max)_word_len",
        "ngram_token_size", "windowing_use_high_precision", "system_versioning_alter_history",
        "innodb_@(ft_min_token_size|ft_max_token_size|ft_enable_stopword|strict_mode|snapshot_isolation|force_primary_key)",
        "innodb_@(autoinc_lock_mode|default_row_format|rollback_on_timeout|lock_wait_timeout|deadlock_detect)",
        /* Limits */
        "max_@(connections|user_connections|allowed_packet|prepared_stmt_count|execution_time|statement_time|join_size)",
        "max_@(heap_table_size|sort_length|sp_recursion_depth|recursive_iterations|error_count|digest_length|binlog_size)",
        "@(wait|interactive|lock_wait|net_read|net_write|idle_*transaction)_timeout", "cte_max_recursion_depth",
        "back_log", "binlog_expire_logs_seconds", "expire_logs_days",
        /* Memory and speed */
        "@(join|sort|read|read_rnd|key|bulk_insert|myisam_sort|aria_pagecache)_buffer_size", "binlog_?(stmt_)cache_size",
        "tmp_*table_size", "temptable_max_ram", "table_@(open|definition)_cache?(_instances)", "query_cache_@(size|type|limit)",
        "thread_@(cache_size|pool_size|pool_max_threads)", "optimizer_*", "eq_range_index_dive_limit",
        "innodb_buffer_pool_@(size|size_max|instances|dump_pct|dump_at_shutdown|load_at_startup)",
        "innodb_@(log_buffer_size|log_file_size|redo_log_capacity|sort_buffer_size|online_alter_log_max_size|open_files)",
        "innodb_@(io_capacity*|max_dirty_pages_pct*|adaptive_*|stats_*|old_blocks_*|flush_neighbors|lru_scan_depth)",
        "innodb_@(read_io_threads|write_io_threads|purge_threads|page_cleaners|thread_concurrency)",
        /* Diagnosis */
        "slow_query_log", "long_query_time", "log_@(queries_not_using_indexes|slow_admin_statements|slow_verbosity|slow_extra)",
        "log_@(warnings|error_verbosity)", "min_examined_row_limit", "innodb_print_all_deadlocks", "userstat",
        "performance_schema?(_*_size)", NULL,
};

static const char *const trusted[] = {
        "init_connect", "local_infile", "log_bin_trust_function_creators", "default_?(tmp_)storage_engine",
        "character_set_filesystem", "default_password_lifetime", "disconnect_on_expired_password", "max_connect_errors",
        "connect_timeout", "password_@(history|reuse_interval|require_current)", "activate_all_roles_on_login",
        "automatic_sp_privileges", "innodb_file_per_table", "binlog_row_@(image|metadata)", NULL,
};
/* clang-format on */

static bool is_among(const char *const *patterns, const char *name)
{
        for (; *patterns; patterns++)
                if (fnmatch(*patterns, name, FNM_EXTMATCH) == 0)
                        return true;
        return false;
}

enum service_name service_name_judge(const char *name)
{
        if (is_among(managed, name))
                return SERVICE_NAME_MANAGED;
        if (is_among(safe, name))
                return SERVICE_NAME_SAFE;
        return is_among(trusted, name) ? SERVICE_NAME_TRUSTED : SERVICE_NAME_LOCAL;
}
