/* The settings that service_settings = safe allows. */
#include <fnmatch.h>
#include <string.h>

#include "actions/postgres/jobs/config/config.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "election/base/words.h"

/*
 * What names no program, library or path, and weakens neither logins nor durability. It is a list of what is allowed,
 * because versions and extensions add settings. search_path would let a user's functions run as a superuser.
 */
/* clang-format off */
static const char *const safe[] = {
        "max_*", "min_*", "*_timeout", "*_mem", "*_buffers", "*_cost", "*_limit", "*_delay", "*_concurrency",
        "autovacuum*", "vacuum_*", "bgwriter_*", "checkpoint_*", "enable_*", "geqo*", "track_*", "tcp_*",
        "?(superuser_)reserved_connections", "hash_mem_multiplier", "huge_page@(s|_size)", "effective_cache_size",
        "io_@(method|workers)", "jit?(_expressions|_tuple_deforming)", "default_statistics_target", "constraint_exclusion",
        "cursor_tuple_fraction", "plan_cache_mode", "parallel_leader_participation", "compute_query_id", "commit_siblings",
        "wal_@(compression|keep_size|level|writer_flush_after|receiver_status_interval)", "hot_standby_feedback",
        "client_@(connection_check_interval|min_messages)", "log_min_*", "log_parameter_max_length*",
        "log_@(autovacuum_min_duration|checkpoints|duration|error_verbosity|line_prefix|lock_waits|temp_files|timezone)",
        "log_@(connections|disconnections|recovery_conflict_waits|rotation_age|rotation_size|statement|*_sample_rate)",
        "timezone", "datestyle", "intervalstyle", "lc_@(monetary|numeric|time)", "bytea_output", "extra_float_digits",
        "default_@(text_search_config|toast_compression|transaction_isolation)",
};
/* clang-format on */

static bool is_safe(const char *name)
{
        if (strchr(name, '.'))
                return fnmatch("@(auto_explain|pg_stat_statements).*", name,
                               FNM_EXTMATCH | FNM_CASEFOLD) == 0;
        for (size_t i = 0; i < sizeof(safe) / sizeof(safe[0]); i++)
                if (fnmatch(safe[i], name, FNM_EXTMATCH | FNM_CASEFOLD) == 0)
                        return true;
        return false;
}

/* The first word of @line, or NULL if it has only a comment. */
static const char *first_word(const char *line)
{
        line += strspn(line, " \t\r");
        return strchr("#\n", *line) ? NULL : line;
}

/* The server takes one setting from a line, and no value goes on in the next. */
bool service_files_are_unsafe(const struct service_files *files, char *ret, size_t size)
{
        for (const char *line = files->conf; *line; line = text_next_line(line)) {
                const char *word = first_word(line);
                _cleanup_(freep) char *name = word ? must_copy(word, strcspn(word, " \t\r\n='#"))
                                                   : NULL;

                /* Behind any other character, such as a minus sign, the server may see a value already. */
                if (name &&
                    (fnmatch("+([A-Za-z0-9_.])", name, FNM_EXTMATCH) != 0 || !is_safe(name))) {
                        words_print(ret, size, "%s", name[0] ? name : "a line without a name");
                        return true;
                }
        }
        for (const char *line = files->hba; *line; line = text_next_line(line)) {
                if (first_word(line)) {
                        words_print(ret, size, "a line for pg_hba.conf");
                        return true;
                }
        }
        return false;
}
