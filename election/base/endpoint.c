/* Addresses and endpoints as text. */
#include "election/base/endpoint.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "election/base/names.h"

int address_parse(const char *s, struct address *ret)
{
        struct address a = { .family = AF_INET };

        if (inet_pton(AF_INET, s, &a.v4) != 1) {
                a.family = AF_INET6;
                if (inet_pton(AF_INET6, s, &a.v6) != 1)
                        return -EINVAL;
        }
        *ret = a;
        return 0;
}

void address_print(const struct address *a, char *ret, size_t size)
{
        if (!inet_ntop(a->family, &a->v4, ret, (socklen_t)size))
                ret[0] = '\0';
}

bool address_equal(const struct address *a, const struct address *b)
{
        return a->family == b->family && memcmp(&a->v4, &b->v4, address_size(a)) == 0;
}

bool address_is_loopback(const struct address *a)
{
        if (a->family == AF_INET6)
                return IN6_IS_ADDR_LOOPBACK(&a->v6);
        return ntohl(a->v4.s_addr) >> 24 == IN_LOOPBACKNET;
}

size_t address_size(const struct address *a)
{
        return a->family == AF_INET ? sizeof(a->v4) : sizeof(a->v6);
}

const char *address_flaw(const struct address *a)
{
        const uint8_t *bytes = (const uint8_t *)&a->v4;
        static const struct address any = { .family = AF_INET6 };

        if (a->family == AF_INET ? bytes[0] == 0 : address_equal(a, &any))
                return "the wildcard address, not that of a machine";
        if (a->family == AF_INET ? bytes[0] >= 224 && bytes[0] < 240 : bytes[0] == 0xff)
                return "a multicast address";
        if (a->family == AF_INET && a->v4.s_addr == INADDR_BROADCAST)
                return "a broadcast address";
        return NULL;
}

/* Whether all bits behind the prefix are those of @byte, 0 or 0xff. */
static bool ends_with(const struct address *a, unsigned prefix, uint8_t byte)
{
        const uint8_t *bytes = (const uint8_t *)&a->v4;

        for (size_t i = prefix / 8; i < address_size(a); i++) {
                unsigned mask = i == prefix / 8 ? 0xffu >> prefix % 8 : 0xffu;

                if ((bytes[i] & mask) != (byte & mask))
                        return false;
        }
        return true;
}

/* Networks with one or two addresses have neither (RFC 3021, RFC 6164), and those of IPv6 no broadcast. */
const char *address_flaw_in_network(const struct address *a, unsigned prefix)
{
        if (prefix + 1 >= address_size(a) * 8)
                return NULL;
        if (ends_with(a, prefix, 0))
                return "the address of the network itself";
        if (a->family == AF_INET && ends_with(a, prefix, 0xff))
                return "the broadcast address of its network";
        return NULL;
}

static int parse_port(const char *s, uint16_t *ret)
{
        unsigned long port = 0;

        if (*s == '\0')
                return -EINVAL;
        for (; *s; s++) {
                if (*s < '0' || *s > '9')
                        return -EINVAL;
                port = port * 10 + (unsigned long)(*s - '0');
                if (port > UINT16_MAX)
                        return -EINVAL;
        }
        if (port == 0)
                return -EINVAL;
        *ret = (uint16_t)port;
        return 0;
}

bool endpoint_equal(const struct endpoint *a, const struct endpoint *b)
{
        return a->port == b->port && address_equal(&a->address, &b->address);
}

int endpoint_parse(const char *s, uint16_t port_default, struct endpoint *ret)
{
        struct endpoint e = { .port = port_default };
        const char *port = NULL;
        char host[ADDRESS_SIZE];
        size_t n = strlen(s);
        int r;

        if (s[0] == '[') {
                const char *end = strchr(s, ']');

                if (!end || (end[1] != '\0' && end[1] != ':'))
                        return -EINVAL;
                port = end[1] == ':' ? end + 2 : NULL;
                n = (size_t)(end - ++s);
        } else if (strchr(s, ':') && strchr(s, ':') == strrchr(s, ':')) {
                port = strchr(s, ':') + 1;
                n = (size_t)(port - 1 - s);
        }
        if (n >= sizeof(host))
                return -EINVAL;
        memcpy(host, s, n);
        host[n] = '\0';

        r = address_parse(host, &e.address);
        if (r < 0)
                return r;
        if (port) {
                r = parse_port(port, &e.port);
                if (r < 0)
                        return r;
        }
        *ret = e;
        return 0;
}

static bool is_word(char c)
{
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               c == '_';
}

/* RFC 1123, with the underscores that people use. What ends in a number is an address, or meant as one. */
static bool is_host(const char *s)
{
        const char *label = s;

        for (const char *c = s; *c; c++) {
                if (!is_word(*c) && (c == label || (*c != '-' && *c != '.')))
                        return false;
                if (*c == '.')
                        label = c + 1;
        }
        return label[strspn(label, "0123456789")] != '\0';
}

bool host_name_is_valid(const char *s)
{
        return strlen(s) < HOST_SIZE && is_host(s);
}

int contact_parse(const char *s, uint16_t port_default, struct contact *ret)
{
        struct contact p = { .endpoint.port = port_default };
        size_t n = strcspn(s, ":");

        if (endpoint_parse(s, port_default, &p.endpoint) < 0) {
                if (n >= sizeof(p.host) ||
                    (s[n] == ':' && parse_port(s + n + 1, &p.endpoint.port) < 0))
                        return -EINVAL;
                memcpy(p.host, s, n);
                if (!is_host(p.host))
                        return -EINVAL;
        }
        *ret = p;
        return 0;
}

void endpoint_print(const struct endpoint *e, char *ret, size_t size)
{
        char host[ADDRESS_SIZE];

        address_print(&e->address, host, sizeof(host));
        (void)snprintf(ret, size, e->address.family == AF_INET6 ? "[%s]:%u" : "%s:%u", host,
                       e->port);
}
