/* An entry is the size of its addresses in one byte, then address and port of each end. */
#include "daemon/base/client-list.h"

#include <errno.h>

static void put_endpoint(struct buffer *b, const struct endpoint *e)
{
        buffer_put(b, &e->address.v6, address_size(&e->address));
        buffer_put_u16(b, e->port);
}

void client_list_put(struct buffer *list, const struct client_entry *entry)
{
        buffer_put_u8(list, (uint8_t)address_size(&entry->vip.address));
        put_endpoint(list, &entry->vip);
        put_endpoint(list, &entry->client);
}

static struct endpoint get_endpoint(struct reader *r, int family)
{
        struct endpoint e = { .address.family = family };

        for (size_t i = 0; i < address_size(&e.address); i++)
                e.address.v6.s6_addr[i] = reader_get_u8(r);
        e.port = reader_get_u16(r);
        return e;
}

bool client_list_next(struct reader *list, struct client_entry *ret)
{
        struct client_entry entry;
        uint8_t size;
        int family;

        if (list->n == 0)
                return false;
        size = reader_get_u8(list);
        list->failed |= size != sizeof(struct in_addr) && size != sizeof(struct in6_addr);
        family = size == sizeof(struct in_addr) ? AF_INET : AF_INET6;
        entry.vip = get_endpoint(list, family);
        entry.client = get_endpoint(list, family);
        if (!list->failed)
                *ret = entry;
        return !list->failed;
}

int client_list_count(struct reader list)
{
        struct client_entry entry;
        int n = 0;

        while (n < CLIENT_LIST_MAX && client_list_next(&list, &entry))
                n++;
        return reader_done(&list) ? n : -EBADMSG;
}
