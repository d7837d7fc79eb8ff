/* Running jobs: children of the agent, and what they have in common. */
#include "actions/agent/work.h"

#include <errno.h>
#include <jansson.h>
#include <poll.h>
#include <stdalign.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "actions/agent/agent.h"
#include "election/base/charset.h"
#include "election/base/crc32c.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/files.h"

enum {
        NAME_MAX_OURS = PATH_SIZE - PATH_MAX_GIVEN - 2, /* of the files that we make */
};

#define WAIT_INTERVAL_MSEC 10

/* What a child writes, in memory that it shares with the agent: both are one program. */
struct report {
        bool is_whole; /* set last */
        struct work_result result;
        alignas(max_align_t) unsigned char found[]; /* findings_size bytes */
};

/* --- The agent's side */

struct job {
        struct agent *agent;
        work_job *function;
        const struct work_order *order; /* for the child only */
        void (*on_done)(struct agent *a, const struct work_result *result);
        struct task *task;
        char shown[TEXT_SIZE]; /* its last line of progress */
        struct report *report;
        size_t size; /* of the report; a job that was cancelled may outlive the agent */
};

static int run_job(void *arg)
{
        const struct job *j = arg;
        const struct agent *a = j->agent;
        struct settings settings = a->settings;
        struct proof proofs[PROOF_KINDS] = { 0 };
        struct work w = { .database = a->database,
                          .settings = &settings,
                          .proofs = proofs,
                          .environment = a->database->environment,
                          .order = *j->order,
                          .service_settings = a->service.current.has_passed ? a->service.current.texts : NULL,
                          .service_revision = a->service.current.revision,
                          .sync = &a->sync.wanted,
                          .sync_found = a->sync.found,
                          .found = (struct findings *)j->report->found };
        struct work_result *result = &j->report->result;
        int r;

        terms_apply(&settings);
        if (a->database->prepare)
                a->database->prepare(&w, &settings);
        r = j->function(&w);
        *result = (struct work_result){ .ok = r >= 0, .diverged = w.diverged, .found = w.found, .sync = w.sync_found };
        snprintf(result->error, sizeof(result->error), "%s", r < 0 && w.error[0] == '\0' ? strerror(-r) : w.error);
        memcpy(result->proofs, proofs, sizeof(proofs));
        result->stamp = w.stamp;
        result->protection = w.protection;
        memcpy(result->unflushed, w.unflushed, sizeof(w.unflushed));
        j->report->is_whole = true;
        return 0;
}

/* A job that has new figures to show advances, however slowly. */
static void log_for_job(struct job *j, const char *level, const char *text)
{
        if (!j->task && strcmp(level, "progress") == 0 && strncmp(text, j->shown, sizeof(j->shown) - 1) != 0) {
                words_print(j->shown, sizeof(j->shown), "%s", text);
                j->agent->moved = clock_now();
        }
        agent_log(j->agent, level, "%s", text);
}

static void on_line(const char *line, void *userdata)
{
        struct job *j = userdata;
        json_t *object = json_loads(line, 0, NULL);
        const char *level, *text;

        if (json_unpack(object, "{s:s, s:s}", "level", &level, "text", &text) == 0)
                log_for_job(j, level, text);
        else if (json_object_get(object, "type"))
                (void)link_send(j->agent->link, json_incref(object)); /* a message of the protocol */
        else
                agent_log(j->agent, "warning", "%s", line);
        json_decref(object);
}

static void on_ended(const struct process_result *process, void *userdata)
{
        struct job *j = userdata;
        struct report *report = j->report;

        if (!report->is_whole) {
                memset(report, 0, j->size);
                report->result.found = (const struct findings *)report->found;
                snprintf(report->result.error, sizeof(report->result.error),
                         process->timed_out ? "timed out" : "its child process was killed by signal %d",
                        process->signal);
        }
        report->result.task = j->task;
        j->on_done(j->agent, &report->result);
}

static void job_free(void *userdata)
{
        struct job *j = userdata;

        (void)munmap(j->report, j->size); /* fails only for what was never mapped */
        free(j);
}

int agent_work(struct agent *a, work_job *job, const struct work_order *order, usec_t timeout,
               void (*on_done)(struct agent *a, const struct work_result *result),
               struct process **ret)
{
        struct job *j = must_alloc(1, sizeof(*j));
        struct process_options options = {
                .function = run_job,
                .arg = j,
                .fd_kept = order->loan.fd,
                .timeout = timeout,
                .on_line = on_line,
                .on_done = on_ended,
                .on_free = job_free,
                .userdata = j,
        };
        int r;

        *j = (struct job){ .agent = a,
                           .function = job,
                           .order = order,
                           .on_done = on_done,
                           .task = order->task,
                           .size = sizeof(struct report) + a->database->findings_size };
        j->report = mmap(NULL, j->size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
        if (j->report == MAP_FAILED) {
                free(j);
                return -ENOMEM;
        }
        r = process_start(a->base, &options, ret);
        j->order = NULL; /* the child has a copy */
        if (r < 0)
                job_free(j);
        return r;
}

/* --- The child's side */

/* The messages of libpq have several lines, and end with a newline. */
static void join_lines(char *text)
{
        for (char *end = text; (end = strchr(end, '\n'));) {
                const char *next = end + strspn(end, "\n\t ");

                if (*next)
                        *end++ = ' ';
                memmove(end, next, strlen(next) + 1);
        }
}

int work_fail(struct work *w, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        words_vprint(w->error, sizeof(w->error), format, args);
        va_end(args);
        join_lines(w->error);
        charset_make_plain(w->error);
        return -EIO;
}

int work_fail_errno(struct work *w, int error, const char *format, ...)
{
        char text[TEXT_SIZE];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        (void)work_fail(w, "%s: %s", text, strerror(-error));
        return error;
}

void work_prove(struct work *w, enum proof_kind kind, int r, const char *text)
{
        struct proof *p = &w->proofs[kind];

        p->state = r < 0 ? PROOF_FAILED : PROOF_PASSED;
        p->is_server_full = r < 0 && w->is_server_full;
        p->is_unanswered = r < 0 && w->is_unanswered;
        proof_set_text(p, r < 0 ? w->error : text);
}

void work_stamp(struct work *w, const char *text)
{
        w->stamp = crc32c(w->stamp, text, strlen(text) + 1);
}

void work_stamp_file(struct work *w, const char *path)
{
        struct stat st;

        if (stat(path, &st) == 0)
                w->stamp = crc32c(w->stamp, &st.st_ctim, sizeof(st.st_ctim));
}

static void print_json(json_t *object)
{
        char *text = object ? json_dumps(object, JSON_COMPACT) : NULL;

        if (text) {
                printf("%s\n", text);
                (void)fflush(stdout); /* the agent may be gone, and then nobody cares */
        }
        free(text);
        json_decref(object);
}

void work_tell_executor(json_t *message)
{
        print_json(message);
}

void work_log(const char *level, const char *format, ...)
{
        char text[TEXT_SIZE * 2];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        charset_make_plain(text);
        print_json(json_pack("{s:s, s:s}", "level", level, "text", text));
}

void work_path(const struct work *w, const char *name, char ret[static PATH_SIZE])
{
        snprintf(ret, PATH_SIZE, "%.*s/%.*s", PATH_MAX_GIVEN, w->settings->data_dir, NAME_MAX_OURS,
                 name);
}

void work_state_path(const struct work *w, const char *name, char ret[static PATH_SIZE])
{
        snprintf(ret, PATH_SIZE, "%.*s/%.*s", PATH_MAX_GIVEN, w->settings->state_dir, NAME_MAX_OURS,
                 name);
}

const char *work_text(const char *format, ...)
{
        va_list args;
        char *text;

        va_start(args, format);
        if (vasprintf(&text, format, args) < 0)
                memory_end(0);
        va_end(args);
        return text;
}

const char *work_file(const struct work *w, const char *name)
{
        char path[PATH_SIZE];

        work_path(w, name, path);
        return work_text("%s", path);
}

const char *work_state_file(const struct work *w, const char *name)
{
        char path[PATH_SIZE];

        work_state_path(w, name, path);
        return work_text("%s", path);
}

int work_read(struct work *w, const char *path, char **ret)
{
        int r = file_read(path, ret);

        return r < 0 ? work_fail_errno(w, r, "cannot read %s", path) : 0;
}

int work_read_or_empty(struct work *w, const char *path, char **ret)
{
        int r = file_read(path, ret);

        if (r == -ENOENT)
                *ret = must_copy("", 0);
        else if (r < 0)
                return work_fail_errno(w, r, "cannot read %s", path);
        return 0;
}

int work_write(struct work *w, const char *path, const char *text)
{
        int r = file_write(path, text, 0600);

        return r < 0 ? work_fail_errno(w, r, "cannot write %s", path) : 0;
}

int work_touch(struct work *w, const char *path)
{
        int r = file_touch(path);

        return r < 0 ? work_fail_errno(w, r, "cannot write %s", path) : 0;
}

int work_remove(struct work *w, const char *path)
{
        int r = file_remove(path);

        return r < 0 ? work_fail_errno(w, r, "cannot remove %s", path) : 0;
}

bool work_wait(const struct work *w)
{
        (void)poll(NULL, 0, WAIT_INTERVAL_MSEC);
        return !instant_reached(w->order.deadline, clock_now());
}
