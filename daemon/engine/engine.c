/*
 * The engine's loop: what happens becomes an event of the core, what the core wants done is carried
 * out. No decision is made here.
 */
#include "daemon/engine/engine.h"

#include <errno.h>
#include <event2/event.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/base/entropy.h"
#include "daemon/base/journal.h"
#include "daemon/base/worker.h"
#include "daemon/disk/disk.h"
#include "daemon/disk/wal.h"
#include "daemon/engine/handlers.h"
#include "daemon/engine/hands.h"
#include "daemon/engine/internal.h"
#include "daemon/gossip/gossip.h"
#include "daemon/peers/peers.h"
#include "daemon/tls/tls.h"
#include "election/base/memory.h"
#include "election/describe.h"
#include "system/clock.h"
#include "system/link.h"
#include "system/session.h"

/* Explained in packaging/failoverd.catalog. */
#define MESSAGE_OLD_COPY "5c9e0d1b7a3f4e62b8d4716fa20c93e5"
#define MESSAGE_TWIN "e3a7c41d92b84f0c8d5a6b17f09e2c64"
#define MESSAGE_INTRUDER "84db703511f742dba486c601e95ad4ec"

#define CLIENTS_FEW 4
#define RESIGN_MAX (60 * USEC_PER_MSEC) /* less than the executor gives us */
#define TURN_MAX (2 * USEC_PER_MSEC)
#define TIMER_MAX (10 * USEC_PER_SEC)
#define DEFENCE (3 * USEC_PER_SEC)

static void stop(struct engine *e, int exit_status)
{
        e->exit_status = exit_status;
        (void)event_base_loopbreak(e->base); /* fails only without a loop */
}

void engine_renounce(struct engine *e, const char *who)
{
        int r = wal_renounce(e->dir);

        log_event(&(struct log_fields){ .priority = LOG_ALERT, .message_id = MESSAGE_OLD_COPY },
                  "%s is an older copy of this member's data: %s has seen a newer state of its log. This member no "
                  "longer takes part; remove it, and let it join again with an empty directory",
                  e->dir, who);
        if (r < 0)
                (void)log_error(r, "cannot mark %s as an older copy", e->dir);
        stop(e, EXIT_FAILURE);
}

/* Effects. */

static void persist(struct engine *e, const struct raft_persist *p)
{
        size_t n = p->first ? (size_t)(p->last - p->first + 1) : 0;
        _cleanup_(freep)
        struct wal_entry *entries = must_alloc(n, sizeof(*entries));
        struct wal_batch batch = { .has_hard_state = p->has_hard_state,
                                   .term = p->term,
                                   .vote = p->vote,
                                   .snapshot_index = p->snapshot_index,
                                   .snapshot_term = p->snapshot_term,
                                   .snapshot_resets = p->snapshot_resets,
                                   .truncate_from = p->truncate_from,
                                   .entries = entries,
                                   .n_entries = n };
        int r;

        for (size_t i = 0; i < n; i++) {
                const struct raft_entry *entry = node_entry_at(e->node, p->first + i);

                entries[i] = (struct wal_entry){ .index = entry->index,
                                                 .term = entry->term,
                                                 .type = (uint8_t)entry->type,
                                                 .bytes = entry->bytes,
                                                 .n = entry->n };
        }
        r = disk_submit(e->disk, p->generation, &batch);
        engine_snapshot_recording(e, p);
        if (r < 0) {
                (void)log_error(r, "cannot write the log; the engine exits, so that it acknowledges nothing more");
                stop(e, EXIT_FAILURE);
        }
}

static int priority_of(const struct node_note *note)
{
        switch (note->type) {
        case NODE_NOTE_EXPIRY_EARLY:
                return LOG_ALERT;
        case NODE_NOTE_DEPOSED: /* as after "member remove", unless it was still serving */
                return note->ok ? LOG_WARNING : LOG_ALERT;
        case NODE_NOTE_INTRUDER:
        case NODE_NOTE_TWIN:
                return note->ok || note->is_unrelated ? LOG_NOTICE : LOG_ALERT;
        case NODE_NOTE_LEASE_REFUSED:
        case NODE_NOTE_LEASE_RAN_OUT:
        case NODE_NOTE_BAD_MESSAGE:
                return LOG_WARNING;
        case NODE_NOTE_ETCD_REPAIRED:
                return LOG_NOTICE;
        case NODE_NOTE_RESTARTED:
        case NODE_NOTE_SERVED:
                return note->ok ? LOG_NOTICE : LOG_WARNING;
        case NODE_NOTE_STEP_ENDED:
                return note->ok ? LOG_INFO : LOG_WARNING;
        case NODE_NOTE_MOVED:
                if (note->state_to == FAILOVER_SUSPENDED)
                        return LOG_WARNING;
                return note->state_to == FAILOVER_FENCED ? LOG_ALERT : LOG_NOTICE;
        case NODE_NOTE_ROLE:
        case NODE_NOTE_LEASE_GRANTED:
        case NODE_NOTE_LEASE_EXPIRED:
        case NODE_NOTE_LEASE_RELEASED:
        case NODE_NOTE_FAILOVER:
                return LOG_NOTICE;
        case NODE_NOTE_RAFT:
                return note->raft == RAFT_NOTE_PEER_LOST_LOG ? LOG_ALERT : LOG_INFO;
        case NODE_NOTE_MEMBERS:
        case NODE_NOTE_SNAPSHOT_TAKEN:
        case NODE_NOTE_SNAPSHOT_SENT:
        case NODE_NOTE_SNAPSHOT_INSTALLED:
        case NODE_NOTE_CURRENT:
        case NODE_NOTE_ETCD:
        case NODE_NOTE_EXPIRY_REFUSED:
        case NODE_NOTE_STEP_STARTED:
                return LOG_INFO;
        }
        return LOG_INFO;
}

/* Who is alone asks for pre-votes several times a second, and until that changes it is no news. */
static bool is_repeated(struct engine *e, const struct node_note *note)
{
        bool had_asked = e->has_asked;

        if (note->type == NODE_NOTE_ROLE)
                e->has_asked = false;
        if (note->type != NODE_NOTE_RAFT || note->raft != RAFT_NOTE_PRE_VOTE_STARTED)
                return false;
        e->has_asked = true;
        return had_asked;
}

static const char *message_id_of(const struct node_note *note)
{
        if (note->ok || note->is_unrelated)
                return NULL;
        if (note->type == NODE_NOTE_TWIN)
                return MESSAGE_TWIN;
        return note->type == NODE_NOTE_INTRUDER ? MESSAGE_INTRUDER : NULL;
}

static void journal(struct engine *e, const struct node_note *note)
{
        bool has_service = note->service < e->conf->n_services;
        struct log_fields fields = {
                .priority = is_repeated(e, note) ? LOG_DEBUG : priority_of(note),
                .service = has_service ? e->conf->services[note->service]->name : NULL,
                .message_id = message_id_of(note),
                .epoch = note->epoch,
                .role = note->type == NODE_NOTE_MOVED ? failover_state_name(note->state_to) : NULL,
                .took = note->took,
        };
        char words[FAILOVER_REASON_SIZE * 2];
        struct describe_names names = e->names;

        names.has_etcd = e->etcd != NULL;
        names.omits_service = true; /* the record has it as a field */
        describe_note(note, &names, words, sizeof(words));
        log_event(&fields, "%s", words);
        if (e->gossip) {
                describe_note(note, &e->names, words, sizeof(words));
                gossiper_log(e->gossip, words);
        }
        if (note->type == NODE_NOTE_MOVED)
                hands_tell_state(e->link, fields.service, fields.role,
                                 failover_state_phrase(note->state_to));
}

static void carry_out(struct engine *e, const struct node_effect *effect)
{
        switch (effect->type) {
        case NODE_PERSIST:
                persist(e, &effect->persist);
                break;
        case NODE_SEND:
                /* What cannot be sent now is lost, as on any network. */
                (void)peers_send(e->peers, effect->to, effect->bytes, effect->n);
                break;
        case NODE_ANSWERED:
                engine_answered(e, effect);
                break;
        case NODE_HOLD:
                hands_tell(e->link, e->conf, effect);
                cadence_join(&e->alive, e->now);
                break;
        case NODE_LET_GO:
        case NODE_SYNC:
        case NODE_RUN:
        case NODE_CANCEL:
                engine_fence_step_begun(e, effect);
                hands_tell(e->link, e->conf, effect);
                break;
        case NODE_KNOCK:
                engine_knocks_ask(e, effect);
                break;
        case NODE_WOKEN:
                e->calls->woken(e->api, effect->watchers, effect->n_watchers);
                break;
        case NODE_MEMBERS:
                e->is_list_new = true;
                engine_come_later(e);
                break;
        case NODE_SNAPSHOT_TAKE:
                engine_snapshot_take(e, effect);
                break;
        case NODE_SNAPSHOT_READ:
                engine_snapshot_read(e, effect);
                break;
        case NODE_SNAPSHOT_WRITE:
                engine_snapshot_write(e, effect);
                break;
        case NODE_ETCD:
                engine_etcd_ask(e, effect->transaction);
                break;
        case NODE_MEMO:
                engine_memo_write(e, effect->text);
                break;
        case NODE_NOTE:
                journal(e, &effect->note);
                engine_marks_noted(e, &effect->note);
                engine_checks_noted(e, &effect->note);
                engine_slots_noted(e, &effect->note);
                e->calls->noted(e->api, &effect->note);
                engine_handlers_noted(e, &effect->note);
                break;
        }
}

/*
 * The loop's clock has another rate: a timer that comes early does no harm, and is armed anew then.
 * Most deadlines move on before they come, and the timer moves with them, which saves a wake-up.
 */
static void arm_timer(struct engine *e)
{
        struct instant deadline = node_deadline(e->node);
        usec_t wait;

        if (e->timer_at.usec == deadline.usec)
                return;
        if (e->timer_at.usec != INSTANT_FOREVER.usec)
                engine_vitals_timer_ended(e);
        wait = instant_until(deadline, clock_now());
        if (wait > TIMER_MAX)
                wait = TIMER_MAX;
        e->timer_at = deadline;
        e->vitals.timer_due = instant_after(clock_now(), wait);
        (void)event_base_update_cache_time(e->base); /* or the timer is early by this turn */
        loop_timer_start(&e->timer, wait);
}

/* How many clients an effect speaks to. */
static size_t clients_of(const struct node_effect *effect)
{
        if (effect->type == NODE_ANSWERED)
                return 1;
        return effect->type == NODE_WOKEN ? effect->n_watchers : 0;
}

/*
 * Clients come after disk and members, who can work meanwhile: to tell hundreds of clients takes
 * milliseconds.
 */
static void carry_out_all(struct engine *e, const struct node_effects *effects)
{
        size_t n_clients = 0;

        for (size_t i = 0; i < effects->n; i++) {
                n_clients += clients_of(&effects->list[i]);
                if (clients_of(&effects->list[i]) == 0)
                        carry_out(e, &effects->list[i]);
        }
        if (n_clients > CLIENTS_FEW)
                peers_flush(e->peers);
        for (size_t i = 0; n_clients > 0 && i < effects->n; i++)
                if (clients_of(&effects->list[i]) > 0)
                        carry_out(e, &effects->list[i]);
}

/* Reads the clock after the event has arrived (rule L4). Returns the number of effects. */
static size_t step(struct engine *e, struct node_event *event)
{
        struct node_effects effects;

        e->now = instant_later(clock_now(), e->now);
        event->now = e->now;
        event->wall = clock_wall();
        node_step(e->node, event, &effects);
        carry_out_all(e, &effects);
        return effects.n;
}

static bool is_leader(const struct engine *e)
{
        return e->node && raft_role(node_raft(e->node)) == RAFT_LEADER;
}

/* What the events of one turn of the loop have brought about goes out together. */
static void end_turn(struct engine *e)
{
        e->is_in_turn = false;
        if (instant_reached(node_deadline(e->node), clock_now()))
                (void)step(e, &(struct node_event){ .type = NODE_TIMEOUT });
        peers_flush(e->peers);
        arm_timer(e);
        if (e->is_ending && !is_leader(e))
                stop(e, EXIT_SUCCESS);
}

static void begin_turn(struct engine *e)
{
        e->is_in_turn = true;
        e->turn_began = clock_now();
        loop_timer_trigger(&e->turn_end); /* behind all that is active already */
}

void engine_feed(struct engine *e, struct node_event *event)
{
        size_t n_effects;

        event->more = true;
        n_effects = step(e, event);
        if (e->is_in_turn) {
                if (instant_reached(instant_after(e->turn_began, TURN_MAX), e->now))
                        end_turn(e); /* the others do not wait until we have read everything */
        } else if (n_effects > 0 || e->is_ending ||
                   node_deadline(e->node).usec != e->timer_at.usec) {
                begin_turn(e); /* otherwise there is nothing to flush, and the timer is right */
        }
}

void engine_history_add(struct engine *e, const struct history_event *event)
{
        struct history_event timed = *event;

        if (timed.wall == 0)
                timed.wall = clock_wall();
        node_history_add(e->node, &timed);
        if (!e->is_in_turn)
                begin_turn(e);
}

/* Events. */

static void on_timer(void *userdata)
{
        struct engine *e = userdata;

        engine_vitals_timer_ended(e);
        e->timer_at = INSTANT_FOREVER;
        if (!e->is_in_turn)
                begin_turn(e);
}

static void on_turn_end(void *userdata)
{
        end_turn(userdata);
}

static void look_at_space(struct engine *e, int space_error)
{
        bool is_news = (space_error < 0) != (e->space_error < 0);

        e->space_error = space_error;
        if (!is_news)
                return;
        if (space_error < 0)
                (void)log_warning(space_error,
                                  "no space for the next segment of the log: "
                                  "new writes are refused until space is freed");
        else
                log_info("there is space for the log again");
        engine_feed(e, &(struct node_event){ .type = NODE_SPACE, .ok = space_error == 0 });
}

static void on_disk(evutil_socket_t fd, short what, void *userdata)
{
        struct engine *e = userdata;
        struct disk_progress p = disk_completed(e->disk);

        (void)fd;
        (void)what;
        if (p.error < 0) {
                (void)log_error(p.error,
                                "the log cannot be written; the engine exits, so that it acknowledges nothing more");
                stop(e, EXIT_FAILURE);
                return;
        }
        look_at_space(e, p.space_error);
        if (p.generation == e->generation)
                return;
        e->generation = p.generation;
        if (p.milestone.number > milestones_last(&e->milestones).number)
                milestones_add(&e->milestones, &p.milestone);
        engine_snapshot_persisted(e);
        engine_feed(e, &(struct node_event){ .type = NODE_PERSISTED,
                                             .generation = p.generation,
                                             .milestone = p.milestone });
}

static void on_received(void *userdata, node_id from, const uint8_t *bytes, size_t n)
{
        engine_gossip_keys_heard(userdata, from, bytes, n);
        engine_closing_heard(userdata, from, bytes, n);
        engine_terms_heard(userdata, from, bytes, n);
        engine_feed(userdata,
                    &(struct node_event){
                            .type = NODE_RECEIVED, .from = from, .bytes = bytes, .n = n });
        engine_gossip_vouch(userdata, from);
}

static bool recognise(void *userdata, node_id node, uint64_t incarnation,
                      const struct milestones *milestones, uint32_t boot)
{
        struct engine *e = userdata;

        if (!node_recognises(e->node, node, incarnation, milestones))
                return false;
        engine_feed(e, &(struct node_event){ .type = NODE_GREETED,
                                             .from = node,
                                             .incarnation = incarnation,
                                             .boot = boot,
                                             .milestone = milestones_last(milestones) });
        return true;
}

static enum twin judge(void *userdata, node_id node, uint32_t boot)
{
        struct engine *e = userdata;

        engine_feed(e, &(struct node_event){ .type = NODE_CALLED, .from = node, .boot = boot });
        return node_twin_of(e->node, node, boot);
}

static void on_judged(void *userdata, node_id node, enum twin twin)
{
        engine_feed(userdata, &(struct node_event){ .type = NODE_JUDGED, .from = node, .twin = twin });
}

static bool is_kept_out(void *userdata)
{
        return node_is_kept_out(((struct engine *)userdata)->node);
}

static bool dismisses(void *userdata, node_id node, const struct address *from,
                      struct peers_standing *ret)
{
        struct engine *e = userdata;
        struct node_standing standing;

        if (!node_dismisses(e->node, node, &standing))
                return false;
        if (node >= 1 && node <= MEMBERS_MAX)
                e->callers[node] = (struct engine_caller){ .address = *from, .at = clock_now() };
        *ret = (struct peers_standing){ .term = standing.term, .index = standing.index };
        return true;
}

static void on_dismissed(void *userdata, node_id by, struct peers_standing standing)
{
        engine_feed(userdata, &(struct node_event){ .type = NODE_DISMISSED,
                                                    .from = by,
                                                    .standing = { standing.term, standing.index } });
}

/* The core keeps in the log whose disk is whose. */
static void tell_seen(struct engine *e, node_id id)
{
        struct peers_status status;

        if (peers_status(e->peers, id, &status))
                engine_feed(e, &(struct node_event){ .type = NODE_SEEN,
                                                     .from = id,
                                                     .incarnation = status.incarnation });
}

static void tell_alive(struct engine *e)
{
        json_t *message = json_pack("{s:s}", "type", "alive");

        if (!instant_reached(e->defends_until, e->now) && !node_is_kept_out(e->node))
                (void)json_object_set_new(message, "announce", json_true()); /* or next time */
        (void)link_send(e->link, message); /* or the link ends us */
}

/*
 * A copy of this machine draws our packets to itself with its first ARP request, and our connections
 * break. We must be heard again before the members take it for a reboot. The copy has no connection to lose.
 */
static void defend_address(struct engine *e)
{
        e->defends_until = instant_after(clock_now(), DEFENCE);
        tell_alive(e);
}

static void on_peers_event(void *userdata, const struct peers_event *event)
{
        struct engine *e = userdata;
        const struct conf_member *m = conf_member_by_id(e->conf, event->node);
        const char *name = m ? m->name : "a stranger";

        switch (event->type) {
        case PEERS_UP:
                log_info("connected to %s", name);
                tell_seen(e, event->node);
                break;
        case PEERS_DOWN:
                log_info("lost the connection to %s: %s", name, event->reason);
                defend_address(e);
                break;
        case PEERS_HEARD:
                log_debug("%s has connected", name);
                break;
        case PEERS_LOST:
                log_debug("%s has disconnected: %s", name, event->reason);
                if (event->has_hung_up)
                        engine_feed(e, &(struct node_event){ .type = NODE_HUNG_UP, .from = event->node });
                /* A process that died closes its connections; whether it did, the others say. */
                engine_feed(e, &(struct node_event){ .type = NODE_HINT,
                                                     .from = event->node,
                                                     .evidence = GOSSIP_IS_REFUSED });
                engine_gossip_doubt(e, event->node);
                break;
        case PEERS_REFUSED:
        case PEERS_STRANGER:
                (void)log_warning(0, "%s was refused: %s", name, event->reason);
                break;
        case PEERS_OUTDATED:
                log_event(&(struct log_fields){ .priority = LOG_ALERT,
                                                .message_id = MESSAGE_OLD_COPY },
                          "%s was refused: %s", name, event->reason);
                break;
        case PEERS_WE_ARE_OUTDATED:
                engine_renounce(e, name);
                break;
        case PEERS_ADDRESS_MISSING:
                (void)log_warning(0,
                                  "waiting until this machine has the address %s of member \"%s\"",
                                  event->reason, e->conf->node.name);
                break;
        case PEERS_ADDRESS_BACK:
                log_info("this machine has the address %s now", event->reason);
                break;
        }
}

/*
 * A peer can connect before our log says that it has joined, and the core ignores strangers. Raft's voters
 * are left out: introducing the leader again would repeat all requests that wait for it.
 */
static bool needs_introduction(const struct engine *e, node_id id)
{
        const struct member *m = members_by_id(node_members(e->node), id);

        return e->etcd || (m && m->incarnation == 0 && !member_votes(m));
}

static void follow_members(struct engine *e)
{
        struct peers_status status;

        engine_members_follow(e);
        for (unsigned id = 1; e->peers && id <= MEMBERS_MAX; id++)
                if (needs_introduction(e, (node_id)id) && peers_status(e->peers, (node_id)id, &status) && status.is_up)
                        tell_seen(e, (node_id)id);
}

/* Effects are carried out one after the other; what would begin a new event waits until then. */
static void on_later(void *userdata)
{
        struct engine *e = userdata;

        if (e->is_list_new) {
                e->is_list_new = false;
                follow_members(e);
        }
        engine_snapshot_later(e);
        engine_etcd_later(e);
        engine_memo_later(e);
        if (!engine_default_service(e))
                engine_default_service_look(e);
}

void engine_come_later(struct engine *e)
{
        loop_timer_trigger(&e->later);
}

/* A leader that just ends is missed by the others for an election timeout. */
static void on_terminate(evutil_socket_t fd, short what, void *userdata)
{
        struct engine *e = userdata;

        (void)fd;
        (void)what;
        if (e->is_ending || !is_leader(e)) {
                stop(e, EXIT_SUCCESS);
                return;
        }
        e->is_ending = true;
        loop_timer_start(&e->ending, RESIGN_MAX);
        engine_feed(e, &(struct node_event){ .type = NODE_RESIGN });
}

static void on_ending(void *userdata)
{
        stop(userdata, EXIT_SUCCESS);
}

static void follow_trips(struct engine *e)
{
        usec_t trips[MEMBERS_MAX + 1] = { 0 };

        for (node_id id = 1; id <= MEMBERS_MAX; id++)
                trips[id] = node_link_view(e->node, e->recovered.identity.node, id).slow_trip;
        peers_follow_trips(e->peers, trips);
}

static void on_alive(void *userdata)
{
        struct engine *e = userdata;

        tell_alive(e);
        e->is_preferred = e->is_preferred || session_prefer();
        engine_tls_refresh(e);
        follow_trips(e);
        engine_marks_second(e);
        engine_members_second(e);
        engine_gossip_keys_second(e);
        engine_closing_second(e);
        engine_vitals_second(e);
        engine_handlers_second(e);
        engine_settings_second(e);
        engine_config_second(e);
        engine_terms_second(e);
        engine_survey_second(e);
        engine_hosts_second(e);
        engine_etcd_second(e);
        clients_list_send(e);
        clients_reset_second(e);
        engine_default_service_look(e);
        e->calls->second(e->api);
}

/* The core, once the executor has said what it holds. */

/* Without us in the list we are no member any more, and go by what the configuration says. */
static void name_ourselves(const struct engine *e, struct peers_config *ret)
{
        const struct conf_member *self = conf_member_by_name(e->conf, e->conf->node.name);

        for (unsigned i = 0; i < ret->n_members; i++) {
                if (ret->members[i].node == ret->self)
                        return;
        }
        ret->members[ret->n_members++] = (struct peers_member){
                .node = ret->self,
                .endpoint = { .address = self->address, .port = self->raft_port },
        };
        (void)log_warning(0, "this node is no longer a member of the cluster");
}

static int start_peers(struct engine *e)
{
        struct peers_config config = { .cluster_id = e->recovered.identity.cluster_id,
                                       .self = e->recovered.identity.node,
                                       .incarnation = e->disk_incarnation,
                                       .boot = boot_of(e->incarnation),
                                       .home = e->home,
                                       .milestones = &e->milestones,
                                       .connect_timeout = 2 * e->conf->cluster.election_timeout,
                                       .seed = entropy_number() };
        const struct peers_callbacks callbacks = { .receive = on_received,
                                                   .event = on_peers_event,
                                                   .userdata = e,
                                                   .recognise = recognise,
                                                   .judge = judge,
                                                   .judged = on_judged,
                                                   .is_kept_out = is_kept_out,
                                                   .dismisses = dismisses,
                                                   .dismissed = on_dismissed,
                                                   .is_for_all = node_message_is_for_all,
                                                   .receive_bulk = clients_reset_heard };

        config.tls = e->tls = tls_new(e->conf);
        config.n_members = engine_members_peers(e, config.members);
        name_ourselves(e, &config);
        return peers_new(e->base, &config, &callbacks, &e->peers);
}

/* The executor's first message: from here on the node takes part. */
static void on_hello(struct engine *e, json_t *message)
{
        struct node_adopted adopted[SERVICES_MAX];
        bool is_new = e->recovered.n_entries == 0 && e->recovered.snapshot_index == 0;
        size_t n = hands_read_holds(e->conf, message, adopted, SERVICES_MAX);
        const struct conf_member *self = conf_member_by_name(e->conf, e->conf->node.name);
        int r;

        for (size_t i = 0; i < n; i++)
                log_info("service %s: the executor still holds lease %" PRIu64,
                         e->conf->services[adopted[i].service]->name, adopted[i].epoch);
        engine_marks_read(e, message);
        e->incarnation = boot_incarnation(engine_marks_boot(message), entropy_number());
        engine_vitals_greeted(e, message);
        e->home = (struct endpoint){ self->address, self->raft_port };
        engine_hosts_configure(e);
        engine_etcd_start(e);
        r = engine_node_start(e, adopted, n);
        if (r == 0)
                r = start_peers(e);
        if (r == 0)
                engine_marks_resume(e, message); /* before we promise anything */
        engine_start_forget(e);
        if (r == 0)
                r = e->calls->open(e, &e->api);
        if (r < 0) {
                (void)log_error(r, "cannot take part in the cluster");
                stop(e, EXIT_FAILURE);
                return;
        }
        e->closing.is_newcomer = is_new;
        engine_gossip_start(e, is_new);
        (void)link_send(e->link, json_pack("{s:s}", "type", "ready"));
        engine_terms_second(e);
        cadence_start(&e->alive, USEC_PER_SEC);
        engine_feed(e, &(struct node_event){ .type = NODE_TIMEOUT });
}

static void tell_divergence(struct engine *e, size_t service)
{
        struct node_service_view view;

        node_service_view(e->node, service, clock_now(), &view);
        if (e->divergences[service].is_told &&
            e->divergences[service].has_diverged == view.has_diverged)
                return;
        e->divergences[service].is_told = true;
        e->divergences[service].has_diverged = view.has_diverged;
        hands_tell_diverged(e->link, view.name, view.has_diverged);
}

static void on_message(struct link *l, const char *type, json_t *message, void *userdata)
{
        struct engine *e = userdata;
        struct hands_event hands;

        (void)l;
        if (!e->peers) {
                /* Once, and what follows a start that failed finds nobody. */
                if (!e->node && strcmp(type, "hello") == 0)
                        on_hello(e, message);
                return;
        }
        if (strcmp(type, "handled") == 0)
                handlers_done(e->handlers, message);
        else if (strcmp(type, "said") == 0)
                e->calls->said(e->api, message);
        else if (strcmp(type, "checked") == 0)
                engine_checks_answered(e, message);
        else if (strcmp(type, "knocked") == 0)
                engine_knocks_answered(e, message);
        else if (strcmp(type, "hooked") == 0)
                engine_hook_ended(e, message);
        else if (strcmp(type, "retrying") == 0)
                engine_checks_retrying(e, message);
        else if (strcmp(type, "lost") == 0)
                lost_record(e, message);
        else if (strcmp(type, "settings") == 0)
                engine_settings_heard(e, message);
        else if (strcmp(type, "config") == 0)
                engine_config_heard(e, message);
        else if (strcmp(type, "terms") == 0)
                engine_terms_send(e, message);
        else if (strcmp(type, "upgrade") == 0)
                engine_survey_heard(e, message);
        else if (strcmp(type, "files") == 0)
                engine_vitals_keep(&e->vitals.files, message, "files");
        else if (strcmp(type, "strays") == 0)
                engine_vitals_keep(&e->vitals.strays, message, "services");
        else if (strcmp(type, "conflict") == 0)
                engine_vitals_keep(&e->vitals.conflict, message, "text");
        else if (strcmp(type, "fences") == 0)
                engine_vitals_keep(&e->vitals.fences, message, "devices");
        else if (strcmp(type, "watchdog") == 0)
                engine_watchdog_heard(e, message);
        else if (strcmp(type, "tickled") == 0)
                clients_reset_answered(e, message);
        else if (strcmp(type, "reload") == 0)
                engine_reload(e, message_get_string(message, "path"));
        else if (hands_read_event(e->conf, type, message, &hands)) {
                engine_crashes_heard(e, &hands.event);
                engine_vitals_heard(e, &hands.event, message);
                engine_fence_step_ended(e, &hands.event);
                engine_feed(e, &hands.event);
                if (strcmp(type, "addresses") == 0)
                        clients_list_follow(e, hands.event.service, hands.event.ok);
                if (strcmp(type, "status") == 0)
                        tell_divergence(e, hands.event.service);
        }
}

static void on_link_closed(struct link *l, int r, void *userdata)
{
        struct engine *e = userdata;

        (void)l;
        if (r < 0)
                (void)log_error(r, "malformed message from the executor");
        stop(e, r < 0 ? EXIT_FAILURE : EXIT_SUCCESS);
}

/* Start and end. */

static void name_things(struct engine *e)
{
        size_t n = e->conf->n_services;

        e->service_names = must_alloc(n, sizeof(*e->service_names));
        for (size_t i = 0; i < n; i++)
                e->service_names[i] = e->conf->services[i]->name;
        e->names.services = e->service_names;
        e->names.n_services = n;
}

/*
 * Changes of what is waited for go to the kernel together: an idle group is mostly such changes.
 * With the coarse clock, every other timer would wake us a tick early, and then again.
 */
static struct event_base *new_base(void)
{
        struct event_config *config = event_config_new();
        int flags = EVENT_BASE_FLAG_EPOLL_USE_CHANGELIST | EVENT_BASE_FLAG_PRECISE_TIMER;
        struct event_base *base = NULL;

        if (config && event_config_set_flag(config, flags) == 0)
                base = event_base_new_with_config(config);
        if (config)
                event_config_free(config);
        return base;
}

static int start(struct engine *e)
{
        static const struct link_events link_events = { .message = on_message,
                                                        .closed = on_link_closed };
        int fd, r;

        e->base = new_base();
        if (!e->base)
                return -ENOMEM;
        (void)event_base_priority_init(e->base, 2); /* cannot fail before the first event */
        loop_timer_init(&e->timer, e->base, on_timer, e);
        e->timer_at = INSTANT_FOREVER;
        loop_timer_init(&e->turn_end, e->base, on_turn_end, e);
        loop_timer_init(&e->later, e->base, on_later, e);
        e->terminate = evsignal_new(e->base, SIGTERM, on_terminate, e);
        loop_timer_init(&e->ending, e->base, on_ending, e);
        cadence_init(&e->alive, e->base, on_alive, e);
        if (evsignal_add(e->terminate, NULL) < 0)
                return -ENOMEM;
        (void)signal(SIGPIPE, SIG_IGN); /* cannot fail for this signal */
        name_things(e);
        r = engine_log_open(e);
        if (r < 0)
                return r;
        e->disk_event = event_new(e->base, disk_fd(e->disk), EV_READ | EV_PERSIST, on_disk, e);
        if (event_add(e->disk_event, NULL) < 0)
                return -ENOMEM;
        fd = link_fd_inherited();
        if (fd < 0)
                return log_error(fd, "the engine must be started by the executor, not by hand");
        r = link_new(e->base, fd, 0, &link_events, e, &e->link);
        if (r < 0)
                return r;
        engine_handlers_start(e);
        return 0;
}

static void done(struct engine *e)
{
        engine_requests_done(e);
        e->calls->close(e->api);
        engine_gossip_done(e);
        engine_closing_done(e);
        engine_checks_done(e);
        clients_list_done(&e->client_listing);
        clients_reset_done(&e->client_resets);
        peers_free(e->peers);
        if (e->tls_files.worker)
                worker_free(e->tls_files.worker);
        tls_free(e->tls);
        engine_handlers_done(e);
        engine_vitals_done(e);
        engine_settings_done(e);
        engine_survey_done(e);
        engine_config_done(e);
        link_free(e->link);
        if (e->disk_event)
                event_free(e->disk_event);
        if (e->disk)
                disk_stop(e->disk);
        loop_timer_done(&e->timer);
        loop_timer_done(&e->turn_end);
        loop_timer_done(&e->later);
        if (e->terminate)
                event_free(e->terminate);
        loop_timer_done(&e->ending);
        cadence_done(&e->alive);
        snapshots_free(e->snapshots);
        engine_etcd_done(e);
        engine_hosts_done(e);
        if (e->memo.worker)
                worker_free(e->memo.worker);
        node_free(e->node);
        snapshot_reader_free(e->loaded);
        wal_recovered_done(&e->recovered);
        free(e->service_names);
        if (e->base)
                event_base_free(e->base);
}

int engine_main(struct conf *conf, const struct engine_api *api)
{
        struct engine e = { .conf = conf, .calls = api, .exit_status = EXIT_SUCCESS };
        int r;

        r = start(&e);
        if (r == -ENOMEM)
                memory_end(0); /* not every part of the start says so */
        if (r == 0 && event_base_dispatch(e.base) < 0)
                r = log_error(-EIO, "the event loop failed");
        if (e.api)
                engine_marks_tell(&e);
        done(&e);
        return r < 0 ? EXIT_FAILURE : e.exit_status;
}
