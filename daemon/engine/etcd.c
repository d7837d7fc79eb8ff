/* Runs the core's transactions in etcd on a thread, and keeps what the status tells about etcd. */
#include "daemon/etcd/etcd.h"

#include <stdlib.h>
#include <string.h>

#include "daemon/base/entropy.h"
#include "daemon/base/journal.h"
#include "daemon/base/worker.h"
#include "daemon/engine/internal.h"
#include "daemon/tls/tls.h"
#include "election/base/memory.h"

enum {
        MEASURE_SECONDS = 60,
        RECHECK_SECONDS = 5, /* while an endpoint is unusable */
        REPEAT_SECONDS = 10, /* between two complaints in the journal */
};

struct engine_etcd {
        struct etcd_client *client; /* the worker's, while it has a job */
        struct worker *worker;
        const char *endpoint; /* of the last answer */
        bool has_names;
        struct etcd_addresses addresses; /* in use */
        struct etcd_addresses proven; /* of the etcd that we were last in step with */
        bool was_ready;
        int saving_result;
        struct etcd_trouble failure; /* of the last transaction */
        struct etcd_trouble refusal; /* of the last write that was refused */
        unsigned n_quiet_seconds;
        bool has_lost_job; /* later: there was no thread for a transaction */

        struct worker *measurer; /* a slow answer to it must delay no renewal */
        unsigned n_seconds_to_measure;
        bool is_measuring;
        struct lookup_answer
                answers[CONF_ETCD_ENDPOINTS_MAX]; /* the measurer's, while it has a job */
        json_t *measured; /* keys for the status, or NULL */
};

struct transaction_job {
        struct job job;
        struct etcd_client *client;
        struct etcd_addresses addresses;
        const struct etcd_transaction *transaction;
        struct etcd_answer answer;
        struct etcd_trouble trouble;
};

static void run_transaction(struct job *job)
{
        struct transaction_job *j = (struct transaction_job *)job;

        etcd_client_set_addresses(j->client, &j->addresses);
        etcd_client_run(j->client, j->transaction, &j->answer, &j->trouble);
}

static void on_answer(struct job *job, void *userdata)
{
        const struct transaction_job *j = (struct transaction_job *)job;
        struct engine *e = userdata;
        struct engine_etcd *x = e->etcd;

        x->endpoint = etcd_client_endpoint(x->client);
        x->failure = j->trouble;
        if (j->answer.outcome == ETCD_REFUSED)
                x->refusal = j->trouble;
        if (j->trouble.text[0] && x->n_quiet_seconds == 0) {
                (void)log_warning(0, "etcd: %s; %s", j->trouble.text, j->trouble.advice);
                if (!node_is_current(e->node))
                        log_info("this member starts no database until it has read etcd, or has "
                                 "learnt from the others that it has missed no change");
                x->n_quiet_seconds = REPEAT_SECONDS;
        }
        engine_feed(e, &(struct node_event){ .type = NODE_ETCD_ANSWERED, .answer = &j->answer });
        if (!x->has_names || j->answer.place == 0 ||
            node_etcd_view(e->node).state != NODE_ETCD_READY)
                return;
        x->was_ready = true;
        if (x->proven.place == j->answer.place)
                return;
        x->proven = j->addresses;
        x->proven.place = j->answer.place;
        x->addresses = x->proven;
        x->n_seconds_to_measure = 0;
}

void engine_etcd_ask(struct engine *e, const struct etcd_transaction *transaction)
{
        struct transaction_job *j = must_alloc(1, sizeof(*j));

        *j = (struct transaction_job){ .job = { run_transaction, on_answer },
                                       .client = e->etcd->client,
                                       .transaction = transaction };
        j->addresses = e->etcd->addresses;
        if (worker_add(e->etcd->worker, &j->job))
                return;
        e->etcd->has_lost_job = true;
        engine_come_later(e);
}

void engine_etcd_later(struct engine *e)
{
        struct transaction_job j = { .answer.outcome = ETCD_UNANSWERED,
                                     .trouble = { "cannot start a thread",
                                                  "check this machine's memory and its limits" } };

        if (!e->etcd || !e->etcd->has_lost_job)
                return;
        e->etcd->has_lost_job = false;
        on_answer(&j.job, e);
}

struct measure_job {
        struct job job;
        const struct conf_etcd *conf;
        const char *endpoint; /* NULL: none answers */
        const char *dir;
        bool has_names;
        struct etcd_search search;
        struct etcd_addresses addresses;
        int result; /* of saving them */
        json_t *measured;
};

/* The endpoints that we do not use now are those that we need when ours fails. */
static json_t *find_unusable(const struct measure_job *j)
{
        json_t *list = json_array();

        for (size_t i = 0; i < conf_etcd_count_endpoints(j->conf); i++) {
                const char *endpoint = j->conf->endpoints[i];
                bool is_located = etcd_is_located(j->conf, &j->addresses, i);
                struct etcd_trouble t = { "the name of an endpoint leads to another etcd",
                                          "check the name server" };

                if (strcmp(endpoint, j->endpoint) == 0 ||
                    (!is_located && !j->search.answers[i].error))
                        continue;
                if (!etcd_probe(j->conf, &j->addresses, i, &t) || !is_located)
                        (void)json_array_append_new(list, json_pack("{s:s, s:s, s:s}", "endpoint",
                                                                    endpoint, "error", t.text,
                                                                    "advice", t.advice));
        }
        return list;
}

static void run_measure(struct job *job)
{
        struct measure_job *j = (struct measure_job *)job;
        const struct address *address = NULL;
        char text[TLS_PROBLEM_SIZE];
        bool has_any = false;

        if (j->has_names)
                j->addresses = etcd_locate(&j->search);
        for (size_t i = 0; i < conf_etcd_count_endpoints(j->conf); i++) {
                has_any |= j->addresses.list[i].family != AF_UNSPEC;
                if (j->conf->endpoints[i] == j->endpoint)
                        address = &j->addresses.list[i];
        }
        if (has_any && j->addresses.place == j->search.proven.place)
                j->result = etcd_addresses_save(j->conf, j->dir, &j->addresses);
        j->measured = json_object();
        if (j->conf->cert_file[0] &&
            tls_file_expiry_is_near("etcd's client", j->conf->cert_file, text))
                (void)json_object_set_new(j->measured, "certificate", json_string(text));
        if (!j->endpoint)
                return;
        (void)json_object_update_new(j->measured, etcd_measure(j->conf, j->endpoint, address));
        (void)json_object_set_new(j->measured, "unusable", find_unusable(j));
}

static void on_measured(struct job *job, void *userdata)
{
        const struct measure_job *j = (struct measure_job *)job;
        struct engine_etcd *x = ((struct engine *)userdata)->etcd;

        if (j->result < 0 && j->result != x->saving_result)
                (void)log_warning(j->result, "cannot save the addresses of etcd in %s", j->dir);
        x->saving_result = j->result;
        if (j->search.proven.place == x->proven.place) /* or the search is outdated */
                x->addresses = j->addresses;
        if (x->addresses.place == x->proven.place)
                x->proven = x->addresses;
        json_decref(x->measured);
        x->measured = j->measured;
        x->is_measuring = false;
        if (json_array_size(json_object_get(x->measured, "unusable")) > 0 &&
            x->n_seconds_to_measure > RECHECK_SECONDS)
                x->n_seconds_to_measure = RECHECK_SECONDS;
}

const struct address *engine_etcd_address(const struct engine *e, size_t endpoint)
{
        return &e->etcd->addresses.list[endpoint];
}

/* Returns whether the name server says anything new. */
static bool take_answers(struct engine *e)
{
        bool is_new = false;

        for (size_t i = 0; i < conf_etcd_count_endpoints(&e->conf->etcd); i++) {
                const struct lookup_answer *now = engine_hosts_of_etcd(e, i);

                is_new |= now->error != e->etcd->answers[i].error;
                for (size_t k = 0; k < now->n; k++)
                        is_new |= !lookup_has(&e->etcd->answers[i], &now->list[k]);
                e->etcd->answers[i] = *now;
        }
        return is_new;
}

void engine_etcd_second(struct engine *e)
{
        struct engine_etcd *x = e->etcd;
        struct measure_job *j;
        bool answers, is_ready;
        unsigned pause = MEASURE_SECONDS;

        if (!x)
                return;
        x->n_quiet_seconds -= x->n_quiet_seconds > 0;
        x->n_seconds_to_measure -= x->n_seconds_to_measure > 0;
        answers = node_etcd_view(e->node).state != NODE_ETCD_UNREACHABLE;
        is_ready = node_etcd_view(e->node).state == NODE_ETCD_READY;
        if (x->has_names ? !is_ready : !answers) /* a search logs in, which is costly for etcd */
                pause = x->has_names && e->conf->etcd.user[0] ? RECHECK_SECONDS : 1;
        if (x->is_measuring ||
            (!take_answers(e) && x->n_seconds_to_measure > 0 && x->n_seconds_to_measure < pause))
                return;
        x->n_seconds_to_measure = pause;
        j = must_alloc(1, sizeof(*j));
        *j = (struct measure_job){ .job = { run_measure, on_measured },
                                   .conf = &e->conf->etcd,
                                   .dir = e->dir,
                                   .has_names = x->has_names,
                                   .endpoint = answers ? x->endpoint : NULL };
        j->search = (struct etcd_search){ .conf = j->conf,
                                          .answers = x->answers,
                                          .proven = x->proven,
                                          .is_ready = is_ready,
                                          .is_starting = !x->was_ready,
                                          .disk = e->disk_incarnation,
                                          .look = etcd_look };
        x->is_measuring = worker_add(x->measurer, &j->job);
}

static json_t *names_of(const struct conf *conf, node_set members)
{
        json_t *names = json_array();

        for (size_t i = 0; i < conf->cluster.n_members; i++)
                if (node_set_has(members, conf->cluster.members[i]->id))
                        (void)json_array_append_new(names,
                                                    json_string(conf->cluster.members[i]->name));
        return names;
}

json_t *engine_etcd_json(const struct engine *e)
{
        static const char *const states[] = {
                [NODE_ETCD_UNREACHABLE] = "unreachable",
                [NODE_ETCD_LOADING] = "loading",
                [NODE_ETCD_REPAIRING] = "repairing",
                [NODE_ETCD_WAITING] = "waiting",
                [NODE_ETCD_FOREIGN] = "foreign",
                [NODE_ETCD_NEWER] = "newer",
                [NODE_ETCD_READY] = "ready",
        };
        const struct engine_etcd *x = e->etcd;
        const struct etcd_trouble *trouble;
        struct node_etcd_view v;
        json_t *o;

        if (!x)
                return NULL;
        v = node_etcd_view(e->node);
        trouble = v.is_refused && v.state != NODE_ETCD_UNREACHABLE ? &x->refusal : &x->failure;
        o = json_pack("{s:s, s:s, s:s, s:b, s:b, s:b, s:s?, s:s?}", "state", states[v.state],
                      "endpoint", x->endpoint, "prefix", e->conf->etcd.prefix, "writable",
                      v.state == NODE_ETCD_READY && !v.is_refused, "slow", (int)v.is_slow,
                      "store_too_large", (int)v.is_too_large, "error",
                      trouble->text[0] ? trouble->text : NULL, "advice",
                      trouble->text[0] ? trouble->advice : NULL);
        if (v.awaited != 0)
                (void)json_object_set_new(o, "awaits", names_of(e->conf, v.awaited));
        if (x->measured)
                (void)json_object_update(o, x->measured);
        return o;
}

void engine_etcd_start(struct engine *e)
{
        struct engine_etcd *x;

        if (!conf_uses_etcd(e->conf))
                return;
        x = e->etcd = must_alloc(1, sizeof(*x));
        for (size_t i = 0; i < conf_etcd_count_endpoints(&e->conf->etcd); i++)
                x->has_names |= !etcd_is_located(&e->conf->etcd, &x->addresses, i);
        etcd_addresses_read(&e->conf->etcd, e->dir, &x->proven);
        x->addresses = x->proven;
        x->client = etcd_client_new(&e->conf->etcd, (size_t)entropy_number());
        x->endpoint = etcd_client_endpoint(x->client);
        x->worker = worker_new(e->base, e);
        x->measurer = worker_new(e->base, e);
}

void engine_etcd_done(struct engine *e)
{
        struct engine_etcd *x = TAKE_PTR(e->etcd);

        if (!x)
                return;
        worker_free(x->worker);
        worker_free(x->measurer);
        etcd_client_free(x->client);
        json_decref(x->measured);
        free(x);
}
