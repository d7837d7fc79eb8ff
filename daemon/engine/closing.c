/*
 * Each member announces its release, its stage, and the highest stage that it consents to. It moves on
 * to a stage that all have consented to, or that most have reached. In a cluster, stages only rise, so no order of
 * crashes can leave two members unable to talk, and no leader or record in the store is needed.
 */
#include "daemon/engine/closing.h"
#include "conf/agreement.h"

#include <errno.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/engine/internal.h"
#include "daemon/gossip/gossip.h"
#include "election/base/memory.h"
#include "election/base/version.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/files.h"
#include "system/json.h"

enum { REPEAT_SECONDS = 15, STRANGERS_MAX = 8 };

/* --- What the members have said */

/* NULL if it has said nothing, or has gone back to 1.2 since. */
static const json_t *word_of(const struct engine *e, node_id id)
{
        return node_runs_1_2(e->node, id) ? NULL : e->closing.members[id].word;
}

/* A later version may have more stages. */
static enum conf_stage stage_at(const json_t *word, const char *key)
{
        json_int_t stage = integer_at(word, key);

        return stage > CONF_CLOSED ? CONF_CLOSED : stage < 0 ? CONF_OPEN : (enum conf_stage)stage;
}

bool closing_majority_has(const struct engine *e, enum conf_stage stage)
{
        const struct members *list = node_members(e->node);
        unsigned n = 0;

        for (unsigned i = 0; i < list->n; i++)
                n += stage_at(word_of(e, list->list[i].id), "stage") >= stage;
        return 2 * n > list->n;
}

/* The other members that are known to be below @stage. */
static unsigned count_below(const struct engine *e, enum conf_stage stage)
{
        const struct members *list = node_members(e->node);
        unsigned n = 0;

        for (const struct member *m = list->list; m < list->list + list->n; m++)
                n += m->id != e->conf->self &&
                     (word_of(e, m->id) || node_runs_1_2(e->node, m->id)) &&
                     stage_at(word_of(e, m->id), "stage") < stage;
        return n;
}

bool engine_is_closed(const struct engine *e)
{
        return e->conf->tls.stage >= CONF_AUTHENTICATING &&
               conf_tls_is_required_of_peers(e->conf) && count_below(e, CONF_AUTHENTICATING) == 0;
}

const char *engine_release(const struct engine *e, node_id id)
{
        if (id == e->conf->self)
                return failoverd_version;
        if (node_runs_1_2(e->node, id))
                return "1.2";
        return json_string_value(value_at(word_of(e, id), "release"));
}

const json_t *engine_option_digests(const struct engine *e, node_id id)
{
        return value_at(word_of(e, id), "options");
}

/* --- What this member says */

bool engine_watches_clients(const struct engine *e)
{
        return e->conf->tls.stage < CONF_CLOSED && conf_closes_itself(e->conf);
}

void engine_closing_set_clients(struct engine *e, json_t *clients)
{
        json_decref(e->closing.clients);
        e->closing.clients = clients;
}

/* Those that the first key would shut out of the pool. */
static void add_gossip_strangers(const struct engine *e, json_t *list)
{
        const struct conf_gossip *conf = &e->conf->gossip;
        char address[ADDRESS_SIZE];
        struct gossip_member m;
        unsigned n = 0;

        if (!e->gossip || gossiper_is_sealed(e->gossip))
                return;
        for (size_t i = 0; n < STRANGERS_MAX && gossip_member_at(gossiper_core(e->gossip), i, &m);
             i++) {
                if (m.status != GOSSIP_ALIVE || conf_member_by_name(e->conf, m.name))
                        continue;
                address_print(&m.endpoint.address, address, sizeof(address));
                (void)json_array_append_new(list, json_sprintf("%s (gossip)", address));
                n++;
        }
        if (n == 0 && conf->join[0])
                (void)json_array_append_new(list, json_sprintf("%s (gossip)", conf->join[0]));
}

static enum conf_stage find_consent(const struct engine *e, const json_t *word)
{
        const struct instant watched = instant_after(e->closing.watched_since,
                                                     e->conf->cluster.closing_delay);

        if (!engine_watches_clients(e) || !bool_at(e->closing.clients, "complete") ||
            !instant_reached(watched, clock_now()) || json_array_size(value_at(word, "anonymous")))
                return CONF_OPEN;
        if (!closing_is_certified(e))
                return CONF_CERTIFYING;
        return json_array_size(value_at(word, "plaintext")) ? CONF_AUTHENTICATING : CONF_CLOSED;
}

static json_t *compose(const struct engine *e)
{
        const enum conf_stage stage = e->conf->tls.stage;
        json_t *word = json_pack("{s:s, s:i, s:b, s:b, s:b, s:[], s:[]}", "release",
                                 failoverd_version, "stage", stage, "trusts",
                                 conf_trusts_network(e->conf), "stays",
                                 !conf_closes_itself(e->conf), "issues",
                                 stage == CONF_CERTIFYING && tls_authority_is_here(e->conf),
                                 "anonymous", "plaintext");
        enum conf_stage consent;

        if (engine_watches_clients(e))
                (void)json_array_extend(json_object_get(word, "plaintext"),
                                        json_object_get(e->closing.clients, "plaintext"));
        if (engine_watches_clients(e) && stage < CONF_AUTHENTICATING) {
                (void)json_array_extend(json_object_get(word, "anonymous"),
                                        json_object_get(e->closing.clients, "anonymous"));
                add_gossip_strangers(e, json_object_get(word, "anonymous"));
        }
        (void)json_object_set_new(word, "options", conf_voter_digests(e->conf));
        consent = find_consent(e, word);
        (void)json_object_set_new(word, "consents",
                                  json_integer(consent > stage ? consent : stage));
        return word;
}

void closing_send(struct engine *e, node_id to, json_t *message)
{
        _cleanup_(buffer_done) struct buffer b = { 0 };
        _cleanup_(freep) char *text = json_dumps(message, JSON_COMPACT);

        json_decref(message);
        if (!text)
                return;
        node_message_begin_topic(&b, NODE_TOPIC_CLOSING);
        buffer_put_text(&b, text);
        (void)peers_send(e->peers, to, b.bytes, b.n); /* everything is repeated */
        peers_flush(e->peers);
}

static void announce(struct engine *e)
{
        struct closing_member *members = e->closing.members, *self = &members[e->conf->self];
        json_t *word = compose(e);
        bool is_due = e->closing.n_seconds++ % REPEAT_SECONDS == 0 || !json_equal(word, self->word);

        json_decref(self->word);
        self->word = word;
        for (node_id id = 1; id <= (node_id)MEMBERS_MAX; id++) {
                struct peers_status status;

                if (id == e->conf->self)
                        continue;
                if (!peers_status(e->peers, id, &status)) {
                        json_decref(TAKE_PTR(members[id].word)); /* another one may get the id */
                } else if (status.is_up &&
                           (is_due || status.since.usec != members[id].connected_at.usec)) {
                        members[id].connected_at = status.since;
                        closing_send(e, id, json_incref(word));
                }
        }
}

void engine_closing_heard(struct engine *e, node_id from, const uint8_t *bytes, size_t n)
{
        size_t head = node_message_topic_offset(bytes, n, NODE_TOPIC_CLOSING);
        json_auto_t *message = NULL;

        if (head == 0 || from > MEMBERS_MAX || from == e->conf->self)
                return;
        message = json_loadb((const char *)bytes + head, n - head, 0, NULL);
        if (has_value(message, "request")) {
                closing_issue(e, from, value_at(message, "request"));
        } else if (has_value(message, "answer")) {
                closing_install(e, value_at(message, "answer"));
        } else if (has_text(message, "release")) {
                json_decref(e->closing.members[from].word);
                e->closing.members[from].word = TAKE_PTR(message);
        }
}

/* --- Work aside */

struct closing_job *closing_job_new(const struct engine *e, void (*run)(struct job *job),
                                    void (*done)(struct job *job, void *engine))
{
        static char none[] = "";
        struct closing_job *j = must_alloc(1, sizeof(*j));

        j->job = (struct job){ run, done };
        j->conf.node.data_dir = e->conf->node.data_dir; /* no reload changes these two */
        j->conf.cluster.name = e->conf->cluster.name;
        j->conf.tls = (struct conf_tls){ .ca_file = none, .cert_file = none, .key_file = none };
        return j;
}

void closing_job_begin(struct engine *e, struct closing_job *j)
{
        struct tls_bundle bundle = j->bundle;

        if (!e->closing.worker)
                e->closing.worker = worker_new(e->base, e);
        e->closing.is_working = worker_add(e->closing.worker, &j->job);
        if (!e->closing.is_working)
                tls_bundle_done(&bundle);
}

bool closing_job_end(struct engine *e, const struct closing_job *j)
{
        if (j->result < 0 && j->result != e->closing.result)
                (void)log_warning(0, "cannot close the cluster: %s", j->problem);
        e->closing.result = j->result;
        e->closing.is_working = false;
        return j->result >= 0;
}

/* --- Moving on */

static void run_saving(struct job *job)
{
        struct closing_job *j = (struct closing_job *)job;

        j->result = conf_save_stage(&j->conf);
        if (j->result < 0)
                words_print(j->problem, sizeof(j->problem),
                            "cannot write %s/" CONF_STAGE_FILE ": %s", j->conf.node.data_dir,
                            strerror(-j->result));
}

static void record(struct engine *e, enum conf_stage stage)
{
        static const char *const texts[CONF_STAGES] = {
                [CONF_CERTIFYING] = "has begun to close the cluster, and offers TLS",
                [CONF_AUTHENTICATING] = "requires TLS of members, and credentials of clients",
                [CONF_CLOSED] = "is closed: clients need credentials and TLS",
        };
        char text[HISTORY_TEXT_SIZE];

        words_print(text, sizeof(text), "%s %s", e->conf->node.name, texts[stage]);
        log_info("%s", text);
        engine_history_add(e, &(struct history_event){ .kind = "closing", .text = text });
}

/* The others rely on a stage that they hear of, so it counts only once it is on the disk. */
static void on_saved(struct job *job, void *engine)
{
        const struct closing_job *j = (struct closing_job *)job;
        struct engine *e = engine;
        struct conf_tls *tls = &e->conf->tls;

        if (!closing_job_end(e, j))
                return;
        if (j->conf.tls.stage > tls->stage)
                record(e, j->conf.tls.stage);
        tls->stage = j->conf.tls.stage;
        engine_tls_refresh(e);
}

static void save(struct engine *e, enum conf_stage stage)
{
        struct closing_job *j = closing_job_new(e, run_saving, on_saved);

        j->conf.tls.stage = stage;
        closing_job_begin(e, j);
}

/*
 * A new member assumes that its cluster is closed. The operator may then declare the network trusted instead of
 * making certificates. Or the member has TLS of its own, and finds that it has joined a cluster that is still open.
 */
static bool has_assumed_wrongly(const struct engine *e)
{
        const struct conf *conf = e->conf;
        const unsigned n_open = count_below(e, CONF_CERTIFYING);

        if (conf->tls.stage != CONF_CLOSED)
                return false;
        if (conf->tls.enabled == CONF_TLS_ON && e->closing.is_newcomer && n_open > 0 &&
            2 * n_open >= node_members(e->node)->n)
                return true;
        if (conf_closes_itself(conf) || e->joined.n > 0)
                return false;
        return raft_index_last(node_raft(e->node)) == 0 ||
               (conf_tls_uses_cluster_ca(conf) && !tls_is_ready(e->tls) &&
                !file_exists(conf_tls_path(conf, CONF_TLS_CA).s));
}

static enum conf_stage find_next(const struct engine *e)
{
        const struct members *list = node_members(e->node);
        enum conf_stage next = CONF_CLOSED;

        for (unsigned i = 0; i < list->n; i++) {
                enum conf_stage consent = stage_at(word_of(e, list->list[i].id), "consents");

                next = consent < next ? consent : next;
        }
        while (next < CONF_CLOSED && tls_is_ready(e->tls) && closing_majority_has(e, next + 1))
                next++;
        return next;
}

void engine_closing_second(struct engine *e)
{
        const struct conf_tls *tls = &e->conf->tls;
        enum conf_stage next;

        if (!engine_watches_clients(e) || e->closing.n_seconds == 0)
                e->closing.watched_since = clock_now();
        announce(e);
        if (e->closing.is_working || !members_by_id(node_members(e->node), e->conf->self))
                return;
        next = find_next(e);
        if (has_assumed_wrongly(e))
                save(e, CONF_OPEN);
        else if (next > tls->stage)
                save(e, next);
        else if (tls->stage == CONF_CERTIFYING)
                closing_certify(e);
}

void engine_closing_done(struct engine *e)
{
        struct engine_closing *c = &e->closing;

        if (c->worker)
                worker_free(c->worker);
        for (node_id id = 0; id <= (node_id)MEMBERS_MAX; id++)
                json_decref(c->members[id].word);
        json_decref(c->clients);
        free(c->key);
        free(c->public_key);
}

/* --- For the status */

static void add_texts(json_t *list, const json_t *texts)
{
        json_t *text, *known;
        size_t i, k;

        json_array_foreach(texts, i, text) {
                bool is_new = json_is_string(text);

                json_array_foreach(list, k, known)
                        is_new = is_new && !json_equal(text, known);
                if (is_new)
                        (void)json_array_append(list, text);
        }
}

json_t *engine_closing_json(const struct engine *e)
{
        const struct members *list = node_members(e->node);
        const enum conf_stage stage = e->conf->tls.stage;
        json_t *trusting = json_array(), *awaited = json_array();
        json_t *anonymous = json_array(), *plaintext = json_array();
        bool is_due = stage < CONF_CLOSED && conf_closes_itself(e->conf);

        for (const struct member *m = list->list; m < list->list + list->n; m++) {
                const json_t *word = word_of(e, m->id);
                bool is_self = m->id == e->conf->self;

                if (is_self ? conf_trusts_network(e->conf) : bool_at(word, "trusts"))
                        (void)json_array_append_new(trusting, json_string(m->name));
                if (!is_self && stage < CONF_CLOSED && stage_at(word, "consents") <= stage &&
                    (!word || !engine_is_up(e, m->id)))
                        (void)json_array_append_new(awaited, json_string(m->name));
                is_due = is_due && (is_self || !bool_at(word, "stays"));
                add_texts(anonymous, value_at(word, "anonymous"));
                add_texts(plaintext, value_at(word, "plaintext"));
        }
        return json_pack("{s:s, s:b, s:o, s:o, s:o, s:o, s:b}", "stage", conf_stage_names[stage],
                         "due", is_due, "trusted_by", trusting, "awaited", awaited, "anonymous",
                         anonymous, "plaintext", plaintext, "gossip_open",
                         e->gossip && !gossiper_is_sealed(e->gossip));
}
