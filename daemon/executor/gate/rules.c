/* The ports and addresses in the gate of a service. */
#include <assert.h>
#include <stdio.h>

#include "daemon/base/journal.h"
#include "daemon/executor/agent/agent-hello.h"
#include "daemon/executor/gate/gate.h"
#include "daemon/executor/internal.h"

/* So no list overflows below. */
static_assert(GATE_LISTENERS_MAX + 1 <= GATE_PORTS_MAX, "the listeners and the configured port");
static_assert(MEMBERS_MAX + 2 <= GATE_ADDRESSES_MAX, "the members and loopback");
static_assert((int)CONF_VIPS_MAX <= GATE_ADDRESSES_MAX, "the virtual IPs");
static_assert(GATE_PREFIX_SIZE + NAME_SIZE <= GATE_NAME_SIZE, "the name");

void gate_rules_take_listeners(struct service *s, const json_t *list)
{
        struct service_gate *g = &s->gate;
        size_t n = 0;

        for (size_t i = 0; i < json_array_size(list) && n < GATE_LISTENERS_MAX; i++) {
                const char *text = json_string_value(json_array_get(list, i));
                struct endpoint e;

                if (text && endpoint_parse(text, 0, &e) == 0 && e.port != 0)
                        g->listeners[n++] = e;
        }
        /* The agent reports no more than that, so there may be others. */
        if (n == GATE_LISTENERS_MAX && g->n_listeners < n)
                (void)log_warning(
                        0,
                        "the gate may not guard all ports of %s: it knows only the configured port and the first %zu of the server's listening sockets",
                        s->conf->name, n);
        if (n > 0)
                g->n_listeners = n;
}

json_t *gate_rules_listeners(const struct service *s)
{
        json_t *list = json_array();
        char text[ADDRESS_SIZE];

        for (size_t i = 0; i < s->gate.n_listeners; i++) {
                endpoint_print(&s->gate.listeners[i], text, sizeof(text));
                (void)json_array_append_new(list, json_string(text)); /* the agent says it again */
        }
        return list;
}

/*
 * Another server may use the same port at another address. The rules spare it if the list of
 * listeners is known to be complete.
 */
static void add_server(const struct service_gate *g, uint16_t configured, struct netlink_gate *ret)
{
        bool is_everywhere = g->n_listeners == GATE_LISTENERS_MAX, has_configured = false;

        for (size_t i = 0; i < g->n_listeners; i++) {
                const struct endpoint *e = &g->listeners[i];

                (void)netlink_gate_add_port(ret, e->port);
                (void)gate_addresses_add(&ret->local, &e->address);
                has_configured |= e->port == configured;
                is_everywhere |= address_equal(&e->address,
                                               &(struct address){ .family = e->address.family });
        }
        (void)netlink_gate_add_port(ret, configured);
        if (is_everywhere || !has_configured)
                ret->local.n = 0;
}

/*
 * The other members replicate. Our own agents use a Unix socket, but another agent may need TCP to
 * shut its server down.
 */
static void add_peers(const struct agent *a, struct netlink_gate *ret)
{
        const struct conf *conf = a->holding.service->executor->conf;
        bool is_ours = conf_database_is_ours(a->conf);
        struct hello_member members[MEMBERS_MAX];
        size_t n = agent_hello_members(a, members);

        for (size_t i = 0; i < n; i++)
                if (!is_ours || conf_member_id(conf, members[i].name) != conf->self)
                        (void)gate_addresses_add(&ret->peers, members[i].address);
        if (is_ours)
                return;
        (void)gate_addresses_add(
                &ret->peers,
                &(struct address){ .family = AF_INET, .v4 = { htonl(INADDR_LOOPBACK) } });
        (void)gate_addresses_add(&ret->peers,
                                 &(struct address){ .family = AF_INET6, .v6 = in6addr_loopback });
}

bool gate_rules_make(const struct service *s, struct netlink_gate *ret)
{
        const struct conf_database *database = s->conf->database;
        bool guards_server = s->gate.is_held ? s->gate.guards_server : s->gate.has_diverged;

        *ret = (struct netlink_gate){ .keeps_connections = s->gate.keeps_connections };
        (void)snprintf(ret->name, sizeof(ret->name), "%s%s", s->executor->gates.prefix,
                       s->conf->name);
        /* A foreign address may be the machine's own, by which the administrator logs in. */
        for (size_t i = 0; s->gate.is_held && i < s->conf->n_vips; i++)
                if (!addresses_is_foreign(s, &s->conf->vips[i]->address))
                        (void)gate_addresses_add(&ret->vips, &s->conf->vips[i]->address);
        if (guards_server && database && database->port != 0) {
                add_server(&s->gate, database->port, ret);
                if (!s->gate.stops_members)
                        add_peers(service_database(s), ret);
        }
        return ret->vips.n > 0 || ret->n_ports > 0;
}
