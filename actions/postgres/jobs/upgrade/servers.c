/* Finds and ends the servers of pg_upgrade, and the transfer server. */
#include <dirent.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "actions/agent/jobs/tree.h"
#include "actions/postgres/jobs/upgrade/conversion.h"
#include "actions/postgres/titles.h"
#include "system/clock.h"
#include "system/files.h"
#include "system/proc.h"

#define CLEAN_TIMEOUT (20 * USEC_PER_SEC)
#define QUIT_TIMEOUT (2 * USEC_PER_SEC)
#define KILL_TIMEOUT (10 * USEC_PER_SEC)

enum { USUAL_PORT = 50432 }; /* pg_upgrade's default */

unsigned upgrade_port(const struct settings *s)
{
        return s->port == USUAL_PORT ? USUAL_PORT + 1 : USUAL_PORT;
}

const char *upgrade_transfer_server_dir(const struct layout *l)
{
        return work_text("%s/courier", l->scratch);
}

/* Returns how many there are. */
static int find_processes(const char *dir, pid_t ret[static CLUSTER_PROCESSES_MAX])
{
        _cleanup_(freep) char *real = realpath(dir, NULL);
        int n = real ? cluster_processes(&postgres_signs, real, ret) : 0;

        return n < 0 ? 0 : n;
}

uint64_t upgrade_measure_servers(const struct layout *l)
{
        const char *const dirs[] = { l->real, l->built };
        pid_t pids[CLUSTER_PROCESSES_MAX];
        uint64_t sum = 0;

        for (size_t i = 0; i < sizeof(dirs) / sizeof(dirs[0]); i++)
                for (int n = find_processes(dirs[i], pids); n > 0; n--)
                        sum += proc_work(pids[n - 1]);
        return sum;
}

struct ending {
        int signal;
        usec_t timeout;
};

/* Returns whether no process is left. Only the postmaster gets a signal that can be caught. */
static bool end_by(const struct work *w, const char *dir, struct ending how)
{
        struct instant late = instant_after(clock_now(), how.timeout);
        pid_t pids[CLUSTER_PROCESSES_MAX];
        int n;

        while ((n = find_processes(dir, pids)) > 0) {
                /* A process may have ended meanwhile. One that is starting may miss a signal, so it is repeated. */
                for (int i = 0; i < n; i++) {
                        if (how.signal == SIGKILL || !title_is_of_child(pids[i]))
                                (void)kill(pids[i], how.signal);
                        (void)kill(pids[i], SIGCONT);
                }
                if (instant_reached(late, clock_now()) || !work_wait(w))
                        return false;
        }
        return true;
}

int upgrade_kill_server(struct work *w, const char *dir)
{
        if (end_by(w, dir, (struct ending){ SIGQUIT, QUIT_TIMEOUT }) ||
            end_by(w, dir, (struct ending){ SIGKILL, KILL_TIMEOUT }))
                return 0;
        return work_fail(w, "the server in %s does not end", dir);
}

/* After anything but a clean shutdown, the way back would empty the unlogged tables. */
static int end_old_server(struct work *w, const struct layout *l)
{
        _cleanup_(freep) char *text = NULL;
        struct pidfile p;

        if (file_read(work_text("%s/postmaster.pid", l->real), &text) < 0)
                return 0;
        /* A server in single-user mode has a negative number there, and ends by itself. */
        if (text[0] != '-' && (pidfile_parse(text, &p) < 0 || p.port != upgrade_port(w->settings)))
                return 0;
        if (end_by(w, l->real, (struct ending){ text[0] == '-' ? 0 : SIGINT, CLEAN_TIMEOUT }))
                return 0;
        work_log("warning",
                 "the server that pg_upgrade has started does not shut down: killing it");
        return upgrade_kill_server(w, l->real);
}

/* The dumps are left out: they are large, and have the roles' passwords. */
static void save_log(const struct work *w, const struct layout *l)
{
        const char *output = work_text("%s/" UPGRADE_OUTPUT, l->built);
        const char *saved = work_state_file(w, UPGRADE_LOG);
        struct dirent **runs = NULL;
        int n = scandir(output, &runs, NULL, NULL), r;

        if (n < 0)
                return;
        for (int i = 0; i < n; i++) {
                if (runs[i]->d_name[0] != '.') /* or it stays as private as the rest */
                        (void)dir_remove(work_text("%s/%s/dump", output, runs[i]->d_name));
                free(runs[i]);
        }
        free((void *)runs);
        r = tree_move(output, saved);
        if (r < 0)
                work_log("warning", "cannot save the log of pg_upgrade: %s", strerror(-r));
        else
                work_log("info", "the log of pg_upgrade is in %s", saved);
}

int upgrade_end_servers(struct work *w, const struct layout *l)
{
        TRY(upgrade_kill_server(w, upgrade_transfer_server_dir(l)));
        TRY(upgrade_kill_server(w, l->built));
        TRY(end_old_server(w, l));
        save_log(w, l);
        return 0;
}
