/* The job that keeps a running server to the order of synchronous replication. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/agent/report/bypass.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/jobs.h"
#include "election/base/cleanup.h"

/* It needs mysql.h before it. */
#include <mariadb_rpl.h>

enum { QUIET_RUNS = 12 }; /* see is_look_due() */
enum { ANSWER_MSEC = 300 }; /* see ask_for_log() */

static const char unflushed_sql[] =
        "SELECT concat_ws(' and ', IF(@@sync_binlog = 1, NULL, concat('sync_binlog = ', @@sync_binlog)),"
        " IF(@@innodb_flush_log_at_trx_commit IN (1, 3), NULL,"
        "  concat('innodb_flush_log_at_trx_commit = ', @@innodb_flush_log_at_trx_commit)))";

int work_find_unflushed(struct work *w, char ret[static TEXT_SIZE])
{
        _cleanup_(sql_closep) MYSQL *m = NULL;

        TRY(sql_connect_here(w, &m));
        return sql_get(w, m, unflushed_sql, ret, TEXT_SIZE);
}

static int check_durability(struct work *w, MYSQL *m)
{
        char settings[TEXT_SIZE];

        TRY(sql_get(w, m, unflushed_sql, settings, sizeof(settings)));
        if (settings[0] != '\0')
                snprintf(w->sync_found.escape, TEXT_SIZE,
                         "commits can be lost in a power failure: "
                         "set sync_binlog and innodb_flush_log_at_trx_commit to 1");
        return 0;
}

/* --- The master */

/* FLUSH STATUS sets a counter to 0. */
static bool has_grown(uint64_t *last, unsigned long now)
{
        bool is_new = now != 0 && now != *last;

        *last = now;
        return is_new;
}

/* The server counts how often it has stopped waiting, and the commits that it has let through. */
static int find_lapse(struct work *w, MYSQL *m, bool has_waited, bool *was_off)
{
        struct sync_found *found = &w->sync_found;
        unsigned long n_times = 0, n_commits = 0;
        bool counts;

        TRY(semi_sync_get_status(w, m, SEMI_SYNC_SOURCE, "no_times", &n_times));
        TRY(semi_sync_get_status(w, m, SEMI_SYNC_SOURCE, "no_tx", &n_commits));
        counts = has_waited && !semi_sync_is_excused(w);
        if (has_grown(&found->local_state.n_times_off, n_times) && counts)
                *was_off = true;
        if (has_grown(&found->local_state.n_unacknowledged, n_commits) && counts)
                snprintf(found->unknown_client, TEXT_SIZE, SEMI_SYNC_KILLED);
        if (*was_off)
                snprintf(found->unknown_client, TEXT_SIZE, "commits did not wait for a standby");
        if (found->unknown_client[0] != '\0')
                bypass_note(w, found->unknown_client);
        if (!sql_dialect(m)->has_semi_sync_plugins) /* MariaDB; see tasks/kills.c */
                bypass_note_unwatched(
                        w,
                        "it died while commits waited, and a client that kills such a commit is told of success");
        return 0;
}

static int find_escape(struct work *w, MYSQL *m, bool was_off)
{
        bool is_recent = semi_sync_was_off(w, was_off);
        char *escape = w->sync_found.escape;

        TRY(check_durability(w, m));
        if (escape[0] != '\0')
                return 0;
        if (is_recent)
                snprintf(escape, TEXT_SIZE,
                         "semi-synchronous replication was off in the last ten minutes");
        else if (w->sync_found.number < w->sync->number)
                snprintf(escape, TEXT_SIZE, "%s waits for one standby, not for %u",
                         sql_dialect(m)->name, w->sync->number);
        return 0;
}

static int synchronize_master(struct work *w, MYSQL *m, bool has_waited)
{
        const struct dialect *d = sql_dialect(m);
        struct gtid_set written;
        unsigned long is_on;
        bool was_off;

        TRY(semi_sync_get_status(w, m, SEMI_SYNC_SOURCE, "status", &is_on));
        TRY(semi_sync_enforce(w, m));
        TRY(replica_get_written(w, m, "the local server", &written));
        w->sync_found.lsn = gtid_count(&written);
        if (w->sync->number == 0)
                return 0;
        w->sync_found.number = d->counts_standbys ? w->sync->number : 1;
        was_off = has_waited && !is_on;
        TRY(find_lapse(w, m, has_waited, &was_off));
        TRY(unknown_clients_find(w, m));
        return find_escape(w, m, was_off);
}

/* --- A standby */

/*
 * A source takes the place from which a semi-synchronous replica asks for its log as acknowledged.
 *
 * Any answer says that it was heard, but we must not insist on one. Before it answers, MariaDB's dump thread can wait
 * for the thread that reads acknowledgements, which sleeps until the next one comes or this connection ends.
 */
static void ask_for_log(struct work *w, MYSQL *there, const struct replica *here,
                        unsigned server_id)
{
        struct pollfd answer = { .fd = mysql_get_socket(there), .events = POLLIN };
        MARIADB_RPL *rpl = mariadb_rpl_init(there);

        if (rpl &&
            sql_run(w, there, "SET @rpl_semi_sync_slave = 1, @rpl_semi_sync_replica = 1") == 0 &&
            mariadb_rpl_optionsv(rpl, MARIADB_RPL_SERVER_ID, server_id) == 0 &&
            mariadb_rpl_optionsv(rpl, MARIADB_RPL_FILENAME, here->source_file,
                                 strlen(here->source_file)) == 0 &&
            mariadb_rpl_optionsv(rpl, MARIADB_RPL_START, here->source_place) == 0 &&
            mariadb_rpl_optionsv(rpl, MARIADB_RPL_FLAGS, MARIADB_RPL_BINLOG_DUMP_NON_BLOCK) == 0 &&
            mariadb_rpl_open(rpl) == 0)
                (void)poll(&answer, 1, ANSWER_MSEC); /* if it was lost, the next run asks again */
        mariadb_rpl_close(rpl);
}

/*
 * A commit that is stuck holds up the later ones, so there is none while the log keeps arriving. That
 * spares the master most logins, whose rate a firewall may limit.
 */
static bool is_look_due(struct sync_local_state *s, const struct replica *here)
{
        bool is_first = s->quiet_place == 0;

        s->n_quiet = s->quiet_place == here->source_place ? s->n_quiet + 1 : 0;
        s->quiet_place = here->source_place;
        if (s->n_quiet == 0)
                return is_first;
        return s->n_quiet == 1 || s->n_quiet == 3 || s->n_quiet % QUIET_RUNS == 0;
}

/*
 * A standby that connects again by GTIDs does not acknowledge what it already has. A commit whose
 * acknowledgement was lost then waits for that of a later one, and the later ones wait behind it.
 * A source that cannot be reached has nothing to hear.
 *
 * MySQL counts standbys by server_id, so under any other id this one could count twice. MariaDB
 * waits for only one, and would disconnect the receiver that has the same id.
 */
static int repeat_acknowledgement(struct work *w, MYSQL *m, const struct replica *here)
{
        struct member source = { .name = "the master", .port = (uint16_t)here->port };
        _cleanup_(sql_closep) MYSQL *there = NULL;
        struct sync_local_state *local_state = &w->sync_found.local_state;
        char server_id[16] = "0";
        int r = 0;

        if (!is_look_due(local_state, here))
                return 0;
        memcpy(source.address, here->host, sizeof(source.address));
        if (here->source_file[0] == '\0' ||
            strcmp(here->user, w->settings->replication_user) != 0 ||
            sql_connect_member(w, &source, &there) < 0)
                return 0;
        if (!semi_sync_is_stuck(w, there))
                return 0;
        local_state->quiet_place = 0;
        TRY(group_commit_sync(w, m, here->relay.file));
        if (sql_dialect(m)->counts_standbys)
                r = sql_get(w, m, "SELECT @@global.server_id", server_id, sizeof(server_id));
        if (r == 0)
                ask_for_log(w, there, here, (unsigned)strtoul(server_id, NULL, 10));
        return r;
}

/*
 * A standby that syncs each event may never catch up with a master that commits without waiting. So if the
 * master has not needed it for two runs in a row, it stops acknowledging and syncing until it is needed.
 */
static bool takes_time_off(struct work *w, const struct replica *here)
{
        bool *was_spare = &w->sync_found.local_state.was_spare, is_second_run = *was_spare;

        *was_spare = w->sync->is_spare && here->is_connected && here->applies;
        return *was_spare && is_second_run;
}

/*
 * A receiver decides whether to acknowledge when it connects. The master may have begun to wait before that, for
 * commits that the old connection has delivered. Their end is read in between: a new connection first has to find it.
 */
static int reconnect(struct work *w, MYSQL *m, bool is_wanted)
{
        struct replica stopped;
        int r;

        TRY(replica_run(w, m, "STOP REPLICA IO_THREAD"));
        r = replica_read(w, m, &stopped);
        TRY(replica_run(w, m, "START REPLICA IO_THREAD"));
        if (r < 0 || !is_wanted || !stopped.applies)
                return r;
        w->sync_found.local_state.quiet_place = 0;
        return repeat_acknowledgement(w, m, &stopped);
}

static int synchronize_standby(struct work *w, MYSQL *m)
{
        unsigned long acknowledges;
        bool is_off, is_wanted;
        struct replica here;

        TRY(replica_read(w, m, &here));
        is_off = takes_time_off(w, &here);
        is_wanted = !is_off && sync_names(w->sync, w->settings->node);
        TRY(semi_sync_acknowledge(w, m, is_wanted));
        TRY(check_durability(w, m));
        TRY(semi_sync_get_status(w, m, SEMI_SYNC_REPLICA, "status", &acknowledges));
        /* With both threads stopped, the relay log would be thrown away. */
        if (!here.is_connected || !here.applies) {
                w->sync_found.local_state.quiet_place = 0;
                return 0;
        }
        if ((acknowledges != 0) != is_wanted)
                TRY(reconnect(w, m, is_wanted));
        else if (acknowledges)
                TRY(repeat_acknowledgement(w, m, &here));
        if (is_off)
                overrides_end(w, m, OVERRIDE_RELAY_LOG);
        return 0;
}

int work_synchronize(struct work *w)
{
        bool has_waited = w->sync_found.number > 0;
        _cleanup_(sql_closep) MYSQL *m = NULL;
        bool is_standby;

        w->sync_found = (struct sync_found){ .id = w->sync_found.id,
                                             .knows_unknown_clients = true,
                                             .local_state = w->sync_found.local_state };
        TRY(sql_connect_here(w, &m));
        TRY(sql_is_read_only(w, m, &is_standby));
        if (w->sync->id == 0) {
                TRY(semi_sync_end(w, m));
                overrides_end(w, m, OVERRIDE_SYNC);
                overrides_end(w, m, OVERRIDE_RELAY_LOG);
                return 0;
        }
        return is_standby ? synchronize_standby(w, m) : synchronize_master(w, m, has_waited);
}
