/*
 * This process as the holder of leases: stamps before it asks, validity that counts from the stamp
 * of an accepted request, and nothing after its end. The rules L1 to L13 are named where they are
 * kept; the argument for them is in docs/design/leases.md.
 */
#include <assert.h>
#include <string.h>

#include "election/base/boot.h"
#include "election/service/service-internal.h"

/* The part of @length that a lease of @ttl has, if one as in the configuration has all of it. */
static usec_t part_of(usec_t length, const struct node_service_config *c, usec_t ttl)
{
        return ttl < c->ttl ? length * ttl / c->ttl : length;
}

struct lease_chain service_lease_chain(const struct node_service_config *c, usec_t ttl)
{
        if (ttl == c->ttl)
                return c->chain;
        return lease_chain_of(ttl, part_of(c->failover.demote_soft, c, ttl),
                              part_of(c->failover.demote_hard, c, ttl));
}

/*
 * The TTL by which the holder counts. The others go by the one in the store (rule L9): a longer one in
 * the configuration must get there first, a shorter one harms nobody.
 */
static usec_t ttl_held(const struct service_node *n, const struct node_service *s)
{
        const struct store_lease *l = service_lease(n, s);
        usec_t ttl = s->config.ttl, pending = service_ttl_pending(n, s);

        if (pending != 0) /* rule L15 */
                ttl = usec_shorter(ttl, pending);
        return l && l->epoch == s->holder.epoch ? usec_shorter(l->ttl, ttl) : ttl;
}

/* How long the executor may stay silent before its lease is no longer renewed. */
static usec_t hands_limit(const struct service_node *n, const struct node_service *s)
{
        usec_t ttl = ttl_held(n, s), renew = part_of(s->config.renew, &s->config, ttl);

        return ttl / 3 > 2 * renew ? ttl / 3 : 2 * renew;
}

/* Counted from a hold that is not confirmed: while there is none, there is nothing to confirm. */
static bool hands_alive(const struct service_node *n, const struct node_service *s)
{
        struct instant limit = instant_after(s->holder.hands_asked, hands_limit(n, s));

        return s->holder.hands_asked.usec == 0 || !instant_reached(limit, n->now);
}

bool service_lease_hands_answer(const struct service_node *n, const struct node_service *s)
{
        return hands_alive(n, s);
}

/* Rules L1 and L2: each attempt is a request of its own, stamped when it is made. */
static void stamp(struct service_node *n, struct node_holder *h, uint64_t sequence)
{
        h->stamps[sequence % NODE_STAMPS_MAX] = (struct node_stamp){ sequence, n->now };
}

static const struct node_stamp *stamp_of(const struct node_holder *h, uint64_t sequence)
{
        const struct node_stamp *s = &h->stamps[sequence % NODE_STAMPS_MAX];

        return s->sequence == sequence && sequence != 0 ? s : NULL;
}

/*
 * Whether the holder's view of itself fits the lease in the store, or the store is not current. An
 * adopted lease may be in the name of any process of this node: of several that started within one
 * hold, the hands need not have heard of each.
 */
static bool names_us(const struct service_node *n, const struct node_holder *h, const struct store_lease *l)
{
        if (!n->current)
                return h->old_incarnation != 0 || (l && l->epoch == h->epoch);
        return l && l->state == STORE_LEASE_HELD && l->holder == n->config.self &&
               l->epoch == h->epoch &&
               (l->incarnation == n->config.incarnation || h->old_incarnation != 0);
}

static bool is_valid(const struct service_node *n, const struct node_service *s)
{
        const struct node_holder *h = &s->holder;

        return h->epoch != 0 && !h->over && !instant_reached(h->valid_until, n->now) &&
               names_us(n, h, service_lease(n, s));
}

enum failover_lease_state service_lease_state(const struct service_node *n, size_t service)
{
        const struct node_service *s = &n->services[service];
        const struct store_lease *l = service_lease(n, s);

        if (s->removal.is_removed)
                return service_removal_lease_state(n, s);
        if (is_valid(n, s))
                return FAILOVER_LEASE_OURS;
        if (!l || l->epoch == 0)
                return s->config.failover.has_database ? FAILOVER_LEASE_UNUSED
                                                       : FAILOVER_LEASE_FREE;
        if (l->state == STORE_LEASE_FREE)
                return FAILOVER_LEASE_FREE;
        return l->holder == n->config.self ? FAILOVER_LEASE_EARLIER : FAILOVER_LEASE_THEIRS;
}

/* An adopted lease may be from an earlier version, whose incarnation names no boot. */
bool service_lease_is_of_other_boot(const struct service_node *n, const struct store_lease *l)
{
        size_t service;

        if (!l || l->state == STORE_LEASE_FREE || l->holder != n->config.self ||
            boot_of(l->incarnation) == boot_of(n->config.incarnation))
                return false;
        service = service_find(n, l->service);
        return service == n->config.n_services || n->services[service].holder.epoch != l->epoch;
}

bool service_lease_holds_any(const struct service_node *n)
{
        for (size_t i = 0; i < n->config.n_services; i++)
                if (n->services[i].holder.epoch != 0 && !n->services[i].holder.over)
                        return true;
        return false;
}

bool service_lease_wanted(const struct node_service *s)
{
        const struct node_holder *h = &s->holder;

        if (h->epoch == 0 || h->over || !s->failover)
                return false;
        return failover_wants_lease(s->failover) ||
               (h->old_incarnation != 0 && failover_stands_by(failover_state(s->failover)));
}

bool service_lease_lasts(const struct service_node *n, const struct node_service *s)
{
        return lease_lasts(s->holder.close_by, n->now);
}

static void send_hold(struct service_node *n, size_t service)
{
        struct node_service *s = &n->services[service];
        struct node_holder *h = &s->holder;
        struct node_effect e = { .type = NODE_HOLD, .service = service, .epoch = h->epoch };

        h->suspend_until = service_suspend_until(s, h->demote_at);
        s->looked_at = false;
        if (h->hands_asked.usec == 0)
                h->hands_asked = n->now;
        e.hold = (struct node_hold){ .incarnation = n->config.incarnation,
                                     .demote_at = h->demote_at,
                                     .close_by = h->close_by,
                                     .valid_until = h->valid_until,
                                     .ttl = ttl_held(n, s),
                                     .suspend_until = h->suspend_until,
                                     .is_respite = h->close_by.usec == s->respite.close_by.usec,
                                     .resumes = h->resumes };
        backend_effect(n->node, &e);
}

static void hold_from(struct service_node *n, size_t service, struct instant from)
{
        struct node_service *s = &n->services[service];
        struct lease_chain chain = service_lease_chain(&s->config, ttl_held(n, s));
        struct node_holder *h = &s->holder;

        assert(h->epoch != 0 && !h->over); /* rule L7 */
        h->valid_until = instant_after(from, chain.holder_valid);
        h->demote_at = instant_after(from, chain.demote);
        h->close_by = instant_after(from, chain.end);
        if (!service_lease_lasts(n, s))
                h->valid_at_most = instant_later(h->valid_at_most, h->valid_until);
        h->is_released = false;
        send_hold(n, service);
}

/* The chain of deadlines counts from the stamp, whenever the answer came (rule L1). */
static void extend(struct service_node *n, size_t service, struct instant stamped)
{
        const struct node_service *s = &n->services[service];
        struct lease_chain chain = service_lease_chain(&s->config, ttl_held(n, s));

        assert(instant_reached(stamped, n->now)); /* rule L1 */
        /* An adopted hold with a longer TTL may end later, and yet begin its release sooner. */
        if (!instant_reached(instant_after(stamped, chain.demote), s->holder.demote_at) ||
            service_respite_ends(n, service, stamped))
                hold_from(n, service, stamped);
}

void service_lease_take_respite(struct service_node *n, size_t service, struct instant stamp)
{
        struct node_service *s = &n->services[service];
        struct lease_chain chain = service_lease_chain(&s->config, ttl_held(n, s));
        struct instant from = instant_after(stamp, LEASE_RESPITE);
        struct instant close_by = instant_after(from, chain.end);

        if (instant_reached(close_by, s->respite.close_by))
                return;
        s->respite = (struct node_respite){ .close_by = close_by, .stamp = stamp };
        hold_from(n, service, from);
}

/*
 * The deadlines stay as they are. An adopted hold is not ours to send (rule L10), and the executor
 * refuses one that is left from a longer TTL.
 */
void service_lease_allow_suspension(struct service_node *n, size_t service)
{
        const struct node_service *s = &n->services[service];
        const struct node_holder *h = &s->holder;

        if (is_valid(n, s) && h->old_incarnation == 0 && !instant_reached(h->demote_at, n->now) &&
            instant_until(h->close_by, n->now) <= s->config.ttl &&
            service_suspend_until(s, h->demote_at).usec != h->suspend_until.usec)
                send_hold(n, service);
}

static void note_lease(struct service_node *n, enum node_note_type type, size_t service,
                       uint64_t epoch, node_id member)
{
        backend_note(n->node,
                     &(struct node_note){
                             .type = type, .service = service, .epoch = epoch, .member = member },
                     NULL);
}

/* What is applied after a start, before this node is current, is history: nobody wants to hear it. */
static void note_news(struct service_node *n, enum node_note_type type, size_t service,
                      const struct service_lease_event *e)
{
        if (n->current)
                note_lease(n, type, service, e->epoch, e->member);
}

static void granted(struct service_node *n, size_t service, const struct service_lease_event *e)
{
        struct node_holder *h = &n->services[service].holder;
        const struct node_stamp *stamped;

        n->services[service].view.is_in_turn = n->services[service].has_campaigned;
        n->services[service].has_campaigned = false;
        note_news(n, NODE_NOTE_LEASE_GRANTED, service, e);
        if (e->request == 0)
                return;
        stamped = stamp_of(h, e->request);
        /* Rule S3: it has asked only while the free lease was the suspended one. */
        h->resumes = service_is_suspended(&n->services[service]) && n->services[service].view.is_in_turn ? h->epoch : 0;
        h->hands_suspend = false;
        h->epoch = e->epoch;
        h->old_incarnation = 0;
        h->valid_until = h->demote_at = h->close_by = INSTANT_NEVER;
        h->hands_asked = INSTANT_NEVER;
        /* Without the stamp nothing is known about the validity: the lease is given back. */
        h->over = !stamped ||
                  instant_reached(instant_after(instant_later(stamped->at, e->sent),
                                                n->services[service].config.chain.demote),
                                  n->now);
        h->renew_at = n->now;
        if (!h->over)
                extend(n, service, instant_later(stamped->at, e->sent));
}

/* Notes once that a lease ended by the clock, and forgets it. */
static void look_at_end(struct service_node *n, size_t service)
{
        struct node_holder *h = &n->services[service].holder;

        if (h->epoch == 0 || h->over || !instant_reached(service_suspend_end(&n->services[service]), n->now))
                return;
        h->over = true;
        n->services[service].looked_at = false;
        note_lease(n, NODE_NOTE_LEASE_RAN_OUT, service, h->epoch, n->config.self);
}

/*
 * A refused renewal ends the tenure (rule L3), but for an adopted lease that another process of this
 * node renewed before it died: that one is named next.
 */
static void refused(struct service_node *n, size_t service, bool is_stamped)
{
        struct node_holder *h = &n->services[service].holder;
        const struct store_lease *l = service_lease(n, &n->services[service]);

        if (h->old_incarnation != 0 && l && l->state == STORE_LEASE_HELD &&
            l->holder == n->config.self && l->epoch == h->epoch &&
            (l->incarnation != h->old_incarnation || !is_stamped)) {
                /* The other renewals that are under way will be refused for the same reason. */
                if (l->incarnation != h->old_incarnation)
                        memset(h->stamps, 0, sizeof(h->stamps));
                h->old_incarnation = l->incarnation;
                h->renew_at = n->now;
                return;
        }
        h->over = true;
        note_lease(n, NODE_NOTE_LEASE_REFUSED, service, h->epoch, n->config.self);
}

static void renewed(struct service_node *n, size_t service, const struct service_lease_event *e)
{
        struct node_holder *h = &n->services[service].holder;
        const struct node_stamp *stamped = stamp_of(h, e->request);

        if (e->request == 0 || e->epoch != h->epoch)
                return;
        look_at_end(n, service); /* rule L12: only a suspension outlasts a gap */
        if (h->over)
                return;
        if (e->result == SERVICE_LEASE_REFUSED) {
                refused(n, service, stamped != NULL);
                return;
        }
        if (!stamped)
                return;
        h->old_incarnation = 0;
        extend(n, service, instant_later(stamped->at, e->sent));
}

bool service_lease_is_confirmable(const struct service_node *n, size_t service)
{
        return is_valid(n, &n->services[service]);
}

void service_lease_confirmed(struct service_node *n, size_t service, struct instant stamped)
{
        struct node_service *s = &n->services[service];
        const struct node_holder *h = &s->holder;

        /* Rule L12: only a suspension outlasts a gap. */
        if (h->epoch != 0 && !h->over && !instant_reached(service_suspend_end(s), n->now) &&
            names_us(n, h, service_lease(n, s)))
                extend(n, service, stamped);
}

static void expired(struct service_node *n, size_t service, uint64_t epoch)
{
        struct node_service *s = &n->services[service];
        const struct store_lease *l = service_lease(n, s);
        struct node_holder *h = &s->holder;

        if (epoch == h->epoch && !h->over && !instant_reached(h->valid_until, n->now)) {
                h->over = true;
                note_lease(n, NODE_NOTE_EXPIRY_EARLY, service, epoch, n->config.self);
        }
        if (n->current)
                backend_note(n->node,
                             &(struct node_note){ .type = NODE_NOTE_LEASE_EXPIRED,
                                                  .service = service,
                                                  .epoch = epoch,
                                                  .member = l ? l->holder : NODE_NOBODY,
                                                  .took = instant_until(n->now, s->over_at) },
                             NULL);
}

void service_lease_event(struct service_node *n, const struct service_lease_event *event)
{
        size_t service = service_find(n, event->service);

        if (service == n->config.n_services)
                return;
        n->services[service].looked_at = false;
        switch (event->result) {
        case SERVICE_LEASE_GRANTED:
                granted(n, service, event);
                break;
        case SERVICE_LEASE_RENEWED:
        case SERVICE_LEASE_REFUSED:
                renewed(n, service, event);
                break;
        case SERVICE_LEASE_RELEASED:
                note_news(n, NODE_NOTE_LEASE_RELEASED, service, event);
                break;
        case SERVICE_LEASE_EXPIRED:
                expired(n, service, event->epoch);
                break;
        case SERVICE_LEASE_NOTED:
                break;
        }
}

void service_lease_adopt(struct service_node *n, const struct node_adopted *adopted)
{
        struct node_holder *h;

        assert(adopted->service < n->config.n_services);
        h = &n->services[adopted->service].holder;
        h->epoch = adopted->epoch;
        h->old_incarnation = adopted->incarnation;
        h->demote_at = adopted->demote_at;
        h->close_by = adopted->close_by;
        h->valid_until = adopted->close_by;
        h->hands_close_by = adopted->close_by;
        if (!lease_lasts(h->close_by, n->now))
                h->valid_at_most = h->close_by;
        n->services[adopted->service].pause.hands_rely = lease_lasts(h->close_by, n->now);
        if (!lease_lasts(h->close_by, n->now))
                n->services[adopted->service].respite =
                        (struct node_respite){ .close_by = h->close_by, .is_adopted = true };
        h->renew_at = n->now;
}

uint64_t service_lease_epoch(const struct service_node *n, size_t service)
{
        return n->services[service].holder.epoch;
}

bool service_lease_is_spent(const struct service_node *n, size_t service)
{
        const struct node_holder *h = &n->services[service].holder;

        return h->over && instant_reached(instant_later(h->valid_until, h->close_by), n->now);
}

/* Members of earlier versions, which need not have this service, could not read more. */
static void put_position(const struct failover_position *p, struct store_renewal *ret)
{
        static_assert((int)POSITION_BYTES < (int)STORE_POSITION_COMMON_MAX, "there is room for some GTIDs");

        ret->n_position = position_record(p, ret->position, STORE_POSITION_COMMON_MAX);
}

static bool logged_position(const struct store_lease *l, struct failover_position *ret)
{
        return position_recall(l->position, l->n_position, ret) && position_is_known(ret);
}

bool service_lease_position(const struct service_node *n, const struct store_lease *l,
                            struct failover_position *ret)
{
        struct failover_position logged, direct;
        bool has_logged = logged_position(l, &logged);
        bool has_direct = backend_position(n->node, l->service, &direct);

        if (has_direct && has_logged)
                has_direct = position_compare(&direct, &logged, NULL) != POSITION_OTHER_SYSTEM &&
                             position_order(&direct, &logged) > 0;
        if (has_direct || has_logged)
                *ret = has_direct ? direct : logged;
        return has_direct || has_logged;
}

void service_lease_renewal(const struct service_node *n, size_t service, struct store_renewal *ret)
{
        const struct node_service *s = &n->services[service];

        memcpy(ret->service, s->config.name, sizeof(ret->service));
        ret->epoch = s->holder.epoch;
        ret->sequence = ret->ttl = ret->ttl_after = 0;
        ret->n_position = 0;
        if (s->is_position_outdated) /* rule U9: earlier versions know only this one */
                put_position(&s->view.recorded, ret);
        if (s->status.facts.upgrade != 0) /* rule U7 */
                return;
        if (s->status.role == (s->view.follows ? FAILOVER_ROLE_STANDBY : FAILOVER_ROLE_PRIMARY) &&
            position_is_known(&s->status.position))
                put_position(&s->status.position, ret);
}

static usec_t renew_interval(const struct service_node *n, const struct node_service *s)
{
        return part_of(s->config.renew, &s->config, ttl_held(n, s));
}

usec_t service_lease_margin(const struct service_node *n, const struct node_service *s)
{
        usec_t demote = service_lease_chain(&s->config, ttl_held(n, s)).demote;

        return demote > renew_interval(n, s) ? demote - renew_interval(n, s) : 0;
}

static void renew(struct service_node *n, size_t service)
{
        struct node_service *s = &n->services[service];
        struct service_renewal r = { .service = service,
                                     .old_incarnation = s->holder.old_incarnation,
                                     .may_confirm = is_valid(n, s),
                                     .must_store = service_pause_needs_entry(n, s) || s->is_position_outdated ||
                                                   service_respite_needs_entry(n, service) ||
                                                   service_bystanders_need_entry(n, s),
                                     .interval = renew_interval(n, s),
                                     .position_at = s->status_at };
        uint64_t request;

        service_lease_renewal(n, service, &r.record);
        if (r.may_confirm)
                service_ttl_ask(n, s, &r.record);
        r.must_store = r.must_store || r.record.ttl != 0;
        request = backend_renew(n->node, &r);
        if (request != 0)
                stamp(n, &s->holder, request);
}

static void let_go(struct service_node *n, size_t service)
{
        struct node_holder *h = &n->services[service].holder;

        h->over = true;
        if (instant_until(h->close_by, n->now) > n->services[service].config.ttl)
                h->valid_until = h->demote_at = h->close_by = n->now;
        if (h->epoch != 0)
                backend_effect(n->node, &(struct node_effect){ .type = NODE_LET_GO,
                                                               .service = service,
                                                               .epoch = h->epoch });
}

/* Rule K5: no clock ends a lasting hold, so we must. */
static void look_at_lasting(struct service_node *n, size_t service)
{
        struct node_service *s = &n->services[service];
        const struct node_holder *h = &s->holder;

        if (!service_lease_lasts(n, s))
                return;
        service_order_read_all(n);
        if (n->is_deposed || (n->current && !is_valid(n, s))) {
                let_go(n, service);
        } else if (n->current &&
                   !(s->pause.is_ordered && service_pause_spares(n, s->config.name, h->epoch))) {
                hold_from(n, service, n->now);
                s->pause.recalled_by = h->close_by;
                s->report_at = n->now;
        }
}

void service_lease_renew(struct service_node *n)
{
        for (size_t i = 0; i < n->config.n_services; i++) {
                struct node_service *s = &n->services[i];

                look_at_end(n, i);
                look_at_lasting(n, i);
                if (!service_lease_wanted(s) || !instant_reached(s->holder.renew_at, n->now))
                        continue;
                s->holder.renew_at = instant_after(n->now, renew_interval(n, s));
                if (!hands_alive(n, s))
                        continue;
                renew(n, i);
                if (service_pause_extends(n, s))
                        hold_from(n, i, instant_after(n->now, LEASE_LASTING));
        }
}

void service_lease_campaign(struct service_node *n, size_t service)
{
        struct node_service *s = &n->services[service];

        stamp(n, &s->holder, backend_acquire(n->node, s->config.name, s->config.ttl));
}

/*
 * The last renewal says how far the database was when it still took writes. What it had when it was closed comes
 * behind it, by one more that prolongs nothing: whoever comes next compares itself with that.
 */
static bool final_position(const struct node_service *s, const struct store_lease *l, struct store_renewal *ret)
{
        const struct failover_position *end = &s->status.position;
        struct failover_position logged;

        if (!s->config.failover.has_database || s->status.facts.upgrade != 0 || !logged_position(l, &logged) ||
            position_compare(end, &logged, NULL) != POSITION_AHEAD)
                return false;
        *ret = (struct store_renewal){ .epoch = l->epoch };
        memcpy(ret->service, s->config.name, sizeof(ret->service));
        put_position(end, ret);
        return true;
}

/* Rule L7: from here on nothing is done under this epoch again, whatever becomes of the request. */
void service_lease_release(struct service_node *n, size_t service, node_id reserved_for)
{
        struct node_service *s = &n->services[service];
        const struct store_lease *l = service_lease(n, s);
        struct store_renewal last;
        bool has_last;

        /* Also when the lease is gone: a hold that stays armed would close what comes after it. */
        let_go(n, service);
        if (!l || l->state == STORE_LEASE_FREE || l->holder != n->config.self)
                return;
        if (service_lease_is_of_other_boot(n, l)) /* rule L13 */
                return;
        has_last = reserved_for == NODE_NOBODY && final_position(s, l, &last);
        backend_release(n->node, l, reserved_for, has_last ? &last : NULL);
}

struct instant service_lease_deadline(const struct service_node *n)
{
        struct instant deadline = INSTANT_FOREVER;

        for (size_t i = 0; i < n->config.n_services; i++) {
                const struct node_service *s = &n->services[i];

                if (s->holder.epoch != 0 && !s->holder.over)
                        deadline = instant_earlier(deadline, service_suspend_end(s));
                if (service_lease_wanted(s))
                        deadline = instant_earlier(deadline, s->holder.renew_at);
        }
        return deadline;
}
