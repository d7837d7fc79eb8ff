/*
 * /v1/maintenance: planned work on a member. Only that member can begin it, which proves that its
 * version knows the keys.
 */
#include "daemon/api/handlers.h"
#include "election/service/keys.h"

#define RESTART_LIMIT (15 * USEC_PER_SEC)

static void announce(struct api *a, struct http_request *r, enum service_key key, usec_t ttl)
{
        char path[SERVICE_KEY_PATH_SIZE];

        service_key_path(key, a->conf->node.name, path);
        call_write_own_key(a, r,
                           (struct store_key_command){ .action = STORE_SET,
                                                       .path = path,
                                                       .value = "1",
                                                       .has_ttl = ttl > 0,
                                                       .ttl = ttl });
}

void api_maintenance_begin(struct api *a, struct http_request *r, const struct form *form)
{
        (void)form;
        announce(a, r, SERVICE_KEY_MAINTENANCE, 0);
}

void api_maintenance_restart(struct api *a, struct http_request *r, const struct form *form)
{
        (void)form;
        announce(a, r, SERVICE_KEY_RESTARTING, RESTART_LIMIT);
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
