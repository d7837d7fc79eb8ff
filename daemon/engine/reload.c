/* The configuration was read again: the engine takes over what the executor has already. */
#include <syslog.h>

#include "daemon/base/journal.h"
#include "daemon/engine/internal.h"
#include "system/link.h"

static void answer(struct engine *e, const char *error)
{
        json_t *message = json_pack("{s:s}", "type", "reloaded");

        if (error)
                (void)json_object_set_new(message, "error",
                                          json_string(error)); /* or it is no error */
        (void)link_send(e->link, message); /* or the link ends us */
}

void engine_reload(struct engine *e, const char *path)
{
        struct conf_complaint complaint;
        struct conf *next;

        if (conf_read(path ? path : "", &next, &complaint) < 0) {
                answer(e, complaint.text);
                return;
        }
        conf_take(e->conf, next);
        engine_hosts_configure(e);
        log_level_set(LOG_ERR + (int)e->conf->node.log_level);
        engine_members_follow(e); /* the cluster's list, not that of the files */
        engine_node_configure(e);
        engine_hooks_forget_failures(e);
        engine_gossip_configure(e, &next->gossip);
        conf_free(next);
        e->is_reloading = true;
        engine_tls_refresh(e);
}

void engine_reload_end(struct engine *e)
{
        if (e->is_reloading)
                answer(e, NULL);
        e->is_reloading = false;
}
