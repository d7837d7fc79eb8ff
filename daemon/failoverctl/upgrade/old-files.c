/* upgrade --remove-old: deletes what a major upgrade has left of the old version, on all nodes. */
#include "daemon/failoverctl/upgrade/survey.h"
#include "election/base/units.h"
#include "election/base/words.h"

#define LOOK_INTERVAL (200 * USEC_PER_MSEC)

enum { SIZE_TEXT_SIZE = 32 };

struct asking {
        struct survey *survey;
        enum survey_state state;
};

static bool is_answered(struct waiting *w, const json_t *service, void *asking)
{
        struct asking *x = asking;

        (void)service;
        x->state = survey_look(x->survey, w->c);
        return x->state != SURVEY_WAITS;
}

/* Returns CTL_YES if all nodes have answered, and none has refused. Otherwise all is said. */
static enum ctl_exit ask_all(struct waiting *w, struct survey *s)
{
        struct asking x = { .survey = s };
        size_t n_warnings;

        if (!waiting_until(w, is_answered, &x))
                return waiting_end_late(w);
        if (x.state == SURVEY_FAILED)
                return waiting_end(w, CTL_UNKNOWN, s->text);
        survey_withdraw(s, w->c);
        (void)json_object_update_new(w->details, json_pack("{s:O, s:o}", "nodes", s->nodes,
                                                           "findings", survey_findings(s, NULL)));
        (void)survey_print(s, w->c, "note");
        /* An agent of version 1.2 only warns of WAL that was never archived. */
        n_warnings = survey_print(s, w->c, "warning");
        if (survey_print(s, w->c, "refusal") > 0 || (n_warnings > 0 && !w->c->options.force))
                return waiting_end(w, CTL_NO, "not all old files can be removed");
        return CTL_YES;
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

static enum ctl_exit tell_result(struct waiting *w, const struct survey *s)
{
        char text[PROBLEM_TEXT_SIZE], size[SIZE_TEXT_SIZE];
        const json_t *node;
        int64_t bytes = 0;
        size_t i;

        json_array_foreach(s->nodes, i, node)
                bytes += integer_at(node, "answer.bytes");
        words_print(text, sizeof(text), "the old files are removed%s, which has freed %s in all",
                    survey_find_absent(s) ? " on the nodes that answer" : "",
                    print_size(bytes, size));
        w->changed = json_true();
        return waiting_end(w, CTL_YES, text);
}

enum ctl_exit upgrade_remove_old_files(struct ctl *c)
{
        _cleanup_(survey_done) struct survey measure, removal;
        struct waiting w = waiting_begin(c, CTL_FOREVER);
        json_auto_t *details = json_object();
        enum ctl_exit exit_status;

        survey_init(&measure, c, "measure", 0);
        survey_init(&removal, c, "remove", 0);
        w.interval = LOOK_INTERVAL;
        w.skips_status = true;
        w.changed = json_false();
        w.details = details;
        exit_status = ask_all(&w, &measure);
        if (exit_status != CTL_YES)
                return exit_status;
        if (list_files(c, &measure) == 0)
                return waiting_end(&w, CTL_YES,
                                   survey_find_absent(&measure)
                                           ? "the nodes that answer have no old files"
                                           : "there are no old files");
        if (c->options.dry_run)
                return waiting_end(&w, CTL_YES, "this was a dry run: nothing has changed");
        if (survey_needs_consent(c) && !ctl_is_confirmed(c, "Remove these files?", ""))
                return ctl_fail(c, CTL_REFUSED, "not confirmed, so nothing has changed");
        ctl_on_interrupt("some old files may be left.\nTo remove them, repeat this command.");
        exit_status = ask_all(&w, &removal);
        return exit_status == CTL_YES ? tell_result(&w, &removal) : exit_status;
}
