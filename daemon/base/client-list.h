/*
 * A list of the TCP connections at a service's virtual IPs, as the bytes that members and processes
 * pass on. Entries have no frame, so whole ones can be cut out of a list, or appended to it.
 */
#pragma once

#include "election/base/buffer.h"
#include "election/base/endpoint.h"

enum {
        CLIENT_LIST_MAX = 50000, /* entries */
        CLIENT_ENTRY_BYTES_MAX = 1 + 2 * (16 + 2),
};

/* Both ends have the same family. */
struct client_entry {
        struct endpoint vip;
        struct endpoint client;
};

void client_list_put(struct buffer *list, const struct client_entry *entry);

/* Reads the next entry. Returns false at the end, and at a damaged entry, which also fails @list. */
bool client_list_next(struct reader *list, struct client_entry *ret);

/* Returns the number of entries, or -EBADMSG if one is damaged or there are too many. */
int client_list_count(struct reader list);
