/* Settings that would give an application other results on a standby than on its master. */
#include "actions/mysql/jobs/data/data.h"

#include <stdlib.h>
#include <string.h>

#include "election/base/cleanup.h"

/* clang-format off */
/* A server lists only those that it has. */
static const char settings_sql[] =
        "SHOW GLOBAL VARIABLES WHERE variable_name IN ("
        "'auto_increment_increment', 'autocommit', 'block_encryption_mode', 'character_set_server', 'collation_server',"
        " 'default_storage_engine', 'default_week_format', 'div_precision_increment', 'explicit_defaults_for_timestamp',"
        " 'foreign_key_checks', 'ft_min_word_len', 'group_concat_max_len', 'init_connect', 'innodb_ft_min_token_size',"
        " 'innodb_lock_wait_timeout', 'innodb_rollback_on_timeout', 'innodb_snapshot_isolation', 'innodb_strict_mode',"
        " 'lc_time_names', 'local_infile', 'log_bin_trust_function_creators', 'lower_case_table_names',"
        " 'max_allowed_packet', 'max_connections', 'max_execution_time', 'max_prepared_stmt_count',"
        " 'max_sp_recursion_depth', 'max_statement_time', 'max_user_connections', 'old_mode', 'sql_mode',"
        " 'sql_require_primary_key', 'sql_safe_updates', 'sql_select_limit', 'transaction_isolation', 'tx_isolation',"
        " 'wait_timeout',"
        /* Statements */
        " 'character_set_collations', 'character_set_filesystem', 'check_constraint_checks', 'completion_type',"
        " 'default_collation_for_utf8mb4', 'default_regex_flags', 'max_sort_length', 'secure_timestamp',"
        " 'sql_auto_is_null', 'system_versioning_alter_history', 'transaction_read_only', 'tx_read_only',"
        " 'unique_checks', 'windowing_use_high_precision', 'lc_messages',"
        /* Tables and their indexes */
        " 'default_table_encryption', 'default_tmp_storage_engine', 'disabled_storage_engines', 'enforce_storage_engine',"
        " 'innodb_autoinc_lock_mode', 'innodb_default_row_format', 'innodb_force_primary_key',"
        " 'sql_generate_invisible_primary_key', 'ft_boolean_syntax', 'ft_max_word_len', 'innodb_ft_enable_stopword',"
        " 'innodb_ft_max_token_size', 'innodb_ft_server_stopword_table', 'ngram_token_size',"
        /* Limits */
        " 'cte_max_recursion_depth', 'idle_readonly_transaction_timeout', 'idle_transaction_timeout',"
        " 'idle_write_transaction_timeout', 'interactive_timeout', 'lock_wait_timeout', 'max_binlog_cache_size',"
        " 'max_join_size', 'max_recursive_iterations',"
        /* Logins */
        " 'activate_all_roles_on_login', 'default_password_lifetime', 'disconnect_on_expired_password',"
        " 'mandatory_roles', 'partial_revokes', 'require_secure_transport', 'skip_name_resolve')";

/* By its effect: SYSTEM can mean another zone on each machine, and one zone has several names. */
static const char time_zone_sql[] =
        "SELECT 'time_zone', concat('noon UTC at ',"
        " time_format(convert_tz('2030-01-15 12:00', '+00:00', @@global.time_zone), '%H:%i'), ' in January and ',"
        " time_format(convert_tz('2030-07-15 12:00', '+00:00', @@global.time_zone), '%H:%i'), ' in July')";

/* No client suffers if these are higher on the standby, as they are first when an operator raises them. */
static const char *const limits[] = { "max_allowed_packet", "max_binlog_cache_size", "max_connections",
                                      "max_prepared_stmt_count" };
/* clang-format on */

static bool is_harmless(const struct drift *d)
{
        for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++)
                if (strcmp(d->name, limits[i]) == 0)
                        return strtoull(d->standby, NULL, 10) >= strtoull(d->master, NULL, 10);
        return strcmp(d->standby, d->master) == 0;
}

/* NULL if the server has no such setting. */
static const char *value_in(MYSQL_RES *settings, const char *name)
{
        mysql_data_seek(settings, 0);
        for (MYSQL_ROW row; (row = mysql_fetch_row(settings));)
                if (strcmp(row[0], name) == 0)
                        return row[1];
        return NULL;
}

static int compare(const struct pair *p, const char *sql, drift_function *tell)
{
        _cleanup_(sql_freep) MYSQL_RES *on_master = NULL;
        _cleanup_(sql_freep) MYSQL_RES *on_standby = NULL;

        TRY(sql_query(p->work, p->master, sql, &on_master));
        TRY(sql_query(p->work, p->standby, sql, &on_standby));
        for (MYSQL_ROW row; (row = mysql_fetch_row(on_master));) {
                const struct drift d = { row[0], row[1], value_in(on_standby, row[0]) };

                if (d.master && d.standby && !is_harmless(&d))
                        tell(p->work, &d);
        }
        return 0;
}

int drift_find(struct work *w, MYSQL *master, drift_function *tell)
{
        _cleanup_(sql_closep) MYSQL *here = NULL;
        struct pair p = { .work = w, .master = master };

        TRY(sql_connect_here(w, &here));
        p.standby = here;
        TRY(compare(&p, time_zone_sql, tell));
        return compare(&p, settings_sql, tell);
}
