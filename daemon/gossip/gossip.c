/*
 * Between the core of gossip and the world: what comes in becomes an event with the time of now, what
 * the core wants done is carried out. Nothing is decided here.
 */
#include "daemon/gossip/gossip.h"

#include <errno.h>
#include <event2/event.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "daemon/base/entropy.h"
#include "daemon/base/journal.h"
#include "daemon/base/worker.h"
#include "daemon/gossip/internal.h"
#include "daemon/gossip/keyring.h"
#include "election/base/memory.h"
#include "system/clock.h"
#include "system/loop.h"

#define REMEMBER_AFTER USEC_PER_SEC /* what has happened: often more follows */
#define NOTE_INTERVAL                                                                              \
        USEC_PER_SEC /* between two of a kind in the journal: others bring them about */
#define FOREIGN_INTERVAL (60 * USEC_PER_SEC) /* the same for those whom we do not understand */
#define TIMER_MAX (10 * USEC_PER_SEC)
#define LOOK_UP_SECONDS 60 /* names in the configuration: machines move */

enum { KEY_ORDERS_MAX = 4 }; /* that come in one step */

/* Somebody who hears. */
struct listener {
        bool replay; /* of an order to join */
        uint64_t request; /* 0: all that is not an answer */
        gossip_listener *hear;
        void *userdata;
        struct listener *prev, *next;
};

/* For our keyring; carried out when the core has finished its step. */
struct key_order {
        enum gossip_key_order order;
        struct seal_key key;
        uint64_t time;
        uint32_t id;
};

struct gossiper {
        struct event_base *base;
        const struct conf *conf;
        struct gossip *core;
        struct gossip_socket *socket;
        struct gossip_streams *streams;
        struct keyring keyring;
        struct envelope envelope; /* with a copy of its keys */
        uint64_t n_foreign;
        struct loop_timer timer;
        struct instant timer_at; /* FOREVER: not armed */
        struct loop_timer remember;
        bool is_to_remember;
        struct worker *writer; /* of the file: the loop must not wait for a disk */
        bool is_writing;
        struct gossip_memory memory; /* of the start */
        char memory_path[PATH_MAX];
        gossip_listener *all;
        void *all_userdata;
        struct listener *listeners;
        uint64_t n_requests;
        struct contacts *contacts;
        struct loop_timer look_up; /* comes when names in the configuration are looked up again */
        struct endpoint seeds[CONTACTS_MAX]; /* where those are that the configuration names */
        size_t n_seeds;
        bool is_seed_lost; /* and the journal has it */
        struct key_order key_orders[KEY_ORDERS_MAX];
        unsigned n_key_orders;
        struct instant noted_at[GOSSIP_NOTES];
        struct instant foreign_noted_at;
        struct instant now;
};

static void feed(struct gossiper *g, struct gossip_event *event);

/* Keys. */

static void queue_key_order(struct gossiper *g, const struct gossip_effect *e)
{
        struct key_order *o = &g->key_orders[g->n_key_orders];

        if (g->n_key_orders == KEY_ORDERS_MAX || e->payload.n > sizeof(o->key.bytes))
                return; /* the asker sees that one answer is missing */
        *o = (struct key_order){ .order = e->key_order, .time = e->time, .id = e->id };
        o->key.n = e->payload.n;
        memcpy(o->key.bytes, e->payload.bytes, e->payload.n);
        g->n_key_orders++;
}

static void answer_key_order(struct gossiper *g, const struct key_order *o, const char *problem)
{
        char texts[GOSSIP_KEYS_MAX][SEAL_KEY_TEXT_SIZE];
        struct gossip_keyring answer = { .ok = !problem, .text = problem ? problem : "" };
        struct gossip_event event = { .type = GOSSIP_KEYS_DONE,
                                      .query_time = o->time,
                                      .query_id = o->id,
                                      .keyring = &answer };

        for (size_t i = 0; o->order == GOSSIP_KEY_LIST && i < g->envelope.keys.n; i++) {
                seal_key_print(&g->envelope.keys.keys[i], texts[i]);
                answer.keys[answer.n_keys++] = (struct raw){ (const uint8_t *)texts[i],
                                                             strlen(texts[i]) };
        }
        feed(g, &event);
}

struct keys_job {
        struct job job;
        const struct conf *conf;
        struct keyring keyring;
        struct key_order order; /* to be answered, if it has a key */
        int result;
};

static void write_keys(struct job *job)
{
        struct keys_job *j = (struct keys_job *)job;

        j->result = keyring_save(j->conf, &j->keyring);
}

static void on_keys_written(struct job *job, void *userdata)
{
        const struct keys_job *j = (struct keys_job *)job;

        if (j->result < 0)
                (void)log_warning(j->result, "cannot save the gossip keys");
        if (j->order.key.n > 0)
                answer_key_order(userdata, &j->order, j->result < 0 ? "Cannot write the keyring file" : NULL);
}

static void use_keys(struct gossiper *g, struct key_order order)
{
        struct keys_job j = { { write_keys, on_keys_written }, g->conf, g->keyring, order, -EAGAIN };

        g->envelope.keys = g->keyring.keys;
        if (!worker_add(g->writer, must_copy(&j, sizeof(j))))
                on_keys_written(&j.job, g);
}

static void carry_out_key_order(struct gossiper *g, const struct key_order *o)
{
        const char *problem = keyring_order(&g->keyring, o->order, (struct raw){ o->key.bytes, o->key.n });

        if (problem || o->order == GOSSIP_KEY_LIST)
                answer_key_order(g, o, problem);
        else
                use_keys(g, *o);
}

static void warn_if_unencrypted(const struct gossiper *g)
{
        if (conf_tls_is_on(g->conf) && !conf_closes_itself(g->conf) && !gossiper_is_sealed(g))
                (void)log_warning(0, CONF_GOSSIP_UNENCRYPTED);
}

/* With its former keys, this member could not talk to the pool. */
static void use_keys_of_cluster(struct gossiper *g)
{
        const struct conf_cluster *cluster = &g->conf->cluster;
        struct endpoint homes[MEMBERS_MAX];
        size_t n = 0;

        use_keys(g, (struct key_order){ 0 });
        warn_if_unencrypted(g);
        if (gossiper_is_sealed(g))
                log_info("gossip: using the keys of the cluster");
        for (size_t i = 0; i < cluster->n_members; i++)
                if (cluster->members[i]->id != g->conf->self)
                        homes[n++] = (struct endpoint){ cluster->members[i]->address, cluster->members[i]->gossip_port };
        gossiper_members_changed(g);
        (void)gossiper_order(g, &(struct gossip_event){ .type = GOSSIP_JOIN, .endpoints = homes, .n_endpoints = n },
                             NULL, NULL);
}

void gossiper_greet(const struct gossiper *g, bool has_tls, struct buffer *b)
{
        keyring_put_greeting(g->conf, &g->keyring, has_tls, b);
}

bool gossiper_hear_keys(struct gossiper *g, bool has_tls, struct raw message, struct buffer *reply)
{
        enum keyring_news news = keyring_hear(g->conf, &g->keyring, has_tls, message, reply);

        if (news == KEYRING_CHANGED)
                use_keys_of_cluster(g);
        return news == KEYRING_BOTH_UNDECIDED;
}

bool gossiper_is_undecided(const struct gossiper *g)
{
        return g->keyring.is_undecided;
}

void gossiper_decide_keys(struct gossiper *g)
{
        g->keyring.is_undecided = false;
        use_keys_of_cluster(g);
}

/* Several members may make a key at once. Their greetings leave all with the same one. */
void gossiper_follow_stage(struct gossiper *g, bool is_closed)
{
        const bool is_wanted = keyring_is_wanted(g->conf);
        struct keyring k = { 0 };

        if (g->keyring.is_undecided ? !is_wanted
                                    : is_closed && is_wanted && !gossiper_is_sealed(g) && keyring_make(&k) == 0) {
                g->keyring = k;
                use_keys_of_cluster(g);
        }
}

/* Effects. */

static void send_datagram(struct gossiper *g, const struct gossip_effect *e)
{
        struct buffer b = { 0 };

        if (envelope_put_datagram(&g->envelope, (struct raw){ e->bytes, e->n }, &b) == 0)
                gossip_socket_send(g->socket, &e->peer, (struct raw){ b.bytes, b.n });
        buffer_done(&b);
}

static void tell_listeners(struct gossiper *g, const struct gossip_effect *e);

/* Words for a note, and how important they are. */
static int word(const struct gossip_effect *e, char *ret, size_t size)
{
        char peer[ADDRESS_SIZE];

        endpoint_print(&e->peer, peer, sizeof(peer));
        switch (e->note) {
        case GOSSIP_NOTE_REFUTED:
                (void)snprintf(ret, size, "another member has reported this node as dead; refuted");
                return LOG_INFO;
        case GOSSIP_NOTE_CONFLICT:
                (void)snprintf(ret, size, "another member at %s also has the name %s", peer,
                               e->name);
                return LOG_WARNING;
        case GOSSIP_NOTE_OUR_NAME:
                (void)snprintf(ret, size, "another node at %s has the same name as this one, %s", peer, e->name);
                return LOG_WARNING;
        case GOSSIP_NOTE_JOIN_FAILED:
                (void)snprintf(ret, size, "cannot exchange state with %s: %s", peer, e->text);
                return LOG_INFO;
        case GOSSIP_NOTE_FULL:
                (void)snprintf(ret, size, "too many members: %s was left out", e->name);
                return LOG_WARNING;
        case GOSSIP_NOTE_STARVED:
        case GOSSIP_NOTES:
                break;
        }
        (void)snprintf(ret, size, "this node was delayed, so missed answers do not count");
        return LOG_DEBUG;
}

static void journal(struct gossiper *g, const struct gossip_effect *e)
{
        char text[GOSSIP_NAME_SIZE + 2 * GOSSIP_TEXT_SIZE];
        int priority = word(e, text, sizeof(text));

        if (!instant_reached(instant_after(g->noted_at[e->note], NOTE_INTERVAL), g->now))
                return;
        g->noted_at[e->note] = g->now;
        log_event(&(struct log_fields){ .priority = priority }, "gossip: %s", text);
        if (priority < LOG_DEBUG)
                gossiper_log(g, text);
}

void gossiper_log(struct gossiper *g, const char *text)
{
        tell_listeners(g, &(struct gossip_effect){ .type = GOSSIP_NOTE, .name = "", .text = text });
}

static void remember_later(struct gossiper *g)
{
        if (g->is_to_remember)
                return;
        g->is_to_remember = true;
        loop_timer_start(&g->remember, REMEMBER_AFTER);
}

static bool is_answer(const struct gossip_effect *e)
{
        return e->type == GOSSIP_ANSWERED || e->type == GOSSIP_ACKED || e->type == GOSSIP_RESPONDED;
}

static void tell_listeners(struct gossiper *g, const struct gossip_effect *e)
{
        uint64_t request = is_answer(e) ? e->request : 0;
        struct listener *l, *next;

        if (request == 0)
                g->all(g->all_userdata, e);
        DL_FOREACH_SAFE(g->listeners, l, next) {
                if (l->request != request)
                        continue;
                if (e->type == GOSSIP_ANSWERED)
                        DL_DELETE(g->listeners, l);
                l->hear(l->userdata, e);
                if (e->type == GOSSIP_ANSWERED)
                        free(l);
        }
}

static void carry_out(struct gossiper *g, const struct gossip_effect *e)
{
        switch (e->type) {
        case GOSSIP_SEND:
                send_datagram(g, e);
                return;
        case GOSSIP_CONNECT:
                gossip_streams_ask(g->streams, e->stream, &e->peer, (struct raw){ e->bytes, e->n });
                return;
        case GOSSIP_REPLY:
                gossip_streams_reply(g->streams, e->stream, (struct raw){ e->bytes, e->n });
                return;
        case GOSSIP_KEYRING:
                queue_key_order(g, e);
                return;
        case GOSSIP_NOTE:
                journal(g, e);
                return;
        case GOSSIP_EXPELLED:
                (void)log_error(0,
                                "gossip: most members know another node by this name; gossip is off here until "
                                "failoverd is restarted");
                break;
        case GOSSIP_CHANGED:
        case GOSSIP_HEARD_EVENT:
        case GOSSIP_HEARD_QUERY:
                remember_later(g);
                break;
        case GOSSIP_ANSWERED:
        case GOSSIP_ACKED:
        case GOSSIP_RESPONDED:
        case GOSSIP_EVIDENCE:
                break;
        }
        tell_listeners(g, e);
}

/* The loop's clock has other units: a timer that comes early does no harm, and is armed anew then. */
static void arm_timer(struct gossiper *g)
{
        struct instant deadline = gossip_deadline(g->core);
        usec_t wait = instant_until(deadline, g->now);

        if (g->timer_at.usec == deadline.usec)
                return;
        if (wait > TIMER_MAX)
                wait = TIMER_MAX;
        (void)event_base_update_cache_time(g->base); /* or it is early by this turn */
        loop_timer_start(&g->timer, wait);
        g->timer_at = deadline;
}

static void feed(struct gossiper *g, struct gossip_event *event)
{
        struct gossip_effects effects;

        g->now = instant_later(clock_now(), g->now);
        event->now = g->now;
        gossip_step(g->core, event, &effects);
        for (size_t i = 0; i < effects.n; i++)
                carry_out(g, &effects.list[i]);
        if (g->n_key_orders > 0) {
                struct key_order order = g->key_orders[--g->n_key_orders];

                carry_out_key_order(g, &order);
        }
        arm_timer(g);
}

/* Events. */

static void on_timer(void *userdata)
{
        struct gossiper *g = userdata;

        g->timer_at = INSTANT_FOREVER;
        feed(g, &(struct gossip_event){ .type = GOSSIP_TIMEOUT });
}

/* Whoever has a wrong key would else look for it in vain: nobody answers it in words. */
static void on_foreign(void *userdata, const struct endpoint *from)
{
        struct gossiper *g = userdata;
        char text[ADDRESS_SIZE + 80], address[ADDRESS_SIZE];

        if (g->keyring.is_undecided)
                return;
        g->n_foreign++;
        if (!instant_reached(instant_after(g->foreign_noted_at, FOREIGN_INTERVAL), clock_now()))
                return;
        g->foreign_noted_at = clock_now();
        address_print(&from->address, address, sizeof(address));
        (void)snprintf(text, sizeof(text),
                       "cannot decrypt messages from %s: it has a different key or label, or none", address);
        (void)log_warning(0, "gossip: %s", text);
        gossiper_log(g, text);
}

static void on_received(void *userdata, const struct endpoint *from, struct raw bytes)
{
        struct gossiper *g = userdata;
        struct buffer text = { 0 };

        if (envelope_open_datagram(&g->envelope, bytes, &text) == 0)
                feed(g, &(struct gossip_event){ .type = GOSSIP_PACKET,
                                                .peer = *from,
                                                .bytes = text.bytes,
                                                .n = text.n });
        else
                on_foreign(g, from);
        buffer_done(&text);
}

static void on_refused(void *userdata, const struct endpoint *peer)
{
        feed(userdata, &(struct gossip_event){ .type = GOSSIP_REFUSED, .peer = *peer });
}

static void on_requested(void *userdata, uint64_t stream, const struct endpoint *from,
                         struct raw text)
{
        feed(userdata, &(struct gossip_event){ .type = GOSSIP_REQUESTED,
                                               .stream = stream,
                                               .peer = *from,
                                               .bytes = text.bytes,
                                               .n = text.n });
}

static void on_replied(void *userdata, uint64_t stream, struct raw text, const char *problem)
{
        feed(userdata, &(struct gossip_event){ .type = GOSSIP_REPLIED,
                                               .stream = stream,
                                               .bytes = text.bytes,
                                               .n = text.n,
                                               .text = problem });
}

struct memory_job {
        struct job job;
        const char *path;
        int result;
        size_t n;
        uint8_t bytes[];
};

static void write_memory(struct job *job)
{
        struct memory_job *j = (struct memory_job *)job;

        j->result = gossip_memory_write(j->path, j->bytes, j->n);
}

static void on_memory_written(struct job *job, void *userdata)
{
        const struct memory_job *j = (struct memory_job *)job;
        struct gossiper *g = userdata;

        g->is_writing = false;
        if (j->result < 0)
                (void)log_warning(j->result, "cannot save the list of gossip members in %s", j->path);
}

static struct job *memory_job_new(const struct gossiper *g)
{
        _cleanup_(buffer_done) struct buffer text = { 0 };
        struct memory_job *j;

        gossip_memory_print(g->core, &text);
        j = must_alloc(1, sizeof(*j) + text.n);
        j->job = (struct job){ .run = write_memory, .done = on_memory_written };
        j->path = g->memory_path;
        j->n = text.n;
        memcpy(j->bytes, text.bytes, text.n);
        return &j->job;
}

static void on_remember(void *userdata)
{
        struct gossiper *g = userdata;

        g->is_to_remember = false;
        if (g->memory.n > 0 && gossip_n_members(g->core) > 1) { /* it has led us to the others */
                g->memory.n = 0;
                gossiper_members_changed(g);
        }
        if (g->is_writing || !worker_add(g->writer, memory_job_new(g)))
                remember_later(g);
        else
                g->is_writing = true;
}

/* Orders. */

static struct listener *add_listener(struct gossiper *g, uint64_t request, gossip_listener *hear,
                                     void *userdata)
{
        struct listener *l = must_alloc(1, sizeof(*l));

        *l = (struct listener){ .request = request, .hear = hear, .userdata = userdata };
        DL_APPEND(g->listeners, l);
        return l;
}

uint64_t gossiper_order(struct gossiper *g, struct gossip_event *order, gossip_listener *answered,
                        void *userdata)
{
        order->request = ++g->n_requests;
        if (answered)
                (void)add_listener(g, order->request, answered, userdata);
        feed(g, order);
        return order->request;
}

static struct listener *find_listener(const struct gossiper *g, uint64_t request)
{
        struct listener *l;

        DL_SEARCH_SCALAR(g->listeners, l, request, request);
        return l;
}

uint64_t gossiper_join(struct gossiper *g, const struct gossip_contacts *by,
                       gossip_listener *answered, void *userdata)
{
        uint64_t number = ++g->n_requests;

        add_listener(g, number, answered, userdata)->replay = by->replay;
        contacts_find(g->contacts, number, by->list, by->n);
        return number;
}

void gossiper_forget(struct gossiper *g, uint64_t number)
{
        struct listener *l, *next;

        DL_FOREACH_SAFE(g->listeners, l, next) {
                if (l->request != number)
                        continue;
                DL_DELETE(g->listeners, l);
                free(l);
        }
        feed(g, &(struct gossip_event){ .type = GOSSIP_FORGET, .request = number });
}

void gossiper_tell(struct gossiper *g, struct gossip_event *event)
{
        feed(g, event);
}

uint64_t gossiper_order_keys(struct gossiper *g, enum gossip_key_order order, const char *text,
                             gossip_listener *answered, void *userdata, const char **ret_problem)
{
        const char *name = gossip_key_question_name(order);
        struct gossip_query query = { .name = { (const uint8_t *)name, strlen(name) } };
        struct gossip_event event = { .type = GOSSIP_ASK, .query = &query };
        struct seal_key key = { 0 };
        struct buffer payload = { 0 };
        uint64_t number;

        *ret_problem = g->envelope.keys.n == 0 ? "gossip is not encrypted: there are no keys"
                                               : NULL;
        if (g->keyring.is_undecided)
                *ret_problem = "there is no key yet: the members must connect with TLS first";
        if (!*ret_problem && text &&
            !seal_key_parse((struct raw){ (const uint8_t *)text, strlen(text) }, &key))
                *ret_problem = "a key must be 16, 24 or 32 bytes in base64";
        if (*ret_problem)
                return 0;
        gossip_key_question_encode(&payload, (struct raw){ key.bytes, key.n });
        query.payload = (struct raw){ payload.bytes, payload.n };
        number = gossiper_order(g, &event, answered, userdata);
        buffer_done(&payload);
        return number;
}

void gossiper_listen(struct gossiper *g, gossip_listener *listener, void *userdata)
{
        (void)add_listener(g, 0, listener, userdata);
}

void gossiper_unlisten(struct gossiper *g, void *userdata)
{
        struct listener *l, *next;

        DL_FOREACH_SAFE(g->listeners, l, next) {
                if (l->request != 0 || l->userdata != userdata)
                        continue;
                DL_DELETE(g->listeners, l);
                free(l);
        }
}

const struct gossip *gossiper_core(const struct gossiper *g)
{
        return g->core;
}

const char *gossiper_name(const struct gossiper *g)
{
        return g->conf->node.name;
}

struct gossip_member gossiper_changed(const struct gossiper *g, const struct gossip_effect *e)
{
        struct gossip_member m = { .name = e->name, .endpoint = e->peer };

        (void)gossip_member_by_name(g->core, e->name, &m); /* or it is forgotten */
        return m;
}

uint64_t gossiper_n_foreign(const struct gossiper *g)
{
        return g->n_foreign;
}

bool gossiper_is_sealed(const struct gossiper *g)
{
        return g->envelope.keys.n > 0;
}

/* Where to look for the pool. */

static void find_seeds(struct gossiper *g)
{
        struct contact list[CONF_TEXTS_MAX];
        bool has_names = false;
        size_t n = 0;

        for (char **join = g->conf->gossip.join; *join && n < CONF_TEXTS_MAX; join++) {
                if (contact_parse(*join, GOSSIP_PORT, &list[n]) < 0)
                        continue; /* "": none */
                has_names = has_names || list[n].host[0];
                n++;
        }
        if (has_names)
                loop_timer_start(&g->look_up, LOOK_UP_SECONDS * USEC_PER_SEC);
        contacts_find(g->contacts, 0, list, n);
}

static void on_look_up(void *userdata)
{
        find_seeds(userdata);
}

/* Who cannot be found now is looked for where it was. */
static void found_seeds(struct gossiper *g, const struct endpoint *list, size_t n,
                        const char *problem)
{
        if (problem[0] && !g->is_seed_lost)
                (void)log_warning(0, "gossip: %s", problem);
        g->is_seed_lost = problem[0] != '\0';
        if (g->is_seed_lost && n < g->n_seeds)
                return;
        memcpy(g->seeds, list, n * sizeof(*list));
        g->n_seeds = n;
        gossiper_members_changed(g);
}

static void on_found(void *userdata, uint64_t number, const struct endpoint *list, size_t n,
                     const char *problem)
{
        struct gossiper *g = userdata;

        if (number == 0) {
                found_seeds(g, list, n, problem);
        } else if (n == 0 && problem[0]) {
                tell_listeners(g, &(struct gossip_effect){ .type = GOSSIP_ANSWERED,
                                                           .request = number,
                                                           .text = problem });
        } else {
                const struct listener *l = find_listener(g, number);

                feed(g, &(struct gossip_event){ .type = GOSSIP_JOIN,
                                                .request = number,
                                                .replay = l && l->replay,
                                                .endpoints = list,
                                                .n_endpoints = n });
        }
}

void gossiper_members_changed(struct gossiper *g)
{
        const struct conf *conf = g->conf;
        const char *names[GOSSIP_CLOSE_MAX];
        struct endpoint homes[GOSSIP_CLOSE_MAX], seeds[GOSSIP_SEEDS_MAX];
        size_t n = 0, n_names = 0;

        for (size_t i = 0; i < conf->cluster.n_members; i++) {
                const struct conf_member *m = conf->cluster.members[i];
                const struct endpoint home = { m->address, m->gossip_port };

                if (n_names < GOSSIP_CLOSE_MAX) {
                        homes[n_names] = home;
                        names[n_names++] = m->name;
                }
                if (m->id != conf->self)
                        seeds[n++] = home;
        }
        for (size_t i = 0; i < g->n_seeds && n < GOSSIP_SEEDS_MAX; i++)
                seeds[n++] = g->seeds[i];
        for (size_t i = 0; i < g->memory.n && n < GOSSIP_SEEDS_MAX; i++)
                seeds[n++] = g->memory.members[i];
        feed(g, &(struct gossip_event){ .type = GOSSIP_CLOSE, .names = names, .n_names = n_names,
                                        .endpoints = homes, .n_endpoints = n_names });
        if (g->keyring.is_undecided)
                return;
        feed(g,
             &(struct gossip_event){ .type = GOSSIP_SEEDS, .endpoints = seeds, .n_endpoints = n });
}

/* Start and end. */

size_t gossiper_split_tags(char *const *tags, char ret_text[static GOSSIP_TAGS_BYTES_MAX],
                           struct gossip_tag ret[static GOSSIP_TAGS_BYTES_MAX / 4])
{
        size_t n = 0, at = 0;

        for (; *tags && at + strlen(*tags) < GOSSIP_TAGS_BYTES_MAX; tags++) {
                char *text = strcpy(ret_text + at, *tags), *value = strchr(text, '=');

                at += strlen(text) + 1;
                if (!value)
                        continue; /* whoever read the configuration has looked */
                *value = '\0';
                ret[n++] = (struct gossip_tag){ text, value + 1 };
        }
        return n;
}

static bool same_texts(char *const *a, char *const *b)
{
        for (; *a && *b && strcmp(*a, *b) == 0; a++)
                b++;
        return !*a && !*b;
}

void gossiper_configured(struct gossiper *g, const struct conf_gossip *before)
{
        const struct conf_gossip *now = &g->conf->gossip;
        struct gossip_tag tags[GOSSIP_TAGS_BYTES_MAX / 4];
        char texts[GOSSIP_TAGS_BYTES_MAX];
        struct gossip_event event = { .type = GOSSIP_TAGS, .tags = tags };

        if (!same_texts(now->tags, before->tags)) {
                event.n_tags = gossiper_split_tags(now->tags, texts, tags);
                (void)gossiper_order(g, &event, NULL, NULL);
        }
        if (!same_texts(now->join, before->join))
                find_seeds(g);
}

static void make_core(struct gossiper *g)
{
        const struct conf *conf = g->conf;
        const struct conf_member *self = conf_member_by_id(conf, conf->self);
        struct gossip_tag tags[GOSSIP_TAGS_BYTES_MAX / 4];
        char texts[GOSSIP_TAGS_BYTES_MAX];
        struct gossip_config config = {
                .name = conf->node.name,
                .advertise = { conf->gossip.advertise, self->gossip_port },
                .times = *gossip_times((enum gossip_profile)conf->gossip.profile),
                .tags = tags,
                .seal_bytes = envelope_bytes(&g->envelope),
                .clocks = g->memory.clocks,
                .seed = entropy_number(),
        };

        config.n_tags = gossiper_split_tags(conf->gossip.tags, texts, tags);
        g->now = clock_now();
        g->core = gossip_new(&config, g->now);
}

static void open_sockets(struct gossiper *g)
{
        static const struct gossip_socket_events socket_events = { on_received, on_refused };
        static const struct gossip_streams_events streams_events = { on_requested, on_replied,
                                                                     on_refused, on_foreign };
        const struct conf_member *self = conf_member_by_id(g->conf, g->conf->self);
        struct gossip_streams_config config = {
                .at = { g->conf->node.address, self->gossip_port },
                .envelope = &g->envelope,
                .timeout =
                        gossip_times((enum gossip_profile)g->conf->gossip.profile)->stream_timeout,
        };

        g->socket = gossip_socket_new(g->base, &config.at, &socket_events, g);
        g->streams = gossip_streams_new(g->base, &config, &streams_events, g);
}

int gossiper_new(struct event_base *base, const struct conf *conf, bool is_new, gossip_listener *all,
                 void *userdata, struct gossiper **ret)
{
        struct gossiper *g = must_alloc(1, sizeof(*g));
        int r;

        *g = (struct gossiper){ .base = base,
                                .conf = conf,
                                .all = all,
                                .all_userdata = userdata,
                                .timer_at = INSTANT_FOREVER };
        g->envelope.label = (struct raw){ (const uint8_t *)conf->gossip.label,
                                          strlen(conf->gossip.label) };
        (void)snprintf(g->memory_path, sizeof(g->memory_path), "%s/gossip", conf->node.data_dir);
        gossip_memory_read(g->memory_path, &g->memory);
        g->writer = worker_new(base, g);
        r = keyring_load(conf, is_new, &g->keyring);
        g->envelope.keys = g->keyring.keys;
        if (r == 0)
                open_sockets(g);
        loop_timer_init(&g->timer, base, on_timer, g);
        loop_timer_init(&g->remember, base, on_remember, g);
        loop_timer_init(&g->look_up, base, on_look_up, g);
        g->contacts = contacts_new(base, on_found, g);
        if (r < 0) {
                gossiper_free(g);
                return r;
        }
        warn_if_unencrypted(g);
        make_core(g);
        gossiper_members_changed(g);
        find_seeds(g);
        *ret = g;
        return 0;
}

void gossiper_free(struct gossiper *g)
{
        struct listener *l, *next;

        if (!g)
                return;
        worker_free(g->writer);
        if (g->is_to_remember || g->is_writing) {
                struct job *last = memory_job_new(g);

                write_memory(last); /* if that fails, it remembers less */
                free(last);
        }
        gossip_socket_free(g->socket);
        gossip_streams_free(g->streams);
        contacts_free(g->contacts);
        loop_timer_done(&g->look_up);
        loop_timer_done(&g->timer);
        loop_timer_done(&g->remember);
        DL_FOREACH_SAFE(g->listeners, l, next)
                free(l);
        gossip_free(g->core);
        free(g);
}
