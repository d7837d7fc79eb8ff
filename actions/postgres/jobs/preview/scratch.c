/* Runs the scratch server: one of the new version with an empty database, which only the preview can reach. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/shm.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actions/postgres/jobs/preview/preview.h"
#include "system/clock.h"
#include "system/files.h"
#include "system/io.h"

#define SERVER_LIMIT (180 * USEC_PER_SEC) /* for a start, and for a shutdown */

enum { ARGUMENTS_MAX = 64 };

/* These hold even with the node's own files. */
static const char *const isolation[] = {
        "--listen_addresses=",
        ("--port=" SCRATCH_PORT),
        ("--unix_socket_directories=" SCRATCH_SOCKET_DIR),
        "--external_pid_file=external.pid",
        "--archive_mode=off",
        "--max_worker_processes=0",
        "--shared_buffers=128MB",
        "--shared_memory_type=mmap",
        "--huge_pages=off",
        "--dynamic_shared_memory_type=mmap",
        "--fsync=off",
        "--full_page_writes=off",
        "--logging_collector=off",
        "--log_destination=stderr",
        "--log_min_messages=warning",
        "--log_error_verbosity=default",
        "--lc_messages=C",
};

const char *scratch_program(const struct preview *p, const char *name)
{
        return work_text("%s/%s", p->layout.new.bin_dir, name);
}

int scratch_create(struct preview *p)
{
        const char *dir = trial_dir(&p->layout);
        struct instant began = clock_now();

        TRY(trial_create(p->work, &p->layout, p->superuser));
        p->initdb_took = instant_until(clock_now(), began);
        TRY(upgrade_write_plain_settings(p->work, &p->layout, p->old, dir, ""));
        if (chdir(dir) < 0)
                return work_fail_errno(p->work, -errno, "cannot enter %s", dir);
        p->has |= HAS_CLUSTER;
        return 0;
}

/* To tell shared_memory_size, the server loads its libraries. */
/*
 * Asked for its port, the server only parses the setting. For the size of its memory, it also loads libraries, and
 * refuses what does not fit the other settings: ssl = on, for one, whose certificate is named on another line.
 */
const char *scratch_try_setting(struct preview *p, const char *name, const char *value)
{
        bool loads = strcmp(name, "shared_preload_libraries") == 0;
        const char *const args[] = { "-C", loads ? "shared_memory_size" : "port",
                                     "-D", trial_dir(&p->layout),
                                     "-c", work_text("%s=%s", name, value),
                                     "-c", "lc_messages=C",
                                     NULL };
        _cleanup_(freep) char *output = NULL;
        _cleanup_(freep) char *complaint = NULL;

        if (work_run_path(p->work, scratch_program(p, "postgres"), args, NULL, &output) == 0)
                return NULL;
        complaint = service_files_complaint(output && *output ? output : p->work->error, "");
        return work_text("%s", complaint);
}

static bool is_ready(pid_t pid)
{
        _cleanup_(freep) char *text = NULL;
        struct pidfile file;

        return file_read("postmaster.pid", &text) == 0 && pidfile_parse(text, &file) == 0 &&
               file.pid == pid && file.state == PIDFILE_READY;
}

static bool has_exited(struct preview *p)
{
        if (p->scratch_pid > 0 && waitpid(p->scratch_pid, NULL, WNOHANG) != 0)
                p->scratch_pid = 0;
        return p->scratch_pid == 0;
}

int scratch_start(struct preview *p, const char *const *arguments, const char **ret_log)
{
        const char *dir = trial_dir(&p->layout), *log = work_text("%s.log", dir);
        const char *args[ARGUMENTS_MAX + 1] = { "-D", dir, work_text("--data_directory=%s", dir) };
        struct instant late = instant_after(clock_now(), SERVER_LIMIT);
        _cleanup_(closep) int fd = open(log, O_RDWR | O_CREAT | O_TRUNC | O_APPEND | O_CLOEXEC,
                                        0600);
        _cleanup_(freep) char *text = NULL;
        size_t n = 3;

        if (fd < 0)
                return work_fail_errno(p->work, -errno, "cannot write %s", log);
        while (*arguments)
                args[n++] = *arguments++;
        for (size_t i = 0; i < sizeof(isolation) / sizeof(isolation[0]); i++)
                args[n++] = isolation[i];
        TRY(work_begin_program(p->work, scratch_program(p, "postgres"), args,
                               (const int[]){ fd, fd, fd }, &p->scratch_pid));
        while (!has_exited(p)) {
                if (is_ready(p->scratch_pid))
                        return 1;
                if (!work_wait(p->work) || instant_reached(late, clock_now())) {
                        scratch_stop(p);
                        return work_fail(p->work, "the new server did not start in time");
                }
        }
        TRY(work_read(p->work, log, &text));
        *ret_log = work_text("%s", text);
        return 0;
}

int scratch_open(struct preview *p)
{
        const char *const arguments[] = {
                "-b", /* binary upgrade */
                work_text("--shared_preload_libraries=%s", p->preloaded),
                p->layout.new.version >= 17 ? "--event_triggers=off"
                                            : NULL, /* one on login may reach out */
                NULL,
        };
        _cleanup_(buffer_done) struct buffer b = { 0 };
        const char *log = "";
        int r = scratch_start(p, arguments, &log);

        if (r < 0)
                return r;
        if (r == 0) {
                _cleanup_(freep) char *complaint = service_files_complaint(log, "");

                return work_fail(p->work, "%s", complaint);
        }
        text_conninfo_put(&b, "host", SCRATCH_SOCKET_DIR);
        text_conninfo_put(&b, "port", SCRATCH_PORT);
        text_conninfo_put(&b, "user", p->superuser);
        buffer_put_u8(&b, '\0');
        TRY(work_connect(p->work, "the new server", (const char *)b.bytes, "postgres", NULL,
                         &p->scratch));
        p->has |= HAS_SCRATCH;
        return 0;
}

int scratch_try_sql(struct preview *p, const char *sql, const char **ret)
{
        _cleanup_(PQclearp) PGresult *result = PQexec(p->scratch, work_text("BEGIN; %s", sql));
        const char *complaint = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);

        PQclear(PQexec(p->scratch, "ROLLBACK"));
        if (PQstatus(p->scratch) != CONNECTION_OK) {
                p->has &= ~(unsigned)HAS_SCRATCH;
                return work_fail(p->work, "the new server has crashed in: %s", sql);
        }
        *ret = complaint ? work_text("%s", complaint) : NULL;
        return 0;
}

/* scratch_end_servers() deals with one that does not end. */
void scratch_stop(struct preview *p)
{
        struct instant late = instant_after(clock_now(), SERVER_LIMIT);

        PQfinishp(&p->scratch);
        p->has &= ~(unsigned)HAS_SCRATCH;
        if (p->scratch_pid > 0)
                (void)kill(p->scratch_pid, SIGINT); /* it is our child, and not reaped yet */
        while (!has_exited(p) && work_wait(p->work) && !instant_reached(late, clock_now()))
                ;
}

/* --- Leftovers */

/* A killed server leaves this segment until the next boot. */
static void remove_shared_memory(const char *dir)
{
        struct shmid_ds segment;
        int id = postmaster_find_memory(work_text("%s/postmaster.pid", dir), &segment);

        if (id >= 0)
                (void)shmctl(id, IPC_RMID, NULL); /* it has only a few bytes */
}

/* The server that pg_upgrade starts has a session of its own, so it outlives the job. */
int scratch_end_servers(struct work *w, const struct layout *l)
{
        const char *const dirs[] = { trial_dir(l), l->built };

        for (size_t i = 0; i < sizeof(dirs) / sizeof(dirs[0]); i++) {
                TRY(upgrade_kill_server(w, dirs[i]));
                remove_shared_memory(dirs[i]);
        }
        return 0;
}
