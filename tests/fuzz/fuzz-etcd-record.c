/*
 * Any bytes as what somebody may have put into etcd: as a head, and as a batch whose sum is put
 * right. For libFuzzer.
 */
#include <stdlib.h>
#include <string.h>

#include "election/base/crc32c.h"
#include "election/etcd-record.h"
#include "tests/fuzz/fuzz.h"

static void try_head(const uint8_t *bytes, size_t n)
{
        struct etcd_head head, again;
        struct buffer b = { 0 };

        if (etcd_head_decode(bytes, n, &head) < 0)
                return;
        etcd_head_encode(&head, &b);
        require(etcd_head_decode(b.bytes, b.n, &again) == 0);
        require(memcmp(&head, &again, sizeof(head)) == 0);
        buffer_done(&b);
}

static void take(const struct raft_entry *entry, void *userdata)
{
        uint64_t *last = userdata;

        require(entry->index == ++*last);
}

static void try_batch(const uint8_t *bytes, size_t n)
{
        struct reader r = reader_of(bytes, n);
        struct etcd_mark end = { .index = reader_get_u64(&r) };
        uint64_t last = end.index;
        struct buffer b = { 0 };

        end.term = reader_get_u64(&r);
        buffer_put(&b, bytes, n);
        buffer_put_u32(&b, crc32c(0, bytes, n));
        (void)etcd_batch_continue(b.bytes, b.n, &end, take, &last);
        require(end.index == last);
        buffer_done(&b);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
        try_head(bytes, n);
        try_batch(bytes, n);
        return 0;
}
