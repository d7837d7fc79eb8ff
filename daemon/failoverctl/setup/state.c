/* The answers of a set-up, from its first change on; and taking it back. */
#include <errno.h>

#include "daemon/failoverctl/setup/internal.h"
#include "election/base/words.h"
#include "system/files.h"

/* clang-format off */
const struct field setup_member_fields[] = {
        FIELD(struct config_member, name),    FIELD(struct config_member, address),
        FIELD(struct config_member, witness), FIELD(struct config_member, is_first), { 0 },
};

const struct field setup_plan_fields[] = {
        FIELD(struct setup_plan, cluster), FIELD(struct setup_plan, service), FIELD(struct setup_plan, first),
        FIELD(struct setup_plan, vip),     FIELD(struct setup_plan, clients), FIELD(struct setup_plan, sslmode),
        FIELD(struct setup_plan, authorities),
        FIELD_OF(struct setup_plan, members, FIELD_LIST, setup_member_fields),
        FIELD_OF(struct setup_plan, database, FIELD_OBJECT, database_fields), { 0 },
};

const struct field setup_own_fields[] = {
        FIELD(struct setup_own, node),        FIELD(struct setup_own, token),       FIELD(struct setup_own, failure),
        FIELD(struct setup_own, restarts),    FIELD(struct setup_own, moves_data),  FIELD(struct setup_own, keeps_data),
        FIELD(struct setup_own, has_invited), FIELD(struct setup_own, is_released), FIELD(struct setup_own, is_bound),
        FIELD(struct setup_own, is_open),     FIELD(struct setup_own, is_finished),
        FIELD_OF(struct setup_own, database, FIELD_OBJECT, database_fields), { 0 },
};
/* clang-format on */

static void parse(struct setup *s, const json_t *saved)
{
        fields_read(s->host, setup_plan_fields, json_object_get(saved, "plan"), &s->plan);
        fields_read(s->host, setup_own_fields, json_object_get(saved, "own"), &s->own);
}

struct setup setup_empty(struct host *h)
{
        struct setup s = { .c = h->c, .host = h, .missing = "" };

        parse(&s, NULL);
        return s;
}

const char *setup_state_path(const struct setup *s)
{
        const char *name = s->added ? host_print(s->host, "add.%s.state", s->added) : SETUP_STATE;

        return host_print(s->host, "%s", setup_path(s->c, name).s);
}

bool setup_load(struct setup *s)
{
        json_auto_t *saved = json_load_file(setup_state_path(s), 0, NULL);
        struct setup loaded = *s;

        parse(&loaded, saved);
        if (!setup_plan_is_valid(&loaded.plan, loaded.own.node))
                return false;
        *s = loaded;
        return true;
}

enum ctl_exit setup_save(const struct setup *s)
{
        return host_write_json(s->c, setup_state_path(s),
                               json_pack("{s:o, s:o}", "plan",
                                         fields_write(setup_plan_fields, &s->plan), "own",
                                         fields_write(setup_own_fields, &s->own)));
}

enum ctl_exit setup_mark(struct setup *s, bool *mark)
{
        *mark = true;
        return setup_save(s);
}

bool setup_has_quorum(struct run *r)
{
        (void)run_fetch(r); /* a member may run no service */
        return has_value(r->status, "raft.leader") && bool_at(r->status, "raft.current");
}

enum ctl_exit setup_order(struct setup *s, const char *const *words)
{
        const char *argv[CTL_ARGUMENTS_MAX] = { "failoverctl", words[0], s->plan.service };
        enum ctl_exit exit_status;

        for (size_t i = 1; words[i]; i++)
                argv[i + 2] = words[i];
        exit_status = host_run_self(s->host, argv);
        if (exit_status != CTL_YES)
                s->own.failure = s->host->error;
        return exit_status;
}

void setup_remove_database_files(const struct setup *s)
{
        const struct setup_kind *kind = s->kind;

        /* What stays does no harm. */
        (void)file_remove(setup_passfile(s));
        for (enum setup_tls_file f = SETUP_CERTIFICATE; f <= SETUP_AUTHORITIES; f++)
                (void)file_remove(setup_tls_path(kind, s->plan.service, f).s);
}

/* A witness knows only from its member whether the others rely on it. */
static bool has_come_too_far(struct setup *s)
{
        const json_t *service = ctl_service_in(ctl_fetch_status_here(s->c), s->plan.service);

        return !setup_load(s) || s->own.is_bound ||
               (service ? integer_at(service, "epoch") > 0 : s->own.is_finished);
}

/* The background may go on until its unit has stopped. */
static enum ctl_exit stop_background(struct setup *s)
{
        if (has_come_too_far(s) || (unit_is_loaded(SETUP_UNIT) && !unit_stop(SETUP_UNIT)) ||
            has_come_too_far(s))
                return ctl_fail(
                        s->c, CTL_REFUSED,
                        "the set-up has come too far to be discarded; repeat it to finish it, and see \"failoverctl help remove\"");
        return CTL_YES;
}

static int remove_cluster(const struct conf *conf, void *host,
                          char problem[static TLS_PROBLEM_SIZE])
{
        static const char *const names[] = { "raft", "tls", "gossip", CONF_GOSSIP_KEYS_FILE };

        for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
                const char *path = host_print(host, "%s/%s", conf->node.data_dir, names[i]);

                if (dir_remove(path) < 0) {
                        words_print(problem, TLS_PROBLEM_SIZE, "cannot remove %s", path);
                        return -EIO;
                }
        }
        return 0;
}

enum ctl_exit setup_forget_cluster(struct host *h)
{
        if (unit_is_active(DAEMON_UNIT) && !unit_stop(DAEMON_UNIT))
                return ctl_fail(h->c, CTL_NO, "failoverd does not stop");
        return setup_as_engine(h->c, remove_cluster, h);
}

/* The configuration is kept under another name, because the operator may have edited it. */
enum ctl_exit setup_discard(struct setup *s)
{
        const char *config = setup_configuration(s, SETUP_REAL).path;
        const char *aside = host_print(s->host, "%s.%s", config, s->added ? "old" : "discarded");
        const char *record = host_print(s->host, "%s.procedure", s->c->options.config);

        if (s->c->options.dry_run)
                return ctl_fail(s->c, CTL_USAGE, "--discard has no dry run");
        CTL_TRY(stop_background(s));
        if (!s->added) {
                CTL_TRY(setup_forget_cluster(s->host));
                /* What stays does no harm. */
                (void)file_remove(setup_path(s->c, SETUP_MONITORING_TOKEN).s);
                (void)file_remove(setup_path(s->c, SETUP_TOKENS).s);
        }
        if (s->own.database)
                setup_remove_database_files(s);
        if ((file_exists(config) && rename(config, aside) < 0) || file_remove(record) < 0 ||
            file_remove(setup_state_path(s)) < 0)
                return ctl_fail(s->c, CTL_NO, "cannot remove the files beside %s", config);
        if (s->c->options.json)
                puts("{\"ok\":true}");
        else if (s->added)
                puts("The service is discarded here; now run \"systemctl restart failoverd\". Then do the same on each node that has it.");
        else
                puts("The set-up of this machine is discarded. Do the same on each machine that has joined.");
        return CTL_YES;
}
