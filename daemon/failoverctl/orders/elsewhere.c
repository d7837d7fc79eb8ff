/*
 * Whoever makes the first master on the wrong machine has the right database closed: it accepts writes without the
 * lease then. New databases differ by little, and one that has been in use has written more.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/failoverctl/orders/orders.h"

#define MORE (UINT64_C(4) << 20) /* bytes of WAL, */
#define TRANSACTION 4096 /* of which one has about so many */

static uint64_t written_by(const json_t *node)
{
        unsigned high = 0, low = 0;

        if (has_value(node, "gtid"))
                return strtoull(text_at(node, "lsn"), NULL, 10) * TRANSACTION;
        if (!is_at(node, "database", "absent"))
                /* unknown is nothing */
                (void)sscanf(text_at(node, "lsn"), "%X/%X", &high, &low);
        return (uint64_t)high << 32 | low;
}

/* The node whose database has written most of all, if that is clearly more than ours has. */
static const json_t *find_other(const json_t *service, const char *here)
{
        const json_t *node, *most = NULL;
        uint64_t ours = 0;
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node) {
                if (is_at(node, "node", here))
                        ours = written_by(node);
                else if (!most || written_by(node) > written_by(most))
                        most = node;
        }
        return most && written_by(most) > ours + MORE ? most : NULL;
}

void elsewhere_find_risk(struct plan *p, const json_t *service, const char *here)
{
        bool is_first = is_at(service, "lease", "unused");
        const json_t *other = find_other(service, here);

        /* Outside a pause the member refuses to replace a database. */
        if (is_first ? !other : !bool_at(service, "paused"))
                return;
        if (is_first)
                plan_risk(
                        p,
                        "the database on %s has seen more writes than the one here, and would be shut down. "
                        "To keep it, run this command there instead",
                        text_at(other, "node"));
        else if (p->c->options.standby)
                plan_risk(
                        p,
                        "this cluster would follow its upstream, and lose all transactions that the upstream lacks");
        else
                plan_risk(
                        p,
                        "this node's database would replace the service's database. Any data that it lacks would be lost");
}
