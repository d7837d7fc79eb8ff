/* Probes for what a running server needs only later: at its next start, promotion or copy. */
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/data/data.h"
#include "actions/mysql/jobs/jobs.h"
#include "actions/mysql/jobs/rejoin/rejoin.h"
#include "election/base/cleanup.h"
#include "election/base/crc32c.h"
#include "election/base/endpoint.h"
#include "election/base/status/findings.h"
#include "election/base/words.h"
#include "system/clock.h"

#define RECHECK (3600 * USEC_PER_SEC) /* of files that seem unchanged */

/* So that the advice behind the names is not cut off. */
enum { DRIFT_NAMES_SIZE = FINDING_TEXT_SIZE / 2 };

/* --- Settings */

/* Whether the noted error is about an option of a plugin that the running server has loaded. */
static bool is_option_of_plugin(struct work *w, MYSQL *m)
{
        const char *at = strstr(w->error, WORDS_OF(mysqld, "unknown variable '"));
        char name[NAME_SIZE], sql[TEXT_SIZE], found[8];

        if (!at || sscanf(at, "unknown variable '%63[a-zA-Z0-9_.-]", name) != 1)
                return false;
        for (char *dash = name; (dash = strchr(dash, '-'));)
                *dash = '_';
        snprintf(sql, sizeof(sql), "SHOW GLOBAL VARIABLES WHERE variable_name = '%s'", name);
        if (sql_get(w, m, sql, found, sizeof(found)) == 0 && found[0] != '\0')
                return true;
        snprintf(sql, sizeof(sql),
                 "SELECT 1 FROM information_schema.plugins WHERE plugin_name = '%s'", name);
        return sql_get(w, m, sql, found, sizeof(found)) == 0 && found[0] != '\0';
}

static int load_options(struct work *w, MYSQL *m)
{
        struct options o;
        int r;

        TRY(options_read(w, &o));
        if (o.flaw[0] != '\0')
                return work_fail(w, "%s", o.flaw);
        if (o.has_log_in_engine)
                return options_check(w);
        if (o.missing)
                return work_fail(w, "failoverd needs %s in the option files", o.missing);
        r = options_validate(w, o.dialect);
        return r < 0 && is_option_of_plugin(w, m) ? 0 : r;
}

/*
 * The server's program takes some 50 ms to read its options, and looks like a second server to
 * whoever counts processes. So it runs only when the files or the installed plugins have changed.
 */
static int check_settings(struct work *w, MYSQL *m)
{
        uint64_t stamps[2] = { clock_now().usec / RECHECK };
        char plugins[PATH_SIZE];
        struct stat st;
        uint32_t checksum;
        int r;

        r = sql_get(w, m, "SELECT @@global.plugin_dir", plugins, sizeof(plugins));
        if (r < 0)
                return r;
        if (stat(plugins, &st) == 0)
                stamps[1] = (uint64_t)st.st_mtime;
        checksum = option_files_checksum(w->settings, crc32c(0, stamps, sizeof(stamps)));
        if (checksum != w->order.details->good_files)
                r = load_options(w, m);
        if (r == 0)
                w->found->good_files = checksum;
        return r;
}

/* --- Accounts */

/* The server does not list the privileges of a role among those of the account. */
static int check_rights(struct work *w, MYSQL *m, const struct right *rights, const char *user)
{
        char role[8], missing[TEXT_SIZE];

        TRY(sql_get(w, m, "SELECT nullif(current_role(), 'NONE')", role, sizeof(role)));
        if (role[0] != '\0')
                return 0;
        TRY(preflight_find_missing(w, m, rights, missing));
        if (missing[0] == '\0')
                return 0;
        return work_fail(w, "%s lacks privileges: %s", user, missing);
}

static int check_promotion(struct work *w, MYSQL *m)
{
        char is_fit[8];

        TRY(sql_get(w, m, sql_dialect(m)->is_fit_sql, is_fit, sizeof(is_fit)));
        if (strcmp(is_fit, "1") != 0)
                return work_fail(
                        w, "the server runs without the binary log or GTID settings of a master");
        return check_rights(w, m, sql_dialect(m)->rights->agent, w->settings->user);
}

static void check_copy_programs(struct work *w, const struct dialect *d)
{
        char path[PATH_SIZE + 32];

        for (size_t i = 0; i < COPY_PROGRAMS_MAX && d->copy_programs[i]; i++) {
                snprintf(path, sizeof(path), "%s/%s", w->settings->bin_dir, d->copy_programs[i]);
                if (access(path, X_OK) < 0)
                        snprintf(
                                w->found->package_warning, sizeof(w->found->package_warning),
                                "cannot execute %.150s, which is needed to rejoin after a failover",
                                path);
        }
}

/* The server counts statements by their kind, including those that it replicates. */
int work_stamp_server(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;
        _cleanup_(sql_freep) MYSQL_RES *counters = NULL;
        char rest[TEXT_SIZE];

        w->stamp = option_files_checksum(w->settings, w->stamp);
        work_stamp_file(w, w->settings->bin_dir);
        TRY(sql_connect_here(w, &m));
        TRY(sql_query(
                w, m,
                "SHOW GLOBAL STATUS WHERE variable_name RLIKE '^Com_(grant|revoke|flush|change_[mr]|"
                "(create|alter|drop|rename)_(user|role|event)|(un)?install)'",
                &counters));
        for (MYSQL_ROW row; counters && (row = mysql_fetch_row(counters));)
                work_stamp(w, row[1] ? row[1] : "");
        TRY(sql_get(w, m,
                    "SELECT concat_ws(' ', sum(id), @@event_scheduler /*!80000 , @@offline_mode */,"
                    " @@sync_binlog, @@innodb_flush_log_at_trx_commit)"
                    " FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'",
                    rest, sizeof(rest)));
        work_stamp(w, rest);
        return 0;
}

int work_probe_server(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;
        int r = sql_connect_here(w, &m);

        if (r == 0)
                work_prove(w, PROOF_SETTINGS, check_settings(w, m),
                           "the option files load, and their plugins exist");
        if (r == 0 && w->settings->may_clone)
                check_copy_programs(w, sql_dialect(m));
        if (r == 0 && option_files_are_diverted(w->settings, sql_dialect(m)))
                snprintf(w->found->package_warning, sizeof(w->found->package_warning),
                         OPTION_FILES_DIVERTED "; run: " OPTION_FILES_REMEDY);
        if (r == 0) {
                int differs = differences_find(w, m, w->settings->node);

                w->found->knows_difference = differs >= 0;
                w->found->differs = differs > 0;
        }
        if (r == 0 && w->order.details->is_for_promotion)
                r = check_promotion(w, m);
        work_prove(w, PROOF_PROMOTION, r,
                   "failoverd can log in, and has the privileges to promote it");
        return 0;
}

static int test_copy_port(struct work *w, const struct member *to)
{
        unsigned port = w->settings->own->copy_port;
        int r = transfer_test_way(to->address, port);

        if (r < 0)
                return work_fail_errno(
                        w, r,
                        "a firewall seems to block port %u (copy_port) of %s, which clones need",
                        port, to->name);
        return 0;
}

static void add_drift(struct work *w, const struct drift *d)
{
        char before[TEXT_SIZE];

        memcpy(before, w->found->drift, sizeof(before));
        words_print(w->found->drift, sizeof(w->found->drift), "%s%s%s", before,
                    before[0] ? ", " : "", d->name);
}

static void compare_settings(struct work *w, MYSQL *master)
{
        char *text = w->found->drift, names[DRIFT_NAMES_SIZE];
        int r = drift_find(w, master, add_drift);

        words_print(names, sizeof(names), "%s", text);
        if (r < 0)
                words_print(text, TEXT_SIZE,
                            "its settings cannot be compared with the master's: %s", w->error);
        else if (names[0] != '\0')
                words_print(
                        text, TEXT_SIZE,
                        "these settings differ from the master's: %s; use \"failoverctl settings set\"",
                        names);
        w->found->knows_drift = true;
        w->is_server_full = false;
}

int work_try_login(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;

        TRY(sql_probe_member(w, &w->order.primary, &m));
        /* It shares this login, because firewalls count connections. */
        if (w->order.is_upstream)
                compare_settings(w, m);
        if (w->settings->may_clone && sql_dialect(m)->copy_programs[0])
                TRY(test_copy_port(w, &w->order.primary));
        return check_rights(w, m, sql_dialect(m)->rights->members, w->settings->replication_user);
}

/* The server lists a client by its name, unless it has skip_name_resolve. */
static bool is_host_of(const struct member *member, const char *host)
{
        const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
        struct addrinfo *list;
        struct address wanted;
        bool is_found = false;

        if (address_parse(member->address, &wanted) < 0 ||
            getaddrinfo(host, NULL, &hints, &list) != 0)
                return false;
        for (const struct addrinfo *i = list; i && !is_found; i = i->ai_next) {
                char text[ADDRESS_SIZE];
                struct address found;

                is_found = getnameinfo(i->ai_addr, i->ai_addrlen, text, sizeof(text), NULL, 0,
                                       NI_NUMERICHOST) == 0 &&
                           address_parse(text, &found) == 0 && address_equal(&found, &wanted);
        }
        freeaddrinfo(list);
        return is_found;
}

static bool lists(MYSQL_RES *hosts, const struct member *member)
{
        MYSQL_ROW row;

        mysql_data_seek(hosts, 0);
        while ((row = mysql_fetch_row(hosts)))
                if (row[0] && is_host_of(member, row[0]))
                        return true;
        return false;
}

/* The hosts to which the server sends its log, without their ports. */
static int list_receivers(struct work *w, MYSQL_RES **ret)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;

        TRY(w->order.has_primary ? sql_probe_member(w, &w->order.primary, &m)
                                 : sql_connect_here(w, &m));
        return sql_query(
                w, m,
                "SELECT regexp_replace(host, ':[0-9]+$', '') FROM information_schema.processlist"
                " WHERE command LIKE 'Binlog Dump%'",
                ret);
}

int work_find_streaming(struct work *w, bool *ret)
{
        _cleanup_(sql_freep) MYSQL_RES *hosts = NULL;
        int r = list_receivers(w, &hosts);

        for (size_t i = 0; r == 0 && i < w->settings->n_members; i++)
                ret[i] = lists(hosts, &w->settings->members[i]);
        return r;
}
