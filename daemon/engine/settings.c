/* Tells the agents the settings in the store, and writes their verdicts back. */
#include "daemon/engine/settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/engine/internal.h"
#include "election/base/cleanup.h"
#include "system/link.h"

const char *const *settings_sections(const struct conf_service *service)
{
        static const char *const postgres[] = { "postgresql.conf", "pg_hba.conf", NULL };
        static const char *const mysql[] = { "mysqld", NULL };

        if (conf_service_postgres(service))
                return postgres;
        return service->database && strcmp(service->database->kind, "mysql") == 0 ? mysql : NULL;
}

void settings_path_of(const char *service, const char *name, char ret[static SETTINGS_PATH_SIZE])
{
        (void)snprintf(ret, SETTINGS_PATH_SIZE, SETTINGS_DIRECTORY "/%s/%s", service,
                       name); /* fits */
}

static void path_of_report(const char *service, const char *node,
                           char ret[static SETTINGS_PATH_SIZE])
{
        (void)snprintf(ret, SETTINGS_PATH_SIZE, SETTINGS_DIRECTORY "/%s/node-%s", service,
                       node); /* fits */
}

/* All zero if there is no such key. */
static struct store_view key_at(const struct engine *e, const char *path)
{
        const struct store_node *node;

        if (store_get(node_store(e->node), path, &node) != STORE_OK)
                return (struct store_view){ 0 };
        return store_node_view(node);
}

static struct store_view key_of(const struct engine *e, const char *service, const char *name)
{
        char path[SETTINGS_PATH_SIZE];

        settings_path_of(service, name, path);
        return key_at(e, path);
}

json_t *settings_version(const struct engine *e, const char *service, const char *name)
{
        struct store_view key = key_of(e, service, name);
        json_t *version = key.value ? json_loads(key.value, 0, NULL) : NULL;

        if (version)
                (void)json_object_set_new(version, "revision",
                                          json_integer((json_int_t)key.modified));
        return version;
}

json_t *settings_report(const struct engine *e, const char *service, const char *node)
{
        char path[SETTINGS_PATH_SIZE];
        const char *value;

        path_of_report(service, node, path);
        value = key_at(e, path).value;
        return value ? json_loads(value, 0, NULL) : NULL;
}

static void on_written(void *userdata, const struct node_effect *answer)
{
        (void)answer; /* the next second compares again */
        ((struct engine_settings *)userdata)->is_writing = false;
}

/* A new agent has no verdicts yet, and the old ones stand until it has. */
static void publish(struct engine *e, const char *service, struct engine_settings *s)
{
        json_auto_t *stored = settings_report(e, service, e->conf->node.name);
        json_auto_t *wanted = json_is_object(stored) ? json_copy(stored) : json_object();
        _cleanup_(freep) char *text = NULL;
        char path[SETTINGS_PATH_SIZE];
        struct store_key_command command = { .action = STORE_SET, .path = path, .system = true };

        if (s->report)
                (void)json_object_update(wanted, s->report); /* both are objects */
        if (s->is_writing || json_equal(stored, wanted))
                return;
        path_of_report(service, e->conf->node.name, path);
        text = json_dumps(wanted, JSON_COMPACT);
        command.value = text;
        s->is_writing = true;
        if (engine_write(e, &command, on_written, s) == 0)
                s->is_writing = false;
}

/* A member that is catching up would pass old versions on. */
static void look(struct engine *e, size_t service)
{
        const struct conf_service *conf = e->conf->services[service];
        struct engine_settings *s = &e->settings[service];
        uint64_t current, proposed;

        if (!settings_sections(conf) || !conf_service_has_member(conf, e->conf->self) ||
            !node_is_current(e->node))
                return;
        current = key_of(e, conf->name, "current").modified;
        proposed = key_of(e, conf->name, "proposed").modified;
        if ((current != s->told_current || proposed != s->told_proposed) &&
            link_send(e->link,
                      json_pack("{s:s, s:s, s:o*, s:o*}", "type", "settings", "service", conf->name,
                                "current", settings_version(e, conf->name, "current"), "proposed",
                                settings_version(e, conf->name, "proposed"))) == 0) {
                s->told_current = current;
                s->told_proposed = proposed;
        }
        if (current != 0 || proposed != 0)
                publish(e, conf->name, s);
}

void engine_settings_second(struct engine *e)
{
        for (size_t i = 0; i < e->conf->n_services; i++)
                look(e, i);
}

void engine_settings_heard(struct engine *e, const json_t *message)
{
        const char *name = message_get_string(message, "service");

        for (size_t i = 0; name && i < e->conf->n_services; i++) {
                if (strcmp(e->conf->services[i]->name, name) != 0)
                        continue;
                json_decref(e->settings[i].report);
                e->settings[i].report = json_pack(
                        "{s:O*, s:O*, s:O*}", "current", json_object_get(message, "current"),
                        "proposed", json_object_get(message, "proposed"), "pending_restart",
                        json_object_get(message, "pending_restart"));
                look(e, i);
        }
}

void engine_settings_done(struct engine *e)
{
        for (size_t i = 0; i < SERVICES_MAX; i++)
                json_decref(e->settings[i].report);
}
