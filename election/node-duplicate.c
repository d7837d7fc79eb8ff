/*
 * Two live machines with one identity. The members stay with the boot that they hear, and tell any
 * other one, which then keeps itself out. The rules T1 to T5 are in docs/design/data-directory.md.
 */
#include <assert.h>

#include "election/node-internal.h"

/* A member speaks once a second, and what another one has heard of it takes a second more. */
#define SILENCE (3 * USEC_PER_SEC)
/* What a machine has sent before it died has arrived by then. */
#define OVERLAP (2 * USEC_PER_SEC)
/* Longer than the pause between two attempts to connect. */
#define OBJECTION_BRIEF (2 * USEC_PER_SEC)
/* Beyond the longest TTL, so that the first machine can restart failoverd. */
#define OBJECTION_MARGIN (5 * USEC_PER_SEC)
/* A copy with the same address gets through only when its ARP cache is refreshed. */
#define REPORTED_FOR (60 * USEC_PER_SEC)

static bool is_other(const struct node *n, node_id id)
{
        return id >= 1 && id <= MEMBERS_MAX && id != n->config.self;
}

static struct node_sighting *own_sighting(struct node *n, node_id id)
{
        return &n->duplicates.members[id].by[n->config.self];
}

/* The members' side. */

/* The boot of @id other than @boot that was heard last, by us or by another member. */
static struct node_sighting find_rival(const struct node *n, node_id id, uint32_t boot)
{
        const struct node_sighting *by = n->duplicates.members[id].by;
        struct node_sighting last = { 0 };

        for (unsigned i = 1; i <= MEMBERS_MAX; i++)
                if (by[i].boot != BOOT_UNKNOWN && by[i].boot != boot &&
                    instant_reached(last.until, by[i].until))
                        last = by[i];
        return last;
}

/* Whether the boot for whose sake the caller was refused has lived on. */
static bool has_outlived_call(const struct node *n, node_id id)
{
        const struct node_call *call = &n->duplicates.members[id].call;
        struct node_sighting rival = find_rival(n, id, call->boot);

        return rival.boot == call->rival &&
               instant_reached(instant_after(call->first, OVERLAP + SILENCE), rival.until);
}

/* Rule T1. */
enum twin node_twin_of(const struct node *n, node_id id, uint32_t boot)
{
        const struct node_duplicate *t;

        if (!is_other(n, id) || boot == BOOT_UNKNOWN)
                return TWIN_NONE;
        t = &n->duplicates.members[id];
        if (boot == t->by[n->config.self].boot ||
            instant_reached(find_rival(n, id, boot).until, n->now))
                return TWIN_NONE;
        return boot == t->call.boot && has_outlived_call(n, id) ? TWIN_CERTAIN : TWIN_POSSIBLE;
}

void node_twin_called(struct node *n, node_id id, uint32_t boot)
{
        struct node_duplicate *t;
        uint32_t rival;

        if (!is_other(n, id) || boot == BOOT_UNKNOWN)
                return;
        t = &n->duplicates.members[id];
        /* Machines with one address take turns on the network, and a reboot is never undone. */
        if (boot == t->replaced)
                t->reported_until = instant_after(n->now, REPORTED_FOR);
        if (node_twin_of(n, id, boot) == TWIN_NONE)
                return;
        rival = find_rival(n, id, boot).boot;
        /* A third machine waits for its turn. */
        if (boot == t->call.boot ? rival != t->call.rival
                                 : t->call.boot == BOOT_UNKNOWN ||
                                           instant_until(n->now, t->call.last) >= SILENCE)
                t->call = (struct node_call){ .boot = boot, .rival = rival, .first = n->now };
        if (boot == t->call.boot)
                t->call.last = n->now;
}

void node_twin_admitted(struct node *n, node_id id, uint32_t boot)
{
        struct node_sighting *own = own_sighting(n, id);
        struct node_duplicate *t = &n->duplicates.members[id];

        assert(node_twin_of(n, id, boot) == TWIN_NONE); /* rule T1 */
        if (boot != own->boot) {
                /* An earlier version names no boot, so it may be the same machine. */
                t->replaced = boot == BOOT_UNKNOWN ? BOOT_UNKNOWN : own->boot;
                t->call = (struct node_call){ 0 };
        }
        *own = (struct node_sighting){ boot, instant_after(n->now, SILENCE) };
}

void node_twin_heard(struct node *n, node_id id)
{
        own_sighting(n, id)->until = instant_after(n->now, SILENCE);
        n->duplicates.members[n->config.self].reported_until =
                INSTANT_NEVER; /* we take part again */
}

/* Whether we ourselves have lately met two machines as @id. */
static bool have_met_two(const struct node *n, node_id id)
{
        const struct node_duplicate *t = &n->duplicates.members[id];

        return !instant_reached(t->reported_until, n->now) ||
               (t->call.boot != BOOT_UNKNOWN &&
                instant_until(n->now, t->call.last) < REPORTED_FOR && has_outlived_call(n, id));
}

void node_twin_hung_up(struct node *n, node_id id)
{
        if (!is_other(n, id))
                return;
        own_sighting(n, id)->until = INSTANT_NEVER;
        node_presence_soon(n);
}

/* Only what we have seen ourselves, or the members would keep a dead boot alive among them. */
void node_duplicate_put(const struct node *n, struct buffer *b)
{
        buffer_put_u8(b, (uint8_t)n->members.n);
        for (unsigned i = 0; i < n->members.n; i++) {
                const struct node_duplicate *t = &n->duplicates.members[n->members.list[i].id];

                buffer_put_u8(b, n->members.list[i].id);
                buffer_put_u32(b, t->by[n->config.self].boot);
                buffer_put_u32(b, (uint32_t)instant_until(t->by[n->config.self].until, n->now));
                buffer_put_u8(b, have_met_two(n, n->members.list[i].id));
        }
}

void node_duplicate_get(struct node *n, node_id from, struct reader *r)
{
        for (unsigned left = reader_get_u8(r); left > 0; left--) {
                node_id id = reader_get_u8(r);
                uint32_t boot = reader_get_u32(r);
                usec_t lives = reader_get_u32(r);
                bool is_reported = reader_get_u8(r);
                struct node_duplicate *t;

                if (r->failed)
                        return;
                if (id < 1 || id > MEMBERS_MAX)
                        continue;
                t = &n->duplicates.members[id];
                t->by[from].boot = boot;
                if (lives > 0)
                        t->by[from].until = instant_after(n->now, usec_shorter(lives, SILENCE));
                else /* a dead boot is still named, but must not seem to have lived until now */
                        t->by[from].until = instant_earlier(t->by[from].until, n->now);
                if (is_reported)
                        t->told_until = instant_after(n->now, SILENCE);
        }
}

/* The second machine's side. */

static void object_for_long(struct node *n)
{
        usec_t ttl = 0;

        for (size_t i = 0; i < n->config.n_services; i++)
                ttl = usec_longer(ttl, service_config(n->services, i)->ttl);
        n->duplicates.out_until = instant_after(n->now, ttl + OBJECTION_MARGIN);
        n->duplicates.members[n->config.self].reported_until = instant_after(n->now, REPORTED_FOR);
}

/* Rule T2. */
void node_twin_judged(struct node *n, node_id from, enum twin twin)
{
        if (!is_other(n, from))
                return;
        n->duplicates.members[from].objects_until =
                twin == TWIN_NONE ? INSTANT_NEVER : instant_after(n->now, OBJECTION_BRIEF);
        if (twin == TWIN_CERTAIN)
                object_for_long(n);
}

/* Grows with each renewal of a lease that another boot holds in our name. */
static uint64_t last_renewal_by_duplicate(const struct node *n)
{
        const struct store_lease *l;
        uint64_t last = 0;

        for (size_t i = 0; (l = store_lease_at(n->store, i)) != NULL; i++)
                if (l->renewed > last && service_lease_is_of_other_boot(n->services, l))
                        last = l->renewed;
        return last;
}

/* Rule T3: a machine that reaches etcd may reach no member that could tell it. */
static void look_at_log(struct node *n)
{
        struct node_duplicates *t = &n->duplicates;
        uint64_t renewed = last_renewal_by_duplicate(n);

        if (n->etcd.state != NODE_ETCD_READY || n->index_applied < raft_index_last(n->raft))
                t->level_since = INSTANT_NEVER;
        else if (t->level_since.usec == INSTANT_NEVER.usec)
                t->level_since = n->now;
        else if (renewed > t->renewed && instant_until(n->now, t->level_since) >= OVERLAP)
                object_for_long(n);
        t->renewed = renewed;
}

/* Rule T5. A holder that we have heard has admitted this machine, and so relies on no other. */
bool node_twin_spares(const struct node *n, const char *service)
{
        const struct store_lease *l = store_lease(n->store, service);

        if (!n->config.has_etcd || !l ||
            instant_reached(instant_after(l->noted, l->ttl + NODE_IDLE_LOG_INTERVAL), n->now))
                return false;
        if (l->holder == n->config.self)
                return service_lease_is_of_other_boot(n->services, l);
        return n->contact.heard[l->holder].usec == INSTANT_NEVER.usec;
}

/* The lease is proof of being the first, whatever a member says that has met the other one. */
static bool must_keep_out(const struct node *n)
{
        struct instant until = n->duplicates.out_until;

        for (unsigned id = 1; id <= MEMBERS_MAX; id++)
                until = instant_later(until, n->duplicates.members[id].objects_until);
        return !instant_reached(until, n->now) && !service_lease_holds_any(n->services);
}

bool node_is_kept_out(const struct node *n)
{
        return n->duplicates.is_kept_out;
}

bool node_has_duplicate(const struct node *n, node_id id)
{
        return id <= MEMBERS_MAX && n->duplicates.members[id].is_noted;
}

static void note_change(struct node *n, node_id id)
{
        struct node_duplicate *t = &n->duplicates.members[id];
        bool has_twin = have_met_two(n, id) || !instant_reached(t->told_until, n->now);
        struct node_note *note;

        if (has_twin == t->is_noted)
                return;
        t->is_noted = has_twin;
        note = node_note(n, NODE_NOTE_TWIN);
        note->member = id;
        note->ok = !has_twin;
        note->is_kept_out = id == n->config.self && n->duplicates.is_kept_out;
}

void node_twin_look(struct node *n)
{
        bool was_kept_out = n->duplicates.is_kept_out;

        if (n->config.has_etcd)
                look_at_log(n);
        n->duplicates.is_kept_out = must_keep_out(n);
        /* Rule D4: the other machine may have confirmed renewals until a moment ago. */
        if (was_kept_out && !n->duplicates.is_kept_out)
                node_promise_assume_all(n);
        for (node_id id = 1; id <= (node_id)MEMBERS_MAX; id++)
                note_change(n, id);
}

void node_twin_silence(struct node *n)
{
        size_t n_left = 0;

        if (!n->duplicates.is_kept_out ||
            !must_keep_out(n)) /* it may have got a lease in this step */
                return;
        for (size_t i = 0; i < n->n_effects; i++) {
                if (n->effects[i].type == NODE_SEND)
                        continue;
                n->effects[n_left] = n->effects[i];
                n->offsets[n_left++] = n->offsets[i];
        }
        n->n_effects = n_left;
}
