/* What becomes of each setting of Patroni. terms.c and configuration.c write those that are translated. */
#include <fnmatch.h>

#include "daemon/failoverctl/patroni/internal.h"

struct rule {
        const char *
                pattern; /* of the keys that lead to the setting; the first rule that fits counts */
        enum note_kind kind;
        const char *text; /* NULL: it is translated, and means the same */
        bool (*applies)(struct handover *h, const json_t *value); /* NULL: always */
};

/* As Python sees it, but for "false" in quotes. */
static bool is_set(struct handover *h, const json_t *value)
{
        const char *text = handover_text(h, value);

        return json_object_size(value) > 0 || json_array_size(value) > 0 ||
               (text[0] &&
                fnmatch("@(false|off|no|none|0)", text, FNM_EXTMATCH | FNM_CASEFOLD) != 0);
}

static bool is_unset(struct handover *h, const json_t *value)
{
        return !is_set(h, value);
}

static bool names_upstream(struct handover *h, const json_t *value)
{
        (void)h;
        return has_value(value, "host") || has_value(value, "port") ||
               has_value(value, "restore_command");
}

static bool registers_service(struct handover *h, const json_t *value)
{
        return is_set(h, value_at(value, "register_service"));
}

bool translation_is_logical_slot(struct handover *h, const json_t *value)
{
        (void)h;
        return has_value(value, "plugin") || is_at(value, "type", "logical");
}

static bool is_small(struct handover *h, const json_t *value)
{
        (void)h;
        return document_number(value, INT64_MAX) < (int64_t)1024 * 1024;
}

static bool is_kept_store(struct handover *h, const json_t *value)
{
        (void)value;
        return h->terms.etcd_prefix[0];
}

static bool is_true(struct handover *h, const json_t *value)
{
        (void)h;
        return document_is_on(value);
}

static bool is_strict_with_several(struct handover *h, const json_t *value)
{
        return streq(h->terms.replication, "strict") && document_number(value, 1) > 1;
}

static bool lacks_ca(struct handover *h, const json_t *value)
{
        (void)value;
        return rest_verifies_clients(h) && !has_text(h->local, "restapi.cafile");
}

static bool verifies_clients(struct handover *h, const json_t *value)
{
        (void)value;
        return rest_verifies_clients(h);
}

static bool is_default(struct handover *h, const json_t *value)
{
        (void)h;
        return is_at(value, "", "default");
}

/* The section of a method of create_replica_methods, which has any name. */
static bool is_clone_method(struct handover *h, const json_t *value)
{
        (void)h;
        return has_value(value, "command");
}

#define SAME 0, NULL
#define PG "postgresql."
#define AUTH PG "authentication."

/* clang-format off */
static const struct rule rules[] = {
        /* What failoverd cannot do. */
        { "citus",                   NOTE_REFUSED, "failoverd does not manage Citus", is_set },
        { "kubernetes",              NOTE_REFUSED, "failoverd does not run in Kubernetes", NULL },
        { "standby_cluster",         NOTE_REFUSED, "a standby cluster is not taken over in place; set it up with bootstrap --standby --adopt", names_upstream },
        { "restapi.keyfile_password", NOTE_REFUSED, "failoverd needs a key without a passphrase", is_set },
        { PG "bin_name.*",           NOTE_REFUSED, "failoverd needs PostgreSQL's programs under their usual names", NULL },
        { "consul",                  NOTE_RISK, "with register_service, Consul's service would no longer name the primary", registers_service },
        { "tags.replicatefrom",      NOTE_RISK, "failoverd has no cascading replication: this node will stream from the master", is_set },
        { "tags.nostream",           NOTE_RISK, "this node will stream from the master", is_set },
        { "slots.*",                 NOTE_RISK, "this logical slot keeps its reader, but will not follow a failover, unless it is a failover slot of PostgreSQL 17 or later", translation_is_logical_slot },
        { PG "callbacks.*",          NOTE_RISK, "it will no longer run; if it moves an address, add a vip block afterwards, and otherwise see the draft of a handler in the configuration", is_set },
        { PG "before_stop",          NOTE_RISK, "it will no longer run; add a before_demote hook afterwards", is_set },
        { PG "pre_promote",          NOTE_RISK, "it will no longer run; add a before_promote hook or a fence block afterwards", is_set },
        { "synchronous_node_count",  NOTE_RISK, "with synchronous_mode_strict, Patroni makes do with one standby if the others are gone, but replication = strict never waits for fewer than sync_standbys; so that becomes 1, and commits wait for one standby only", is_strict_with_several },
        { "pause",                   NOTE_RISK, "automatic failover is off now, and would be on afterwards; resume Patroni first", is_true },
        { "restapi.verify_client",   NOTE_REFUSED, "failoverd needs restapi.cafile to verify clients", lacks_ca },
        { "restapi.ciphers",         NOTE_RISK, "failoverd chooses the ciphers itself, from TLS 1.2 on", is_set },
        { "watchdog.driver",         SAME, is_default },
        { "watchdog.driver",         NOTE_RISK, "failoverd uses only the watchdog devices of Linux", NULL },

        /* Identity and places. */
        { "@(name|scope|namespace|pause|" AGREEMENT ")", SAME, NULL },
        { "restapi.connect_address", SAME, NULL },
        { "restapi.listen",          NOTE_CHANGED, "failoverd answers the health checks, /patroni, /cluster and /metrics there, but takes no commands, and has no /config or /history", NULL },
        { PG "@(name|scope|listen|connect_address|data_dir|bin_dir|config_dir|custom_conf|use_unix_socket)", SAME, NULL },
        { "etcd?(3)",                NOTE_CHANGED, "failoverd keeps its log there, below a prefix of its own; etcd must compact its history", is_kept_store },
        { "@(etcd|etcd3|consul|zookeeper|exhibitor|raft)", NOTE_DROPPED, "failoverd has its own store; keep this one for as long as you may want to go back", NULL },
        { "bootstrap.dcs",           NOTE_DROPPED, "it counted only at the first start; the running cluster's settings are used", NULL },
        { "bootstrap",               SAME, is_unset },
        { "bootstrap.*",             NOTE_DROPPED, "the database exists already", NULL },

        /* Failover. */
        { "ttl",                     NOTE_CHANGED, "a lease lasts 10 s with profile = cloud, so a failover comes sooner", NULL },
        { "@(loop_wait|retry_timeout)", NOTE_DROPPED, "the profile sets these times", NULL },
        { "@(primary|master)_start_timeout", NOTE_CHANGED, "after a crash, a standby takes over at once if that loses nothing; see on_crash and recovery_timeout", NULL },
        { "@(primary|master)_stop_timeout", NOTE_DROPPED, "see demote_soft", NULL },
        { "failsafe_mode",           SAME, is_kept_store },
        { "failsafe_mode",           NOTE_CHANGED, "the master needs a majority of failoverd's members, but no other store", is_set },
        { "@(failsafe_mode|citus|standby_cluster)", SAME, NULL },
        { "maximum_lag_on_failover", NOTE_CHANGED, "with a max_loss below 1 MiB, failoverd makes no test commits, and so never says \"All is well\"", is_small },
        { "@(maximum_lag_on_failover|synchronous_mode|synchronous_mode_strict|synchronous_node_count)", SAME, NULL },
        { "maximum_lag_on_syncnode", NOTE_DROPPED, "failoverd replaces a synchronous standby that stalls", NULL },
        { "check_timeline",          NOTE_DROPPED, "failoverd always compares timelines", NULL },
        { "max_timelines_history",   NOTE_DROPPED, "failoverd keeps its own history", NULL },
        { "watchdog.@(mode|device)", SAME, NULL }, /* see note_watchdog() */
        { "watchdog.safety_margin",  NOTE_DROPPED, "failoverd fits the watchdog's timeout into its lease", NULL },

        /* Tags. All others are copied. */
        { "tags.failover_priority",  NOTE_CHANGED, "priority only breaks ties between standbys with the same data", is_set },
        { "tags.sync_priority",      NOTE_DROPPED, "priority also chooses the synchronous standby", is_set },
        { "tags.clonefrom",          NOTE_DROPPED, "clones come from the master, or from clone_command", is_set },
        { "tags.*",                  SAME, configuration_can_copy_tag },
        { "tags.*",                  NOTE_DROPPED, "a tag must be a plain word or number", NULL },

        /* Slots. */
        { "slots.*",                 NOTE_CHANGED, "this slot follows the master as any physical slot does, but is not made again if you drop it", NULL },
        { "@(ignore_slots|member_slots_ttl)", NOTE_DROPPED, "failoverd drops and limits only its own slots", NULL },
        { PG "use_slots",            SAME, is_set },
        { PG "use_slots",            NOTE_CHANGED, "failoverd always uses slots", NULL },

        /* PostgreSQL. */
        { PG "parameters.synchronous_standby_names", NOTE_CHANGED, "it stays only with replication = async, and failoverd then promises nothing", is_set },
        { PG "parameters.wal_keep_segments", NOTE_CHANGED, "it stays as the wal_keep_size that Patroni has made of it", NULL },
        { PG "parameters",           SAME, is_unset },
        { PG "parameters.*",         SAME, NULL },
        { PG "@(pg_hba|pg_ident|pg_hosts)",   NOTE_CHANGED, "the rules stay in each node's file, which is yours to edit from now on", is_set },
        { PG "recovery_conf.restore_command", NOTE_CHANGED, "it goes into each node's postgresql.conf; a standby that cannot stream runs it every 100 ms unless you set wal_retrieve_retry_interval there, and a former master only once it has rejoined", is_set },
        { PG "recovery_conf.restore_command", SAME, NULL },
        { PG "recovery_conf.recovery_target*", NOTE_DROPPED, "a standby always follows the master", NULL },
        { PG "recovery_conf.*",      NOTE_CHANGED, "it stays in postgresql.conf on the nodes that are standbys now", NULL },
        { PG "use_pg_rewind",        SAME, is_set },
        { PG "use_pg_rewind",        NOTE_CHANGED, "a former master that has diverged is cloned, and its old data are kept", NULL },
        { PG "remove_data_directory_*", NOTE_DROPPED, "failoverd clones if it cannot rewind, and keeps the old data; see rejoin", NULL },
        { PG "create_replica_method?(s)", NOTE_CHANGED, "clones use pg_basebackup; to restore a backup instead, set clone_command", is_set },
        { PG "basebackup",           NOTE_CHANGED, "only max-rate is kept, as clone_max_rate", NULL },
        { PG "+([!.])",              NOTE_DROPPED, "to clone by this method, set clone_command", is_clone_method },
        { AUTH "replication",        NOTE_CHANGED, "standbys use the new role failoverd, with a random password and the same sslmode; this role stays", NULL },
        { AUTH "superuser",          NOTE_CHANGED, "failoverd logs in through the socket, without a password", NULL },
        { AUTH "rewind",             NOTE_DROPPED, "the role failoverd rewinds too; this role stays", NULL },
        { AUTH "replication.@(username|password|sslmode|sslrootcert)", SAME, NULL },
        { AUTH "replication.@(ssl*|gssencmode|channel_binding)", NOTE_RISK, "the role failoverd logs in with its password, and without this option", is_set },
        { PG "@(pgpass|pg_ctl_timeout|use_unix_socket_repl|proxy_address|database)", NOTE_DROPPED, "failoverd does not need it", NULL },

        /* The API. */
        { "restapi.certfile",        NOTE_CHANGED, "it is copied, with its key; put a renewed one where patroni_api names it", is_set },
        { "restapi.keyfile",         SAME, NULL },
        { "restapi.@(verify_client|cafile)", SAME, verifies_clients },
        { "restapi.@(authentication|auth|allowlist*|verify_client|cafile|cacert)", NOTE_DROPPED, "it guarded only commands, and this port takes none any more; those go to port 4001, and need a login", NULL },
        { "restapi.http?(s)_extra_headers", NOTE_DROPPED, "the answers have no such headers", is_set },
        { "?(restapi.)@(thread_*_size|request_queue_size|handshake_timeout|request_timeout|server_tokens)", NOTE_DROPPED, "failoverd has its own limits and headers", NULL },
        { "ctl",                     NOTE_DROPPED, "there is no patronictl any more", NULL },
        { "log?(level|format|datefmt)", NOTE_DROPPED, "failoverd writes to the journal", NULL },
};
/* clang-format on */

/* Patroni takes these only from its store. */
#define ONLY_DYNAMIC                                                                               \
        "@(ttl|loop_wait|retry_timeout|synchronous_*|maximum_lag_*|failsafe_mode|standby_cluster|slots|pause|*_@(start|stop)_timeout)"
#define SECTIONS                                                                                   \
        "@(postgresql?(.authentication?(.replication)|.callbacks|.parameters|.recovery_conf|.bin_name)|restapi|tags|slots|watchdog|bootstrap)"

static const struct rule *find_rule(struct handover *h, const char *path, const json_t *value)
{
        for (const struct rule *r = rules; r < rules + sizeof(rules) / sizeof(rules[0]); r++)
                if (fnmatch(r->pattern, path, FNM_EXTMATCH) == 0 &&
                    (!r->applies || r->applies(h, value)))
                        return r;
        return NULL;
}

/* A rule that has the name, but does not apply to the value, knows the setting all the same. */
static bool is_known(const char *path)
{
        for (const struct rule *r = rules; r < rules + sizeof(rules) / sizeof(rules[0]); r++)
                if (r->applies != is_clone_method && fnmatch(r->pattern, path, FNM_EXTMATCH) == 0)
                        return true;
        return false;
}

/* A value from the store has no line, unless a dry run takes it from bootstrap.dcs. */
static const char *place_of(struct handover *h, const char *path)
{
        const char *key = value_at(h->local, path) ? path
                          : h->state               ? ""
                                                   : host_print(h->host, "bootstrap.dcs.%s", path);

        return text_at(json_object_get(h->places, key), "");
}

static void note_tree(struct handover *h, const char *above, json_t *tree)
{
        const char *key;
        json_t *value;

        json_object_foreach(tree, key, value) {
                const char *path = host_print(h->host, "%s%s", above, key);
                const struct rule *rule = find_rule(h, path, value);
                bool is_section = fnmatch(SECTIONS, path, FNM_EXTMATCH) == 0;

                if (rule && rule->text)
                        note_add(h, (struct note){ rule->kind, path, place_of(h, path) }, "%s",
                                 rule->text);
                else if (!rule && !is_section && !is_known(path) && !json_is_null(value))
                        note_add(h, (struct note){ NOTE_RISK, path, place_of(h, path) },
                                 "failoverd does not know this setting, and would drop it");
                if (is_section)
                        note_tree(h, host_print(h->host, "%s.", path), value);
        }
}

/* It is on by default, so it is worth a note even without a setting. */
static void note_watchdog(struct handover *h)
{
        const char *device = configuration_watchdog(h);
        const json_t *mode = handover_setting(h, "watchdog.mode");
        const struct note note = { NOTE_CHANGED, "watchdog.mode", place_of(h, "watchdog.mode") };

        if (device)
                note_add(
                        h, note,
                        "failoverd takes %s over, and a master that stalls for 5 s is reset; see timeout in the watchdog block",
                        device);
        else if (is_set(h, mode))
                note_add(h, note, "there is no device now, so failoverd will not use one later");
}

void translation_note(struct handover *h)
{
        json_auto_t *effective = json_deep_copy(h->config);
        json_t *local = h->local, *value;
        const char *key;
        void *next;

        json_object_foreach_safe(local, next, key, value)
        {
                if (fnmatch(ONLY_DYNAMIC, key, FNM_EXTMATCH) != 0)
                        continue;
                note_add(h, (struct note){ NOTE_DROPPED, key, place_of(h, key) },
                         "Patroni ignores it in this place, too");
                json_object_del(local, key);
        }
        document_patch(effective, local);
        note_tree(h, "", effective);
        note_watchdog(h);
        if (has_value(effective, "postgresql.parameters"))
                note_add(
                        h, (struct note){ NOTE_CHANGED, "postgresql.parameters", NULL },
                        "they stay in each node's postgresql.conf; to change them on all nodes, see \"failoverctl settings\"");
}
