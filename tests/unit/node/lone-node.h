/*
 * The services of node 1 without a cluster. This file takes the place of election/node-backend.c, so a
 * test can put the store, the other members and the hands into any state. Node 2 may hold the services
 * too, and nodes 3 and 4 are witnesses. The store answers at once; steps end when the test says so.
 */
#pragma once

#include <stdlib.h>
#include <string.h>

#include "election/base/memory.h"
#include "election/base/words.h"
#include "election/service/service-internal.h"
#include "tests/lib/failover-rig.h"

#define LENGTH(array) (sizeof(array) / sizeof((array)[0]))
#define TTL (3 * USEC_PER_SEC)
#define TICK (100 * USEC_PER_MSEC)

enum { DB, WEB, SERVICES }; /* the second has no database, and exists only on request */
enum { KEYS_MAX = 32 };

struct key {
        char path[HISTORY_PATH_SIZE], value[SERVICE_KEY_VALUE_SIZE];
        uint64_t version; /* 0: there is none */
        struct instant expires_at;
        struct service_write write; /* of one that is on its way; without its strings */
};

/* What a service has asked for, and has not been told yet. */
struct wishes {
        uint64_t acquire, renew;
        bool release, hold;
        node_id reserved_for;
        struct node_syn_probe knock;
};

struct node {
        struct service_node *services;
        struct node_service_config configs[SERVICES];
        size_t n_services;
        struct service_members members;
        struct instant now;
        uint64_t wall;

        /* The store */
        enum service_store_state store;
        bool delays_writes, loses_writes, loses_renewals, is_doubted;
        node_set without_store, possible_non_expiring;
        uint64_t index;
        struct store_lease leases[SERVICES];
        struct key keys[KEYS_MAX], writes[KEYS_MAX];
        size_t n_writes;
        struct wishes wishes[SERVICES];

        /* The others and the hands, which repeat themselves at each tick */
        struct failover_report others[MEMBERS_MAX + 1];
        node_set silent, unlinked;
        struct node_database_status status;
        bool hands_stall, hands_suspend;
        uint64_t open_ways, closed_ways; /* the rest cannot be tried */

        /* What node 1 has done */
        struct failover_report report; /* the last one of DB */
        struct node_run runs[FAILOVER_STEPS]; /* the open step of each kind; id 0: none */
        struct node_effect last[NODE_NOTE];
        unsigned n_effects[NODE_NOTE], n_reports, n_asked_writes, n_renewals, n_answers, n_tellings;
        bool is_refused;
};

/* --- The backend */

enum service_store_state backend_state(const struct node *n)
{
        return n->store;
}

struct instant backend_may_acquire_at(const struct node *n, node_id member, usec_t ttl)
{
        (void)ttl;
        return node_set_has(n->without_store, member) ? INSTANT_FOREVER : INSTANT_NEVER;
}

usec_t backend_slack(const struct node *n, node_set members)
{
        (void)n, (void)members;
        return 0;
}

bool backend_is_doubted(const struct node *n)
{
        return n->is_doubted;
}

void backend_test(struct node *n)
{
        (void)n;
}

void backend_remember(struct node *n)
{
        (void)n;
}

node_set backend_members_on_1_2(const struct node *n)
{
        (void)n;
        return 0;
}

bool backend_all_spare_kept(const struct node *n)
{
        (void)n;
        return true;
}

bool backend_may_change_ttl(const struct node *n)
{
        (void)n;
        return false;
}

bool backend_is_lasting(const struct node *n, uint64_t version)
{
        (void)n, (void)version;
        return true;
}

node_set backend_possible_non_expiring(const struct node *n, node_set recorded)
{
        (void)recorded;
        return n->possible_non_expiring;
}

node_set backend_absent(const struct node *n, node_set recorded)
{
        (void)n, (void)recorded;
        return 0;
}

const struct store_lease *backend_lease(const struct node *n, const char *service)
{
        const struct store_lease *l = &n->leases[service_find(n->services, service)];

        return l->epoch != 0 ? l : NULL;
}

bool backend_position(const struct node *n, const char *service, struct failover_position *ret)
{
        (void)n, (void)service, (void)ret;
        return false;
}

uint64_t backend_acquire(struct node *n, const char *service, usec_t ttl)
{
        (void)ttl;
        return n->wishes[service_find(n->services, service)].acquire = ++n->index;
}

uint64_t backend_renew(struct node *n, const struct service_renewal *renewal)
{
        n->n_renewals++;
        return n->loses_renewals ? 0 : (n->wishes[renewal->service].renew = ++n->index);
}

void backend_release(struct node *n, const struct store_lease *lease, node_id reserved_for,
                     const struct store_renewal *last)
{
        (void)last;
        n->wishes[lease - n->leases].release = true;
        n->wishes[lease - n->leases].reserved_for = reserved_for;
}

/* KEYS_MAX if there is none. The empty path finds a free place. */
static inline size_t find_key(const struct node *n, const char *path)
{
        size_t i = 0;

        while (i < KEYS_MAX && strcmp(n->keys[i].path, path) != 0)
                i++;
        return i;
}

struct service_value backend_get(const struct node *n, const char *path)
{
        size_t i = find_key(n, path);

        return i < KEYS_MAX ? (struct service_value){ n->keys[i].value, n->keys[i].version }
                            : (struct service_value){ 0 };
}

void backend_visit(const struct node *n, const char *directory,
                   void (*visit)(const char *value, void *userdata), void *userdata)
{
        for (size_t i = 0; i < KEYS_MAX; i++)
                if (text_after(n->keys[i].path, directory))
                        visit(n->keys[i].value, userdata);
}

void backend_write(struct node *n, const struct service_write *write)
{
        struct key *k = &n->writes[n->n_writes];

        n->n_asked_writes++;
        if (n->loses_writes)
                return;
        assert_true(++n->n_writes < KEYS_MAX);
        *k = (struct key){ .write = *write };
        words_print(k->path, sizeof(k->path), "%s", write->path);
        if (write->action == SERVICE_APPEND)
                words_print(k->path, sizeof(k->path), "%s/%u", write->path, n->n_asked_writes);
        words_print(k->value, sizeof(k->value), "%s", write->value ? write->value : "");
}

void backend_trim(struct node *n, const char *directory, unsigned n_kept)
{
        (void)n, (void)directory, (void)n_kept;
}

void backend_report(struct node *n, const char *service, const struct failover_report *report)
{
        if (service_find(n->services, service) != DB)
                return;
        n->report = *report;
        n->n_reports++;
}

void backend_tell_reach(struct node *n, const struct buffer *results)
{
        (void)results;
        n->n_tellings++;
}

bool backend_is_linked(const struct node *n, node_id member)
{
        return member != 1 && !node_set_has(n->unlinked, member);
}

void backend_effect(struct node *n, const struct node_effect *effect)
{
        n->last[effect->type] = *effect;
        n->n_effects[effect->type]++;
        n->wishes[effect->service].hold |= effect->type == NODE_HOLD;
        if (effect->type == NODE_KNOCK)
                n->wishes[effect->service].knock = effect->knock;
        if (effect->type == NODE_RUN && effect->service == DB)
                n->runs[effect->run.step] = effect->run;
}

void backend_note(struct node *n, const struct node_note *note, const char *text)
{
        (void)n, (void)note, (void)text;
}

void backend_answer(struct node *n, uint64_t request, const char *objection)
{
        (void)request;
        n->n_answers++;
        n->is_refused = objection != NULL;
}

/* --- The answers of the store and the hands */

static inline void apply(struct node *n, const struct key *k)
{
        const struct service_write *w = &k->write;
        uint64_t version = backend_get(n, k->path).version;
        size_t i = find_key(n, version != 0 ? k->path : "");
        bool fails = (w->if_absent && version != 0) || (w->if_version && w->if_version != version);

        if (w->request != 0)
                backend_answer(n, w->request, fails ? "the key has changed" : NULL);
        if (fails)
                return;
        assert_true(i < KEYS_MAX);
        n->keys[i] = (struct key){ 0 };
        if (w->action != SERVICE_DELETE) {
                n->keys[i] = *k;
                n->keys[i].version = ++n->index;
                n->keys[i].expires_at = w->ttl ? instant_after(n->now, w->ttl) : INSTANT_NEVER;
        }
        service_keys_changed(n->services);
}

static inline void tell_lease(struct node *n, size_t service, enum service_lease_result result,
                              uint64_t request)
{
        struct store_lease *l = &n->leases[service];

        l->noted = n->now;
        l->renewed = ++n->index;
        service_lease_event(n->services, &(struct service_lease_event){ .result = result,
                                                                        .service = l->service,
                                                                        .epoch = l->epoch,
                                                                        .member = l->holder,
                                                                        .request = request });
}

/* Epochs count from 1. */
static inline void grant(struct node *n, size_t service, node_id holder, uint64_t request)
{
        struct store_lease *l = &n->leases[service];

        *l = (struct store_lease){ .state = STORE_LEASE_HELD,
                                   .holder = holder,
                                   .incarnation = holder,
                                   .epoch = l->epoch + 1,
                                   .ttl = TTL };
        memcpy(l->service, n->configs[service].name, NAME_SIZE);
        tell_lease(n, service, SERVICE_LEASE_GRANTED, request);
}

static inline void release(struct node *n, size_t service, node_id reserved_for)
{
        n->leases[service].state = STORE_LEASE_FREE;
        n->leases[service].reserved_for = reserved_for;
        n->leases[service].freed = ++n->index;
        tell_lease(n, service, SERVICE_LEASE_RELEASED, 0);
}

static inline bool answer_wishes(struct node *n, size_t service)
{
        struct wishes w = n->wishes[service];
        bool is_up = n->store != SERVICE_STORE_UNREACHABLE;
        bool is_free = n->leases[service].state == STORE_LEASE_FREE;

        n->wishes[service] = (struct wishes){ 0 };
        if (is_up && w.acquire && is_free)
                grant(n, service, 1, w.acquire);
        if (is_up && w.renew && !is_free)
                tell_lease(n, service, SERVICE_LEASE_RENEWED, w.renew);
        if (is_up && w.release && !n->delays_writes)
                release(n, service, w.reserved_for);
        if (w.hold && !n->hands_stall)
                service_take(n->services,
                             &(struct node_event){ .type = NODE_HANDS_ACK,
                                                   .service = service,
                                                   .epoch = n->leases[service].epoch,
                                                   .close_by = n->last[NODE_HOLD].hold.close_by,
                                                   .ok = n->hands_suspend });
        w.knock.open = w.knock.ways & n->open_ways;
        w.knock.closed = w.knock.ways & n->closed_ways & ~n->open_ways;
        if (w.knock.ways && !n->hands_stall)
                service_take(n->services, &(struct node_event){ .type = NODE_KNOCKED,
                                                                .service = service,
                                                                .knock = w.knock });
        return w.acquire || w.renew || w.release || w.hold || w.knock.ways;
}

/* Ends a step, and those that follow from it without time. */
static inline void settle(struct node *n)
{
        for (unsigned round = 0, n_news = 1; n_news > 0; round++) {
                assert_true(round < 20);
                service_look(n->services);
                n_news = service_drain_look(n->services);
                if (n_news)
                        service_drain_settle(n->services);
                service_pause_look(n->services);
                service_bystanders_look(n->services);
                service_lease_renew(n->services);
                service_history_look(n->services);
                for (size_t i = 0; !n->delays_writes && i < n->n_writes; i++, n_news++)
                        apply(n, &n->writes[i]);
                n->n_writes = n->delays_writes ? n->n_writes : 0;
                for (size_t i = 0; i < n->n_services; i++)
                        n_news += answer_wishes(n, i);
                n_news += instant_reached(service_deadline(n->services), n->now);
        }
}

/* --- For the tests */

static inline void feed(struct node *n, struct node_event event)
{
        service_take(n->services, &event);
        settle(n);
}

/* The hands tell what the test has put into n->status. */
static inline void tell_status(struct node *n)
{
        feed(n, (struct node_event){ .type = NODE_HANDS_STATUS, .status = &n->status });
}

/* No more than that happens: nobody speaks, and no step is taken. */
static inline void move_clock(struct node *n, usec_t length)
{
        n->now = instant_after(n->now, length);
        n->wall += length;
        service_set_time(n->services, n->now, n->wall);
}

static inline void hear_others(struct node *n)
{
        for (node_id id = 2; id <= (node_id)MEMBERS_MAX; id++) {
                if (!n->others[id].known || node_set_has(n->silent, id))
                        continue;
                service_hint_heard(n->services, id);
                service_reported(n->services, id, DB, &n->others[id]);
                for (size_t i = 0; i < n->n_services; i++)
                        if (n->leases[i].state == STORE_LEASE_HELD && n->leases[i].holder == id &&
                            !n->loses_renewals)
                                tell_lease(n, i, SERVICE_LEASE_RENEWED, 0);
        }
        settle(n);
}

static inline void pass(struct node *n, usec_t length)
{
        for (usec_t t = 0; t < length; t += TICK) {
                move_clock(n, TICK);
                for (struct key *k = n->keys; k < n->keys + KEYS_MAX; k++)
                        if (k->expires_at.usec != 0 && instant_reached(k->expires_at, n->now)) {
                                *k = (struct key){ 0 };
                                service_keys_changed(n->services);
                        }
                if (!n->hands_stall)
                        service_take(n->services, &(struct node_event){ .type = NODE_HANDS_STATUS,
                                                                        .status = &n->status });
                hear_others(n);
        }
}

/* Somebody else writes the key of @name, or deletes it if @value is NULL. No step follows. */
static inline void put_quietly(struct node *n, enum service_key key, const char *name,
                               const char *value)
{
        struct key k = { .write.action = value ? SERVICE_PUT : SERVICE_DELETE };

        service_key_path(key, name, k.path);
        words_print(k.value, sizeof(k.value), "%s", value ? value : "");
        apply(n, &k);
}

static inline void put(struct node *n, enum service_key key, const char *value)
{
        put_quietly(n, key, "db", value);
        settle(n);
}

static inline bool has(const struct node *n, enum service_key key)
{
        return service_key_get(n->services, key, "db").text != NULL;
}

/* Empty if there is no such key. */
static inline const char *get(const struct node *n, enum service_key key)
{
        const char *text = service_key_get(n->services, key, "db").text;

        return text ? text : "";
}

static inline unsigned count_events(const struct node *n, const char *kind)
{
        char directory[HISTORY_PATH_SIZE];
        unsigned count = 0;

        words_print(directory, sizeof(directory), STORE_SYSTEM_DIRECTORY "/events/db/%s/", kind);
        for (size_t i = 0; i < KEYS_MAX; i++)
                count += text_after(n->keys[i].path, directory) != NULL;
        return count;
}

/* Each order gets exactly one answer. */
static inline bool accepts(struct node *n, struct node_order order)
{
        n->n_answers = 0;
        feed(n, (struct node_event){ .type = NODE_ORDER, .request = 1, .order = order });
        assert_int_equal(n->n_answers, 1);
        return !n->is_refused;
}

#define ACCEPTS(n, ...) accepts(n, (struct node_order){ .type = __VA_ARGS__ })

static inline bool runs(const struct node *n, enum failover_step step)
{
        return n->runs[step].id != 0;
}

/* The step ends at the position in n->status. The status itself comes only with the next tick. */
static inline void finish(struct node *n, enum failover_step step, bool ok)
{
        uint64_t id = n->runs[step].id;

        assert_int_not_equal(id, 0);
        n->runs[step].id = 0;
        feed(n, (struct node_event){ .type = NODE_HANDS_DONE,
                                     .id = id,
                                     .ok = ok,
                                     .text = ok ? NULL : "no luck",
                                     .status = &n->status });
}

/* What the core of DB sees. */
static inline const struct failover_view *view(const struct node *n)
{
        return &n->services->services[DB].view;
}

/* What the API sees of DB. */
static inline struct node_service_view shown(const struct node *n)
{
        struct node_service_view v;

        service_view(n->services, DB, n->now, &v);
        return v;
}

static inline struct node_database_status status_of(struct failover_report r)
{
        return (struct node_database_status){ .state = r.database,
                                              .role = r.role,
                                              .healthy = r.healthy,
                                              .writable = r.writable,
                                              .streaming = r.streaming,
                                              .upstream = r.upstream,
                                              .position = r.position,
                                              .facts = r.facts };
}

/* @r as this version sends it. */
static inline struct failover_report current(struct failover_report r)
{
        r.can_follow = r.can_leave = r.facts.upgrades = true;
        r.facts.database_version = 17;
        return r;
}

/* A new world, whose configuration the test may change before one of the next functions. */
static inline struct node *begin(void **state)
{
        struct node *n = *state;

        service_node_free(n->services);
        memset(n, 0, sizeof(*n));
        n->n_services = 1;
        n->now = (struct instant){ 1000 * USEC_PER_SEC };
        n->wall = 5000 * USEC_PER_SEC;
        n->store = SERVICE_STORE_REACHABLE;
        n->members = (struct service_members){ { "", "n1", "n2", "n3", "n4" }, 0x1e, 0x1e };
        n->status = status_of(current(standby(2, 5000)));
        for (size_t i = 0; i < SERVICES; i++) {
                n->configs[i] = (struct node_service_config){
                        .ttl = TTL,
                        .renew = 3 * TICK,
                        .chain = lease_chain_of(TTL, TTL / 6, TTL / 15),
                        .failover = { .members = { 1, 2 },
                                      .n_members = 2,
                                      .has_database = i == DB,
                                      .watches_progress = true,
                                      .is_replaceable = true,
                                      .has_address = true,
                                      .ttl = TTL,
                                      .report_interval = 3 * TICK,
                                      .demote_soft = TTL / 6,
                                      .demote_hard = TTL / 15,
                                      .options.automatic = true,
                                      .options.max_loss = UINT64_MAX },
                };
                words_print(n->configs[i].name, NAME_SIZE, "%s", i == DB ? "db" : "web");
        }
        return n;
}

/* The process starts, and has not caught up with the store. */
static inline struct node *boot(struct node *n)
{
        const struct service_node_config config = { .self = 1,
                                                    .incarnation = 1,
                                                    .heartbeat = TICK,
                                                    .election_timeout = 5 * TICK,
                                                    .request_timeout = 2 * USEC_PER_SEC,
                                                    .n_services = n->n_services };

        n->services = service_node_new(&config, n->configs, n, n->now);
        service_members_changed(n->services, &n->members);
        pass(n, TICK);
        return n;
}

static inline struct node *catch_up(struct node *n)
{
        service_store_caught_up(n->services);
        pass(n, TICK);
        return n;
}

/* Node 2 is the master of epoch 1, which this node cannot be sure of yet. */
static inline struct node *as_newcomer(struct node *n)
{
        boot(n);
        for (size_t i = 0; i < n->n_services; i++)
                grant(n, i, 2, 0);
        n->others[2] = current(primary(1, 5000));
        pass(n, TICK);
        return n;
}

static inline struct node *as_standby(struct node *n)
{
        return catch_up(as_newcomer(n));
}

/* Of epoch 1. */
static inline struct node *as_master(struct node *n)
{
        assert_true(ACCEPTS(catch_up(boot(n)), NODE_ORDER_BOOTSTRAP));
        finish(n, FAILOVER_STEP_BOOTSTRAP, true);
        finish(n, FAILOVER_STEP_PROMOTE, true);
        n->status = status_of(current(primary(1, 5000)));
        finish(n, FAILOVER_STEP_ADDRESS_ADD, true);
        n->others[2] = current(standby(1, 5000));
        n->others[2].epoch = 1;
        pass(n, USEC_PER_SEC);
        assert_int_equal(n->report.state, FAILOVER_MASTER);
        return n;
}

static inline int lone_node_setup(void **state)
{
        *state = must_alloc(1, sizeof(struct node));
        return 0;
}

static inline int lone_node_teardown(void **state)
{
        struct node *n = *state;

        service_node_free(n->services);
        free(n);
        return 0;
}
