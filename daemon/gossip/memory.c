/* "alive: NAME ADDRESS:PORT", "clock: N", "event-clock: N", "query-clock: N", one a line. */
#include "daemon/gossip/internal.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/cleanup.h"
#include "election/base/names.h"

static void take_member(const char *line, struct gossip_memory *m)
{
        const char *address = strrchr(line, ' '); /* a name may have blanks */

        if (address && m->n < GOSSIP_SEEDS_MAX &&
            endpoint_parse(address + 1, 0, &m->members[m->n]) == 0)
                m->n++;
}

static void take_line(const char *line, struct gossip_memory *m)
{
        static const char alive[] = "alive: ";

        if (strncmp(line, alive, strlen(alive)) == 0)
                take_member(line, m);
        /* A line is one of these at most. */
        (void)sscanf(line, "clock: %" SCNu64, &m->clocks.members);
        (void)sscanf(line, "event-clock: %" SCNu64, &m->clocks.events);
        (void)sscanf(line, "query-clock: %" SCNu64, &m->clocks.queries);
}

void gossip_memory_read(const char *path, struct gossip_memory *ret)
{
        _cleanup_(freep)
        char *line = NULL;
        FILE *file = fopen(path, "re");
        size_t size = 0;

        *ret = (struct gossip_memory){ 0 };
        if (!file)
                return;
        while (getline(&line, &size, file) > 0) {
                line[strcspn(line, "\n")] = '\0';
                take_line(line, ret);
        }
        (void)fclose(file); /* was only read */
}

static void put_line(struct buffer *b, const char *key, const char *value)
{
        buffer_put(b, key, strlen(key));
        buffer_put(b, value, strlen(value));
        buffer_put_u8(b, '\n');
}

static void put_clock(struct buffer *b, const char *key, uint64_t clock)
{
        char digits[24];

        (void)snprintf(digits, sizeof(digits), "%" PRIu64, clock); /* fits */
        put_line(b, key, digits);
}

void gossip_memory_print(const struct gossip *g, struct buffer *b)
{
        struct gossip_clocks clocks = gossip_clocks(g);
        struct gossip_member m;

        for (size_t i = 0; gossip_member_at(g, i, &m); i++) {
                char address[ADDRESS_SIZE];

                endpoint_print(&m.endpoint, address, sizeof(address));
                if (m.status != GOSSIP_ALIVE || strchr(m.name, '\n'))
                        continue;
                buffer_put(b, "alive: ", strlen("alive: "));
                buffer_put(b, m.name, strlen(m.name));
                put_line(b, " ", address);
        }
        put_clock(b, "clock: ", clocks.members);
        put_clock(b, "event-clock: ", clocks.events);
        put_clock(b, "query-clock: ", clocks.queries);
}

int gossip_memory_write(const char *path, const uint8_t *bytes, size_t n)
{
        char aside[PATH_MAX];
        FILE *file;
        bool ok;

        if (snprintf(aside, sizeof(aside), "%s.new", path) >= (int)sizeof(aside))
                return -ENAMETOOLONG;
        file = fopen(aside, "we");
        if (!file)
                return -errno;
        ok = fwrite(bytes, 1, n, file) == n;
        ok = fclose(file) == 0 && ok;
        if (!ok)
                return -EIO;
        return rename(aside, path) < 0 ? -errno : 0;
}
