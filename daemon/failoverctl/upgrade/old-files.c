/* upgrade --remove-old: deletes what a major upgrade has left of the old version, on all nodes. */
#include "daemon/failoverctl/procedure/procedure.h"
#include "daemon/failoverctl/upgrade/survey.h"
#include "election/base/units.h"
#include "election/base/words.h"

#define LOOK_INTERVAL (200 * USEC_PER_MSEC)

enum { SIZE_TEXT_SIZE = 32 };

struct removal {
        struct survey measure, remove;
        json_t *details; /* for the result in JSON */
};

/* Done once all nodes have answered, and none has refused. */
static enum step_state ask_all(struct run *r, struct survey *s)
{
        enum survey_state state = survey_look(s, r->c);
        struct waiting *w = &r->waiting;
        size_t n_warnings;

        w->changed = json_false();
        w->details = ((struct removal *)r->userdata)->details;
        if (state == SURVEY_WAITS)
                return run_wait(r, "%s", s->text);
        if (state == SURVEY_FAILED)
                return run_end(r, CTL_UNKNOWN, "%s", s->text);
        survey_withdraw(s, w->c);
        (void)json_object_update_new(w->details, json_pack("{s:O, s:o}", "nodes", s->nodes,
                                                           "findings", survey_findings(s, NULL)));
        (void)survey_print(s, w->c, "note");
        /* An agent of version 1.2 only warns of WAL that was never archived. */
        n_warnings = survey_print(s, w->c, "warning");
        if (survey_print(s, w->c, "refusal") > 0 || (n_warnings > 0 && !w->c->options.force))
                return run_end(r, CTL_NO, "not all old files can be removed");
        return STEP_DONE;
}

static const char *print_size(int64_t bytes, char ret[static SIZE_TEXT_SIZE])
{
        size_print_rounded((uint64_t)bytes, ret, SIZE_TEXT_SIZE);
        return ret;
}

/* Returns how many paths there are. */
static size_t list_files(const struct ctl *c, const struct survey *s)
{
        char size[SIZE_TEXT_SIZE];
        const json_t *node, *path;
        size_t n = 0, i, k;

        json_array_foreach(s->nodes, i, node) {
                const json_t *paths = value_at(node, "answer.paths");

                n += json_array_size(paths);
                if (c->options.json)
                        continue;
                if (!bool_at(node, "answer.done"))
                        printf("%s does not answer: repeat this when it is back.\n",
                               text_at(node, "node"));
                else if (json_array_size(paths) > 0)
                        printf("On %s, this frees %s:\n", text_at(node, "node"),
                               print_size(integer_at(node, "answer.bytes"), size));
                json_array_foreach(paths, k, path)
                        printf("    %s\n", json_string_value(path));
        }
        return n;
}

static enum step_state look_measured(struct run *r)
{
        struct survey *s = &((struct removal *)r->userdata)->measure;
        enum step_state state = ask_all(r, s);

        if (state != STEP_DONE)
                return state;
        if (list_files(r->c, s) == 0)
                return run_end(r, CTL_YES, "%s",
                               survey_find_absent(s) ? "the nodes that answer have no old files"
                                                     : "there are no old files");
        if (r->c->options.dry_run)
                return run_end(r, CTL_YES, "this was a dry run: nothing has changed");
        if (survey_needs_consent(r->c) && !ctl_is_confirmed(r->c, "Remove these files?", ""))
                return run_end_told(
                        r, ctl_fail(r->c, CTL_REFUSED, "not confirmed, so nothing has changed"));
        return STEP_DONE;
}

static enum step_state look_removed(struct run *r)
{
        struct survey *s = &((struct removal *)r->userdata)->remove;
        enum step_state state = ask_all(r, s);
        char size[SIZE_TEXT_SIZE];
        const json_t *node;
        int64_t bytes = 0;
        size_t i;

        if (state != STEP_DONE)
                return state;
        json_array_foreach(s->nodes, i, node)
                bytes += integer_at(node, "answer.bytes");
        r->waiting.changed = json_true();
        return run_end(r, CTL_YES, "the old files are removed%s, which has freed %s in all",
                       survey_find_absent(s) ? " on the nodes that answer" : "",
                       print_size(bytes, size));
}

/* clang-format off */
static const struct step steps[] = {
        { "measure", .look = look_measured, .interval = LOOK_INTERVAL },
        { "remove",  .look = look_removed,  .interval = LOOK_INTERVAL, .leaves = "some old files may be left.\nTo remove them, repeat this command." },
};
/* clang-format on */

/* A repetition must measure again, because a node may have found WAL that was never archived. */
const struct procedure upgrade_remove_old = { "remove-old", "upgrade {service} --remove-old",
                                              STEPS(steps), .limit = CTL_FOREVER,
                                              .record = RECORD_NONE };

enum ctl_exit upgrade_remove_old_files(struct ctl *c)
{
        json_auto_t *details = json_object();
        struct removal x = { .details = details };
        enum ctl_exit exit_status;

        survey_init(&x.measure, c, "measure", 0);
        survey_init(&x.remove, c, "remove", 0);
        exit_status = procedure_run(c, &upgrade_remove_old, &x);
        survey_done(&x.measure);
        survey_done(&x.remove);
        return exit_status;
}
