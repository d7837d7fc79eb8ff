/*
 * Decides when a fast shutdown should become an immediate one. Once the last checkpoint is written and sent,
 * a hung archive_command would only prolong the outage. And a primary without a hold must not wait for
 * clients that can still write.
 */
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <unistd.h>

#include "actions/postgres/server.h"
#include "actions/postgres/titles.h"

#define ARCHIVER_PATIENCE (200 * USEC_PER_MSEC) /* when nobody else is waited for */
#define UNHELD_PATIENCE (300 * USEC_PER_MSEC) /* for clients of a primary without a hold to exit */

/*
 * Whether the shutdown checkpoint is written: the state in pg_control, which stands behind an identifier
 * and two versions in all versions of PostgreSQL. Like the pid file it is in the page cache.
 */
static bool is_checkpoint_written(const struct agent *a)
{
        enum { STATE_AT = 16, SHUT_DOWN = 1, SHUT_DOWN_IN_RECOVERY = 2 }; /* enum DBState */
        char path[PATH_SIZE + 32];
        int32_t state = 0;
        int fd;

        snprintf(path, sizeof(path), "%s/global/pg_control", a->settings.data_dir);
        fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
        if (fd < 0)
                return false;
        if (pread(fd, &state, sizeof(state), STATE_AT) != sizeof(state))
                state = 0;
        close(fd);
        return state == SHUT_DOWN || state == SHUT_DOWN_IN_RECOVERY;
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

/* Ends the WAL senders that hold up the shutdown. Returns whether the archiver has held it up for too long. */
static bool look_at_the_rest(struct agent *a)
{
        struct shutdown *s = &a->server->shutdown;
        pid_t pids[CLUSTER_PROCESSES_MAX];
        bool has_checkpoint = is_checkpoint_written(a);
        int n;

        if (!has_checkpoint && a->server->receivers.n == 0)
                return false;
        n = cluster_processes(&postgres_signs, a->watch.data_dir, pids);
        receivers_hurry(a, pids, n, has_checkpoint);
        if (!has_checkpoint || !is_archiver_waited_for(pids, n)) {
                s->archiver_alone_since = INSTANT_NEVER;
                return false;
        }
        if (s->archiver_alone_since.usec == INSTANT_NEVER.usec)
                s->archiver_alone_since = clock_now();
        /* Its command may take for ever. The data are final: an immediate shutdown loses nothing. */
        return instant_reached(instant_after(s->archiver_alone_since, ARCHIVER_PATIENCE),
                               clock_now());
}

/* Whether any process is left that could write. Those in the list cannot. */
static bool has_clients(const struct agent *a)
{
        static const char *const others[] = { "checkpointer", "walsender",       "archiver",
                                              "logger",       "stats collector", "io worker" };
        pid_t pids[CLUSTER_PROCESSES_MAX];
        int n = cluster_processes(&postgres_signs, a->watch.data_dir, pids);

        for (int i = 0; i < n; i++) {
                bool is_client = title_is_of_child(pids[i]);

                for (size_t j = 0; is_client && j < sizeof(others) / sizeof(others[0]); j++)
                        is_client = !title_is(pids[i], others[j]);
                if (is_client)
                        return true;
        }
        return false;
}

bool shutdown_is_rest_needless(struct agent *a)
{
        const struct closing *c = &a->closing;
        struct shutdown *s = &a->server->shutdown;

        if (s->begun.usec != c->begun.usec)
                *s = (struct shutdown){ .begun = c->begun };
        if (c->is_unheld && !s->has_sent_away &&
            instant_reached(instant_after(c->begun, UNHELD_PATIENCE), clock_now())) {
                s->has_sent_away = true; /* once is enough: nobody new is let in */
                if (has_clients(a))
                        return true;
        }
        return a->watch.is_stopping && look_at_the_rest(a);
}

bool shutdown_is_complete(const struct agent *a)
{
        const struct watch *w = &a->watch;
        pid_t pids[CLUSTER_PROCESSES_MAX];

        /* In this order: a postmaster that has come so far starts nothing that could write. */
        return w->state == WATCH_ALIVE && w->is_stopping && is_checkpoint_written(a) &&
               cluster_processes(&postgres_signs, w->data_dir, pids) == 1 && pids[0] == w->pid;
}
