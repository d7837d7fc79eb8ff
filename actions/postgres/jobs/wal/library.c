/* A throwaway server that runs archive_library on files of ours. */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/jobs/wal/wal.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/io.h"

/* The throwaway server's own WAL file. Its name collides with none of ours, and it never fills up. */
#define OWN_WAL "7FFFFFFF0000000000000001"

enum {
        FILE_PATH_SIZE = PATH_SIZE + 300,
        LOOK_USEC = 20000,
        WORDS_MAX = 100, /* characters of the server's complaint */
};

static const char *const isolation[] = {
        "--listen_addresses=",
        "--unix_socket_directories=/proc/self/cwd",
        "--external_pid_file=external.pid",
        "--ssl=off",
        "--archive_timeout=0",
        "--autovacuum=off",
        "--max_worker_processes=0",
        "--shared_buffers=16MB",
        "--huge_pages=off",
        "--dynamic_shared_memory_type=mmap",
        "--logging_collector=off",
        "--log_destination=stderr",
        "--log_min_messages=warning",
        "--log_error_verbosity=terse",
        "--lc_messages=C",
};

enum { ISOLATION = sizeof(isolation) / sizeof(isolation[0]) };

static void path_in(const struct library *l, const char *name, char ret[static FILE_PATH_SIZE])
{
        words_print(ret, FILE_PATH_SIZE, "%s/%s", l->dir, name);
}

static int make_database(struct work *w, const struct library *l)
{
        const char *from = work_file(w, AUTO_CONF);
        char size[32], to[FILE_PATH_SIZE];
        const char *const make[] = { "--no-sync", "--no-locale", size, "-D", l->dir, NULL };
        const char *const rename_wal[] = { "-l", OWN_WAL, l->dir, NULL };
        int r = dir_remove(l->dir);

        if (r < 0)
                return work_fail_errno(w, r, "cannot remove %s", l->dir);
        words_print(size, sizeof(size), "--wal-segsize=%u",
                    (unsigned)(w->found->control.segment_size >> 20));
        TRY(work_run(w, "initdb", make, NULL, NULL));
        TRY(work_run(w, "pg_resetwal", rename_wal, NULL, NULL));
        path_in(l, AUTO_CONF, to);
        r = file_exists(from) ? file_copy(from, to) : 0;
        return r < 0 ? work_fail_errno(w, r, "cannot copy %s", from) : 0;
}

static int launch(struct work *w, struct library *l)
{
        const char *outside = w->settings->own->config_file;
        const char *config = outside[0] ? outside : work_file(w, "postgresql.conf");
        const char *program = work_text("%s/postgres", w->settings->bin_dir);
        const char *log = work_text("%s/server.log", l->dir);
        const char *args[5 + ISOLATION + 1] = {
                "-D",
                l->dir,
                work_text("--data_directory=%s", l->dir),
                work_text("--hba_file=%s/pg_hba.conf", l->dir),
                work_text("--config_file=%s", config),
        };
        _cleanup_(closep) int fd = -1;

        memcpy(args + 5, isolation, sizeof(isolation));
        fd = open(log, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
        if (fd < 0)
                return work_fail_errno(w, -errno, "cannot write %s", log);
        return work_begin_program(w, program, args, (const int[]){ fd, fd, fd }, &l->pid);
}

/* Sleeps for a moment. Fails if the server has given up. */
static int wait_for_server(struct work *w, struct library *l)
{
        static const char *const signs[] = { "FATAL:  ", "ERROR:  ",
                                             "WARNING:  archiving write-ahead log file",
                                             "WARNING:  archive_mode enabled" };
        _cleanup_(freep) char *log = NULL;
        char path[FILE_PATH_SIZE];

        (void)usleep(LOOK_USEC); /* a signal only shortens it */
        if (waitpid(l->pid, NULL, WNOHANG) == l->pid)
                l->pid = 0;
        path_in(l, "server.log", path);
        (void)file_read(path, &log); /* then it has said nothing */
        for (size_t i = 0; log && i < sizeof(signs) / sizeof(signs[0]); i++) {
                char *words = strstr(log, signs[i]);

                if (!words)
                        continue;
                words[strcspn(words, "\n")] = '\0';
                return work_fail(w, "archive_library failed: %.*s", WORDS_MAX,
                                 words + strcspn(words, " ") + 2);
        }
        return l->pid == 0 ? work_fail(w, "the server that runs archive_library has exited") : 0;
}

static bool is_ready(const struct library *l)
{
        _cleanup_(freep) char *text = NULL;
        char path[FILE_PATH_SIZE];
        struct pidfile p;

        path_in(l, "postmaster.pid", path);
        return file_read(path, &text) == 0 && pidfile_parse(text, &p) == 0 &&
               p.state == PIDFILE_READY;
}

int library_start(struct work *w, const char *name, struct library *l)
{
        work_state_path(w, name, l->dir);
        TRY(make_database(w, l));
        TRY(launch(w, l));
        while (!is_ready(l))
                TRY(wait_for_server(w, l));
        return 0;
}

int library_archive(struct work *w, struct library *l, const char *path, const char *name)
{
        char link[FILE_PATH_SIZE], ready[FILE_PATH_SIZE], done[FILE_PATH_SIZE];
        int r;

        /* The server recycles no link, so it never writes to our file. */
        words_print(link, sizeof(link), "%s/pg_wal/%s", l->dir, name);
        words_print(ready, sizeof(ready), "%s/pg_wal/archive_status/%s.ready", l->dir, name);
        words_print(done, sizeof(done), "%s/pg_wal/archive_status/%s.done", l->dir, name);
        r = symlink(path, link) < 0 ? -errno : file_touch(ready);
        if (r < 0)
                return work_fail_errno(w, r, "cannot create %s", link);
        assert(l->pid > 0);
        (void)kill(l->pid, SIGHUP); /* wakes the archiver; the server is our child */
        while (!file_exists(done))
                TRY(wait_for_server(w, l));
        return 0;
}

void library_done(struct library *l)
{
        /* After a fast shutdown it would archive its own WAL. */
        if (l->pid > 0 && kill(l->pid, SIGQUIT) == 0)
                while (waitpid(l->pid, NULL, 0) < 0 && errno == EINTR)
                        ;
        if (l->dir[0] != '\0')
                (void)dir_remove(l->dir); /* or the next one does it */
}
