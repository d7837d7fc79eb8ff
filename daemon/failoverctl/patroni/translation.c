/* What becomes of each setting of Patroni. terms.c and configuration.c write those that are translated. */
#include <fnmatch.h>

#include "daemon/failoverctl/patroni/internal.h"
#include "system/files.h"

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

static bool is_required(struct handover *h, const json_t *value)
{
        (void)h;
        return is_at(value, "", "required");
}

static bool moves_address(struct handover *h, const json_t *value)
{
        const char *command = handover_text(h, value);
        _cleanup_(freep) char *script = NULL;

        if (file_read(host_print(h->host, "%.*s", (int)strcspn(command, " "), command), &script) <
            0)
                return fnmatch("*@(vip|patroni_aws)*", command, FNM_EXTMATCH) == 0;
        return fnmatch("*@(ip a?(ddr|ddress) @(add|del)|ifconfig|arping|associate-address)*",
                       script, FNM_EXTMATCH) == 0;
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
        { PG "callbacks.*",          NOTE_RISK, "it seems to move an address, and will no longer run; add a vip block or a handler afterwards", moves_address },
        { PG "pre_promote",          NOTE_RISK, "it will no longer run; add a before_promote hook or a fence block afterwards", is_set },

        /* Identity and places. */
        { "@(name|scope|namespace|pause)", SAME, NULL },
        { "restapi.@(listen|connect_address)", SAME, NULL },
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
        { "watchdog.mode",           SAME, is_unset },
        { "watchdog.mode",           SAME, is_required },
        { "watchdog.mode",           NOTE_CHANGED, "the watchdog is used only if its device exists now", NULL },
        { "watchdog.device",         SAME, NULL },
        { "watchdog.*",              NOTE_DROPPED, "failoverd fits the watchdog's timeout into its lease", NULL },

        /* Tags. All others are copied. */
        { "tags.failover_priority",  NOTE_CHANGED, "priority only breaks ties between standbys with the same data", is_set },
        { "tags.sync_priority",      NOTE_DROPPED, "priority also chooses the synchronous standby", is_set },
        { "tags.clonefrom",          NOTE_DROPPED, "clones come from the master, or from clone_command", is_set },
        { "tags.*",                  SAME, NULL },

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
        { PG "@(pg_hba|pg_ident)",   NOTE_CHANGED, "the rules stay in each node's file, which is yours to edit from now on", is_set },
        { PG "recovery_conf.restore_command", SAME, NULL },
        { PG "recovery_conf.recovery_target*", NOTE_DROPPED, "a standby always follows the master", NULL },
        { PG "recovery_conf.*",      NOTE_CHANGED, "it stays in postgresql.conf on the nodes that are standbys now", NULL },
        { PG "use_pg_rewind",        SAME, is_set },
        { PG "use_pg_rewind",        NOTE_CHANGED, "a former master that has diverged is cloned, and its old data are kept", NULL },
        { PG "remove_data_directory_*", NOTE_DROPPED, "failoverd clones if it cannot rewind, and keeps the old data; see rejoin", NULL },
        { PG "create_replica_method?(s)", NOTE_CHANGED, "clones use pg_basebackup; to restore a backup instead, set clone_command", is_set },
        { PG "basebackup",           NOTE_CHANGED, "only max-rate is kept, as clone_max_rate", NULL },
        { PG "callbacks.*",          NOTE_DROPPED, "the configuration has a draft of a handler, as a comment", NULL },
        { PG "before_stop",          NOTE_DROPPED, "use a before_demote hook", NULL },
        { AUTH "replication",        NOTE_CHANGED, "standbys use the new role failoverd, with a random password and the same sslmode; this role stays", NULL },
        { AUTH "superuser",          NOTE_CHANGED, "failoverd logs in through the socket, without a password", NULL },
        { AUTH "rewind",             NOTE_DROPPED, "the role failoverd rewinds too; this role stays", NULL },
        { PG "@(pgpass|pg_ctl_timeout|use_unix_socket_repl|proxy_address|database)", NOTE_DROPPED, "failoverd does not need it", NULL },

        /* The API. */
        { "restapi.certfile",        NOTE_CHANGED, "it is copied, with its key; put a renewed one where patroni_api names it", is_set },
        { "restapi.keyfile",         SAME, NULL },
        { "restapi.verify_client",   NOTE_CHANGED, "the port answers checks, /cluster and /metrics without a client certificate", is_required },
        { "restapi.@(authentication|auth|allowlist*|verify_client|cafile|cacert)", NOTE_DROPPED, "this port takes no commands any more; those go to port 4001, and need a login", NULL },
        { "ctl",                     NOTE_DROPPED, "there is no patronictl any more", NULL },
        { "log",                     NOTE_DROPPED, "failoverd writes to the journal", NULL },
};
/* clang-format on */

/* Patroni takes these only from its store. */
#define ONLY_DYNAMIC                                                                               \
        "@(ttl|loop_wait|retry_timeout|synchronous_*|maximum_lag_*|failsafe_mode|standby_cluster|slots|pause|*_@(start|stop)_timeout)"
#define SECTIONS                                                                                   \
        "@(postgresql?(.authentication|.callbacks|.parameters|.recovery_conf|.bin_name)|restapi|tags|slots|watchdog|bootstrap)"

static const struct rule *find_rule(struct handover *h, const char *path, const json_t *value)
{
        for (const struct rule *r = rules; r < rules + sizeof(rules) / sizeof(rules[0]); r++)
                if (fnmatch(r->pattern, path, FNM_EXTMATCH) == 0 &&
                    (!r->applies || r->applies(h, value)))
                        return r;
        return NULL;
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
                else if (!rule && !is_section && is_set(h, value))
                        note_add(h, (struct note){ NOTE_DROPPED, path, place_of(h, path) },
                                 "failoverd has no such setting");
                if (is_section)
                        note_tree(h, host_print(h->host, "%s.", path), value);
        }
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
        if (has_value(effective, "postgresql.parameters"))
                note_add(
                        h, (struct note){ NOTE_CHANGED, "postgresql.parameters", NULL },
                        "they stay in each node's postgresql.conf; to change them on all nodes, see \"failoverctl settings\"");
}
