/* Each check has a run of its own, so that one that hangs keeps no other waiting. */
#include "daemon/executor/scripts/plugins.h"

#include <stdlib.h>
#include <string.h>

#include "daemon/base/message-bytes.h"
#include "daemon/executor/internal.h"
#include "daemon/executor/scripts/handler-run.h"
#include "election/base/memory.h"
#include "system/link.h"

enum {
        TOLD_MIN = 512, /* bytes of output: the engine wants the first words, */
        TOLD_MAX = 4096, /* and the performance data */
};

struct plugin {
        struct service *service;
        struct run *run;
        json_t *request; /* waits or runs; NULL: none */
        bool is_retired;
};

/* Long output is cut between words: half a number would be a wrong one. */
static size_t told_length(const struct run_end *end)
{
        size_t n = TOLD_MAX;

        if (end->n_output <= n)
                return end->n_output;
        while (n > TOLD_MIN && !strchr(" \n", end->output[n]))
                n--;
        return n;
}

static void answer(struct executor *x, const json_t *request, const struct run_end *end)
{
        json_t *message = json_pack("{s:s, s:O?, s:i, s:s, s:b}", "type", "checked", "id",
                                    json_object_get(request, "id"), "status", end->status, "reason",
                                    end->reason, "only_errors", (int)end->has_only_errors);

        /* Without memory the status has to do. */
        (void)message_set_bytes(message, "output", end->output, told_length(end));
        executor_tell_engine(x, message);
}

static void on_ended(const struct run_end *end, void *userdata)
{
        struct plugin *p = userdata;

        answer(p->service->executor, p->request, end);
        json_decref(TAKE_PTR(p->request));
}

static void plugin_free(struct plugin *p)
{
        run_free(p->run);
        json_decref(p->request);
        free(p);
}

static void free_retired(struct plugins *all)
{
        for (size_t i = all->n; i-- > 0;) {
                if (!all->list[i]->is_retired || all->list[i]->request)
                        continue;
                plugin_free(all->list[i]);
                all->list[i] = all->list[--all->n];
        }
}

/* One in a turn of the loop: to fork takes time that a deadline could need. */
static void on_next(void *userdata)
{
        struct plugins *all = userdata;

        free_retired(all);
        for (size_t i = 0; i < all->n; i++) {
                struct plugin *p = all->list[++all->turn % all->n];
                const char *why;

                if (!p->request || !run_is_idle(p->run))
                        continue;
                why = run_begin(p->run, p->request);
                if (why)
                        on_ended(&(struct run_end){ .status = -1, .reason = why }, p);
                loop_timer_start(&all->next, 0);
                return;
        }
}

static struct plugin *plugin_add(struct service *s, const struct conf_check *c)
{
        const struct run_command command = { RUN_PLUGIN, c->name,    conf_check_command(c),
                                             c->user,    c->timeout, s->executor->users };
        struct executor *x = s->executor;
        struct plugins *all = &x->plugins;
        struct plugin *p = must_alloc(1, sizeof(*p));

        if (!all->next.event)
                loop_timer_init(&all->next, x->base, on_next, all);
        p->run = run_new(x->base, PRIORITY_HANDLERS, &command, on_ended, p);
        p->service = s;
        MUST_GROW(all->list, all->n, all->n_max);
        all->list[all->n++] = p;
        return p;
}

static struct plugin *plugin_of(struct service *s, const char *name)
{
        const struct plugins *all = &s->executor->plugins;

        for (size_t i = 0; i < all->n; i++) {
                struct plugin *p = all->list[i];

                if (p->service == s && !p->is_retired && strcmp(run_name(p->run), name) == 0)
                        return p;
        }
        for (size_t i = 0; i < s->conf->n_checks; i++) {
                const struct conf_check *c = s->conf->checks[i];

                if (conf_check_command(c)[0] && strcmp(c->name, name) == 0)
                        return plugin_add(s, c);
        }
        return NULL;
}

void plugins_take(struct service *s, json_t *message)
{
        const char *name = message_get_string(message, "check");
        struct plugin *p = name ? plugin_of(s, name) : NULL;

        if (!p || p->request) {
                const char *why = p ? "its previous run has not finished" : "it cannot be prepared";

                answer(s->executor, message, &(struct run_end){ .status = -1, .reason = why });
                return;
        }
        p->request = json_incref(message);
        loop_timer_start(&s->executor->plugins.next, 0);
}

void plugins_retire(struct plugins *all)
{
        for (size_t i = 0; i < all->n; i++)
                all->list[i]->is_retired = true;
}

void plugins_done(struct plugins *all)
{
        for (size_t i = 0; i < all->n; i++)
                plugin_free(all->list[i]);
        free(all->list);
        loop_timer_done(&all->next);
}
