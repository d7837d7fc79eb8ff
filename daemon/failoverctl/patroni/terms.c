/* The terms: what the configurations of all nodes have in common. */
#include <ctype.h>
#include <ifaddrs.h>
#include <openssl/evp.h>

#include "daemon/failoverctl/patroni/internal.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/clock.h"

enum { LAG_USUAL = 1024 * 1024 }; /* Patroni's maximum_lag_on_failover */

static const char *service_name(struct handover *h)
{
        char name[NAME_SIZE];

        words_print(name, sizeof(name), "%s", handover_text(h, value_at(h->local, "scope")));
        for (char *c = name; *c; c++)
                if (!isalnum((unsigned char)*c) && !strchr("._-", *c))
                        *c = '-';
        return host_print(h->host, "%s", name + strspn(name, "._-"));
}

static bool is_host(const char *text)
{
        struct address address;

        return address_parse(text, &address) == 0 || host_name_is_valid(text);
}

static void add_member(struct handover *h, const struct config_member *member)
{
        struct config_member *m = HOST_COPY(h->host, struct config_member, member);

        LL_APPEND(h->terms.members, m);
}

static enum ctl_exit add_witness(struct handover *h)
{
        const char *option = h->c->options.witnesses.list[0], *address = strchr(option, '=');
        const char *name = host_print(h->host, "%.*s", (int)strcspn(option, "="), option);

        if (!address || !name_is_valid(name) || !is_host(address + 1))
                return ctl_fail(h->c, CTL_USAGE,
                                "--witness takes NAME=ADDRESS, as in witness=10.0.0.3");
        add_member(h, &(struct config_member){
                              .name = name, .address = address + 1, .witness = true });
        return CTL_YES;
}

/* keepalived's addresses often have no prefix, but failoverd wants that of their network. */
static int prefix_of(const struct moved_address *vip)
{
        int prefix = (int)vip->prefix;
        struct ifaddrs *list;
        struct address address;

        if ((prefix > 0 && prefix < 32) || address_parse(vip->address, &address) < 0 ||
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

/*
 * A user of etcd may be confined to names that begin with its cluster's. Each handover has its own prefix, because the
 * log of an earlier one belongs to members that no longer exist.
 */
static const char *etcd_prefix(struct handover *h)
{
        const char *space = text_at(h->local, "namespace");
        size_t n;

        space = space[0] ? space + strspn(space, "/") : "service";
        for (n = strlen(space); n > 0 && space[n - 1] == '/';)
                n--;
        return host_print(h->host, "/%.*s%s%s.failoverd-%llx/", (int)n, space, n > 0 ? "/" : "",
                          handover_text(h, value_at(h->local, "scope")),
                          (unsigned long long)(clock_wall() / USEC_PER_SEC));
}

static void put_replication(struct handover *h)
{
        const json_t *config = h->config;
        bool is_quorum = strcasecmp(text_at(config, "synchronous_mode"), "quorum") == 0;
        bool is_sync = is_quorum || document_is_on(value_at(config, "synchronous_mode"));
        bool is_strict = document_is_on(value_at(config, "synchronous_mode_strict"));
        int64_t count = document_number(value_at(config, "synchronous_node_count"), 1);
        int64_t lag = document_number(value_at(config, "maximum_lag_on_failover"), LAG_USUAL);
        int64_t n_standbys = (int64_t)handover_count_members(h) - 1;

        /* Patroni, too, waits for no more standbys than it has. */
        count = count > n_standbys ? n_standbys : count;
        /* Its strict mode promises one standby, and ours would block commits for lack of a second. */
        count = is_strict ? 1 : count;
        h->terms.replication = !is_sync ? "async" : is_strict ? "strict" : "sync";
        h->terms.any = is_quorum;
        h->terms.count = count < 1 ? 1 : count;
        h->terms.max_loss = lag < 0 ? 0 : lag;
}

enum ctl_exit terms_make(struct handover *h)
{
        const struct ctl_options *o = &h->c->options;

        h->terms.service = service_name(h);
        h->terms.port = h->server.db.port;
        h->terms.data_dir = h->server.db.data_dir;
        for (const struct moved_address *vip = h->mover.vips; vip; vip = vip->next)
                vip_managers_append(
                        h, &h->terms.vips,
                        (struct moved_address){ NULL, vip->address, "", "", prefix_of(vip) });
        for (const struct patroni_member *m = h->members; m; m = m->next)
                add_member(h, &(struct config_member){ .name = m->name, .address = m->host });
        put_replication(h);
        if (o->witnesses.n > 0)
                CTL_TRY(add_witness(h));
        if (o->keep_etcd)
                h->terms.etcd_prefix = etcd_prefix(h);
        if (handover_count_members(h) + (o->witnesses.n > 0) == 2 && !o->keep_etcd)
                REFUSE(h, "members",
                       "two nodes cannot decide a failover by themselves; add --witness NAME=ADDRESS for a third machine, or --keep-etcd");
        return CTL_YES;
}

const char *terms_encode(struct handover *h, const char *token)
{
        json_auto_t *terms = fields_write(terms_fields, &h->terms);
        _cleanup_(freep) char *text = json_dumps(terms, JSON_COMPACT);
        _cleanup_(freep) uint8_t *encoded = must_alloc(2, strlen(text) + 2);

        (void)EVP_EncodeBlock(encoded, (const uint8_t *)text, (int)strlen(text)); /* its length */
        return host_print(h->host, "%s,%s", token, (const char *)encoded);
}

/* They end up in a configuration, in paths and in SQL. */
static bool are_valid(const struct terms *terms, const char *name)
{
        struct address address;

        for (const struct config_member *m = terms->members; m; m = m->next)
                if (!name_is_valid(m->name) || !is_host(m->address))
                        return false;
        for (const struct moved_address *vip = terms->vips; vip; vip = vip->next)
                if (address_parse(vip->address, &address) < 0)
                        return false;
        return name_is_valid(terms->service) && name_is_valid(terms->replication) &&
               config_find_member(terms->members, name);
}

bool terms_decode(struct handover *h, const char *text)
{
        const char *token = host_print(h->host, "%.*s", (int)strcspn(text, ","), text);
        const char *encoded = strchr(text, ',');
        _cleanup_(freep) uint8_t *decoded = must_alloc(1, strlen(text) + 1);
        struct tls_invitation invitation;

        if (!encoded || !setup_token_parse(token, &invitation) ||
            EVP_DecodeBlock(decoded, (const uint8_t *)encoded + 1, (int)strlen(encoded + 1)) < 0)
                return false;
        fields_read(h->host, terms_fields,
                    host_keep(h->host, json_loads((const char *)decoded, 0, NULL)), &h->terms);
        h->token = token;
        h->name = host_text(h->host, invitation.name);
        return are_valid(&h->terms, h->name);
}

void terms_compare(struct handover *h)
{
        const char *name = handover_text(h, value_at(h->local, "name"));

        if (!streq(h->name, name) || !streq(h->terms.service, service_name(h)))
                REFUSE(h, "--join", "this line is for %s of %s, but this node is %s of %s", h->name,
                       h->terms.service, name, service_name(h));
        for (const struct patroni_member *m = h->members; m; m = m->next)
                if (!config_find_member(h->terms.members, m->name))
                        REFUSE(h, m->name, "it was no member when the leader began");
        for (const struct moved_address *vip = h->mover.vips; vip; vip = vip->next)
                if (!vip_managers_find(h->terms.vips, vip->address))
                        REFUSE(h, h->mover.kind,
                               "it moves %s here, but not on the leader; configure it alike on all nodes",
                               vip->address);
        for (const struct moved_address *vip = h->terms.vips; vip; vip = vip->next)
                if (!vip_managers_find(h->mover.vips, vip->address))
                        RISK(h, vip->address,
                             "it is taken over on the leader, but no program here is known to move it; stop any that does");
}
