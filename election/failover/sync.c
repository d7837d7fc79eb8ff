/*
 * The master keeps the record of synchronous replication true (sync.h). Its database is told only what the store has,
 * so each change has two halves: the record is widened until it is true of the old order and of the new one, and it is
 * narrowed when the database has answered and the standbys have what was acknowledged before.
 */
#include "election/failover/sync.h"

#include <assert.h>
#include <strings.h>

#include "election/failover/failover-internal.h"

#define WRITE_RETRY (200 * USEC_PER_MSEC)
/* the floor follows, and so tells a restored backup from a standby */
#define FLOOR_INTERVAL (30 * USEC_PER_SEC)

bool sync_relies_on(const struct sync_record *r, node_id node)
{
        return r->copies > 0 && r->copies == r->order.number &&
               node_set_has(r->order.standbys, node);
}

struct sync_order sync_order_for(const struct sync_record *r, node_id node)
{
        bool is_left_out = r->order.standbys != 0 && !node_set_has(r->order.standbys, node);

        if (!sync_exists(r) || r->master == node)
                return r->order;
        return (struct sync_order){ .id = r->order.id,
                                    .standbys = is_left_out ? 0 : node_set_of(node),
                                    .number = 1,
                                    .is_spare = r->order.number == 0 };
}

static unsigned least(unsigned a, unsigned b)
{
        return a < b ? a : b;
}

/* The store takes it only in the place of the version that we see, so that a late one changes nothing. */
static void write_record(struct failover *f, const struct failover_view *v, struct sync_record next)
{
        struct failover_sync *s = &f->sync;

        assert(v->lease == FAILOVER_LEASE_OURS || sync_is_nomination(&next));
        if (s->written_over != v->sync.order.id ||
            instant_reached(instant_after(s->written_at, WRITE_RETRY), v->now)) {
                next.order.id = v->sync.order.id;
                failover_add(f, FAILOVER_RECORD)->record = next;
                s->written_over = v->sync.order.id;
                s->written_at = v->now;
        }
        f->wake = instant_earlier(f->wake, instant_after(s->written_at, WRITE_RETRY));
}

/* PostgreSQL compares the names of standbys without regard to case. */
static node_set with_namesakes(const struct failover *f, node_set named)
{
        const struct failover_config *c = &f->config;
        node_set set = named;

        for (node_id node = 1; node <= (node_id)MEMBERS_MAX; node++)
                for (unsigned i = 0;
                     node_set_has(named, node) && c->names[node] && i < c->n_members; i++)
                        if (strcasecmp(c->names[node], failover_member(c, c->members[i])) == 0)
                                set |= node_set_of(c->members[i]);
        return set;
}

/* Who can have acknowledged a commit under @order. */
static node_set members_under(const struct failover *f, const struct sync_order *order)
{
        node_set self = node_set_of(f->config.self);

        if (order->number == 0)
                return self;
        return self | (f->config.options.sync.is_nameless ? standbys_all(f)
                                                          : with_namesakes(f, order->standbys));
}

static struct sync_record alone(const struct failover *f, const struct failover_view *v)
{
        return (struct sync_record){ .epoch = v->epoch,
                                     .master = f->config.self,
                                     .members = node_set_of(f->config.self) };
}

static struct sync_record widened(const struct failover *f, struct sync_record r,
                                  struct sync_order order)
{
        r.order = order;
        r.members |= members_under(f, &order);
        r.copies = least(r.copies, order.number);
        return r;
}

static struct sync_record narrowed(const struct failover *f, struct sync_record r,
                                   const struct sync_answer *answer)
{
        r.members = members_under(f, &r.order);
        r.copies = least(r.order.number, answer->number);
        r.floor = answer->lsn;
        return r;
}

/* --- Before the promotion */

/* A database that knows its standbys waits for nobody until it is seen who follows: others may have other histories. */
static struct sync_order first_order(const struct failover *f, const struct failover_view *v,
                                     unsigned copies)
{
        const struct sync_policy *p = &f->config.options.sync;
        unsigned number = p->mode == SYNC_STRICT ? p->number : copies;

        if (number == 0 || !p->is_nameless)
                return (struct sync_order){ .number = number };
        return (struct sync_order){
                .standbys = standbys_by_site(f, v, standbys_allowed(f, v), number), .number = number
        };
}

/* The members stay, so that another one can take over if the promotion fails. */
static struct sync_record claimed(const struct failover *f, const struct failover_view *v,
                                  struct sync_record r)
{
        r.epoch = v->epoch;
        r.master = f->config.self;
        if (f->sync.campaign_lsn < r.floor) /* the operator has accepted the loss */
                r.floor = f->sync.campaign_lsn;
        return widened(f, r, first_order(f, v, r.copies));
}

void sync_campaign(struct failover *f, const struct failover_view *v)
{
        f->sync.campaign_lsn = own_report(f, v)->position.lsn;
}

static bool is_off(const struct failover *f, const struct failover_view *v)
{
        const struct sync_policy *p = &f->config.options.sync;

        return !f->config.has_database || v->follows ||
               (!sync_exists(&v->sync) && p->mode == SYNC_ASYNC) ||
               sync_awaited_upgrades(p, &v->sync, v->members_on_1_2) != 0;
}

bool sync_lacks_nomination(const struct failover *f, const struct failover_view *v)
{
        return v->lease == FAILOVER_LEASE_UNUSED && f->first.how != FAILOVER_BOOTSTRAP_INITDB &&
               !is_off(f, v) && !(sync_is_nomination(&v->sync) && v->sync.master == f->config.self);
}

void sync_nominate(struct failover *f, const struct failover_view *v)
{
        struct sync_record r = alone(f, v);

        r.epoch = 0;
        write_record(f, v, r);
}

enum sync_claim sync_claim(struct failover *f, const struct failover_view *v)
{
        bool inherits = sync_exists(&v->sync) && !sync_is_nomination(&v->sync);

        if (is_off(f, v) || v->sync.epoch == v->epoch)
                return CLAIM_RECORDED;
        if (inherits && !v->is_in_turn)
                return CLAIM_VOID;
        f->sync.new_epoch = v->epoch;
        write_record(f, v, claimed(f, v, inherits ? v->sync : alone(f, v)));
        return CLAIM_PENDING;
}

/* --- As the master */

static bool is_answered(const struct failover_view *v)
{
        return v->sync_answer.id == v->sync.order.id && v->sync_answer.lsn != 0;
}

/*
 * Standbys also fall away when it is the database here that has failed, and then one of them is to take over. So that
 * has to answer once more first, unless it was promoted just now, or has just measured the stall that the exit of a
 * standby's server causes. A mere silence also needs the first write, to show that this node still hears the store.
 */
static void go_alone(struct failover *f, const struct failover_view *v)
{
        struct failover_sync *s = &f->sync;

        assert(f->config.options.sync.mode != SYNC_STRICT || v->waives_sync);
        if (standbys_exit_stalls_commits(f, v)) {
                write_record(f, v, alone(f, v));
                return;
        }
        if (s->doubted == 0)
                s->doubted = v->sync.order.id;
        if (s->new_epoch == v->epoch || (s->doubted != v->sync.order.id && is_answered(v)))
                write_record(f, v, alone(f, v));
        else if (s->doubted == v->sync.order.id)
                write_record(f, v, v->sync);
}

/* Nothing was acknowledged beyond the answer, so the floor stands for the members of before, and nobody need wait. */
static void unblock(struct failover *f, const struct failover_view *v, struct sync_order wanted)
{
        const struct sync_answer answer = { .number = v->sync_answer.number > 0 ? wanted.number : 0,
                                            .lsn = v->sync_answer.lsn };
        struct sync_record next = v->sync;

        assert(sync_is_blocked(&v->sync) && !f->config.options.sync.is_nameless);
        next.order = wanted;
        if (is_answered(v) && wanted.standbys != 0)
                write_record(f, v, narrowed(f, next, &answer));
}

static void narrow(struct failover *f, const struct failover_view *v)
{
        const struct sync_record *r = &v->sync;
        struct sync_record next = narrowed(f, *r, &v->sync_answer);
        bool is_floor_due = r->copies > 0 && r->floor < own_report(f, v)->position.lsn &&
                            instant_reached(instant_after(f->sync.written_at, FLOOR_INTERVAL),
                                            v->now);

        assert(next.copies <= r->order.number &&
               next.copies <= v->sync_answer.number); /* no more than is in force */
        if (!is_answered(v) || standbys_count_at(f, v, r->order.standbys, next.floor) < next.copies)
                return;
        if (next.members != r->members || is_floor_due || next.copies != r->copies)
                write_record(f, v, next);
}

static void approach(struct failover *f, const struct failover_view *v, struct sync_order wanted)
{
        const struct sync_record *r = &v->sync;

        assert(v->sync.epoch == v->epoch); /* the record was claimed */
        assert(f->config.options.sync.mode != SYNC_STRICT || v->waives_sync ||
               wanted.number == f->config.options.sync.number); /* strict never waits for fewer */
        if (wanted.number == 0 && r->order.number > 0) {
                go_alone(f, v);
                return;
        }
        f->sync.doubted = 0;
        if (f->config.options.sync.mode == SYNC_ASYNC && is_answered(v))
                write_record(f, v, (struct sync_record){ 0 });
        else if (sync_is_blocked(r) && !f->config.options.sync.is_nameless)
                unblock(f, v, wanted);
        else if (wanted.standbys != r->order.standbys || wanted.number != r->order.number)
                write_record(f, v, widened(f, *r, wanted));
        else
                narrow(f, v);
}

/* S3: the same server goes on under the same order, so all that the record says stays true. */
static struct sync_record carried_over(const struct failover_view *v)
{
        struct sync_record r = v->sync;

        assert(v->sync.master == v->holder);
        r.epoch = v->epoch;
        return r;
}

static bool is_serving(const struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);

        return (f->state == FAILOVER_MASTER || f->state == FAILOVER_PROMOTING ||
                handover_still_serves(f)) &&
               own->writable && own->database == FAILOVER_DATABASE_RUNNING &&
               own->disk == FAILOVER_DISK_WELL;
}

void sync_look(struct failover *f, const struct failover_view *v)
{
        /* It is left from the time before the service became a standby cluster. */
        if (v->follows && f->state == FAILOVER_MASTER && sync_exists(&v->sync))
                write_record(f, v, (struct sync_record){ 0 });
        if (is_off(f, v) || !is_serving(f, v)) {
                f->sync.is_watching = false;
                f->sync.doubted = 0;
                return;
        }
        standbys_watch(f, v);
        if (is_answered(v))
                f->sync.bypassed_epoch = v->sync.order.number > 0 && v->sync_answer.number == 0
                                                 ? v->epoch
                                                 : 0;
        if (v->sync.epoch == v->epoch)
                approach(f, v, standbys_choose(f, v));
        else if (f->sync.resumed_epoch == v->epoch && v->sync.master == f->config.self)
                write_record(f, v, carried_over(v));
        else
                write_record(f, v, claimed(f, v, alone(f, v)));
}

/* All members then have every commit, so this is true whichever version opens next. */
bool sync_rests_on(struct failover *f, const struct failover_view *v, node_set linked,
                   uint64_t floor)
{
        const struct sync_record *r = &v->sync;
        struct sync_record next = *r;

        if (!sync_exists(r))
                return true;
        next.order = standbys_confine(f, v, linked);
        next.members = members_under(f, &next.order);
        next.floor = r->floor < floor ? r->floor : floor;
        if (next.order.standbys == r->order.standbys && next.members == r->members &&
            next.floor == r->floor)
                return true;
        next.master = f->config.self;
        write_record(f, v, next);
        return false;
}
