/* What every display says first: whether clients are served, by whom, and whether anything is lost. */
#include <stdarg.h>
#include <sys/param.h>

#include "daemon/problems/internal.h"
#include "election/base/words.h"

enum {
        PART_SIZE = 1024,
        NAMES_MAX = 3, /* in one sentence */
        DAY_MSEC = 24 * 3600 * 1000,
};

enum serving { SERVED, UNKNOWN, NOT_SERVED, SERVINGS };

static const char *const serving_names[SERVINGS] = { "served", "unknown", "not_served" };

struct headline {
        const json_t *status, *problems;
        const json_t *service; /* NULL: all of them */
        enum serving serving;
        bool is_only_unproved; /* UNKNOWN, but an idle service behind a firewall looks the same */
        bool has_work; /* that is under way */
        json_int_t n_losses, n_lost_transactions, n_doubts; /* that nobody has acknowledged */
        char title[PART_SIZE], text[PART_SIZE], loss[PART_SIZE];
};

/* Problems of the service or its master that keep clients out, or may. The first that applies is named. */
/* clang-format off */
static const struct obstacle {
        enum problem_code code;
        enum serving serving;
        const char *before, *after; /* the name of the master */
} obstacles[] = {
        { PROBLEM_COMMITS_BLOCKED,    NOT_SERVED, "commits on ",      " are blocked" },
        { PROBLEM_NOT_WRITABLE,       NOT_SERVED, "the database on ", " is not writable" },
        { PROBLEM_COMMIT_FAILS,       NOT_SERVED, "commits on ",      " fail" },
        { PROBLEM_MASTER_UNREACHABLE, NOT_SERVED, "the database on ", " cannot be reached" },
        { PROBLEM_ELASTIC_IP,         UNKNOWN,    "the elastic IP is not known to be on ", "" },
        { PROBLEM_ADDRESS,            UNKNOWN,    "a virtual IP does not work on ", "" },
        { PROBLEM_CONNECTIONS_FULL,   UNKNOWN,    "the database on ", " has no free connection" },
        { PROBLEM_DATABASE_DISK,      UNKNOWN,    "the database's disk on ", " accepts no writes" },
        { PROBLEM_DATABASE_UNHEALTHY, UNKNOWN,    "the database on ", " is not healthy" },
        { PROBLEM_CHECK_FAILING,      UNKNOWN,    "a check fails on ", "" },
};
/* clang-format on */

/* Appends to @part. A space at the start of @format is left out while @part is empty. */
__attribute__((format(printf, 2, 3))) static void say(char *part, const char *format, ...)
{
        size_t n = strlen(part);
        char text[PART_SIZE];
        va_list ap;

        va_start(ap, format);
        words_vprint(text, sizeof(text), format, ap);
        va_end(ap);
        (void)strncat(part, text + (n == 0 && text[0] == ' '), PART_SIZE - n - 1);
}

static void say_length(char *part, json_int_t msec)
{
        char length[LENGTH_SIZE];

        say(part, " %s", print_length(msec, length));
}

/* In whole seconds, and at least one: the two times are of different clocks. */
static json_int_t age_msec(const struct headline *h, const json_t *entry)
{
        return MAX((integer_at(h->status, "time_ms") - integer_at(entry, "time_ms")) / 1000, 1) *
               1000;
}

static bool concerns(const struct headline *h, const json_t *problem)
{
        return !h->service || !has_text(problem, "service") ||
               is_at(problem, "service", text_at(h->service, "name"));
}

/* One with @code that is about @node or about no node; or NULL. */
static const json_t *problem_on(const struct headline *h, enum problem_code code, const char *node)
{
        const json_t *p;
        size_t i;

        json_array_foreach(h->problems, i, p)
                if (problem_is(p, code) && concerns(h, p) &&
                    (!has_text(p, "node") || is_at(p, "node", node)))
                        return p;
        return NULL;
}

static bool is_heard(const json_t *service, const json_t *node)
{
        return !problems_node_is_silent(service, node) && !bool_at(node, "unreachable");
}

/* The reason is @before, the name of the master if there is one, and @after. */
static void deny(struct headline *h, enum serving serving, const char *before, const char *after)
{
        h->serving = serving;
        say(h->title, "%s %s: %s%s%s.", text_at(h->service, "name"),
            serving == NOT_SERVED ? "is NOT served" : "may be down", before,
            text_at(h->service, "holder"), after);
}

static const char *why_not_in_office(const json_t *master)
{
        if (is_at(master, "state", "master") ||
            (is_at(master, "state", "switching") && bool_at(master, "writable")))
                return NULL;
        if (is_at(master, "state", "suspended"))
                return " is suspended, so clients wait";
        if (is_at(master, "state", "restarting"))
                return problems_node_has(master, CONDITION_UPGRADE) ? " is upgrading its database"
                                                                    : " is restarting its database";
        if (is_at(master, "state", "promoting") || is_at(master, "state", "campaigning") ||
            is_at(master, "state", "candidate"))
                return " is still taking over";
        return " is giving it up";
}

static const struct obstacle *find_obstacle(const struct headline *h)
{
        for (size_t i = 0; i < sizeof(obstacles) / sizeof(obstacles[0]); i++) {
                const json_t *p = problem_on(h, obstacles[i].code, text_at(h->service, "holder"));

                if (p && (problem_severity(p) == PROBLEM_CRITICAL || problem_is_planned(p)))
                        return &obstacles[i];
        }
        return NULL;
}

static void withhold(struct headline *h)
{
        h->serving = UNKNOWN;
        h->is_only_unproved = true;
        say(h->title, "It is not known whether clients reach %s on %s.",
            text_at(h->service, "name"), text_at(h->service, "holder"));
}

static bool seems_served(const struct headline *h)
{
        return h->serving == SERVED || h->is_only_unproved;
}

static void judge_master(struct headline *h)
{
        const char *name = text_at(h->service, "name"), *holder = text_at(h->service, "holder");
        const json_t *master = problems_node_named(h->service, holder);
        const struct obstacle *obstacle = find_obstacle(h);

        if (bool_at(h->service, "master_unknown"))
                deny(h, UNKNOWN, "its master does not answer", "");
        else if (!holder[0])
                deny(h, NOT_SERVED, "it has no master", "");
        else if (bool_at(h->service, "deposed") || problem_on(h, PROBLEM_NO_MASTER, holder))
                deny(h, NOT_SERVED, "", " is no longer its master");
        else if (!is_heard(h->service, master))
                deny(h, UNKNOWN, "its master ", " does not answer");
        else if (why_not_in_office(master))
                deny(h, NOT_SERVED, "", why_not_in_office(master));
        else if (bool_at(h->service, "database") && !is_at(master, "database", "running"))
                deny(h, is_at(master, "database", "unknown") ? UNKNOWN : NOT_SERVED,
                     "the database on ", " does not answer");
        else if (obstacle && (obstacle->serving == NOT_SERVED || !bool_at(master, "awaits_commit")))
                deny(h, obstacle->serving, obstacle->before, obstacle->after);
        else if (bool_at(master, "awaits_commit"))
                deny(h, NOT_SERVED, "", " has not committed anything yet");
        else if (is_at(master, "reach.state", "unknown"))
                deny(h, UNKNOWN, "it is not known whether clients reach ", "");
        else if (is_at(master, "reach.state", "unproved"))
                withhold(h);
        else
                say(h->title, "%s is served%s by %s.", name,
                    bool_at(h->service, "standby_cluster") ? " read-only" : "", holder);
}

/* A master can serve without a quorum, and say so. Nothing else is certain then. */
static void admit_blindness(struct headline *h, const json_t *blinding)
{
        const char *here = text_at(h->status, "node");
        bool is_kept_here = bool_at(h->service, "master_independent") &&
                            is_at(h->service, "holder", here);
        bool lacks_quorum = problem_is(blinding, PROBLEM_NO_QUORUM);

        if (h->serving == SERVED && lacks_quorum &&
            (is_kept_here || !problem_on(h, PROBLEM_NOT_CURRENT, here)))
                return;
        h->serving = UNKNOWN;
        h->is_only_unproved = false;
        h->title[0] = '\0';
        say(h->title, "%s cannot tell whether %s is served.", here, text_at(h->service, "name"));
        say(h->text, "It %s; ask another member.",
            lacks_quorum ? "has no quorum" : "has no current view of the cluster");
}

static bool is_of_today(const struct headline *h, const json_t *entry)
{
        return entry && has_value(h->status, "time_ms") && age_msec(h, entry) < DAY_MSEC;
}

/* Returns false unless the last crash is later than the last change of master. */
static bool tell_crash(struct headline *h)
{
        const json_t *crash = problems_last_crash(h->service);
        bool has_recovered = is_at(crash, "followed_by", "restart");

        if (!is_of_today(h, crash))
                return false;
        if (has_value(crash, "followed_by") &&
            (!has_recovered || !seems_served(h) ||
             integer_at(crash, "time_ms") < integer_at(h->service, "recent.change.time_ms")))
                return false;
        say(h->text, " The database on %s crashed", text_at(crash, "node"));
        say_length(h->text, age_msec(h, crash));
        say(h->text, " ago%s", has_recovered ? ", and recovered in place" : "");
        if (has_value(crash, "outage_ms")) {
                say(h->text, " after");
                say_length(h->text, integer_at(crash, "outage_ms"));
                say(h->text, " without a commit");
        }
        say(h->text, ".");
        return true;
}

static void tell_outage(struct headline *h, const json_t *change, bool has_moved)
{
        bool has_crashed = bool_at(change, "crashed");

        if (has_crashed)
                say(h->text, ", after a crash on %s", text_at(change, "from"));
        /* After a restart of the whole cluster, nobody has timed the outage. */
        if (!has_moved || !has_value(change, "outage_ms"))
                return;
        say(h->text, has_crashed ? " and" : ", after");
        say_length(h->text, integer_at(change, "outage_ms"));
        say(h->text, bool_at(h->service, "database") ? " without a commit" : " without a master");
}

static void tell_change(struct headline *h)
{
        const json_t *change = value_at(h->service, "recent.change");
        bool has_failed = is_at(change, "kind", "failover");
        bool has_moved = !is_at(change, "from", text_at(change, "node"));

        if ((!has_failed && !is_at(change, "kind", "switchover")) ||
            !is_at(change, "node", text_at(h->service, "holder")) || !is_of_today(h, change))
                return;
        say(h->text, " It %s",
            !has_moved   ? "came back"
            : has_failed ? "failed over"
                         : "switched over");
        say_length(h->text, age_msec(h, change));
        say(h->text, " ago");
        tell_outage(h, change, has_moved);
        say(h->text, ".");
        /* Beside an earlier loss, the full answer would read like a denial. */
        if (is_at(change, "loss.answer", "none"))
                say(h->text, " %s",
                    h->loss[0] && !has_value(change, "loss.discarded")
                            ? "That change lost nothing."
                            : text_at(change, "loss.text"));
}

static bool misses_standby(const json_t *service)
{
        const json_t *nodes = json_object_get(service, "nodes"), *node;
        size_t i;

        json_array_foreach(nodes, i, node)
                if (!is_at(node, "node", text_at(service, "holder")) && is_heard(service, node) &&
                    (bool_at(node, "streaming") || !bool_at(service, "database")))
                        return false;
        return json_array_size(nodes) > 1;
}

/*
 * A loss or a doubt stays until somebody has seen it. One that no comparison could ever settle goes
 * after a day: an earlier version has recorded it, or the agent is not ours.
 */
static bool is_open(const struct headline *h, const json_t *entry)
{
        return !bool_at(entry, "acknowledged") &&
               (age_msec(h, entry) < DAY_MSEC ||
                (bool_at(entry, "lasting") && !bool_at(h->service, "custom_agent")));
}

static bool tell_count(struct headline *h)
{
        const json_t *entry, *last = NULL;
        bool is_exact = true;
        json_int_t n = 0;
        size_t i;

        json_array_foreach(value_at(h->service, "recent.losses"), i, entry) {
                if (!is_open(h, entry))
                        continue;
                n += MIN(integer_at(entry, "transactions"), INT32_MAX);
                is_exact &= bool_at(entry, "exact");
                last = entry;
                h->n_losses++;
        }
        h->n_lost_transactions = n;
        if (!last)
                return false;
        if (n == 0)
                say(h->loss, " Transactions may have been LOST");
        else
                say(h->loss, " %s%lld transaction%s LOST", is_exact ? "" : "About ", n,
                    n == 1 ? " was" : "s were");
        say(h->loss, " (found");
        say_length(h->loss, age_msec(h, last));
        say(h->loss, " ago).");
        return true;
}

static bool tell_doubt(struct headline *h)
{
        const json_t *entry, *last = NULL;
        size_t i;

        json_array_foreach(value_at(h->service, "recent.doubts"), i, entry) {
                if (!is_open(h, entry))
                        continue;
                last = entry;
                h->n_doubts++;
        }
        if (!last)
                return false;
        if (integer_at(last, "time_ms") < integer_at(h->service, "recent.change.time_ms")) {
                say(h->loss, " An earlier %s,",
                    has_text(last, "kind") ? text_at(last, "kind") : "failover");
                say_length(h->loss, age_msec(h, last));
                say(h->loss, " ago, is still in doubt.");
        }
        say(h->loss, " %s", text_at(last, "text"));
        return true;
}

static void tell_losses(struct headline *h)
{
        const char *name = text_at(h->service, "name");
        const json_t *p;
        bool has_count;
        size_t i;

        json_array_foreach(h->problems, i, p)
                if (problem_is(p, PROBLEM_TWO_MASTERS) && concerns(h, p))
                        say(h->loss, " %s accepts writes for %s that will be LOST.",
                            text_at(p, "node"), name);
        has_count = tell_count(h);
        if (tell_doubt(h) || has_count)
                say(h->loss, " See \"failoverctl lost %s\".", name);
}

/* While a silent master's lease runs, nothing seems to happen. */
static void tell_takeover(struct headline *h)
{
        const json_t *master = problems_node_named(h->service, text_at(h->service, "holder"));
        json_int_t left = integer_at(h->service, "lease_left_ms");

        if (master && !is_heard(h->service, master) && left > 0 &&
            !bool_at(h->service, "respite") && bool_at(h->service, "can_failover.possible"))
                say(h->text, "Unless it renews its lease, %s takes over in %lld s.",
                    text_at(h->service, "can_failover.successor"), (left + 999) / 1000);
}

static void judge_service(struct headline *h)
{
        const json_t *blinding = problems_blinding(h->problems, h->service);

        judge_master(h);
        if (blinding)
                admit_blindness(h, blinding);
        else
                tell_takeover(h);
        tell_losses(h);
        if (!tell_crash(h) && seems_served(h))
                tell_change(h);
        if (seems_served(h) && misses_standby(h->service))
                say(h->text, " There is no standby now.");
}

/* The keys of @set, and a full stop. */
static void say_names(char *part, json_t *set)
{
        size_t n = json_object_size(set), i = 0;

        for (void *at = json_object_iter(set); at && i < NAMES_MAX;
             at = json_object_iter_next(set, at), i++)
                say(part, "%s %s",
                    i == 0       ? ""
                    : i + 1 == n ? " and"
                                 : ",",
                    json_object_iter_key(at));
        if (n > i)
                say(part, " and %zu more", n - i);
        say(part, ".");
}

/* From the headlines of several services, of which @h->serving is the worst state. */
static void sum_up(struct headline *h, const json_t *services)
{
        json_auto_t *named = json_object();
        json_auto_t *losers = json_object();
        size_t n = json_array_size(services), i;
        const json_t *s;

        json_array_foreach(services, i, s) {
                if (is_at(s, "headline.state", serving_names[h->serving]))
                        (void)json_object_set(named,
                                              text_at(s, h->serving == SERVED ? "holder" : "name"),
                                              json_true());
                if (has_text(s, "headline.loss"))
                        (void)json_object_set(losers, text_at(s, "name"), json_true());
        }
        if (h->serving == SERVED)
                say(h->title, "All %zu services are served, by", n);
        else if (h->serving == UNKNOWN)
                say(h->title, "%s cannot tell whether clients are served for",
                    text_at(h->status, "node"));
        else
                say(h->title, "%zu of %zu services %s NOT served:", json_object_size(named), n,
                    json_object_size(named) == 1 ? "is" : "are");
        say_names(h->title, named);
        if (json_object_size(losers) > 0) {
                say(h->loss, "Transactions were or may have been LOST in");
                say_names(h->loss, losers);
        }
}

static void say_verdict(const struct headline *h, char *part)
{
        static const char *const nouns[PROBLEM_SEVERITIES] = { "notice", "warning",
                                                               "critical problem" };
        size_t counts[PROBLEM_SEVERITIES] = { 0 }, n = 0, n_unproved = 0, i;
        json_auto_t *groups = problems_by_cause(h->problems,
                                                h->service ? text_at(h->service, "name") : NULL);
        json_t *p;

        json_array_foreach(groups, i, p) {
                counts[problem_severity(p)]++;
                n_unproved += problem_is(p, PROBLEM_EVIDENCE_UNPROVED);
                n++;
        }
        if (n == n_unproved && (h->loss[0] || !seems_served(h)))
                say(part, "No other fault is known");
        else if (n == n_unproved && h->has_work)
                say(part, "Work is under way");
        else if (n == n_unproved)
                say(part, "%s", n > 0 || h->is_only_unproved ? "No fault is known" : "All is well");
        for (i = PROBLEM_SEVERITIES; n > n_unproved && i-- > 0;)
                if (counts[i] > 0)
                        say(part, "%s%zu %s%s", part[0] ? ", " : "", counts[i], nouns[i],
                            counts[i] == 1 ? "" : "s");
        say(part, ".");
}

/* @if_critical is the answer if clients are served despite a critical problem. */
static const char *level_of(const struct headline *h, const char *if_critical)
{
        const json_t *p;
        size_t i;

        if (h->serving == NOT_SERVED)
                return "critical";
        json_array_foreach(h->problems, i, p)
                if (concerns(h, p) && problem_severity(p) == PROBLEM_CRITICAL)
                        return if_critical;
        return seems_served(h) && !h->loss[0] && !problem_on(h, PROBLEM_REPEATED_CRASHES, "")
                       ? "ok"
                       : "warning";
}

static void attach(struct headline *h, json_t *object)
{
        char verdict[PART_SIZE] = "";

        say_verdict(h, verdict);
        (void)json_object_set_new(
                object, "headline",
                json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s}", "level", level_of(h, "warning"),
                          "severity", level_of(h, "critical"), "state", serving_names[h->serving],
                          "title", h->title, "text", h->text, "loss", h->loss, "verdict", verdict));
}

/* The last report of a dead machine looks recent for a whole TTL. */
static void mark_unreachable(const json_t *status, const json_t *service)
{
        json_t *node;
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node) {
                const char *name = text_at(node, "node");
                const json_t *member = find_by(json_object_get(status, "members"), "name", name);

                if (!is_at(status, "node", name) &&
                    (is_false_at(member, "connected") || is_false_at(member, "up")))
                        (void)json_object_set(node, "unreachable", json_true());
        }
}

/* Returns whether one of them is running. */
static bool add_activities(const json_t *status, json_t *service)
{
        (void)json_object_set_new(service, "activities", problems_activities(status, service));
        return find_by(value_at(service, "activities"), "state", "running") != NULL;
}

void problems_add_headlines(json_t *status, const json_t *problems)
{
        json_t *services = json_object_get(status, "services"), *service;
        struct headline all = { .status = status, .problems = problems };
        size_t i;

        json_array_foreach(services, i, service) {
                struct headline h = { .status = status, .problems = problems, .service = service };

                mark_unreachable(status, service);
                judge_service(&h);
                h.has_work = add_activities(status, service);
                all.has_work |= h.has_work;
                all.is_only_unproved = seems_served(&all) && seems_served(&h) &&
                                       (all.is_only_unproved || h.is_only_unproved);
                all.serving = MAX(all.serving, h.serving);
                if (json_array_size(services) == 1)
                        all = h;
                attach(&h, service);
                if (has_value(service, "recent"))
                        (void)json_object_set_new(service, "unacknowledged",
                                                  json_pack("{s:I, s:I, s:I}", "losses", h.n_losses,
                                                            "transactions", h.n_lost_transactions,
                                                            "doubts", h.n_doubts));
        }
        json_array_foreach(json_object_get(status, "removed_services"), i, service)
                all.has_work |= add_activities(status, service);
        all.service = NULL;
        if (json_array_size(services) > 1) {
                sum_up(&all, services);
        } else if (json_array_size(services) == 0) {
                all.serving = problems_blinding(problems, NULL) ? UNKNOWN : SERVED;
                say(all.title, "There is no managed service.");
        }
        attach(&all, status);
}
