/* The answers of a set-up, from its first change on; and taking it back. */
#include <errno.h>
#include <string.h>

#include "daemon/failoverctl/machine/manager.h"
#include "daemon/failoverctl/setup/internal.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/files.h"

bool setup_load(struct setup *s)
{
        json_auto_t *saved = json_load_file(setup_path(s->c, SETUP_STATE).s, 0, NULL);

        if (!setup_plan_is_valid(value_at(saved, "plan"), text_at(saved, "own.node")))
                return false;
        return json_object_update(s->plan, value_at(saved, "plan")) == 0 &&
               json_object_update(s->own, value_at(saved, "own")) == 0;
}

enum ctl_exit setup_save(const struct setup *s)
{
        json_auto_t *both = json_pack("{s:O, s:O}", "plan", s->plan, "own", s->own);
        _cleanup_(freep) char *text = json_dumps(both, JSON_INDENT(2));

        if (!text)
                memory_end(0);
        return setup_write_file(
                s->c, &(struct setup_file){ setup_path(s->c, SETUP_STATE).s, text, NULL, 0600 });
}

enum ctl_exit setup_mark(struct setup *s, const char *mark)
{
        setup_set_bool(s->own, mark, true);
        return setup_save(s);
}

static void remove_database_files(const struct setup *s)
{
        const struct setup_kind *kind = s->kind;

        /* What stays does no harm. */
        (void)file_remove(setup_path(s->c, kind->passfile).s);
        for (enum setup_tls_file f = SETUP_CERTIFICATE; f <= SETUP_AUTHORITIES; f++)
                (void)file_remove(setup_tls_path(kind, text_at(s->plan, "service"), f).s);
}

/* A witness knows only from its member whether the others rely on it. */
static bool has_come_too_far(struct setup *s)
{
        const json_t *service = ctl_service_in(ctl_fetch_status_here(s->c),
                                               text_at(s->plan, "service"));

        return !setup_load(s) || bool_at(s->own, "is_bound") ||
               (service ? integer_at(service, "epoch") > 0 : bool_at(s->own, "is_finished"));
}

/* The background may go on until its unit has stopped. */
static enum ctl_exit stop_units(struct setup *s)
{
        if (has_come_too_far(s) || (manager_is_loaded(SETUP_UNIT) && !manager_stop(SETUP_UNIT)) ||
            has_come_too_far(s))
                return ctl_fail(
                        s->c, CTL_REFUSED,
                        "the set-up has come too far to be discarded; repeat it to finish it, and see \"failoverctl help remove\"");
        if (manager_is_active(SETUP_DAEMON_UNIT) && !manager_stop(SETUP_DAEMON_UNIT))
                return ctl_fail(s->c, CTL_NO, "failoverd does not stop");
        return CTL_YES;
}

static int remove_cluster(const struct conf *conf, void *userdata,
                          char problem[static TLS_PROBLEM_SIZE])
{
        static const char *const names[] = { "raft", "tls", "gossip", CONF_GOSSIP_KEYS_FILE };

        (void)userdata;
        for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
                _cleanup_(freep) char *path = setup_print("%s/%s", conf->node.data_dir, names[i]);

                if (dir_remove(path) < 0) {
                        words_print(problem, TLS_PROBLEM_SIZE, "cannot remove %s", path);
                        return -EIO;
                }
        }
        return 0;
}

/* The configuration is kept under another name, because the operator may have edited it. */
enum ctl_exit setup_discard(struct setup *s)
{
        const char *config = s->c->options.config;
        _cleanup_(freep) char *aside = setup_print("%s.discarded", config);
        _cleanup_(freep) char *record = setup_print("%s.procedure", config);

        if (s->c->options.dry_run)
                return ctl_fail(s->c, CTL_USAGE, "--discard has no dry run");
        SETUP_TRY(stop_units(s));
        SETUP_TRY(setup_as_engine(s->c, remove_cluster, NULL));
        if (setup_database(s))
                remove_database_files(s);
        if ((file_exists(config) && rename(config, aside) < 0) || file_remove(record) < 0 ||
            file_remove(setup_path(s->c, SETUP_MONITORING_TOKEN).s) < 0 ||
            file_remove(setup_path(s->c, SETUP_TOKENS).s) < 0 ||
            file_remove(setup_path(s->c, SETUP_STATE).s) < 0)
                return ctl_fail(s->c, CTL_NO, "cannot remove the files beside %s", config);
        if (s->c->options.json)
                puts("{\"ok\":true}");
        else
                puts("The set-up of this machine is discarded. Do the same on each machine that has joined.");
        return CTL_YES;
}
