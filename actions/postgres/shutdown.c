/*
 * Decides when a fast shutdown should become an immediate one. Once the last checkpoint is written and sent,
 * a hung archive_command would only prolong the outage. And a primary without a hold must not wait for
 * clients that can still write.
 */
#include <fcntl.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <unistd.h>

#include "actions/postgres/server.h"
#include "actions/postgres/titles.h"

#define ARCHIVER_TIMEOUT (200 * USEC_PER_MSEC) /* when nobody else is waited for */
#define QUIT_TIMEOUT                                                                               \
        USEC_PER_SEC /* with an archive_command that ignores SIGQUIT; the server has 5 s */
#define UNHELD_TIMEOUT (300 * USEC_PER_MSEC) /* for clients of a primary without a hold to exit */

/* The first values of PostgreSQL's enum DBState. */
enum {
        DB_UNKNOWN,
        DB_SHUT_DOWN,
        DB_SHUT_DOWN_IN_RECOVERY,
        DB_SHUTTING_DOWN,
};

/*
 * The state in pg_control, which stands behind an identifier and two versions in all versions of
 * PostgreSQL. Like the pid file it is in the page cache.
 */
static int read_state(const struct agent *a)
{
        enum { STATE_AT = 16 };
        char path[PATH_SIZE + 32];
        int32_t state = 0;
        int fd;

        snprintf(path, sizeof(path), "%s/global/pg_control", a->settings.data_dir);
        fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
        if (fd < 0)
                return DB_UNKNOWN;
        if (pread(fd, &state, sizeof(state), STATE_AT) != sizeof(state))
                state = DB_UNKNOWN;
        close(fd);
        return state;
}

static bool is_checkpoint_written(int state)
{
        return state == DB_SHUT_DOWN || state == DB_SHUT_DOWN_IN_RECOVERY;
}

/* Whether only the archiver holds up the shutdown. After the checkpoint, only it and the WAL senders can. */
static bool is_archiver_waited_for(const pid_t *pids, int n)
{
        bool archiver = false;

        for (int i = 0; i < n; i++) {
                if (title_is(pids[i], "walsender"))
                        return false;
                archiver |= title_is(pids[i], "archiver");
        }
        return archiver;
}

/* Whether any process is left that could write. Those in the list cannot. */
static bool has_clients(const pid_t *pids, int n)
{
        static const char *const others[] = { "checkpointer", "walsender",       "archiver",
                                              "logger",       "stats collector", "io worker" };

        for (int i = 0; i < n; i++) {
                bool is_client = title_is_of_child(pids[i]);

                for (size_t j = 0; is_client && j < sizeof(others) / sizeof(others[0]); j++)
                        is_client = !title_is(pids[i], others[j]);
                if (is_client)
                        return true;
        }
        return false;
}

static enum shutdown_stage find_stage(int state, const pid_t *pids, int n)
{
        if (is_checkpoint_written(state))
                return SHUTDOWN_SENDS_CHECKPOINT;
        if (state == DB_SHUTTING_DOWN)
                return SHUTDOWN_WRITES_CHECKPOINT;
        return has_clients(pids, n) ? SHUTDOWN_ENDS_CLIENTS : SHUTDOWN_DRAINS_SENDERS;
}

/* Ends the WAL senders that hold up the shutdown. Returns whether the archiver has held it up for too long. */
static bool look_at_the_rest(struct agent *a)
{
        struct shutdown *s = &a->server->shutdown;
        pid_t pids[CLUSTER_PROCESSES_MAX];
        int state = read_state(a);
        bool has_checkpoint = is_checkpoint_written(state);
        int n;

        if (!has_checkpoint && !a->server->receivers.is_planned)
                return false;
        n = cluster_processes(&postgres_signs, a->watch.data_dir, pids);
        if (a->server->receivers.is_planned)
                receivers_hurry(a, pids, n, find_stage(state, pids, n));
        if (!has_checkpoint || !is_archiver_waited_for(pids, n)) {
                s->archiver_alone_since = INSTANT_NEVER;
                return false;
        }
        if (s->archiver_alone_since.usec == INSTANT_NEVER.usec)
                s->archiver_alone_since = clock_now();
        /* Its command may take for ever. The data are final: an immediate shutdown loses nothing. */
        return instant_reached(instant_after(s->archiver_alone_since, ARCHIVER_TIMEOUT),
                               clock_now());
}

bool shutdown_is_rest_needless(struct agent *a)
{
        const struct closing *c = &a->closing;
        struct shutdown *s = &a->server->shutdown;

        if (s->begun.usec != c->begun.usec)
                *s = (struct shutdown){ .begun = c->begun };
        if (c->is_unheld && !s->has_sent_away &&
            instant_reached(instant_after(c->begun, UNHELD_TIMEOUT), clock_now())) {
                pid_t pids[CLUSTER_PROCESSES_MAX];
                int n = cluster_processes(&postgres_signs, a->watch.data_dir, pids);

                s->has_sent_away = true; /* once is enough: nobody new is let in */
                if (has_clients(pids, n))
                        return true;
        }
        return a->watch.is_stopping && look_at_the_rest(a);
}

/* The archiver leads a process group, with its command in it. */
void shutdown_kill_archiver(struct agent *a)
{
        const struct shutdown *s = &a->server->shutdown;
        pid_t pids[CLUSTER_PROCESSES_MAX];
        int n;

        if (!a->closing.active || a->closing.mode != CLOSE_IMMEDIATE ||
            s->begun.usec != a->closing.begun.usec ||
            s->archiver_alone_since.usec == INSTANT_NEVER.usec ||
            instant_until(clock_now(), s->archiver_alone_since) < QUIT_TIMEOUT)
                return;
        n = cluster_processes(&postgres_signs, a->watch.data_dir, pids);
        for (int i = 0; i < n; i++)
                if (title_is(pids[i], "archiver") && kill(-pids[i], SIGKILL) == 0)
                        agent_log(a, "warning", "archive_command does not end: killing it");
}

bool shutdown_is_complete(const struct agent *a)
{
        const struct watch *w = &a->watch;
        pid_t pids[CLUSTER_PROCESSES_MAX];

        /* In this order: a postmaster that has come so far starts nothing that could write. */
        return w->state == WATCH_ALIVE && w->is_stopping && is_checkpoint_written(read_state(a)) &&
               cluster_processes(&postgres_signs, w->data_dir, pids) == 1 && pids[0] == w->pid;
}
