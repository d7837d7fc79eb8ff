/* The descriptors of a process name sockets by inode, and so does sock_diag(7). */
#include "system/listeners.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "system/tcp-diag.h"

enum { DESCRIPTORS_MAX = 2048 }; /* servers open their listeners early */

struct search {
        pid_t pid;
        unsigned long inodes[DESCRIPTORS_MAX];
        size_t n_inodes;
        struct endpoint *found;
        size_t n, max;
};

static void read_inodes(struct search *s)
{
        static const char prefix[] = "socket:[";
        const struct dirent *entry;
        char text[64];
        DIR *dir;

        (void)snprintf(text, sizeof(text), "/proc/%d/fd", (int)s->pid); /* fits */
        dir = opendir(text);
        if (!dir)
                return;
        for (size_t i = 0; i < DESCRIPTORS_MAX && (entry = readdir(dir)); i++) {
                ssize_t n = readlinkat(dirfd(dir), entry->d_name, text, sizeof(text) - 1);

                text[n > 0 ? n : 0] = '\0';
                if (strncmp(text, prefix, strlen(prefix)) == 0)
                        s->inodes[s->n_inodes++] = strtoul(text + strlen(prefix), NULL, 10);
        }
        (void)closedir(dir); /* only read from */
}

static bool has_inode(const struct search *s, unsigned long inode)
{
        for (size_t i = 0; i < s->n_inodes; i++)
                if (s->inodes[i] == inode)
                        return true;
        return false;
}

static size_t count_port(const struct search *s, uint16_t port)
{
        size_t n = 0;

        for (size_t i = 0; i < s->n; i++)
                n += s->found[i].port == port;
        return n;
}

/* In a full list, a new port replaces a socket whose port is there twice. NULL: it is left out. */
static struct endpoint *find_room(struct search *s, uint16_t port)
{
        if (s->n < s->max)
                return &s->found[s->n++];
        for (size_t i = 0; i < s->n && count_port(s, port) == 0; i++)
                if (count_port(s, s->found[i].port) > 1)
                        return &s->found[i];
        return NULL;
}

static void take_listener(const struct inet_diag_msg *m, void *userdata)
{
        struct search *s = userdata;
        struct endpoint *e;

        e = has_inode(s, m->idiag_inode) ? find_room(s, ntohs(m->id.idiag_sport)) : NULL;
        if (!e)
                return;
        memset(e, 0, sizeof(*e));
        e->address.family = m->idiag_family;
        memcpy(&e->address.v6, m->id.idiag_src, address_size(&e->address));
        e->port = ntohs(m->id.idiag_sport);
        if (m->idiag_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&e->address.v6)) {
                e->address.family = AF_INET;
                e->address.v4.s_addr = e->address.v6.s6_addr32[3];
        }
}

/* Reading /proc/net/tcp would walk the table of all connections, which takes milliseconds. */
int listeners_of(pid_t pid, struct endpoint *ret, size_t max)
{
        struct search s = { .pid = pid, .found = ret, .max = max };
        int r;

        read_inodes(&s);
        r = tcp_diag_list_listeners(AF_INET, take_listener, &s);
        if (r == 0)
                r = tcp_diag_list_listeners(AF_INET6, take_listener, &s);
        return r < 0 ? r : (int)s.n;
}
