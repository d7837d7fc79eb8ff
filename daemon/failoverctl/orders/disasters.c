/* promote and secede: the ways on after a site or a majority is lost. */
#include <inttypes.h>
#include <string.h>

#include "daemon/failoverctl/procedure/procedure.h"
#include "election/base/words.h"

#define PROMOTION_TIMEOUT (60 * USEC_PER_SEC) /* for a dead replication connection to end */
#define PROMOTION_RETRY USEC_PER_SEC /* each attempt is in the audit log */

#define SECEDE_URL "/v1/secede"
#define STILL_FED "this database still replicates from the master"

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
        struct waiting limited = waiting_at_most(w, PROMOTION_TIMEOUT);
        struct promotion p = { 0 };
        enum ctl_exit exit_status;

        limited.interval = PROMOTION_RETRY;
        (void)waiting_until(&limited, is_answered, &p); /* the last answer stands */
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

/* A master that still feeds this database is not off. With a quorum that is as it should be, and the daemon refuses. */
static bool is_fed(const struct run *r)
{
        const json_t *own = ctl_node_in(r->service, r->here);

        return bool_at(own, "streaming") && has_value(own, "upstream") &&
               !has_value(r->status, "raft.leader");
}

static enum step_state admit(struct run *r)
{
        const json_t *own = run_fetch(r) ? ctl_node_in(r->service, r->here) : NULL;

        if (r->c->status.status != 200)
                return run_end_told(r, ctl_complain(r->c, &r->c->status));
        if (!own)
                return run_end(r, CTL_REFUSED, "this node is not a member of that service");
        if (is_at(own, "database", "absent"))
                return run_end(r, CTL_REFUSED, "this node has no database");
        if (!is_fed(r))
                return STEP_READY;
        if (waiting_elapsed(&r->waiting) < PROMOTION_TIMEOUT)
                return run_wait(r, STILL_FED); /* a dead connection takes some seconds to end */
        return run_end(r, CTL_REFUSED, STILL_FED "; power the master off, and try again");
}

static void assess(struct run *r, struct plan *p)
{
        if (!r->c->options.json && !has_value(r->status, "raft.leader"))
                tell_given_up(r->status, r->service);
        plan_consult(p, (struct hazard_order){ .verb = "secede" });
        p->order = SECEDE_URL;
        p->question = "Are all other members off, and will they stay off?";
}

static bool is_alone(const struct run *r, const json_t *record)
{
        (void)record;
        return json_array_size(value_at(r->status, "members")) == 1;
}

static void resume(struct run *r)
{
        r->waiting.before = move_result_number(&r->waiting);
}

static enum ctl_exit remove_others(struct run *r)
{
        r->waiting.began = ctl_now();
        resume(r);
        return order_post(r->c, SECEDE_URL);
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
static enum step_state look_taken_over(struct run *r)
{
        enum ctl_exit exit_status = CTL_YES;
        char url[CTL_URL_SIZE];

        (void)run_fetch(r); /* or nothing has happened yet */
        waiting_show_progress(&r->waiting, r->service);
        if (needs_order(&r->waiting, r->status, url))
                exit_status = order_post(r->c, url);
        else if (has_value(r->status, "raft.leader") &&
                 bootstrap_is_master_here(r->status, r->service, r->result))
                return STEP_DONE;
        if (exit_status != CTL_YES ||
            (is_at(r->service, "lease", "free") && move_has_ended(&r->waiting, &exit_status)))
                return run_end_told(r, exit_status);
        return STEP_WAITS;
}

/* clang-format off */
static const struct step steps[] = {
        { "remove", "remove all other members", .act = remove_others, .binds = "the other members are removed" },
        { "take",   "end any pause, and make {node} the master of {service}", .look = look_taken_over },
};
/* clang-format on */

const struct procedure secede_here = { "secede",
                                       "secede {service}",
                                       STEPS(steps),
                                       .limit = SETUP_TIMEOUT,
                                       .record = RECORD_IN_OWN_FILE,
                                       .admit = admit,
                                       .assess = assess,
                                       .stands = is_alone,
                                       .resume = resume };

enum ctl_exit ctl_secede(struct ctl *c)
{
        struct waiting w = waiting_begin(c, SETUP_TIMEOUT);
        enum ctl_exit exit_status;

        if (c->conf && conf_uses_etcd(c->conf))
                return waiting_end(
                        &w, CTL_REFUSED,
                        "this cluster uses etcd, so its last node needs no secession; see docs/integrate/etcd.md");
        waiting_for_cluster(&w, false);
        exit_status = procedure_run(c, &secede_here, NULL);
        if (c->options.dry_run)
                return exit_status;
        return remind(
                c, exit_status,
                "Keep the former members off, or apart from clients, until they can reach this node. They stop for good\n"
                "then; before that, a majority of them would elect a second master. To reuse one, move its\n"
                "directory raft away, and run failoverctl member add.\n");
}
