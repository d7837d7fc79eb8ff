/*
 * Tests whether the server could restart, while it still runs. A second postmaster starts with the node's
 * files, in a directory that has only a control file. It reads settings and certificates and allocates memory
 * before it misses the WAL, so that error means success.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actions/agent/jobs/memory-guard.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "election/base/words.h"
#include "system/files.h"

#define BUFFERS_SMALL (UINT64_C(16) << 20)

enum {
        ARGS_MAX = 32,
        BLOCK_SIZE = 8192, /* the unit of shared_buffers */
};

/* What would disturb the running server, or hide the reason of a failure. */
static const char *const isolation[] = {
        "--listen_addresses=",
        "--unix_socket_directories=/proc/self/cwd",
        "--external_pid_file=external.pid",
        "--logging_collector=off",
        "--log_destination=stderr",
        "--log_min_messages=warning",
        "--log_error_verbosity=default",
        "--lc_messages=C",
};

struct rehearsal {
        struct work *work;
        const char *conf; /* the text of all files */
        uint64_t held, held_huge; /* bytes of shared memory that a restart would release */
        const char *args[ARGS_MAX];
        size_t n_args;
};

static void add(struct rehearsal *r, const char *arg)
{
        r->args[r->n_args++] = arg;
}

static const char *setting(const struct rehearsal *r, const char *name, const char *otherwise)
{
        _cleanup_(freep) char *value = text_setting_value(r->conf, name);

        return value ? work_text("%s", value) : otherwise;
}

static bool is_on(const struct rehearsal *r, const char *name)
{
        const char *value = setting(r, name, "off");

        return strcasecmp(value, "on") == 0 ||
               (strspn(value, "tTyY1") > 0 && strcasecmp(value, "try") != 0);
}

/* A relative path starts at the real data directory. */
static const char *path_of(const struct rehearsal *r, const char *name, const char *otherwise)
{
        const char *path = setting(r, name, otherwise);

        return path[0] == '/' || path[0] == '\0' ? path : work_file(r->work, path);
}

static void add_tls(struct rehearsal *r)
{
        static const char *const files[][2] = {
                { "ssl_cert_file", "server.crt" },
                { "ssl_key_file", "server.key" },
                { "ssl_ca_file", "" },
                { "ssl_crl_file", "" },
                { "ssl_dh_params_file", "" },
        };

        for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++)
                add(r, work_text("--%s=%s", files[i][0], path_of(r, files[i][0], files[i][1])));
        if (*setting(r, "ssl_passphrase_command", "")) /* it may ask a person */
                add(r, "--ssl=off");
}

/* The rehearsal must not write to the real log. The server creates only the last directory. */
static int check_log_directory(const struct rehearsal *r)
{
        const char *dir = path_of(r, "log_directory", "log");
        size_t n = strlen(dir);

        while (n > 0 && dir[n - 1] == '/')
                n--;
        while (n > 0 && dir[n - 1] != '/')
                n--;
        if (!is_on(r, "logging_collector") ||
            access(file_exists(dir) ? dir : work_text("%.*s", (int)n, dir), W_OK | X_OK) == 0)
                return 0;
        return work_fail_errno(r->work, -errno, "cannot write in the log_directory %s", dir);
}

/* --- Memory */

static void find_held_memory(struct rehearsal *r)
{
        _cleanup_(freep) char *text = NULL;
        _cleanup_(freep) char *maps = NULL;
        struct pidfile p;
        char *line, *end;

        if (file_read(work_file(r->work, "postmaster.pid"), &text) < 0 ||
            pidfile_parse(text, &p) < 0 ||
            file_read(work_text("/proc/%d/maps", (int)p.pid), &maps) < 0)
                return;
        for (char *rest = maps; (line = strsep(&rest, "\n"));) {
                uint64_t from = strtoull(line, &end, 16);

                if (strstr(line, "/anon_hugepage"))
                        r->held_huge += strtoull(end + 1, NULL, 16) - from;
                else if (strstr(line, " rw-s "))
                        r->held += strtoull(end + 1, NULL, 16) - from;
        }
}

/* Beside the running server, the rehearsal takes only the ordinary memory that is needed on top. */
static int add_memory(struct rehearsal *r)
{
        uint64_t memory = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
        _cleanup_(freep) char *blocks = NULL;
        uint64_t wanted, held;

        TRY(work_get_setting(r->work, NULL, "shared_buffers", &blocks));
        wanted = strtoull(blocks, NULL, 10) * BLOCK_SIZE;
        if (wanted > memory)
                return work_fail(r->work,
                                 "shared_buffers is more than the machine's %llu MB of memory",
                                 (unsigned long long)(memory >> 20));
        find_held_memory(r);
        if (is_on(r, "huge_pages") || wanted <= BUFFERS_SMALL)
                return 0;
        held = r->held + r->held_huge;
        wanted = wanted > held + BUFFERS_SMALL ? wanted - held : BUFFERS_SMALL;
        add(r, work_text("--shared_buffers=%llu", (unsigned long long)(wanted / BLOCK_SIZE)));
        return 0;
}

/* Whether the start lacked only the huge pages of the running server. Memory is its last hurdle. */
static bool would_have_huge_pages(const struct rehearsal *r, const char *log)
{
        const char *size = strstr(log, WORDS_OF(postgres, "(currently "));
        uint64_t wanted = size ? strtoull(size + strlen("(currently "), NULL, 10) : 0;
        void *more;

        if (wanted == 0 || r->held_huge == 0)
                return false;
        if (wanted <= r->held_huge)
                return true;
        more = mmap(NULL, wanted - r->held_huge, PROT_READ | PROT_WRITE,
                    MAP_SHARED | MAP_ANONYMOUS | MAP_HUGETLB, -1, 0);
        return more != MAP_FAILED && munmap(more, wanted - r->held_huge) == 0;
}

/* --- The start */

static int make_directory(struct work *w, const char *dir)
{
        static const char *const dirs[] = { "", "global", "pg_notify", "pg_dynshmem",
                                            "pg_stat_tmp" };
        static const char *const files[] = { "PG_VERSION", "global/pg_control", AUTO_CONF };

        TRY(dir_remove(dir));
        for (size_t i = 0; i < sizeof(dirs) / sizeof(dirs[0]); i++)
                if (mkdir(work_text("%s/%s", dir, dirs[i]), 0700) < 0)
                        return -errno;
        for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++)
                if (work_has_file(w, files[i]))
                        TRY(file_copy(work_file(w, files[i]), work_text("%s/%s", dir, files[i])));
        return file_write(work_text("%s/pg_hba.conf", dir), "local all all reject\n", 0600);
}

static int run(struct work *w, void *userdata)
{
        const struct rehearsal *r = userdata;
        _cleanup_(freep) char *log = NULL;
        _cleanup_(freep) char *complaint = NULL;

        (void)work_run(w, "postgres", r->args, NULL, &log); /* it always fails */
        w->error[0] = '\0';
        if (!log || strstr(log, WORDS_OF(postgres, "control file")) ||
            strstr(log, WORDS_OF(postgres, "lock file")))
                return 0; /* a torn copy, or a full disk of ours */
        if (strstr(log, WORDS_OF(postgres, "required WAL directory")) ||
            would_have_huge_pages(r, log))
                return 1;
        complaint = service_files_complaint(log, "");
        return work_fail(w, "%s%s", complaint,
                         is_on(r, "huge_pages") && strstr(log, WORDS_OF(postgres, "could not map"))
                                 ? "; huge_pages is on, so raise vm.nr_hugepages"
                                 : "");
}

int rehearse_start(struct work *w, const char *name, bool loads_libraries)
{
        const struct own_settings *own = w->settings->own;
        const char *dir = work_state_file(w, name);
        const char *config = own->config_file[0] ? own->config_file
                                                 : work_file(w, "postgresql.conf");
        _cleanup_(freep) char *files = includes_read(config);
        _cleanup_(freep) char *automatic = includes_read(work_file(w, AUTO_CONF));
        _cleanup_(freep) char *tls = includes_read(work_state_file(w, WORK_TLS_CONF));
        struct rehearsal r = { .work = w, .conf = work_text("%s%s%s", tls, files, automatic) };
        int result;

        add(&r, work_text("-D%s", dir));
        add(&r, work_text("--data_directory=%s", dir));
        add(&r, work_text("--hba_file=%s/pg_hba.conf", dir));
        add(&r, work_text("--config_file=%s", config));
        for (size_t i = 0; i < sizeof(isolation) / sizeof(isolation[0]); i++)
                add(&r, isolation[i]);
        if (own->major < 15)
                add(&r, "--stats_temp_directory=pg_stat_tmp");
        if (!loads_libraries)
                add(&r, "--shared_preload_libraries=");
        add_tls(&r);
        TRY(add_memory(&r));
        TRY(check_log_directory(&r));
        result = make_directory(w, dir) < 0 ? 0 : memory_guard_run(w, run, &r);
        /* The real server may have enough, once the running one has gone. */
        if (result == -ENOMEM) {
                w->error[0] = '\0';
                result = 0;
        }
        (void)dir_remove(dir); /* or the next rehearsal does it */
        return result;
}
