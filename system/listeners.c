/* The descriptors of a process name sockets by inode, and so do the tables of its network. */
#include "system/listeners.h"

#include <dirent.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
        DESCRIPTORS_MAX = 2048, /* servers open their listeners early */
        WORD_DIGITS = 8, /* an address is printed as words in host order */
        COLUMN_LOCAL = 1,
        COLUMN_STATE = 3,
        COLUMN_INODE = 9,
};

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

/* "0100007F:1538" */
static void add_endpoint(struct search *s, int family, const char *text)
{
        struct endpoint *e = &s->found[s->n];
        size_t n_words = family == AF_INET ? 1 : 4;

        if (strcspn(text, ":") != n_words * WORD_DIGITS || !strchr(text, ':'))
                return;
        memset(e, 0, sizeof(*e));
        e->address.family = family;
        for (size_t i = 0; i < n_words; i++, text += WORD_DIGITS) {
                char word[WORD_DIGITS + 1] = "";

                memcpy(word, text, WORD_DIGITS);
                e->address.v6.s6_addr32[i] = (uint32_t)strtoul(word, NULL, 16);
        }
        e->port = (uint16_t)strtoul(text + 1, NULL, 16);
        if (family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&e->address.v6)) {
                e->address.family = AF_INET;
                e->address.v4.s_addr = e->address.v6.s6_addr32[3];
        }
        s->n++;
}

/* Returns whether the line is that of a listener. */
static bool take_line(struct search *s, int family, char *line)
{
        const char *columns[COLUMN_INODE + 1];
        char *rest = NULL;

        for (size_t i = 0; i <= COLUMN_INODE; i++) {
                columns[i] = strtok_r(i == 0 ? line : NULL, " ", &rest);
                if (!columns[i])
                        return false;
        }
        if (strtoul(columns[COLUMN_STATE], NULL, 16) != TCP_LISTEN)
                return false;
        if (has_inode(s, strtoul(columns[COLUMN_INODE], NULL, 10)))
                add_endpoint(s, family, columns[COLUMN_LOCAL]);
        return true;
}

/* The listeners come first, after the heading. The connections behind them can be very many. */
static void read_table(struct search *s, int family)
{
        char line[256];
        FILE *file;

        (void)snprintf(line, sizeof(line), "/proc/%d/net/%s", (int)s->pid,
                       family == AF_INET ? "tcp" : "tcp6"); /* fits */
        file = fopen(line, "re");
        if (!file)
                return;
        if (fgets(line, sizeof(line), file))
                while (s->n < s->max && fgets(line, sizeof(line), file) &&
                       take_line(s, family, line))
                        ;
        (void)fclose(file); /* only read from */
}

size_t listeners_of(pid_t pid, struct endpoint *ret, size_t max)
{
        struct search s = { .pid = pid, .found = ret, .max = max };

        read_inodes(&s);
        read_table(&s, AF_INET);
        read_table(&s, AF_INET6);
        return s.n;
}
