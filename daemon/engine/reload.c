/* The configuration was read again: the engine takes over what the executor has already. */
#include <syslog.h>

#include "daemon/base/journal.h"
#include "daemon/engine/internal.h"
#include "election/base/words.h"
#include "system/link.h"

static void answer(struct engine *e, const char *error)
{
        json_t *message = json_pack("{s:s}", "type", "reloaded");

        if (error)
                (void)json_object_set_new(message, "error",
                                          json_string(error)); /* or it is no error */
        (void)link_send(e->link, message); /* or the link ends us */
}

/* The mode decides what a failover can lose. Only root can order a reload. */
static void record_replication(struct engine *e, const struct conf *next)
{
        static const char *const modes[] = {
                [CONF_ASYNC] = "async", [CONF_SYNC] = "sync", [CONF_STRICT] = "strict"
        };
        char text[HISTORY_TEXT_SIZE];

        for (size_t i = 0; i < e->conf->n_services; i++) {
                const struct conf_service *old = e->conf->services[i];
                const struct conf_service *new = conf_service_by_name(next, old->name);

                if (!new || new->replication == old->replication ||
                    conf_service_can_be_synchronous(new) != conf_service_can_be_synchronous(old) ||
                    !conf_service_has_member(old, e->conf->self))
                        continue;
                words_print(text, sizeof(text),
                            "replication was changed from %s to %s; reloaded by root on %s",
                            modes[old->replication], modes[new->replication], e->conf->node.name);
                engine_history_add(e, &(struct history_event){ .service = old->name,
                                                               .kind = "replication",
                                                               .text = text });
        }
}

void engine_reload(struct engine *e, const char *path)
{
        struct conf_complaint complaint;
        struct conf *next;

        if (conf_read(path ? path : "", &next, &complaint) < 0) {
                answer(e, complaint.text);
                return;
        }
        record_replication(e, next);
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
