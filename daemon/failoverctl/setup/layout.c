/* The plan of a cluster, and the configuration that follows from it on each machine. */
#include <string.h>

#include "daemon/failoverctl/setup/internal.h"

/* These go into the configuration, or into pg_hba.conf, as they are. */
static bool is_plain(const char *text)
{
        return text[strspn(
                       text,
                       "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.:/_-")] ==
               '\0';
}

bool setup_plan_is_valid(const json_t *plan, const char *node)
{
        const json_t *members = value_at(plan, "members"), *m;
        size_t i;

        json_array_foreach(members, i, m)
                if (!name_is_valid(text_at(m, "name")) || !is_plain(text_at(m, "address")))
                        return false;
        return name_is_valid(text_at(plan, "cluster")) && name_is_valid(text_at(plan, "service")) &&
               find_by(members, "name", node) && find_by(members, "name", text_at(plan, "first")) &&
               is_plain(text_at(plan, "vip")) && is_plain(text_at(plan, "clients")) &&
               is_plain(text_at(plan, "sslmode"));
}

size_t setup_count_candidates(const json_t *plan)
{
        const json_t *m;
        size_t i, n = 0;

        json_array_foreach(value_at(plan, "members"), i, m)
                n += !bool_at(m, "witness");
        return n;
}

bool setup_wants_strict(const json_t *plan)
{
        return has_value(plan, "database") && setup_count_candidates(plan) >= 3;
}

static void put_cluster(const struct setup *s, struct setup_text *t)
{
        const json_t *m;
        size_t i;

        setup_text_line(
                t, "# Once the cluster runs, \"failoverctl member\" changes who belongs to it.");
        setup_text_line(t, "cluster \"%s\" {", text_at(s->plan, "cluster"));
        json_array_foreach(value_at(s->plan, "members"), i, m)
                setup_text_line(t, "member \"%s\" { address = \"%s\"%s }", text_at(m, "name"),
                                text_at(m, "address"),
                                bool_at(m, "witness") ? "  role = witness" : "");
        setup_text_line(t, "}");
}

static void put_database(const struct setup *s, enum setup_stage stage, struct setup_text *t)
{
        const json_t *db = setup_database(s) ? setup_database(s) : value_at(s->plan, "database");
        const struct setup_kind *kind = s->kind;

        setup_text_line(t, "%s {", kind->name);
        setup_text_option(t, "data_dir", text_at(db, "data_dir"));
        kind->describe(db, t);
        if (stage != SETUP_TRIAL) {
                setup_text_line(
                        t, "# How a standby logs in to the master, and how it knows that server.");
                setup_text_option(t, "passfile", setup_path(s->c, kind->passfile).s);
                setup_text_line(t, "sslmode = %s", text_at(s->plan, "sslmode"));
        }
        /* PostgreSQL would verify against that file even with "require". */
        if (stage != SETUP_TRIAL && !is_at(s->plan, "sslmode", "require"))
                setup_text_option(
                        t, "sslrootcert",
                        setup_tls_path(kind, text_at(s->plan, "service"), SETUP_AUTHORITIES).s);
        setup_text_line(t, "}");
}

static void put_replication(const struct setup *s, struct setup_text *t)
{
        if (!setup_wants_strict(s->plan)) {
                setup_text_line(t, "# Commits wait for the standby, as long as there is one.");
                setup_text_line(t, "replication = sync");
                return;
        }
        setup_text_line(t, "# Commits always wait for a standby.");
        setup_text_line(t, "%s", setup_is_first(s) ? SETUP_NOT_STRICT_YET : "replication = strict");
}

char *setup_configuration(const struct setup *s, enum setup_stage stage)
{
        _cleanup_(setup_text_done) struct setup_text t = { 0 };

        setup_text_line(
                &t,
                "# Written by \"failoverctl setup\". It is yours now: after a change, run \"failoverctl reload\".");
        setup_text_line(&t, "# failoverd.conf.sample explains all options.\n");
        setup_text_line(&t, "# This machine's name among the members.");
        setup_text_line(&t, "node \"%s\" { }\n", text_at(s->own, "node"));
        setup_text_line(
                &t,
                "# Members and clients use certificates from the cluster's own CA. Gossip makes its own key.");
        setup_text_line(&t, "tls { }\n");
        put_cluster(s, &t);
        setup_text_line(&t, "\nservice \"%s\" {", text_at(s->plan, "service"));
        if (s->kind) {
                put_replication(s, &t);
                put_database(s, stage, &t);
        }
        if (has_text(s->plan, "vip")) {
                setup_text_line(&t, "# The address that moves with the master.");
                setup_text_line(&t, "vip { address = \"%s\" }", text_at(s->plan, "vip"));
        }
        setup_text_line(&t, "}");
        return setup_print("%s", setup_text_get(&t));
}
