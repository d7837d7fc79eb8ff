/* Tells the executor the cluster's changes of the configuration, stores its report, and takes turns at restarts. */
#include "daemon/engine/config.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/engine/internal.h"
#include "election/base/words.h"
#include "election/service/keys.h"
#include "system/clock.h"
#include "system/json.h"
#include "system/link.h"

#define REPORT_KEY CONFIG_DIRECTORY "/node-%s"
#define RESTART_KEY CONFIG_DIRECTORY "/restart"
#define TURN_TTL (60 * USEC_PER_SEC)
#define RESPITE_TTL (15 * USEC_PER_SEC)

enum { PATH_SIZE = 256, RESPITE_SECONDS = 4 }; /* a request for a respite is good for five */

/* All zero if there is no such key. */
static struct store_view key_at(const struct engine *e, const char *path)
{
        const struct store_node *node;

        if (store_get(node_store(e->node), path, &node) != STORE_OK)
                return (struct store_view){ 0 };
        return store_node_view(node);
}

json_t *config_value(const struct engine *e, const char *path)
{
        struct store_view key = key_at(e, path);
        json_t *value = key.value ? json_loads(key.value, 0, NULL) : NULL;

        (void)json_object_set_new(value, "id", json_integer((json_int_t)key.modified));
        return value;
}

json_t *config_report(const struct engine *e, const char *node)
{
        char path[PATH_SIZE];
        const char *value;

        words_print(path, sizeof(path), REPORT_KEY, node);
        value = key_at(e, path).value;
        return value ? json_loads(value, 0, NULL) : NULL;
}

static void on_written(void *userdata, const struct node_effect *answer)
{
        (void)answer; /* the next second compares again */
        ((struct engine_config *)userdata)->is_writing = false;
}

static void write_key(struct engine *e, struct store_key_command command)
{
        command.system = true;
        command.has_ttl = command.ttl != 0;
        e->config.is_writing = true;
        if (engine_write(e, &command, on_written, &e->config) == 0)
                e->config.is_writing = false;
}

/* Returns whether the store has the report. */
static bool publish(struct engine *e)
{
        json_auto_t *stored = config_report(e, e->conf->node.name);
        _cleanup_(freep) char *text = NULL;
        char path[PATH_SIZE];

        if (!e->config.report || e->config.is_writing)
                return false;
        if (json_equal(stored, e->config.report))
                return true;
        words_print(path, sizeof(path), REPORT_KEY, e->conf->node.name);
        text = json_dumps(e->config.report, JSON_COMPACT);
        write_key(e,
                  (struct store_key_command){ .action = STORE_SET, .path = path, .value = text });
        return false;
}

/* --- Restarts */

/* Whether this node holds a lease; with @unless_secured, one that has no respite. */
static bool holds_any(const struct engine *e, bool unless_secured)
{
        struct node_service_view v;

        for (size_t i = 0; i < e->conf->n_services; i++) {
                node_service_view(e->node, i, clock_now(), &v);
                if (v.holds && !(unless_secured && (v.is_restart_secured || v.is_kept)))
                        return true;
        }
        return false;
}

static bool is_holder(const struct engine *e, node_id id)
{
        const struct store_lease *l;

        for (size_t i = 0; (l = store_lease_at(node_store(e->node), i)); i++)
                if (l->state != STORE_LEASE_FREE && l->holder == id)
                        return true;
        return false;
}

/* The quorum must not need us, and masters come last: a timing that does not work shows before. */
static bool may_restart(const struct engine *e)
{
        for (size_t i = 0; i < e->conf->cluster.n_members; i++) {
                const struct conf_member *m = e->conf->cluster.members[i];
                json_auto_t *report = config_report(e, m->name);

                if (m->role != CONF_OBSERVER && !engine_is_up(e, m->id))
                        return false;
                if (m->role != CONF_OBSERVER && holds_any(e, false) && !is_holder(e, m->id) &&
                    bool_at(report, "restart_due"))
                        return false;
        }
        return true;
}

static void ask_for_respite(struct engine *e)
{
        char path[SERVICE_KEY_PATH_SIZE], stamp[SERVICE_KEY_VALUE_SIZE];

        service_key_path(SERVICE_KEY_RESTARTING, e->conf->node.name, path);
        words_print(stamp, sizeof(stamp), "%" PRIu64, clock_now().usec);
        write_key(e,
                  (struct store_key_command){
                          .action = STORE_SET, .path = path, .value = stamp, .ttl = RESPITE_TTL });
}

/* The next engine gives the turn back, which shows that it works. */
static void look_at_restart(struct engine *e)
{
        const struct store_view turn = key_at(e, RESTART_KEY);
        bool is_ours = turn.value && strcmp(turn.value, e->conf->node.name) == 0;
        bool is_wanted = bool_at(e->config.report, "restart_due") && may_restart(e);

        if (!is_ours)
                e->config.n_turn_seconds = 0;
        if (is_ours && !is_wanted)
                write_key(e, (struct store_key_command){ .action = STORE_DELETE,
                                                         .path = RESTART_KEY,
                                                         .previous_index = turn.modified });
        else if (is_wanted && !turn.value)
                write_key(e, (struct store_key_command){ .action = STORE_SET,
                                                         .path = RESTART_KEY,
                                                         .value = e->conf->node.name,
                                                         .condition = STORE_MUST_NOT_EXIST,
                                                         .ttl = TURN_TTL });
        else if (is_ours && e->config.n_turn_seconds++ % RESPITE_SECONDS == 0)
                ask_for_respite(e);
        else if (is_ours && !holds_any(e, true))
                (void)link_send(e->link, json_pack("{s:s}", "type", "restart")); /* or again */
}

/* --- The conversation */

/* A member that is catching up would pass old versions on. */
void engine_config_second(struct engine *e)
{
        struct engine_config *c = &e->config;
        uint64_t current, proposed;

        if (!node_is_current(e->node))
                return;
        current = key_at(e, CONFIG_CURRENT_KEY).modified;
        proposed = key_at(e, CONFIG_PROPOSED_KEY).modified;
        if ((current != c->told_current || proposed != c->told_proposed) &&
            link_send(e->link, json_pack("{s:s, s:o*, s:o*}", "type", "config", "current",
                                         config_value(e, CONFIG_CURRENT_KEY), "proposed",
                                         config_value(e, CONFIG_PROPOSED_KEY))) == 0) {
                c->told_current = current;
                c->told_proposed = proposed;
        }
        if (publish(e))
                look_at_restart(e);
}

void engine_config_heard(struct engine *e, const json_t *message)
{
        engine_vitals_keep(&e->config.report, message, "report");
        if (e->node && node_is_current(e->node))
                (void)publish(e);
}

void engine_config_done(struct engine *e)
{
        json_decref(e->config.report);
}
