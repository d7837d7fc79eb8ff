/* Tickles the clients that the engine names, from a virtual IP that this node serves. */
#include <errno.h>

#include "daemon/base/client-list.h"
#include "daemon/base/message-bytes.h"
#include "daemon/executor/address/address-slot.h"
#include "netlink/firewall.h"
#include "system/io.h"

static const struct address_slot *served_slot(const struct service *s, const struct address *vip)
{
        if (!s->addresses.wanted || !grip_allows(s, s->hold.epoch, 0))
                return NULL;
        for (size_t i = 0; i < s->addresses.n; i++)
                if (s->addresses.list[i]->is_here &&
                    address_equal(&s->addresses.list[i]->vip.address, vip))
                        return s->addresses.list[i];
        return NULL;
}

/*
 * A client on this machine keeps its old route to an IPv6 address that has come here, so its answer
 * to a tickle would go to the previous master.
 */
static void reset_if_local(const struct service *s, const struct client_entry *entry)
{
        struct netlink_filter *filter = s->executor->gates.filter;

        if (filter && entry->vip.address.family == AF_INET6)
                (void)netlink_reset_connection(filter, &entry->client,
                                               &entry->vip); /* or it waits */
}

/*
 * Returns the last error. The sockets are new for each message: packets for a client that has gone
 * wait for its hardware address, and would fill the buffer of a lasting socket.
 */
static int tickle_all(const struct service *s, struct reader list, bool has_syn)
{
        _cleanup_(closep) int v4 = tickle_open(AF_INET);
        _cleanup_(closep) int v6 = tickle_open(AF_INET6);
        struct netlink_filter *filter = s->executor->gates.filter;
        bool needs_admission = filter && netlink_has_firewall(filter);
        struct client_entry entry;
        int result = 0;

        while (client_list_next(&list, &entry)) {
                const struct address_slot *a = served_slot(s, &entry.vip.address);
                struct tickle t = { .from = entry.vip, .to = entry.client, .has_syn = has_syn };
                int fd = entry.vip.address.family == AF_INET ? v4 : v6, r;

                if (!a)
                        continue;
                if (has_syn)
                        reset_if_local(s, &entry);
                /* A kernel that refuses is slow to do so. Many firewalls pass the tickle anyway. */
                needs_admission = needs_admission && netlink_admit_tickle(filter, &t) == 0;
                t.ifindex = a->ifindex;
                r = fd < 0 ? fd : tickle_send(fd, &t);
                if (r < 0)
                        result = r;
        }
        return result;
}

void addresses_tickle(struct service *s, const json_t *message)
{
        _cleanup_(buffer_done) struct buffer list = { 0 };
        int r = -EBADMSG;

        if (message_get_bytes(message, "clients", &list))
                r = tickle_all(s, reader_of(list.bytes, list.n), message_is_true(message, "syn"));
        executor_tell_engine(s->executor, json_pack("{s:s, s:s, s:i}", "type", "tickled", "service",
                                                    s->conf->name, "errno", -r));
}
