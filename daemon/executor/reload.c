/*
 * The configuration is read again while everything runs. First it is looked at as a whole, and new addresses are
 * put in place: if that fails, nothing has changed. Then the executor, the agents and the engine go by it, in
 * this order. Each hold names its own deadlines, so none of them has to wait for the others.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "conf/upgraded.h"
#include "daemon/base/journal.h"
#include "daemon/executor/address/address.h"
#include "daemon/executor/agent/agent.h"
#include "daemon/executor/files.h"
#include "daemon/executor/internal.h"
#include "daemon/executor/scripts/handler.h"
#include "daemon/executor/scripts/hooks.h"
#include "system/json.h"

enum { WHY_SIZE = CONF_PATH_SIZE + CONF_TEXT_SIZE + 16 };

static void print_complaint(const struct conf_complaint *c, char *ret, size_t size)
{
        if (c->line > 0)
                (void)snprintf(ret, size, "%s:%u: %s", c->file, c->line, c->text);
        else
                (void)snprintf(ret, size, "%s: %s", c->file, c->text);
}

static void take_upgrades(struct executor *x, const struct conf *next)
{
        for (size_t i = 0; i < x->n_services; i++) {
                const struct agent *a = service_database(&x->services[i]);

                if (a && a->database.upgraded.version != 0)
                        conf_take_installation(x->services[i].conf, next, &a->database.upgraded);
        }
}

static int judge(struct executor *x, const struct reading *reading, char *why, size_t size)
{
        const struct conf *next = reading->conf;
        int r;

        if (!next) {
                print_complaint(&reading->complaint, why, size);
                return -EINVAL;
        }
        if (json_object_size(reading->fences) < next->n_fences) {
                (void)snprintf(why, size,
                               "the secrets_file of a fence block is on a file system that hangs");
                return -ETIMEDOUT;
        }
        take_upgrades(x, next);
        r = conf_compare(x->conf, next, &x->reload.changes);
        if (r < 0) {
                (void)snprintf(why, size,
                               "%s: this is node \"%s\" of cluster \"%s\", but the file names node "
                               "\"%s\" of cluster \"%s\"",
                               x->config->path, x->conf->node.name, x->conf->cluster.name,
                               next->node.name, next->cluster.name);
                return r;
        }
        conf_compare_members(next, x->places, x->n_places, &x->reload.changes);
        return 0;
}

static int change_addresses(struct executor *x, const struct conf *next, char *why, size_t size)
{
        size_t n = 0;
        int r = 0;

        for (; r == 0 && n < x->n_services; n++) {
                const struct conf_service *s = conf_service_by_name(next,
                                                                    x->services[n].conf->name);

                /* One that is gone stays as it is until a restart. */
                r = addresses_change(&x->services[n], s ? s : x->services[n].conf, why, size);
        }
        for (size_t i = 0; i < n; i++)
                addresses_change_end(&x->services[i], r == 0);
        return r;
}

/* The engine, and with it the numbers by which it names handlers. */
static void hand_on(struct executor *x)
{
        x->reload.is_told = x->engine.supervisor.link != NULL;
        if (x->reload.is_told)
                executor_tell_engine(
                        x, json_pack("{s:s, s:s}", "type", "reload", "path", x->conf_path));
        else
                reload_engine_ended(x);
}

static void take(struct executor *x, struct reading *reading)
{
        struct conf *next = TAKE_PTR(reading->conf);

        if (!reading->is_complete)
                (void)log_warning(
                        0,
                        "a file system or the user database does not answer: users may be out of date");
        (void)json_object_update(x->users, reading->users); /* both are objects */
        for (struct service *s = x->services; s < x->services + x->n_services; s++)
                s->ttl_of_engine = usec_longer(s->ttl_of_engine, s->conf->ttl);
        conf_take(x->conf, next);
        x->reload.replaced = next;
        x->reload.is_under_way = true;
        log_level_set(LOG_ERR + (int)x->conf->node.log_level);
        files_write_conf(x);
        gates_configure(x);
        fences_configure(x, reading->fences);
        plugins_retire(&x->plugins);
        for (size_t i = 0; i < x->n_services; i++) {
                for (size_t j = 0; j < x->services[i].n_agents; j++)
                        agent_configure(x->services[i].agents[j]);
                if (hooks_configure(&x->services[i]) < 0)
                        (void)log_error(0, "cannot prepare the hooks of %s",
                                        x->services[i].conf->name);
        }
        addresses_tell_strays(x);
        fences_tell(x);
        hand_on(x);
}

static void tell_warnings(struct executor *x, const struct conf *next)
{
        char text[WHY_SIZE];

        for (size_t i = 0; i < next->n_warnings; i++) {
                print_complaint(&next->warnings[i], text, sizeof(text));
                (void)log_warning(0, "%s", text);
                control_tell(x->control, json_pack("{s:s, s:s}", "type", "warning", "text", text),
                             false);
        }
}

static void refuse(struct executor *x, const char *why)
{
        (void)log_error(0, "the configuration was refused, nothing has changed: %s", why);
        control_tell(x->control, json_pack("{s:s, s:s}", "type", "refused", "text", why), true);
        conf_changes_done(&x->reload.changes);
}

/* An error in the files is reported as such, and only until it is corrected. */
static void report_refusal(struct executor *x, bool is_refused)
{
        json_t *report = x->conf_watch.report;

        if (has_text(report, "error") || bool_at(report, "refused") == is_refused)
                return;
        (void)json_object_set_new(report, "refused", /* or it is only logged */
                                  json_boolean(is_refused));
        conf_watch_tell(x);
}

static void on_read(void *userdata)
{
        struct executor *x = userdata;
        struct reading *reading = TAKE_PTR(x->reload.reading);
        char why[WHY_SIZE] = "failoverd is stopping";

        conf_watch_take(x, reading);
        if (x->is_stopping || judge(x, reading, why, sizeof(why)) < 0 ||
            change_addresses(x, reading->conf, why, sizeof(why)) < 0) {
                report_refusal(x, !x->is_stopping);
                refuse(x, why);
        } else {
                report_refusal(x, false);
                tell_warnings(x, reading->conf);
                take(x, reading);
        }
        reading_free(reading, x->base);
        if (x->reload.is_wanted)
                reload_ask(x);
}

void reload_ask(struct executor *x)
{
        x->reload.is_wanted = x->reload.reading || x->reload.is_under_way || x->is_stopping;
        if (x->reload.is_wanted)
                return;
        control_mark(x->control);
        x->reload.reading = conf_watch_read(x, on_read);
}

static void tell_change(struct executor *x, const struct conf_change *c)
{
        if (c->is_taken)
                log_info("%s", c->text);
        else
                (void)log_warning(0, "%s: not yet in effect; to apply it: %s", c->text, c->advice);
        control_tell(x->control,
                     json_pack("{s:s, s:s, s:b, s:s}", "type", "change", "text", c->text, "taken",
                               (int)c->is_taken, "advice", c->advice),
                     false);
}

void reload_engine_ended(struct executor *x)
{
        x->reload.is_told = false;
        if (!x->reload.replaced)
                return;
        runner_configure(x->runner, &x->conf->gossip);
        conf_free(TAKE_PTR(x->reload.replaced));
}

void reload_taken(struct executor *x, const char *error)
{
        struct reload *r = &x->reload;

        if (!r->is_under_way)
                return;
        r->is_under_way = false;
        for (size_t i = 0; !error && i < x->n_services; i++)
                x->services[i].ttl_of_engine = 0;
        reload_engine_ended(x); /* what it says from now on is meant by the new ones */
        for (size_t i = 0; i < r->changes.n; i++)
                tell_change(x, &r->changes.list[i]);
        log_info("the configuration was reloaded%s",
                 r->changes.n == 0 ? ": no option has changed" : "");
        if (error)
                (void)log_error(0, "the engine still uses the old configuration: %s", error);
        control_tell(x->control,
                     json_pack("{s:s, s:s}", "type", error ? "refused" : "reloaded", "text",
                               error ? error : ""),
                     true);
        conf_changes_done(&r->changes);
        sharing_look(x);
        if (r->is_wanted)
                reload_ask(x);
}

void reload_done(struct executor *x)
{
        reading_free(x->reload.reading, NULL);
        conf_changes_done(&x->reload.changes);
        conf_free(x->reload.replaced);
}
