/*
 * Between the failover core of each service and the rest of the node: the world as its view, its
 * effects as steps, commands and reports.
 */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/memory.h"
#include "election/base/words.h"
#include "election/service/service-internal.h"

/*
 * When the holder of @l has closed by its own deadlines, unless it renews. It may have done so without our
 * knowledge while we had no leader: one that lives does it again as soon as there is one.
 */
static struct instant closed_by(const struct service_node *n, const struct node_service *s,
                                const struct store_lease *l)
{
        const struct node_service_config *c = &s->config;
        struct lease_chain chain = service_lease_chain(c, l->ttl);
        struct instant demote_at = instant_after(l->noted, chain.demote);
        struct instant closed = instant_after(demote_at, c->failover.demote_soft);

        if (service_pause_spares(n, c->name, l->epoch)) /* its deadlines follow from no renewal (K2, K5) */
                return INSTANT_FOREVER;
        /* If all its processes hang, its server acknowledges commits until the gate closes. */
        if (s->view.reports[l->holder].gate == GATE_ON)
                closed = instant_later(closed, lease_gate_closes_at(l->ttl, demote_at, instant_after(l->noted, chain.end)));
        return instant_later(closed, instant_after(n->switched_at, c->renew + n->config.heartbeat));
}

void service_refresh(struct service_node *n, size_t service)
{
        struct node_service *s = &n->services[service];
        const struct store_lease *l = service_lease(n, s);
        struct failover_view *v = &s->view;

        v->now = n->now;
        v->drain = service_drain_of(n, service);
        v->drain_id = n->drain.id;
        v->drain_until = n->drain.until;
        v->drain_is_patient = n->drain.reserve > 0;
        v->drain_is_forced = n->drain.is_forced;
        v->drain_accepts_loss = n->drain.accepts_loss;
        v->deposed = service_is_deposed(n, s);
        v->lease = service_lease_state(n, service);
        v->is_of_other_boot = service_lease_is_of_other_boot(n, l);
        v->valid_until = s->holder.valid_until;
        v->demote_at = s->holder.demote_at;
        v->renewal_age = instant_until(instant_after(n->now, s->config.chain.holder_valid), v->valid_until);
        v->tenure = (struct failover_tenure){
                .epoch = s->holder.epoch,
                .resumes = s->holder.resumes,
                .suspend_until = s->holder.hands_suspend ? s->holder.suspend_until : INSTANT_NEVER,
                .hands_answer = service_lease_hands_answer(n, s),
        };
        for (unsigned id = 1; id <= MEMBERS_MAX; id++)
                v->may_acquire_at[id] = backend_may_acquire_at(n->node, (node_id)id, s->config.ttl);
        v->bystanders = service_bystanders_recorded(n, s);
        v->slack = backend_slack(n->node, n->members.full);
        v->is_store_doubted = backend_is_doubted(n->node);
        v->has_addresses = s->addresses;
        v->sync_answer = s->status.sync;
        v->members_on_1_2 = backend_members_on_1_2(n->node);
        v->waives_sync = service_pause_waives_sync(s);
        v->is_fenced_first = service_fencing_comes_second(n, s);
        v->has_address_problem = s->address_problem[0] != '\0';
        v->unaddressed = v->has_address_problem && !s->addresses;
        if (l) {
                v->holder = l->holder;
                v->epoch = l->epoch;
                v->freed = l->freed;
                v->expired = l->expired;
                v->freed_at = l->state == STORE_LEASE_FREE ? l->noted : INSTANT_NEVER;
                v->reserved_for = l->reserved_for;
                v->has_recorded = service_lease_position(n, l, &v->recorded);
                v->recorded_at = l->noted;
                v->closed_by = closed_by(n, s, l);
                /* A kept master may serve in silence, and its standbys must go on receiving. */
                v->doubted = v->lease == FAILOVER_LEASE_THEIRS &&
                             !service_pause_spares(n, s->config.name, l->epoch) &&
                             (service_hint_doubts(n, l) || service_hint_misses(n, service));
                if (l->state != STORE_LEASE_FREE)
                        s->over_at = instant_after(l->noted, l->ttl);
        }
        s->is_position_outdated = failover_correct_recorded(v);
        if (s->removal.is_removed) { /* the epoch stays, because the hands refuse an older one */
                v->holder = v->reserved_for = NODE_NOBODY;
                v->has_recorded = false;
        }
        s->reach.look_at = n->now;
        if (s->failover)
                service_own_report(n, s);
}

/* Before we have caught up, or while the store's changes do not reach us, we do not know who has the lease by now. */
bool service_knows_holder(const struct service_node *n)
{
        return n->current && backend_state(n->node) == SERVICE_STORE_REACHABLE;
}

/*
 * That the database was a primary under a hold is no news. That may be the last word of an executor that has stood still
 * since, or have waited for an engine that has.
 */
static bool knows_own_database(const struct service_node *n, const struct node_service *s)
{
        struct instant at = s->status.at.usec != INSTANT_NEVER.usec ? s->status.at : s->status_at;

        return !service_status_is_outdated(n, s) &&
               (s->holder.is_released || instant_reached(s->holder.close_by, at) ||
                s->intruders[n->config.self].certain);
}

static void look_for_intruder(struct service_node *n, size_t service, node_id id)
{
        struct node_service *s = &n->services[service];
        struct failover_intruder *i = &s->intruders[id];

        if (!s->config.failover.has_database)
                return;
        if (!n->current || !(id == n->config.self ? knows_own_database(n, s) : service_knows_holder(n))) {
                i->suspected = i->certain; /* from the beginning when we know it again */
                return;
        }
        if (!failover_intruder_look(i, &s->config.failover, &s->view, id, id == n->config.self))
                return;
        backend_note(
                n->node,
                &(struct node_note){ .type = NODE_NOTE_INTRUDER,
                                     .service = service,
                                     .epoch = s->view.epoch,
                                     .member = id,
                                     .ok = !i->certain,
                                     .is_unrelated = i->is_unrelated,
                                     .took = i->certain ? 0 : instant_until(n->now, i->since) },
                NULL);
}

static void send_report(struct service_node *n, size_t service)
{
        struct node_service *s = &n->services[service];

        service_own_report(n, s);
        s->report_at = instant_after(n->now, s->config.failover.report_interval);
        backend_report(n->node, s->config.name, &s->view.reports[n->config.self]);
}

/* The first leader's own data are stale too, if the service has been writing. */
static bool is_attached(const struct node_service *s, const struct failover_effect *f)
{
        return f->step == FAILOVER_STEP_BOOTSTRAP &&
               (f->bootstrap == FAILOVER_BOOTSTRAP_FOLLOW_ADOPT || f->bootstrap == FAILOVER_BOOTSTRAP_FOLLOW_CLONE) &&
               s->view.lease != FAILOVER_LEASE_UNUSED && !s->view.follows;
}

/* Completes @note with the service and its epoch. */
static void add_note(struct service_node *n, size_t service, struct node_note note,
                     const char *text)
{
        note.service = service;
        note.epoch = n->services[service].view.epoch;
        backend_note(n->node, &note, text);
}

static void run_step(struct service_node *n, size_t service, const struct failover_effect *f)
{
        struct node_service *s = &n->services[service];
        struct node_effect e = { .type = NODE_RUN, .service = service, .epoch = s->view.epoch };

        if (e.epoch < s->holder.epoch) /* the log has forked, and the executor would refuse to stop the service */
                e.epoch = s->holder.epoch;
        e.sync = sync_order_for(&s->view.sync, n->config.self);
        e.run = (struct node_run){ .id = f->id,
                                   .step = f->step,
                                   .deadline = f->deadline,
                                   .mode = f->mode,
                                   .bootstrap = f->bootstrap,
                                   .for_restart = f->for_restart,
                                   .for_stop = f->for_stop,
                                   .is_forced = f->is_forced,
                                   .upgrade = f->arguments,
                                   .follows = s->view.follows,
                                   .is_stale = failover_is_stale(s->failover, &s->view) || is_attached(s, f),
                                   .peer = f->peer };
        if (f->step == FAILOVER_STEP_FETCH_TAIL)
                memcpy(e.run.secret, s->view.reports[f->peer].facts.tail_secret, sizeof(e.run.secret));
        backend_effect(n->node, &e);
        s->step_started = n->now;
        s->step_started_id = f->id;
        s->step_started_kind = f->step;
        if (f->step == FAILOVER_STEP_POSITION)
                return; /* asked many times a second during a hand-over */
        add_note(n, service, (struct node_note){ .type = NODE_NOTE_STEP_STARTED, .step = f->step },
                 f->step == FAILOVER_STEP_UPGRADE ? failover_phase_name(f->arguments.phase) : NULL);
}

static void note_text(struct service_node *n, size_t service, const struct failover_effect *f)
{
        add_note(n, service,
                 (struct node_note){ .type = NODE_NOTE_FAILOVER,
                                     .is_change = f->type == FAILOVER_HISTORY,
                                     .history_kind = f->history_kind,
                                     .took = f->took },
                 f->text);
}

static void note_move(struct service_node *n, size_t service, const struct failover_effect *f)
{
        add_note(n, service,
                 (struct node_note){
                         .type = NODE_NOTE_MOVED, .state_from = f->from, .state_to = f->to,
                         .history_kind = f->history_kind },
                 f->text);
}

static void note_restarted(struct service_node *n, size_t service, const struct failover_effect *f)
{
        add_note(n, service,
                 (struct node_note){ .type = NODE_NOTE_RESTARTED, .ok = f->ok, .took = f->took },
                 f->text);
}

static void end_order(struct service_node *n, size_t service, const struct failover_effect *f)
{
        const struct failover_effect judged = service_order_judge(n, &n->services[service], f);

        service_order_ended(n, &n->services[service], &judged);
        note_text(n, service, &judged);
}

/* Returns whether the others should hear of it. */
static bool carry_out(struct service_node *n, size_t service, const struct failover_effect *f)
{
        struct node_service *s = &n->services[service];

        switch (f->type) {
        case FAILOVER_CAMPAIGN:
                s->has_campaigned = true;
                service_lease_campaign(n, service);
                return false;
        case FAILOVER_RELEASE:
                s->holder.is_released = true;
                service_lease_release(n, service, f->peer);
                return false;
        case FAILOVER_TEST_STORE:
                backend_test(n->node);
                return false;
        case FAILOVER_RUN:
                run_step(n, service, f);
                return false;
        case FAILOVER_CANCEL:
                backend_effect(n->node, &(struct node_effect){ .type = NODE_CANCEL,
                                                               .service = service,
                                                               .id = f->id,
                                                               .run.step = f->step });
                return false;
        case FAILOVER_REPORT:
                return true;
        case FAILOVER_RECORD:
                service_sync_write(n, s, f->record);
                return false;
        case FAILOVER_UPGRADE_RECORD:
                service_upgrade_write(n, s, f->upgrade, 0);
                return false;
        case FAILOVER_FOLLOWS:
                service_order_follows(n, s, f->ok);
                return false;
        case FAILOVER_FENCING_RECORD:
                service_fencing_write(n, s, &f->fencing);
                return false;
        case FAILOVER_FENCING_RESULT:
                service_fencing_ended(n, s, f);
                note_text(n, service, f);
                return false;
        case FAILOVER_END_ORDER:
                end_order(n, service, f);
                return false;
        case FAILOVER_RESTARTED:
                note_restarted(n, service, f);
                service_order_restarted(n, s, f);
                return false;
        case FAILOVER_HISTORY:
                service_changes_add(n, s, f);
                note_text(n, service, f);
                return false;
        case FAILOVER_SERVED:
                add_note(n, service, (struct node_note){ .type = NODE_NOTE_SERVED, .ok = f->ok, .took = f->took }, NULL);
                return true;
        case FAILOVER_SUSPENSION:
                service_suspend_ended(n, s, f);
                note_text(n, service, f);
                return false;
        case FAILOVER_MOVED:
                note_move(n, service, f);
                if (f->to == FAILOVER_MASTER)
                        service_lease_allow_suspension(n, service);
                return true;
        case FAILOVER_NOTE:
                note_text(n, service, f);
                return false;
        }
        return false;
}

void service_step(struct service_node *n, size_t service, const struct failover_event *event)
{
        struct node_service *s = &n->services[service];
        struct failover_effects effects;
        bool report = false;

        service_order_read_all(n);
        service_refresh(n, service);
        look_for_intruder(n, service, n->config.self);
        failover_step(s->failover, event, &s->view, &effects);
        for (size_t i = 0; i < effects.n; i++)
                report |= carry_out(n, service, &effects.list[i]);
        s->looked_at = effects.n == 0;
        if (report)
                send_report(n, service);
}

/* A look may change what a look sees: again, until nothing happens. */
static void look(struct service_node *n, size_t service)
{
        struct node_service *s = &n->services[service];

        for (unsigned i = 0; i < FAILOVER_STATES; i++) {
                if (s->looked_at && !instant_reached(failover_deadline(s->failover), n->now))
                        return;
                service_step(n, service,
                             &(struct failover_event){ .type = FAILOVER_EVENT_VIEW });
        }
        s->looked_at = true;
}

static void sample_pace(const struct service_node *n, struct node_service *s)
{
        const struct failover_report *master = &s->view.reports[s->view.holder];
        struct node_pace *p = &s->pace;

        if (p->epoch != s->view.epoch) {
                *p = (struct node_pace){ .epoch = s->view.epoch };
                s->view.moments_ago = p->newer;
        }
        if (master->state != FAILOVER_MASTER || master->database != FAILOVER_DATABASE_RUNNING ||
            !instant_reached(p->due, n->now))
                return;
        s->view.moments_ago = p->newer;
        p->newer = master->position;
        p->due = instant_after(n->now, PACE_REPORTS * s->config.failover.report_interval);
}

void service_look(struct service_node *n)
{
        service_order_read_all(n);
        for (size_t i = 0; i < n->config.n_services; i++) {
                struct node_service *s = &n->services[i];

                service_removal_look(n, i);
                sample_pace(n, s);
                if (!s->failover) {
                        if (!s->looked_at)
                                service_refresh(n, i);
                        s->looked_at = true;
                        service_reach_look(n, i);
                        continue;
                }
                service_readers_look(n, s);
                if (n->current) {
                        service_sync_order(n, i);
                        service_deposed_look(n, s);
                        service_order_look(n, i);
                        look(n, i);
                        service_sync_ask_for_stall(n, i);
                        service_changes_look(n, s);
                }
                service_reach_look(n, i);
                if (instant_reached(s->report_at, n->now))
                        send_report(n, i);
        }
}

void service_look_again(struct service_node *n)
{
        for (size_t i = 0; i < n->config.n_services; i++)
                n->services[i].looked_at = false;
}

void service_report_early(struct service_node *n, size_t service, usec_t slack)
{
        struct node_service *s = &n->services[service];

        if (!s->failover || !instant_reached(s->report_at, instant_after(n->now, s->config.renew)))
                return;
        if (s->report_at.usec != instant_after(n->now, s->config.failover.report_interval).usec)
                send_report(n, service); /* unless it has just been sent */
        s->report_at = instant_after(s->report_at, slack);
}

/*
 * Whether member @id runs version 1.1, which knows no major upgrades (rule U9). From 1.2 on, each report on a
 * database with a port tells of the tests from outside. A custom agent may have no port, so it proves nothing.
 * Such a member reports before it asks for the lease.
 */
static bool is_too_old(const struct service_node *n, const struct node_service *s, node_id id)
{
        const struct failover_config *c = &s->config.failover;
        const struct failover_report *r = &s->view.reports[id];

        return c->options.tests_reach && (c->watches_progress || c->is_replaceable) && r->known &&
               position_is_known(&r->position) && !r->reach.is_tested && !r->facts.upgrades &&
               !instant_reached(instant_after(r->heard, 2 * s->config.ttl), n->now);
}

static void refuse_as_too_old(struct service_node *n, size_t service, node_id id, bool is_news)
{
        struct failover_report *r = &n->services[service].view.reports[id];

        r->healthy = false;
        words_print(r->reason, sizeof(r->reason),
                    "%s runs a failoverd older than 1.2, and is refused; upgrade all members to 1.2 first",
                    service_member_name(n, id));
        if (is_news)
                backend_note(n->node, &(struct node_note){ .type = NODE_NOTE_FAILOVER, .service = service },
                             r->reason);
}

bool service_keeps_out(const struct service_node *n, node_id id)
{
        for (size_t i = 0; i < n->config.n_services; i++)
                if (is_too_old(n, &n->services[i], id))
                        return true;
        return false;
}

void service_reported(struct service_node *n, node_id from, size_t service,
                      const struct failover_report *report)
{
        struct node_service *s = &n->services[service];
        bool was_too_old = is_too_old(n, s, from);

        s->view.reports[from] = *report;
        s->view.reports[from].heard = n->now;
        s->view.reports[from].heard_wall = n->wall;
        s->view.reports[from].conditions |= service_maintenance_of(n, from);
        if (is_too_old(n, s, from))
                refuse_as_too_old(n, service, from, !was_too_old);
        service_note_claim(s, from, report);
        s->looked_at = false;
        service_refresh(n, service);
        look_for_intruder(n, service, from);
}

/* A change that others decide by is told at once; a mere advance waits for the next report. */
static bool differs(const struct node_database_status *a, const struct node_database_status *b)
{
        return a->state != b->state || a->role != b->role || a->healthy != b->healthy ||
               a->writable != b->writable || a->streaming != b->streaming ||
               a->frozen != b->frozen || a->disk != b->disk || a->upstream != b->upstream ||
               a->sync.id != b->sync.id || facts_have_news(&a->facts, &b->facts) ||
               !position_is_on_line(&a->position, &b->position);
}

static bool proofs_differ(const struct node_database_status *a, const struct node_database_status *b)
{
        for (enum proof_kind kind = 0; kind < PROOF_KINDS; kind++)
                if (a->proofs[kind].state != b->proofs[kind].state)
                        return true;
        return false;
}

static void got_status(struct service_node *n, size_t service, const struct node_database_status *status)
{
        struct node_service *s = &n->services[service];
        bool changed = differs(&s->status, status) || proofs_differ(&s->status, status);

        s->status = *status;
        s->status_at = n->now;
        s->deposed.is_told |= status->facts.deposed && !s->deposed.is_stored && !s->view.follows;
        s->looked_at = false;
        if (changed)
                send_report(n, service);
}

/* What a step achieved holds before the next status says it, too. */
static void step_achieved(struct node_service *s, enum failover_step step)
{
        struct node_database_status *d = &s->status;

        switch (step) {
        case FAILOVER_STEP_PROMOTE:
        case FAILOVER_STEP_RESTART:
                d->state = FAILOVER_DATABASE_RUNNING;
                d->role = FAILOVER_ROLE_PRIMARY;
                d->writable = true;
                d->streaming = false;
                break;
        case FAILOVER_STEP_LEAD:
                d->state = FAILOVER_DATABASE_RUNNING;
                d->role = FAILOVER_ROLE_STANDBY;
                break;
        case FAILOVER_STEP_DEMOTE:
                d->state = FAILOVER_DATABASE_DOWN;
                d->role = FAILOVER_ROLE_NONE;
                d->writable = d->streaming = false;
                break;
        case FAILOVER_STEP_FREEZE:
                d->streaming = false;
                d->upstream = NODE_NOBODY;
                break;
        default:
                break;
        }
}

/* Whether a step shall end with a database that runs, and has its place. */
static bool brings_up(enum failover_step step)
{
        return step == FAILOVER_STEP_REJOIN || step == FAILOVER_STEP_CLONE || step == FAILOVER_STEP_START ||
               step == FAILOVER_STEP_RESTART || step == FAILOVER_STEP_PROMOTE || step == FAILOVER_STEP_LEAD;
}

static void note_step_ended(struct service_node *n, const struct node_event *event)
{
        struct node_service *s = &n->services[event->service];
        char text[FAILOVER_REASON_SIZE];

        if (event->id != s->step_started_id || s->step_started_kind == FAILOVER_STEP_POSITION)
                return;
        words_print(text, sizeof(text), "%s", event->text ? event->text : "");
        add_note(n, event->service,
                 (struct node_note){ .type = NODE_NOTE_STEP_ENDED,
                                     .step = s->step_started_kind,
                                     .ok = event->ok,
                                     .took = n->now.usec - s->step_started.usec },
                 text);
        if (brings_up(s->step_started_kind))
                (void)snprintf(s->why_apart, sizeof(s->why_apart), "%s", event->ok ? "" : text);
}

/* What a step did not report stays unknown to whoever waits for it. */
static void take_position(struct node_service *s, const struct node_event *event,
                          struct failover_event *f)
{
        if (event->status && position_update(&s->status.position, &event->status->position))
                f->position = s->status.position;
}

static void got_done(struct service_node *n, const struct node_event *event)
{
        struct node_service *s = &n->services[event->service];
        bool ours = event->id == s->step_started_id;
        bool asked_position = ours && s->step_started_kind == FAILOVER_STEP_POSITION;
        struct failover_event f = { .type = event->ok ? FAILOVER_EVENT_STEP_DONE
                                                      : FAILOVER_EVENT_STEP_FAILED,
                                    .id = event->id,
                                    .text = event->text };

        if (event->status)
                f.reported = event->status->position;
        if (!ours || s->step_started_kind != FAILOVER_STEP_UPGRADE) /* it may be of the other version */
                take_position(s, event, &f);
        note_step_ended(n, event);
        if (ours && event->ok && s->config.failover.has_database)
                step_achieved(s, s->step_started_kind);
        s->looked_at = false;
        if (n->current)
                service_step(n, event->service, &f);
        if (asked_position)
                send_report(n, event->service);
}

static void got_closed(struct service_node *n, const struct node_event *event)
{
        struct node_service *s = &n->services[event->service];
        /* What has ended a suspension has also ended the epoch that was to continue it. */
        bool is_ours = event->epoch == s->holder.epoch || (event->epoch != 0 && event->epoch == s->holder.resumes);

        if (is_ours)
                s->holder.over = true;
        s->looked_at = false;
        /* Said of an earlier tenure it proves nothing about what acts under this one. */
        if (n->current && (is_ours || event->epoch > s->holder.epoch))
                service_step(n, event->service,
                             &(struct failover_event){ .type = FAILOVER_EVENT_CLOSED,
                                                       .ok = event->ok,
                                                       .text = event->text });
}

static void got_addresses(struct service_node *n, const struct node_event *event)
{
        struct node_service *s = &n->services[event->service];
        char problem[FAILOVER_REASON_SIZE];
        bool changed;

        if (event->elastic) {
                s->elastic = *event->elastic;
                s->looked_at = false;
                send_report(n, event->service);
                return;
        }
        words_print(problem, sizeof(problem), "%s", event->text ? event->text : "");
        changed = strcmp(problem, s->address_problem) != 0;
        s->addresses = event->ok;
        memcpy(s->address_problem, problem, sizeof(problem));
        s->looked_at = false;
        if (changed)
                send_report(n, event->service);
}

void service_take(struct service_node *n, const struct node_event *event)
{
        struct node_service *s;

        if (event->type == NODE_ORDER) {
                service_order_take(n, event);
                return;
        }
        assert(event->service < n->config.n_services);
        s = &n->services[event->service];
        if (event->type == NODE_KNOCKED) { /* a witness knocks too */
                service_reach_knocked(n, event->service, &event->knock);
                return;
        }
        if (!s->failover)
                return;
        switch (event->type) {
        case NODE_HANDS_STATUS:
                got_status(n, event->service, event->status);
                break;
        case NODE_CHECKED:
                s->findings = *event->findings;
                s->looked_at = false;
                send_report(n, event->service);
                break;
        case NODE_CLIENTS_ARRIVED:
                service_reach_used(n, event->service, &event->arrivals);
                break;
        case NODE_HANDS_ACK:
                if (event->epoch != s->holder.epoch)
                        break;
                s->holder.hands_asked = INSTANT_NEVER;
                s->holder.hands_suspend = event->ok;
                s->holder.hands_close_by = event->close_by;
                service_pause_acknowledged(n, s);
                service_respite_acknowledged(s);
                service_removal_end(n, s);
                break;
        case NODE_HANDS_DONE:
                got_done(n, event);
                break;
        case NODE_HANDS_CLOSED:
                got_closed(n, event);
                break;
        case NODE_HANDS_ADDRESSES:
                got_addresses(n, event);
                break;
        case NODE_HANDS_GATE:
                s->gate = event->gate; /* the next report has it */
                break;
        default:
                assert(false);
        }
}

struct instant service_deadline(const struct service_node *n)
{
        struct instant deadline = instant_earlier(service_lease_deadline(n), service_drain_deadline(n));

        deadline = instant_earlier(deadline, service_history_deadline(n));
        for (size_t i = 0; i < n->config.n_services; i++) {
                const struct node_service *s = &n->services[i];

                deadline = instant_earlier(deadline, service_reach_deadline(s));
                if (!s->failover)
                        continue;
                deadline = instant_earlier(deadline, s->report_at);
                if (n->current)
                        deadline = instant_earlier(
                                deadline, s->looked_at ? failover_deadline(s->failover) : n->now);
        }
        return deadline;
}

bool service_has(const struct failover_config *c, node_id node)
{
        for (unsigned i = 0; i < c->n_members; i++) {
                if (c->members[i] == node)
                        return true;
        }
        return false;
}

static bool may_hold(const struct node_service_config *c, const struct service_members *members, node_id id)
{
        if (!node_set_has(members->full, id))
                return false;
        for (unsigned i = 0; i < c->n_holders; i++) {
                if (strcmp(c->holders[i], members->names[id]) == 0)
                        return true;
        }
        return c->is_for_all;
}

/* Who has once taken part goes on, and finds itself not eligible. */
static void follow_members(struct service_node *n, struct node_service *s)
{
        struct failover_config *c = &s->config.failover;
        bool follows = s->config.is_for_all || s->config.n_holders > 0;

        if (follows)
                c->n_members = 0;
        for (node_id id = 1; follows && id <= MEMBERS_MAX; id++) {
                if (may_hold(&s->config, &n->members, id))
                        c->members[c->n_members++] = id;
        }
        for (node_id id = 0; id <= MEMBERS_MAX; id++)
                c->names[id] = n->members.names[id][0] ? n->members.names[id] : NULL;
        service_fencing_follow_members(n, &s->config);
        s->looked_at = false;
        if (s->failover)
                failover_configure(s->failover, c);
        else if (service_has(c, n->config.self))
                s->failover = failover_new(c, n->now);
}

void service_members_changed(struct service_node *n, const struct service_members *members)
{
        n->members = *members;
        for (size_t i = 0; i < n->config.n_services; i++)
                follow_members(n, &n->services[i]);
}

void service_member_forget(struct service_node *n, node_id id)
{
        for (size_t i = 0; i < n->config.n_services; i++) {
                n->services[i].view.reports[id] = (struct failover_report){ 0 };
                n->services[i].intruders[id] = (struct failover_intruder){ 0 };
                n->services[i].reach.members[id] = (struct reach_results){ 0 };
        }
}

const char *service_member_name(const struct service_node *n, node_id id)
{
        return id <= MEMBERS_MAX && n->members.names[id][0] ? n->members.names[id] : "nobody";
}

/* The holder goes on with the shorter of this TTL and the lease's: see ttl.c. */
static void take_times(const struct service_node *n, struct node_service *s,
                       const struct node_service_config *next)
{
        struct node_service_config *c = &s->config;

        if (next->ttl != c->ttl || next->renew != c->renew)
                s->holder.renew_at = s->report_at = n->now;
        c->ttl = next->ttl;
        c->renew = next->renew;
        c->chain = next->chain;
        c->failover.ttl = next->failover.ttl;
        c->failover.report_interval = next->failover.report_interval;
        c->failover.demote_soft = next->failover.demote_soft;
        c->failover.demote_hard = next->failover.demote_hard;
}

void service_configure(struct service_node *n, const struct node_service_config *services)
{
        for (size_t i = 0; i < n->config.n_services; i++) {
                struct node_service *s = &n->services[i];
                struct failover_config *c = &s->config.failover;

                take_times(n, s, &services[i]);
                c->options = services[i].failover.options;
                s->config.reads = services[i].reads;
                service_reach_configure(s, &services[i].doors);
                memcpy(s->config.fenceable, services[i].fenceable, sizeof(s->config.fenceable));
                s->config.n_fenceable = services[i].n_fenceable;
                service_fencing_follow_members(n, &s->config);
                s->looked_at = false;
                if (s->failover)
                        failover_configure(s->failover, c);
        }
}

void service_set_watchdog(struct service_node *n, bool is_usable, const char *why_unusable)
{
        n->watchdog.is_usable = is_usable;
        (void)snprintf(n->watchdog.why_unusable, sizeof(n->watchdog.why_unusable), "%s", why_unusable);
        service_look_again(n);
}

void service_set_time(struct service_node *n, struct instant now, uint64_t wall)
{
        n->now = now;
        if (wall)
                n->wall = wall;
}

struct service_node *service_node_new(const struct service_node_config *config,
                                      const struct node_service_config *services, struct node *node,
                                      struct instant now)
{
        struct service_node *n = must_alloc(1, sizeof(*n) + config->n_services * sizeof(n->services[0]));

        n->config = *config;
        n->node = node;
        n->now = n->started = now;
        for (size_t i = 0; i < n->config.n_services; i++) {
                struct node_service *s = &n->services[i];
                struct failover_config *c = &s->config.failover;

                s->config = services[i];
                c->self = n->config.self;
                /* Below 2^53, which is as far as all readers of JSON can count. */
                c->steps_before = (n->config.incarnation & UINT32_MAX) << 21;
                s->report_at = n->now;
        }
        return n;
}

void service_node_free(struct service_node *n)
{
        if (!n)
                return;
        for (size_t i = 0; i < n->config.n_services; i++)
                failover_free(n->services[i].failover);
        service_history_done(n);
        free(n);
}

size_t service_find(const struct service_node *n, const char *name)
{
        size_t i = 0;

        while (i < n->config.n_services && strcmp(n->services[i].config.name, name) != 0)
                i++;
        return i;
}

const struct node_service_config *service_config(const struct service_node *n, size_t service)
{
        return &n->services[service].config;
}

bool service_any_replicates(const struct service_node *n)
{
        for (size_t i = 0; i < n->config.n_services; i++)
                if (n->services[i].status.streaming && n->services[i].status.upstream != NODE_NOBODY)
                        return true;
        return false;
}
