/* Before the way back: whether Patroni could manage the database as it is now, and what it must be told. */
#include <fnmatch.h>

#include "daemon/failoverctl/patroni/internal.h"

/* Patroni sets these itself. */
#define OWN_PARAMETERS                                                                             \
        "@(listen_addresses|port|cluster_name|hba_file|ident_file|data_directory|failoverd.*|synchronous_standby_names|primary_*)"
#define RECOVERY_PARAMETERS "@(restore_command|archive_cleanup_command|recovery_end_command)"

/* --- What has changed */

/* What the administrator has changed since the handover, and Patroni would write over. */
static json_t *find_changes(struct handover *h)
{
        json_auto_t *now = server_read_settings(h);
        const json_t *before = h->baseline;
        json_t *changes = now ? json_pack("{s:{}, s:{}}", "parameters", "recovery_conf") : NULL,
               *value;
        const char *name;

        json_object_foreach(value_at(now, "parameters"), name, value) {
                /* The agent renames its own limit on slots while there are others than failoverd's. */
                const char *renamed = host_print(h->host, "failoverd.%s", name);

                if (json_equal(value, json_object_get(value_at(before, "parameters"), name)) ||
                    json_equal(value, json_object_get(value_at(before, "parameters"), renamed)))
                        continue;
                if (fnmatch(RECOVERY_PARAMETERS, name, FNM_EXTMATCH) == 0)
                        json_object_set(value_at(changes, "recovery_conf"), name, value);
                else if (fnmatch("@(" OWN_PARAMETERS "|recovery_*)", name, FNM_EXTMATCH) != 0)
                        json_object_set(value_at(changes, "parameters"), name, value);
        }
        if (json_object_size(value_at(changes, "recovery_conf")) == 0)
                json_object_del(changes, "recovery_conf");
        if (now && handover_setting(h, "postgresql.pg_hba") &&
            !json_equal(value_at(now, "pg_hba"), value_at(before, "pg_hba")))
                json_object_set(changes, "pg_hba", value_at(now, "pg_hba"));
        return changes;
}

static void note_change(struct handover *h, const char *name, bool is_local)
{
        if (is_local)
                RISK(h, name, "it has changed, but the old value in %s would win; copy it there",
                     h->process.file);
        else
                note_add(h, (struct note){ NOTE_CHANGED, name, NULL },
                         "the master's value goes into Patroni's settings");
}

static void judge_changes(struct handover *h)
{
        const json_t *local = value_at(h->local, "postgresql");
        const char *name;
        json_t *value;

        h->changes = host_keep(h->host, find_changes(h));
        if (!h->changes)
                REFUSE(h, "PostgreSQL", "%s", h->host->error);
        json_object_foreach(value_at(h->config, "slots"), name, value)
                if (translation_is_logical_slot(h, value))
                        note_add(
                                h, (struct note){ NOTE_CHANGED, name, NULL },
                                "this logical slot moves to ignore_slots; put it back into slots when Patroni may restart the standbys to copy it");
        json_object_foreach(value_at(h->changes, "parameters"), name, value) {
                const json_t *own = json_object_get(value_at(local, "parameters"), name);

                note_change(h, name, own && !is_at(value, "", handover_text(h, own)));
        }
        json_object_foreach(value_at(h->changes, "recovery_conf"), name, value)
                note_change(h, name,
                            has_value(local, "recovery_conf") &&
                                    !json_equal(value,
                                                value_at(value_at(local, "recovery_conf"), name)));
        if (has_value(h->changes, "pg_hba") && has_value(local, "pg_hba"))
                RISK(h, "pg_hba",
                     "it has changed, but the old rules in %s would win; copy the new ones there",
                     h->process.file);
}

/* --- Patroni's accounts */

/* Runs psql with Patroni's account @kind, and returns whether it has worked. */
static bool logs_in(struct handover *h, const char *kind, const char *host)
{
        /* clang-format off */
        static const char *const names[][2] = {
                { "username", "PGUSER" },   { "password", "PGPASSWORD" }, { "sslmode", "PGSSLMODE" },
                { "sslcert", "PGSSLCERT" }, { "sslkey", "PGSSLKEY" },     { "sslrootcert", "PGSSLROOTCERT" },
        };
        /* clang-format on */
        const json_t *account = value_at(value_at(h->local, "postgresql.authentication"), kind);
        bool replicates = streq(kind, "replication");
        json_auto_t *variables = json_pack("[s]", "PGCONNECT_TIMEOUT=10");

        if (!account) /* as Patroni's oldest versions had it */
                account = value_at(value_at(h->local, "postgresql"), kind);
        for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
                if (has_value(account, names[i][0]))
                        json_array_append_new(
                                variables,
                                json_sprintf("%s=%s", names[i][1],
                                             handover_text(h, value_at(account, names[i][0]))));
        return rest_run_as_patroni(
                       h, variables,
                       ARGV(host_print(h->host, "%s/psql", h->server.db.bin_dir), "-XAtw", "-h",
                            host, "-p", host_print(h->host, "%d", (int)h->server.db.port), "-d",
                            replicates ? "dbname=postgres replication=true" : "postgres"),
                       replicates ? "\\set ON_ERROR_STOP\nIDENTIFY_SYSTEM" : "") != NULL;
}

/* Where Patroni finds its own server. */
static const char *local_host(struct handover *h)
{
        const char *listen = handover_text(h, handover_setting(h, "postgresql.listen"));

        if (document_is_on(handover_setting(h, "postgresql.use_unix_socket")))
                return h->server.db.socket;
        if (fnmatch("*@(\\*|0.0.0.0|localhost|::)*", listen, FNM_EXTMATCH) == 0)
                return "localhost";
        if (strstr(listen, "127.0.0.1"))
                return "127.0.0.1";
        return host_print(h->host, "%.*s", (int)strcspn(listen, ",:"), listen);
}

static void note_login(struct handover *h, enum note_kind kind, const char *account,
                       const char *node)
{
        note_add(
                h,
                (struct note){ kind, host_print(h->host, "postgresql.authentication.%s", account),
                               h->process.file },
                "Patroni could not log in on %s; bring its role, its password or its line in pg_hba.conf back: %s",
                node, h->host->error);
}

static void judge_accounts(struct handover *h)
{
        bool rewinds = document_is_on(handover_setting(h, "postgresql.use_pg_rewind")) &&
                       has_value(h->local, "postgresql.authentication.rewind.username");

        if (!logs_in(h, "superuser", local_host(h)))
                note_login(h, NOTE_REFUSED, "superuser", h->name);
        for (const struct patroni_member *m = h->members; m; m = m->next) {
                if (streq(m->name, h->name))
                        continue;
                /* A standby is needed as a source only after the next failover. */
                if (!logs_in(h, "replication", m->host))
                        note_login(h, streq(m->name, h->primary) ? NOTE_REFUSED : NOTE_RISK,
                                   "replication", m->name);
                if (rewinds && !logs_in(h, "rewind", m->host))
                        note_login(h, NOTE_RISK, "rewind", m->name);
        }
}

/* --- The database, which a major upgrade replaces */

static void judge_places(struct handover *h)
{
        const struct database *db = &h->server.db;
        const char *bin_dir = handover_text(h, handover_setting(h, "postgresql.bin_dir"));
        const char *program = host_print(h->host, "%s%spostgres", bin_dir, bin_dir[0] ? "/" : "");
        const char *said = rest_run_as_patroni(h, NULL, ARGV(program, "--version"), "");
        const char *file = db->config_file[0] ? db->config_file
                                              : database_path(h->host, db, "postgresql.conf");

        if (!said || strtol(said + strcspn(said, "0123456789"), NULL, 10) != db->version)
                REFUSE(h, "postgresql.bin_dir",
                       "Patroni would not find PostgreSQL %d there; set it to %s in %s",
                       (int)db->version, db->bin_dir, h->process.file);
        if (!survey_is_same_file(file, h->server.file))
                REFUSE(h, "postgresql.config_dir",
                       "Patroni would write %s, but the server reads %s; correct that in %s", file,
                       h->server.file, h->process.file);
}

/* Only the heading of "patronictl list" has it, and may cut it short. Patroni 3.0 leaves it out. */
static void judge_identity(struct handover *h)
{
        static const char *const list[] = { "list", "--extended", NULL };
        const char *text = rest_patronictl(h, list, NULL), *known = text ? strchr(text, '(') : NULL;
        size_t n = known ? strspn(++known, "0123456789") : 0;
        const char *former = text_at(h->state, "database_system_identifier");

        if (!known && former[0] && !streq(former, h->server.db.system_id))
                RISK(h, "Patroni",
                     "it has known the database %s, but this is %s, as after a major upgrade; first delete the key \"initialize\" of this cluster in its store",
                     former, h->server.db.system_id);
        if (n > 0 && strncmp(known, h->server.db.system_id, n) != 0)
                REFUSE(h, "Patroni",
                       "its store knows the database %.*s, but this is %s, as after a major upgrade; delete the key \"initialize\" of this cluster there",
                       (int)n, known, h->server.db.system_id);
}

/* failoverd's slots go only when the standbys use Patroni's. */
static void judge_slots(struct handover *h)
{
        const json_t *use_slots = value_at(h->config, "postgresql.use_slots");

        if (streq(h->name, h->primary) && (!use_slots || document_is_on(use_slots)))
                server_judge_room(h, server_member_slots(h));
}

void fitness_judge(struct handover *h)
{
        const char *const units[] = { h->process.unit, h->mover.process.unit };
        json_t *config;

        for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++)
                if (units[i][0] && !unit_is_loaded(units[i]))
                        REFUSE(h, units[i], "it is missing or masked; install it again");
        config = host_keep(h->host, agreement_read_store(h));
        if (!config) {
                REFUSE(h, "Patroni", "%s", h->host->error);
                return;
        }
        h->config = config;
        if (!server_survey(h))
                return;
        judge_places(h);
        judge_identity(h);
        judge_accounts(h);
        judge_slots(h);
        judge_changes(h);
}
