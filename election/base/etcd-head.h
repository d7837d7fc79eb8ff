/* The key in etcd that names the end of a cluster's log. election/etcd-record.h has the other keys. */
#pragma once

#include "election/base/buffer.h"
#include "election/base/names.h"

#define ETCD_KEY_HEAD "head"

struct etcd_head {
        uint64_t cluster_id;
        uint64_t index; /* of the last entry, */
        uint64_t term; /* and its term */
        uint64_t checkpoint; /* the index of the checkpoint */
        uint64_t version; /* that etcd gives the key by this write; another one: it was put back */
        uint64_t repair; /* differs after each repair */
        uint64_t disks[MEMBERS_MAX + 1]; /* the members' data directories, by id; 0: unknown */
        uint64_t
                place; /* where it was written, as in struct etcd_answer; 0: by an earlier version */
};

void etcd_head_encode(const struct etcd_head *head, struct buffer *b);
/* Returns 0, -EPROTONOSUPPORT for a later format, or -EBADMSG. */
int etcd_head_decode(const uint8_t *bytes, size_t n, struct etcd_head *ret);
