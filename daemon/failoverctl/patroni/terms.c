/* The terms: what the configurations of all nodes have in common. */
#include <ctype.h>
#include <ifaddrs.h>
#include <openssl/evp.h>
#include <string.h>

#include "daemon/failoverctl/patroni/internal.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/clock.h"

enum { LAG_USUAL = 1024 * 1024 }; /* Patroni's maximum_lag_on_failover */

static const char *service_name(struct handover *h)
{
        char name[NAME_SIZE];

        words_print(name, sizeof(name), "%s", handover_text(h, value_at(h->facts, "local.scope")));
        for (char *c = name; *c; c++)
                if (!isalnum((unsigned char)*c) && !strchr("._-", *c))
                        *c = '-';
        return handover_print(h, "%s", name + strspn(name, "._-"));
}

static bool is_host(const char *text)
{
        struct address address;

        return address_parse(text, &address) == 0 || host_name_is_valid(text);
}

static enum ctl_exit add_witness(struct handover *h, json_t *members)
{
        const char *option = h->c->options.witnesses.list[0], *address = strchr(option, '=');
        const char *name = handover_print(h, "%.*s", (int)strcspn(option, "="), option);

        if (!address || !name_is_valid(name) || !is_host(address + 1))
                return ctl_fail(h->c, CTL_USAGE,
                                "--witness takes NAME=ADDRESS, as in witness=10.0.0.3");
        json_array_append_new(members, json_pack("{s:s, s:s, s:b}", "name", name, "host",
                                                 address + 1, "witness", true));
        return CTL_YES;
}

/* keepalived's addresses often have no prefix, but failoverd wants that of their network. */
static int prefix_of(const json_t *vip)
{
        int prefix = (int)integer_at(vip, "prefix");
        struct ifaddrs *list;
        struct address address;

        if ((prefix > 0 && prefix < 32) || address_parse(text_at(vip, "address"), &address) < 0 ||
            getifaddrs(&list) < 0)
                return prefix;
        prefix = 32;
        for (const struct ifaddrs *i = list; i; i = i->ifa_next) {
                uint32_t own, mask;

                if (!i->ifa_addr || i->ifa_addr->sa_family != AF_INET || !i->ifa_netmask)
                        continue;
                own = ((const struct sockaddr_in *)(void *)i->ifa_addr)->sin_addr.s_addr;
                mask = ((const struct sockaddr_in *)(void *)i->ifa_netmask)->sin_addr.s_addr;
                if (own != address.v4.s_addr && ((own ^ address.v4.s_addr) & mask) == 0)
                        prefix = __builtin_popcount(mask);
        }
        freeifaddrs(list);
        return prefix;
}

static json_t *list_vips(struct handover *h)
{
        json_t *list = json_array();
        const json_t *vip;
        size_t i;

        json_array_foreach(value_at(h->facts, "mover.vips"), i, vip)
                json_array_append_new(list,
                                      json_pack("{s:s, s:i}", "address", text_at(vip, "address"),
                                                "prefix", prefix_of(vip)));
        return list;
}

/*
 * A user of etcd may be confined to names that begin with its cluster's. Each handover has its own prefix, because the
 * log of an earlier one belongs to members that no longer exist.
 */
static json_t *etcd_prefix(struct handover *h)
{
        const char *space = handover_fact(h, "local.namespace");
        size_t n;

        space = space[0] ? space + strspn(space, "/") : "service";
        for (n = strlen(space); n > 0 && space[n - 1] == '/';)
                n--;
        return json_sprintf("/%.*s%s%s.failoverd-%llx/", (int)n, space, n > 0 ? "/" : "",
                            handover_text(h, value_at(h->facts, "local.scope")),
                            (unsigned long long)(clock_wall() / USEC_PER_SEC));
}

static void put_replication(struct handover *h, json_t *terms)
{
        const json_t *config = value_at(h->facts, "config");
        bool is_quorum = strcasecmp(text_at(config, "synchronous_mode"), "quorum") == 0;
        bool is_sync = is_quorum || document_is_on(value_at(config, "synchronous_mode"));
        bool is_strict = document_is_on(value_at(config, "synchronous_mode_strict"));
        int64_t count = document_number(value_at(config, "synchronous_node_count"), 1);
        int64_t lag = document_number(value_at(config, "maximum_lag_on_failover"), LAG_USUAL);
        int64_t n_standbys = (int64_t)json_array_size(value_at(h->facts, "cluster.members")) - 1;

        /* Patroni, too, waits for no more standbys than it has. */
        count = count > n_standbys ? n_standbys : count;
        json_object_update_new(terms, json_pack("{s:s, s:b, s:I, s:I}", "replication",
                                                !is_sync    ? "async"
                                                : is_strict ? "strict"
                                                            : "sync",
                                                "any", is_quorum, "count",
                                                (json_int_t)(count < 1 ? 1 : count), "max_loss",
                                                (json_int_t)(lag < 0 ? 0 : lag)));
}

enum ctl_exit terms_make(struct handover *h)
{
        const struct ctl_options *o = &h->c->options;
        json_t *terms = json_pack("{s:s, s:[], s:o, s:O, s:s}", "service", service_name(h),
                                  "members", "vips", list_vips(h), "port",
                                  value_at(h->facts, "server.port"), "data_dir",
                                  handover_fact(h, "server.data_dir"));
        json_t *members = value_at(terms, "members");
        const json_t *member;
        size_t i;

        handover_set(h, "terms", terms);
        json_array_foreach(value_at(h->facts, "cluster.members"), i, member)
                json_array_append_new(members,
                                      json_pack("{s:s, s:s}", "name", text_at(member, "name"),
                                                "host", text_at(member, "host")));
        put_replication(h, terms);
        if (o->witnesses.n > 0)
                SETUP_TRY(add_witness(h, members));
        if (o->keep_etcd)
                json_object_set_new(terms, "etcd_prefix", etcd_prefix(h));
        if (json_array_size(members) == 2 && !o->keep_etcd)
                REFUSE(h, "members",
                       "two nodes cannot decide a failover by themselves; add --witness NAME=ADDRESS for a third machine, or --keep-etcd");
        return CTL_YES;
}

const char *terms_encode(struct handover *h, const char *token)
{
        _cleanup_(freep) char *text = json_dumps(value_at(h->facts, "terms"), JSON_COMPACT);
        _cleanup_(freep) uint8_t *encoded = must_alloc(2, strlen(text) + 2);

        (void)EVP_EncodeBlock(encoded, (const uint8_t *)text, (int)strlen(text)); /* its length */
        return handover_print(h, "%s,%s", token, (const char *)encoded);
}

/* They end up in a configuration, in paths and in SQL. */
static bool are_valid(const json_t *terms, const char *name)
{
        const json_t *item;
        struct address address;
        size_t i;

        json_array_foreach(value_at(terms, "members"), i, item)
                if (!name_is_valid(text_at(item, "name")) || !is_host(text_at(item, "host")))
                        return false;
        json_array_foreach(value_at(terms, "vips"), i, item)
                if (address_parse(text_at(item, "address"), &address) < 0)
                        return false;
        return name_is_valid(text_at(terms, "service")) &&
               name_is_valid(text_at(terms, "replication")) &&
               find_by(value_at(terms, "members"), "name", name);
}

bool terms_decode(struct handover *h, const char *text)
{
        const char *token = handover_print(h, "%.*s", (int)strcspn(text, ","), text);
        const char *encoded = strchr(text, ',');
        _cleanup_(freep) uint8_t *decoded = must_alloc(1, strlen(text) + 1);
        struct tls_invitation invitation;

        if (!encoded || !setup_token_parse(token, &invitation) ||
            EVP_DecodeBlock(decoded, (const uint8_t *)encoded + 1, (int)strlen(encoded + 1)) < 0)
                return false;
        handover_set(h, "terms", json_loads((const char *)decoded, 0, NULL));
        handover_set(h, "token", json_string(token));
        handover_set(h, "name", json_string(invitation.name));
        return are_valid(value_at(h->facts, "terms"), invitation.name);
}

void terms_compare(struct handover *h)
{
        const json_t *ours = value_at(h->facts, "mover.vips"),
                     *theirs = value_at(h->facts, "terms.vips");
        const char *name = handover_text(h, value_at(h->facts, "local.name"));
        const json_t *item;
        size_t i;

        if (!is_at(h->facts, "name", name) || !is_at(h->facts, "terms.service", service_name(h)))
                REFUSE(h, "--join", "this line is for %s of %s, but this node is %s of %s",
                       handover_fact(h, "name"), handover_fact(h, "terms.service"), name,
                       service_name(h));
        json_array_foreach(value_at(h->facts, "cluster.members"), i, item)
                if (!find_by(value_at(h->facts, "terms.members"), "name", text_at(item, "name")))
                        REFUSE(h, text_at(item, "name"), "it was no member when the leader began");
        json_array_foreach(ours, i, item)
                if (!find_by(theirs, "address", text_at(item, "address")))
                        REFUSE(h, handover_fact(h, "mover.kind"),
                               "it moves %s here, but not on the leader; configure it alike on all nodes",
                               text_at(item, "address"));
        json_array_foreach(theirs, i, item)
                if (!find_by(ours, "address", text_at(item, "address")))
                        RISK(h, text_at(item, "address"),
                             "it is taken over on the leader, but no program here is known to move it; stop any that does");
}
