/* failoverctl settings: shows the settings that a service's databases share, and makes a new version of them. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "daemon/failoverctl/services/services.h"
#include "election/base/memory.h"
#include "system/files.h"
#include "system/program.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_."
#define REVISION_LINE "# revision "

struct edit {
        struct ctl *ctl;
        const struct settings_form *form;
        const json_t *current; /* or NULL */
        json_t *wanted;
        int64_t replaces; /* the revision that it was made from */
        char draft[32]; /* the editor's file, which outlives a failure; or empty */
};

/* Returns its exit status, or -1. */
static int run(const char *const *argv)
{
        int status;

        (void)fflush(stdout); /* it writes there, too */
        status = program_call((char *const *)(uintptr_t)argv, NULL);
        return status >= 0 && WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

/* Making the new version. */

/* A text that "failoverctl settings" has printed replaces only the revision that it names. */
static enum ctl_exit take_file(struct edit *e, const char *path)
{
        _cleanup_(freep) char *text = NULL;
        int r = file_read_plain(path, &text);
        unsigned line;

        if (r < 0) {
                fprintf(stderr, "failoverctl: cannot read %s: %s\n", path, file_strerror(r));
                return CTL_USAGE;
        }
        if (strncmp(text, REVISION_LINE, strlen(REVISION_LINE)) == 0)
                e->replaces = strtoll(text + strlen(REVISION_LINE), NULL, 10);
        e->wanted = settings_text_parse(e->form, text, &line);
        if (e->wanted)
                return CTL_YES;
        if (line == 0)
                fprintf(stderr, "failoverctl: %s is not UTF-8\n", path);
        else
                fprintf(stderr, "failoverctl: %s:%u: expected %s\n", path, line, e->form->headings);
        return CTL_USAGE;
}

static enum ctl_exit make_by_file(struct edit *e)
{
        return take_file(e, e->ctl->options.arguments[2]);
}

static enum ctl_exit make_by_editor(struct edit *e)
{
        _cleanup_(freep) char *text = settings_text_print(e->form, e->current);
        int fd;

        if (!e->ctl->options.yes && !isatty(STDIN_FILENO)) {
                fputs("failoverctl: edit needs a terminal; in a script, use set, unset or load\n",
                      stderr);
                return CTL_USAGE;
        }
        (void)snprintf(e->draft, sizeof(e->draft), "/tmp/failoverd-XXXXXX.conf");
        fd = mkstemps(e->draft, (int)strlen(".conf"));
        if (fd < 0 || dprintf(fd, REVISION_LINE "%" PRId64 "\n%s", e->replaces, text) < 0 ||
            close(fd) < 0) {
                fprintf(stderr, "failoverctl: cannot write %s: %s\n", e->draft, strerror(errno));
                e->draft[0] = '\0';
                return CTL_NO;
        }
        return ctl_run_editor(e->draft) ? take_file(e, e->draft) : CTL_NO;
}

static enum ctl_exit make_by_arguments(struct edit *e)
{
        const struct ctl_options *o = &e->ctl->options;
        const char *before = text_at(e->current, e->form->sections[0]);
        _cleanup_(freep) char *conf = must_copy(before, strlen(before));
        bool is_set = strcmp(o->arguments[1], "set") == 0;

        for (size_t i = 2; i < o->n_arguments; i++) {
                const char *word = o->arguments[i];
                size_t n = strspn(word,
                                  e->form->is_option_file ? NAME_CHARACTERS "-" : NAME_CHARACTERS);
                _cleanup_(freep) char *name = must_copy(word, n);
                char *next;

                if (n == 0 || word[n] != (is_set ? '=' : '\0')) {
                        fprintf(stderr, "failoverctl: %s takes %s, not \"%s\"\n", o->arguments[1],
                                is_set ? "NAME=VALUE" : "the name of a setting", word);
                        return CTL_USAGE;
                }
                for (char *dash = name; (dash = strchr(dash, '-'));)
                        *dash = '_';
                next = settings_text_set(e->form, conf, name, is_set ? word + n + 1 : NULL);
                free(conf);
                conf = next;
        }
        e->wanted = json_pack("{s:s}", e->form->sections[0], conf);
        for (const char *const *other = e->form->sections + 1; e->wanted && *other; other++)
                (void)json_object_set_new(
                        e->wanted, *other,
                        json_string(text_at(e->current, *other))); /* or the member refuses it */
        if (!e->wanted)
                fputs("failoverctl: a value is not UTF-8\n", stderr);
        return e->wanted ? CTL_YES : CTL_USAGE;
}

/* clang-format off */
static const struct verb {
        const char *name;
        size_t arguments_min, arguments_max; /* behind it */
        enum ctl_exit (*make)(struct edit *e);
        bool applies;
} verbs[] = {
        { "edit",  0, 0,                 make_by_editor,    true },
        { "set",   1, CTL_ARGUMENTS_MAX, make_by_arguments, true },
        { "unset", 1, CTL_ARGUMENTS_MAX, make_by_arguments, true },
        { "load",  1, 1,                 make_by_file,      true },
        { "check", 1, 1,                 make_by_file,      false },
};
/* clang-format on */

/* Showing it. */

/* Returns a descriptor that children inherit under the name @ret_path, or -1. */
static int file_in_memory(const char *text, char ret_path[static 32])
{
        int fd = memfd_create("settings", 0);

        (void)snprintf(ret_path, 32, "/proc/self/fd/%d", fd);
        if (fd >= 0)
                (void)dprintf(fd, "%s", text); /* or diff shows too much */
        return fd;
}

static void print_difference(const char *before, const char *after)
{
        char paths[2][32];
        const int fds[] = { file_in_memory(before, paths[0]), file_in_memory(after, paths[1]) };
        const char *const argv[] = { "diff",   "-u", "--label=current", "--label=new", paths[0],
                                     paths[1], NULL };

        if (run(argv) != 1)
                printf("The new settings are:\n%s", after);
        for (size_t i = 0; i < 2; i++)
                if (fds[i] >= 0)
                        (void)close(fds[i]); /* only in memory */
}

static bool is_confirmed(const struct edit *e)
{
        char line[16];

        if (e->draft[0] == '\0' || e->ctl->options.yes)
                return true;
        printf("Apply these changes? [y/N] ");
        (void)fflush(stdout); /* the question has no newline */
        return fgets(line, sizeof(line), stdin) && (line[0] == 'y' || line[0] == 'Y');
}

static enum ctl_exit show(const struct ctl *c, const json_t *settings)
{
        const json_t *current = json_object_get(settings, "current");
        _cleanup_(freep) char *text = settings_text_print(settings_text_form(settings), current);

        if (!c->options.json)
                printf(REVISION_LINE "%" PRId64 "\n", integer_at(current, "revision"));
        (void)settings_tell_nodes(c, settings); /* showing has succeeded in any case */
        if (!c->options.json)
                fputs(text, stdout);
        return CTL_YES;
}

/* Changing it. */

static void drop_draft(struct edit *e)
{
        if (e->draft[0] != '\0')
                (void)unlink(e->draft); /* only we can read it */
        e->draft[0] = '\0';
}

static enum ctl_exit change(struct edit *e, const struct verb *verb)
{
        _cleanup_(freep) char *before = settings_text_print(e->form, e->current);
        _cleanup_(freep) char *after = settings_text_print(e->form, e->wanted);
        struct settings_change x = { .revision = integer_at(e->current, "revision"),
                                     .draft = e->draft };
        struct ctl *c = e->ctl;

        x.applies = verb->applies && !c->options.dry_run;
        c->options.dry_run = false; /* the check stores a proposal */
        /* Only a new revision undoes a SET GLOBAL, which the node may not have noticed yet. */
        if (strcmp(before, after) == 0 && x.applies && e->form->is_option_file &&
            strcmp(verb->name, "set") == 0) {
                if (!c->options.json)
                        puts("The settings stay the same, and are applied again.");
                x.wanted = e->wanted;
                return settings_carry_out(c, x);
        }
        if (strcmp(before, after) == 0) {
                drop_draft(e);
                if (!c->options.json)
                        puts("There is nothing to change.");
                return x.applies ? settings_carry_out(c, x) : CTL_YES;
        }
        if (!c->options.json)
                print_difference(before, after);
        if (e->replaces != x.revision) {
                fprintf(stderr,
                        "failoverctl: the file was made from revision %" PRId64
                        ", but the settings have changed "
                        "since; if the difference is what you want, remove its first line\n",
                        e->replaces);
                return CTL_REFUSED;
        }
        if (x.applies && !is_confirmed(e))
                return CTL_NO;
        x.wanted = e->wanted;
        return settings_carry_out(c, x);
}

static const struct verb *find_verb(const struct ctl_options *o)
{
        size_t n = o->n_arguments - 2;

        for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]); i++)
                if (strcmp(o->arguments[1], verbs[i].name) == 0 && n >= verbs[i].arguments_min &&
                    n <= verbs[i].arguments_max)
                        return &verbs[i];
        return NULL;
}

enum ctl_exit ctl_settings(struct ctl *c)
{
        const struct verb *verb = c->options.n_arguments > 1 ? find_verb(&c->options) : NULL;
        json_auto_t *settings = NULL;
        struct edit e = { .ctl = c };
        enum ctl_exit exit_status;

        if (c->options.n_arguments > 1 && !verb) {
                fputs("usage: failoverctl settings [SERVICE] [edit | set NAME=VALUE... | unset NAME... | "
                      "load FILE | check FILE]\n",
                      stderr);
                return CTL_USAGE;
        }
        exit_status = settings_ask(c, &settings);
        if (exit_status != CTL_YES || !verb)
                return exit_status == CTL_YES ? show(c, settings) : exit_status;
        e.form = settings_text_form(settings);
        e.current = json_object_get(settings, "current");
        e.replaces = integer_at(e.current, "revision");
        exit_status = verb->make(&e);
        if (exit_status == CTL_YES)
                exit_status = change(&e, verb);
        if (e.draft[0] != '\0')
                fprintf(stderr,
                        "failoverctl: your text is in %s; apply it with: failoverctl settings %s load %s\n",
                        e.draft, c->options.arguments[0], e.draft);
        json_decref(e.wanted);
        return exit_status;
}
