/* What the files of node.* share. */
#pragma once

#include "election/base/buffer.h"
#include "election/base/random.h"
#include "election/etcd-record.h"
#include "election/node.h"
#include "election/service/backend.h"
#include "election/snapshot.h"

enum {
        NODE_NOTES_MAX = 8192, /* receipts of entries that are not applied yet */
        NODE_ATTEST_MAX = 64, /* leases in one question about expiry */
        NODE_HOLD_USEC = 1000, /* that something waits at most for more to go out with */
        NODE_ENTRY_COST = 64, /* bytes that an entry of the log counts beside its command */
        NODE_BLOCK_BYTES = 4096, /* in which the log is written */
        NODE_ROUNDS_MAX = 16, /* of proposals within one step */
        NODE_REQUESTS_KEPT = 16, /* of NODE_REQUESTS_MAX, for the node's own */
        NODE_TRIPS_KEPT = 16, /* of each link; one is measured each second */
        NODE_TRIPS_PER_TTL = 5, /* a grant can take three, and a promotion must follow */
        NODE_SEQUENCE_BITS = 56, /* of the number of a read at the leader; who asked stands above */
};

/* When this replica received an entry (rule L4); the term tells a replaced entry apart. */
struct node_receipt {
        uint64_t index;
        uint64_t term;
        struct instant at;
};

/* How this process has renewed one service's lease. */
struct node_renewed {
        struct instant logged_at; /* when a renewal was last proposed for the log */
        struct instant confirmed[MEMBERS_MAX + 1]; /* by id: the newest stamp of a direct renewal */
        /* Rule D9, by id: the last tally while the lease was valid, and the newest stamp with it. */
        uint64_t tally[MEMBERS_MAX + 1];
        struct instant vouched[MEMBERS_MAX + 1];
        node_set doubters; /* their last confirmation had another tally */
};

/* An idle log gets an entry this often, so that a member notices if its disk hangs. */
#define NODE_IDLE_LOG_INTERVAL (5 * USEC_PER_SEC)

struct node_renewals {
        struct node_renewed *services;
        struct buffer direct, adopted; /* those that go out together; the second ones by rule E11 */
        struct store_command entry; /* those that go into the log together; room for each service */
        struct instant logged_at; /* of any service */
};

/* The newest direct renewal of a service that this member knows. */
struct node_promise {
        struct store_renewal
                renewal; /* its sequence is the holder's stamp; 0: none in this epoch */
        struct instant noted; /* when it arrived */
        struct instant withheld_until; /* rule D7 */
        struct instant barred_until; /* rule E11 */
        uint64_t adopter; /* the incarnation that has caused that */
        bool is_unlogged; /* no entry has renewed the lease since a new position has arrived, */
        struct instant unlogged_since;
        uint64_t index_unlogged; /* when we had applied this one */
        uint64_t index_searched; /* the log has no expiry of this epoch up to this entry, */
        uint64_t term_searched; /* which had this term */
};

struct node_promises {
        struct node_promise *list; /* room for SERVICES_MAX */
        size_t n;
        struct instant since; /* every service counts as renewed then (rules D4 and D6) */
        struct instant relayed_at; /* when a renewal last came by way of another member */
        struct instant relay_at[SERVICES_MAX]; /* not before; indexed like store_lease_at() */
};

/* Our link to another member; see node-link.c. */
struct node_link {
        struct node_link_view own;
        usec_t trips[NODE_TRIPS_KEPT]; /* newest first */
        size_t n_trips;
        struct instant echoed; /* the newest stamp of ours that has returned */
        bool has_spoken; /* a message has come; every version sends one on a new connection */
        uint8_t flags_seen; /* ours, at the last look */
        struct instant probe_at, probe_sent; /* our next probe, and our last one */
        uint64_t probe_seen; /* the stamp of its last probe that we know of */
        bool is_probed; /* that one has arrived */
        unsigned n_probes_lost; /* in a row */
        uint64_t goal; /* the index that it has to apply next, to keep up */
        struct instant goal_at;
        /* Its last announcement. */
        struct instant told_at; /* or INSTANT_NEVER */
        uint64_t stamp;
        uint8_t flags;
        struct node_link_view theirs[MEMBERS_MAX + 1]; /* by id */
};

/* What is known of another member's current process. */
struct node_presence {
        struct node_link link;
        struct instant started; /* when it first connected */
        bool is_told; /* it has announced itself, so it confirms direct renewals */
        bool spares_kept; /* it has done so to this process or an earlier one, so it obeys rule K1 */
        bool runs_1_2; /* or its last process did, if this one has yet to announce itself */
        bool rests; /* it understands the pauses of an idle leader */
        bool disk_hangs;
        bool has_etcd;
        struct instant log_told_at; /* or INSTANT_NEVER */
        usec_t trusted_for; /* then; see trusted_since in struct node_etcd */
        bool has_returned; /* from etcd to Raft */
        bool writes_to_etcd;
        bool can_stand_by; /* it knows rule E9 */
        bool takes_pledges;
        uint64_t test_asked, test_number; /* its last test of us, and n_tests_asked with it */
        uint64_t test_passed; /* the last one of ours */
        uint64_t test_missed; /* one of ours that it did not pass in time, nor since; or 0 */
        uint64_t place; /* with etcd: as in its last answer; 0: it has had none */
        struct etcd_mark log_end; /* with etcd, and on the way back from it */
        uint64_t version_shared; /* with etcd: its disk has our changes of keys up to this one */
        struct node_faults faults;
        struct node_watchdog watchdog;
};

/* Our own writes to the log. */
struct node_writes {
        uint64_t generation; /* of the last one, */
        struct instant begun_at; /* and when it was begun */
        uint64_t generation_durable;
        struct instant waiting_since; /* the disk has completed nothing since then */
};

enum node_request_kind {
        NODE_REQUEST_NONE,
        NODE_REQUEST_WRITE,
        NODE_REQUEST_READ,
        NODE_REQUEST_CATCH_UP, /* our own read after a start */
        NODE_REQUEST_CHANGE, /* of the member list */
};

struct node_request;

/* Requests that wait for the same, the first one longest. */
struct node_queue {
        struct node_request *first, *last;
        size_t n_bytes; /* of the writes in it */
};

/* Something that waits for the leader; its slot is its sequence modulo NODE_REQUESTS_MAX. */
struct node_request {
        enum node_request_kind kind;
        uint64_t request;
        uint64_t sequence;
        struct instant deadline;
        struct instant again; /* it was refused: not sent before */
        struct node_queue *queue;
        struct node_request *next, *previous; /* in the queue */
        uint8_t *bytes; /* of a write that may have to be sent later */
        size_t n;
        uint64_t batch; /* of a read: the question to the leader that it is part of */
        uint64_t index; /* of a read that is confirmed: it is served once this is applied */
        bool forgotten;
        bool is_repeated; /* it was asked of another leader before, and may have been done */
};

/* The result of an answered write; what it points to is kept. */
struct node_result {
        struct store_result shown;
        struct store_event event;
};

/* Whether one lease is over. It keeps its place in the inquiry, because answers name places. */
struct node_question {
        bool is_open;
        struct store_expiry expiry; /* the name is owned */
        uint64_t stamp; /* of the newest direct renewal that we know */
        uint64_t number; /* answers to this inquiry and to later ones count */
        struct instant asked_at; /* when that one was sent */
        node_set agreed;
};

/* The leader's questions to the others about leases that ran out. */
struct node_inquiry {
        uint64_t number; /* of the last one that was sent */
        uint64_t tally; /* rule D9: it changes with each expiry of a service that we agree to */
        struct instant again; /* not sent again before */
        struct node_question questions[NODE_ATTEST_MAX];
        size_t n;
};

/* A command that waits to be proposed at the end of the step. */
struct node_proposal {
        size_t offset;
        size_t n;
        node_id origin; /* whom to tell when it is refused */
        uint64_t sequence;
};

/* Our own snapshots. */
struct node_snapshots {
        uint64_t index; /* of the newest durable one; 0: none */
        uint64_t term;
        uint64_t bytes;
        struct instant taken_at;
        struct instant not_before;
        bool is_taking;
        bool is_ordered; /* the next one is due at once */
        uint64_t bytes_since; /* that the log has grown by since */
        uint64_t bytes_taken; /* what that was when the one that is being taken began, */
        uint64_t entries_since; /* and how many entries */
        struct store *replaced; /* is released bit by bit */
};

/* A snapshot on its way to another member. */
struct node_transfer {
        bool is_open;
        uint64_t term; /* in which we lead */
        struct node_snapshot snapshot;
        uint64_t offset; /* of the part that the other one needs next */
        uint64_t n_sent;
        uint64_t n_returns; /* how often the other one began anew, or went back */
        unsigned tries;
        struct instant again;
};

/* A snapshot on its way to us. */
struct node_arrival {
        node_id from;
        struct node_snapshot snapshot; /* its offset is that of the part that we need next */
        struct snapshot_reader *reader; /* NULL: none */
        struct store *store; /* built from all parts, to be installed */
        bool is_writing;
        bool is_last; /* what is being written completes it */
};

/* What a member has said of its disk, in an answer to a leader of @term. */
struct node_room {
        uint64_t term;
        uint64_t round;
        bool is_full;
};

struct node_space {
        bool is_full; /* our disk */
        struct instant hand_over_at; /* not before, if we lead */
        uint64_t n_handed_over; /* how often we tried */
        uint64_t term_handed_over; /* of the last attempt */
        struct node_room others[MEMBERS_MAX + 1]; /* by id */
};

/* Giving up the leadership at the end of a drain. */
struct node_resignation {
        unsigned n_tries;
        struct instant again;
};

/* Giving way to a better leader; see node-leader.c. */
struct node_succession {
        struct instant look_at;
        struct instant outdone_since; /* another voter has reached more members since then */
};

/* How far the log of a member has come on its disk, as it has said. */
struct node_disk {
        uint64_t incarnation; /* 0: nothing was heard */
        struct milestone met; /* when it connected to us last */
        struct milestone last;
};

/* When this node was in contact with a majority; see node-outage.c. */
struct node_contact {
        struct instant heard[MEMBERS_MAX + 1]; /* by id */
        struct instant last;
        bool is_lost; /* there is no leader */
};

/* See node-memo.c. */
struct node_local_state {
        struct buffer stored; /* with a NUL; empty: it is not known what the disk has */
        struct buffer written; /* the newest text */
        bool is_writing;
        bool has_news; /* that must not wait for the next look */
        bool has_tally; /* the disk may have one */
        bool has_failed; /* a write has, so the local state is kept empty if it can be: that needs no space */
        struct instant look_at;
};

/* See node-etcd.c. */
struct node_etcd {
        enum node_etcd_state state;
        uint64_t place; /* of the last answer; 0: there has been none */
        bool was_in_step; /* this process, with the log in that place */
        bool is_vouched; /* the operator says that the members whom a repair awaits are off */
        struct random random;
        bool has_settled; /* Raft cannot be continuing our log */
        uint64_t departure; /* the generation of the write that records a change of the store */
        struct instant trusted_since; /* nothing can have vanished unseen since then (rule E3) */
        struct instant repaired_at; /* when something was last found to have vanished */
        struct instant others_wrote_at; /* as we saw it while we were current; or INSTANT_NEVER */
        bool needs_term; /* for our next batch */
        bool reads_all; /* the next transaction gets the checkpoint and all batches */
        bool is_damaged; /* those did not lead to the head */
        bool is_refused;
        bool is_too_large;
        uint64_t checkpoint_tried; /* the index at which we last made one */

        /* The head, as we last saw it. */
        struct etcd_head head;
        struct buffer head_text;
        uint64_t head_revision, head_version;
        struct instant head_read_at;

        struct buffer pending; /* a list of entries that are not known to be in the log */
        struct buffer change; /* an entry with a member list, for the next transaction only */
        struct instant poll_at;
        struct instant write_at; /* not before */
        struct instant proof_at; /* we write then, even if there is nothing to write */
        unsigned n_failures; /* in a row */
        unsigned n_slow; /* answers in a row */
        unsigned n_outrun; /* writes in a row that another member's came before */
        node_id room_for; /* we hold our writes back for that member, */
        struct instant room_until; /* at most so long */

        /* Before a master gives way, it has the others test whether they can write. */
        uint64_t test; /* names the one that we wait for; 0: none */
        struct instant tested_at; /* when the last one ended */
        uint64_t n_tests_asked, n_tests_begun, n_tests_passed; /* of us, by the others */

        /* The last transaction, and what it points to. */
        bool is_asking;
        bool is_held_back; /* it only reads, as another member has written first (rule E6) */
        struct instant asked_at;
        bool is_applying; /* its batch, which was stored */
        struct etcd_transaction transaction;
        struct etcd_head next;
        struct buffer next_text, batch, checkpoint;
        size_t n_sent; /* bytes of @pending that are in @batch */
        uint64_t read_batch; /* it was begun after these reads were asked for */
};

/* A boot of a member, and until when it counts as alive. */
struct node_sighting {
        uint32_t boot;
        struct instant until;
};

/* A boot that we have refused, because the boot @rival was heard. */
struct node_call {
        uint32_t boot, rival;
        struct instant first, last;
};

/* The machines behind one member. */
struct node_duplicate {
        struct node_sighting by[MEMBERS_MAX + 1]; /* the one that each member has admitted */
        uint32_t replaced; /* the one that we had admitted before */
        struct node_call call;
        struct instant reported_until, told_until; /* we have met two; another member has */
        bool is_noted;
        struct instant objects_until; /* the member says that we may be a second machine */
};

struct node_duplicates {
        struct node_duplicate members[MEMBERS_MAX + 1];
        struct instant out_until; /* we are a second machine for certain */
        bool is_kept_out;
        struct instant level_since; /* with the log in etcd */
        uint64_t renewed; /* the last renewal there by another boot in our name */
};

struct node {
        struct node_config config;
        struct members members;
        struct members told; /* by another member: whom to talk to, until the log says as much */
        bool doubts_removal; /* @told is the list before our last one, which may be undone */
        char names[MEMBERS_MAX + 1][NAME_SIZE]; /* by id, until another one has it */
        uint64_t seen[MEMBERS_MAX + 1]; /* disks, by id; 0: not seen */
        struct node_disk disks[MEMBERS_MAX + 1]; /* by id, ours as well */
        struct instant members_look_at;
        uint64_t change_index; /* of the change that was proposed last; 0: refused, and why: */
        enum raft_refusal change_refusal;
        struct node_snapshots snapshots;
        struct node_transfer transfers[MEMBERS_MAX + 1];
        struct node_arrival arrival;
        struct service_node *services;
        struct raft *raft;
        struct store *store;
        struct instant now;
        struct instant started;
        struct instant leader_known; /* when there was a leader last */
        struct instant leader_since; /* when leader, term or role changed last */
        struct node_contact contact;
        struct node_space space;
        struct node_resignation resignation;
        struct node_succession succession;
        uint64_t index_recovered; /* last entry that was in the log at the start */
        struct marks marks; /* when such entries were received */
        uint64_t index_applied;
        uint64_t term_applied; /* of that entry */
        bool current;
        struct instant catch_up_at;
        uint64_t sequence;
        struct node_request *requests;
        size_t n_requests; /* that wait */
        uint64_t oldest; /* no request of a smaller sequence waits */
        uint64_t read_batch; /* the last question to the leader about reads */
        struct node_queue fresh; /* go out with the next batch */
        struct node_queue refused; /* become fresh again after a pause */
        struct node_queue written; /* writes on their way */
        struct node_queue asked; /* reads on their way, oldest batch first */
        struct node_queue deciding; /* changes of the member list on their way, within one step */
        struct node_queue changing; /* changes of the member list that wait for their index */
        struct node_queue confirmed; /* reads that wait for their index */
        bool holds_back; /* something waits for more to go out with */
        bool has_remains; /* of removed keys: they are released in the next steps */
        struct instant held_since;
        struct node_receipt *receipts;
        struct node_inquiry inquiry;
        struct instant refused_at; /* entries of the leader, with an expiry that we do not attest */
        struct node_promises promises;
        struct node_renewals renewals;
        uint64_t voters_digest; /* of the member list */
        struct node_presence presences[MEMBERS_MAX + 1]; /* by id */
        struct node_watchdog watchdog; /* our own */
        struct instant presence_sent, presence_at; /* ours was sent, and is sent again */
        usec_t rest_interval; /* as Raft was last told */
        struct node_writes writes;
        struct node_etcd etcd;
        struct node_local_state memo;
        struct node_duplicates duplicates;
        node_id deposed_by;

        struct buffer proposals_bytes;
        struct node_proposal *proposals;
        size_t n_proposals, n_proposals_max;
        size_t chunk_first, chunk_end; /* of them, that Raft is being given */
        struct raft_entry *commands; /* RAFT_APPEND_ENTRIES_MAX that are being proposed */

        struct raft_entry *entries; /* of the message that is being decoded */
        struct buffer out; /* bytes of NODE_SEND effects */
        struct node_effect *effects;
        size_t *offsets; /* into `out`, one for each effect */
        size_t n_effects, n_effects_max, n_offsets_max;
        struct node_result *results; /* of NODE_ANSWERED effects: index in `offsets` */
        size_t n_results, n_results_max;
        struct node_kept *kept; /* what they and other effects point to */
};

/* node.c */
struct node_effect *node_add(struct node *n, enum node_effect_type type);
struct node_note *node_note(struct node *n, enum node_note_type type);
bool node_is_leader(const struct node *n);
/* Whether this member decides about expiries and the member list. With etcd, several do. */
bool node_decides(const struct node *n);
/* For the next command of this process. */
struct store_origin node_origin(struct node *n);
void node_woken(struct node *n, const uint64_t *watchers, size_t n_watchers);
/* Proposes a command at the end of the step, here or by the leader; @sequence is its origin's. */
void node_propose(struct node *n, const struct store_command *c);
void node_propose_bytes(struct node *n, const uint8_t *bytes, size_t size, node_id origin,
                        uint64_t sequence);
/* Tells the member that made it that a proposal did not get into the log. */
void node_refuse_proposal(struct node *n, node_id origin, uint64_t sequence, bool is_full);
void node_feed_raft(struct node *n, const struct raft_event *event);
unsigned node_quorum(const struct node *n);
/* Begins a message to @to; its bytes are appended to the result until the next node_add(). */
struct buffer *node_send(struct node *n, node_id to, uint8_t type);
void node_send_end(struct node *n);

/* node-message.c */
enum node_message {
        NODE_MESSAGE_RAFT = 1,
        NODE_MESSAGE_PROPOSE,
        NODE_MESSAGE_PROPOSAL_REFUSED,
        NODE_MESSAGE_READ,
        NODE_MESSAGE_READ_INDEX,
        NODE_MESSAGE_ATTEST,
        NODE_MESSAGE_ATTESTED,
        NODE_MESSAGE_REPORT,
        NODE_MESSAGE_MEMBERS,
        NODE_MESSAGE_CHANGE,
        NODE_MESSAGE_CHANGE_DECIDED,
        NODE_MESSAGE_SNAPSHOT,
        NODE_MESSAGE_SNAPSHOT_REPLY,
        NODE_MESSAGE_MILESTONE,
        NODE_MESSAGES,
};
/*
 * Earlier versions complain about a type that they do not know, but ignore what follows a
 * milestone. Newer messages therefore follow an empty milestone. The numbers are a format.
 */
enum node_extension {
        NODE_EXTENSION_PRESENCE = 1,
        NODE_EXTENSION_RENEW = 2,
        NODE_EXTENSION_CONFIRM = 3,
        NODE_EXTENSION_RELAY = 4,
        NODE_EXTENSION_LOG_END = 5,
        NODE_EXTENSION_PROBE = 6,
        NODE_EXTENSION_REPORT = 7,
        NODE_EXTENSION_RENEW_ADOPTED = 8,
        NODE_EXTENSION_ENTRIES = 9,
        NODE_EXTENSION_PLEDGE = 10,
        NODE_EXTENSION_RELEASED = 11,
        NODE_EXTENSION_GOSSIP_KEYS =
                NODE_TOPIC_GOSSIP_KEYS, /* see enum node_topic, also from 32 on */
        NODE_EXTENSION_REACH = 13,
        NODE_EXTENSIONS,
};
/* Like node_send(). */
struct buffer *node_send_extension(struct node *n, node_id to, enum node_extension extension);
void node_received(struct node *n, node_id from, const uint8_t *bytes, size_t size);

/* node-backend.c */
/* Whether a master whose lease has run out may get it back. */
bool node_may_continue(const struct node *n, size_t service);
/* A command about leases has been applied. */
void node_backend_applied(struct node *n, const struct store_result *result);
void node_backend_members_changed(struct node *n);

/* node-etcd.c */
struct etcd_mark node_log_end(const struct node *n);
void node_etcd_start(struct node *n);
void node_etcd_done(struct node_etcd *e);
void node_etcd_answered(struct node *n, const struct etcd_answer *answer);
void node_etcd_look(struct node *n);
struct instant node_etcd_deadline(const struct node *n);
/* Queues a command. Returns false if it cannot be written now. */
bool node_etcd_propose(struct node *n, const uint8_t *bytes, size_t size);
/* Tries once to append @m to the log as it is now. */
void node_etcd_change(struct node *n, const struct raft_membership *m);
bool node_etcd_is_slow(const struct node *n);
/* Whether this member's writes keep losing to those of others. */
bool node_etcd_is_starved(const struct node *n);
/* The member @id has said that of itself, or not. */
void node_etcd_make_room(struct node *n, node_id id, bool is_starved);
/* Reads from etcd as soon as possible. */
void node_etcd_poll(struct node *n);
/* Rule E9: the members that have long given no sign of life, counting those in @recorded as such. */
node_set node_etcd_absent(const struct node *n, node_set recorded);
/* Rule E3: whether another member may hold a lease of @service that we do not know. */
bool node_etcd_is_wary(const struct node *n, const char *service, usec_t ttl);

/* node-etcd-peers.c */
void node_etcd_peer_tell(struct node *n, node_id to);
void node_etcd_peers_tell(struct node *n);
void node_etcd_peers_told(struct node *n, node_id from, struct reader *r);
/* See backend_is_doubted() and backend_test(). */
bool node_etcd_peers_are_doubted(const struct node *n);
void node_etcd_peers_test(struct node *n);
/* Our log is about to be replaced by another. */
void node_etcd_peers_forget(struct node *n);
/* Whether all leases are held, ours confirmed, and each member that could write has a log that ends like ours. */
bool node_etcd_peers_vouch(const struct node *n);
bool node_etcd_peer_is_ahead(const struct node *n);
/* Whether all that could become master have the changes of keys up to @version on their disks. */
bool node_etcd_peers_have(const struct node *n, uint64_t version);

/* node-fill.c */

bool node_etcd_wants_entries(const struct node *n);
/* Sends the member @to the entries that it lacks. */
void node_fill(struct node *n, node_id to, struct etcd_mark end);
void node_fill_candidate(struct node *n, const struct raft_message *pre_vote);
void node_filled(struct node *n, node_id from, struct reader *r);

/* node-pledge.c */

void node_pledge_answer(struct node *n, node_id holder, const struct store_renewal *renewal);
void node_pledge_told(struct node *n, node_id from, struct reader *r);
void node_pledge_released(struct node *n, struct reader *r);

/* node-memo.c */

void node_memo_start(struct node *n, const char *text);
void node_memo_look(struct node *n);
void node_memo_stored(struct node *n, bool ok);
void node_memo_done(struct node_local_state *m);

/* node-etcd-move.c */
/* Whether our term is that of an entry from etcd, and so records no change of the store. */
bool node_etcd_was_last_store(const struct node *n);
/* Whether we use Raft, but we or another member have used etcd since the last election. */
bool node_etcd_is_returning(const struct node *n);
/* etcd has answered from @place. */
void node_etcd_set_place(struct node *n, uint64_t place);
/* A member that has not announced itself is taken to use Raft. */
bool node_shares_store(const struct node *n, node_id id);
/* Rule E8: whether a member that could become master is known to use another store than our etcd. */
bool node_etcd_has_rival(const struct node *n);
/* Records on the disk that this member has been started with the other store. */
void node_etcd_depart(struct node *n);
/* Whether all members use our etcd, and none has a better log than ours. */
bool node_etcd_log_is_best(const struct node *n);
/* These two say whether no member can still be continuing our log in the other store. */
bool node_etcd_all_have_moved(const struct node *n);
bool node_may_campaign(const struct node *n);
/* Rule E12: the members without which we may not repair etcd. None, if it needs no repair. */
node_set node_etcd_awaited(const struct node *n);

/* node-deposed.c */
void node_dismissed(struct node *n, node_id by, struct node_standing standing);
void node_depose(struct node *n, node_id by);

/* node-renewal.c */
/* Whether enough members have confirmed a renewal of @service that was sent at @since or later. */
bool node_renewal_is_confirmed(const struct node *n, size_t service, struct instant since);
/* Whether the log has the position that @renewal names. */
bool node_renewal_is_position_logged(const struct node *n, const struct store_renewal *renewal);
/* Sends the renewals that are due. */
void node_renewal_look(struct node *n);
/* See backend_renew(). */
uint64_t node_renewal_add(struct node *n, const struct service_renewal *r);
/* The confirmations that we have for @service no longer count. */
void node_renewal_forget(struct node *n, size_t service);
void node_renewal_answered(struct node *n, node_id from, struct reader *r);
void node_renewal_members_changed(struct node *n);

/* node-promise.c */
void node_promise_put(struct buffer *b, const struct store_renewal *renewal);
/* Returns whether this member confirms the direct @renewal. Adds no effect. */
bool node_promise_make(struct node *n, const struct store_renewal *renewal);
void node_promise_asked(struct node *n, node_id from, struct reader *r, bool is_adopted);
/* Takes the position in @renewal from an earlier process, which had applied the log up to @index. */
void node_promise_recall(struct node *n, const struct store_renewal *renewal, uint64_t index);
/* Rule E11: whether this member has promised not to take the lease yet. */
bool node_promise_bars(const struct node *n, const char *service);
void node_promise_relayed(struct node *n, node_id from, struct reader *r);
/* Rule D7: a leader has sent an expiry of a service that this member cannot append yet. */
void node_promise_withhold(struct node *n, const struct store_expiry *e);
/* Rules D4 and D6: every service counts as renewed now. */
void node_promise_assume_all(struct node *n);
/* Rule D3: this member may append an expiry of @epoch a TTL after the result, at the earliest. */
struct instant node_promise_noted(const struct node *n, const char *service, uint64_t epoch);
/* The stamp of the newest direct renewal that this member knows of the lease, or 0. */
uint64_t node_promise_stamp(const struct node *n, const struct store_expiry *e);
bool node_promise_position(const struct node *n, const char *service,
                           struct failover_position *ret);
void node_promise_applied(struct node *n, const struct store_result *result);
void node_promise_look(struct node *n);
struct instant node_promise_deadline(const struct node *n);

/* node-presence.c */
void node_presence_write_begun(struct node *n, uint64_t generation);
void node_presence_write_ended(struct node *n, uint64_t generation);
/* A new process of the member @id has connected. It may be of any version. */
void node_presence_restarted(struct node *n, node_id id);
void node_presence_tell(struct node *n, node_id to);
void node_presence_told(struct node *n, node_id from, struct reader *r);
/* Like node_renews_directly(), but for the members that do not vote too. */
bool node_presence_of_all(const struct node *n);
bool node_presence_all_rest(const struct node *n);
/* Our announcement is sent in this step, if it is due @within this time. */
void node_presence_hurry(struct node *n, usec_t within);
/* There is news for it. */
void node_presence_soon(struct node *n);
void node_presence_look(struct node *n);

/* node-link.c */

/* Behind an announcement: the stamps for the round trip, and the sender's links. */
void node_link_put(const struct node *n, node_id to, struct buffer *b);
void node_link_get(struct node *n, node_id from, struct reader *r);
/* Sends a message that fills a packet, if one is due. */
void node_link_probe(struct node *n, node_id to);
void node_link_probed(struct node *n, node_id from, struct reader *r);
void node_link_look(struct node *n);
/* How much longer than on a local network to wait for the member @id: about three round trips. */
usec_t node_link_slack(const struct node *n, node_id id);
usec_t node_link_slack_max(const struct node *n, node_set among);
/* The configured one, with the slack for the farthest member. */
usec_t node_election_timeout(const struct node *n);
/* Whether we have several round trips to each member that we hear. */
bool node_link_all_measured(const struct node *n);
/* Whether @a and @b exchange messages of any size, as far as we know. */
bool node_link_works(const struct node *n, node_id a, node_id b);
/* Whether the member @id and we hear each other. */
bool node_link_answers(const struct node *n, node_id id);
/* Whether the member @id has not caught up since its start, or has been behind us for seconds. */
bool node_link_lags(const struct node *n, node_id id);

/* node-leader.c */

void node_leader_look(struct node *n);

/* node-rest.c */
void node_rest_look(struct node *n);
/* We send or confirm renewals in this step. */
void node_rest_renewing(struct node *n);
/* We send or confirm a renewal of @service, which may be n_services for one that we do not know. */
void node_rest_travel_along(struct node *n, size_t service);
/* The pause of an append, behind what node_space_put() and node_space_get() handle. */
void node_rest_put(const struct raft_message *m, struct buffer *b);
void node_rest_get(struct raft_message *m, struct reader *r);

/* node-outage.c */
/* @from lives: a message or a connection has come. */
void node_outage_heard(struct node *n, node_id from);
/* Before the expiries are looked at. */
void node_outage_look(struct node *n);

/* node-expiry.c */
void node_expiry_look(struct node *n);
struct instant node_expiry_deadline(const struct node *n);
void node_expiry_asked(struct node *n, node_id from, struct reader *r);
void node_expiry_answered(struct node *n, node_id from, struct reader *r);
bool node_expiry_attests(const struct node *n, const struct store_expiry *e);
/* How many of @entries this member may append: up to the first expiry that it does not attest. */
size_t node_expiry_filter(struct node *n, const struct raft_message *m);
/*
 * Whether an expiry of @epoch, or of any service if that is 0, is proposed here or in the log, and
 * not applied yet. Entries up to @index_searched are skipped.
 */
bool node_expiry_is_pending(const struct node *n, uint64_t epoch, uint64_t index_searched);
/* Answers to what has been asked so far no longer count. */
void node_expiry_forget(struct node *n);
void node_receipt_add(struct node *n, uint64_t index, uint64_t term);
struct instant node_receipt_of(const struct node *n, uint64_t index, uint64_t term);

/* node-space.c */
void node_space_changed(struct node *n, bool is_full);
/* Behind an answer to an append: whether our disk is full. Members that say nothing have room. */
void node_space_put(const struct node *n, const struct raft_message *m, struct buffer *b);
void node_space_get(struct node *n, const struct raft_message *m, struct reader *r);
/* Whether a leader takes what the bytes of a command want: full disks have room for leases only. */
bool node_space_allows(const struct node *n, const uint8_t *bytes, size_t size);
/* Whoever cannot write lets somebody else lead who can. */
void node_space_look(struct node *n);
/* Whether the member @id answers us and can write. */
bool node_space_may_lead(const struct node *n, node_id id);
/*
 * If we lead, asks @next, or any member that may, to lead instead. They limit their own rate, but
 * an urgent request does not wait because of an attempt in an earlier term.
 */
void node_space_hand_over_to(struct node *n, node_id next, bool is_urgent);
void node_space_hand_over(struct node *n);

/* node-resign.c */
/* If we lead, somebody else shall. */
void node_resign(struct node *n);
/* Ends a drain once the services and the leadership have left. */
void node_resign_look(struct node *n);
struct instant node_resign_deadline(const struct node *n);

/* node-keep.c */
/* A copy of @size bytes, with a NUL byte behind them, that lives until the next step. */
char *node_keep(struct node *n, const char *bytes, size_t size);
void node_keep_clear(struct node *n);
void node_keep_free(struct node *n);

/* node-request.c */
/* Our copy has all that was stored before this process started. */
void node_set_current(struct node *n);
void node_request_write(struct node *n, uint64_t request, const struct store_key_command *key);
void node_request_read(struct node *n, uint64_t request, enum node_request_kind kind);
void node_request_forget(struct node *n, uint64_t request);
void node_request_applied(struct node *n, const struct store_result *result);
void node_request_refused(struct node *n, uint64_t sequence, bool is_full);
void node_request_leader_changed(struct node *n);
/* The store is another one, which may hold what was written here. */
void node_request_installed(struct node *n);
void node_request_read_ready(struct node *n, uint64_t context, bool ok, uint64_t index);
/* All reads up to those of @batch can be served once @index is applied. */
void node_request_confirm_reads(struct node *n, uint64_t batch, uint64_t index);
void node_request_clear_results(struct node *n);
void node_request_look(struct node *n);
/* Sends what is new, as one batch. */
void node_request_flush(struct node *n);
struct instant node_request_deadline(const struct node *n);
/* The number under which the leader's core knows a read: who asked, and its sequence there. */
uint64_t node_request_context(node_id node, uint64_t sequence);
/* @request 0: nobody is told. */
void node_answer(struct node *n, uint64_t request, enum node_outcome outcome,
                 const struct store_result *result, const char *text);

/* A change of the member list, encoded; takes over @bytes. */
void node_request_change(struct node *n, uint64_t request, uint8_t *bytes, size_t size);
/* The leader has decided about it: appended at @index, not now, or refused. */
void node_request_decided(struct node *n, uint64_t sequence, bool is_appended, bool is_for_later,
                          uint64_t index, const char *reason);

/* node-members.c */
void node_members_start(struct node *n);
void node_members_changed(struct node *n);
bool node_is_member(const struct node *n, node_id id);
void node_members_tell(struct node *n, node_id to);
void node_members_told(struct node *n, node_id from, struct reader *r);
void node_members_seen(struct node *n, node_id id, uint64_t incarnation);
void node_members_change(struct node *n, uint64_t request, const struct node_change *c);
void node_members_ask(struct node *n, struct node_request *q);
void node_members_asked(struct node *n, node_id from, struct reader *r);
void node_members_answered(struct node *n, node_id from, struct reader *r);
/* Makes this node the only member, without a quorum. Returns NULL, or why not. */
const char *node_members_secede(struct node *n, bool is_dry_run);
void node_members_look(struct node *n);
struct instant node_members_deadline(const struct node *n);

/* node-disk.c */
void node_disk_start(struct node *n);
void node_disk_greeted(struct node *n, const struct node_event *event);
/* Our log has passed a milestone. */
void node_disk_passed(struct node *n, const struct milestone *m);
void node_disk_told(struct node *n, node_id from, struct reader *r);
/* What the member list should say of @m and does not; NULL: nothing. */
const struct milestone *node_disk_news(const struct node *n, const struct member *m);

/* node-duplicate.c */
void node_twin_called(struct node *n, node_id id, uint32_t boot);
void node_twin_admitted(struct node *n, node_id id, uint32_t boot);
void node_twin_heard(struct node *n, node_id id);
void node_twin_hung_up(struct node *n, node_id id);
void node_twin_judged(struct node *n, node_id from, enum twin twin);
/* The last part of a presence. */
void node_duplicate_put(const struct node *n, struct buffer *b);
void node_duplicate_get(struct node *n, node_id from, struct reader *r);
/* Whether a lease that is over by our notes may live on what another machine confirms in our name. */
bool node_twin_spares(const struct node *n, const char *service);
void node_twin_look(struct node *n);
/* A machine that is kept out sends nothing: takes its messages off the list of effects. */
void node_twin_silence(struct node *n);

/* node-snapshot.c */
void node_snapshot_look(struct node *n);
struct instant node_snapshot_deadline(const struct node *n);
void node_snapshot_order(struct node *n);
void node_snapshot_taken(struct node *n, const struct node_event *event);
/* The member can be reached: what was on its way to it is lost. */
void node_snapshot_seen(struct node *n, node_id id);
void node_snapshot_wanted(struct node *n, node_id to);
void node_snapshot_read(struct node *n, const struct node_event *event);
void node_snapshot_replied(struct node *n, node_id from, struct reader *r);
void node_snapshot_received(struct node *n, node_id from, struct reader *r);
/* Installs the whole snapshot in @bytes once it is on disk. Returns false if it is unusable. */
bool node_snapshot_adopt(struct node *n, const struct buffer *bytes, uint64_t index, uint64_t term);
int node_snapshot_write_brief(const struct node *n, store_sink *sink, void *userdata);
void node_snapshot_written(struct node *n, const struct node_event *event);
void node_snapshot_installed(struct node *n, uint64_t index);
void node_snapshot_members_changed(struct node *n);
void node_snapshot_done(struct node *n);
