/* The messages between nodes: one byte of type, then what the type says. */
#include <string.h>

#include "election/node-internal.h"

/* A message for Raft; an append loses the entries behind an expiry that we do not attest. */
static void got_raft(struct node *n, node_id from, struct reader *r)
{
        struct raft_message m;

        if (!raft_message_decode(r, n->entries, &m) || m.from != from || m.to != n->config.self) {
                r->failed = true;
                return;
        }
        node_space_get(n, &m, r);
        node_rest_get(&m, r);
        if (m.type == RAFT_APPEND)
                m.n_entries = node_expiry_filter(n, &m);
        node_feed_raft(n, &(struct raft_event){
                                  .type = RAFT_EVENT_RECEIVED, .now = n->now, .message = &m });
        /* Who looks for a leader that we hear may not know where it is. */
        if ((m.type == RAFT_PRE_VOTE || m.type == RAFT_VOTE) && raft_leader(n->raft) != NODE_NOBODY)
                node_members_tell(n, from);
        if (m.type == RAFT_PRE_VOTE)
                node_fill_candidate(n, &m);
}

static void got_proposal(struct node *n, node_id from, struct reader *r)
{
        uint64_t sequence = reader_get_u64(r);
        size_t size;
        const uint8_t *bytes = reader_get_blob(r, &size);

        if (size == 0 || size > RAFT_ENTRY_BYTES_MAX)
                r->failed = true;
        if (r->failed)
                return;
        /* A leader proposes expiries by its own notes: those of others could rest on one clock. */
        if (store_command_peek(bytes, size) == STORE_EXPIRE)
                node_refuse_proposal(n, from, sequence, false);
        else if (!node_space_allows(n, bytes, size))
                node_refuse_proposal(n, from, sequence, true);
        else
                node_propose_bytes(n, bytes, size, from, sequence);
}

static void got_proposals(struct node *n, node_id from, struct reader *r)
{
        do
                got_proposal(n, from, r);
        while (!r->failed && r->n > 0);
}

static void got_refusal(struct node *n, struct reader *r)
{
        uint64_t sequence = reader_get_u64(r);
        bool is_full = reader_get_u8(r);

        if (!r->failed)
                node_request_refused(n, sequence, is_full);
}

/* The number of a request; what is above its bits would name another node. */
static uint64_t get_sequence(struct reader *r)
{
        uint64_t sequence = reader_get_u64(r);

        if (sequence >> NODE_SEQUENCE_BITS)
                r->failed = true;
        return sequence;
}

static void got_read(struct node *n, node_id from, struct reader *r)
{
        uint64_t sequence = get_sequence(r);

        if (!r->failed)
                node_feed_raft(
                        n, &(struct raft_event){ .type = RAFT_EVENT_READ,
                                                 .now = n->now,
                                                 .context = node_request_context(from, sequence) });
}

static void got_read_index(struct node *n, struct reader *r)
{
        uint64_t sequence = get_sequence(r);
        bool ok = reader_get_u8(r);
        uint64_t index = reader_get_u64(r);

        if (!r->failed)
                node_request_read_ready(n, node_request_context(n->config.self, sequence), ok,
                                        index);
}

/*
 * Candidates compare their positions, so we pass a report on to those that its sender cannot reach.
 * A master that they cannot reach is of no use to them, nor they to it.
 */
static void pass_report_on(struct node *n, node_id from, const char *service, struct reader report)
{
        const struct store_lease *l = store_lease(n->store, service);
        node_id master = l && l->state != STORE_LEASE_FREE ? l->holder : NODE_NOBODY;

        for (const struct member *m = n->members.list; m < n->members.list + n->members.n; m++) {
                struct buffer *b;

                if (from == master || m->id == master || m->id == n->config.self ||
                    m->kind != MEMBER_FULL || !node_link_answers(n, m->id) ||
                    node_link_works(n, from, m->id))
                        continue;
                b = node_send_extension(n, m->id, NODE_EXTENSION_REPORT);
                buffer_put_u8(b, from);
                buffer_put(b, report.bytes, report.n);
                node_send_end(n);
        }
}

static void got_report(struct node *n, node_id from, struct reader *r, bool is_direct)
{
        const struct reader whole = *r;
        struct failover_report report;
        char name[NAME_SIZE];
        size_t service;

        reader_get_string(r, name, sizeof(name));
        service_report_get(r, &report);
        if (r->failed)
                return;
        service = service_find(n->services, name);
        if (service < n->config.n_services)
                service_reported(n->services, from, service, &report);
        if (is_direct)
                pass_report_on(n, from, name, whole);
}

static void got_passed_report(struct node *n, struct reader *r)
{
        node_id origin = reader_get_u8(r);

        if (r->n == 0)
                r->failed = true;
        else if (origin != n->config.self && node_is_member(n, origin) && !node_hears(n, origin))
                got_report(n, origin, r, false);
}

struct buffer *node_send_extension(struct node *n, node_id to, enum node_extension extension)
{
        struct buffer *b = node_send(n, to, NODE_MESSAGE_MILESTONE);

        buffer_put_u64(b, 0);
        buffer_put_u64(b, 0);
        buffer_put_u8(b, (uint8_t)extension);
        return b;
}

static void got_extension(struct node *n, node_id from, struct reader *r)
{
        switch (reader_get_u8(r)) {
        case NODE_EXTENSION_PRESENCE:
                node_presence_told(n, from, r);
                break;
        case NODE_EXTENSION_RENEW:
                node_promise_asked(n, from, r, false);
                break;
        case NODE_EXTENSION_RENEW_ADOPTED:
                node_promise_asked(n, from, r, true);
                break;
        case NODE_EXTENSION_ENTRIES:
                node_filled(n, from, r);
                break;
        case NODE_EXTENSION_PLEDGE:
                node_pledge_told(n, from, r);
                break;
        case NODE_EXTENSION_RELEASED:
                node_pledge_released(n, r);
                break;
        case NODE_EXTENSION_CONFIRM:
                node_renewal_answered(n, from, r);
                break;
        case NODE_EXTENSION_RELAY:
                node_promise_relayed(n, from, r);
                break;
        case NODE_EXTENSION_LOG_END:
                node_etcd_peers_told(n, from, r);
                break;
        case NODE_EXTENSION_PROBE:
                node_link_probed(n, from, r);
                break;
        case NODE_EXTENSION_REPORT:
                got_passed_report(n, r);
                break;
        case NODE_EXTENSION_REACH:
                service_reach_told(n->services, from, r);
                break;
        default:
                break; /* of a later version */
        }
}

/*
 * Who is not in our list may be, in a newer one that has not come here: it is heard as far as Raft
 * goes, which judges by itself, and as our leader. One that joins has no list yet.
 */
static bool is_heard(const struct node *n, node_id from, uint8_t type)
{
        if (n->deposed_by != NODE_NOBODY)
                return false;
        if (type != NODE_MESSAGE_REPORT && service_keeps_out(n->services, from))
                return false;
        if (n->config.has_etcd && type != NODE_MESSAGE_REPORT && type != NODE_MESSAGE_MEMBERS &&
            type != NODE_MESSAGE_MILESTONE)
                return false;
        return n->members.n == 0 || node_is_member(n, from) || type == NODE_MESSAGE_RAFT ||
               from == raft_leader(n->raft);
}

/* An empty milestone, which every extension follows. */
static const uint8_t extension_head[1 + 2 * sizeof(uint64_t)] = { NODE_MESSAGE_MILESTONE };

void node_message_begin_topic(struct buffer *b, enum node_topic topic)
{
        buffer_put(b, extension_head, sizeof(extension_head));
        buffer_put_u8(b, (uint8_t)topic);
}

size_t node_message_topic_offset(const uint8_t *bytes, size_t n, enum node_topic topic)
{
        const size_t at = sizeof(extension_head);

        return n > at && bytes[at] == topic && memcmp(bytes, extension_head, at) == 0 ? at + 1 : 0;
}

bool node_message_is_for_all(const uint8_t *bytes, size_t n)
{
        return n > 0 && (bytes[0] == NODE_MESSAGE_MEMBERS || bytes[0] == NODE_MESSAGE_CHANGE);
}

void node_received(struct node *n, node_id from, const uint8_t *bytes, size_t size)
{
        struct reader r = reader_of(bytes, size);
        uint8_t type = reader_get_u8(&r);

        if (from == n->config.self || from < 1 || from > MEMBERS_MAX || !is_heard(n, from, type))
                return;
        if (node_is_kept_out(n))
                return;
        if (!node_message_is_for_all(bytes, size))
                node_twin_heard(n, from);
        node_outage_heard(n, from);
        n->presences[from].link.has_spoken = true;
        switch (type) {
        case NODE_MESSAGE_RAFT:
                got_raft(n, from, &r);
                break;
        case NODE_MESSAGE_PROPOSE:
                got_proposals(n, from, &r);
                break;
        case NODE_MESSAGE_PROPOSAL_REFUSED:
                got_refusal(n, &r);
                break;
        case NODE_MESSAGE_READ:
                got_read(n, from, &r);
                break;
        case NODE_MESSAGE_READ_INDEX:
                got_read_index(n, &r);
                break;
        case NODE_MESSAGE_ATTEST:
                node_expiry_asked(n, from, &r);
                break;
        case NODE_MESSAGE_ATTESTED:
                node_expiry_answered(n, from, &r);
                break;
        case NODE_MESSAGE_REPORT:
                got_report(n, from, &r, true);
                break;
        case NODE_MESSAGE_MEMBERS:
                node_members_told(n, from, &r);
                break;
        case NODE_MESSAGE_CHANGE:
                node_members_asked(n, from, &r);
                break;
        case NODE_MESSAGE_CHANGE_DECIDED:
                node_members_answered(n, from, &r);
                break;
        case NODE_MESSAGE_SNAPSHOT:
                node_snapshot_received(n, from, &r);
                break;
        case NODE_MESSAGE_SNAPSHOT_REPLY:
                node_snapshot_replied(n, from, &r);
                break;
        case NODE_MESSAGE_MILESTONE:
                node_disk_told(n, from, &r);
                if (!r.failed && r.n > 0)
                        got_extension(n, from, &r);
                break;
        default:
                r.failed = true;
                break;
        }
        if (r.failed)
                node_note(n, NODE_NOTE_BAD_MESSAGE)->member = from;
}
