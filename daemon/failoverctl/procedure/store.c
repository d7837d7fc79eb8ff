/*
 * The record of a procedure in the cluster's store. If the member has no quorum when the
 * procedure begins, the steps run without a record: a kept master can be restarted alone, and so must stay.
 */
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "daemon/failoverctl/procedure/internal.h"
#include "election/base/words.h"

enum {
        ATTEND_INTERVAL_MSEC = 2000, /* a fifth of the key's TTL */
        UNSEEN_MAX_MSEC = 300 * 1000, /* after that, the same command is meant as a new one */
        HTTP_OUTDATED = 412,
};

static bool is_recorded(const struct run *r)
{
        return has_value(r->record, "revision");
}

/*
 * Whoever has lost a terminal, or follows the advice of Ctrl-C, does not want a second clone. A script that has
 * chosen not to wait for the first one does.
 */
static bool awaits_report(const struct run *r, const json_t *record)
{
        return has_value(record, "unseen_ms") && integer_at(record, "end.exit") == CTL_YES &&
               has_value(record, "done") && !bool_at(record, "has_timeout") &&
               integer_at(r->status, "time_ms") - integer_at(record, "unseen_ms") <
                       UNSEEN_MAX_MSEC &&
               r->procedure->stands && r->procedure->stands(r, record);
}

static const json_t *find_unfinished(const struct run *r)
{
        const json_t *record;
        size_t i;

        json_array_foreach(value_at(r->service, "procedures"), i, record)
                if (is_at(record, "command", r->command) &&
                    (!has_value(record, "end") || awaits_report(r, record)) &&
                    (r->procedure->is_anywhere || is_at(record, "node", r->here)))
                        return record;
        return NULL;
}

/*
 * Whether we have joined work that a restart of the member here has cut off. We are about to take it over, and the
 * member is about to end it as failed: whichever comes first, the operator has asked for it again.
 */
static bool repeats_lost_work(const struct run *r)
{
        return has_value(r->record, "work.started_ms") && is_at(r->record, "node", r->here) &&
               !is_at(r->record, "runner", r->runner) &&
               integer_at(r->record, "work.started_ms") != integer_at(r->status, "started_ms");
}

static void refresh(struct run *r)
{
        bool is_repeated = repeats_lost_work(r);
        const json_t *stored = is_recorded(r) ? find_by(value_at(r->service, "procedures"), "node",
                                                        text_at(r->record, "node"))
                               : has_value(r->record, "began_ms") ? NULL
                                                                  : find_unfinished(r);

        if (!stored || integer_at(stored, "revision") < integer_at(r->record, "revision"))
                return;
        if (is_recorded(r) && integer_at(stored, "began_ms") != integer_at(r->record, "began_ms"))
                (void)json_object_set_new(
                        r->record, "end",
                        json_pack(
                                "{s:i, s:s}", "exit", CTL_UNKNOWN, "text",
                                "it has ended, and another command has begun; see \"failoverctl status\""));
        else if (integer_at(stored, "revision") > integer_at(r->record, "revision"))
                run_adopt(r, json_deep_copy(stored));
        else
                (void)json_object_set(r->record, "attended", value_at(stored, "attended"));
        if (awaits_report(r, r->record) || (is_repeated && has_value(r->record, "unseen_ms") &&
                                            !has_text(r->record, "cancelled_by"))) {
                (void)json_object_del(r->record, "end"); /* both are there */
                (void)json_object_del(r->record, "unseen_ms");
        }
}

static bool finds_conflict(struct run *r, char ret[static PROBLEM_TEXT_SIZE])
{
        const struct problem_claim claim = { .node = r->here,
                                             .covers_service = r->procedure->covers_service,
                                             .procedure = r->procedure->name };
        const json_t *last = find_by(value_at(r->service, "procedures"), "node", r->here);

        if (problems_find_conflict(r->status, r->service, &claim, ret))
                return true;
        if (is_at(last, "state", "unfinished"))
                fprintf(stderr, "failoverctl: warning: %s, is unfinished, and will be forgotten\n",
                        problems_name_procedure(r->status, last, ret));
        return false;
}

/* --- Showing that this process lives */

static void post_presence(struct ctl *c, const char *runner, bool is_gone)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        char url[CTL_URL_SIZE] = "/v1/runner";

        ctl_url_add(url, "runner", runner);
        if (is_gone)
                ctl_url_add(url, "gone", "true");
        /* If this fails, the key's TTL runs out. */
        ctl_ask_one(c, 0,
                    &(struct ctl_question){ .method = CTL_POST,
                                            .path = url,
                                            .timeout = ATTEND_INTERVAL_MSEC * USEC_PER_MSEC },
                    &a);
}

/* @fd ends when the command does, whatever has ended it. */
static _Noreturn void attend(struct run *r, int fd)
{
        struct pollfd parent = { .fd = fd, .events = POLLIN };
        int null = open("/dev/null", O_RDWR | O_CLOEXEC);

        for (int i = STDIN_FILENO; i <= STDERR_FILENO; i++)
                (void)dup2(null, i); /* whoever reads the command's output must see its end */
        (void)signal(SIGINT, SIG_IGN);
        (void)signal(SIGHUP, SIG_IGN);
        (void)signal(SIGTERM, SIG_IGN);
        r->c->transfers = NULL; /* those connections are the parent's */
        while (poll(&parent, 1, ATTEND_INTERVAL_MSEC) <= 0)
                post_presence(r->c, r->runner, false);
        post_presence(r->c, r->runner, true);
        _exit(0);
}

/* A child does this, because a step may block for long, and a killed command should free its lock at once. */
static void start_attendant(struct run *r)
{
        int fds[2];

        if (r->attendant_pid > 0 || pipe2(fds, O_CLOEXEC) < 0)
                return;
        r->attendant_pid = fork();
        if (r->attendant_pid == 0) {
                (void)close(fds[1]);
                attend(r, fds[0]);
        }
        (void)close(fds[0]);
        r->lock_fd = fds[1];
}

static void leave(struct run *r)
{
        if (r->lock_fd >= 0)
                (void)close(r->lock_fd);
        if (r->attendant_pid > 0)
                (void)waitpid(r->attendant_pid, NULL, 0); /* it has nothing to tell */
}

/* --- Saving */

static enum saving go_on_unrecorded(struct run *r)
{
        (void)json_object_set(r->record, "began_ms", value_at(r->status, "time_ms"));
        return SAVING_DONE;
}

static enum saving save(struct run *r)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        _cleanup_(freep) char *json = NULL;
        char url[CTL_URL_SIZE];

        if (!has_text(r->record, "node"))
                (void)json_object_set_new(r->record, "node", json_string(r->here));
        if (!is_recorded(r) &&
            (has_value(r->record, "began_ms") || !has_value(r->service, "procedures") ||
             !has_value(r->status, "raft.leader")))
                return go_on_unrecorded(r);
        start_attendant(r);
        json = json_dumps(r->record, JSON_COMPACT);
        order_url(url, r->waiting.service, "procedure");
        ctl_ask_one(r->c, 0,
                    &(struct ctl_question){ .method = CTL_POST, .path = url, .json = json }, &a);
        if (ctl_is_good(&a)) {
                run_adopt(r, json_incref(value_at(a.body, "procedure")));
                return SAVING_DONE;
        }
        if (a.status == HTTP_OUTDATED)
                return SAVING_AGAIN;
        if (a.status == 0 || a.status >= 500)
                return is_recorded(r) ? SAVING_AGAIN : go_on_unrecorded(r);
        /* The same command may have been faster, and is then joined. */
        if (!is_recorded(r) && run_fetch(r) && find_unfinished(r))
                return SAVING_AGAIN;
        r->exit_status = ctl_complain(r->c, &a);
        return SAVING_REFUSED;
}

const struct keeper keeper_in_store = { refresh, finds_conflict, save, leave };
