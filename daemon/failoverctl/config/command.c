/* failoverctl config show, set, unset, edit and undo: from the operator's words to edits, and the questions about them. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "conf/edit.h"
#include "daemon/failoverctl/config/internal.h"
#include "daemon/failoverctl/setup/setup.h"
#include "daemon/problems/problems.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/files.h"

#define BLANKS " \t"

struct command {
        struct ctl *c;
        struct change change;
        json_t *options, *edits;
        bool undoes;
        char draft[32]; /* the editor's file, which outlives a failure; or empty */
};

/* --- Making the edits */

/* Cuts blanks, and the quotes that the value would have in a file. */
static char *trim(char *s)
{
        size_t n;

        s += strspn(s, BLANKS);
        for (n = strlen(s); n > 0 && strchr(BLANKS, s[n - 1]);)
                n--;
        if (n >= 2 && s[0] == '"' && s[n - 1] == '"') {
                s++;
                n -= 2;
        }
        s[n] = '\0';
        return s;
}

/* Adds "NAME=VALUE" to @edits, or without @has_value "NAME". */
static enum ctl_exit take_edit(struct command *x, const char *text, bool has_value, json_t *edits)
{
        _cleanup_(freep) char *copy = must_copy(text, strlen(text));
        char *value = copy, *name = trim(strsep(&value, "="));
        const char *full;

        if (!name[0] || !value == has_value)
                return ctl_fail(x->c, CTL_USAGE, "expected %s, not \"%.200s\"",
                                has_value ? "NAME=VALUE" : "the name of an option", text);
        full = options_resolve(x->c, x->options, name);
        if (!full)
                return CTL_USAGE;
        if (json_object_get(edits, full))
                return ctl_fail(x->c, CTL_USAGE, "%s is given twice", full);
        if (json_object_set_new(edits, full, value ? json_string(trim(value)) : json_null()) < 0)
                return ctl_fail(x->c, CTL_USAGE, "the value of %s is not UTF-8", full);
        return CTL_YES;
}

static enum ctl_exit make_by_arguments(struct command *x)
{
        const struct ctl_options *o = &x->c->options;

        for (size_t i = 1; i < o->n_arguments; i++)
                CTL_TRY(take_edit(x, o->arguments[i], strcmp(o->arguments[0], "set") == 0,
                                  x->edits));
        return CTL_YES;
}

static enum ctl_exit write_draft(struct command *x)
{
        FILE *file;
        int fd;

        words_print(x->draft, sizeof(x->draft), "/tmp/failoverd-XXXXXX.conf");
        fd = mkstemps(x->draft, (int)strlen(".conf"));
        file = fd < 0 ? NULL : fdopen(fd, "w");
        if (file) {
                fputs("# For all nodes. An option without a line has its default.\n", file);
                options_print(x->change.state, true, file);
        }
        if (file && fclose(file) == 0)
                return CTL_YES;
        x->draft[0] = '\0';
        return ctl_fail(x->c, CTL_NO, "cannot write a file in /tmp: %s", strerror(errno));
}

/* Only what the operator has altered is an edit: a value on which the nodes differ is otherwise left alone. */
static enum ctl_exit read_draft(struct command *x)
{
        json_auto_t *wanted = json_object();
        _cleanup_(freep) char *text = NULL;
        int r = file_read_plain(x->draft, &text);
        unsigned number = 1;
        const char *name;
        json_t *value;

        if (r < 0)
                return ctl_fail(x->c, CTL_USAGE, "cannot read %s: %s", x->draft, file_strerror(r));
        for (char *rest = text, *line; (line = strsep(&rest, "\n")); number++) {
                line[strcspn(line, "#")] = '\0';
                if (line[strspn(line, BLANKS)] && take_edit(x, line, true, wanted) != CTL_YES) {
                        fprintf(stderr, "failoverctl: that is in line %u\n", number);
                        return CTL_USAGE;
                }
        }
        json_object_foreach(x->options, name, value) {
                json_t *new = json_object_get(wanted, name);

                if (!json_equal(new ? new : json_null(), value))
                        (void)json_object_set(x->edits, name, new ? new : json_null());
        }
        return CTL_YES;
}

static enum ctl_exit make_by_editor(struct command *x)
{
        if (!x->c->options.yes && !isatty(STDIN_FILENO))
                return ctl_fail(x->c, CTL_USAGE,
                                "edit needs a terminal; in a script, use set or unset");
        CTL_TRY(write_draft(x));
        if (!ctl_run_editor(x->draft))
                return CTL_NO;
        return read_draft(x);
}

/* A repetition after an interruption must not undo more, so an undo itself is not taken back. */
static enum ctl_exit make_by_undoing(struct command *x)
{
        const json_t *last = value_at(x->change.state, "last");
        const char *name;
        json_t *values;

        if (!json_is_object(last))
                return ctl_fail(x->c, CTL_NO, "there is no change to undo");
        x->undoes = true;
        if (bool_at(last, "undoes"))
                return CTL_YES;
        json_object_foreach(value_at(last, "before"), name, values) {
                if (!json_object_get(x->options, name))
                        return ctl_fail(
                                x->c, CTL_REFUSED,
                                "the last change cannot be undone: %s belongs to the member "
                                "list, or to a block that is gone",
                                name);
                (void)json_object_set(x->edits, name, options_most_frequent(values));
        }
        return CTL_YES;
}

/* --- Asking */

static void add_risk(struct buffer *risks, const char *subject, const char *words)
{
        char risk[CONF_PATH_SIZE * 2];

        words_print(risk, sizeof(risk), "%s %s", subject, words);
        if (risks->n > 0 && memmem(risks->bytes, risks->n, risk, strlen(risk)))
                return;
        buffer_put_text(risks, risks->n > 0 ? "; " : "");
        buffer_put_text(risks, risk);
}

static bool was_edited_since(const struct command *x, const char *name, const json_t *values)
{
        return x->undoes &&
               !json_equal(options_most_frequent(values),
                           json_object_get(value_at(x->change.state, "last.edits"), name));
}

static void find_risks(const struct command *x, struct buffer *ret)
{
        const json_t *node, *off;
        const char *name;
        json_t *value;
        size_t i, k;

        json_array_foreach(value_at(x->change.state, "nodes"), i, node) {
                if (!bool_at(node, "up"))
                        continue;
                json_array_foreach(value_at(node, "trial.turns_off"), k, off)
                        add_risk(ret, text_at(off, ""),
                                 "= off removes a safeguard against two masters");
                if (bool_at(node, "trial.unloaded"))
                        add_risk(ret, text_at(node, "node"),
                                 "has other edits in its files, which would take effect too");
        }
        json_object_foreach(x->edits, name, value) {
                json_auto_t *values = options_by_node(x->change.state, name);

                if (!options_agree(values) || was_edited_since(x, name, values))
                        add_risk(ret, name, "was edited by hand, and that would be overwritten");
        }
}

static bool is_confirmed(const struct command *x)
{
        _cleanup_(buffer_done) struct buffer risks = { 0 };
        const struct ctl_options *o = &x->c->options;

        find_risks(x, &risks);
        if (risks.n == 0)
                return !x->draft[0] || o->dry_run ||
                       ctl_is_confirmed(x->c, "Apply these changes?", "");
        buffer_put_u8(&risks, '\0');
        if (!o->yes && !o->dry_run)
                return ctl_is_confirmed(x->c, NULL, (const char *)risks.bytes);
        (void)fflush(stdout);
        fprintf(stderr, "failoverctl: warning: %s\n", (const char *)risks.bytes);
        return true;
}

static enum ctl_exit check_standbys(struct ctl *c, const char *name, json_int_t needed)
{
        const json_t *service = ctl_service_in(ctl_fetch_status(c), name), *node;
        json_int_t n = 0;
        size_t i;

        if (!ctl_is_good(&c->status))
                return ctl_complain(c, &c->status);
        json_array_foreach(value_at(service, "nodes"), i, node)
                n += problems_streams_from_master(service, node) &&
                     !problems_node_has(node, CONDITION_NEVER_SYNCHRONOUS);
        if (n >= needed)
                return CTL_YES;
        return ctl_fail(c, CTL_REFUSED,
                        "commits of %s would wait for %lld standby%s, but it has %lld; nothing was "
                        "changed. To stop its writes nevertheless, add --force",
                        name, needed, needed == 1 ? "" : "s", n);
}

static enum ctl_exit check_commits_go_on(const struct command *x)
{
        const json_t *node;
        const char *name;
        json_t *needed;
        size_t i;

        json_array_foreach(value_at(x->change.state, "nodes"), i, node)
                if (bool_at(node, "up"))
                        json_object_foreach(value_at(node, "trial.needs_standbys"), name, needed)
                                CTL_TRY(check_standbys(x->c, name, json_integer_value(needed)));
        return CTL_YES;
}

/* --- Carrying them out */

/* A node skips the options of a block that it lacks, and a later "failoverctl add" would give it the defaults. */
static enum ctl_exit need_services(const struct command *x)
{
        char service[CONF_NAME_SIZE], names[SETUP_NAMES_SIZE];
        const char *name;
        json_t *value;

        json_object_foreach(x->edits, name, value) {
                if (strncmp(name, "service.", strlen("service.")) != 0)
                        continue;
                words_print(service, sizeof(service), "%s", name + strlen("service."));
                /* A service's name may have dots, and so may the rest. */
                for (char *dot; (dot = strrchr(service, '.'));) {
                        *dot = '\0';
                        if (setup_name_lacking(x->c, service, names))
                                return ctl_fail(
                                        x->c, CTL_REFUSED,
                                        "the line of \"failoverctl add %s\" has yet to be run on %s, which would miss this change (--force goes on anyway)",
                                        service, names);
                }
        }
        return CTL_YES;
}

static bool skips_any(const struct command *x, const json_t *node)
{
        const char *name;
        json_t *value;

        json_object_foreach(x->edits, name, value)
                if (!change_value_on(node, name))
                        return true;
        return false;
}

static void print_nodes(const struct command *x)
{
        const json_t *node;
        size_t i;

        json_array_foreach(value_at(x->change.state, "nodes"), i, node)
                printf("%s: %s\n", text_at(node, "node"),
                       !bool_at(node, "up") ? "is down, and gets the change when it is back"
                       : bool_at(node, "restart_due")
                               ? "restarts its engine when all members are up"
                       : skips_any(x, node) ? "has skipped the options of blocks that it lacks"
                                            : "applied");
}

static void drop_draft(struct command *x)
{
        if (x->draft[0])
                (void)unlink(x->draft); /* only we can read it */
        x->draft[0] = '\0';
}

static void print_end(const struct command *x, bool has_changed, const char *text)
{
        json_auto_t *o = json_pack("{s:b, s:O, s:I, s:O}", "changed", has_changed, "edits",
                                   x->edits, "version", (json_int_t)x->change.version, "nodes",
                                   value_at(x->change.state, "nodes"));

        if (x->c->options.json)
                ctl_print_json(o);
        else
                puts(text);
}

static enum ctl_exit store(struct command *x)
{
        enum ctl_exit exit_status = change_try(&x->change, x->edits, x->undoes);

        if (!x->c->options.json)
                options_print_difference(x->change.state, x->edits);
        CTL_TRY(exit_status);
        if (!x->c->options.force)
                CTL_TRY(check_commits_go_on(x));
        if (!is_confirmed(x))
                return CTL_REFUSED;
        return x->c->options.dry_run ? CTL_YES : change_commit(&x->change);
}

/* Nobody who changes something else is to be asked for a switchover. */
static bool touches_ttl(const struct command *x)
{
        json_t *edits = x->undoes ? value_at(x->change.state, "last.edits") : x->edits, *value;
        const char *name;

        json_object_foreach(edits, name, value)
                if (strcmp(strrchr(name, '.'), ".ttl") == 0 || strcmp(name, "cluster.profile") == 0)
                        return true;
        return false;
}

/* Without a change, it still follows an earlier command that was interrupted. */
static enum ctl_exit carry_out(struct command *x)
{
        bool is_needed = change_is_needed(&x->change, x->edits);
        const char *nothing = x->undoes ? "The last change is undone already."
                                        : "There is nothing to change.";

        if (!x->c->options.force)
                CTL_TRY(need_services(x));
        if (is_needed)
                CTL_TRY(store(x));
        drop_draft(x);
        if (x->c->options.dry_run) {
                print_end(x, false,
                          is_needed ? "The change has passed the check. Nothing was changed."
                                    : nothing);
                return CTL_YES;
        }
        ctl_on_interrupt("the change is stored, and the nodes apply it by themselves");
        (void)fflush(stdout);
        CTL_TRY(change_follow(&x->change));
        if (is_needed && !x->c->options.json)
                print_nodes(x);
        if (touches_ttl(x))
                CTL_TRY(leases_follow(x->c));
        print_end(x, is_needed,
                  !is_needed  ? nothing
                  : x->undoes ? "The change is undone."
                              : "Done. To take it back: failoverctl config undo");
        return CTL_YES;
}

static enum ctl_exit show(const struct command *x)
{
        json_auto_t *o = json_pack("{s:I, s:O, s:O}", "version", (json_int_t)x->change.version,
                                   "options", x->options, "nodes",
                                   value_at(x->change.state, "nodes"));
        const json_t *node;
        size_t i;

        if (x->c->options.json) {
                ctl_print_json(o);
                return CTL_YES;
        }
        json_array_foreach(value_at(o, "nodes"), i, node)
                if (!bool_at(node, "up") || !has_value(node, "blocks"))
                        printf("# %s is left out: %s\n", text_at(node, "node"),
                               bool_at(node, "up") ? "its files have an error" : "it is down");
        options_print(x->change.state, x->c->options.all, stdout);
        return CTL_YES;
}

/* clang-format off */
static const struct verb {
        const char *name, *arguments;
        enum ctl_exit (*make)(struct command *x);
} verbs[] = {
        { "show",  NULL,            NULL },
        { "set",   "NAME=VALUE...", make_by_arguments },
        { "unset", "NAME...",       make_by_arguments },
        { "edit",  NULL,            make_by_editor },
        { "undo",  NULL,            make_by_undoing },
};
/* clang-format on */

static const struct verb *find_verb(const char *word)
{
        for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]); i++)
                if (strcmp(word, verbs[i].name) == 0)
                        return &verbs[i];
        return NULL;
}

bool cluster_config_has_verb(const char *word)
{
        return find_verb(word) != NULL;
}

static enum ctl_exit run(struct command *x, const struct verb *verb)
{
        if (!verb->arguments != (x->c->options.n_arguments == 1))
                return ctl_fail(x->c, CTL_USAGE, "config %s takes %s", verb->name,
                                verb->arguments ? verb->arguments : "no arguments");
        CTL_TRY(change_survey(&x->change));
        x->options = options_in(x->change.state);
        if (!verb->make)
                return show(x);
        CTL_TRY(verb->make(x));
        return carry_out(x);
}

enum ctl_exit cluster_config_command(struct ctl *c)
{
        struct command x = { .c = c, .change.c = c, .edits = json_object() };
        enum ctl_exit exit_status = run(&x, find_verb(c->options.arguments[0]));

        if (x.draft[0])
                fprintf(stderr, "failoverctl: your text is in %s\n", x.draft);
        change_done(&x.change);
        json_decref(x.options);
        json_decref(x.edits);
        return exit_status;
}
