/* drill: the confirmation, one drill at a time, the report and its record. */
#include "daemon/failoverctl/drill/drill.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "election/base/memory.h"
#include "system/io.h"

#define LOCK "/v2/keys/_drill"
#define LOCK_MARGIN (5 * USEC_PER_SEC)
#define HISTORY_TIMEOUT (3 * USEC_PER_SEC)

#define OUTAGE_METHOD                                                                              \
        "The outage lasts from the fault until a master passes the health check /primary, and "    \
        "has made its first test commit. Clients also need time to reconnect."
#define LOSS_METHOD                                                                                \
        "The loss is what the old master found in its own log, but not on the new master, when "   \
        "it rejoined. \"failoverctl lost\" lists it."

static const char *const fault_names[DRILL_FAULTS] = { "crash", "isolate", "blip" };

/* The report. */

static json_t *msec_json(usec_t length)
{
        return json_integer((json_int_t)(length / USEC_PER_MSEC));
}

/* What was not measured is null. */
static json_t *service_json(const struct drill_service *s)
{
        return json_pack("{s:s, s:s?, s:o?, s:o?, s:o?, s:b}", "name", s->conf->name, "master",
                         s->master, "outage_ms", s->outage ? msec_json(s->outage) : NULL,
                         "lost_transactions", s->is_counted ? json_integer(s->n_lost) : NULL,
                         "lost_ms", s->is_counted ? msec_json(s->lost_span) : NULL, "synchronous",
                         s->is_synchronous);
}

static void describe(const struct drill_service *s, FILE *file)
{
        char length[32];

        fprintf(file, "%s: outage %s", s->conf->name,
                s->outage ? ctl_print_msec((int64_t)(s->outage / USEC_PER_MSEC), length)
                          : "not measured");
        if (!s->conf->database)
                return;
        if (!s->is_counted)
                fputs(", loss not measured", file);
        else if (s->n_lost == 0)
                fputs(", no transaction lost", file);
        else if (s->is_synchronous)
                fprintf(file,
                        ", %" PRId64 " discarded transaction%s, which synchronous replication had "
                        "not acknowledged",
                        s->n_lost, s->n_lost == 1 ? "" : "s");
        else
                fprintf(file, ", %" PRId64 " transaction%s lost, committed within %s", s->n_lost,
                        s->n_lost == 1 ? "" : "s",
                        ctl_print_msec((int64_t)(s->lost_span / USEC_PER_MSEC), length));
}

static FILE *open_text(char **ret, size_t *ret_size)
{
        FILE *file = open_memstream(ret, ret_size);

        if (!file)
                memory_end(0);
        return file;
}

static json_t *report_json(const struct drill *d, const char *outcome)
{
        _cleanup_(freep) char *text = NULL;
        json_t *services = json_array();
        size_t size;
        FILE *file = open_text(&text, &size);

        fputs(d->text, file);
        for (size_t i = 0; d->began && i < d->n_services; i++) {
                fputs(i > 0 || d->text[0] ? "; " : "", file);
                describe(&d->services[i], file);
                (void)json_array_append_new(services, service_json(&d->services[i]));
        }
        (void)fclose(file); /* only memory */
        return json_pack("{s:s, s:s, s:s, s:s, s:o, s:o}", "service", d->name, "fault",
                         fault_names[d->fault], "outcome", outcome, "text", text, "took_ms",
                         msec_json(d->began ? ctl_now() - d->began : 0), "services", services);
}

static bool has_counted(const struct drill *d)
{
        for (size_t i = 0; i < d->n_services; i++)
                if (d->services[i].is_counted)
                        return true;
        return false;
}

static enum ctl_exit print_report(const struct drill *d, json_t *report, enum ctl_exit exit_status)
{
        bool is_ok = exit_status == CTL_YES;

        if (d->c->options.json) {
                (void)json_object_update_new(report,
                                             json_pack("{s:b, s:i, s:s, s:s}", "ok", is_ok, "exit",
                                                       exit_status, "outage_method", OUTAGE_METHOD,
                                                       "loss_method", LOSS_METHOD));
                ctl_print_json(report);
                return exit_status;
        }
        if (d->began)
                puts(OUTAGE_METHOD);
        if (has_counted(d))
                puts(LOSS_METHOD);
        (void)fflush(stdout); /* before the verdict, where both go to one place */
        fprintf(is_ok ? stdout : stderr, "%sdrill %s: %s\n",
                is_ok ? "" : "failoverctl: ", text_at(report, "outcome"), text_at(report, "text"));
        return exit_status;
}

static enum ctl_exit refuse(const struct drill *d)
{
        json_auto_t *report = report_json(d, "refused");

        return print_report(d, report, CTL_REFUSED);
}

/* The store. */

static const char *trouble_of(const struct ctl_answer *a)
{
        if (a->status == 0)
                return a->problem;
        return text_at(a->body, has_value(a->body, "error") ? "error" : "message");
}

static bool record(struct drill *d, const json_t *report)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        _cleanup_(freep) char *body = json_dumps(report, JSON_COMPACT);
        char url[CTL_URL_SIZE];

        (void)snprintf(url, sizeof(url), "/v1/services/%s/drill", d->name);
        ctl_ask_one(d->c, 0,
                    &(struct ctl_question){ .method = CTL_POST, .path = url, .json = body }, &a);
        return a.status == 200 || a.status == 202 ||
               drill_fail(d, "cannot record the drill: %s", trouble_of(&a));
}

/*
 * Two drills that begin together would both find the cluster well, and could take its quorum. The
 * lock need only last until the fault shows in the status.
 */
static bool lock(struct drill *d)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        char url[CTL_URL_SIZE];

        (void)snprintf(url, sizeof(url), LOCK "?prevExist=false&value=%s&ttl=%" PRIu64, d->here,
                       (d->length + LOCK_MARGIN) / USEC_PER_SEC);
        ctl_ask_one(d->c, 0, &(struct ctl_question){ .method = CTL_PUT, .path = url }, &a);
        if (integer_at(a.body, "errorCode") == CTL_ERROR_KEY_EXISTS)
                return drill_fail(d,
                                  "another drill is running, or was interrupted; its lock expires "
                                  "%" PRIu64 " s after its planned end",
                                  LOCK_MARGIN / USEC_PER_SEC);
        if (!ctl_is_good(&a))
                return drill_fail(d, "cannot write to the store: %s", trouble_of(&a));
        d->lock_index = (uint64_t)integer_at(a.body, "node.modifiedIndex");
        return true;
}

/* If this fails, the lock expires. */
static void unlock(struct drill *d)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        char url[CTL_URL_SIZE];

        (void)snprintf(url, sizeof(url), LOCK "?prevIndex=%" PRIu64, d->lock_index);
        ctl_ask_one(d->c, 0, &(struct ctl_question){ .method = CTL_DELETE, .path = url }, &a);
}

/* The command. */

/* To be freed; NULL if the drill is not safe. */
static char *make_plan(struct drill *d)
{
        _cleanup_(freep) char *plan = NULL;
        size_t size;
        FILE *file = open_text(&plan, &size);
        bool is_safe = drill_plan(d, file);

        (void)fclose(file); /* only memory */
        return is_safe ? TAKE_PTR(plan) : NULL;
}

/* The operator may have taken minutes to answer. */
static bool still_holds(struct drill *d)
{
        _cleanup_(freep) char *plan = make_plan(d);

        return plan && (strcmp(plan, d->plan) == 0 ||
                        drill_fail(d, "the cluster has changed meanwhile; run the drill again"));
}

/* From here on, a signal ends the drill in order. Returns a descriptor, or -1. */
static int catch_signals(void)
{
        static const int numbers[] = { SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGTSTP };
        sigset_t set;

        (void)sigemptyset(&set);
        for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
                (void)sigaddset(&set, numbers[i]);
        (void)signal(SIGPIPE, SIG_IGN);
        return sigprocmask(SIG_BLOCK, &set, NULL) < 0 ? -1 : signalfd(-1, &set, SFD_CLOEXEC);
}

static enum ctl_exit take_lock(struct run *r)
{
        return lock(r->userdata) && still_holds(r->userdata) ? CTL_YES : CTL_REFUSED;
}

/* If this process is killed, the history still says why the service failed over. */
static enum ctl_exit announce(struct run *r)
{
        struct drill *d = r->userdata;
        json_auto_t *report = json_pack("{s:s, s:s, s:s}", "fault", fault_names[d->fault],
                                        "outcome", "began", "text", "the fault is deliberate");

        d->is_announced = record(d, report);
        if (d->is_announced)
                d->c->wakes[d->c->n_wakes++] = d->signals;
        return d->is_announced ? CTL_YES : CTL_REFUSED;
}

/* Once this machine is cut off, its events no longer reach the history. */
static enum step_state look_at_history(struct run *r)
{
        json_auto_t *status = drill_status(r->userdata);

        if (is_false_at(status, "history_pending"))
                return STEP_DONE;
        if (run_waited(r) < HISTORY_TIMEOUT)
                return STEP_WAITS;
        (void)drill_fail(r->userdata,
                         "the history does not take events; see \"failoverctl status\"");
        return run_end_told(r, CTL_REFUSED);
}

static enum ctl_exit cause_fault(struct run *r)
{
        return !ctl_is_woken(r->c) && drill_begin_fault(r->userdata) ? CTL_YES : CTL_REFUSED;
}

/* clang-format off */
static const struct step steps[] = {
        { "lock",     .act = take_lock },
        { "announce", .act = announce },
        { "history",  .look = look_at_history, .interval = 10 * USEC_PER_MSEC },
        { "fault",    .act = cause_fault },
        { "watch",    .look = drill_watch },
};
/* clang-format on */

/* A measurement cannot be continued, and an isolation ends with this process. */
const struct procedure drill_here = { "drill", "drill {service}", STEPS(steps),
                                      .record = RECORD_NONE };

static enum ctl_exit conclude(struct drill *d, enum ctl_exit exit_status)
{
        json_auto_t *report = NULL;
        const char *outcome;

        drill_end_fault(d);
        outcome = exit_status == CTL_YES ? "passed" : d->began ? "failed" : "refused";
        if (exit_status != CTL_YES && ctl_is_woken(d->c)) {
                outcome = "interrupted";
                (void)drill_fail(d, "see \"failoverctl status\" for the state of the cluster");
        }
        d->c->n_wakes = 0;
        report = report_json(d, outcome);
        if (!record(d, report)) {
                fprintf(stderr, "failoverctl: %s\n", d->text);
                exit_status = exit_status == CTL_YES ? CTL_UNKNOWN : exit_status;
        }
        return print_report(d, report, exit_status);
}

static enum ctl_exit run(struct drill *d)
{
        _cleanup_(closep) int signals = catch_signals();
        enum ctl_exit exit_status;

        if (signals < 0) {
                (void)drill_fail(d, "cannot catch signals: %s", strerror(errno));
                return refuse(d);
        }
        d->signals = signals;
        exit_status = procedure_run(d->c, &drill_here, d);
        exit_status = d->is_announced ? conclude(d, exit_status) : refuse(d);
        if (d->lock_index)
                unlock(d);
        return exit_status;
}

static bool take_arguments(struct drill *d)
{
        const char *fault = d->c->options.arguments[1];

        while (d->fault < DRILL_FAULTS && strcmp(fault, fault_names[d->fault]) != 0)
                d->fault++;
        if (d->fault == DRILL_FAULTS)
                return drill_fail(d, "the fault must be crash, isolate or blip, not \"%s\"", fault);
        if (!d->c->conf)
                return drill_fail(d, "a drill hits this machine, so it does not take --endpoint");
        if (!conf_service_by_name(d->c->conf, d->name))
                return drill_fail(d, "unknown service \"%s\"", d->name);
        d->here = d->c->conf->node.name;
        return true;
}

enum ctl_exit ctl_drill(struct ctl *c)
{
        struct drill d = { .c = c, .name = c->options.arguments[0] };
        _cleanup_(freep) char *plan = NULL;

        if (!take_arguments(&d)) {
                fprintf(stderr, "failoverctl: %s\n", d.text);
                return CTL_USAGE;
        }
        if (geteuid() == 0)
                d.plan = plan = make_plan(&d);
        else
                (void)drill_fail(&d, "run it as root on the master");
        if (!plan)
                return refuse(&d);
        fputs(plan, c->options.json ? stderr : stdout);
        (void)fflush(stdout); /* before a complaint, where both go to one place */
        if (c->options.dry_run) {
                struct plan dry = { .c = c, .risk = "this is a real fault" };

                plan_step(&dry, "cause the fault \"%s\" on %s", fault_names[d.fault], d.here);
                plan_step(&dry,
                          "wait until the cluster is well, and record the outage and the loss");
                return plan_judge(&dry);
        }
        if (ctl_is_confirmed(c, "Cause this fault now?", "this is a real fault"))
                return run(&d);
        (void)drill_fail(&d, "it was not confirmed");
        return refuse(&d);
}
