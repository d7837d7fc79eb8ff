/*
 * An external etcd: its keys, the members' connections to it, its outages, and what its operators
 * do. On the network it is machine 0.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/memory.h"
#include "election/etcd-record.h"
#include "tests/sim/sim.h"

#define TIMEOUT USEC_PER_SEC

/* The keys. */

static size_t place_of(const struct etcd_keys *keys, const char *key)
{
        size_t i = keys->n;

        while (i > 0 && strcmp(keys->list[i - 1].key, key) >= 0)
                i--;
        return i;
}

static struct etcd_pair *find(const struct etcd_keys *keys, const char *key)
{
        size_t i = place_of(keys, key);

        return i < keys->n && strcmp(keys->list[i].key, key) == 0 ? &keys->list[i] : NULL;
}

static void put(struct etcd_keys *keys, const char *key, const uint8_t *value, size_t n)
{
        struct etcd_pair *p = find(keys, key);

        if (!p) {
                size_t i = place_of(keys, key);

                MUST_GROW(keys->list, keys->n, keys->n_max);
                p = &keys->list[i];
                memmove(p + 1, p, (keys->n++ - i) * sizeof(*p));
                *p = (struct etcd_pair){ 0 };
                memcpy(p->key, key, strlen(key) + 1);
        }
        free((void *)p->value);
        p->value = must_copy(value, n);
        p->n = n;
        p->revision = keys->revision;
        p->version++;
}

static void remove_some(struct etcd_keys *keys, size_t first, size_t end)
{
        if (first >= end)
                return;
        for (size_t i = first; i < end; i++)
                free((void *)keys->list[i].value);
        memmove(keys->list + first, keys->list + end, (keys->n - end) * sizeof(*keys->list));
        keys->n -= end - first;
}

static size_t end_of(const struct etcd_keys *keys, const struct etcd_operation *o)
{
        return o->end[0] ? place_of(keys, o->end)
                         : place_of(keys, o->key) + (find(keys, o->key) != NULL);
}

static void keys_copy(struct etcd_keys *to, const struct etcd_keys *from)
{
        remove_some(to, 0, to->n);
        for (size_t i = 0; i < from->n; i++) {
                MUST_GROW(to->list, to->n, to->n_max);
                to->list[to->n] = from->list[i];
                to->list[to->n++].value = must_copy(from->list[i].value, from->list[i].n);
        }
        to->revision = from->revision;
}

void etcd_done(struct sim_etcd *e)
{
        remove_some(&e->keys, 0, e->keys.n);
        remove_some(&e->backup, 0, e->backup.n);
        free(e->keys.list);
        free(e->backup.list);
}

/* A transaction and its answer. Each travels as one block, with the values behind the structure. */

static const uint8_t *pack(uint8_t **room, const uint8_t *value, size_t n)
{
        const uint8_t *copy = *room;

        if (n > 0)
                memcpy(*room, value, n);
        *room += n;
        return copy;
}

static struct etcd_transaction *transaction_copy(const struct etcd_transaction *t)
{
        size_t size = sizeof(*t) + t->expected.n;
        struct etcd_transaction *copy;
        uint8_t *room;

        for (size_t i = 0; i < t->success.n; i++)
                size += t->success.list[i].n;
        copy = must_alloc(1, size);
        *copy = *t;
        room = (uint8_t *)(copy + 1);
        copy->expected.value = pack(&room, t->expected.value, t->expected.n);
        for (size_t i = 0; i < t->success.n; i++)
                copy->success.list[i].value = pack(&room, t->success.list[i].value,
                                                   t->success.list[i].n);
        return copy;
}

static struct etcd_answer *read_keys(const struct etcd_keys *keys, const struct etcd_branch *reads)
{
        size_t n = 0, n_bytes = 0;
        struct etcd_answer *answer;
        struct etcd_pair *pairs;
        uint8_t *room;

        for (const struct etcd_operation *o = reads->list; o < reads->list + reads->n; o++)
                for (size_t i = place_of(keys, o->key), end = end_of(keys, o); i < end; i++, n++)
                        n_bytes += keys->list[i].n;
        answer = must_alloc(1, sizeof(*answer) + n * sizeof(*pairs) + n_bytes);
        pairs = (struct etcd_pair *)(answer + 1);
        room = (uint8_t *)(pairs + n);
        *answer = (struct etcd_answer){ .outcome = ETCD_CONFLICT, .pairs = pairs, .n_pairs = n };
        for (const struct etcd_operation *o = reads->list; o < reads->list + reads->n; o++)
                for (size_t i = place_of(keys, o->key), end = end_of(keys, o); i < end; i++) {
                        *pairs = keys->list[i];
                        pairs++->value = pack(&room, keys->list[i].value, keys->list[i].n);
                }
        return answer;
}

static struct etcd_answer *answer_of(enum etcd_outcome outcome)
{
        struct etcd_answer *answer = must_alloc(1, sizeof(*answer));

        answer->outcome = outcome;
        return answer;
}

static bool is_as_expected(const struct etcd_keys *keys, const struct etcd_pair *expected)
{
        const struct etcd_pair *p = find(keys, expected->key);

        if (!p)
                return expected->revision == 0;
        return p->revision == expected->revision && p->n == expected->n &&
               memcmp(p->value, expected->value, p->n) == 0;
}

static void on_entry(const struct raft_entry *entry, void *userdata)
{
        check_stored(userdata, entry);
}

static void note_batch(struct sim *s, const struct etcd_operation *o)
{
        struct reader r = reader_of(o->value, o->n);
        struct etcd_mark before = { .index = reader_get_u64(&r) };

        before.term = reader_get_u64(&r);
        if (!etcd_batch_continue(o->value, o->n, &before, on_entry, s))
                sim_fail(s, "%s is no batch", o->key);
}

static void write_keys(struct sim *s, const struct etcd_branch *writes)
{
        struct etcd_keys *keys = &s->etcd.keys;

        keys->revision += writes->n > 0;
        for (const struct etcd_operation *o = writes->list; o < writes->list + writes->n; o++) {
                if (o->action == ETCD_DELETE)
                        remove_some(keys, place_of(keys, o->key), end_of(keys, o));
                else
                        put(keys, o->key, o->value, o->n);
                if (o->action == ETCD_PUT && strncmp(o->key, "log/", strlen("log/")) == 0)
                        note_batch(s, o);
        }
}

/* An etcd that has just reached its quota applies the write that it refuses. */
static struct etcd_answer *run(struct sim *s, const struct etcd_transaction *t)
{
        bool is_refused = t->success.n > 0 && s->now < s->etcd.full_until;
        bool succeeds = is_as_expected(&s->etcd.keys, &t->expected);
        struct etcd_answer *answer;

        if (succeeds && (!is_refused || sim_chance(s, 100)))
                write_keys(s, &t->success);
        if (is_refused)
                return answer_of(ETCD_REFUSED);
        answer = succeeds ? answer_of(ETCD_SUCCEEDED) : read_keys(&s->etcd.keys, &t->failure);
        answer->revision = s->etcd.keys.revision;
        answer->place = 1;
        return answer;
}

/* The way there and back. @number is that of the member's request, @epoch the life of etcd. */

static void answer_arrives(struct sim *s, struct occurrence *o)
{
        struct etcd_client *c = &o->machine->engine.etcd;
        struct etcd_answer *answer = o->data;

        if (o->number != c->request || !engine_takes(s, o))
                return;
        c->request++;
        if (answer->outcome == ETCD_UNANSWERED) {
                c->connection = 0;
        } else {
                answer->has_reconnected = c->connection != o->epoch;
                c->connection = o->epoch;
        }
        engine_feed(s, o->machine,
                    &(struct node_event){ .type = NODE_ETCD_ANSWERED, .answer = answer });
        fault_aim(s, o->machine, AIM_RECEIVED);
}

static void plan_for(struct sim *s, const struct occurrence *like, usec_t delay,
                     occurrence_fn *happen, void *data)
{
        struct occurrence *o = sim_plan_at(s, s->now + delay, happen, like->machine);

        o->life = like->life;
        o->number = like->number;
        o->epoch = like->epoch;
        o->data = data;
}

static usec_t delay_of(struct sim *s, node_id from, node_id to)
{
        return s->plan.has_wires ? wire_delay(s, from, to) : network_delay(s);
}

static void request_arrives(struct sim *s, struct occurrence *o)
{
        struct etcd_answer *answer;

        if (o->epoch != s->etcd.life || s->now < s->etcd.down_until)
                return;
        answer = run(s, o->data);
        if (network_is_cut(s, SIM_ETCD, o->machine->id))
                free(answer);
        else
                plan_for(s, o, delay_of(s, SIM_ETCD, o->machine->id), answer_arrives, answer);
}

void etcd_ask(struct sim *s, struct machine *m, const struct etcd_transaction *t)
{
        struct etcd_client *c = &m->engine.etcd;
        const struct occurrence like = {
                .machine = m, .life = m->engine.life, .number = c->request, .epoch = s->etcd.life
        };
        bool may_send = t->success.n == 0 || c->connection == s->etcd.life; /* rule E2 */

        plan_for(s, &like, may_send ? TIMEOUT : network_delay(s), answer_arrives,
                 answer_of(ETCD_UNANSWERED));
        if (may_send && !network_is_cut(s, m->id, SIM_ETCD))
                plan_for(s, &like, delay_of(s, m->id, SIM_ETCD), request_arrives,
                         transaction_copy(t));
}

/* Faults. */

void etcd_go_down(struct sim *s, usec_t length)
{
        STORY(s, NULL, "etcd is down for %" PRIu64 " ms", length / USEC_PER_MSEC);
        s->etcd.down_until = s->now + length;
        s->etcd.life++;
}

static void fill(struct sim *s, usec_t length)
{
        STORY(s, NULL, "etcd is full for %" PRIu64 " ms", length / USEC_PER_MSEC);
        s->etcd.full_until = s->now + length;
}

static void take_backup(struct sim *s, usec_t length)
{
        (void)length;
        STORY(s, NULL, "etcd is backed up at revision %" PRIu64, s->etcd.keys.revision);
        keys_copy(&s->etcd.backup, &s->etcd.keys);
}

static void restore(struct sim *s, usec_t length)
{
        STORY(s, NULL, "etcd is restored to revision %" PRIu64, s->etcd.backup.revision);
        keys_copy(&s->etcd.keys, &s->etcd.backup);
        etcd_go_down(s, sim_chance(s, 500) ? 0 : length);
}

static void delete_keys(struct sim *s, usec_t length)
{
        struct etcd_keys *keys = &s->etcd.keys;
        size_t first = sim_chance(s, 500) ? 0 : sim_between(s, 0, keys->n);
        size_t end = sim_chance(s, 500) ? keys->n : sim_between(s, first, keys->n);

        (void)length;
        STORY(s, NULL, "the keys %zu to %zu of %zu are deleted in etcd", first, end, keys->n);
        remove_some(keys, first, end);
        keys->revision++;
}

/* As a mirror would: the connections stay. */
static void put_back(struct sim *s, usec_t length)
{
        const struct etcd_keys *old = &s->etcd.backup;

        if (sim_chance(s, 500))
                delete_keys(s, length);
        STORY(s, NULL, "the keys of revision %" PRIu64 " are put back in etcd", old->revision);
        s->etcd.keys.revision++;
        for (size_t i = 0; i < old->n; i++)
                put(&s->etcd.keys, old->list[i].key, old->list[i].value, old->list[i].n);
}

usec_t etcd_disturb(struct sim *s, usec_t length)
{
        static void (*const acts[])(struct sim *s, usec_t length) = {
                etcd_go_down, fill,    take_backup, take_backup,
                restore,      restore, delete_keys, put_back,
        };
        enum { HARMLESS = 4 };
        uint64_t i = sim_between(s, 0, s->plan.tampers ? sizeof(acts) / sizeof(acts[0]) - 1 : 1);

        acts[i](s, length);
        *(i < HARMLESS ? &s->tally.etcd_outages : &s->tally.etcd_tamperings) += 1;
        return length;
}

/* @length apart from etcd, and perhaps from the other members too. */
static void cut_off(struct sim *s, node_id id, usec_t length, bool is_from_all)
{
        node_id last = is_from_all ? (node_id)s->plan.n_machines : SIM_ETCD;

        for (node_id other = SIM_ETCD; other <= last; other++) {
                if (other == id)
                        continue;
                network_cut(s, other, id, length);
                if (is_from_all || sim_chance(s, 800))
                        network_cut(s, id, other, length);
        }
}

static void rewind_comes(struct sim *s, struct occurrence *o)
{
        if (s->faults_stopped)
                return;
        if (sim_chance(s, 500))
                restore(s, 0);
        else
                put_back(s, 0);
        s->tally.etcd_tamperings++;
        if (sim_chance(s, 500))
                cut_off(s, (node_id)sim_between(s, 1, s->plan.n_candidates),
                        fault_length(s, o->number), true);
}

/* One member misses what the others do, and comes back just when etcd has forgotten it too. */
static void rewind_unseen(struct sim *s, node_id id, usec_t length)
{
        take_backup(s, 0);
        cut_off(s, id, length, true);
        sim_plan_at(s, s->now + length, rewind_comes, NULL)->number = 2 * s->plan.ttl;
}

/* @number says whether the backup has been taken. */
static void renewal_vanishes(struct sim *s, struct occurrence *o)
{
        if (s->faults_stopped)
                return;
        if (o->number++ == 0) {
                take_backup(s, 0);
                queue_plan_again(&s->queue, o, s->now + s->plan.renew);
                return;
        }
        put_back(s, 0);
        s->tally.etcd_tamperings++;
        cut_off(s, o->machine->id, fault_length(s, 2 * s->plan.ttl), true);
}

/* Rule E4: the master renews only in etcd, which forgets that. One member repairs it before the other looks. */
static void lose_last_renewal(struct sim *s, node_id master)
{
        for (node_id other = 1; other <= (node_id)s->plan.n_machines; other++)
                if (other != master)
                        network_cut(s, master, other, fault_length(s, s->plan.ttl));
        (void)sim_plan_at(s, s->now + s->plan.ttl / 2, renewal_vanishes, sim_machine(s, master));
}

static void strike(struct sim *s, struct occurrence *o)
{
        node_id id = (node_id)sim_between(s, 1, s->plan.n_machines);
        usec_t length = fault_length(s, sim_between(s, USEC_PER_MSEC, 3 * s->plan.ttl));

        if (s->faults_stopped)
                return;
        if (sim_chance(s, 400))
                cut_off(s, id, length, sim_chance(s, 500));
        else if (s->plan.tampers && s->plan.n_candidates > 2 && s->accepting[0] != NODE_NOBODY &&
                 sim_chance(s, 300))
                lose_last_renewal(s, s->accepting[0]);
        else if (s->plan.tampers && sim_chance(s, 300))
                rewind_unseen(s, id, length);
        else
                (void)etcd_disturb(s, length);
        queue_plan_again(&s->queue, o, s->now + 1 + sim_about(s, 3 * s->plan.ttl));
}

static void move(struct sim *s, struct machine *m, bool to_raft)
{
        if (m->is_on_raft == to_raft)
                return;
        STORY(s, m, "is moved to %s", to_raft ? "Raft" : "etcd");
        m->is_on_raft = to_raft;
        s->tally.etcd_moves++;
        engine_crash(s, m);
}

/* @number says whether the operator is heading for Raft. In the end all use etcd. Raft refuses a log that has forked. */
static void move_some(struct sim *s, struct occurrence *o)
{
        if (s->faults_stopped || s->tally.etcd_forks > 0) {
                for (unsigned i = 1; i <= s->plan.n_machines; i++)
                        move(s, sim_machine(s, (node_id)i), false);
                return;
        }
        o->number ^= sim_chance(s, 200);
        move(s, sim_machine(s, (node_id)sim_between(s, 1, s->plan.n_machines)), o->number);
        queue_plan_again(&s->queue, o, s->now + 1 + fault_length(s, sim_about(s, s->plan.ttl)));
}

static void relist(struct sim *s, struct machine *m, bool lists_two)
{
        if (m->lists_two == lists_two)
                return;
        STORY(s, m, "now lists %s candidates", lists_two ? "two" : "three");
        m->lists_two = lists_two;
        s->tally.etcd_relistings++;
        engine_crash(s, m);
}

/* Rule E9. The third machine remains a candidate by its own file. In the end all agree again. */
static void relist_some(struct sim *s, struct occurrence *o)
{
        for (node_id id = 1; id <= 2; id++)
                relist(s, sim_machine(s, id), !s->faults_stopped && sim_chance(s, 900));
        if (!s->faults_stopped)
                queue_plan_again(&s->queue, o, s->now + 1 + fault_length(s, 2 * s->plan.ttl));
}

void etcd_start_faults(struct sim *s)
{
        if (s->plan.relists)
                (void)sim_plan_at(s, s->now + 1, relist_some, NULL);
        if (s->plan.moves)
                sim_plan_at(s, s->now + 1, move_some, NULL)->number = 1;
        (void)sim_plan_at(s, s->now + sim_about(s, s->plan.ttl), strike, NULL);
}

bool etcd_reboot_after_fork(struct sim *s)
{
        if (s->tally.etcd_forks == 0 || s->etcd.has_rebooted)
                return false;
        s->etcd.has_rebooted = true;
        for (unsigned i = 1; i <= s->plan.n_machines; i++) {
                struct machine *m = sim_machine(s, (node_id)i);

                if (s->dead >> i & 1)
                        continue;
                machine_crash(s, m, USEC_PER_SEC);
                for (size_t k = 0; k < s->plan.n_services; k++)
                        m->hands[k].epoch_seen = 0;
        }
        return true;
}

void etcd_plan(struct sim_plan *p)
{
        struct random r = { .state = p->seed * 0x9e3779b97f4a7c15u + 4 };

        p->has_etcd = true;
        if (p->change_every == 0) {
                if (p->sync.mode == SYNC_ASYNC)
                        p->n_candidates = random_below(&r, 4) == 0 ? 3 : 2;
                p->n_machines = p->n_nodes = p->n_candidates + (random_below(&r, 10) == 0);
                p->tampers = random_below(&r, 3) != 0;
                p->moves = !p->tampers && random_below(&r, 2) == 0;
        }
        p->large_permille = 0;
        p->fault_weight[FAULT_DISK_ROT] = p->fault_weight[FAULT_DISK_COPY] = 0;
        p->fault_every *= 1 + random_below(&r, 4);
        p->relists = p->change_every == 0 && p->n_candidates == 3 && p->sync.mode == SYNC_ASYNC &&
                     !p->moves && random_below(&r, 2) == 0;
        p->setup_max += 2 * p->ttl;
        /* One clock decides about an expiry. */
        for (unsigned i = 1; i <= MEMBERS_MAX; i++)
                p->ppm[i] = p->ppm[i] > SIM_PPM_MAX ? SIM_PPM_MAX : p->ppm[i];
}
