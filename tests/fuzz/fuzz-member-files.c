/* Any bytes as one of the small files in a member's data directory. The first byte says which. */
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "daemon/disk/wal-format.h"
#include "daemon/gossip/keyring.h"
#include "election/base/crc32c.h"
#include "election/base/memory.h"
#include "election/node.h"
#include "tests/fuzz/fuzz.h"

#define TTL (3 * USEC_PER_SEC)

/* A member starts with it, and runs for long enough to write the next one. */
static void read_local_state(const uint8_t *bytes, size_t n)
{
        _cleanup_(freep) char *text = must_copy(bytes, n);
        const struct node_service_config service = {
                .name = "orders",
                .ttl = TTL,
                .renew = TTL / 10,
                .chain = lease_chain_of(TTL, TTL / 6, TTL / 15),
                .failover = { .members = { 1, 2 },
                              .n_members = 2,
                              .has_database = true,
                              .ttl = TTL,
                              .report_interval = TTL / 10,
                              .demote_soft = TTL / 6,
                              .demote_hard = TTL / 15 },
        };
        struct node_config config = {
                .self = 1,
                .incarnation = 1,
                .members.id_last = 2,
                .milestone.number = 2,
                .heartbeat = TTL / 60,
                .election_timeout = TTL / 20,
                .request_timeout = TTL,
                .has_etcd = true,
                .services = &service,
                .n_services = 1,
                .memo = text,
        };
        struct node_event event = { .type = NODE_TIMEOUT, .now = { 100 * TTL } };
        struct node_effects effects;
        struct node *node;

        require(members_add(&config.members, &(struct member){ .id = 1, .name = "n1" }));
        require(members_add(&config.members, &(struct member){ .id = 2, .name = "n2" }));
        node = node_new(&config, &(struct raft_durable){ 0 }, NULL, NULL, 0, event.now);
        for (unsigned i = 0; i < 2; i++) {
                node_step(node, &event, &effects);
                event.now = instant_after(event.now, TTL);
        }
        node_free(node);
}

static void read_gossip_memory(const uint8_t *bytes, size_t n)
{
        int fd = memfd_create("memory", MFD_CLOEXEC);
        struct gossip_memory m;
        char path[32];

        require(fd >= 0 && write(fd, bytes, n) == (ssize_t)n);
        (void)snprintf(path, sizeof(path), "/proc/self/fd/%d", fd); /* fits */
        gossip_memory_read(path, &m);
        require(close(fd) == 0 && m.n <= GOSSIP_SEEDS_MAX);
        for (size_t i = 0; i < m.n; i++)
                require(m.members[i].address.family == AF_INET ||
                        m.members[i].address.family == AF_INET6);
}

/*
 * The saved keyring has the same JSON as another member's message. No message leaves us without a key
 * or with an older keyring, and the next start can read what we took.
 */
static void hear_keyring(const uint8_t *bytes, size_t n)
{
        static char none[] = "";
        static const struct conf conf = { .gossip = { .key = none, .keyring_file = none } };
        struct keyring k = { .keys = { .keys[0].n = GOSSIP_KEY_MAX, .n = 1 }, .version = 2 }, again;
        _cleanup_(buffer_done) struct buffer reply = { 0 };
        json_auto_t *saved = NULL;

        (void)keyring_hear(&conf, &k, true, (struct raw){ bytes, n }, &reply); /* changed or not */
        saved = keyring_json(&k);
        require(k.version >= 2 && keyring_parse(saved, &again) && again.keys.n == k.keys.n);
        for (size_t i = 0; i < k.keys.n; i++)
                require(memcmp(again.keys.keys[i].bytes, k.keys.keys[i].bytes, GOSSIP_KEY_MAX) ==
                        0);
}

/* The checksum is appended, since no mutation would find it. With it, one wrong bit is noticed. */
static void read_meta(const uint8_t *bytes, size_t n)
{
        _cleanup_(buffer_done) struct buffer b = { 0 };
        struct wal_meta meta;

        buffer_put(&b, bytes, n);
        buffer_put_u32(&b, crc32c(0, bytes, n));
        if (wal_meta_parse(b.bytes, b.n, &meta) < 0)
                return;
        b.bytes[meta.incarnation % WAL_META_BYTES] ^= 1;
        require(wal_meta_parse(b.bytes, b.n, &meta) < 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
        static void (*const readers[])(const uint8_t *bytes, size_t n) = {
                read_local_state,
                read_gossip_memory,
                hear_keyring,
                read_meta,
        };

        if (n > 0)
                readers[bytes[0] % (sizeof(readers) / sizeof(readers[0]))](bytes + 1, n - 1);
        return 0;
}
