/* Running one job in this process, without an agent around it. */
#include "actions/agent/jobs/advice.h"

#include <errno.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/agent/database.h"
#include "election/base/charset.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "system/clock.h"

#define LIMIT (60 * USEC_PER_SEC) /* for what a job waits for */

static void print(json_t *object)
{
        _cleanup_(freep) char *text = object ? json_dumps(object, JSON_COMPACT) : NULL;

        if (text)
                puts(text);
        (void)fflush(stdout); /* failoverctl may have exited */
        json_decref(object);
}

void advice_find(enum verdict verdict, const char *command, const char *format, ...)
{
        static const char *const words[] = {
                [VERDICT_OK] = "ok",
                [VERDICT_WARNING] = "warn",
                [VERDICT_MISSING] = "missing",
                [VERDICT_DIFFERENT] = "differs",
        };
        char text[2 * PATH_SIZE];
        va_list args;

        va_start(args, format);
        (void)vsnprintf(text, sizeof(text), format, args); /* may be cut */
        va_end(args);
        charset_make_printable(text);
        print(json_pack("{s:s, s:s, s:s}", "verdict", words[verdict], "text", text, "run",
                        command ? command : ""));
}

void advice_find_failure(struct work *w, enum verdict verdict, const char *command)
{
        advice_find(verdict, command, "%s", w->error);
        w->error[0] = '\0';
}

void advice_need_restart(void)
{
        print(json_pack("{s:s}", "adoption", "restart"));
}

void advice_state(const char *statement)
{
        print(json_pack("{s:s}", "statement", statement));
}

void advice_name_unit(const char *name, const char *starter)
{
        print(json_pack("{s:s+, s:s+}", "unit", name, ".service", "starter", starter, ".service"));
}

/* Waits without a deadline: if we gave up during the shutdown, nobody would start the server again. */
static int stop_server(struct work *w)
{
        const struct cluster_signs *signs = w->database->signs;
        _cleanup_(freep) char *dir = realpath(w->settings->data_dir, NULL);
        pid_t pids[CLUSTER_PROCESSES_MAX];
        int n = dir ? cluster_processes(signs, dir, pids) : -ENOENT;

        /* The shutdown would wait a minute for one that is cut off, with clients already turned away. */
        if (n > 0 && w->database->disconnect_standbys)
                (void)w->database->disconnect_standbys(w); /* or it takes that long */
        (void)signal(SIGHUP, SIG_IGN);
        (void)signal(SIGINT, SIG_IGN);
        (void)signal(SIGTERM, SIG_IGN);
        (void)signal(SIGPIPE, SIG_IGN);
        (void)signal(SIGALRM, SIG_IGN); /* of failoverctl's --timeout */
        for (int i = 0; i < n; i++)
                if (!signs->is_child || !signs->is_child(pids[i]))
                        (void)kill(pids[i], w->database->signals[CLOSE_FAST]); /* or it has ended */
        w->order.deadline = INSTANT_FOREVER;
        while (n > 0 && work_wait(w))
                n = cluster_processes(signs, dir, pids);
        return n < 0 ? work_fail_errno(w, n, "cannot find the server's processes") : 0;
}

static int fail(const char *why)
{
        print(json_pack("{s:s}", "error", why));
        return 1;
}

static int run(const struct database *d, work_job *job, const json_t *hello, struct settings *s)
{
        _cleanup_(freep) struct findings *found = must_alloc(1, d->findings_size + 1);
        static const struct sync_wanted no_order;
        struct work w = { .database = d,
                          .settings = s,
                          .environment = d->environment,
                          .sync = &no_order,
                          .found = found };
        int r;

        w.order.deadline = instant_after(clock_now(), LIMIT);
        w.order.has_primary = settings_parse_member(json_object_get(hello, "primary"), d->settings,
                                                    &w.order.primary) == 0;
        terms_apply(s);
        if (d->prepare)
                d->prepare(&w, s);
        if (job == d->preflight && !s->has_automatic_password)
                w.passfile = s->passfile;
        r = job(&w);
        return r < 0 ? fail(w.error[0] ? w.error : strerror(-r)) : 0;
}

int advice_main(const struct database *d, const char *word)
{
        work_job *job = strcmp(word, "grants") == 0      ? d->grants
                        : strcmp(word, "preflight") == 0 ? d->preflight
                        : strcmp(word, "verify") == 0    ? d->verify
                        : strcmp(word, "disown") == 0    ? d->disown
                        : strcmp(word, "unit") == 0      ? d->name_unit
                        : strcmp(word, "stop") == 0      ? stop_server
                                                         : NULL;
        char why[TEXT_SIZE] = "";
        struct settings s;
        json_t *hello;
        int r;

        if (!job)
                return 2;
        hello = json_loadf(stdin, JSON_DISABLE_EOF_CHECK, NULL);
        r = settings_parse(hello, d->settings, &s, why);
        if (r < 0) {
                r = fail(why);
        } else {
                r = run(d, job, hello, &s);
                settings_done(&s);
        }
        json_decref(hello);
        return r;
}
