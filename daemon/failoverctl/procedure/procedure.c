/* The loop of all procedures: look, record, act, wait. */
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "daemon/failoverctl/procedure/internal.h"
#include "election/base/words.h"

#define WAIT_QUIET USEC_PER_SEC /* a wait that ends by then is not worth a line */

/* --- The table */

static const char *fill_in(const struct run *r, const char *text,
                           char ret[static PROBLEM_TEXT_SIZE])
{
        const char *const places[][2] = { { "{service}", r->waiting.service },
                                          { "{node}", r->node },
                                          { "{member}", r->c->options.arguments[1] },
                                          { "{to}", r->c->options.to },
                                          { "{master}", text_at(r->service, "holder") } };
        size_t n = 0;

        for (ret[0] = '\0'; *text && n + 1 < PROBLEM_TEXT_SIZE; n = strlen(ret)) {
                const char *piece = text;
                size_t n_read = 1;

                for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++) {
                        if (places[i][1] &&
                            strncmp(text, places[i][0], strlen(places[i][0])) == 0) {
                                piece = places[i][1];
                                n_read = strlen(places[i][0]);
                        }
                }
                words_print(ret + n, PROBLEM_TEXT_SIZE - n, "%.*s", n_read > 1 ? NAME_SIZE : 1,
                            piece);
                text += n_read;
        }
        return ret;
}

/* Sets @r->node to the node number @i of @s. Returns false if there are no more. */
static bool take_node(struct run *r, const struct step *s, size_t i)
{
        const char *master = has_text(r->notes, "master") ? text_at(r->notes, "master")
                                                          : text_at(r->service, "holder");
        const json_t *node;
        size_t k;

        if (s->place != STEP_ON_STANDBYS) {
                words_print(r->node, sizeof(r->node), "%s",
                            s->place == STEP_HERE ? r->here : master);
                return i == 0;
        }
        json_array_foreach(value_at(r->service, "nodes"), k, node) {
                if (!is_at(node, "node", master) && i-- == 0) {
                        words_print(r->node, sizeof(r->node), "%s", text_at(node, "node"));
                        return true;
                }
        }
        return false;
}

struct cursor {
        size_t step, node;
        char key[STEP_KEY_SIZE]; /* in the record */
};

/* The next step that is left to do, from @at on; NULL after the last. Sets @r->node. */
static const struct step *next_step(struct run *r, struct cursor *at)
{
        for (; at->step < r->procedure->n_steps; at->step++, at->node = 0) {
                const struct step *s = &r->procedure->steps[at->step];

                while (take_node(r, s, at->node++)) {
                        words_print(at->key, sizeof(at->key), "%s%s%s", s->name,
                                    s->place == STEP_HERE ? "" : "/",
                                    s->place == STEP_HERE ? "" : r->node);
                        if (!find_by(value_at(r->record, "done"), "", at->key) &&
                            (!s->applies || s->applies(r)))
                                return s;
                }
        }
        return NULL;
}

static void describe(struct plan *p, const json_t *service)
{
        struct run *r = p->userdata;
        char text[PROBLEM_TEXT_SIZE];
        struct cursor at = { 0 };

        (void)service;
        run_take_status(r);
        if (r->procedure->assess && !has_value(r->record, "began_ms"))
                r->procedure->assess(r, p);
        for (const struct step *s; (s = next_step(r, &at));)
                if (s->text)
                        plan_step(p, "%s", fill_in(r, s->text, text));
}

/* --- Progress */

/* Scripts read the lines of a procedure that has its own way to tell results. */
static bool shows_progress(const struct run *r)
{
        return !r->c->options.json && r->procedure->record != RECORD_NONE &&
               (!r->procedure->tell_end || isatty(STDOUT_FILENO));
}

static void show_line(struct run *r, const char *opening, const char *text)
{
        if (!shows_progress(r) || !text[0] || strcmp(r->shown, text) == 0)
                return;
        words_print(r->shown, sizeof(r->shown), "%s", text);
        waiting_begin_line(&r->waiting);
        printf("%s%s\n", opening, text);
        (void)fflush(stdout); /* for people who watch */
}

static void show_wait(struct run *r)
{
        if (r->waits_since == 0)
                r->waits_since = ctl_now();
        if (run_waited(r) >= WAIT_QUIET)
                show_line(r, "waiting: ", r->text);
}

static void prepare_for_interrupt(const struct run *r)
{
        bool goes_on = has_value(r->record, "work") || run_is_follower(r);
        bool ends_by_itself = goes_on && (r->procedure->ends_alone || run_is_follower(r));
        const char *binds = text_at(r->record, "binds");

        ctl_on_interrupt(
                "%s: %s.\nTo %s it, run: failoverctl %s\n%s%s%s",
                goes_on ? "this goes on in the background"
                        : "this is unfinished, and no further step begins",
                text_at(r->record, "text"), ends_by_itself ? "follow" : "finish", r->command,
                ends_by_itself && !r->procedure->stands
                        ? "Once it has ended, that command begins anew.\n"
                        : "",
                binds[0] ? "It cannot be cancelled: " : "To cancel it, run: failoverctl cancel ",
                binds[0]                  ? binds
                : r->waiting.skips_status ? ""
                                          : r->waiting.service);
}

/* --- One round */

static void set_text(json_t *record, const char *key, const char *text)
{
        (void)json_object_set_new(record, key, json_string(text)); /* or it stays */
}

static enum step_state save(struct run *r)
{
        set_text(r->record, "runner", r->runner);
        switch (r->keeper->save(r)) {
        case SAVING_DONE:
                return STEP_READY;
        case SAVING_AGAIN:
                break;
        case SAVING_REFUSED:
                return run_end_told(r, r->exit_status);
        }
        return run_wait(r, "the step cannot be recorded yet");
}

/* Until the step is recorded, a look at it may only note things. */
static enum step_state record_step(struct run *r, const struct step *s, const char *key)
{
        char text[PROBLEM_TEXT_SIZE];
        enum step_state state;

        set_text(r->record, "step", key);
        if (has_value(r->record, "work") && !has_text(r->record, "work.step"))
                set_text(value_at(r->record, "work"), "step", key);
        if (s->text)
                set_text(r->record, "text", fill_in(r, s->text, text));
        if (s->binds)
                set_text(r->record, "binds", s->binds);
        if (s->leaves || r->procedure->record == RECORD_NONE)
                ctl_on_interrupt("%s", s->leaves ? s->leaves : "");
        else
                prepare_for_interrupt(r);
        state = save(r);
        if (state != STEP_READY)
                (void)json_object_del(r->record, "step"); /* it is there */
        else if (s->text)
                show_line(r, "", text);
        return state;
}

static usec_t limit_of(const struct run *r, const struct step *s)
{
        if (r->c->options.timeout && !r->procedure->limit &&
            (s->limit || r->procedure->record != RECORD_NONE))
                return r->c->options.timeout;
        return s->limit ? s->limit : CTL_FOREVER;
}

static enum step_state take_step(struct run *r, const struct step *s, const char *key)
{
        enum step_state state, recorded;
        enum ctl_exit exit_status;

        r->is_begun = is_at(r->record, "step", key);
        r->has_acted &= r->is_begun;
        if (r->deadline == 0 || !r->is_begun)
                r->deadline = ctl_now() + limit_of(r, s);
        r->waiting.interval = s->interval;
        r->text[0] = '\0';
        state = s->look ? s->look(r) : r->has_acted ? STEP_DONE : STEP_READY;
        if (state == STEP_DONE || state == STEP_ENDS || (state == STEP_WAITS && r->is_begun))
                return state;
        recorded = record_step(r, s, key);
        if (recorded != STEP_READY)
                return recorded;
        if (state == STEP_WAITS)
                return state;
        exit_status = s->act(r);
        r->has_acted = true;
        if (exit_status != CTL_YES)
                return run_end_told(r, exit_status);
        return s->look ? STEP_READY : STEP_DONE;
}

static enum step_state take_steps(struct run *r)
{
        struct cursor at = { 0 };

        for (const struct step *s; (s = next_step(r, &at));) {
                enum step_state state = take_step(r, s, at.key);

                run_take_status(r); /* the step may have renewed it */
                if (state != STEP_DONE)
                        return state;
                if (!value_at(r->record, "done"))
                        (void)json_object_set_new(r->record, "done", json_array());
                (void)json_array_append_new(value_at(r->record, "done"), json_string(at.key));
                if (has_text(r->record, "binds"))
                        (void)json_object_set(r->record, "is_bound", json_true());
                r->waits_since = 0;
                if (!r->waiting.skips_status && !r->service)
                        return STEP_READY; /* the step has asked for the status in vain */
        }
        return run_end(r, CTL_YES, "%s", r->result[0] ? r->result : "done");
}

static enum step_state advance(struct run *r)
{
        if (!r->waiting.skips_status && !r->service)
                return run_wait(r, "failoverd does not answer here");
        r->keeper->refresh(r);
        if (has_value(r->record, "end"))
                return run_end(r, (enum ctl_exit)integer_at(r->record, "end.exit"), "%s",
                               text_at(r->record, "end.text"));
        if (has_value(r->record, "work") && is_at(r->record, "node", r->here) &&
            shows_progress(r)) {
                work_hear_agent(r, true);
                waiting_show_progress(&r->waiting, r->service);
        }
        if (has_value(r->record, "began_ms") && !is_at(r->record, "runner", r->runner)) {
                prepare_for_interrupt(r);
                if (run_is_follower(r))
                        return run_wait(r, "%s", text_at(r->record, "text"));
                if (r->procedure->resume)
                        r->procedure->resume(r);
                if (save(r) != STEP_READY)
                        return r->has_complained ? STEP_ENDS : STEP_WAITS;
                r->deadline = 0;
        }
        return take_steps(r);
}

static bool is_over(struct waiting *w, const json_t *service, void *run)
{
        struct run *r = run;
        enum step_state state;

        (void)w;
        (void)service;
        run_take_status(r);
        state = advance(r);
        if (state != STEP_WAITS)
                return state == STEP_ENDS;
        show_wait(r);
        return r->deadline != 0 && ctl_now() >= r->deadline && !run_is_follower(r);
}

/* --- Beginning and end */

static bool is_admitted(struct waiting *w, const json_t *service, void *run)
{
        struct run *r = run;
        enum step_state state = STEP_READY;

        (void)w;
        (void)service;
        run_take_status(r);
        r->keeper->refresh(r);
        if (!has_value(r->record, "began_ms") && r->procedure->admit) {
                state = r->procedure->admit(r);
                /* It may have waited for a member that has just started, and has found the record since. */
                r->keeper->refresh(r);
        }
        if (has_value(r->record, "began_ms") && !r->has_complained)
                state = STEP_READY;
        if (state == STEP_WAITS)
                show_line(r, "waiting: ", r->text);
        if (state == STEP_READY)
                r->text[0] = '\0';
        return state != STEP_WAITS;
}

static enum ctl_exit tell_end(struct run *r)
{
        ctl_on_interrupt("%s", "");
        if (r->has_complained)
                return r->exit_status;
        return r->procedure->tell_end ? r->procedure->tell_end(r, r->exit_status, r->text)
                                      : waiting_end(&r->waiting, r->exit_status, r->text);
}

static void tell_of_record(const struct run *r)
{
        char name[PROBLEM_TEXT_SIZE];

        if (r->c->options.json)
                return;
        (void)problems_name_procedure(r->status, r->record, name);
        if (is_at(r->record, "state", "ended"))
                fprintf(stderr,
                        "failoverctl: %s, has finished meanwhile, and is not run again this time\n",
                        name);
        else
                fprintf(stderr, "failoverctl: %s %s\n",
                        is_at(r->record, "state", "running") ? "joining" : "continuing", name);
}

/* Returns whether to go on. If not, @r->exit_status is set. */
static bool begin(struct run *r)
{
        struct plan plan = { .c = r->c, .userdata = r };
        char text[PROBLEM_TEXT_SIZE];

        r->exit_status = CTL_TIMED_OUT;
        if (!waiting_until(&r->waiting, is_admitted, r))
                r->exit_status = CTL_REFUSED;
        if (r->text[0])
                return false;
        r->has_complained = true;
        if (has_value(r->record, "began_ms")) {
                tell_of_record(r);
        } else if (r->keeper->finds_conflict(r, text)) {
                r->exit_status = ctl_fail(r->c, CTL_REFUSED, "refused: %s", text);
                return false;
        }
        if (r->waiting.skips_status) {
                describe(&plan, NULL);
        } else {
                r->exit_status = plan_make(&plan, describe);
                if (r->exit_status != CTL_YES)
                        return false;
        }
        /* A command that will be refused must not replace the record of an unfinished one. */
        plan.must_try |= find_by(value_at(r->service, "procedures"), "state", "unfinished") != NULL;
        if (!plan_approve(&plan, &r->exit_status))
                return false;
        r->has_complained = false;
        return true;
}

/* What has failed for good is over, unless it has left something that only its remaining steps can mend. */
static void record_end(struct run *r)
{
        bool is_open = r->exit_status == CTL_TIMED_OUT || r->exit_status == CTL_UNKNOWN ||
                       (r->exit_status != CTL_YES && bool_at(r->record, "is_bound") &&
                        !r->procedure->ends_alone);

        if (!has_value(r->record, "began_ms") || has_value(r->record, "end") ||
            !is_at(r->record, "runner", r->runner))
                return;
        if (is_open) {
                if (!r->c->options.json)
                        fprintf(stderr, "failoverctl: to %s it, run: failoverctl %s\n",
                                r->procedure->ends_alone ? "follow or repeat" : "finish",
                                r->command);
                return;
        }
        /* Another node's procedure can get in between; after that, the member ends the record, or the next run. */
        for (unsigned i = 0; i < MEMBERS_MAX && !has_value(r->record, "end"); i++) {
                (void)json_object_set_new(
                        r->record, "end",
                        json_pack("{s:i, s:s}", "exit", (int)r->exit_status, "text", r->text));
                if (r->keeper->save(r) != SAVING_AGAIN || !run_fetch(r) ||
                    !has_value(r->status, "raft.leader"))
                        return;
                (void)json_object_del(r->record, "end"); /* it is there */
                r->keeper->refresh(r);
        }
}

static json_t *new_record(struct run *r)
{
        const struct procedure *p = r->procedure;

        return json_pack("{s:s, s:s, s:b, s:b, s:b, s:s, s:s, s:b}", "name", p->name, "command",
                         fill_in(r, p->command, r->command), "covers_service", p->covers_service,
                         "anywhere", p->is_anywhere, "ends_alone", p->ends_alone, "runner",
                         r->runner, "text", "", "has_timeout", r->c->options.timeout != 0);
}

enum ctl_exit procedure_run(struct ctl *c, const struct procedure *p, void *userdata)
{
        struct run r = { .c = c,
                         .procedure = p,
                         .userdata = userdata,
                         .waiting = waiting_begin(c, p->limit ? p->limit : CTL_FOREVER),
                         .keeper = p->record == RECORD_IN_STORE  ? &keeper_in_store
                                   : p->record == RECORD_IN_FILE ? &keeper_in_file
                                                                 : &keeper_in_own_file,
                         .lock_fd = -1 };
        unsigned long long number = (unsigned long long)getpid();
        bool is_begun;

        (void)!getrandom(&number, sizeof(number), 0); /* the pid will do otherwise */
        words_print(r.runner, sizeof(r.runner), "r%llx", number);
        r.waiting.skips_status = p->record != RECORD_IN_STORE;
        run_adopt(&r, new_record(&r));
        is_begun = p->record == RECORD_NONE || begin(&r);
        if (is_begun) {
                r.waiting.changed = p->record == RECORD_NONE ? NULL : json_true();
                r.waiting.timeout = p->limit ? r.waiting.timeout : CTL_FOREVER;
                r.exit_status = CTL_TIMED_OUT;
                (void)waiting_until(&r.waiting, is_over, &r);
        }
        if (is_begun && r.exit_status == CTL_TIMED_OUT && !r.has_complained) {
                char awaited[PROBLEM_TEXT_SIZE];

                words_print(awaited, sizeof(awaited), "%s",
                            r.text[0] ? r.text : text_at(r.record, "text"));
                (void)run_end(&r, CTL_TIMED_OUT, "timed out: %s", awaited);
        }
        if (is_begun)
                record_end(&r);
        r.keeper->leave(&r);
        r.exit_status = tell_end(&r);
        json_decref(r.record);
        return r.exit_status;
}
