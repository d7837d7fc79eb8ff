/* Effects for the executor as JSON, and its messages as events of the core. */
#include "daemon/engine/hands.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "election/base/words.h"
#include "system/clock.h"

static json_int_t integer(uint64_t value)
{
        return (json_int_t)value; /* instants, epochs and incarnations are below 2^63 */
}

static void tell(struct link *l, json_t *message)
{
        int r = link_send(l, message);

        if (r < 0)
                (void)log_error(r, "cannot send a command to the executor");
}

static json_t *peer_object(const struct conf *conf, const struct conf_service *s, node_id id)
{
        const struct conf_member *m = conf_member_by_id(conf, id);
        char address[ADDRESS_SIZE];

        if (!m)
                return json_null();
        address_print(&m->address, address, sizeof(address));
        return json_pack("{s:s, s:s, s:i}", "name", m->name, "address", address, "port",
                         s->database ? s->database->port : 0);
}

static const char *name_of(const struct conf *conf, node_id id)
{
        const struct conf_member *m = conf_member_by_id(conf, id);

        return m ? m->name : NULL;
}

static json_t *sync_object(const struct conf *conf, const struct sync_order *order)
{
        json_t *standbys;

        if (order->id == 0)
                return NULL;
        standbys = json_array();
        for (node_id id = 1; id <= MEMBERS_MAX; id++)
                if (node_set_has(order->standbys, id) && name_of(conf, id))
                        (void)json_array_append_new(standbys, json_string(name_of(conf, id))); /* or commits wait */
        return json_pack("{s:I, s:i, s:o, s:o*, s:o*}", "id", integer(order->id), "number", (int)order->number, "standbys", standbys,
                         "spare", order->is_spare ? json_true() : NULL,
                         "measure_stall", order->measures_stall ? json_true() : NULL);
}

/* A new agent must know it before it opens the database, or lets it follow. */
static json_t *with_sync(const struct conf *conf, const struct sync_order *order, json_t *args)
{
        if (order->id == 0 || json_object_set_new(args, "sync", sync_object(conf, order)) == 0)
                return args;
        json_decref(args);
        return NULL;
}

static json_t *upgrade_arguments(const struct conf *conf, const struct conf_service *s, const struct node_run *run)
{
        const struct upgrade_arguments *u = &run->upgrade;
        json_t *args = json_pack("{s:s, s:I, s:i, s:i, s:b}", "phase", failover_phase_name(u->phase), "upgrade",
                                 integer(u->id), "from", (int)u->from, "to", (int)u->to, "force", u->is_forced);
        json_t *versions;

        /* The agent refuses a phase that lacks an argument. */
        if (u->phase == FAILOVER_PHASE_SETTLE || u->phase == FAILOVER_PHASE_LINK)
                (void)json_object_update_new(args, json_pack("{s:I, s:I, s:o, s:o}", "checkpoint", integer(u->last.lsn),
                                                             "timeline", integer(u->last.timeline), "system_id",
                                                             json_sprintf("%" PRIu64, u->last.system_id), "primary",
                                                             peer_object(conf, s, run->peer)));
        if (u->phase != FAILOVER_PHASE_CONCLUDE)
                return args;
        versions = json_array();
        for (unsigned i = 0; i < u->versions.n; i++)
                (void)json_array_append_new(versions, json_integer(u->versions.list[i]));
        (void)json_object_update_new(args, json_pack("{s:o, s:b, s:b}", "versions", versions, "committed",
                                                     u->is_committed, "linked", u->is_linked));
        return args;
}

/* What a step needs to know, by the agent protocol. */
static json_t *step_arguments(const struct conf *conf, const struct conf_service *s,
                              const struct node_run *run)
{
        switch (run->step) {
        case FAILOVER_STEP_DEMOTE:
                return json_pack("{s:s, s:s*, s:o*}", "mode", failover_mode_name(run->mode), "target",
                                 name_of(conf, run->peer), "restart", run->for_restart ? json_true() : NULL);
        case FAILOVER_STEP_PROMOTE:
                return json_pack("{s:o*}", "restart", run->for_restart ? json_true() : NULL);
        case FAILOVER_STEP_BEFORE_DEMOTE:
        case FAILOVER_STEP_AFTER_DEMOTE:
        case FAILOVER_STEP_POWER_OFF:
                return json_pack("{s:s*}", "target", name_of(conf, run->peer));
        case FAILOVER_STEP_CHECKPOINT:
                return json_pack("{s:o*, s:s*, s:o*, s:o*, s:s*}", "restart", run->for_restart ? json_true() : NULL,
                                 "target", run->for_restart ? NULL : name_of(conf, run->peer), "force",
                                 run->is_forced ? json_true() : NULL, "stop", run->for_stop ? json_true() : NULL, "mode",
                                 run->mode == FAILOVER_MODE_IMMEDIATE ? failover_mode_name(run->mode) : NULL);
        case FAILOVER_STEP_BOOTSTRAP:
                return json_pack("{s:s, s:o*}", "method", failover_bootstrap_name(run->bootstrap), "stale",
                                 run->is_stale ? json_true() : NULL);
        case FAILOVER_STEP_REJOIN:
                return json_pack("{s:o, s:s, s:o*, s:o*}", "primary", peer_object(conf, s, run->peer), "method",
                                 "auto", "standby_cluster", run->follows ? json_true() : NULL, "stale",
                                 run->is_stale ? json_true() : NULL);
        case FAILOVER_STEP_CLONE:
                return json_pack("{s:o, s:o*}", "primary", peer_object(conf, s, run->peer), "stale",
                                 run->is_stale ? json_true() : NULL);
        case FAILOVER_STEP_FETCH_TAIL:
                return json_pack("{s:o, s:s}", "primary", peer_object(conf, s, run->peer), "secret", run->secret);
        case FAILOVER_STEP_UPGRADE:
                return upgrade_arguments(conf, s, run);
        default:
                return json_object();
        }
}

static json_t *hold_object(const struct conf_service *s, const struct node_effect *e)
{
        return json_pack("{s:s, s:s, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:o*}", "type", "hold",
                         "service", s->name, "epoch", integer(e->epoch), "incarnation",
                         integer(e->hold.incarnation), "demote_at", integer(e->hold.demote_at.usec),
                         "close_by", integer(e->hold.close_by.usec), "valid_until",
                         integer(e->hold.valid_until.usec), "ttl", integer(e->hold.ttl),
                         "suspend_until", integer(e->hold.suspend_until.usec), "resumes",
                         integer(e->hold.resumes), "respite",
                         e->hold.is_respite ? json_true() : NULL);
}

void hands_tell(struct link *l, const struct conf *conf, const struct node_effect *effect)
{
        const struct conf_service *s = conf->services[effect->service];

        switch (effect->type) {
        case NODE_HOLD:
                tell(l, hold_object(s, effect));
                break;
        case NODE_LET_GO:
                tell(l, json_pack("{s:s, s:s, s:I}", "type", effect->is_removed ? "remove" : "release",
                                  "service", s->name, "epoch", integer(effect->epoch)));
                break;
        case NODE_RUN:
                tell(l,
                     json_pack("{s:s, s:s, s:I, s:I, s:s, s:I, s:o}", "type", "run", "service",
                               s->name, "id", integer(effect->run.id), "epoch",
                               integer(effect->epoch), "step", failover_step_name(effect->run.step),
                               "deadline", integer(effect->run.deadline.usec), "args",
                               with_sync(conf, &effect->sync, step_arguments(conf, s, &effect->run))));
                break;
        case NODE_SYNC:
                tell(l, json_pack("{s:s, s:s, s:o*}", "type", "sync", "service", s->name, "sync",
                                  sync_object(conf, &effect->sync)));
                break;
        case NODE_CANCEL:
                tell(l, json_pack("{s:s, s:s, s:I, s:b}", "type", "cancel", "service", s->name, "id",
                                  integer(effect->id), "clone", effect->run.step == FAILOVER_STEP_CLONE));
                break;
        default:
                break;
        }
}

void hands_tell_members(struct link *l, const struct members *list)
{
        static const char *const roles[] = { [MEMBER_FULL] = "member",
                                             [MEMBER_WITNESS] = "witness",
                                             [MEMBER_OBSERVER] = "observer" };
        char peer[ADDRESS_SIZE], api[ADDRESS_SIZE];
        json_t *members = json_array();

        for (unsigned i = 0; i < list->n; i++) {
                const struct member *m = &list->list[i];

                endpoint_print(&m->peer, peer, sizeof(peer));
                endpoint_print(&m->api, api, sizeof(api));
                (void)json_array_append_new(members, json_pack("{s:s, s:s, s:s, s:s}", "name",
                                                               m->name, "peer", peer, "api", api,
                                                               "role", roles[m->kind]));
        }
        tell(l, json_pack("{s:s, s:o}", "type", "members", "members", members));
}

void hands_tell_diverged(struct link *l, const char *service, bool has_diverged)
{
        tell(l, json_pack("{s:s, s:s, s:b}", "type", "diverged", "service", service, "diverged",
                          has_diverged));
}

void hands_tell_state(struct link *l, const char *service, const char *role, const char *phrase)
{
        tell(l, json_pack("{s:s, s:s, s:s, s:s}", "type", "state", "service", service, "role", role,
                          "text", phrase));
}

/* The service that a message names; n_services if there is none. */
static size_t service_of(const struct conf *conf, const json_t *message)
{
        const char *name = message_get_string(message, "service");
        size_t i = 0;

        while (i < conf->n_services && (!name || strcmp(conf->services[i]->name, name) != 0))
                i++;
        return i;
}

static bool get_instant(const json_t *message, const char *key, struct instant *ret)
{
        return message_get_u64(message, key, &ret->usec);
}

size_t hands_read_holds(const struct conf *conf, const json_t *message, struct node_adopted *ret,
                        size_t max)
{
        const json_t *holds = json_object_get(message, "holds");
        size_t n = 0;

        for (size_t i = 0; i < json_array_size(holds) && n < max; i++) {
                const json_t *hold = json_array_get(holds, i);
                struct node_adopted a = { .service = service_of(conf, hold) };

                if (a.service == conf->n_services || !message_get_u64(hold, "epoch", &a.epoch) ||
                    !message_get_u64(hold, "incarnation", &a.incarnation) ||
                    !get_instant(hold, "demote_at", &a.demote_at) ||
                    !get_instant(hold, "close_by", &a.close_by)) {
                        (void)log_warning(0, "the executor holds a service that is not configured");
                        continue;
                }
                ret[n++] = a;
        }
        return n;
}

static enum failover_database_state read_state(const char *name)
{
        for (enum failover_database_state s = FAILOVER_DATABASE_UNKNOWN;
             name && s <= FAILOVER_DATABASE_FOREIGN; s++) {
                if (strcmp(name, failover_database_state_name(s)) == 0)
                        return s;
        }
        return FAILOVER_DATABASE_UNKNOWN;
}

static enum failover_database_role read_role(const char *name)
{
        for (enum failover_database_role r = FAILOVER_ROLE_NONE; name && r <= FAILOVER_ROLE_STANDBY;
             r++) {
                if (strcmp(name, failover_database_role_name(r)) == 0)
                        return r;
        }
        return FAILOVER_ROLE_NONE;
}

/* PostgreSQL's identifier is too large for a JSON integer, and travels as digits. Other text stands for itself (FNV-1a). */
static uint64_t read_system_id(const json_t *message)
{
        const char *text = message_get_string(message, "system_id");
        uint64_t id = 14695981039346656037U;

        if (!text)
                return 0;
        if (text[strspn(text, "0123456789")] == '\0')
                return strtoull(text, NULL, 10);
        for (const char *c = text; *c; c++)
                id = (id ^ (unsigned char)*c) * 1099511628211U;
        return id;
}

/* Why a set of GTIDs cannot be read is said in @ret_error; then the numbers have to do. */
static void read_position(const json_t *message, struct failover_position *ret, char ret_error[static GTID_ERROR_SIZE])
{
        const char *gtids = message_get_string(message, "gtid");

        ret_error[0] = '\0';
        if (gtids)
                (void)gtid_parse(gtids, &ret->gtids, ret_error);
        ret->system_id = read_system_id(message);
        (void)message_get_u64(message, "timeline", &ret->timeline); /* 0 if it is not told */
        (void)message_get_u64(message, "lsn", &ret->lsn);
}

static void read_elastic(const json_t *message, struct failover_elastic *ret)
{
        const char *state = message_get_string(message, "state"), *reason = message_get_string(message, "reason");
        const char *obstacle = message_get_string(message, "obstacle");

        *ret = (struct failover_elastic){ .state = FAILOVER_ELASTIC_HELD,
                                          .is_in_place = message_is_true(message, "in_place"),
                                          .is_proved = message_is_true(message, "proved") };
        (void)message_get_u64(message, "epoch", &ret->epoch); /* or it stays 0 */
        words_print(ret->obstacle, sizeof(ret->obstacle), "%s", obstacle ? obstacle : "");
        while (ret->state < FAILOVER_ELASTIC_UNKNOWN && (!state || strcmp(state, failover_elastic_name(ret->state)) != 0))
                ret->state++;
        ret->is_stuck = message_is_true(message, "stuck");
        words_print(ret->reason, sizeof(ret->reason), "%s", reason ? reason : "");
}

/* An agent that says nothing of it has no opinion. */
static enum failover_disk read_disk(const char *name)
{
        if (name && strcmp(name, "hangs") == 0)
                return FAILOVER_DISK_HANGS;
        return name && strcmp(name, "refuses") == 0 ? FAILOVER_DISK_REFUSES : FAILOVER_DISK_WELL;
}

static void read_sync(const json_t *sync, struct node_database_status *ret)
{
        const char *escape = message_get_string(sync, "escape");
        uint64_t number = 0;

        (void)message_get_u64(sync, "id", &ret->sync.id); /* 0 if it is not told */
        (void)message_get_u64(sync, "lsn", &ret->sync.lsn);
        (void)message_get_u64(sync, "number", &number);
        ret->sync.number = number < MEMBERS_MAX ? (unsigned)number : 0;
        words_print(ret->escape, sizeof(ret->escape), "%s", escape ? escape : "");
}

/* Returns @n if @name is not among the @n @names. */
static unsigned index_of(const char *name, const char *const *names, unsigned n)
{
        unsigned i = 0;

        while (i < n && (!name || strcmp(name, names[i]) != 0))
                i++;
        return i;
}

/* One that cannot be read is not offered. */
static void read_proof(const json_t *proof, struct proof *ret)
{
        const char *text = message_get_string(proof, "text"), *waits_for = message_get_string(proof, "waits_for");
        unsigned state = index_of(message_get_string(proof, "state"), proof_state_names, PROOF_STATES);
        struct instant at, until;

        if (state == PROOF_STATES || !get_instant(proof, "at", &at) || !get_instant(proof, "until", &until))
                return;
        ret->state = state;
        ret->wait = waits_for ? index_of(waits_for, commit_wait_names, COMMIT_WAIT_UNKNOWN) : COMMIT_WAIT_NONE;
        ret->age = instant_until(clock_now(), at);
        ret->ttl = instant_until(until, at);
        ret->is_server_full = message_is_true(proof, "server_full");
        proof_set_text(ret, text ? text : "");
}

static uint64_t read_disk_use(const json_t *message)
{
        uint64_t size, left;

        if (!message_get_u64(message, "disk_size", &size) ||
            !message_get_u64(message, "disk_free", &left) || left >= size)
                return 0;
        return 1000 - (uint64_t)(1000 * (double)left / (double)size);
}

/* PostgreSQL's, from a number such as 150004. */
static uint64_t read_major_version(const json_t *message)
{
        uint64_t version = 0;

        (void)message_get_u64(message, "version", &version); /* 0 if it is not told */
        return version / 10000;
}

static void read_facts(const json_t *message, struct database_facts *ret)
{
        for (const struct fact *f = fact_table; f->key; f++) {
                struct fact_key key = fact_agent_key(f);
                uint64_t number = 0;

                if (f->type == FACT_TEXT) {
                        fact_set_text(f, ret, message_get_string(message, key.s));
                        continue;
                }
                if (f->type == FACT_FLAG)
                        number = message_is_true(message, key.s);
                else
                        (void)message_get_u64(message, key.s, &number); /* 0 if it is not told */
                fact_set_number(f, ret, number);
        }
}

static void read_findings(const json_t *list, struct database_findings *ret)
{
        const json_t *f;
        size_t i;

        json_array_foreach(list, i, f)
                findings_add(ret, message_get_string(f, "code"), message_is_true(f, "note"),
                             message_get_string(f, "text"));
}

static void read_status(const struct conf *conf, const json_t *message,
                        struct node_database_status *ret)
{
        const char *reason = message_get_string(message, "reason");
        const char *upstream = message_get_string(message, "upstream");
        char gtid_error[GTID_ERROR_SIZE];

        *ret = (struct node_database_status){
                .state = read_state(message_get_string(message, "state")),
                .role = read_role(message_get_string(message, "role")),
                .healthy = message_is_true(message, "healthy"),
                .writable = message_is_true(message, "writable"),
                .streaming = message_is_true(message, "streaming"),
                .frozen = message_is_true(message, "frozen"),
                .disk = read_disk(message_get_string(message, "disk")),
                .upstream = upstream ? conf_member_id(conf, upstream) : NODE_NOBODY,
        };
        (void)get_instant(message, "at", &ret->at); /* it is optional */
        read_facts(message, &ret->facts);
        ret->facts.disk_used_permille = read_disk_use(message);
        read_findings(json_object_get(message, "findings"), &ret->facts.findings);
        (void)message_get_u64(message, "replayed", &ret->replayed);
        read_position(message, &ret->position, gtid_error);
        read_sync(json_object_get(message, "sync"), ret);
        for (enum proof_kind kind = 0; kind < PROOF_KINDS; kind++)
                read_proof(json_object_get(json_object_get(message, "proofs"), proof_kind_names[kind]), &ret->proofs[kind]);
        if (reason && reason[0] != '\0')
                words_print(ret->reason, sizeof(ret->reason), "%s", reason);
        else if (gtid_error[0] != '\0')
                words_print(ret->reason, sizeof(ret->reason), "its agent sent an invalid gtid: %s", gtid_error);
}

bool hands_read_event(const struct conf *conf, const char *type, json_t *message,
                      struct hands_event *ret)
{
        struct node_event *e = &ret->event;
        char gtid_error[GTID_ERROR_SIZE];

        *ret = (struct hands_event){ 0 };
        e->service = service_of(conf, message);
        if (e->service == conf->n_services)
                return false;
        e->ok = message_is_true(message, "ok");
        (void)message_get_u64(message, "epoch", &e->epoch); /* 0 where there is none */
        (void)message_get_u64(message, "id", &e->id);
        if (strcmp(type, "ack") == 0) {
                e->type = NODE_HANDS_ACK;
                (void)get_instant(message, "close_by", &e->close_by); /* or it proves nothing */
                e->ok = message_is_true(message, "suspends");
        } else if (strcmp(type, "status") == 0) {
                e->type = NODE_HANDS_STATUS;
                read_status(conf, message, &ret->status);
                if (conf_service_postgres(conf->services[e->service]))
                        ret->status.facts.database_version = read_major_version(message);
                e->status = &ret->status;
        } else if (strcmp(type, "done") == 0) {
                e->type = NODE_HANDS_DONE;
                e->text = message_get_string(message, "error");
                read_position(message, &ret->status.position, gtid_error);
                e->status = &ret->status;
        } else if (strcmp(type, "closed") == 0) {
                e->type = NODE_HANDS_CLOSED;
                e->text = message_get_string(message, "reason");
        } else if (strcmp(type, "elastic") == 0) {
                e->type = NODE_HANDS_ADDRESSES;
                read_elastic(message, &ret->elastic);
                e->elastic = &ret->elastic;
        } else if (strcmp(type, "gate") == 0) {
                e->type = NODE_HANDS_GATE;
                e->gate = gate_state_by_name(message_get_string(message, "state"));
        } else if (strcmp(type, "addresses") == 0) {
                e->type = NODE_HANDS_ADDRESSES;
                e->ok = message_is_true(message, "present");
                e->text = message_get_string(message, "problem");
        } else {
                return false;
        }
        return true;
}
