/* The plan of a cluster, and the configuration that follows from it on each machine. */
#include "daemon/failoverctl/setup/internal.h"
#include "election/base/words.h"

struct conf_path setup_path(const struct ctl *c, const char *name)
{
        const char *config = c->options.config, *slash = strrchr(config, '/');
        struct conf_path path;

        words_print(path.s, sizeof(path.s), "%.*s%s", slash ? (int)(slash + 1 - config) : 0, config,
                    name);
        return path;
}

/* These go into the configuration, or into pg_hba.conf, as they are. */
static bool is_plain(const char *text)
{
        return text[strspn(
                       text,
                       "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.:/_-")] ==
               '\0';
}

bool setup_plan_is_valid(const struct setup_plan *plan, const char *node)
{
        for (const struct config_member *m = plan->members; m; m = m->next)
                if (!name_is_valid(m->name) || !is_plain(m->address))
                        return false;
        return name_is_valid(plan->cluster) && name_is_valid(plan->service) &&
               config_find_member(plan->members, node) &&
               config_find_member(plan->members, plan->first) && is_plain(plan->vip) &&
               is_plain(plan->clients) && is_plain(plan->sslmode);
}

bool setup_has_address(const struct setup_plan *plan, const char *address)
{
        for (const struct config_member *m = plan->members; m; m = m->next)
                if (streq(m->address, address))
                        return true;
        return false;
}

size_t setup_count_members(const struct setup_plan *plan)
{
        const struct config_member *m;
        size_t n;

        LL_COUNT(plan->members, m, n);
        return n;
}

size_t setup_count_candidates(const struct setup_plan *plan)
{
        size_t n = 0;

        for (const struct config_member *m = plan->members; m; m = m->next)
                n += !m->witness;
        return n;
}

struct config_member *setup_members_of(struct host *h, const json_t *status)
{
        struct config_member *list = NULL;
        const json_t *listed;
        size_t i;

        json_array_foreach(value_at(status, "members"), i, listed) {
                struct config_member *m = host_alloc(h, sizeof(*m));

                *m = (struct config_member){ .name = host_text(h, text_at(listed, "name")),
                                             .address = host_text(h, text_at(listed, "address")),
                                             .witness = !is_at(listed, "role", "member") };
                LL_APPEND(list, m);
        }
        return list;
}

bool setup_wants_strict(const struct setup_plan *plan)
{
        return plan->database && setup_count_candidates(plan) >= 3;
}

static void put_cluster(const struct setup *s, struct setup_text *t)
{
        setup_text_line(
                t, "# Once the cluster runs, \"failoverctl member\" changes who belongs to it.");
        setup_text_line(t, "cluster \"%s\" {", s->plan.cluster);
        config_put_members(t, s->plan.members);
        setup_text_line(t, "}");
}

/* Each service has its own password. */
const char *setup_passfile(const struct setup *s)
{
        return host_print(s->host, "%s%s%s", setup_path(s->c, s->kind->passfile).s,
                          s->added ? "." : "", s->added ? s->added : "");
}

static void put_database(const struct setup *s, enum setup_stage stage, struct setup_text *t)
{
        const struct database *db = s->own.database ? s->own.database : s->plan.database;
        const struct setup_kind *kind = s->kind;
        bool has_secrets = stage != SETUP_TRIAL && setup_certifies(s);

        setup_text_line(t, "%s {", kind->name);
        setup_text_option(t, "data_dir", db->data_dir);
        kind->describe(s->host, db, t);
        if (has_secrets) {
                setup_text_line(
                        t, "# How a standby logs in to the master, and how it knows that server.");
                setup_text_option(t, "passfile", setup_passfile(s));
                setup_text_line(t, "sslmode = %s", s->plan.sslmode);
        }
        /* PostgreSQL would verify against that file even with "require". */
        if (has_secrets && !streq(s->plan.sslmode, "require"))
                setup_text_option(t, "sslrootcert",
                                  setup_tls_path(kind, s->plan.service, SETUP_AUTHORITIES).s);
        setup_text_line(t, "}");
}

static void put_replication(const struct setup *s, struct setup_text *t)
{
        if (!setup_wants_strict(&s->plan)) {
                setup_text_line(t, "# Commits wait for the standby, as long as there is one.");
                setup_text_line(t, "replication = sync");
                return;
        }
        setup_text_line(t, "# Commits always wait for a standby.");
        setup_text_line(t, "%s", setup_is_first(s) ? SETUP_NOT_STRICT_YET : "replication = strict");
}

static void put_node(const struct setup *s, struct setup_text *t)
{
        setup_text_line(t, "# failoverd.conf.sample explains all options.\n");
        setup_text_line(t, "# This machine's name among the members.");
        setup_text_line(t, "node \"%s\" { }\n", s->own.node);
        setup_text_line(
                t,
                "# Members and clients use certificates from the cluster's own CA. Gossip makes its own key.");
        setup_text_line(t, "tls { }\n");
        put_cluster(s, t);
}

struct config_file setup_configuration(const struct setup *s, enum setup_stage stage)
{
        _cleanup_(setup_text_done) struct setup_text t = { 0 };
        const char *path = s->added ? host_print(s->host, "%s/%s.conf",
                                                 setup_path(s->c, "conf.d").s, s->added)
                                    : s->c->options.config;

        setup_text_line(
                &t,
                "# Written by \"failoverctl %s\". It is yours now: after a change, run \"failoverctl reload\".",
                setup_command(s));
        if (!s->added)
                put_node(s, &t);
        setup_text_line(&t, "\nservice \"%s\" {", s->plan.service);
        /* This text is then only for the agent's tests, and may have just two members. */
        if (s->is_newcomer)
                setup_text_line(&t, "mode = manual");
        if (s->kind) {
                put_replication(s, &t);
                put_database(s, stage, &t);
        }
        if (s->plan.vip[0]) {
                setup_text_line(&t, "# The address that moves with the master.");
                setup_text_line(&t, "vip { address = \"%s\" }", s->plan.vip);
        }
        setup_text_line(&t, "}");
        return (struct config_file){ NULL, path, host_print(s->host, "%s", setup_text_get(&t)), "",
                                     0644 };
}

enum ctl_exit setup_try(const struct setup *s, struct ctl *c, enum setup_stage stage)
{
        const struct config_file file = setup_configuration(s, stage);

        return config_try_file(c, &file);
}
