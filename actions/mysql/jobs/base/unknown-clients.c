/*
 * A server counts its semi-synchronous connections, but does not say which they are. So if others
 * than members read its log, the members have to account for that whole count. A connection stays
 * semi-synchronous or not for as long as it lives.
 */
#include "actions/mysql/jobs/base/base.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "election/base/cleanup.h"
#include "election/base/crc32c.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/files.h"
#include "system/lookup.h"

/* for a connection that its member has abandoned to disappear, which takes a heartbeat or two */
#define TIMEOUT (3 * USEC_PER_SEC)
#define PAUSE_USEC 100000
#define LOOKUP_MAX (200 * USEC_PER_MSEC) /* the server has just looked the same name up */

enum verdict { ACCOUNTED_FOR, UNCLEAR, UNKNOWN_CLIENT };

struct readers {
        uint64_t all_ids,
                member_ids; /* sums: IDs only grow, so these change with the connections */
        unsigned long n_members, n_others, n_killed, n_acknowledging;
        char others[TEXT_SIZE / 4];
};

static bool is_address_of_member(const struct settings *s, const char *host)
{
        static const char mapped[] = "::ffff:";

        if (strncmp(host, mapped, strlen(mapped)) == 0)
                host += strlen(mapped);
        for (size_t i = 0; i < s->n_members; i++)
                if (strcmp(s->members[i].address, host) == 0)
                        return true;
        return false;
}

/* The account of a former member stays, and then a host name in the process list must be looked up. */
static bool is_host_of_member(const struct settings *s, const char *host)
{
        _cleanup_(lookup_freep) struct lookup *l = NULL;
        struct lookup_answer answer;
        struct address address;

        if (address_parse(host, &address) == 0 || !host[0])
                return is_address_of_member(s, host);
        l = lookup_new(host);
        if (!lookup_wait(l, LOOKUP_MAX, &answer))
                return false;
        for (size_t i = 0; i < s->n_members; i++)
                if (address_parse(s->members[i].address, &address) == 0 &&
                    lookup_has(&answer, &address))
                        return true;
        return false;
}

/*
 * The connection of a member that has died and was removed lingers for many minutes, and no standby could take over
 * meanwhile. It is ended only once: a replica that lives comes back, and must then be reported all the time.
 */
static int end_if_former(struct work *w, MYSQL *m, uint64_t id, const char *host, bool is_member)
{
        char note[PATH_MAX], sql[64];

        words_print(note, sizeof(note), "%s/ended-%08x", w->settings->state_dir,
                    crc32c(0, host, strlen(host)));
        if (is_member || file_exists(note))
                return is_member && file_exists(note) ? work_remove(w, note) : 0;
        TRY(work_touch(w, note));
        words_print(sql, sizeof(sql), "KILL CONNECTION %" PRIu64, id);
        (void)mysql_query(m, sql); /* it may have ended by itself */
        return 0;
}

/* Whether only members can log in as the replication user. The process list may show host names. */
static int is_account_closed(struct work *w, MYSQL *m, bool *ret)
{
        _cleanup_(sql_freep) MYSQL_RES *result = NULL;
        char sql[TEXT_SIZE];
        MYSQL_ROW row;
        int r;

        words_print(sql, sizeof(sql), "SELECT host FROM mysql.user WHERE user = '%s'",
                    w->settings->replication_user);
        r = sql_query(w, m, sql, &result);
        *ret = true;
        while (result && (row = mysql_fetch_row(result)))
                *ret = *ret && is_address_of_member(w->settings, row[0]);
        return r;
}

static void add_other(struct readers *readers, const char *user, const char *host)
{
        size_t n = strlen(readers->others);

        readers->n_others++;
        words_print(readers->others + n, sizeof(readers->others) - n, "%s%s@%s", n ? " or " : "",
                    user, host);
}

static int list_readers(struct work *w, MYSQL *m, bool is_closed, struct readers *ret)
{
        _cleanup_(sql_freep) MYSQL_RES *result = NULL;
        MYSQL_ROW row;
        int r;

        *ret = (struct readers){ 0 };
        r = sql_query(w, m,
                      "SELECT id, user, regexp_replace(host, ':[0-9]+$', ''), command"
                      " FROM information_schema.processlist"
                      " WHERE command LIKE 'Binlog Dump%' OR command = 'Killed'",
                      &result);
        while (r >= 0 && result && (row = mysql_fetch_row(result))) {
                const char *user = row[1] ? row[1] : "", *host = row[2] ? row[2] : "";
                bool has_our_user = strcmp(user, w->settings->replication_user) == 0;
                bool is_member = has_our_user &&
                                 (is_closed || is_host_of_member(w->settings, host));
                uint64_t id = strtoull(row[0], NULL, 10);

                if (has_our_user)
                        r = end_if_former(w, m, id, host, is_member);
                ret->all_ids += id;
                if (strcmp(row[3], "Killed") == 0) {
                        ret->n_killed += is_member;
                } else if (is_member) {
                        ret->member_ids += id;
                        ret->n_members++;
                } else {
                        add_other(ret, user, host);
                }
        }
        return r < 0 ? r
                     : semi_sync_get_status(w, m, SEMI_SYNC_SOURCE, "clients",
                                            &ret->n_acknowledging);
}

/* A member that has died cannot be asked, and its connection may linger. It was counted before. */
static enum verdict judge(struct work *w, const struct readers *now)
{
        const struct sync_local_state *last = &w->sync_found.local_state;
        unsigned long n_lingering = now->n_members + now->n_killed;
        struct survey_links links;

        if (now->n_others == 0 || now->n_acknowledging == 0 ||
            (now->member_ids == last->member_ids && now->n_acknowledging <= last->n_acknowledging))
                return ACCOUNTED_FOR;
        if (now->n_acknowledging > n_lingering)
                return UNKNOWN_CLIENT;
        links = survey_count_links(w);
        if (now->n_acknowledging <= links.n_acknowledging)
                return ACCOUNTED_FOR;
        n_lingering -= MIN(n_lingering, links.n_connected);
        return now->n_acknowledging <= links.n_acknowledging + n_lingering ? UNCLEAR
                                                                           : UNKNOWN_CLIENT;
}

int unknown_clients_find(struct work *w, MYSQL *m)
{
        struct instant late = instant_after(clock_now(), TIMEOUT);
        struct sync_found *found = &w->sync_found;
        struct readers now = { 0 }, after;
        bool is_closed;

        TRY(is_account_closed(w, m, &is_closed));
        TRY(list_readers(w, m, is_closed, &after));
        for (;;) {
                enum verdict verdict;

                now = after;
                verdict = judge(w, &now);
                if (verdict == ACCOUNTED_FOR) {
                        found->local_state.member_ids = now.member_ids;
                        found->local_state.n_acknowledging = MIN(now.n_acknowledging,
                                                                 now.n_members);
                        return 0;
                }
                (void)usleep(PAUSE_USEC); /* the list and the count are not read at one moment */
                TRY(list_readers(w, m, is_closed, &after));
                if (instant_reached(late, clock_now()) ||
                    (verdict == UNKNOWN_CLIENT && after.all_ids == now.all_ids &&
                     after.n_acknowledging == now.n_acknowledging))
                        break;
        }
        words_print(found->unknown_client, sizeof(found->unknown_client),
                    "%s is not a member and acknowledges commits: turn "
                    "rpl_semi_sync_%s_enabled off there, and reconnect it",
                    now.others, sql_dialect(m)->has_semi_sync_plugins ? "replica" : "slave");
        return 0;
}
