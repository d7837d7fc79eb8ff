/*
 * Tests whether the master can commit. The write leaves no row and stays out of the binary log: otherwise
 * every master that is cut off would have errant transactions, and need a clone. To test that log too, a
 * query follows that blocks whenever a write to the log does.
 */
#include "actions/mysql/tasks/tasks.h"

#include <mysqld_error.h>
#include <stdio.h>
#include <sys/param.h>

#include "actions/mysql/base/base.h"
#include "actions/mysql/server.h"

#define INTERVAL USEC_PER_SEC
#define PAUSE_MAX (PROOF_COMMIT_INTERVAL - INTERVAL) /* in addition, while all is well */
#define LATE (2 * USEC_PER_SEC) /* longer than the wait for a lock */
/* A slow write is not abandoned: it would go on waiting in the server, and the next ones would pile up. */
#define GIVE_UP (3600 * USEC_PER_SEC)

static const char *const statements[] = {
        "SET SESSION sql_log_bin = OFF, lock_wait_timeout = 1, innodb_lock_wait_timeout = 1, autocommit = OFF",
        ("REPLACE INTO " TABLE_MASTERSHIPS " (epoch, node) VALUES (0, '')"),
        ("DELETE FROM " TABLE_MASTERSHIPS " WHERE epoch = 0"),
        "COMMIT",
};

enum {
        STATEMENTS = sizeof(statements) / sizeof(statements[0]),
};

/* Our own account or table is at fault, which says nothing about the commits of clients. */
static bool is_denial(unsigned refusal)
{
        return refusal == ER_SPECIFIC_ACCESS_DENIED_ERROR ||
               refusal == ER_TABLEACCESS_DENIED_ERROR || refusal == ER_BAD_DB_ERROR ||
               refusal == ER_NO_SUCH_TABLE;
}

/* A lock or read_only is somebody's intention, so a failover would not help. */
static bool is_no_fault(unsigned refusal)
{
        switch (refusal) {
        case ER_LOCK_WAIT_TIMEOUT:
        case ER_LOCK_DEADLOCK:
        case ER_OPTION_PREVENTS_STATEMENT:
                return true;
        default:
                return is_denial(refusal);
        }
}

static session_answer on_answer;

static void ask(struct agent *a, unsigned statement)
{
        struct probe *p = &a->server->probe;
        const char *sql = statement < STATEMENTS ? statements[statement]
                                                 : session_dialect(p->session)->log_status_sql;

        p->statement = statement;
        if (session_query(p->session, sql, GIVE_UP, on_answer, a) < 0)
                session_reset(p->session);
}

static void on_answer(MYSQL_RES *result, int error, const char *why, void *userdata)
{
        struct agent *a = userdata;
        struct probe *p = &a->server->probe;
        unsigned refusal = session_refusal(p->session);

        (void)result;
        if (error == 0 && p->statement < STATEMENTS) {
                ask(a, p->statement + 1);
                return;
        }
        p->has_committed = p->is_calm = error == 0;
        if (error == 0 || is_denial(refusal))
                p->written = p->begun;
        p->prepared_id = session_id(p->session);
        p->refusal = refusal;
        snprintf(p->refusal_text, sizeof(p->refusal_text), "%s", why);
        snprintf(p->error, sizeof(p->error), "%s", refusal == 0 || is_no_fault(refusal) ? "" : why);
        if (p->error[0] == '\0')
                p->excused = clock_now();
        if (error < 0)
                session_reset(p->session); /* rolls back */
}

void probe_init(struct agent *a)
{
        const struct session_events none = { 0 };

        a->server->probe.session = session_new(a->base, &a->settings, SESSION_SETUP, &none, a);
}

void probe_done(struct agent *a)
{
        session_free(a->server->probe.session);
}

static void forget(struct agent *a)
{
        struct probe *p = &a->server->probe;

        session_reset(p->session);
        *p = (struct probe){ .session = p->session };
}

static void tend(struct agent *a)
{
        struct probe *p = &a->server->probe;
        struct instant now = clock_now();
        usec_t pause = p->is_calm ? MIN(a->settings.disk_timeout / 3, PAUSE_MAX) : 0;

        session_ensure(p->session);
        if (!session_is_free(p->session) || !session_dialect(p->session) ||
            !instant_reached(instant_after(p->begun, INTERVAL + pause), now))
                return;
        p->begun = now;
        if (p->error[0] == '\0')
                p->excused = instant_before(now, pause); /* so the pause delays no verdict */
        ask(a, p->prepared_id == session_id(p->session) ? 1 : 0);
}

const struct task_kind test_write_task = { .tend = tend, .forget = forget };

/* Our write does not wait for standbys as the commits of clients do, so these are counted. */
static bool has_standbys(const struct agent *a)
{
        const struct dialect *d = session_dialect(a->server->watching);
        const struct view *v = &a->server->view;

        if (a->sync.wanted.number == 0)
                return a->sync.found.id == a->sync.wanted.id;
        return d && v->n_standbys >= (d->counts_standbys ? a->sync.wanted.number : 1) &&
               !v->waits_for_standby;
}

bool probe_try(struct agent *a)
{
        struct probe *p = &a->server->probe;

        if (!instant_reached(a->commits.opened, p->written)) {
                if (session_is_free(p->session))
                        p->begun = INSTANT_NEVER;
                task_look(a, &test_write_task);
                return false;
        }
        return has_standbys(a);
}

static bool is_under_way(const struct probe *p)
{
        return session_is_connected(p->session) && !session_is_free(p->session);
}

static bool is_late(struct instant begun)
{
        return instant_reached(instant_after(begun, LATE), clock_now());
}

/*
 * Our write does not pass through semi-synchronous replication, since it is not in the binary log.
 * Only the commits of clients show that acknowledgements arrive. The last result stands until a
 * sample has seen the last of them.
 */
static void note_write(struct agent *a)
{
        const struct links *l = &a->server->links;

        if (!a->server->view.is_semi_sync)
                proof_pass(a, PROOF_COMMIT, "a test write committed, outside of the binary log");
        else if (l->acks.is_proved)
                proof_pass(a, PROOF_COMMIT,
                           "a test write committed, and the present replication connections have "
                           "acknowledged a client's commit");
        else if (l->sampled.usec > a->server->probe.advanced.usec)
                proof_skip(a, PROOF_COMMIT,
                           "no acknowledgement was seen on the present replication connections; "
                           "the next commit of a client will test them");
}

void probe_prove(struct agent *a)
{
        const struct view *v = &a->server->view;
        struct probe *p = &a->server->probe;
        bool disk_is_late = a->disk.writer && is_late(a->disk.begun);
        bool has_advanced = p->lsn != 0 && v->lsn != p->lsn;

        if (has_advanced)
                p->advanced = v->asked;
        if (v->has_counted)
                links_count(a, v->is_semi_sync ? v->n_standbys : 0);
        if (v->waits_for_standby)
                proof_commit_waits(a, COMMIT_WAIT_STANDBY,
                                   "no semi-synchronous standby acknowledges them");
        else if (v->has_counted && v->n_standbys < a->sync.found.number)
                proof_commit_waits(a, COMMIT_WAIT_STANDBY,
                                   "too few semi-synchronous standbys are connected");
        else if (has_advanced)
                proof_pass(a, PROOF_COMMIT, "clients are committing transactions");
        else if (is_under_way(p) && is_late(p->begun))
                proof_commit_waits(a, disk_is_late ? COMMIT_WAIT_DISK : COMMIT_WAIT_UNKNOWN,
                                   "a test write does not return");
        else if (p->refusal == ER_LOCK_WAIT_TIMEOUT)
                proof_commit_waits(a, COMMIT_WAIT_LOCK,
                                   "a session holds a global read lock or a backup lock");
        else if (is_denial(p->refusal))
                proof_deny(a, PROOF_COMMIT, p->refusal_text);
        else if (p->refusal != 0)
                proof_fail(a, PROOF_COMMIT, p->refusal_text);
        else if (p->has_committed)
                note_write(a);
        p->has_committed = false;
}

bool probe_has_failed(struct agent *a, char ret_why[static TEXT_SIZE])
{
        const struct view *v = &a->server->view;
        struct probe *p = &a->server->probe;
        /* Our write reports a lock only after its one second of lock_wait_timeout. */
        usec_t limit = a->settings.disk_timeout + USEC_PER_SEC;

        if (v->lsn != p->lsn || v->waits_for_standby || (!is_under_way(p) && p->error[0] == '\0'))
                p->excused = clock_now();
        p->lsn = v->lsn;
        snprintf(ret_why, TEXT_SIZE, "it cannot commit: %.200s",
                 p->error[0] ? p->error : "a test write hangs");
        return instant_reached(instant_after(p->excused, limit), v->asked);
}
