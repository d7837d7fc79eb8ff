/* Positions in the write-ahead log as text. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "actions/postgres/formats/formats.h"

/* One to eight hexadecimal digits, then @end. Returns what follows @end, or NULL. */
static const char *parse_half(const char *s, char end, uint32_t *ret)
{
        uint32_t value = 0;
        unsigned n;

        for (n = 0; n < 8; n++, s++) {
                if (*s >= '0' && *s <= '9')
                        value = value << 4 | (uint32_t)(*s - '0');
                else if (*s >= 'A' && *s <= 'F')
                        value = value << 4 | (uint32_t)(*s - 'A' + 10);
                else if (*s >= 'a' && *s <= 'f')
                        value = value << 4 | (uint32_t)(*s - 'a' + 10);
                else
                        break;
        }
        if (n == 0 || *s != end)
                return NULL;
        *ret = value;
        return s + 1;
}

int lsn_parse(const char *s, uint64_t *ret)
{
        uint32_t high, low;

        s = parse_half(s, '/', &high);
        if (!s || !parse_half(s, '\0', &low))
                return -EINVAL;
        *ret = (uint64_t)high << 32 | low;
        return 0;
}

void lsn_print(uint64_t lsn, char ret[static LSN_SIZE])
{
        snprintf(ret, LSN_SIZE, "%" PRIX32 "/%" PRIX32, (uint32_t)(lsn >> 32), (uint32_t)lsn);
}

uint64_t lsn_of_segment(const char *name, uint32_t segment_size)
{
        uint32_t high, low;

        if (strlen(name) != 24 || strspn(name, "0123456789ABCDEF") != 24 ||
            sscanf(name + 8, "%8" SCNx32 "%8" SCNx32, &high, &low) != 2)
                return 0;
        return ((uint64_t)high << 32) + (uint64_t)low * segment_size;
}

/* 4 GiB of WAL share the middle part. */
void lsn_name_segment(uint32_t timeline, uint64_t lsn, uint32_t segment_size,
                      char ret[static SEGMENT_NAME + 1])
{
        (void)snprintf(ret, SEGMENT_NAME + 1, "%08" PRIX32 "%08" PRIX32 "%08" PRIX32, timeline,
                       (uint32_t)(lsn >> 32), (uint32_t)lsn / segment_size);
}

uint64_t lsn_of_page(const char head[static PAGE_HEAD])
{
        uint64_t lsn; /* xlp_pageaddr in XLogPageHeaderData */

        memcpy(&lsn, head + PAGE_HEAD - sizeof(lsn), sizeof(lsn));
        return lsn;
}
