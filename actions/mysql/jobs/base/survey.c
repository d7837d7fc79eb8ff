/* Each member is asked by a child of the job, so that a dead machine holds up no other answer. */
#include "actions/mysql/jobs/base/base.h"

#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actions/mysql/base/base.h"
#include "election/base/cleanup.h"
#include "system/clock.h"

typedef int survey_question(struct work *w, MYSQL *m, struct survey_answer *ret);

int survey_server(struct work *w, MYSQL *m, struct survey_answer *ret)
{
        _cleanup_(freep) char *written = NULL;
        char origin[NAME_SIZE], why[GTID_ERROR_SIZE];
        struct replica replica;

        *ret = (struct survey_answer){ 0 };
        if (replica_read(w, m, &replica) < 0)
                w->error[0] = '\0'; /* the other questions need no privilege */
        TRY(sql_get_whole(w, m, &written, "%s", sql_dialect(m)->written_sql));
        if (gtid_parse(written, &ret->applied, why) < 0)
                return work_fail(w, "cannot read the GTIDs of a member: %s", why);
        TRY(replica_get_system_id(w, m, ret->system_id));
        TRY(sql_get(w, m, sql_dialect(m)->origin_sql, origin, sizeof(origin)));
        TRY(sql_is_read_only(w, m, &ret->is_standby));
        ret->receives = replica.is_connected;
        ret->applies = replica.applies && replica.delay_seconds == 0;
        ret->received = ret->applied;
        rows_add_received(&ret->received, written, replica.received);
        rows_add_gtids(&ret->origin, origin);
        return 0;
}

/* The login and the questions take ten round trips or more, so the alarm starts anew for each. */
static int await_member(my_socket fd, my_bool is_read, int msec)
{
        struct pollfd member = { .fd = fd, .events = is_read ? POLLIN : POLLOUT };
        struct itimerval alarm;

        (void)msec;
        /* With TLS, the library would otherwise wait in read(), and not here. */
        if (fcntl(fd, F_SETFL, O_NONBLOCK) < 0 || getitimer(ITIMER_REAL, &alarm) < 0)
                return -1;
        alarm.it_value = alarm.it_interval;
        return setitimer(ITIMER_REAL, &alarm, NULL) < 0 ? -1 : poll(&member, 1, -1);
}

/* In a child, which the alarm ends. The member is set last: it says that the answer is whole. */
static void ask(struct work *w, const struct member *member, usec_t limit,
                survey_question *question, struct survey_answer *ret)
{
        const struct itimerval alarm = { .it_interval = timeval_of(limit),
                                         .it_value = timeval_of(limit) };
        _cleanup_(sql_closep) MYSQL *m = NULL;

        if (setitimer(ITIMER_REAL, &alarm, NULL) == 0 &&
            sql_connect_member_with(w, member, await_member, &m) == 0 && question(w, m, ret) == 0)
                ret->member = member;
}

static size_t ask_all(struct work *w, const char *except, usec_t limit, survey_question *question,
                      struct survey_answer ret[static MEMBERS_MAX])
{
        const struct settings *s = w->settings;
        const size_t size = MEMBERS_MAX * sizeof(*ret);
        pid_t children[MEMBERS_MAX] = { 0 };
        struct survey_answer *shared;
        size_t n = 0;

        shared = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
        if (shared == MAP_FAILED)
                return 0;
        for (size_t i = 0; i < s->n_members; i++) {
                if (&s->members[i] == settings_self(s) || strcmp(s->members[i].name, except) == 0)
                        continue;
                children[i] = fork();
                if (children[i] == 0) {
                        ask(w, &s->members[i], limit, question, &shared[i]);
                        _exit(0);
                }
        }
        for (size_t i = 0; i < s->n_members; i++)
                if (children[i] > 0 && waitpid(children[i], NULL, 0) > 0 && shared[i].member)
                        ret[n++] = shared[i];
        (void)munmap(shared, size); /* was mapped */
        return n;
}

size_t survey_members(struct work *w, const char *except, usec_t limit,
                      struct survey_answer ret[static MEMBERS_MAX])
{
        return ask_all(w, except, limit, survey_server, ret);
}

static int ask_for_link(struct work *w, MYSQL *m, struct survey_answer *ret)
{
        unsigned long is_on = 0;
        struct replica replica;
        int r = semi_sync_get_status(w, m, SEMI_SYNC_REPLICA, "status", &is_on);

        /*
         * The status stays ON while a receiver reconnects, so check the connection too, if we have the
         * privilege.
         */
        ret->receives = replica_read(w, m, &replica) < 0 || replica.is_connected;
        ret->acknowledges = is_on && ret->receives;
        return r;
}

struct survey_links survey_count_links(struct work *w)
{
        struct survey_answer answers[MEMBERS_MAX];
        size_t n = ask_all(w, "", w->settings->health_timeout, ask_for_link, answers);
        struct survey_links links = { 0 };

        for (size_t i = 0; i < n; i++) {
                links.n_connected += answers[i].receives;
                links.n_acknowledging += answers[i].acknowledges;
        }
        return links;
}

bool survey_is_origin(const struct survey_answer *server, const struct gtid_range *range)
{
        struct gtid_cursor own = gtid_begin(&server->origin);

        if (!gtid_next(&own))
                return true; /* it may have */
        if (own.kind == GTID_MARIADB)
                return gtid_server(range) == gtid_server(&own.range);
        return memcmp(range->source, own.range.source, sizeof(range->source)) == 0;
}

bool survey_has_reached(const struct gtid_set *standby, const struct gtid_set *master)
{
        if (standby->partial || master->partial)
                return gtid_count(standby) >= gtid_count(master);
        return gtid_contains(standby, master);
}
