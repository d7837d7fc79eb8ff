/* The format of a cluster's keys in etcd. Anybody may have changed them, so all of it is checked. */
#include "election/etcd-record.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "election/base/crc32c.h"
#include "election/members.h"
#include "election/snapshot.h"

#define LOG_PREFIX "log/"

enum {
        CRC_BYTES = 4,
        TERM_ZERO_BITS = 20, /* elections count up by one, and do not get that far */
        TERM_SALTS = 4096,
};

void etcd_log_key(uint64_t index, char ret[static ETCD_KEY_SIZE])
{
        (void)snprintf(ret, ETCD_KEY_SIZE, LOG_PREFIX "%020" PRIu64, index);
}

uint64_t etcd_term_after(uint64_t term, node_id writer, uint64_t salt)
{
        return ((term >> TERM_ZERO_BITS) + salt % TERM_SALTS * MEMBERS_MAX + writer)
               << TERM_ZERO_BITS;
}

bool etcd_term_is_ours(uint64_t term)
{
        return term != 0 && term % (UINT64_C(1) << TERM_ZERO_BITS) == 0;
}

bool etcd_mark_wins(struct etcd_mark a, struct etcd_mark b)
{
        if (a.term == b.term || (etcd_term_is_ours(a.term) && etcd_term_is_ours(b.term)))
                return a.index > b.index;
        return a.term > b.term;
}

/* Batches. */

void etcd_entry_put(struct buffer *list, enum raft_entry_type type, const uint8_t *bytes, size_t n)
{
        buffer_put_u8(list, (uint8_t)type);
        buffer_put_blob(list, bytes, n);
}

static bool is_member_list(const uint8_t *bytes, size_t n)
{
        struct reader r = reader_of(bytes, n);
        struct raft_members ids;
        struct members members;

        return raft_members_decode(&r, &ids) && members_decode(r.bytes, r.n, &members);
}

/* Reads the entry after @entry in its place. Returns false at the end of the list, or at damage. */
static bool next_entry(struct reader *list, struct raft_entry *entry)
{
        uint8_t type;

        if (list->n == 0)
                return false;
        type = reader_get_u8(list);
        entry->index++;
        entry->type = type;
        entry->bytes = reader_get_blob(list, &entry->n);
        if (type > RAFT_ENTRY_MEMBERS || entry->n > RAFT_ENTRY_BYTES_MAX ||
            (type == RAFT_ENTRY_MEMBERS && !is_member_list(entry->bytes, entry->n)))
                list->failed = true;
        return !list->failed;
}

/* Returns 0 if the list is damaged. */
static uint64_t count_entries(struct reader list)
{
        struct raft_entry entry = { 0 };

        while (next_entry(&list, &entry))
                ;
        return list.failed ? 0 : entry.index;
}

uint64_t etcd_batch_encode(struct etcd_mark before, uint64_t term, struct reader list,
                           struct buffer *b)
{
        buffer_clear(b);
        buffer_put_u64(b, before.index);
        buffer_put_u64(b, before.term);
        buffer_put_u64(b, term);
        buffer_put(b, list.bytes, list.n);
        buffer_put_u32(b, crc32c(0, b->bytes, b->n));
        return before.index + count_entries(list);
}

static bool has_right_sum(const uint8_t *bytes, size_t n)
{
        struct reader sum;

        if (n < CRC_BYTES)
                return false;
        sum = reader_of(bytes + n - CRC_BYTES, CRC_BYTES);
        return reader_get_u32(&sum) == crc32c(0, bytes, n - CRC_BYTES);
}

bool etcd_batch_continue(const uint8_t *bytes, size_t n, struct etcd_mark *end,
                         etcd_entry_taker *take, void *userdata)
{
        struct reader r = reader_of(bytes, has_right_sum(bytes, n) ? n - CRC_BYTES : 0);
        struct raft_entry entry = { .index = reader_get_u64(&r) };
        uint64_t term_before = reader_get_u64(&r);

        entry.term = reader_get_u64(&r);
        if (r.failed || entry.term < term_before || entry.term >= RAFT_NUMBER_MAX ||
            !etcd_term_is_ours(entry.term))
                return false;
        /* After a crash, a log may end in the middle of a batch. */
        if (end->index < entry.index || end->index >= entry.index + count_entries(r) ||
            end->term != (end->index == entry.index ? term_before : entry.term))
                return false;
        while (next_entry(&r, &entry))
                if (entry.index > end->index)
                        take(&entry, userdata);
        *end = (struct etcd_mark){ entry.index, entry.term };
        return true;
}

bool etcd_log_continue(const struct etcd_answer *answer, const struct etcd_head *head,
                       struct etcd_mark *end, etcd_entry_taker *take, void *userdata)
{
        for (size_t i = 0; i < answer->n_pairs && end->index < head->index; i++) {
                const struct etcd_pair *p = &answer->pairs[i];

                if (strncmp(p->key, LOG_PREFIX, strlen(LOG_PREFIX)) == 0)
                        (void)etcd_batch_continue(p->value, p->n, end, take, userdata);
        }
        return end->index == head->index && end->term == head->term;
}

const struct etcd_pair *etcd_answer_find(const struct etcd_answer *answer, const char *key)
{
        for (size_t i = 0; i < answer->n_pairs; i++)
                if (strcmp(answer->pairs[i].key, key) == 0)
                        return &answer->pairs[i];
        return NULL;
}

/* The whole log as one snapshot. */

struct replay {
        struct snapshot_head head;
        struct store *store;
};

static void replay_entry(const struct raft_entry *entry, void *userdata)
{
        struct replay *r = userdata;
        struct store_result result;

        if (entry->type == RAFT_ENTRY_COMMAND)
                store_apply(r->store, entry->index, entry->bytes, entry->n, INSTANT_NEVER, &result);
        if (entry->type != RAFT_ENTRY_MEMBERS)
                return;
        r->head.members_index = entry->index;
        r->head.members = entry->bytes;
        r->head.n_members = entry->n;
}

static int into_buffer(void *userdata, const uint8_t *bytes, size_t n)
{
        buffer_put(userdata, bytes, n);
        return 0;
}

static bool replay_log(struct replay *r, const struct etcd_answer *answer,
                       const struct etcd_head *head, struct buffer *ret)
{
        struct etcd_mark end = { r->head.index, r->head.term };

        if (!etcd_log_continue(answer, head, &end, replay_entry, r))
                return false;
        r->head.index = end.index;
        r->head.term = end.term;
        return snapshot_write(&r->head, r->store, into_buffer, ret) == 0;
}

bool etcd_log_replay(const struct etcd_answer *answer, const struct etcd_head *head,
                     struct buffer *ret)
{
        const struct etcd_pair *checkpoint = etcd_answer_find(answer, ETCD_KEY_CHECKPOINT);
        struct snapshot_reader *reader = snapshot_reader_new(true);
        struct replay r = { 0 };
        bool is_whole = false;

        if (checkpoint && snapshot_reader_feed(reader, checkpoint->value, checkpoint->n) == 0)
                r.store = snapshot_reader_take(reader, INSTANT_NEVER);
        if (r.store) {
                r.head = *snapshot_reader_head(reader);
                is_whole = replay_log(&r, answer, head, ret);
        }
        store_free(r.store);
        snapshot_reader_free(reader);
        return is_whole;
}
