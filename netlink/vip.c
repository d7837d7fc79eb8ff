/* Service addresses: set with a lifetime, renewed, removed, read back, listed. */
#include <errno.h>
#include <linux/if_addr.h>
#include <linux/rtnetlink.h>
#include <string.h>

#include "election/base/compat.h"
#include "election/base/try.h"
#include "netlink/internal.h"

enum {
        COPIES_MAX = 32, /* of one address on a host: by interfaces and prefixes */
};

/* All copies of one service address on this host. */
struct copies {
        size_t n;
        struct {
                enum vip_match match;
                struct host_address have;
        } of[COPIES_MAX];
};

static int find_copies(struct netlink *nl, const struct vip *vip, unsigned ifindex,
                       struct copies *ret)
{
        const struct host_address *have;
        size_t n;
        int r = vip->address.family == AF_INET6 ? netlink_host_ask(nl, &vip->address) : 0;

        ret->n = 0;
        if (r == 0)
                r = netlink_host_addresses(nl, &have, &n);
        for (size_t i = 0; r == 0 && i < n; i++) {
                enum vip_match match = vip_match(vip, ifindex, &have[i], nl->kernel_keeps_tags);

                if (match == VIP_OTHER)
                        continue;
                if (ret->n == COPIES_MAX)
                        return -E2BIG;
                ret->of[ret->n].match = match;
                ret->of[ret->n].have = have[i];
                ret->n++;
        }
        return r;
}

static struct vip_state summarise(const struct copies *copies)
{
        struct vip_state state = { 0 };

        for (size_t i = 0; i < copies->n; i++) {
                switch (copies->of[i].match) {
                case VIP_HELD:
                        state.present = true;
                        state.found = copies->of[i].have;
                        break;
                case VIP_STRAY:
                        state.stray = true;
                        break;
                case VIP_FOREIGN:
                        state.foreign = true;
                        break;
                case VIP_OTHER:
                        break;
                }
        }
        return state;
}

/* Whether @vip can be meant. The kernel answers nonsense in ways of its own. */
static int vip_check(const struct vip *vip)
{
        if (vip->address.family != AF_INET && vip->address.family != AF_INET6)
                return -EINVAL;
        if (vip->prefix_len == 0 || vip->prefix_len > vip_prefix_len_host(vip))
                return -EINVAL;
        if (!memchr(vip->interface, '\0', sizeof(vip->interface)))
                return -EINVAL;
        if (!memchr(vip->label, '\0', sizeof(vip->label)))
                return -EINVAL;
        return 0;
}

/* The index of the interface of @vip, or 0 if there is none. */
static int find_place(struct netlink *nl, const struct vip *vip, unsigned *ret)
{
        int r = 0;

        *ret = 0;
        if (vip->interface[0] != '\0')
                r = netlink_link_index(nl, vip->interface, ret);
        return r == -ENODEV ? 0 : r;
}

int netlink_vip_get(struct netlink *nl, const struct vip *vip, struct vip_state *ret)
{
        struct copies copies;
        unsigned ifindex;
        int r;

        r = vip_check(vip);
        if (r == 0)
                r = find_place(nl, vip, &ifindex);
        if (r < 0)
                return r;
        r = find_copies(nl, vip, ifindex, &copies);
        if (r < 0)
                return r;
        *ret = summarise(&copies);
        return 0;
}

bool netlink_vip_is(const struct netlink *nl, const struct vip *vip, unsigned ifindex,
                    const struct host_address *have)
{
        return vip_match(vip, ifindex, have, nl->kernel_keeps_tags) == VIP_HELD;
}

/* An older kernel with a backport shows itself by the tags on its own IPv6 addresses. */
bool netlink_keeps_tags(struct netlink *nl)
{
        const struct host_address *have;
        size_t n;

        if (!nl->kernel_keeps_tags && netlink_host_addresses(nl, &have, &n) == 0)
                for (size_t i = 0; i < n; i++)
                        if (have[i].tag != 0)
                                return true;
        return nl->kernel_keeps_tags;
}

/* Changing. */

/* The part that adding and deleting have in common: which address, where. */
static void put_place(struct netlink_message *m, const struct address *address, const struct address *peer,
                      unsigned prefix_len, unsigned ifindex)
{
        struct ifaddrmsg *info = netlink_message_put_body(m, sizeof(*info));

        info->ifa_family = (uint8_t)address->family;
        info->ifa_prefixlen = (uint8_t)prefix_len;
        info->ifa_index = ifindex;
        netlink_message_put(m, IFA_LOCAL, &address->v4, address_size(address));
        netlink_message_put(m, IFA_ADDRESS, &peer->v4, address_size(peer));
}

static void put_lifetime(struct netlink_message *m, const struct vip *vip, uint32_t valid_sec)
{
        /*
         * Unless its preferred lifetime is zero, the newest IPv6 address becomes the source of
         * this node's own connections, whatever its prefix. IPv4 never chooses a /32.
         */
        struct ifa_cacheinfo times = {
                .ifa_valid = valid_sec,
                .ifa_prefered = vip->address.family == AF_INET6 ? 0 : valid_sec,
        };

        netlink_message_put(m, IFA_CACHEINFO, &times, sizeof(times));
}

/* What only IPv4 has: label and broadcast address. */
static void put_ipv4(struct netlink_message *m, const struct vip *vip)
{
        if (vip->label[0] != '\0')
                netlink_message_put_string(m, IFA_LABEL, vip->label);
        if (vip->prefix_len < 31) {
                uint32_t host_bits = UINT32_MAX >> vip->prefix_len;
                uint32_t broadcast = vip->address.v4.s_addr | htonl(host_bits);

                netlink_message_put(m, IFA_BROADCAST, &broadcast, sizeof(broadcast));
        }
}

static int add_or_renew(struct netlink *nl, const struct vip *vip, unsigned ifindex,
                        uint32_t valid_sec)
{
        uint32_t flags = IFA_F_NOPREFIXROUTE;
        struct netlink_message m;

        netlink_message_init(&m, RTM_NEWADDR, NLM_F_CREATE | NLM_F_REPLACE);
        put_place(&m, &vip->address, &vip->address, vip->prefix_len, ifindex);
        if (vip->address.family == AF_INET6)
                flags |= IFA_F_NODAD;
        else
                put_ipv4(&m, vip);
        netlink_message_put_u32(&m, IFA_FLAGS, flags);
        put_lifetime(&m, vip, valid_sec);
        netlink_message_put_u8(&m, COMPAT_IFA_PROTO, VIP_TAG);
        return netlink_request(nl, &m, NULL, NULL);
}

/* Deletes exactly @have: without prefix and peer the kernel takes the first that has the address. */
static int delete_exactly(struct netlink *nl, const struct host_address *have)
{
        struct netlink_message m;
        int r;

        netlink_message_init(&m, RTM_DELADDR, 0);
        put_place(&m, &have->address, &have->peer, have->prefix_len, have->ifindex);
        r = netlink_request(nl, &m, NULL, NULL);
        return r == -EADDRNOTAVAIL || r == -ENODEV ? 0 : r;
}

/*
 * Earlier versions have used the prefix of the network. The host's own address is a secondary of ours where it came
 * later, and would go with it.
 */
static int delete_alone(struct netlink *nl, const struct host_address *have)
{
        bool has_secondaries = have->address.family == AF_INET && have->prefix_len < 32 &&
                               !(have->flags & IFA_F_SECONDARY);
        struct link_state link;
        int r;

        if (!has_secondaries || netlink_link_get_by_index(nl, have->ifindex, &link) < 0 ||
            link.promotes_secondaries)
                return delete_exactly(nl, have);
        r = netlink_link_promote_secondaries(nl, have->ifindex, true);
        if (r < 0)
                return r;
        r = delete_exactly(nl, have);
        (void)netlink_link_promote_secondaries(nl, have->ifindex,
                                               false); /* as it was; no harm if it stays */
        return r;
}

int netlink_vip_set(struct netlink *nl, const struct vip *vip, uint32_t valid_sec)
{
        struct copies copies;
        struct vip_state state;
        unsigned ifindex;
        int r;

        r = vip_check(vip);
        if (r < 0)
                return r;
        if (valid_sec == 0)
                return -EINVAL;
        r = netlink_link_index(nl, vip->interface, &ifindex);
        if (r < 0)
                return r;
        r = find_copies(nl, vip, ifindex, &copies);
        if (r < 0)
                return r;

        /*
         * Replacing would make a foreign address ours, lifetime and all. One that somebody has
         * put beside ours does no harm here, so that a renewal goes on.
         */
        state = summarise(&copies);
        if (!state.present && (state.stray || state.foreign))
                return -EEXIST;
        return add_or_renew(nl, vip, ifindex, valid_sec);
}

int netlink_vip_renew(struct netlink *nl, const struct vip *vip, unsigned ifindex, uint32_t valid_sec)
{
        int r = vip_check(vip);

        if (r == 0 && (valid_sec == 0 || ifindex == 0))
                r = -EINVAL;
        return r < 0 ? r : add_or_renew(nl, vip, ifindex, valid_sec);
}

static int remove_copies(struct netlink *nl, const struct vip *vip, bool with_foreign)
{
        struct copies copies;
        unsigned ifindex;
        int r, result = 0;

        r = vip_check(vip);
        if (r == 0)
                r = find_place(nl, vip, &ifindex);
        if (r < 0)
                return r;
        r = find_copies(nl, vip, ifindex, &copies);
        if (r < 0)
                return r;

        for (size_t i = 0; i < copies.n; i++) {
                r = copies.of[i].match == VIP_FOREIGN && !with_foreign ? -EEXIST
                                                                       : delete_alone(nl, &copies.of[i].have);
                /* That one of ours is still there weighs more than one of somebody else. */
                if (r < 0 && (result == 0 || result == -EEXIST))
                        result = r;
        }
        return result;
}

int netlink_vip_remove(struct netlink *nl, const struct vip *vip)
{
        return remove_copies(nl, vip, false);
}

int netlink_vip_remove_all(struct netlink *nl, const struct vip *vip)
{
        return remove_copies(nl, vip, true);
}

/* Older kernels cannot change the tag in place. Connections outlive the moment without the address. */
int netlink_vip_disown(struct netlink *nl, const struct vip *vip, unsigned prefix_len)
{
        struct netlink_message m;
        unsigned ifindex;

        TRY(netlink_link_index(nl, vip->interface, &ifindex));
        netlink_message_init(&m, RTM_NEWADDR, NLM_F_CREATE | NLM_F_REPLACE);
        put_place(&m, &vip->address, &vip->address, prefix_len, ifindex);
        if (vip->address.family == AF_INET6)
                netlink_message_put_u32(&m, IFA_FLAGS, IFA_F_NODAD);
        else
                put_ipv4(&m, vip);
        put_lifetime(&m, vip, VIP_FOREVER);
        TRY(netlink_vip_remove_all(nl, vip));
        return netlink_request(nl, &m, NULL, NULL);
}

/* Whether setting @vip changes @have, and does not add another one beside it. */
static bool is_in_place(const struct vip *vip, unsigned ifindex, const struct host_address *have)
{
        return have->ifindex == ifindex && have->prefix_len == vip->prefix_len &&
               address_equal(&have->peer, &vip->address);
}

int netlink_vip_take(struct netlink *nl, const struct vip *vip, uint32_t valid_sec)
{
        struct copies copies;
        unsigned ifindex;
        int r;

        r = vip_check(vip);
        if (r == 0 && valid_sec == 0)
                r = -EINVAL;
        if (r == 0)
                r = netlink_link_index(nl, vip->interface, &ifindex);
        if (r == 0)
                r = find_copies(nl, vip, ifindex, &copies);
        /* The others first: IPv6 has an address once at an interface, and would keep the other prefix. */
        for (size_t i = 0; r == 0 && i < copies.n; i++)
                if (!is_in_place(vip, ifindex, &copies.of[i].have))
                        r = delete_alone(nl, &copies.of[i].have);
        return r < 0 ? r : add_or_renew(nl, vip, ifindex, valid_sec);
}

/* Listing. */

/* The address with the name of its interface; -ENODEV if that vanishes meanwhile. */
static int name_interface(struct netlink *nl, const struct host_address *have, struct vip *ret)
{
        struct link_state link;
        int r;

        r = netlink_link_get_by_index(nl, have->ifindex, &link);
        if (r < 0)
                return r;
        *ret = (struct vip){ .address = have->address, .prefix_len = have->prefix_len };
        memcpy(ret->interface, link.interface, sizeof(ret->interface));
        return 0;
}

int netlink_vip_list_ours(struct netlink *nl, struct vip **ret, size_t *ret_n)
{
        _cleanup_(freep)
        struct host_address *ours = NULL;
        _cleanup_(freep)
        struct vip *vips = NULL;
        const struct host_address *have;
        size_t n_have, n_ours = 0, n = 0;
        int r;

        r = netlink_host_addresses(nl, &have, &n_have);
        if (r < 0)
                return r;
        ours = calloc(VIPS_OURS_MAX, sizeof(*ours));
        vips = calloc(VIPS_OURS_MAX, sizeof(*vips));
        if (!ours || !vips)
                return -ENOMEM;
        for (size_t i = 0; i < n_have; i++) {
                if (have[i].tag != VIP_TAG)
                        continue;
                if (n_ours == VIPS_OURS_MAX)
                        return -E2BIG;
                ours[n_ours++] = have[i];
        }

        for (size_t i = 0; i < n_ours; i++) {
                r = name_interface(nl, &ours[i], &vips[n]);
                if (r == -ENODEV)
                        continue;
                if (r < 0)
                        return r;
                n++;
        }
        *ret = TAKE_PTR(vips);
        *ret_n = n;
        return 0;
}

/*
 * Whether the network of @have has @address. Kernels before 5.18 keep no tag, and the address itself says nothing about
 * its place.
 */
static bool is_neighbour(const struct host_address *have, const struct address *address)
{
        return have->tag != VIP_TAG && !address_equal(&have->address, address) &&
               address_in_prefix(address, &have->address, have->prefix_len);
}

int netlink_address_is_connected(struct netlink *nl, const char *interface,
                                 const struct address *address, bool *ret)
{
        const struct host_address *have;
        bool is_connected = false;
        unsigned ifindex;
        size_t n;
        int r;

        r = netlink_link_index(nl, interface, &ifindex);
        if (r == 0)
                r = netlink_host_addresses(nl, &have, &n);
        if (r < 0)
                return r;
        for (size_t i = 0; i < n && !is_connected; i++)
                is_connected = have[i].ifindex == ifindex && is_neighbour(&have[i], address);
        *ret = is_connected;
        return 0;
}

int netlink_interface_of(struct netlink *nl, const struct address *address,
                         char ret[static IFNAMSIZ])
{
        const struct host_address *have;
        struct link_state link;
        size_t n, i = 0;
        int r;

        r = netlink_host_addresses(nl, &have, &n);
        if (r < 0)
                return r;
        while (i < n && !address_equal(&have[i].address, address))
                i++;
        if (i == n)
                return -EADDRNOTAVAIL;
        r = netlink_link_get_by_index(nl, have[i].ifindex, &link);
        if (r < 0)
                return r;
        memcpy(ret, link.interface, IFNAMSIZ);
        return 0;
}

int netlink_interface_for(struct netlink *nl, const struct address *address,
                          char ret[static IFNAMSIZ])
{
        const struct host_address *have, *nearest = NULL;
        struct link_state link;
        size_t n;
        int r;

        r = netlink_host_addresses(nl, &have, &n);
        if (r < 0)
                return r;
        for (size_t i = 0; i < n; i++)
                if (is_neighbour(&have[i], address) &&
                    (!nearest || have[i].prefix_len > nearest->prefix_len))
                        nearest = &have[i];
        if (!nearest)
                return -ENETUNREACH;
        r = netlink_link_get_by_index(nl, nearest->ifindex, &link);
        if (r < 0)
                return r;
        memcpy(ret, link.interface, IFNAMSIZ);
        return 0;
}
