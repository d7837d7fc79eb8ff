/* What the engine says is for the parts of the executor: each message has its function. */
#include <inttypes.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/base/systemd.h"
#include "daemon/executor/address/address.h"
#include "daemon/executor/agent/agent.h"
#include "daemon/executor/files.h"
#include "daemon/executor/grip.h"
#include "daemon/executor/internal.h"
#include "daemon/executor/knocks.h"
#include "daemon/executor/reading/fallback.h"
#include "daemon/executor/scripts/handler.h"
#include "daemon/executor/step.h"

static struct service *service_by_name(struct executor *x, const char *name)
{
        for (size_t i = 0; name && i < x->n_services; i++)
                if (strcmp(x->services[i].conf->name, name) == 0)
                        return &x->services[i];
        return NULL;
}

static json_t *holds_of(const struct executor *x)
{
        json_t *holds = json_array();

        for (size_t i = 0; i < x->n_services; i++) {
                const struct service *s = &x->services[i];

                if (s->grip != GRIP_HELD)
                        continue;
                if (json_array_append_new(
                            holds, json_pack("{s:s, s:I, s:I, s:I, s:I}", "service", s->conf->name,
                                             "epoch", (json_int_t)s->hold.epoch, "incarnation",
                                             (json_int_t)s->hold.incarnation, "demote_at",
                                             (json_int_t)s->hold.demote_at.usec, "close_by",
                                             (json_int_t)s->hold.close_by.usec)) < 0)
                        break;
        }
        return holds;
}

static json_t *found_serving_of(const struct executor *x)
{
        json_t *instants = json_object();

        for (size_t i = 0; i < x->n_services; i++)
                if (x->services[i].found_serving.usec != INSTANT_NEVER.usec)
                        (void)json_object_set_new(
                                instants, x->services[i].conf->name,
                                json_integer((json_int_t)x->services[i].found_serving.usec));
        return instants;
}

/* All that a new engine must know. */
void engine_greet(struct executor *x)
{
        executor_tell_engine(x,
                             json_pack("{s:s, s:s, s:o, s:O, s:o, s:b}", "type", "hello", "boot_id",
                                       x->boot_id, "holds", holds_of(x), "received", x->received,
                                       "found_serving", found_serving_of(x), "lacks_address_tags",
                                       x->netlink && !netlink_keeps_tags(x->netlink)));
        watchdog_greet(x);
        for (size_t i = 0; i < x->n_services; i++) {
                struct service *s = &x->services[i];

                elastic_greet(s);
                service_gate_report(s);
                if (s->addresses.n > 0) {
                        addresses_look(s);
                        addresses_report(s);
                }
                for (size_t j = 0; j < s->n_agents; j++)
                        agent_tell_status(s->agents[j]);
                grip_tell_closed(s);
        }
        conf_watch_tell(x);
        addresses_tell_strays(x);
        if (x->conflicts.text[0])
                conflicts_tell(x);
        fences_tell(x);
}

static void on_received(struct executor *x, struct service *s, json_t *message)
{
        (void)s;
        json_decref(x->received);
        x->received = json_incref(message);
        files_write_received(x);
}

static void on_hold(struct executor *x, struct service *s, json_t *message)
{
        (void)x;
        grip_hold(s, message);
        patrol_held(s);
}

static void on_run(struct executor *x, struct service *s, json_t *message)
{
        (void)x;
        step_run(s, message);
}

static void on_check(struct executor *x, struct service *s, json_t *message)
{
        (void)x;
        plugins_take(s, message);
}

static void on_tickle(struct executor *x, struct service *s, json_t *message)
{
        (void)x;
        addresses_tickle(s, message);
}

static void on_syn_probe(struct executor *x, struct service *s, json_t *message)
{
        (void)s; /* a witness holds none */
        syn_probes_take(x, message);
}

static void on_diverged(struct executor *x, struct service *s, json_t *message)
{
        (void)x;
        service_gate_note_divergence(s, message_is_true(message, "diverged"));
}

static void on_news_for_agent(struct executor *x, struct service *s, json_t *message)
{
        (void)x;
        if (s->conf->database)
                agent_pass_on(service_database(s), message);
}

static void on_standing(struct executor *x, struct service *s, json_t *message)
{
        (void)x;
        if (service_database(s))
                agent_tell_standing(service_database(s), message);
}

static void on_upgrade(struct executor *x, struct service *s, json_t *message)
{
        if (!conf_service_postgres(s->conf))
                return;
        if (json_object_get(message, "request"))
                on_standing(x, s, message);
        else
                agent_withdraw_standing(service_database(s), message);
}

static void on_release(struct executor *x, struct service *s, json_t *message)
{
        uint64_t epoch;

        (void)x;
        if (message_get_u64(message, "epoch", &epoch))
                grip_release(s, epoch);
}

static void on_remove(struct executor *x, struct service *s, json_t *message)
{
        (void)x, (void)message;
        grip_remove(s);
}

static void on_cancel(struct executor *x, struct service *s, json_t *message)
{
        uint64_t id;

        (void)x;
        if (message_is_true(message, "clone") && service_database(s))
                agent_cancel_clone(service_database(s));
        else if (message_get_u64(message, "id", &id))
                step_cancel(s, id);
}

static void on_state(struct executor *x, struct service *s, json_t *message)
{
        summary_take(s, message_get_string(message, "role"));
        summary_tell(x);
}

static void on_alive(struct executor *x, struct service *s, json_t *message)
{
        (void)s;
        engine_child_alive(x);
        if (json_is_true(json_object_get(message, "announce")))
                addresses_announce_own(x);
}

static void on_ready(struct executor *x, struct service *s, json_t *message)
{
        if (!x->engine.is_ready)
                log_info("the engine is ready");
        x->engine.is_ready = true;
        x->engine.n_failed_starts = 0;
        on_alive(x, s, message);
        if (fallback_allow(x->conf->node.run_dir) < 0)
                (void)log_warning(
                        0, "cannot write to the runtime directory: a restart needs valid files");
        systemd_notify("READY=1");
        summary_tell(x);
        if (!x->reload.is_told)
                reload_taken(x, NULL); /* it has begun with the newest configuration */
}

static void on_members(struct executor *x, struct service *s, json_t *message)
{
        (void)s;
        members_take(x, message);
}

static void on_reloaded(struct executor *x, struct service *s, json_t *message)
{
        (void)s;
        reload_taken(x, message_get_string(message, "error"));
}

static void on_config(struct executor *x, struct service *s, json_t *message)
{
        (void)s;
        sharing_take(x, message, reload_ask);
}

static void on_restart(struct executor *x, struct service *s, json_t *message)
{
        (void)s, (void)message;
        sharing_restart_engine(x);
}

static void on_handler(struct executor *x, struct service *s, json_t *message)
{
        (void)s;
        runner_take(x->runner, message);
}

static const struct {
        const char *type;
        bool of_service;
        void (*take)(struct executor *x, struct service *s, json_t *message);
} messages[] = {
        { "hold", true, on_hold },
        { "run", true, on_run },
        { "sync", true, on_news_for_agent },
        { "release", true, on_release },
        { "cancel", true, on_cancel },
        { "state", true, on_state },
        { "ready", false, on_ready },
        { "handler", false, on_handler },
        { "alive", false, on_alive },
        { "reloaded", false, on_reloaded },
        { "members", false, on_members },
        { "received", false, on_received },
        { "remove", true, on_remove },
        { "check", true, on_check },
        { "settings", true, on_standing },
        { "tickle", true, on_tickle },
        { "diverged", true, on_diverged },
        { "knock", false, on_syn_probe },
        { "upgrade", true, on_upgrade },
        { "protect", true, on_standing },
        { "terms", true, on_news_for_agent },
        { "config", false, on_config },
        { "restart", false, on_restart },
};

void engine_said(struct executor *x, const char *type, json_t *message)
{
        const char *name = message_get_string(message, "service");
        struct service *s = service_by_name(x, name);

        for (size_t i = 0; i < sizeof(messages) / sizeof(messages[0]); i++) {
                if (strcmp(messages[i].type, type) != 0)
                        continue;
                if (messages[i].of_service && !s)
                        (void)log_warning(0, "refused \"%s\" for the unknown service \"%s\"", type,
                                          name ? name : "");
                else
                        messages[i].take(x, s, message);
                return;
        }
        (void)log_warning(0, "refused a message of unknown type \"%s\" from the engine", type);
}
