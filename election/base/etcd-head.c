/* Anybody may have changed the key, so all of it is checked. */
#include "election/base/etcd-head.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#define INDEX_MAX (UINT64_C(1) << 62) /* as in Raft */

enum {
        FORMAT = 1,
        HEAD_SIZE = 512,
};

void etcd_head_encode(const struct etcd_head *head, struct buffer *b)
{
        char text[HEAD_SIZE];

        (void)snprintf(text, sizeof(text),
                       "failoverd format=%d cluster=%" PRIx64 " index=%" PRIu64 " term=%" PRIu64
                       " checkpoint=%" PRIu64 " version=%" PRIu64 " repair=%" PRIx64 " disks=",
                       FORMAT, head->cluster_id, head->index, head->term, head->checkpoint,
                       head->version, head->repair);
        buffer_put_text(b, text);
        for (unsigned id = 1; id <= MEMBERS_MAX; id++) {
                (void)snprintf(text, sizeof(text), "%" PRIx64 ",", head->disks[id]);
                buffer_put_text(b, text);
        }
        (void)snprintf(text, sizeof(text), " place=%" PRIx64, head->place);
        buffer_put_text(b, text);
}

int etcd_head_decode(const uint8_t *bytes, size_t n, struct etcd_head *ret)
{
        struct etcd_head head = { 0 };
        char text[HEAD_SIZE];
        const char *rest = text;
        unsigned format;
        int used = 0;

        (void)snprintf(text, sizeof(text), "%.*s", n < HEAD_SIZE ? (int)n : HEAD_SIZE,
                       n > 0 ? (const char *)bytes : "");
        if (sscanf(text, "failoverd format=%4u", &format) == 1 && format > FORMAT)
                return -EPROTONOSUPPORT;
        if (sscanf(text,
                   "failoverd format=1 cluster=%" SCNx64 " index=%" SCNu64 " term=%" SCNu64
                   " checkpoint=%" SCNu64 " version=%" SCNu64 " repair=%" SCNx64 " disks=%n",
                   &head.cluster_id, &head.index, &head.term, &head.checkpoint, &head.version,
                   &head.repair, &used) != 6)
                return -EBADMSG;
        for (unsigned id = 1; used > 0 && id <= MEMBERS_MAX; id++) {
                rest += used;
                used = 0;
                if (sscanf(rest, "%" SCNx64 ",%n", &head.disks[id], &used) != 1)
                        return -EBADMSG;
        }
        if (used == 0 || head.index >= INDEX_MAX || head.checkpoint >= head.index)
                return -EBADMSG;
        if (sscanf(rest + used, " place=%" SCNx64, &head.place) != 1)
                head.place = 0;
        *ret = head;
        return 0;
}
