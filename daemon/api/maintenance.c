/*
 * /v1/maintenance: planned work on a member. Only that member can begin it, which proves that its
 * version knows the keys.
 */
#include <inttypes.h>
#include <string.h>

#include "daemon/api/handlers.h"
#include "election/base/words.h"
#include "election/service/keys.h"
#include "system/clock.h"

#define RESTART_LIMIT (15 * USEC_PER_SEC)

static void announce(struct api *a, struct http_request *r, enum service_key key, const char *value,
                     json_t *hazards)
{
        usec_t ttl = key == SERVICE_KEY_RESTARTING ? RESTART_LIMIT : 0;
        char path[SERVICE_KEY_PATH_SIZE];

        service_key_path(key, a->conf->node.name, path);
        call_write_judged_key(a, r,
                              (struct store_key_command){ .action = STORE_SET,
                                                          .path = path,
                                                          .value = value,
                                                          .has_ttl = ttl > 0,
                                                          .ttl = ttl },
                              hazards);
}

void api_maintenance_begin(struct api *a, struct http_request *r, const struct form *form)
{
        (void)form;
        announce(a, r, SERVICE_KEY_MAINTENANCE, "1",
                 api_find_hazards(a, &(struct hazard_order){ .verb = "maintenance" }));
}

void api_maintenance_restart(struct api *a, struct http_request *r, const struct form *form)
{
        const char *respite = form_value(form, "respite"),
                   *returning = form_value(form, "returning");
        char value[SERVICE_KEY_VALUE_SIZE] = "1";

        if (respite && strcmp(respite, "true") == 0)
                words_print(value, sizeof(value), "%" PRIu64, clock_now().usec);
        else if (returning && strcmp(returning, "true") == 0)
                words_print(value, sizeof(value), "%s", SERVICE_RESTARTING_RETURN);
        announce(a, r, SERVICE_KEY_RESTARTING, value, NULL);
}

void api_maintenance_end(struct api *a, struct http_request *r, const struct form *form)
{
        const char *node = form_value(form, "node");
        char path[SERVICE_KEY_PATH_SIZE];

        if (node && !conf_member_by_name(a->conf, node)) {
                api_reply_error(r, HTTP_NOTFOUND, "node must be the name of a member, not \"%s\"",
                                node);
                return;
        }
        service_key_path(SERVICE_KEY_MAINTENANCE, node ? node : a->conf->node.name, path);
        call_write_own_key(a, r,
                           (struct store_key_command){ .action = STORE_DELETE, .path = path });
}
