/* Reading how a server replicates, and changing it. */
#include "actions/mysql/jobs/base/base.h"

#include <errno.h>
#include <fcntl.h>
#include <mysqld_error.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "actions/mysql/base/base.h"
#include "actions/mysql/jobs/jobs.h"
#include "system/clock.h"
#include "system/files.h"
#include "system/io.h"

/*
 * In place of the source's file, while the relay log has events that the receiver knows nothing of. MariaDB
 * applies them only with GTIDs off. A receiver that is then started by hand fails, instead of getting them again.
 */
#define NO_SOURCE_FILE "failoverd-tail"

enum { UNFINISHED_POLL_MSEC = 20 };

static bool runs(const struct dialect *d, MYSQL_RES *result, MYSQL_ROW row)
{
        return strcmp(rows_text(result, row, d->receiver), "No") != 0 ||
               strcmp(rows_text(result, row, d->applier), "No") != 0;
}

static void take(const struct dialect *d, MYSQL_RES *result, MYSQL_ROW row, struct replica *ret)
{
        unsigned error = (unsigned)strtoul(rows_text(result, row, "Last_IO_Errno"), NULL, 10);

        ret->has_source = true;
        ret->receives = strcmp(rows_text(result, row, d->receiver), "No") != 0;
        ret->applies = strcmp(rows_text(result, row, d->applier), "Yes") == 0;
        ret->is_connected = strcmp(rows_text(result, row, d->receiver), "Yes") == 0;
        ret->is_denied = !ret->is_connected &&
                         (error == ER_ACCESS_DENIED_ERROR || tls_is_error(error));
        ret->uses_tls = strcmp(rows_text(result, row, d->uses_tls), "Yes") == 0;
        ret->delay_seconds = strtoul(rows_text(result, row, "SQL_Delay"), NULL, 10);
        ret->filter = rows_find_filter(result, row);
        ret->port = (unsigned)strtoul(rows_text(result, row, d->port), NULL, 10);
        snprintf(ret->host, sizeof(ret->host), "%s", rows_text(result, row, d->host));
        snprintf(ret->user, sizeof(ret->user), "%s", rows_text(result, row, d->user));
        snprintf(ret->error, sizeof(ret->error), "%s", rows_text(result, row, d->applier_error));
        snprintf(ret->received, sizeof(ret->received), "%s", rows_text(result, row, d->received));
        ret->is_all_applied = strncmp(rows_text(result, row, d->applier_state), d->all_applied,
                                      strlen(d->all_applied)) == 0;
        snprintf(ret->source_file, sizeof(ret->source_file), "%s",
                 rows_text(result, row, d->source_file));
        ret->source_place = strtoul(rows_text(result, row, d->source_place), NULL, 10);
        snprintf(ret->relay.file, sizeof(ret->relay.file), "%s",
                 rows_text(result, row, d->relay_file));
        ret->relay.offset = strtoull(rows_text(result, row, d->relay_place), NULL, 10);
        snprintf(ret->applied.file, sizeof(ret->applied.file), "%s",
                 rows_text(result, row, d->applied_file));
        ret->applied.offset = strtoull(rows_text(result, row, d->applied_place), NULL, 10);
}

int replica_read(struct work *w, MYSQL *m, struct replica *ret)
{
        const struct dialect *d = sql_dialect(m);
        _cleanup_(sql_freep) MYSQL_RES *result = NULL;
        MYSQL_ROW row;
        int r;

        *ret = (struct replica){ 0 };
        r = sql_query(w, m, d->sources_sql, &result);
        while (r == 0 && result && (row = mysql_fetch_row(result)))
                if (*rows_text(result, row, d->channel) == '\0')
                        take(d, result, row, ret);
                else if (runs(d, result, row))
                        ret->others_run = true;
        return r;
}

int replica_run(struct work *w, MYSQL *m, const char *statement)
{
        const struct details *details = w->order.details;
        char sql[4 * TEXT_SIZE];

        snprintf(sql, sizeof(sql), "%s%s", statement, sql_dialect(m)->our_channel);
        return details && details->is_for_promotion ? clients_overrule(w, m, sql)
                                                    : sql_run(w, m, "%s", sql);
}

/*
 * STOP REPLICA waits a minute for the rest of a half-received transaction, so we kill the applier thread that
 * has it. That thread may not have begun it yet, so we keep looking until the stop returns.
 */
static int stop_unfinished(struct work *w, MYSQL *m)
{
        const struct dialect *d = sql_dialect(m);
        _cleanup_(sql_closep) MYSQL *stopper = NULL;
        struct pollfd answer = { .events = POLLIN };
        char sql[TEXT_SIZE];
        int r;

        snprintf(sql, sizeof(sql), "STOP REPLICA%s", d->our_channel);
        r = sql_connect_here(w, &stopper);
        if (r == 0)
                r = sql_run(w, stopper, "SET SESSION lock_wait_timeout = 1");
        if (r < 0)
                return r;
        if (mysql_send_query(stopper, sql, strlen(sql)) != 0)
                return work_fail(w, "cannot stop the replication: %s", mysql_error(stopper));
        answer.fd = mysql_get_socket(stopper);
        do
                r = clients_end_listed(w, m, d->unfinished_sql);
        while (r == 0 && poll(&answer, 1, UNFINISHED_POLL_MSEC) == 0 &&
               !instant_reached(w->order.deadline, clock_now()));
        return r;
}

int replica_stop(struct work *w, MYSQL *m)
{
        bool is_for_promotion = w->order.details && w->order.details->is_for_promotion;
        struct replica here;

        TRY(replica_read(w, m, &here));

        /* Before a promotion, every complete transaction has been applied. */
        if (sql_dialect(m)->unfinished_sql && here.applies &&
            (here.is_all_applied || is_for_promotion) && !here.is_connected && !here.others_run)
                TRY(stop_unfinished(w, m));
        /* Repeat the stop, in case a lock has made the first one fail. */
        return replica_run(w, m, "STOP REPLICA");
}

/* MariaDB does not sync master.info. Without that file, it would not find its relay log after a power failure. */
static int sync_source_file(struct work *w)
{
        const char *path = work_file(w, "master.info");
        _cleanup_(closep) int fd = -1;
        int r;

        fd = open(path, O_RDONLY | O_CLOEXEC);
        if (fd < 0)
                return 0;
        r = fsync(fd) < 0 ? -errno : file_sync_parent(path);
        return r < 0 ? work_fail_errno(w, r, "cannot sync %s", path) : 0;
}

static const char *text_option(MYSQL *m, const char *name, const char *value)
{
        char quoted[2 * PATH_SIZE + 3];

        sql_quote(m, value, quoted, sizeof(quoted));
        return work_text("%s_%s = %s", sql_dialect(m)->source, name, quoted);
}

/*
 * From 11.4 on, MariaDB verifies by default. If the system trusts the issuer, it then demands our IP address in the
 * certificate, and replication would stop where our own login works.
 */
static const char *tls_options(const struct tls_files *tls, MYSQL *m, MYSQL *login)
{
        const char *source = sql_dialect(m)->source;
        bool is_on = mysql_get_ssl_cipher(login), has_ca = tls->mode == TLS_VERIFY;

        return work_text("%s_ssl = %d, %s_ssl_verify_server_cert = %d, %s, %s, %s", source, is_on,
                         source, has_ca, text_option(m, "ssl_ca", has_ca ? tls->rootcert : ""),
                         text_option(m, "ssl_cert", tls->cert),
                         text_option(m, "ssl_key", tls->key));
}

static int change_source(struct work *w, MYSQL *m, MYSQL *source, const char *options)
{
        const struct dialect *d = sql_dialect(m);
        struct tls_files tls;

        TRY(member_login_tls_for_server(w, &w->order.primary, work_file(w, "failoverd-source.crt"),
                                        &tls));
        TRY(sql_run_secretly(
                w, m,
                "%s TO %s, %s_port = %u, %s, %s, %s_connect_retry = 1, %s_heartbeat_period = %d, %s, %s%s",
                d->change_source, text_option(m, "host", source->host), d->source, source->port,
                text_option(m, "user", source->user), text_option(m, "password", source->passwd),
                d->source, d->source, HEARTBEAT_PERIOD_SECONDS, tls_options(&tls, m, source),
                options, d->our_channel));
        TRY(sync_source_file(w));
        return member_login_note(w, source);
}

/*
 * MariaDB's parallel applier crashes the server if it starts in the middle of a relay log that was
 * received by GTIDs. So what is left there is applied by one thread, until there is a new source.
 */
static int apply_serially(struct work *w, MYSQL *m)
{
        char threads[16];

        TRY(sql_get(w, m, "SELECT @@global.slave_parallel_threads", threads, sizeof(threads)));
        return strcmp(threads, "0") == 0 ? 0
                                         : sql_run(w, m, "SET GLOBAL slave_parallel_mode = 'none'");
}

static int apply_as_configured(struct work *w, MYSQL *m)
{
        char mode[NAME_SIZE];
        struct options o;

        TRY(sql_get(w, m, "SELECT @@global.slave_parallel_mode", mode, sizeof(mode)));
        if (strcmp(mode, "none") != 0)
                return 0;
        TRY(options_read(w, &o));
        return sql_run(w, m, "SET GLOBAL slave_parallel_mode = '%s'", o.parallel_mode);
}

/* @ret are the options with which the stopped channel goes on after the last transaction in the binary log. */
static int take_position(struct work *w, MYSQL *m, const struct replica *here, const char **ret)
{
        const struct dialect *d = sql_dialect(m);
        bool is_beside_others = d->take_position && here->others_run;

        *ret = is_beside_others ? d->options_beside_others : d->source_options;
        return d->take_position && !is_beside_others ? sql_run(w, m, "%s", d->take_position) : 0;
}

/* A delay is named again, because a clone or RESET REPLICA has lost it. */
static int start_from(struct work *w, MYSQL *m, MYSQL *source, const struct replica *here)
{
        const struct dialect *d = sql_dialect(m);
        char options[TEXT_SIZE], delay[NAME_SIZE] = "";
        const char *by_gtids;

        if (here->delay_seconds > 0)
                snprintf(delay, sizeof(delay), ", %s_delay = %lu", d->source, here->delay_seconds);
        TRY(take_position(w, m, here, &by_gtids));
        snprintf(options, sizeof(options), "%s%s", by_gtids, delay);
        if (d->keep_received)
                TRY(apply_as_configured(w, m));
        TRY(sql_run(w, m, "SET GLOBAL %s = %d", d->network_timeout, HEARTBEAT_TIMEOUT_SECONDS));
        if (change_source(w, m, source, options) == 0 && replica_run(w, m, "START REPLICA") == 0)
                return 0;
        /*
         * A power failure can tear the files in which a replica keeps its source and relay log. They can be
         * reset, because the source still has all transactions.
         */
        TRY(replica_run(w, m, "RESET REPLICA ALL"));
        TRY(change_source(w, m, source, options));
        return replica_run(w, m, "START REPLICA");
}

int replica_start_from(struct work *w, MYSQL *m, MYSQL *source)
{
        const char *note = work_file(w, REPLICA_DELAY_NOTE);
        _cleanup_(freep) char *seconds = NULL;
        struct replica here;
        int r;

        TRY(work_remove(w, work_file(w, REPLICA_TAIL)));
        TRY(replica_read(w, m, &here));
        r = file_read(note, &seconds);
        if (r == -ENOENT)
                return start_from(w, m, source, &here);
        if (r < 0)
                return work_fail_errno(w, r, "cannot read %s", note);
        here.delay_seconds = strtoul(seconds, NULL, 10);
        r = start_from(w, m, source, &here);
        if (r == 0 && (r = file_remove(note)) < 0)
                r = work_fail_errno(w, r, "cannot remove %s", note);
        return r;
}

/* A change of a stopped channel discards its relay log. */
static int begin_anew(struct work *w, MYSQL *m, const struct replica *here, const char *more)
{
        const char *by_gtids;

        TRY(replica_stop(w, m));
        TRY(take_position(w, m, here, &by_gtids));
        return replica_run(w, m,
                           work_text("%s TO %s%s", sql_dialect(m)->change_source, by_gtids, more));
}

int replica_empty_relay_log(struct work *w, MYSQL *m)
{
        struct replica here;

        TRY(replica_read(w, m, &here));
        return begin_anew(w, m, &here,
                          sql_dialect(m)->keep_received ? ", master_log_file = '" NO_SOURCE_FILE "'"
                                                        : "");
}

int replica_resume(struct work *w, MYSQL *m)
{
        struct replica here;

        TRY(work_remove(w, work_file(w, REPLICA_TAIL)));
        TRY(replica_read(w, m, &here));
        if (strcmp(here.source_file, NO_SOURCE_FILE) == 0) {
                TRY(begin_anew(w, m, &here, ""));
                TRY(apply_as_configured(w, m));
        }
        return replica_run(w, m, "START REPLICA");
}

/* A change that names the place of the applier leaves the relay log as it is. */
static int change_in_place(struct work *w, MYSQL *m, const struct replica *here, const char *format)
{
        char file[2 * TEXT_SIZE + 3], sql[3 * TEXT_SIZE];
        struct relay_place place = here->relay;

        if (!format || !here->has_source || place.file[0] == '\0')
                return 0;
        if (sql_dialect(m)->keep_received) {
                struct gtid_set applied;

                TRY(replica_get_written(w, m, "the local server", &applied));
                TRY(apply_serially(w, m));
                relay_log_skip_applied(m, &applied, &place);
        }
        sql_quote(m, place.file, file, sizeof(file));
        snprintf(sql, sizeof(sql), format, file, place.offset);
        return replica_run(w, m, sql);
}

int replica_keep_received(struct work *w, MYSQL *m, const struct replica *here)
{
        return change_in_place(w, m, here, sql_dialect(m)->keep_received);
}

int replica_end_delay(struct work *w, MYSQL *m)
{
        struct replica here;
        int r = replica_run(w, m, "STOP REPLICA");

        if (r == 0)
                r = replica_read(w, m, &here);
        return r != 0 ? r : change_in_place(w, m, &here, sql_dialect(m)->end_delay);
}

int replica_get_written(struct work *w, MYSQL *m, const char *whom, struct gtid_set *ret)
{
        _cleanup_(freep) char *text = NULL;
        char why[GTID_ERROR_SIZE];

        TRY(sql_get_whole(w, m, &text, "%s", sql_dialect(m)->written_sql));
        return gtid_parse(text, ret, why) < 0
                       ? work_fail(w, "cannot read the GTIDs of %s: %s", whom, why)
                       : 0;
}

static int get_committing(struct work *w, MYSQL *m, struct gtid_set *ret)
{
        const char *sql = sql_dialect(m)->owned_sql;
        _cleanup_(freep) char *owned = NULL;
        _cleanup_(freep) char *text = NULL;
        int r = sql ? sql_get_whole(w, m, &owned, "%s", sql) : 0;

        text = rows_find_committing(owned ? owned : "");
        rows_add_gtids(ret, text);
        return r;
}

/* Reads our set first, so that what the primary writes and sends meanwhile does not look like a surplus here. */
int replica_get_surplus(struct work *w, MYSQL *here, MYSQL *there, struct gtid_set *ret,
                        uint64_t *ret_n)
{
        _cleanup_(freep) char *own = NULL;
        _cleanup_(freep) char *theirs = NULL;
        struct gtid_set committing = { 0 };

        TRY(sql_get_whole(w, here, &own, "%s", sql_dialect(here)->written_sql));
        TRY(get_committing(w, there, &committing));
        TRY(sql_get_whole(w, there, &theirs, "%s", sql_dialect(there)->written_sql));
        if (rows_subtract_gtids(own, theirs, ret, ret_n) < 0)
                return work_fail(w, "cannot compare the GTIDs of the two servers");
        if (committing.n > 0 && !ret->partial)
                *ret_n = gtid_subtract(ret, &committing, ret);
        return 0;
}

int replica_get_system_id(struct work *w, MYSQL *m, char ret[static NAME_SIZE])
{
        char there[8];

        ret[0] = '\0';
        TRY(sql_get(w, m,
                    "SELECT count(*) FROM information_schema.tables WHERE table_schema = '" SCHEMA
                    "'"
                    " AND table_name = 'service'",
                    there, sizeof(there)));
        if (strcmp(there, "0") == 0)
                return 0;
        return sql_get(w, m, "SELECT system_id FROM " TABLE_SERVICE, ret, NAME_SIZE);
}
