/* config: the files as the daemon reads them, also when no daemon runs. */
#include <errno.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "conf/upgraded.h"
#include "daemon/executor/agent/agent-program.h"
#include "daemon/executor/member-list.h"
#include "daemon/failoverctl/config/config.h"
#include "daemon/failoverctl/machine/machine.h"
#include "election/base/memory.h"
#include "election/base/words.h"

static json_t *complaint_json(const struct conf_complaint *c)
{
        return json_pack("{s:s, s:i, s:s}", "file", c->file, "line", (int)c->line, "text", c->text);
}

static void print_complaint(const struct ctl *c, const struct conf_complaint *complaint,
                            const char *kind, enum ctl_color color)
{
        if (complaint->line)
                fprintf(stderr, "%s:%u: ", complaint->file, complaint->line);
        else
                fprintf(stderr, "%s: ", complaint->file);
        ctl_print_colored(c, stderr, color, "%s", kind);
        fprintf(stderr, ": %s\n", complaint->text);
}

static json_t *machine_json(const struct machine *m)
{
        static const char *const verdicts[] = {
                [MACHINE_GOOD] = "good",
                [MACHINE_WRONG] = "wrong",
                [MACHINE_UNKNOWN] = "unknown",
        };
        json_t *list = json_array();

        for (size_t i = 0; i < m->n; i++)
                (void)json_array_append_new(
                        list, json_pack("{s:s, s:s}", "verdict", verdicts[m->list[i].verdict], "text", m->list[i].text));
        return list;
}

static void print_machine(const struct ctl *c, const struct machine *m)
{
        static const struct {
                const char *word;
                enum ctl_color color;
        } verdicts[] = {
                [MACHINE_GOOD] = { "ok", CTL_GREEN },
                [MACHINE_WRONG] = { "!", CTL_RED },
                [MACHINE_UNKNOWN] = { "?", CTL_YELLOW },
        };

        if (m->n > 0)
                puts("This machine:");
        for (size_t i = 0; i < m->n; i++) {
                ctl_print_colored(c, stdout, verdicts[m->list[i].verdict].color, "  %-2s",
                                  verdicts[m->list[i].verdict].word);
                printf("  %s\n", m->list[i].text);
        }
}

/* What failoverd runs with here, or last ran with since the boot; NULL if that is not known. */
static struct conf *read_in_effect(const struct conf *conf)
{
        struct conf_complaint ignored;
        struct conf *last;
        char path[PATH_MAX];

        (void)snprintf(path, sizeof(path), "%s/failoverd.conf", conf->node.run_dir); /* fits */
        return conf_read(path, &last, &ignored) < 0 ? NULL : last;
}

/* What a reload of @conf would report; NULL if that is not known. */
static json_t *changes_json(const struct conf *conf)
{
        _cleanup_(conf_freep) struct conf *last = read_in_effect(conf);
        _cleanup_(conf_changes_done) struct conf_changes changes = { 0 };
        struct conf_place places[MEMBERS_MAX];
        struct installation in_force;
        json_t *list;

        for (size_t i = 0; last && i < last->n_services; i++)
                if (conf_find_installation(last, last->services[i], &in_force))
                        conf_take_installation(last->services[i], conf, &in_force);
        if (!last || conf_compare(last, conf, &changes) < 0)
                return NULL;
        conf_compare_members(conf, places, member_list_read(conf, places), &changes);
        list = json_array();
        for (size_t i = 0; i < changes.n; i++) {
                const struct conf_change *c = &changes.list[i];

                (void)json_array_append_new(
                        list, json_pack("{s:o?, s:s, s:b}", "text", json_string(c->text), "needs", c->needs,
                                        "drops_service", c->drops_service));
        }
        return list;
}

/* @conf is NULL if the files do not load. @error is NULL if the check has passed. */
static void print_result_json(const struct conf *conf, const struct conf_complaint *error, const struct machine *m)
{
        json_t *warnings = json_array();
        json_t *o;

        for (size_t i = 0; conf && i < conf->n_warnings; i++)
                (void)json_array_append_new(warnings, complaint_json(&conf->warnings[i]));
        o = json_pack("{s:b, s:o, s:o, s:o, s:o?}", "ok", !error, "error",
                      error ? complaint_json(error) : json_null(), "warnings", warnings, "machine", machine_json(m),
                      "changes", m->conf ? changes_json(m->conf) : NULL);
        ctl_print_json(o);
        json_decref(o);
}

static void print_result(const struct ctl *c, const char *path, const struct conf *conf,
                         const struct conf_complaint *error)
{
        for (size_t i = 0; conf && i < conf->n_warnings; i++)
                print_complaint(c, &conf->warnings[i], "warning", CTL_YELLOW);
        if (error)
                print_complaint(c, error, "error", CTL_RED);
        else
                printf("%s is valid: node %s of cluster %s, %zu member%s, %zu service%s\n", path,
                       conf->node.name, conf->cluster.name, conf->cluster.n_members,
                       conf->cluster.n_members == 1 ? "" : "s", conf->n_services,
                       conf->n_services == 1 ? "" : "s");
}

/* What the files say of members, and does not count because the cluster says otherwise. */
static void warn_of_moved_members(struct conf *conf, const char *path)
{
        struct conf_place places[MEMBERS_MAX];
        struct conf_changes changes = { 0 };

        conf_compare_members(conf, places, member_list_read(conf, places), &changes);
        conf->warnings = must_resize(conf->warnings, conf->n_warnings + changes.n + 1,
                                     sizeof(*conf->warnings));
        for (size_t i = 0; i < changes.n; i++) {
                struct conf_complaint *w = &conf->warnings[conf->n_warnings++];

                *w = (struct conf_complaint){ .line = 0 };
                (void)snprintf(w->file, sizeof(w->file), "%s", path); /* may be cut */
                (void)snprintf(w->text, sizeof(w->text), "%s. The cluster's value applies. Correct the files or, if "
                                                         "they are right, run: %s",
                               changes.list[i].text, changes.list[i].advice); /* fits */
        }
        conf_changes_done(&changes);
}

bool ctl_is_renamed(const struct conf *conf, struct conf_complaint *ret)
{
        _cleanup_(conf_freep) struct conf *last = NULL;
        char path[PATH_MAX];

        (void)snprintf(path, sizeof(path), "%s/raft/meta", conf->node.data_dir); /* fits */
        if (access(path, F_OK) < 0)
                return false;
        last = read_in_effect(conf);
        if (!last || !conf_is_renamed(last, conf))
                return false;
        *ret = (struct conf_complaint){ .line = 0 };
        if (member_is_mistaken(last, ret)) {
                words_print(ret->text, sizeof(ret->text),
                            "failoverd has run here as \"%s\", with a file that was meant for that machine; stop it, "
                            "move %s/raft away, and start it again",
                            last->node.name, conf->node.data_dir);
                return true;
        }
        (void)snprintf(ret->text, sizeof(ret->text),
                       "the data directory belongs to node \"%s\" of cluster \"%s\", and neither can be renamed; "
                       "change the name back",
                       last->node.name, last->cluster.name); /* fits */
        return true;
}

/* Why failoverd would not work on this machine, although the files load. */
static bool is_unfit(const struct machine *m, const char *path, struct conf_complaint *ret)
{
        if (m->is_tls_unusable)
                (void)snprintf(ret->text, sizeof(ret->text),
                               "the TLS files are unusable; correct them before failoverd starts or restarts");
        else if (!member_is_mistaken(m->conf, ret) && !ctl_is_renamed(m->conf, ret))
                return false;
        (void)snprintf(ret->file, sizeof(ret->file), "%s", path); /* may be cut */
        return true;
}

static void look_for_rivals(struct ctl *c, struct conf *conf, struct machine *m)
{
        c->conf = conf;
        ctl_use_members(c);
        for (size_t i = 0; i < conf->n_services; i++)
                machine_look_for_rivals(m, c, conf->services[i]);
        c->conf = NULL;
}

/* @here: the file is this machine's, and not one that is only looked at. */
static enum ctl_exit check(struct ctl *c, const char *path, bool here)
{
        struct conf_complaint error = { 0 };
        struct machine machine = { 0 };
        struct conf *conf = NULL;
        const struct conf_candidate candidate = { .file = path, .place = c->options.as };
        int r = candidate.place ? conf_load_with(c->options.config, &candidate, &conf, &error)
                                : conf_load(path, &conf, &error);

        if (r == 0 && (here || candidate.place)) {
                (void)snprintf(error.file, sizeof(error.file), "%s", path); /* may be cut */
                r = member_names_resolve(conf, NAMES_FOR_CLIENT, NULL, &error);
        }
        if (r == 0)
                warn_of_moved_members(conf, path);
        if (r == 0 && (here || candidate.place)) {
                conf_recall_stage(conf);
                machine.conf = conf;
                machine_look(&machine);
                look_for_rivals(c, conf, &machine);
                r = is_unfit(&machine, path, &error) ? -EINVAL : 0;
        }
        if (c->options.json) {
                print_result_json(conf, r < 0 ? &error : NULL, &machine);
        } else {
                print_result(c, path, conf, r < 0 ? &error : NULL);
                print_machine(c, &machine);
        }
        machine_done(&machine);
        conf_free(conf);
        return r < 0 ? CTL_NO : CTL_YES;
}

static void fill_in_libexec_dir(struct conf_node *node)
{
        char directory[CONF_VALUE_MAX];

        if (agent_program_directory(node, directory) < 0)
                return; /* empty means the same */
        free(node->libexec_dir);
        node->libexec_dir = must_copy(directory, strlen(directory));
}

static enum ctl_exit dump(struct ctl *c, const char *path)
{
        struct conf_complaint error = { 0 };
        struct conf *conf = NULL;
        int r = conf_load(path, &conf, &error);

        if (r < 0) {
                print_complaint(c, &error, "error", CTL_RED);
                return CTL_NO;
        }
        fill_in_libexec_dir(&conf->node);
        r = conf_dump(conf, stdout);
        conf_free(conf);
        if (r < 0 || fflush(stdout) != 0) {
                fputs("failoverctl: cannot write\n", stderr);
                return CTL_UNKNOWN;
        }
        return CTL_YES;
}

enum ctl_exit ctl_config(struct ctl *c)
{
        const char *what = c->options.arguments[0];
        const char *path = c->options.n_arguments > 1 ? c->options.arguments[1] : c->options.config;

        if (c->options.as && (strcmp(what, "check") != 0 || c->options.n_arguments == 1))
                return ctl_fail(c, CTL_USAGE, "--as is for \"config check FILE\"");
        if (cluster_config_has_verb(what))
                return cluster_config_command(c);
        if (c->options.n_arguments > 2)
                return ctl_fail(c, CTL_USAGE, "config %s takes one file at most", what);
        if (strcmp(what, "check") == 0)
                return check(c, path, c->options.n_arguments == 1);
        if (strcmp(what, "dump") == 0)
                return dump(c, path);
        fprintf(stderr, "failoverctl: use config show, set, unset, edit, undo, check or dump, not \"%s\"\n", what);
        return CTL_USAGE;
}
