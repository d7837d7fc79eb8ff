/*
 * upgrade --to VERSION: all nodes check and prepare, and then the members carry the upgrade out. From the order on,
 * the steps here only follow the record in the store, so it does not matter whether this command lives.
 */
#include <inttypes.h>
#include <string.h>

#include "daemon/failoverctl/procedure/procedure.h"
#include "daemon/failoverctl/upgrade/survey.h"
#include "election/base/units.h"
#include "election/base/words.h"

#define SERVE_TIMEOUT (300 * USEC_PER_SEC) /* until a master serves again after the outcome */
#define PROTECT_TIMEOUT (120 * USEC_PER_SEC)

enum { VERSION_MIN = 10, VERSION_MAX = 99, POOLER_TIMEOUT_SEC = 60 };

struct upgrade {
        unsigned version;
        struct survey check, preparation;
        bool is_tried; /* the member has no objection to the order */
        bool has_told; /* of the findings */
        int64_t pause_sec; /* the estimate */
        usec_t undone_at; /* when this command first saw that */
        json_t *details; /* for the result in JSON */
};

static unsigned version_in_force(const struct run *r)
{
        const json_t *master = ctl_node_in(r->service, text_at(r->service, "holder"));

        return (unsigned)integer_at(master, "database_version");
}

static void make_order_url(const struct run *r, char ret[static CTL_URL_SIZE])
{
        order_url_by_options(ret, r->c, "upgrade");
}

/* --- The nodes' answers */

static void note_answers(struct run *r, const struct survey *s)
{
        struct upgrade *u = r->userdata;
        const json_t *master = find_by(s->nodes, "node", text_at(r->service, "holder"));
        int64_t pause = integer_at(master, "answer.pause_usec");

        u->pause_sec = (pause + (int64_t)USEC_PER_SEC - 1) / (int64_t)USEC_PER_SEC;
        (void)json_object_update_new(u->details,
                                     json_pack("{s:o, s:o*}", "findings", survey_findings(s, NULL),
                                               "estimated_pause_ms",
                                               pause > 0 ? json_integer(pause / 1000) : NULL));
}

static void tell_of_absent(const struct run *r, const struct survey *s)
{
        const json_t *node;
        size_t i;

        json_array_foreach(r->c->options.json ? NULL : s->nodes, i, node)
                if (!bool_at(node, "answer.done"))
                        printf("%-8s %s: it cannot be checked now, and will be cloned afterwards\n"
                               "%-8s Install PostgreSQL %s and all extensions there.\n",
                               "warning", text_at(node, "node"), "", r->c->options.to);
}

/* STEP_READY once all have answered, and nobody objects. */
static enum step_state look_at_survey(struct run *r, struct survey *s)
{
        struct upgrade *u = r->userdata;
        enum survey_state state = survey_look(s, r->c);
        size_t n_refusals;

        if (state == SURVEY_WAITS)
                return run_wait(r, "%s", s->text);
        if (state == SURVEY_FAILED)
                return run_end(r, CTL_REFUSED, "refused: %s", s->text);
        r->waiting.details = u->details;
        note_answers(r, s);
        if (!u->has_told) {
                (void)survey_print(s, r->c, "note");
                (void)survey_print(s, r->c, "warning");
                tell_of_absent(r, s);
        }
        n_refusals = survey_print(s, r->c, "refusal");
        if (n_refusals > 0)
                return run_end(
                        r, CTL_REFUSED,
                        "refused: the upgrade would fail, for %zu reason%s; nothing has changed",
                        n_refusals, n_refusals > 1 ? "s" : "");
        if (!u->has_told && !r->c->options.json)
                printf("The checks have passed. Clients will pause for about %" PRId64 " s.%s\n",
                       u->pause_sec,
                       u->pause_sec > POOLER_TIMEOUT_SEC
                               ? " Make sure that your pooler and clients wait so long."
                               : "");
        u->has_told = true;
        return STEP_READY;
}

/* --- Whether to begin */

/* Another command is looked for first: the member would only name the state that it has caused. */
static enum step_state try_order(struct run *r)
{
        const struct problem_claim claim = { .node = r->here,
                                             .covers_service = true,
                                             .procedure = r->procedure->name };
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        char url[CTL_URL_SIZE], conflict[PROBLEM_TEXT_SIZE];

        if (problems_find_conflict(r->status, r->service, &claim, conflict))
                return run_end(r, CTL_REFUSED, "refused: %s", conflict);
        make_order_url(r, url);
        ctl_url_add(url, "dry_run", "true");
        order_ask(r->c, CTL_GET, url, &a);
        return order_was_accepted(&a) ? STEP_READY : run_end_told(r, ctl_complain(r->c, &a));
}

/* A script's checks are part of the first step, so that the rehearsal runs only once. */
static enum step_state admit(struct run *r)
{
        struct upgrade *u = r->userdata;
        enum step_state state;

        if (!u->is_tried) {
                waiting_for_cluster(&r->waiting, true);
                if (!run_fetch(r))
                        return STEP_READY; /* the plan complains */
                if (version_in_force(r) == u->version && master_is(r->service, "master")) {
                        r->waiting.changed = json_false();
                        return run_end(r, CTL_YES, "%s already runs PostgreSQL %u",
                                       r->waiting.service, u->version);
                }
                state = try_order(r);
                if (state != STEP_READY)
                        return state;
                u->is_tried = true;
        }
        if (!r->c->options.dry_run && !survey_needs_consent(r->c))
                return STEP_READY;
        state = look_at_survey(r, &u->check);
        if (state != STEP_WAITS)
                survey_withdraw(&u->check, r->c);
        return state;
}

static void assess(struct run *r, struct plan *p)
{
        const struct upgrade *u = r->userdata;

        p->details = u->details;
        if (survey_needs_consent(r->c)) {
                words_print(
                        p->risk, sizeof(p->risk),
                        "once PostgreSQL %u has started, only a backup can bring version %u back",
                        u->version, version_in_force(r));
                p->question = "Only a backup can undo this later. Upgrade now?";
        }
        (void)json_object_update_new(
                r->notes,
                json_pack("{s:I, s:b}", "before", (json_int_t)integer_at(r->service, "upgrade.id"),
                          "was_protected", bool_at(r->service, "replication.protected")));
}

/* --- The steps */

static bool is_ordered(const struct run *r)
{
        return integer_at(r->service, "upgrade.id") > integer_at(r->notes, "before");
}

static enum step_state look_prepared(struct run *r)
{
        struct upgrade *u = r->userdata;
        enum step_state state;

        /* The nodes begin to work when they are asked, so the record and its lock come first. */
        if (!r->is_begun)
                return run_wait(r, "the nodes have not been asked yet");
        state = look_at_survey(r, &u->preparation);
        return state == STEP_READY ? STEP_DONE : state;
}

/* If another process has begun, its preparation may have expired. */
static enum step_state look_ordered(struct run *r)
{
        struct upgrade *u = r->userdata;
        enum step_state state;

        if (is_ordered(r))
                return STEP_DONE;
        if (r->has_acted)
                return run_wait(r, "the order is not in the store yet");
        state = look_at_survey(r, &u->preparation);
        /* By this, the member can end the record if no command is left to do so. */
        if (state == STEP_READY)
                work_note(r, json_pack("{s:O}", "upgrade_before", value_at(r->notes, "before")));
        return state;
}

static enum ctl_exit send_order(struct run *r)
{
        char url[CTL_URL_SIZE];

        make_order_url(r, url);
        return run_post(r, url);
}

/* The outcome is told only when it is true, or after a limit in words that say so. */
static bool is_served(const struct run *r)
{
        return bool_at(r->service, "upgrade.ended") && master_is(r->service, "master") &&
               bool_at(ctl_node_in(r->service, text_at(r->service, "holder")), "writable");
}

static enum step_state look_undone(struct run *r)
{
        struct upgrade *u = r->userdata;

        if (u->undone_at == 0)
                u->undone_at = ctl_now();
        if (!is_served(r) && ctl_now() - u->undone_at < SERVE_TIMEOUT)
                return run_wait(r, "the upgrade is being undone: %s",
                                text_at(r->service, "upgrade.text"));
        return run_give_up(r, "the upgrade was undone, %s PostgreSQL %" PRId64 "%s: %s",
                           is_served(r) ? "and" : "but", integer_at(r->service, "upgrade.from"),
                           is_served(r) ? " serves" : " does not serve yet",
                           text_at(r->service, "upgrade.text"));
}

/* Done once the record has left @stage. */
static enum step_state look_past(struct run *r, const char *stage)
{
        static const char *const stages[] = { "ordered", "stopped", "converted", "committed" };

        if (is_at(r->service, "upgrade.stage", "undone"))
                return look_undone(r);
        for (size_t i = 0; i < sizeof(stages) / sizeof(stages[0]); i++) {
                if (is_at(r->service, "upgrade.stage", stages[i]))
                        return STEP_WAITS;
                if (strcmp(stages[i], stage) == 0)
                        break;
        }
        return STEP_DONE;
}

static enum step_state look_stopped(struct run *r)
{
        return look_past(r, "ordered");
}

static enum step_state look_converted(struct run *r)
{
        return look_past(r, "stopped");
}

static enum step_state look_linked(struct run *r)
{
        return look_past(r, "converted");
}

static enum step_state look_started(struct run *r)
{
        enum step_state state = look_past(r, "committed");

        if (state == STEP_ENDS || (state == STEP_DONE && is_served(r)))
                return state;
        return run_wait(r, "the new version is starting");
}

/* What the nodes have found in the pause is in the history. */
static void tell_warnings(struct run *r)
{
        struct upgrade *u = r->userdata;
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        json_t *warnings = json_array();
        char url[CTL_URL_SIZE];
        const json_t *event;
        size_t i;

        order_url(url, r->waiting.service, "history");
        ctl_ask(r->c, &(struct ctl_question){ .path = url }, &a);
        json_array_foreach(value_at(a.body, "events"), i, event) {
                if (!is_at(event, "kind", "upgrade_warning") ||
                    integer_at(event, "details.upgrade") != integer_at(r->service, "upgrade.id"))
                        continue;
                (void)json_array_append(warnings, value_at(event, "text"));
                if (!r->c->options.json)
                        printf("%-8s %s: %s\n", "warning", text_at(event, "node"),
                               text_at(event, "text"));
        }
        (void)json_object_set_new(u->details, "warnings", warnings);
}

static void write_result(struct run *r)
{
        struct upgrade *u = r->userdata;
        char pause[64] = "", others[PROBLEM_TEXT_SIZE / 2] = "";
        const json_t *node;
        size_t i;

        json_array_foreach(value_at(r->service, "upgrade.unlinked"), i, node) {
                size_t n = strlen(others);

                words_print(others + n, sizeof(others) - n, "%s%s",
                            n > 0 ? ", " : "; still to be cloned, which needs no command: ",
                            json_string_value(node));
        }
        if (has_value(r->service, "upgrade.pause_ms"))
                words_print(pause, sizeof(pause), "; clients paused for %.1f s",
                            (double)integer_at(r->service, "upgrade.pause_ms") / 1000);
        words_print(r->result, sizeof(r->result), "%s runs PostgreSQL %u%s%s", r->waiting.service,
                    u->version, pause, others);
        (void)json_object_set(u->details, "upgrade", value_at(r->service, "upgrade"));
        r->waiting.details = u->details;
}

static enum step_state look_protected(struct run *r)
{
        bool has_standby = false;
        const json_t *node;
        size_t i;

        json_array_foreach(value_at(r->service, "nodes"), i, node) {
                if (ctl_is_holder(r->service, node) || problems_node_is_silent(r->service, node) ||
                    !find_by(value_at(r->service, "upgrade.linked"), "", text_at(node, "node")))
                        continue;
                if (!bool_at(node, "streaming") || !bool_at(node, "healthy"))
                        return run_wait(r, "the new version serves, but %s does not stream yet",
                                        text_at(node, "node"));
                has_standby = true;
        }
        if (has_standby && bool_at(r->notes, "was_protected") &&
            !bool_at(r->service, "replication.protected"))
                return run_wait(r, "the new version serves, but no standby is synchronous yet");
        tell_warnings(r);
        write_result(r);
        return STEP_DONE;
}

/* clang-format off */
static const struct step steps[] = {
        { "prepare", "check all nodes, and prepare the new database on {master}", .look = look_prepared },
        { "order",   "leave the rest to the members, which finish or undo it by themselves", .look = look_ordered, send_order },
        { "stop",    "pause clients, and shut down all databases at the same checkpoint", .look = look_stopped },
        { "convert", "run pg_upgrade --link on {master}", .look = look_converted },
        { "link",    "send the new catalogs to the standbys, which keep their own files", .look = look_linked },
        { "start",   "record the point of no return, and start the new version", .look = look_started,
          .limit = SERVE_TIMEOUT, .binds = "the new version is in force" },
        { "protect", "wait until the standbys stream again", .look = look_protected, .limit = PROTECT_TIMEOUT },
};
/* clang-format on */

/* By the store, because a member that has just started may not have heard the master yet. */
static bool stands(const struct run *r, const json_t *record)
{
        const struct upgrade *u = r->userdata;

        (void)record;
        return integer_at(r->service, "upgrade.version") == (json_int_t)u->version;
}

const struct procedure upgrade_major = { "upgrade",           "upgrade {service} --to {to}",
                                         STEPS(steps),        .covers_service = true,
                                         .is_anywhere = true, .ends_alone = true,
                                         .admit = admit,      .assess = assess,
                                         .stands = stands };

/* --- The command */

static void tell_what_is_left(const struct ctl *c, const struct upgrade *u)
{
        printf("\nStatistics are being rebuilt; \"failoverctl status\" says until when. Left for you to do:\n"
               "- Take a new base backup: the old ones cannot be rolled forward into version %u.\n"
               "- If you keep backups of the store, take a new one with \"failoverctl backup\".\n"
               "- When you no longer need the old files, run: failoverctl upgrade %s --remove-old\n",
               u->version, c->options.arguments[0]);
        if (u->preparation.nodes)
                (void)survey_print(&u->preparation, c, "note");
        else /* the command that has begun the upgrade had the nodes' notes */
                puts("- Update the extensions in each database with ALTER EXTENSION ... UPDATE.\n"
                     "- If you use pgBackRest, make sure that pg1-path names the data directory on every node.");
}

enum ctl_exit ctl_upgrade(struct ctl *c)
{
        json_auto_t *details = json_object();
        struct upgrade u = { .details = details };
        enum ctl_exit exit_status;
        uint64_t version;

        if (c->options.remove_old && !c->options.to)
                return upgrade_remove_old_files(c);
        if (c->options.remove_old)
                return ctl_fail(c, CTL_USAGE, "--remove-old takes no --to");
        if (!c->options.to || number_parse(c->options.to, &version) < 0 || version < VERSION_MIN ||
            version > VERSION_MAX || c->options.to[0] == '0')
                return ctl_fail(c, CTL_USAGE,
                                "name the new major version of PostgreSQL, as in --to 18");
        u.version = (unsigned)version;
        survey_init(&u.check, c, "check", u.version);
        survey_init(&u.preparation, c, "prepare", u.version);
        exit_status = procedure_run(c, &upgrade_major, &u);
        survey_withdraw(&u.preparation, c);
        if (exit_status == CTL_YES && has_value(details, "upgrade") && !c->options.json)
                tell_what_is_left(c, &u);
        survey_done(&u.check);
        survey_done(&u.preparation);
        return exit_status;
}
