/*
 * Answers failoverctl's requests about a major upgrade. They take up to minutes, so they are a task and not a step:
 * no failover waits for one. The same job removes what a request has left when it was withdrawn or cut off.
 */
#include <string.h>

#include "actions/postgres/server.h"
#include "actions/postgres/tasks/tasks.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/json.h"

/* Enough for a million tables. The end of the command withdraws a request anyway. */
#define REQUEST_LIMIT (USEC_PER_SEC * 3600 * 6)
#define TIDY_AGAIN (60 * USEC_PER_SEC) /* after a failure */

enum { VERSION_MAX = 1000 };

static void send_answer(struct agent *a, json_t *answer)
{
        (void)link_send(a->link, json_pack("{s:s, s:o}", "type", "upgrade", "answer",
                                           answer)); /* or the engine asks again */
}

/* Takes @answer. */
static void finish(struct agent *a, json_t *answer)
{
        a->server->preview.answer = answer;
        send_answer(a, json_incref(answer));
}

static void refuse(struct agent *a, const char *text, const char *remedy)
{
        finish(a, json_pack("{s:I, s:b, s:i, s:[{s:s, s:s, s:s}]}", "id",
                            (json_int_t)a->server->preview.request.id, "done", true, "from",
                            (int)a->settings.own->major, "findings", "level", "refusal", "text",
                            text, "remedy", remedy));
}

static bool is_open(const struct previewing *p)
{
        return p->request.id != 0 && !p->answer;
}

static bool has_left_something(const struct agent *a)
{
        char path[PATH_SIZE + 32];

        words_print(path, sizeof(path), "%s/" PREVIEW_NOTE_FILE, a->settings.state_dir);
        return file_exists(path);
}

/* --- Requests */

static enum request_action parse_action(const char *name)
{
        static const char *const names[] = {
                [REQUEST_CHECK] = "check",
                [REQUEST_PREPARE] = "prepare",
                [REQUEST_MEASURE] = "measure",
                [REQUEST_REMOVE] = "remove",
        };

        for (size_t i = REQUEST_CHECK; i < sizeof(names) / sizeof(names[0]); i++)
                if (strcmp(name, names[i]) == 0)
                        return (enum request_action)i;
        return REQUEST_WITHDRAWN;
}

void preview_take(struct agent *a, const json_t *message)
{
        struct previewing *p = &a->server->preview;
        int64_t id = integer_at(message, "request.id"), to = integer_at(message, "request.to");
        bool was_running = p->is_running;

        if (id > 0 && (uint64_t)id == p->request.id) {
                if (p->answer)
                        send_answer(a, json_incref(p->answer));
                return;
        }
        preview_done(a);
        task_reset(a, &preview_task);
        p->is_untidy = was_running || has_left_something(a);
        p->request.action = REQUEST_WITHDRAWN;
        if (id <= 0)
                return;
        p->request = (struct upgrade_request){
                .id = (uint64_t)id,
                .action = parse_action(text_at(message, "request.action")),
                .to = to > 0 && to <= VERSION_MAX ? (unsigned)to : 0,
                .is_forced = bool_at(message, "request.force"),
        };
        if (p->request.action == REQUEST_WITHDRAWN)
                refuse(a, "the action must be check, prepare, measure or remove",
                       "install the same version of failoverd on all nodes");
}

void preview_begin(struct agent *a)
{
        a->server->preview.is_untidy = has_left_something(a);
}

void preview_done(struct agent *a)
{
        json_decref(a->server->preview.answer);
        a->server->preview = (struct previewing){ 0 };
}

/* --- The task */

/* The table cancels it for a promotion and a shutdown. These steps replace the files that it reads or writes. */
static void watch(struct agent *a, struct task *t)
{
        struct previewing *p = &a->server->preview;
        enum failover_step step = a->step ? a->step->type : FAILOVER_STEP_NONE;

        if (t->worker && (step == FAILOVER_STEP_CLONE || step == FAILOVER_STEP_UPGRADE))
                task_reset(a, t->kind);
        if (!is_open(p) || t->worker || !a->step || p->has_told_of_wait)
                return;
        p->has_told_of_wait = true;
        send_answer(a, json_pack("{s:I, s:b, s:s+}", "id", (json_int_t)p->request.id, "done", false,
                                 "progress", "waiting for the step ", a->step->name));
}

static bool is_due(const struct agent *a)
{
        return is_open(&a->server->preview) || a->server->preview.is_untidy;
}

static void prepare(struct agent *a, struct work_order *order, struct details *details)
{
        struct previewing *p = &a->server->preview;

        p->is_running = is_open(p);
        if (p->is_running || p->request.action == REQUEST_WITHDRAWN)
                details->request = p->request;
        details->running = a->watch.state == WATCH_ALIVE;
        order->has_primary = server_find_upstream(a, &order->primary);
}

static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        struct previewing *p = &a->server->preview;
        json_t *answer;

        if (!p->is_running) {
                p->is_untidy = !result->ok;
                if (result->ok)
                        return;
                agent_log(a, "warning", "cannot remove what the check of an upgrade has left: %s",
                          result->error);
                t->again = instant_after(clock_now(), TIDY_AGAIN);
                return;
        }
        p->is_running = false;
        p->is_untidy |= !result->ok;
        if (p->request.action == REQUEST_REMOVE)
                task_reset(a, &remains_task);
        answer = result->ok ? json_loads(result->found->answer, 0, NULL) : NULL;
        if (answer)
                finish(a, answer);
        else
                refuse(a, result->error, "correct that, and try again");
}

static void forget(struct agent *a)
{
        struct previewing *p = &a->server->preview;
        char text[TEXT_SIZE];

        if (!p->is_running)
                return;
        p->is_running = false;
        p->is_untidy = true;
        words_print(text, sizeof(text), "the request was cancelled %s%s",
                    a->step ? "by the step " : "because the server has stopped or started",
                    a->step ? a->step->name : "");
        refuse(a, text, "try again when the service has settled");
}

const struct task_kind preview_task = {
        .job = work_preview,
        .limit = REQUEST_LIMIT,
        .watch = watch,
        .is_due = is_due,
        .prepare = prepare,
        .on_done = on_done,
        .forget = forget,
};
