/* promote and secede: the ways on after a site or a majority is lost. */
#include <inttypes.h>
#include <string.h>

#include "daemon/failoverctl/orders/orders.h"
#include "election/base/words.h"

#define PROMOTION_PATIENCE (60 * USEC_PER_SEC) /* for a dead replication connection to end */
#define PROMOTION_RETRY USEC_PER_SEC /* each attempt is in the audit log */

struct promotion {
        struct ctl_answer answer;
        bool has_told;
};

static bool is_answered(struct waiting *w, const json_t *service, void *promotion)
{
        struct promotion *p = promotion;
        char url[CTL_URL_SIZE];

        order_url(url, w->service, "promote");
        ctl_answer_done(&p->answer);
        order_ask(w->c, CTL_POST, url, &p->answer);
        if (!bool_at(p->answer.body, "refused") || !bool_at(service, "standby_cluster"))
                return true;
        if (!p->has_told)
                waiting_tell(w, text_at(p->answer.body, "error"));
        p->has_told = true;
        return false;
}

/* A leader takes some seconds to notice that its upstream is gone, and a lost leader to be replaced. */
static enum ctl_exit request_promotion(struct waiting *w)
{
        struct waiting patience = waiting_at_most(w, PROMOTION_PATIENCE);
        struct promotion p = { 0 };
        enum ctl_exit exit_status;

        patience.interval = PROMOTION_RETRY;
        (void)waiting_until(&patience, is_answered, &p); /* the last answer stands */
        exit_status = order_was_accepted(&p.answer) ? CTL_YES : ctl_complain(w->c, &p.answer);
        ctl_answer_done(&p.answer);
        return exit_status;
}

static bool is_writable(struct waiting *w, const json_t *service, void *text)
{
        const json_t *master = ctl_node_in(service, text_at(service, "holder"));

        waiting_show_progress(w, service);
        words_print(text, PROBLEM_TEXT_SIZE, "%s is the master of %s, on timeline %" PRId64,
                    text_at(master, "node"), w->service, integer_at(master, "timeline"));
        return is_at(master, "state", "master") && bool_at(master, "may_write");
}

static enum ctl_exit await_writable(struct waiting *w)
{
        char text[PROBLEM_TEXT_SIZE];

        ctl_on_interrupt(
                "the promotion goes on, and cannot be cancelled.\nTo follow it, run: failoverctl wait master %s",
                w->service);
        return waiting_until(w, is_writable, text) ? waiting_end(w, CTL_YES, text)
                                                   : waiting_end_late(w);
}

/* What only the operator can do about the old side. */
static enum ctl_exit remind(const struct ctl *c, enum ctl_exit exit_status, const char *text)
{
        if (exit_status == CTL_YES)
                fputs(text, c->options.json ? stderr : stdout);
        return exit_status;
}

static void describe_promotion(struct plan *p, const json_t *service)
{
        /* request_promotion() outwaits a standby cluster's objections. */
        if (bool_at(service, "standby_cluster") && !p->c->options.dry_run)
                p->order = NULL;
        plan_step(p, "record that %s no longer follows its upstream", text_at(service, "name"));
        plan_step(p, "promote the database on %s", text_at(service, "holder"));
        plan_consult(p, (struct hazard_order){ .verb = "promote" });
        p->question =
                "Commits that have not arrived here will be lost. Is the old primary off, and will it stay off?";
}

enum ctl_exit ctl_promote(struct ctl *c)
{
        struct waiting w = waiting_begin(c, SETUP_TIMEOUT);
        char url[CTL_URL_SIZE];
        struct plan plan = { .c = c, .order = url };
        enum ctl_exit exit_status;

        order_url(url, w.service, "promote");
        waiting_for_cluster(&w, false);
        exit_status = plan_make(&plan, describe_promotion);
        if (exit_status != CTL_YES || !plan_approve(&plan, &exit_status))
                return exit_status;
        w.began = ctl_now();
        exit_status = request_promotion(&w);
        return remind(
                c, exit_status == CTL_YES ? await_writable(&w) : exit_status,
                "Keep clients away from the old site, and disable the start of its databases or of failoverd there.\n"
                "If it runs failoverd, it stops for good when this cluster reaches it through the option upstream,\n"
                "so leave that option as it is. Until then it accepts writes if it boots.\n");
}

static void tell_given_up(const json_t *status, const json_t *service)
{
        const char *here = text_at(status, "node"), *master = text_at(service, "holder");
        const json_t *own = ctl_node_in(service, here), *member;
        size_t i;

        printf("%s will be the only member of the cluster, and the master of %s. You will lose:\n- the members",
               here, text_at(service, "name"));
        json_array_foreach(json_object_get(status, "members"), i, member)
                if (!is_at(member, "name", here))
                        printf(" %s", text_at(member, "name"));
        printf(", which must stay off until they are added again\n"
               "- changes of keys and accounts that have not arrived here\n");
        if (!bool_at(service, "database") || strcmp(master, here) == 0)
                return;
        printf("- all commits that have not arrived here");
        if (has_value(own, "lsn") && is_at(own, "database", "running"))
                printf("; this database is at %s", text_at(own, "lsn"));
        if (has_value(ctl_node_in(service, master), "lsn"))
                printf(", and %s last reported %s", master,
                       text_at(ctl_node_in(service, master), "lsn"));
        putchar('\n');
        if (is_at(service, "replication.mode", "strict"))
                puts("With replication = strict, commits wait until there is a standby again.");
}

static enum ctl_exit describe_secession(struct waiting *w, struct plan *p)
{
        enum ctl_exit exit_status = CTL_YES;
        const json_t *service = waiting_fetch(w), *status = w->c->status.body;
        const json_t *own = ctl_node_in(service, text_at(status, "node"));

        if (w->c->status.status != 200)
                exit_status = ctl_complain(w->c, &w->c->status);
        else if (!own)
                exit_status = waiting_end(w, CTL_REFUSED,
                                          "this node is not a member of that service");
        else if (is_at(own, "database", "absent"))
                exit_status = waiting_end(w, CTL_REFUSED, "this node has no database");
        else if (!w->c->options.json && !has_value(status, "raft.leader"))
                tell_given_up(status, service);
        plan_step(p, "remove all other members");
        plan_step(p, "end any pause, and make %s the master of %s", text_at(status, "node"),
                  w->service);
        plan_consult(p, (struct hazard_order){ .verb = "secede" });
        p->question = "Are all other members off, and will they stay off?";
        return exit_status;
}

/* Whether the service needs an order now to come to this node, which is the only member; @url is that order. */
static bool needs_order(struct waiting *w, const json_t *status, char url[static CTL_URL_SIZE])
{
        const json_t *service = ctl_service_in(status, w->service),
                     *raft = json_object_get(status, "raft");
        const json_t *own = ctl_node_in(service, text_at(status, "node"));
        bool is_ready;

        if (!bool_at(raft, "current") || !has_value(raft, "leader"))
                return false;
        if (bool_at(service, "paused") || bool_at(service, "master_kept")) {
                order_url(url, w->service, "resume");
                ctl_url_add(url, "master", "off");
                return true;
        }
        /* A database that recovers from a crash takes longer than the order would wait. */
        is_ready = is_at(service, "lease", "free") && w->epoch != integer_at(service, "epoch") &&
                   (!bool_at(service, "database") || is_at(own, "database", "running"));
        if (!is_ready && !is_at(service, "lease", "unused"))
                return false;
        w->epoch = integer_at(service, "epoch");
        order_url(url, w->service, "failover");
        ctl_url_add(url, "to", text_at(status, "node"));
        return true;
}

/* The node may take the free lease by itself before the order arrives, so only a lease that stays free is a failure. */
static bool has_taken_over(struct waiting *w, const json_t *service, void *exit_status)
{
        const json_t *status = w->c->status.body;
        char url[CTL_URL_SIZE], text[PROBLEM_TEXT_SIZE];
        enum ctl_exit *ret = exit_status;

        waiting_show_progress(w, service);
        if (needs_order(w, status, url)) {
                *ret = order_post(w->c, url);
        } else if (has_value(status, "raft.leader") &&
                   bootstrap_is_master_here(status, service, text)) {
                *ret = waiting_end(w, CTL_YES, text);
                return true;
        }
        return *ret != CTL_YES || (is_at(service, "lease", "free") && move_has_ended(w, ret));
}

static enum ctl_exit take_over_alone(struct waiting *w)
{
        enum ctl_exit exit_status = CTL_YES;

        ctl_on_interrupt(
                "the other members are removed, which cannot be undone.\nIf \"failoverctl status\" shows no master, resume the service, and run \"failoverctl failover\" to this node");
        return waiting_until(w, has_taken_over, &exit_status) ? exit_status : waiting_end_late(w);
}

/*
 * A master that still feeds this database is not off, though a dead connection takes some seconds to end. With a
 * quorum that is as it should be, and the daemon refuses.
 */
static bool is_master_gone(struct waiting *w, const json_t *service, void *userdata)
{
        const json_t *status = w->c->status.body;
        const json_t *own = ctl_node_in(service, text_at(status, "node"));

        (void)userdata;
        return !bool_at(own, "streaming") || !has_value(own, "upstream") ||
               has_value(status, "raft.leader");
}

enum ctl_exit ctl_secede(struct ctl *c)
{
        struct waiting w = waiting_begin(c, SETUP_TIMEOUT), patience;
        struct plan plan = { .c = c, .order = "/v1/secede" };
        enum ctl_exit exit_status;

        if (c->conf && conf_uses_etcd(c->conf))
                return waiting_end(
                        &w, CTL_REFUSED,
                        "this cluster uses etcd, so its last node needs no secession; see docs/integrate/etcd.md");
        waiting_for_cluster(&w, false);
        exit_status = describe_secession(&w, &plan);
        if (exit_status != CTL_YES)
                return exit_status;
        w.began = ctl_now();
        patience = waiting_at_most(&w, PROMOTION_PATIENCE);
        if (!waiting_until(&patience, is_master_gone, NULL))
                return waiting_end(
                        &w, CTL_REFUSED,
                        "this database still replicates from the master; power the master off, and try again");
        if (!plan_approve(&plan, &exit_status))
                return exit_status;
        w.began = ctl_now();
        w.before = move_result_number(&w);
        exit_status = order_post(c, plan.order);
        return remind(
                c, exit_status == CTL_YES ? take_over_alone(&w) : exit_status,
                "Keep the former members off, or apart from clients, until they can reach this node. They stop for good\n"
                "then; before that, a majority of them would elect a second master. To reuse one, move its\n"
                "directory raft away, and run failoverctl member add.\n");
}
