/* TLS in the engine: it follows files and store, members' connections follow it, and handlers hear of its end. */
#include "daemon/tls/tls.h"

#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/engine/handlers.h"
#include "daemon/engine/internal.h"
#include "system/clock.h"

struct tls *engine_tls(const struct engine *e)
{
        return e->tls;
}

const struct tls_session *engine_tls_session(const struct engine *e, node_id id)
{
        return peers_session(e->peers, id);
}

const char *engine_tls_refusal(const struct engine *e, node_id id)
{
        return peers_succession_problem(e->peers, id);
}

static void take_revocations(struct engine *e)
{
        const struct store_node *list;

        if (store_get(node_store(e->node), ENGINE_REVOKED_DIRECTORY, &list) != STORE_OK)
                return;
        for (const struct store_node *n = store_node_first(list); n; n = store_node_next(n))
                tls_revoke(e->tls, strrchr(store_node_view(n).path, '/') + 1);
}

/* Once a day. */
static void warn_of_expiry(struct engine *e)
{
        const struct tls_status *s = tls_status(e->tls);
        const char *self = e->conf->node.name;

        if (!s->expiry[0])
                e->expiry_warning_due = INSTANT_NEVER;
        if (!s->expiry[0] || !instant_reached(e->expiry_warning_due, clock_now()))
                return;
        e->expiry_warning_due = instant_after(clock_now(), TLS_DAY_SEC * USEC_PER_SEC);
        (void)log_warning(0, "TLS: %s", s->expiry);
        handlers_failover(e->handlers, "certificate-expiring",
                          json_pack("{s:s, s:s, s:s, s:s, s:I}", "cluster", e->conf->cluster.name,
                                    "self", self, "node", self, "reason", s->expiry, "expires",
                                    (json_int_t)s->dates.warning_about));
}

void engine_tls_refresh(struct engine *e)
{
        if (tls_is_ready(e->tls))
                take_revocations(e);
        tls_refresh(e->tls);
        peers_review(e->peers);
        warn_of_expiry(e);
}
