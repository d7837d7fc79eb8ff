/* The cluster: members that can be told apart, voters that can decide, and a heartbeat that is quick enough. */
#include <strings.h>

#include "conf/checks/check.h"
#include "conf/values.h"

struct ports {
        uint16_t list[3];
};

static struct ports ports_of(const struct conf_member *m)
{
        return (struct ports){ { m->api_port, m->raft_port, m->gossip_port } };
}

static int check_ports(const struct loading *l, const struct conf_member *a,
                       const struct conf_member *b)
{
        struct ports of_a = ports_of(a), of_b = ports_of(b);
        char address[ADDRESS_SIZE];
        uint16_t shared = 0;

        if (!address_equal(&a->address, &b->address) ||
            (a->address.family == AF_UNSPEC && strcasecmp(a->host_name, b->host_name) != 0))
                return 0;
        for (size_t i = 0; i < 9 && shared == 0; i++) {
                if (of_a.list[i / 3] == of_b.list[i % 3])
                        shared = of_a.list[i / 3];
        }
        if (shared == 0)
                return 0;
        address_print(&b->address, address, sizeof(address));
        return REFUSE(l, b, "address",
                      "address: member \"%s\" and member \"%s\" have the same address %s and port "
                      "%u; write another address, or another port",
                      a->name, b->name, address[0] ? address : b->host_name, shared);
}

static int check_own_ports(const struct loading *l, const struct conf_member *m)
{
        if (m->api_port == m->raft_port)
                return REFUSE(
                        l, m, "raft_port",
                        "raft_port: member \"%s\" already uses port %u for the API; write two different ports",
                        m->name, m->api_port);
        if (m->gossip_port == m->api_port || m->gossip_port == m->raft_port)
                return REFUSE(
                        l, m, "gossip_port",
                        "gossip_port: member \"%s\" already uses port %u for %s; write another port",
                        m->name, m->gossip_port,
                        m->gossip_port == m->api_port ? "the API" : "the other members");
        return 0;
}

int check_member(const struct loading *l, const void *block)
{
        const struct conf_cluster *cluster = &l->conf->cluster;
        const struct conf_member *m = block;
        int r;

        r = check_member_address(l, m);
        if (r == 0)
                r = check_own_ports(l, m);
        for (size_t i = 0; r == 0 && cluster->members[i] != m; i++)
                r = check_ports(l, cluster->members[i], m);
        return r;
}

static size_t count_role(const struct conf_cluster *cluster, enum conf_role role)
{
        size_t n = 0;

        for (size_t i = 0; i < cluster->n_members; i++)
                n += cluster->members[i]->role == role;
        return n;
}

static int check_pair(const struct loading *l)
{
        for (size_t i = 0; i < l->conf->n_services; i++) {
                const struct conf_service *s = l->conf->services[i];

                if (s->mode == CONF_AUTOMATIC)
                        return REFUSE(
                                l, s, "mode",
                                "service \"%s\": two members cannot decide a failover, "
                                "because the quorum is lost when either fails; add a third "
                                "member with role = witness, use an external etcd, or write mode = manual",
                                s->name);
        }
        return 0;
}

static int check_voters(const struct loading *l)
{
        const struct conf_cluster *cluster = &l->conf->cluster;
        size_t n = cluster->n_members - count_role(cluster, CONF_OBSERVER);
        int r = 0;

        if (n == 2 && count_role(cluster, CONF_WITNESS) == 0)
                r = check_pair(l);
        if (n == 1)
                WARN(l, cluster, NULL,
                     "cluster \"%s\" has only one voter: no other member can take over",
                     cluster->name);
        if (n % 2 == 0)
                WARN(l, cluster, NULL,
                     "cluster \"%s\" has %zu voters and tolerates the loss of %zu, no more than "
                     "with %zu voters; use an odd number",
                     cluster->name, n, (n - 1) / 2, n - 1);
        return r;
}

static int check_heartbeat(const struct loading *l)
{
        const struct conf_cluster *cluster = &l->conf->cluster;

        if (cluster->heartbeat <= cluster->election_timeout / 3)
                return 0;
        return REFUSE(l, cluster, "heartbeat",
                      "heartbeat: %s is more than a third of election_timeout = %s; write at most "
                      "%s, or raise election_timeout to at least %s",
                      duration(cluster->heartbeat).s, duration(cluster->election_timeout).s,
                      duration(cluster->election_timeout / 3).s,
                      duration(cluster->heartbeat * 3).s);
}

int check_cluster(const struct loading *l, const void *block)
{
        int r = conf_uses_etcd(l->conf) ? 0 : check_voters(l);

        (void)block; /* there is one */
        return r < 0 ? r : check_heartbeat(l);
}
