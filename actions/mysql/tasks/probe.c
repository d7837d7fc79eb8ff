/*
 * The write leaves no row and stays out of the binary log: else every master that is cut off would
 * have transactions of its own, and need a copy. A question that waits for that log stands in.
 */
#include "actions/mysql/tasks/probe.h"

#include <mysqld_error.h>
#include <stdio.h>

#include "actions/mysql/server.h"
#include "actions/mysql/tables.h"

#define INTERVAL USEC_PER_SEC
/* A late write keeps its connection: in the server it would wait on, and the next one beside it. */
#define GIVE_UP (3600 * USEC_PER_SEC)

static const char *const statements[] = {
        "SET SESSION sql_log_bin = OFF, lock_wait_timeout = 1, innodb_lock_wait_timeout = 1",
        "START TRANSACTION",
        ("REPLACE INTO " TABLE_MASTERSHIPS " (epoch, node) VALUES (0, '')"),
        ("DELETE FROM " TABLE_MASTERSHIPS " WHERE epoch = 0"),
        "COMMIT",
};

enum {
        STATEMENTS = sizeof(statements) / sizeof(statements[0]),
};

/* Somebody wants it so, and a new master would be no better. */
static bool is_no_fault(unsigned refusal)
{
        switch (refusal) {
        case ER_LOCK_WAIT_TIMEOUT:
        case ER_LOCK_DEADLOCK:
        case ER_OPTION_PREVENTS_STATEMENT:
        case ER_SPECIFIC_ACCESS_DENIED_ERROR:
        case ER_TABLEACCESS_DENIED_ERROR:
        case ER_BAD_DB_ERROR:
        case ER_NO_SUCH_TABLE:
                return true;
        default:
                return false;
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
        snprintf(p->error, sizeof(p->error), "%s", refusal == 0 || is_no_fault(refusal) ? "" : why);
        if (p->error[0] == '\0')
                p->excused = clock_now();
        if (error < 0)
                session_reset(p->session); /* rolls back */
}

int probe_init(struct agent *a)
{
        const struct session_events none = { 0 };

        return session_new(a->base, &a->settings, &none, a, &a->server->probe.session);
}

void probe_done(struct agent *a)
{
        session_free(a->server->probe.session);
}

void probe_forget(struct agent *a)
{
        struct probe *p = &a->server->probe;

        session_reset(p->session);
        *p = (struct probe){ .session = p->session };
}

void probe_tend(struct agent *a)
{
        struct probe *p = &a->server->probe;
        struct instant now = clock_now();

        if (server_role(a) != ROLE_PRIMARY || !hold_covers(a, a->epoch.highest, 0) ||
            a->closing.active || (a->step && a->step->type == TYPE_DEMOTE)) {
                probe_forget(a);
                return;
        }
        session_ensure(p->session);
        if (!session_is_free(p->session) || !session_dialect(p->session) ||
            !instant_reached(instant_after(p->begun, INTERVAL), now))
                return;
        p->begun = now;
        if (p->error[0] == '\0')
                p->excused = now;
        ask(a, 0);
}

bool probe_has_failed(struct agent *a, char ret_why[static TEXT_SIZE])
{
        const struct view *v = &a->server->view;
        struct probe *p = &a->server->probe;
        bool is_under_way = session_is_connected(p->session) && !session_is_free(p->session);
        /* A lock shows only when the second is over that the write waits for it. */
        usec_t limit = a->settings.disk_timeout + USEC_PER_SEC;

        if (v->lsn != p->lsn || v->waits_for_standby || (!is_under_way && p->error[0] == '\0'))
                p->excused = clock_now();
        p->lsn = v->lsn;
        snprintf(ret_why, TEXT_SIZE, "it commits nothing: %.200s",
                 p->error[0] ? p->error : "a write does not return");
        return instant_reached(instant_after(p->excused, limit), v->asked);
}
