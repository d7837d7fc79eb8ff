/* Each device has one run at a time. All services that want the same member off share that run. */
#include "daemon/executor/fence/fence.h"

#include <stdlib.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/base/message-bytes.h"
#include "daemon/executor/agent/agent-program.h"
#include "daemon/executor/fence/fence-call.h"
#include "daemon/executor/grip.h"
#include "daemon/executor/internal.h"
#include "daemon/executor/scripts/handler-run.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/loop.h"

#define COMMAND "exec \"$FAILOVER_PROGRAM\" \"$FAILOVER_ACTION\" \"$FAILOVER_AGENT\""
#define RETEST_OFF (10 * USEC_PER_SEC) /* until the machine is back */
#define RETEST_FAILED (60 * USEC_PER_SEC) /* a device may lock an account that fails more often */
#define TEST_GRACE (10 * USEC_PER_SEC) /* by which a result may be late */

enum task {
        TASK_NONE,
        TASK_TEST,
        TASK_OFF,
        TASK_CANCELLED, /* its end means nothing */
};

struct fence_device {
        struct executor *executor;
        char member[NAME_SIZE];
        const struct conf_fence *conf; /* NULL: a reload has removed it */
        struct buffer input;
        char input_error[FENCE_TEXT_SIZE];
        struct run *run;
        enum task task;
        struct loop_timer next;
        struct instant test_at; /* the next test begins no earlier */
        bool is_switched_off; /* by us, and each test since has found it off */
        /* The last test. */
        const char *state;
        char text[FENCE_TEXT_SIZE];
        struct instant began, tested;
};

void fences_tell(struct executor *x)
{
        json_t *devices = json_object();

        for (size_t i = 0; i < x->fences.n; i++) {
                const struct fence_device *d = x->fences.list[i];
                usec_t ttl;

                if (!d->conf)
                        continue;
                ttl = d->conf->interval + d->conf->timeout + TEST_GRACE;
                (void)json_object_set_new(
                        devices, d->member,
                        json_pack("{s:s, s:s, s:I, s:I, s:I}", "state", d->state, "text", d->text,
                                  "began", (json_int_t)d->began.usec, "at",
                                  (json_int_t)d->tested.usec, "until",
                                  (json_int_t)instant_after(d->tested, ttl).usec));
        }
        if (x->fences.n > 0)
                executor_tell_engine(x,
                                     json_pack("{s:s, s:O}", "type", "fences", "devices", devices));
        json_decref(devices);
}

static void answer(struct service *s, const char *error)
{
        struct fence_request *q = &s->fence;

        q->device = NULL;
        steps_answer(s, &q->step, error, instant_until(clock_now(), q->begun));
}

static bool is_wanted_off(const struct fence_device *d)
{
        for (size_t i = 0; i < d->executor->n_services; i++)
                if (d->executor->services[i].fence.device == d)
                        return true;
        return false;
}

static void answer_all(const struct fence_device *d, const char *error)
{
        for (size_t i = 0; i < d->executor->n_services; i++)
                if (d->executor->services[i].fence.device == d)
                        answer(&d->executor->services[i], error);
}

static void note_test(struct fence_device *d, int status, const char *text)
{
        const char *state = status == 0 ? "on" : status == FENCE_STATUS_OFF ? "off" : "failed";
        bool has_failed = strcmp(state, "failed") == 0;
        usec_t pause = status == 0 ? d->conf->interval : has_failed ? RETEST_FAILED : RETEST_OFF;

        if (has_failed && strcmp(state, d->state) != 0)
                (void)log_warning(0, "the fence device of %s fails its test: %s", d->member, text);
        else if (strcmp(state, d->state) != 0)
                log_info("the fence device of %s reports that the power is %s", d->member, state);
        d->state = state;
        d->began = d->test_at;
        d->tested = clock_now();
        d->test_at = instant_after(d->tested,
                                   pause < d->conf->interval ? pause : d->conf->interval);
        words_print(d->text, sizeof(d->text), "%s", text);
        fences_tell(d->executor);
}

/* failoverd-fence explains a failure or a doubt in one line of ASCII, without secrets. */
static void describe(const struct run_end *end, char ret[static FENCE_TEXT_SIZE])
{
        size_t n = 0;

        while (end->status >= 0 && n < end->n_output && end->output[n] >= ' ' &&
               end->output[n] <= '~')
                n++;
        if (n > 0 || end->status == FENCE_STATUS_OFF)
                words_print(ret, FENCE_TEXT_SIZE, "%.*s", (int)n, n > 0 ? end->output : "");
        else
                words_print(ret, FENCE_TEXT_SIZE, "%s%s", end->reason[0] ? "fence agent: " : "",
                            end->reason);
}

static void on_ended(const struct run_end *end, void *userdata)
{
        struct fence_device *d = userdata;
        /* A machine that has not run since we switched it off cannot have been suspended. */
        bool is_still_off = d->is_switched_off && end->status == FENCE_STATUS_OFF;
        char text[FENCE_TEXT_SIZE] = "";

        if (!is_still_off)
                describe(end, text);
        if (d->task == TASK_OFF) {
                d->is_switched_off = end->status == 0 || is_still_off;
                answer_all(d, d->is_switched_off ? "" : text[0] ? text : end->reason);
                d->test_at = clock_now();
        } else if (d->task == TASK_TEST) {
                d->is_switched_off = is_still_off;
                note_test(d, end->status, text);
        }
        d->task = TASK_NONE;
        loop_timer_start(&d->next, 0);
}

/* Returns NULL, or why the program cannot be started. */
static const char *start(struct fence_device *d, const char *action)
{
        struct agent_program program;
        const char *why;
        json_t *request;

        if (d->input_error[0] != '\0')
                return d->input_error;
        if (agent_program_find_own(&d->executor->conf->node, "fence", &program) < 0)
                return "failoverd-fence cannot be found";
        request = json_pack("{s:{s:s, s:s, s:s}}", "environment", "FAILOVER_PROGRAM", program.path,
                            "FAILOVER_ACTION", action, "FAILOVER_AGENT", d->conf->agent);
        why = request && message_set_bytes(request, "input", d->input.bytes, d->input.n) == 0
                      ? run_begin(d->run, request)
                      : "out of memory";
        json_decref(request);
        return why;
}

static void on_next(void *userdata)
{
        struct fence_device *d = userdata;
        usec_t wait = instant_until(d->test_at, clock_now());
        const char *why;

        if (d->task != TASK_NONE)
                return;
        for (size_t i = 0; i < d->executor->n_services; i++) { /* L11 */
                struct service *s = &d->executor->services[i];

                if (s->fence.device == d && !grip_allows(s, s->fence.step.epoch, 0))
                        answer(s, "the lease has ended");
        }
        if (!d->conf) {
                answer_all(d, "its fence block was removed");
                return;
        }
        if (!is_wanted_off(d) && wait > 0) {
                loop_timer_start(&d->next, wait);
                return;
        }
        d->task = is_wanted_off(d) ? TASK_OFF : TASK_TEST;
        why = start(d, d->task == TASK_OFF ? "off" : "status");
        if (why)
                on_ended(&(struct run_end){ .status = -1, .reason = why }, d);
}

static void cancel(struct fence_device *d, enum task task)
{
        if (d->task != task)
                return;
        d->task = TASK_CANCELLED;
        run_cancel(d->run);
}

static struct fence_device *find(const struct fences *all, const char *member)
{
        for (size_t i = 0; member && i < all->n; i++)
                if (strcmp(all->list[i]->member, member) == 0)
                        return all->list[i];
        return NULL;
}

void fence_power_off(struct service *s, const struct step *step, const char *member)
{
        struct fence_device *d = find(&s->executor->fences, member);

        fence_cancel(s);
        s->fence = (struct fence_request){ .device = d, .step = *step, .begun = clock_now() };
        if (!d || s->conf->fencing == CONF_FENCING_OFF) {
                answer(s, "this node has no fence device for it");
                return;
        }
        cancel(d, TASK_TEST);
        loop_timer_start(&d->next, 0);
}

void fence_cancel(struct service *s)
{
        struct fence_device *d = s->fence.device;

        if (!d)
                return;
        answer(s, "it was cancelled");
        if (!is_wanted_off(d))
                cancel(d, TASK_OFF);
}

static struct fence_device *add(struct executor *x, const struct run_command *command)
{
        struct fence_device *d = must_alloc(1, sizeof(*d));

        d->executor = x;
        words_print(d->member, sizeof(d->member), "%s", command->name);
        d->run = run_new(x->base, PRIORITY_ORDINARY, command, on_ended, d);
        loop_timer_init(&d->next, x->base, on_next, d);
        MUST_GROW(x->fences.list, x->fences.n, x->fences.n_max);
        x->fences.list[x->fences.n++] = d;
        return d;
}

static void configure(struct executor *x, const struct conf_fence *f, const json_t *input)
{
        const char *error = message_get_string(input, "error");
        const struct run_command command = { RUN_FENCE, f->name,    COMMAND,
                                             f->user,   f->timeout, x->users };
        struct fence_device *d = find(&x->fences, f->name);

        if (d)
                run_configure(d->run, &command);
        else
                d = add(x, &command);
        d->conf = f;
        buffer_clear(&d->input);
        d->input_error[0] = '\0';
        if (!message_get_bytes(input, "input", &d->input)) /* the test reports it */
                words_print(
                        d->input_error, sizeof(d->input_error), "%s",
                        error ? error
                              : "the secrets were not read in time; run \"failoverctl reload\"");
        d->is_switched_off = false;
        d->state = "pending";
        d->text[0] = '\0';
        d->tested = d->test_at = clock_now();
        loop_timer_start(&d->next, 0);
}

void fences_configure(struct executor *x, const json_t *inputs)
{
        for (size_t i = 0; i < x->fences.n; i++) {
                x->fences.list[i]->conf = NULL;
                cancel(x->fences.list[i], TASK_TEST);
        }
        for (size_t i = 0; i < x->conf->n_fences; i++)
                if (fence_is_usable_here(x->conf, x->conf->fences[i]))
                        configure(x, x->conf->fences[i],
                                  json_object_get(inputs, x->conf->fences[i]->name));
}

void fences_done(struct fences *all)
{
        for (size_t i = 0; i < all->n; i++) {
                struct fence_device *d = all->list[i];

                run_free(d->run);
                loop_timer_done(&d->next);
                buffer_done(&d->input);
                free(d);
        }
        free(all->list);
}
