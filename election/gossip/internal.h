/* One member of the pool: all its parts, and what they share. */
#pragma once

#include "election/base/random.h"
#include "election/gossip/coordinate.h"
#include "election/gossip/intents.h"
#include "election/gossip/lamport.h"
#include "election/gossip/news.h"
#include "election/gossip/wire/message.h"
#include "election/gossip/wire/packet.h"

struct member;

/* --- tags.c: tags of members: names with values, which travel as one text of memberlist. */

struct tags {
        struct gossip_tag *list; /* by key */
        size_t n;
        char *text; /* to which they point */
};

void tags_done(struct tags *t);
void tags_decode(struct raw meta, struct tags *ret);
/* False if they are more than fits. */
bool tags_encode(const struct gossip_tag *tags, size_t n, struct buffer *b);
void tags_put_map(struct buffer *b, const struct gossip_tag *tags, size_t n);

/* --- round.c: the order in which members are probed: each one once in a round, and then in a new order. */

struct round {
        struct member **members;
        size_t n, n_max;
        size_t at;
};

void round_done(struct round *r);

/* In a place at random, or those who came together would be probed together. */
void round_add(struct round *r, struct member *m, struct random *random);
void round_remove(struct round *r, const struct member *m);

/* Whether all had their turn. round_begin() then comes before round_next(). */
bool round_is_over(const struct round *r);
void round_begin(struct round *r, struct random *random);
struct member *round_next(struct round *r);

/* --- watch.c: a closer look at a few members, so that a death is known in fractions of a second. */

enum {
        WATCHED_MAX = 8, /* members that we look at more often */
};

/* What we see of a member ourselves. */
struct watch {
        bool is_watched;
        bool is_proven; /* it has answered us, at this address and in this incarnation */
        bool has_asked; /* others, since it is late */
        struct instant next; /* look */
        struct instant vouched_until; /* other traffic makes a look needless until then */
        struct instant silent_since; /* the first ping without an answer; NEVER: there is none */
        struct instant refused_since; /* or NEVER */
        unsigned n_refused;
        bool is_confirmed; /* another one has no answer either */
        bool is_cut; /* nor is there a connection to it */
};

/* Whom we watch. */
struct watches {
        char close[GOSSIP_CLOSE_MAX]
                  [GOSSIP_NAME_SIZE]; /* who may be dead sooner than serf allows */
        struct endpoint homes[GOSSIP_CLOSE_MAX]; /* of each of those; port 0: unknown */
        size_t n_close;
        bool is_old; /* those below must be chosen anew */
        struct instant chosen_at;
        struct member *members[WATCHED_MAX];
        unsigned n;
};

/* Who may be dead sooner than serf allows. */
void watch_set_close(struct gossip *g, const struct gossip_event *event);
bool watch_is_close(const struct gossip *g, const struct member *m);
/* Whether @m is close, and the cluster's member list has it @at that place. */
bool watch_is_home(const struct gossip *g, const struct member *m, const struct endpoint *at);
/* Members have come, gone or changed: whom we watch is chosen again soon. */
void watch_choose_anew(struct gossip *g);
/* Nobody is watched until then: one of them is about to be freed. */
void watch_forget(struct gossip *g);
void watch_look(struct gossip *g);
struct instant watch_deadline(const struct gossip *g);
void watch_heard(struct gossip *g, struct member *m);
/* See GOSSIP_VOUCHED. @m may be NULL. */
void watch_vouched(struct gossip *g, struct member *m, usec_t within);
void watch_refused(struct gossip *g, struct member *m);
void watch_doubt(struct gossip *g, struct member *m);
/* Another member has no answer from @m either. */
void watch_confirm(struct member *m);
/* A ping over a connection has failed. */
void watch_cut(struct member *m);
void watch_reset(struct member *m);
void watch_evidence(struct gossip *g, const struct member *m, enum gossip_evidence evidence);

/* --- member.c: members as memberlist and serf have them; what is said about them, and what we believe of it. */

enum {
        ACCUSERS_MAX = 8, /* that are told apart */
        EVERYBODY_MAX = 16, /* others to whom urgent news go at once; of more, so many at random */
        PROTOCOL_CHECKSUM = 5, /* memberlist's versions, in which these came */
        PROTOCOL_NACK = 4,
        PROTOCOL_STREAM_PING = 3,
        PROTOCOL_RELAY = 5, /* serf's */
};

struct suspicion {
        struct instant since; /* NEVER: there is none */
        struct instant until; /* it is dead then */
        char *accusers[ACCUSERS_MAX]; /* the first one does not count */
        unsigned n_accusers;
        struct member *next; /* another suspect */
};

struct member {
        char *name;
        size_t n_name;

        /* As memberlist has it. */
        bool is_listed; /* false: forgotten there, remembered by serf */
        uint8_t state; /* NODE_… */
        struct instant state_since;
        uint32_t incarnation;
        uint8_t address[16]; /* as it came */
        size_t n_address;
        struct endpoint endpoint;
        uint8_t versions[VERSIONS_SIZE];
        struct raw meta; /* owned */
        struct suspicion suspicion;
        struct news_item *news; /* what is being said about it */

        /* As serf has it. */
        enum gossip_status status;
        uint64_t status_time;
        struct instant status_since;
        struct instant forget_at; /* FOREVER: not yet */
        uint64_t merge_time; /* while states are merged: what the other one has for status_time, */
        bool merge_left; /* and that it has left there */
        struct tags tags;

        struct watch watch;
        usec_t rtt; /* 0: unknown */
        struct ping_times ping_times;
        bool has_coordinate;
        struct gossip_coordinate coordinate; /* as it told us last */
        struct instant knows_ours_until;
};

/* The table of all that are known. */

struct member *member_find(const struct gossip *g, struct raw name);
struct member *member_by_endpoint(const struct gossip *g, const struct endpoint *e);
/* NULL if there is no room. */
struct member *member_add(struct gossip *g, struct raw name);
void member_remove(struct gossip *g, struct member *m);
void member_free(struct member *m);
/* Memberlist forgets it. */
void member_unlist(struct gossip *g, struct member *m);
static inline bool member_is_reachable(const struct member *m)
{
        return m->is_listed && m->state <= NODE_SUSPECT;
}
/* At most @n members at random of those that fit. @but goes to @fits. Returns how many. */
typedef bool member_fits(const struct gossip *g, const struct member *m, const struct member *but);
size_t member_choose(struct gossip *g, member_fits *fits, const struct member *but, size_t n,
                     struct member **ret);
/* Memberlist takes it for alive, and it is neither ourselves nor @but, which may be NULL. */
bool member_is_other(const struct gossip *g, const struct member *m, const struct member *but);

/* What is said about them. */

void member_alive(struct gossip *g, const struct message_node *a, struct raw bytes);
void member_suspected(struct gossip *g, const struct message_accusation *s, struct raw bytes);
void member_dead(struct gossip *g, const struct message_accusation *d, struct raw bytes);
/* We say it ourselves. */
void member_accuse(struct gossip *g, struct member *m, enum message_type type);
void member_set_meta(struct member *m, struct raw meta);
/* Tells the pool what we are now, under a higher incarnation than @incarnation. */
void member_announce(struct gossip *g, uint32_t incarnation);
struct message_node member_as_node(const struct member *m);
void member_look_at_suspects(struct gossip *g);
void member_end_suspicion(struct gossip *g, struct member *m);
struct instant member_suspects_deadline(const struct gossip *g);

/* --- ping.c: pings and their answers: ours, those of others, and those that we send for others. */

enum {
        PINGS_MAX = 1024, /* whose acks are still understood; a ring by sequence */
        RELAYS_MAX = 64, /* pings that we send for others at a time */
};

enum ping_purpose {
        PING_PROBE,
        PING_WATCH,
        PING_RELAY,
};

struct ping {
        uint32_t sequence; /* 0: none */
        enum ping_purpose purpose;
        struct member *member; /* NULL for a relay */
        size_t relay;
        struct instant sent;
};

/* A member that another one asks us to ping. */
struct relay {
        bool is_open;
        struct endpoint asker;
        uint32_t sequence; /* the asker's */
        uint32_t ours; /* of all our pings for it */
        struct endpoint target;
        char node[GOSSIP_NAME_SIZE];
        bool wants_nack;
        struct instant again;
        struct instant nack_at;
        struct instant end;
};

/* The members that we have asked to ping another one. */
struct relayers {
        unsigned n_nacks; /* that can come */
        usec_t round_trip_max;
};

struct pings {
        struct ping list[PINGS_MAX];
        uint32_t sequence;
        struct relay relays[RELAYS_MAX];
        unsigned n_relays;
        struct buffer place; /* ours, as acks carry it; empty: it has changed */
};

void ping_done(struct gossip *g);
uint32_t ping_member(struct gossip *g, struct member *m, enum ping_purpose purpose);
/*
 * What a wait for @m must allow for: its last round trip, which may include a stall, up to the timeout
 * of a probe. Until it is measured, that is the most for a member that is close, and 0 for others.
 */
usec_t ping_round_trip(const struct gossip *g, const struct member *m);
/* Others are asked to ping @m under @sequence. */
struct relayers ping_by_others(struct gossip *g, struct member *m, uint32_t sequence, size_t n);
uint32_t ping_expect(struct gossip *g, struct member *m, enum ping_purpose purpose);
void ping_heard(struct gossip *g, const struct endpoint *from, const struct message_ping *p);
void ping_asked(struct gossip *g, const struct endpoint *from, const struct message_ping *p);
void ping_acked(struct gossip *g, const struct endpoint *from, const struct message_ack *a);
void ping_nacked(struct gossip *g, const struct message_ack *a);
void ping_forget(struct gossip *g, const struct member *m);
void ping_look(struct gossip *g);
struct instant ping_deadline(const struct gossip *g);

/* --- probe.c: the look at each member in turn, and how far we trust it. */

enum {
        HEALTH_MAX = 7,
};

/* The look at one member in its turn. */
struct probe {
        struct member *member; /* NULL: none is under way */
        uint32_t sequence;
        bool is_acked;
        bool has_asked;
        unsigned n_nacks_wanted, n_nacks;
        struct instant late_at;
};

struct probing {
        struct round round;
        struct probe now;
        struct instant at; /* the next one */
        unsigned health; /* 0: all is well; else probes take so much longer */
};

void probe_init(struct gossip *g);
void probe_done(struct gossip *g);
/* Members that have a turn in each round. */
void probe_add(struct gossip *g, struct member *m);
void probe_forget(struct gossip *g, const struct member *m);
void probe_look(struct gossip *g);
/*
 * Other traffic has woken the members, and will again @within. A probe that is due before then begins
 * now, which saves us and its target a wake-up.
 */
void probe_join(struct gossip *g, usec_t within);
/* Whether an answer to @sequence is the first one, and comes before others were asked for one. */
bool probe_is_fresh(const struct gossip *g, uint32_t sequence);
void probe_acked(struct gossip *g, uint32_t sequence);
void probe_nacked(struct gossip *g, uint32_t sequence);
struct instant probe_deadline(const struct gossip *g);
void health_add(struct gossip *g, int n);

/* --- spread.c: news on their way to all: packets with as many of them as fit, in rounds. */

enum {
        PACKETS_MAX = 256, /* that leave in one step, however much was asked in it */
};

struct spreading {
        struct news news;
        struct instant at; /* the next round */
        bool is_urgent; /* what waits goes to everybody at once, */
        struct instant urgent_at; /* but not before */
        struct buffer packet; /* one that is being made: its messages, */
        size_t lengths[PACKET_COMPOUND_MAX]; /* and where they end */
        size_t n_lengths;
        unsigned n_packets; /* in this step */
};

void spread_init(struct gossip *g);
void spread_done(struct gossip *g);
/* A message that goes to all. @about is the member that it tells of, or NULL. */
void spread(struct gossip *g, enum news_kind kind, struct member *about, struct raw message);
/* What waits is told at once, not in the next round. */
void spread_hurry(struct gossip *g);
void spread_look(struct gossip *g);
struct instant spread_deadline(const struct gossip *g);
/* Sends one message alone, or with others that wait if @with_news. */
void spread_send(struct gossip *g, const struct endpoint *to, const struct member *member,
                 struct raw message, bool with_news);
void spread_send_two(struct gossip *g, const struct member *to, struct raw first,
                     struct raw second);

/* --- exchange.c: whole states are exchanged with one other member at a time, over connections. */

enum {
        STREAMS_MAX = 64, /* connections of ours */
        MERGED_MAX = 2 * GOSSIP_MEMBERS_MAX, /* elements of a list in a state; more are not read */
};

enum stream_purpose {
        STREAM_JOIN, /* somebody waits for it */
        STREAM_SEED, /* nobody does */
        STREAM_REUNION, /* the same, with one who was in the pool with us */
        STREAM_EXCHANGE,
        STREAM_PING,
};

struct stream {
        uint64_t id; /* 0: free */
        enum stream_purpose purpose;
        struct endpoint peer;
        uint64_t request;
        uint32_t sequence;
};

/* Orders to join that are not answered yet: one for each request. */
struct joining {
        uint64_t request;
        size_t n_open;
        size_t n_joined;
        bool replay; /* what was said before is heard, too */
};

struct exchanges {
        struct stream streams[STREAMS_MAX];
        uint64_t n_streams; /* so far */
        struct joining joinings[STREAMS_MAX];
        struct endpoint seeds[GOSSIP_SEEDS_MAX];
        size_t n_seeds;
        struct instant seeds_at;
        struct instant returned_at; /* no exchange with a returned member before this */
        struct instant at; /* the next one */
};

void exchange_init(struct gossip *g);
/* Whom to look for while they are not with us. */
void exchange_set_seeds(struct gossip *g, const struct gossip_event *event);
void exchange_requested(struct gossip *g, const struct gossip_event *event);
void exchange_replied(struct gossip *g, const struct gossip_event *event);
void exchange_join(struct gossip *g, const struct gossip_event *event);
/* Tries to find a member again; nobody waits for it. */
void exchange_try(struct gossip *g, const struct endpoint *peer);
/* @m counts as gone but has pinged us, so gossip about its return has missed us. */
void exchange_with_returned(struct gossip *g, const struct member *m);
/* Over a connection, for whom datagrams do not reach. False if there is no place for it. */
bool exchange_ping(struct gossip *g, struct member *m, uint32_t sequence);
void exchange_look(struct gossip *g);
/* Whoever waits for an answer gets @text. */
void exchange_give_up(struct gossip *g, const char *text);
struct instant exchange_deadline(const struct gossip *g);

/* --- serf.c: what serf knows beyond memberlist: who has left, who has failed, and our own leave. */

enum leaving {
        NOT_LEAVING,
        LEAVING_INTENT, /* the intent is on its way */
        LEAVING_DEAD, /* our own death is */
        LEAVING_LINGER, /* we answer a little longer */
        HAS_LEFT,
};

struct serf {
        uint64_t clock; /* of members */
        struct intents intents;
        enum leaving leaving;
        uint64_t leave_request;
        struct instant leave_until;
        struct instant reconnect_at;
        struct instant reap_at;
};

/* Behind @last, the newest time of an earlier process. */
void serf_init(struct gossip *g, uint64_t last);
void serf_joined(struct gossip *g, struct member *m);
void serf_left(struct gossip *g, struct member *m);
void serf_updated(struct gossip *g, struct member *m);
void serf_intent(struct gossip *g, const struct message *m);
void serf_announce_join(struct gossip *g);
/*
 * If @m has been leaving for longer than a leave takes, sends it a leave in its name. A member that
 * means to stay refutes that with a join, which corrects the whole pool.
 */
void serf_check_leaving(struct gossip *g, const struct member *m);
void serf_force_leave(struct gossip *g, const struct gossip_event *event);
void serf_leave(struct gossip *g, uint64_t request);
void serf_put_state(struct gossip *g, struct buffer *b);
void serf_merge_state(struct gossip *g, const struct message_serf_state *s, bool is_own_join);
void serf_look(struct gossip *g);
struct instant serf_deadline(const struct gossip *g);

/* --- event.c: user events: each member hears each one once, and hands it on. */

void event_heard(struct gossip *g, const struct message_event *e, struct raw bytes);
void event_send(struct gossip *g, const struct gossip_event *event);
void event_put_seen(struct gossip *g, struct buffer *b);
void event_merge_seen(struct gossip *g, struct raw events);

/* --- query.c: queries: those of others that we may answer, and our own with their answers. */

enum {
        ASKED_MAX = 128, /* queries of others that wait for our answer */
};

/* A query of somebody else that we may still answer. */
struct asked {
        uint64_t time; /* 0: free */
        uint32_t id;
        struct endpoint peer;
        uint8_t relays;
        char source[GOSSIP_NAME_SIZE];
        struct instant end;
};

/* A query of ours. */
struct question {
        uint64_t request;
        bool is_internal; /* about our own name; nobody else waits */
        uint64_t time;
        uint32_t id;
        struct instant end;
        char **acked;
        size_t n_acked, n_acked_max;
        char **responded;
        size_t n_responded, n_responded_max;
        size_t n_for_us, n_against_us; /* of a question about our name */
        struct question *next;
};

struct queries {
        struct lamport clock;
        struct asked asked[ASKED_MAX];
        struct question *open; /* of ours */
};

/* As lamport_init(). */
void query_init(struct gossip *g, uint64_t last, uint64_t secret);
void query_heard(struct gossip *g, const struct message_query *q, struct raw bytes);
void query_responded(struct gossip *g, const struct message_response *r);
void query_relay(struct gossip *g, const struct message_relay *r);
void query_ask(struct gossip *g, const struct gossip_event *event);
void query_ask_about_us(struct gossip *g);
void query_forget(struct gossip *g, uint64_t request);
void query_respond(struct gossip *g, const struct gossip_event *event);
void query_look(struct gossip *g);
void query_give_up(struct gossip *g, const char *text);
void query_done(struct gossip *g);
struct instant query_deadline(const struct gossip *g);

/* --- filter.c: for whom a query is meant. */

/* Whether a query with these encoded filters is meant for us. */
bool filter_matches(struct gossip *g, struct raw filters);
void filter_put(struct buffer *b, const struct gossip_query *q);

/* --- keys.c: orders for the keyrings of the pool, which travel as queries. */

/* What a question for our keyring wants. False: it is none. */
bool keys_question(struct gossip *g, const struct message_query *q, struct gossip_effect *ret);
void keys_put_answer(struct buffer *b, const struct gossip_keyring *k);

/* --- gossip.c: the whole, and what all parts use. */

/* Memory for effects, until the next step. */
struct kept {
        struct kept *next;
        uint8_t bytes[];
};

struct gossip {
        struct gossip_times times;
        size_t seal_bytes;
        struct instant now;
        struct instant ran_until; /* when we wanted to run next */
        struct instant starved_until; /* we came too late: nobody is judged before */
        struct random random;

        struct member **members; /* by name */
        size_t n_members, n_members_max;
        size_t n_listed; /* by memberlist */
        size_t n_alive; /* alive or suspected there, ourselves included */
        struct member *self;
        struct member *suspects;
        struct place place;

        struct pings pings;
        struct probing probing;
        struct watches watches;
        struct spreading spreading;
        struct exchanges exchanges;
        struct serf serf;
        struct lamport events;
        struct queries queries;

        struct packet_space space;
        struct buffer scratch; /* a message that is being made */
        struct buffer out; /* a packet with its layers */
        unsigned n_expressions; /* in this step */
        struct gossip_effect *effects;
        size_t n_effects, n_effects_max;
        struct kept *kept;
        struct gossip_stats stats;
};

struct gossip_effect *gossip_add(struct gossip *g, enum gossip_effect_type type);
/* A copy that lives until the next step, with a NUL byte behind it. */
const void *gossip_keep(struct gossip *g, struct raw bytes);
void gossip_note(struct gossip *g, enum gossip_note note, struct raw name,
                 const struct endpoint *peer);
void gossip_answer(struct gossip *g, uint64_t request, bool ok, size_t count, const char *text);
void gossip_dropped(struct gossip *g, enum gossip_drop why);
/* What a message says or asks. @from is where its packet came from. */
void gossip_heard(struct gossip *g, const struct endpoint *from, struct raw bytes);
/* Whether @what, an encoded value, is heard of for the first time by the clock @l. */
bool gossip_is_new(struct gossip *g, struct lamport *l, uint64_t time, struct raw what);
/* Encodes @m into g->scratch. */
struct raw gossip_encode(struct gossip *g, const struct message *m);
unsigned gossip_log10_up(size_t n); /* rounded up */
