/* A network address with a port, and an address with a prefix length: parsing and printing. */
#pragma once

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* An IPv4 or IPv6 address; family is AF_INET or AF_INET6. */
struct address {
        int family;
        union {
                struct in_addr v4;
                struct in6_addr v6;
        };
};

struct endpoint {
        struct address address;
        uint16_t port; /* host byte order */
};

/* Parses "10.0.0.1" or "fd00::1". Returns 0, or -EINVAL. */
int address_parse(const char *s, struct address *ret);

/* Prints @a into @ret; ADDRESS_SIZE bytes are always enough. */
void address_print(const struct address *a, char *ret, size_t size);

bool address_equal(const struct address *a, const struct address *b);

/* Whether only this machine can reach it. */
bool address_is_loopback(const struct address *a);

/* Bytes of the address: 4 or 16. */
size_t address_size(const struct address *a);

/* Why no machine can have the address @a, "a multicast address"; or NULL. */
const char *address_flaw(const struct address *a);

/* The same for what depends on the network, whose prefix has @prefix bits. */
const char *address_flaw_in_network(const struct address *a, unsigned prefix);

/*
 * Parses "10.0.0.1:4001", "[fd00::1]:4001" or an address alone, which gets @port_default.
 * Returns 0, or -EINVAL.
 */
int endpoint_parse(const char *s, uint16_t port_default, struct endpoint *ret);

bool endpoint_equal(const struct endpoint *a, const struct endpoint *b);

/* Of an IP packet on a connection between members: all that IPv6 promises of any path. */
enum { PACKET_BYTES_MAX = 1280 };

enum { HOST_SIZE = 254 }; /* bytes for the name of a host, with the final NUL */

/* Whether @s has the form of "db3" or "db3.example.com". */
bool host_name_is_valid(const char *s);

/* Where a machine is to be found: by its address, or by a name that somebody must look up. */
struct contact {
        char host[HOST_SIZE]; /* empty: the endpoint is complete; else only its port counts */
        struct endpoint endpoint;
};

/*
 * Parses what endpoint_parse() understands, and "db3" or "db3.example.com:4001". Returns 0, or -EINVAL;
 * what looks like an IPv4 address and is none is no name either.
 */
int contact_parse(const char *s, uint16_t port_default, struct contact *ret);

/* Prints "10.0.0.1:4001" or "[fd00::1]:4001"; ADDRESS_SIZE bytes are always enough. */
void endpoint_print(const struct endpoint *e, char *ret, size_t size);
