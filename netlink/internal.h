/* What the files of this module share. */
#pragma once

#include <libmnl/libmnl.h>
#include <net/ethernet.h>
#include <netinet/icmp6.h>
#include <netinet/if_ether.h>
#include <netinet/ip6.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "netlink/netlink.h"

/*
 * --- address.c: Addresses, inside the room: reading one message about an address, and whose it is.
 */

/* Reads RTM_NEWADDR or RTM_DELADDR. -EBADMSG; -EAFNOSUPPORT: neither IPv4 nor IPv6. */
int netlink_address_parse(const struct nlmsghdr *header, struct host_address *ret);

/* How an address of the host relates to a service address. */
enum vip_match {
        VIP_OTHER, /* another address */
        VIP_HELD, /* ours, at its place */
        VIP_STRAY, /* ours, but at another interface or with another prefix */
        VIP_FOREIGN, /* the same address, not from us */
};

/*
 * @ifindex is that of the interface of @vip, 0 if there is none. @kernel_keeps_tags: whether an
 * address without a tag can be told from ours by that alone.
 */
enum vip_match vip_match(const struct vip *vip, unsigned ifindex, const struct host_address *have,
                         bool kernel_keeps_tags);

/*
 * --- host.c: All addresses of this host, as the kernel has them now: read once, then kept in step
 * by what it tells. It tells of a change before it acknowledges it, so that nothing is missed here
 * that was done before the question, by whomever. Only a new IPv6 address without duplicate
 * detection is told of later, by a worker: whoever looks for one asks for it.
 */

struct host_addresses {
        struct mnl_socket *news;
        bool is_known; /* nothing that was told was lost */
        struct host_address *list;
        size_t n, n_max;
};

int host_addresses_init(struct host_addresses *h);
void host_addresses_done(struct host_addresses *h);

/*
 * Lends them until the next call. Lifetimes are those of the last renewal. -EAGAIN: they change faster than they can be
 * read.
 */
int netlink_host_addresses(struct netlink *nl, const struct host_address **ret, size_t *ret_n);

/* Asks the kernel for one IPv6 address, of which it may not have told yet; where it is set twice, for the newest. */
int netlink_host_ask(struct netlink *nl, const struct address *address);

/* --- link.c: Links, inside the room: reading one message about a link. */

/* Reads RTM_NEWLINK or RTM_DELLINK. -EBADMSG. */
int netlink_link_parse(const struct nlmsghdr *header, struct link_state *ret);

/* The index of the interface that is called @interface now. -ENODEV, -EINVAL (no such name). */
int netlink_link_index(struct netlink *nl, const char *interface, unsigned *ret);

/* As netlink_link_get(), by index. */
int netlink_link_get_by_index(struct netlink *nl, unsigned ifindex, struct link_state *ret);

/*
 * Whether there are neighbours on @link that can be told or asked: 1, or 0 (loopback, tunnel).
 * -EOPNOTSUPP: its hardware addresses are not those of Ethernet.
 */
int netlink_link_has_neighbours(const struct link_state *link);

/* Whether deleting a primary IPv4 address of the interface keeps its secondaries; link_state has the old value. */
int netlink_link_promote_secondaries(struct netlink *nl, unsigned ifindex, bool on);

/*
 * --- message.c: Netlink messages: writing with a limit, reading with a check of each attribute's
 * type and size.
 */

enum {
        MESSAGE_SIZE = 1024, /* no request of ours needs more */
        ATTRIBUTES_MAX = 128, /* types of attributes of one message that can be told apart */
};

/*
 * A request that is being written. What does not fit any more sets `failed`, which is asked once,
 * by netlink_request().
 */
struct netlink_message {
        _Alignas(struct nlmsghdr) uint8_t bytes[MESSAGE_SIZE];
        bool failed;
};

/* Begins @m with the type RTM_..., and with the flags NLM_F_REQUEST and @flags. */
void netlink_message_init(struct netlink_message *m, uint16_t type, uint16_t flags);

/* The fixed part behind the header: zeroed, for the caller to fill. Call once, at once. */
void *netlink_message_put_body(struct netlink_message *m, size_t size);

void netlink_message_put(struct netlink_message *m, uint16_t type, const void *bytes, size_t n);
void netlink_message_put_u8(struct netlink_message *m, uint16_t type, uint8_t value);
void netlink_message_put_u32(struct netlink_message *m, uint16_t type, uint32_t value);
void netlink_message_put_string(struct netlink_message *m, uint16_t type, const char *s);

/* Attributes until netlink_message_nest_end() are inside the one of @type; NULL when there is no room. */
struct nlattr *netlink_message_nest(struct netlink_message *m, uint16_t type);
void netlink_message_nest_end(struct netlink_message *m, struct nlattr *nest);

struct nlmsghdr *netlink_message_header(struct netlink_message *m);

/* What is expected of one type of attribute; types without a row are not looked at. */
struct attribute_rule {
        uint16_t type;
        bool is_string; /* ends with NUL */
        size_t size_min;
};

/* Attributes by their type; NULL: absent. */
struct netlink_attributes {
        const struct nlattr *of[ATTRIBUTES_MAX];
};

/*
 * Collects the attributes of @n_rules rules behind the @body_size bytes of fixed part of @header.
 * -EBADMSG: the fixed part is too short, or an attribute breaks its rule.
 */
int netlink_attributes_read(const struct nlmsghdr *header, size_t body_size,
                            const struct attribute_rule *rules, size_t n_rules,
                            struct netlink_attributes *ret);

/* The same for what is inside of @nest. */
int netlink_attributes_read_nested(const struct nlattr *nest, const struct attribute_rule *rules,
                                   size_t n_rules, struct netlink_attributes *ret);

/*
 * --- packet-socket.c: Packet sockets: open before they are needed, bound to no interface, told
 * each time where to.
 */

/* A descriptor that does not block and hears nothing until it is bound; or a negative errno. */
int packet_socket_open(void);

/*
 * Sends @n bytes of @protocol (ETHERTYPE_...) to @mac_to; the kernel writes the Ethernet header.
 * -ENODEV: the interface is gone. -ENETDOWN, -ENOBUFS, -EAGAIN: not now.
 */
int packet_socket_send(int fd, unsigned ifindex, uint16_t protocol, const uint8_t mac_to[ETH_ALEN],
                       const void *bytes, size_t n);

/* --- packet.c: Packets that tell who owns an address, and tickles: their bytes, as pure functions. */

/*
 * An ARP packet that claims @address for @mac. @operation is ARPOP_REQUEST or ARPOP_REPLY. Neighbours
 * take the reply only if its target hardware address is the sender's own.
 */
struct ether_arp arp_claim(uint16_t operation, struct in_addr address, const uint8_t mac[ETH_ALEN]);

/* An unsolicited neighbour advertisement (RFC 4861, 7.2.6) with all that stands before it. */
struct neighbour_advert {
        struct ip6_hdr ip;
        struct nd_neighbor_advert advert;
        struct nd_opt_hdr option;
        uint8_t mac[ETH_ALEN];
};

_Static_assert(sizeof(struct neighbour_advert) == 40 + 24 + 8, "no padding on the wire");

/*
 * To all nodes of the link: @address is at @mac. @is_router must be what the host is there, or
 * others drop it from their default routers.
 */
struct neighbour_advert neighbour_advert(const struct in6_addr *address,
                                         const uint8_t mac[ETH_ALEN], bool is_router);

/* The question for @address has the same layout. It comes from a link-local address made of @mac. */
struct neighbour_advert neighbour_solicitation(const struct in6_addr *address,
                                               const uint8_t mac[ETH_ALEN]);

enum { TICKLE_SIZE_MAX = 40 + 20 };

/* Writes the IP packet of @t, and returns its size. */
size_t tickle_packet(const struct tickle *t, uint8_t ret[static TICKLE_SIZE_MAX]);

/* Does what a network card does with a segment whose checksum covers only the pseudo header. @n is even. */
void tcp_complete_checksum(uint8_t *segment, size_t n);

/* --- audit.c: netlink_gate_is_audited() with the socket @fd. */
bool audit_records_filter(int fd);

/*
 * --- socket.c: The request socket: one question to the kernel at a time, and its answer within a
 * bounded wait.
 */

enum {
        REPLY_SIZE = 32768, /* the largest datagram of a dump */
        DATAGRAMS_MAX = 16384, /* of one answer; a dump of a million addresses has fewer */
        DUMP_TRIES_MAX = 8, /* a dump is repeated when the table changed while it was read */
};

struct netlink {
        struct mnl_socket *socket;
        uint32_t sequence;
        bool kernel_keeps_tags; /* Linux 5.18 or later */
        struct host_addresses host;
        _Alignas(struct nlmsghdr) uint8_t reply[REPLY_SIZE];
};

/* A context with only the socket, for any @protocol of netlink. netlink_free() releases it. */
int netlink_open(int protocol, struct netlink **ret);

/* Called with each message of an answer; a negative value ends the request with it. */
typedef int netlink_answer_fn(const struct nlmsghdr *header, void *userdata);

/*
 * Sends @m and waits for its end: the acknowledgement, which is always asked for, or the end of a
 * dump. @answer may be NULL. Returns what the kernel said. -EAGAIN: a dump was disturbed by a
 * change, what was answered so far is incomplete. -ETIMEDOUT, -EMSGSIZE.
 */
int netlink_request(struct netlink *nl, struct netlink_message *m, netlink_answer_fn *answer,
                    void *userdata);

/*
 * Receives one datagram that the kernel itself has sent into @bytes, without waiting. Returns its
 * length, 0 if it came from somebody else, -EAGAIN if there is none, -EMSGSIZE if it did not fit.
 */
int netlink_receive(const struct mnl_socket *socket, void *bytes, size_t size);

/* The result inside the last message of an answer: a plain int, zero or a negative errno. */
int netlink_result(const struct nlmsghdr *header);
