/*
 * The configuration of one node: failoverd.conf and all of conf.d beside it, read with libconfuse
 * by one table of options, checked as a whole, and handed out as plain structures. Nothing here
 * logs; what is wrong is answered with file, line, option, what was found and what is accepted.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

#include "election/base/cleanup.h"
#include "election/base/endpoint.h"
#include "election/base/names.h"
#include "election/base/status/digests.h"
#include "election/base/time.h"

enum {
        CONF_PATH_SIZE = 256, /* bytes for the path of a file, with the final NUL */
        CONF_TEXT_SIZE = 768, /* bytes for the text of a complaint, with the final NUL */
        CONF_VALUE_MAX = 1024, /* characters in one value */
        /* words of a command that no shell runs; PostgreSQL's agent takes no more */
        CONF_WORDS_MAX = 32,
        CONF_FILE_MAX = 1024 * 1024, /* bytes in one file */
        CONF_FILES_MAX = 128, /* files read for one configuration */
        CONF_ELASTIC_IPS_MAX = 8, /* elastic_ip blocks in one service */
        CONF_VIPS_MAX = 16, /* vip blocks in one service */
        CONF_HANDLERS_MAX = 32, /* handler blocks */
        CONF_CHECKS_MAX = 16, /* check blocks in one service */
        CONF_HOOKS_MAX = 16, /* hook blocks in one service */
        CONF_DOMAINS_MAX = 8, /* in the tls block */
        CONF_ROUTES_MAX = 16, /* routes of one vip block, and as many rules */
        CONF_TEXTS_MAX = 64, /* values in a list of texts */
        CONF_TAGS_BYTES_MAX = 512, /* of all tags together, as a member is told them */
        CONF_GOSSIP_LABEL_MAX = 255, /* bytes */
        CONF_WARNINGS_MAX = 64, /* warnings kept; further ones are dropped */
        CONF_CHANGE_SIZE = 256, /* bytes for the text of a change, with the final NUL, */
        CONF_ADVICE_SIZE = 192, /* and for what to type */
        CONF_ROLE_SIZE = 16, /* bytes for the name of a role, with the final NUL */
        CONF_SETTING_SIZE = 64, /* bytes for the name of a setting, with the final NUL */
};

/* In the order of syslog's levels, from LOG_ERR on. */
enum conf_log_level {
        CONF_LOG_ERROR,
        CONF_LOG_WARNING,
        CONF_LOG_NOTICE,
        CONF_LOG_INFO,
        CONF_LOG_DEBUG,
};

enum conf_profile {
        CONF_FAST,
        CONF_LAN,
        CONF_CLOUD,
        CONF_FASTEST,
        CONF_PROFILES,
};

enum conf_role {
        CONF_MEMBER, /* votes and may hold services */
        CONF_WITNESS, /* votes only */
        CONF_OBSERVER, /* has a copy of the store, never votes, holds nothing */
};

enum conf_mode {
        CONF_AUTOMATIC, /* a failover needs nobody */
        CONF_MANUAL, /* a failover waits for an operator */
};

enum conf_gate {
        CONF_GATE_ON, /* where the kernel allows it */
        CONF_GATE_OFF,
};

enum conf_fencing {
        CONF_FENCING_UNVERIFIED,
        CONF_FENCING_ALWAYS,
        CONF_FENCING_OFF,
};

enum conf_fence_failure {
        CONF_FENCE_PROMOTE,
        CONF_FENCE_WAIT,
};

enum conf_on_crash {
        CONF_CRASH_FAILOVER, /* a crashed database gives the service away */
        CONF_CRASH_RESTART, /* it is started again where it was, as long as the lease lasts */
};

/* How a former master comes back; a set of bits, 0 is "manual". */
enum conf_rejoin {
        CONF_REJOIN_REWIND = 1,
        CONF_REJOIN_CLONE = 2, /* with both: a clone when the rewind cannot work */
};

/* A complaint or a warning; line 0 is the file as a whole. */
struct conf_complaint {
        char file[CONF_PATH_SIZE];
        unsigned line;
        char text[CONF_TEXT_SIZE];
};

/* All strings belong to the configuration and are never NULL; what is not set is "". */

struct conf_node {
        char *name;
        struct address address; /* where this node listens; by default that of its member entry */
        char *data_dir;
        char *run_dir;
        char *user; /* of the engine process */
        char *libexec_dir;
        enum conf_log_level log_level;
        bool patroni_metrics;
        uint64_t snapshot_size; /* bytes of the log that call for a snapshot */
        usec_t snapshot_age; /* the last one may be so old when there is anything new */
};

struct conf_member {
        char *name;
        node_id id; /* the rank of the name among all members, from 1; or see conf_adopt() */
        struct address address; /* of the family AF_UNSPEC while only its name is known */
        char host_name[HOST_SIZE]; /* or empty */
        enum conf_role role;
        uint16_t api_port;
        uint16_t raft_port;
        uint16_t gossip_port;
        char site[NAME_SIZE]; /* or empty */
};

struct conf_cluster {
        char *name;
        enum conf_profile profile;
        usec_t heartbeat;
        usec_t election_timeout; /* E: attempts begin at random between E and 2 E */
        bool trusted_network; /* the cluster does not close itself */
        usec_t closing_delay;
        struct conf_member *members[MEMBERS_MAX]; /* ascending by id */
        size_t n_members;
};

/* In the order of type_service_settings' words. */
enum conf_service_settings {
        CONF_SETTINGS_NONE,
        CONF_SETTINGS_ALL,
        CONF_SETTINGS_SAFE,
};

/* What all databases have; the first member of the structure of each kind. */
struct conf_database {
        const char *kind; /* the name of its block, "postgres" */
        char *command; /* its agent, with arguments; "" or NULL: failoverd-KIND */
        /* "failoverd-THIS observe" only looks at it; NULL: it is managed */
        const char *observed_by;
        char *data_dir;
        char *user; /* of the operating system, runs the agent and the database */
        uint16_t port;
        usec_t health_interval;

        /* Zero or NULL in a kind of block that lacks the option. */
        char *start_command; /* "": the agent starts the server */
        usec_t health_timeout;
        usec_t disk_timeout;
        unsigned rise;
        unsigned fall;
        uint64_t clone_max_rate; /* bytes a second; 0: no limit */
        bool keep_diverged; /* the data directory is renamed, not removed, before a clone */
        enum conf_service_settings service_settings;
};

/* Whether its agent is one of failoverd's own programs, and not a command. */
static inline bool conf_database_is_ours(const struct conf_database *d)
{
        return !d->command || !d->command[0];
}

struct conf_mysql_cluster {
        struct conf_database database;
        char *socket;
};

/* In the order of type_trust's words. */
enum conf_trust {
        CONF_TRUST_REFUSED,
        CONF_TRUST_ACCEPTED,
        CONF_TRUST_WARNED,
};

struct conf_postgres {
        struct conf_database database;
        unsigned version; /* major; 0: the agent reads PG_VERSION of the data directory */
        char *bin_dir; /* "" if the version is 0: /usr/lib/postgresql/VERSION/bin */
        char *config_file; /* "": postgresql.conf in the data directory */
        char *socket_dir;
        char *listen;
        char *initdb_options; /* words, quoted as in a shell */
        char *replication_user;
        char *passfile; /* "": none */
        enum conf_trust trust_members;
        unsigned sslmode; /* see type_sslmode */
        char *sslrootcert, *sslcert, *sslkey; /* "": libpq's default */
        char *stop_command; /* "": pg_ctl */
        char *clone_command; /* for /bin/sh -c; "": pg_basebackup */
        char *upstream; /* of a standby cluster, for libpq; "": only the archive */
        char *upstream_slot; /* "": none */
        unsigned rejoin; /* bits of enum conf_rejoin */
};

struct conf_mysql {
        struct conf_database database;
        char *bin_dir; /* "": where distributions have the programs */
        char *config_file; /* "": the server's usual option files */
        char *socket;
        uint16_t copy_port;
        bool sync_relay_log;
        char *replication_user;
        char *passfile; /* "": none */
        unsigned sslmode; /* see type_mysql_sslmode */
        char *sslrootcert, *sslcert, *sslkey; /* "": none */
        char *stop_command; /* "": by a signal */
        unsigned rejoin; /* see type_mysql_rejoin */
};

enum conf_when {
        CONF_WHEN_ALWAYS,
        CONF_WHEN_MASTER,
        CONF_WHEN_STANDBY,
};

struct conf_check {
        char *name;
        /* what it looks at: all but one are "" */
        char *plugin, *script, *tcp, *http, *file, *unit, *process, *interface;
        usec_t max_age; /* of the file; 0: any */
        char *user; /* who runs the plugin */
        enum conf_when when;
        usec_t interval;
        usec_t timeout;
        unsigned rise;
        unsigned fall;
        bool warning_is_bad;
        bool unknown_is_bad;
};

/* What /bin/sh runs for @c, or "" if the check is built in. */
static inline const char *conf_check_command(const struct conf_check *c)
{
        return c->plugin[0] ? c->plugin : c->script;
}

enum conf_hook_point {
        CONF_BEFORE_PROMOTE,
        CONF_AFTER_PROMOTE,
        CONF_BEFORE_DEMOTE,
        CONF_AFTER_DEMOTE,
        CONF_BEFORE_RESTART,
};

extern const char *const conf_hook_points[]; /* their names */

struct conf_hook {
        char *name;
        enum conf_hook_point on;
        char *command; /* for /bin/sh -c */
        char *user;
        usec_t timeout;
        bool must_succeed;
};

struct conf_url {
        char host[HOST_SIZE + 6]; /* as it was written, with its port */
        struct contact server;
        const char *path; /* lives as long as the text */
};

/* Reads "http://HOST[:PORT][/PATH]". Returns 0, or -EINVAL. */
int conf_url_parse(const char *text, struct conf_url *ret);

struct conf_elastic_ip {
        char *provider;
        char *address;
        char *instance; /* this machine in the cloud's terms; "": the metadata know */
        char *private_address;
        char *public_ip_id;
        char *region;
        char **route_tables; /* ends with NULL */
        char *command;
        char *credentials; /* a file */
        char *endpoint;
        char *metadata_endpoint;
        char *ca_file;
        char *user;
        uint16_t port;
        bool release;
        usec_t interval;
        usec_t timeout;
        usec_t budget;
};

struct conf_vip {
        struct address address;
        unsigned prefix; /* length; that of the whole address if none was written */
        char *interface; /* "": the one that has another address of the same network */
        char *label; /* "": none */
        char **routes, **rules; /* as routing_parse() reads them; both end with NULL */
};

enum conf_replication {
        CONF_ASYNC,
        CONF_SYNC,
        CONF_STRICT,
};

enum conf_sync_site {
        CONF_ANY_SITE,
        CONF_OTHER_SITE,
};

struct conf_standbys {
        unsigned number;
        bool any;
};

struct conf_service {
        char *name;
        usec_t ttl;
        usec_t renew;
        enum conf_mode mode;
        uint64_t max_loss; /* bytes */
        unsigned max_lost_transactions; /* instead, where they have names */
        unsigned max_switchover_transactions;
        uint64_t max_switchover_lag; /* bytes */
        enum conf_replication replication;
        bool is_sync_by_default; /* the files do not name a mode, and the database can do it */
        struct conf_standbys sync_standbys;
        enum conf_sync_site sync_site;
        unsigned priority; /* of this node for this service, higher is preferred */
        bool may_be_promoted, may_be_synchronous; /* this node */
        bool failback; /* to a node with a higher priority, */
        usec_t failback_delay; /* once that has been ready for so long */
        bool last_resort; /* a node whose checks are red takes a lease that nobody holds */
        char **dns_names; /* by which clients reach it, for certificates; ends with NULL */
        char *reads_from; /* the service for whose readers this one is the address; "": none */
        usec_t max_lag; /* of a standby that has this address */
        usec_t demote_soft; /* A_soft: what a clean release may take */
        usec_t demote_hard; /* A_hard: what a forced release may take after that */
        enum conf_on_crash on_crash;
        enum conf_mode on_unhealthy;
        enum conf_mode on_upgrade;
        enum conf_gate gate;
        usec_t recovery_timeout;
        usec_t suspend_timeout; /* 0: a master is never suspended */
        enum conf_fencing fencing;
        enum conf_fence_failure on_fence_failure;
        node_id members[MEMBERS_MAX]; /* ascending; who may hold the service */
        size_t n_members;
        bool has_member_list; /* they were named; otherwise all that may hold a service */
        /* Those of them that the cluster's list lacks for now, as during a replacement; or "". */
        char absent[MEMBERS_MAX][NAME_SIZE];
        /* instead of the next, of one that elects for itself; or NULL */
        struct conf_database *observer;
        struct conf_database *database; /* NULL if the service has none */
        struct conf_check *checks[CONF_CHECKS_MAX];
        size_t n_checks;
        struct conf_hook *hooks[CONF_HOOKS_MAX]; /* in the order of the file */
        size_t n_hooks;
        struct conf_elastic_ip *elastic_ips[CONF_ELASTIC_IPS_MAX];
        size_t n_elastic_ips;
        struct conf_vip *vips[CONF_VIPS_MAX];
        size_t n_vips;
};

/* Only our own agents can make commits wait for a standby. */
static inline bool conf_service_can_be_synchronous(const struct conf_service *s)
{
        return s->database && conf_database_is_ours(s->database);
}

/* Whether it has something that the kernel's gate could guard. */
static inline bool conf_service_can_be_gated(const struct conf_service *s)
{
        return s->n_vips > 0 || (s->database && s->database->port != 0);
}

/* The same order as in the gossip room. */
enum conf_gossip_profile {
        CONF_GOSSIP_LAN,
        CONF_GOSSIP_WAN,
        CONF_GOSSIP_LOCAL,
};

/* Lists of texts end with NULL. */

struct conf_handler {
        char *name;
        char **events; /* what it is run for, as serf writes its filters; at least one */
        char *command; /* for /bin/sh -c */
        char *user; /* of the operating system */
        usec_t timeout;
};

struct conf_gossip {
        bool enabled;
        enum conf_gossip_profile profile;
        struct address advertise; /* where the pool reaches us; by default our member entry's */
        char **join; /* further members: as endpoint_parse() reads them */
        char **tags; /* "KEY=VALUE", each key once */
        char *key; /* base64 of 16, 24 or 32 bytes; "": not encrypted */
        char *keyring_file; /* "": none */
        char *label; /* "": none */
        char *rpc_listen; /* "ADDRESS:PORT" for clients of serf; "": none */
        char *rpc_key; /* "": none is asked for */
        struct conf_handler *handlers[CONF_HANDLERS_MAX]; /* in the order of the files */
        size_t n_handlers;
};

enum conf_need {
        CONF_REQUIRED,
        CONF_OPTIONAL,
};

/* In the order of type_tls_use's words. */
enum conf_tls_use {
        CONF_TLS_OFF,
        CONF_TLS_ON,
        CONF_TLS_AUTO, /* the stage decides */
};

/* On the way from a cluster that trusts its network to a closed one. The numbers are a format. */
enum conf_stage {
        CONF_OPEN, /* it has only the protection that was configured */
        CONF_CERTIFYING, /* members get certificates, and use TLS where they can */
        CONF_AUTHENTICATING, /* members need TLS, clients need credentials, and gossip has a key */
        CONF_CLOSED, /* clients need TLS too */
        CONF_STAGES,
};

extern const char *const conf_stage_names[CONF_STAGES];

#define CONF_STAGE_FILE "stage" /* in data_dir */

struct conf_tls {
        enum conf_tls_use enabled;
        /* These two are no options: see conf_recall_stage(). */
        enum conf_stage stage;
        bool is_stage_new; /* there is no log yet, so the files have decided, and it is not saved */
        enum conf_need peers;
        enum conf_need clients;
        char *ca_file; /* all three "": those of the cluster's own CA, see conf_tls_path() */
        char *cert_file;
        char *key_file;
        char *crl_file; /* "": none */
        char **domains; /* of the members' full host names; none: those of our own certificate */
};

struct conf_fence {
        char *name; /* of the member that it powers off */
        char *agent; /* a name in /usr/sbin, or a path */
        char **options; /* "NAME=VALUE"; none is a secret */
        char *secrets_file; /* more such lines; "": none */
        char *user;
        usec_t timeout;
        usec_t interval;
};

struct conf_etcd {
        char **endpoints; /* URLs without a final slash; none: the store is the built-in one */
        char *prefix; /* ends with a slash */
        char *ca_file; /* "": the system's CAs */
        char *cert_file; /* both "": no client certificate */
        char *key_file;
        char *user; /* both "": no login */
        char *passfile;
        usec_t timeout;
};

enum { CONF_ETCD_ENDPOINTS_MAX = 9 };
size_t conf_etcd_count_endpoints(const struct conf_etcd *etcd);
/* Returns the port of an endpoint from the configuration. */
uint16_t conf_etcd_split(const char *endpoint, char ret_host[static CONF_VALUE_MAX]);
/* Whether it has a host name, and not an address. */
bool conf_etcd_host_name(const char *endpoint, char ret[static CONF_VALUE_MAX]);

enum conf_watchdog_mode {
        CONF_WATCHDOG_OFF,
        CONF_WATCHDOG_AUTOMATIC,
        CONF_WATCHDOG_REQUIRED,
};

struct conf_watchdog {
        enum conf_watchdog_mode mode;
        char *device; /* a path, or the identity of a driver */
        usec_t timeout; /* whole seconds */
        usec_t lateness;
};

struct conf_patroni_api {
        char *listen; /* "ADDRESS:PORT"; "": none */
        char *cert_file, *key_file, *ca_file;
        bool require_tls;
        char *version; /* of the Patroni whose answers it gives; "": our own */
};

/* In run_dir, after a service's name: its addresses that another program has left here are failoverd's to take. */
#define CONF_INHERITS_SUFFIX ".inherits"

/* In run_dir: a symbolic link to the device, while failoverd has it armed. */
#define CONF_WATCHDOG_LINK "watchdog"

/* Beside the log: a line "NAME ADDRESS" for each member in the cluster's own list. */
#define CONF_ADDRESSES_FILE "addresses"

/* In data_dir: the gossip keys, if they were made or changed at run time. */
#define CONF_GOSSIP_KEYS_FILE "gossip-keys"
#define CONF_GOSSIP_UNENCRYPTED                                                                     \
        "gossip is not encrypted, so anyone who reaches its port can run handlers; write the same " \
        "gossip { key = \"KEY\" } from \"failoverctl gossip keygen\" on every member, and restart them"

struct conf {
        struct conf_node node;
        struct conf_cluster cluster;
        struct conf_tls tls;
        struct conf_etcd etcd;
        struct conf_watchdog watchdog;
        struct conf_patroni_api patroni_api;
        struct conf_gossip gossip; /* complete also when no block was written */
        /*
         * Above, a hash of the cluster's name; in the lower half, of the members' names in order.
         * The upper half names the cluster for good, the lower one its founding.
         */
        uint64_t cluster_id;
        node_id self; /* this node's id */
        struct conf_service *services[SERVICES_MAX]; /* sorted by name: the same on each node */
        size_t n_services;
        struct conf_fence *fences[MEMBERS_MAX];
        size_t n_fences;
        struct conf_complaint *warnings;
        size_t n_warnings;
};

static inline bool conf_uses_etcd(const struct conf *conf)
{
        return conf_etcd_count_endpoints(&conf->etcd) > 0;
}

/* Whether a master of @s arms the watchdog. An address for readers is not worth a reset. */
static inline bool conf_watchdog_guards(const struct conf *conf, const struct conf_service *s)
{
        return conf->watchdog.mode != CONF_WATCHDOG_OFF && s->reads_from[0] == '\0';
}

/* Whether this node can hold such a service. */
bool conf_watchdog_is_used(const struct conf *conf);

/*
 * Reads @path and *.conf in the directory conf.d beside it, in the order of their names. Returns 0
 * and a configuration for conf_free(); or a negative errno and one complaint in @ret_complaint:
 * -EINVAL if the content is refused, -E2BIG if there are too many bytes or files, or why a file
 * could not be read. Not for two threads at once: libconfuse has one lexer.
 */
int conf_load(const char *path, struct conf **ret, struct conf_complaint *ret_complaint);

/* The same without the warnings about users and programs, whose lookup can hang on LDAP or NFS. */
int conf_read(const char *path, struct conf **ret, struct conf_complaint *ret_complaint);

/* Calls @function for each option that names a user of this machine. */
void conf_each_user(const struct conf *conf, void (*function)(const char *name, void *userdata),
                    void *userdata);

void conf_free(struct conf *conf);

DEFINE_CLEANUP(struct conf *, conf_free)

struct conf_candidate {
        const char *file;
        const char *place; /* where it is to be installed: the main file, or one in conf.d */
};

/* As conf_load() will do once @candidate is installed. */
int conf_load_with(const char *path, const struct conf_candidate *candidate, struct conf **ret,
                   struct conf_complaint *ret_complaint);

/*
 * Writes @conf with all options and defaults as a file that conf_load() reads to the same.
 * Returns 0, or -EIO.
 */
int conf_dump(const struct conf *conf, FILE *file);
/* The same for our other processes, which must still know that no replication was chosen. */
int conf_save(const struct conf *conf, FILE *file);

/*
 * Puts the member list that the cluster itself has agreed on, @n of @members, in place of the one
 * that was read; their strings are copied. A gossip_port of 0 stands for the one that was known, or the
 * default. Services follow: those that named members keep the ones that are there, or there again. A node that is no member any more keeps its own entry, as an observer, and its id
 * unless another one has it now.
 */
void conf_adopt(struct conf *conf, const struct conf_member *members, size_t n);

enum conf_tls_file {
        CONF_TLS_DIR, /* in which failoverd keeps its own */
        CONF_TLS_CA,
        CONF_TLS_CA_KEY,
        CONF_TLS_CERT,
        CONF_TLS_KEY,
};

/* Where a file of TLS is: conf_tls_path(conf, file).s */
struct conf_path {
        char s[CONF_VALUE_MAX + NAME_SIZE];
};
struct conf_path conf_tls_path(const struct conf *conf, enum conf_tls_file file);
bool conf_tls_is_on(const struct conf *conf);
/* Whether TLS is on, with certificates that failoverd makes. */
bool conf_tls_uses_cluster_ca(const struct conf *conf);
bool conf_tls_is_required_of_peers(const struct conf *conf);
bool conf_tls_is_required_of_clients(const struct conf *conf);

/* Whether no member can be reached from another machine. */
bool conf_is_on_loopback(const struct conf *conf);
/* Whether the files say so, or turn TLS off. */
bool conf_trusts_network(const struct conf *conf);
/* Whether the files ask for a closed cluster, as they do by saying nothing. */
bool conf_closes_itself(const struct conf *conf);
/* Reads the stage from the data directory. Until then it is CONF_OPEN, which the data of 1.2 have too. */
void conf_recall_stage(struct conf *conf);
/* Returns 0 or a negative errno. */
int conf_save_stage(const struct conf *conf);

/* Something that is another in one configuration than in the one before. */
struct conf_change {
        bool is_taken; /* by conf_take() */
        bool drops_service; /* or its database */
        const char *needs; /* one of conf_effects[] */
        char advice[CONF_ADVICE_SIZE]; /* what to type otherwise; or "" */
        char text[CONF_CHANGE_SIZE]; /* "service "orders": mode = manual instead of automatic" */
};

/* Zero-initialise. */
struct conf_changes {
        struct conf_change *list;
        size_t n;
        size_t n_max;
};
void conf_changes_done(struct conf_changes *c);

/*
 * Adds to @ret what is another in @next than in @now. Returns 0, or -EINVAL if they are not of the same node
 * and cluster.
 */
int conf_compare(const struct conf *now, const struct conf *next, struct conf_changes *ret);

/* Whether @next gives the data directory to another node or cluster, so that a start would fail. */
bool conf_is_renamed(const struct conf *now, const struct conf *next);

/* Where a member is by the list that the cluster itself keeps. */
struct conf_place {
        char name[NAME_SIZE];
        struct endpoint peer; /* for the other members */
        struct endpoint api; /* for clients */
        char role[CONF_ROLE_SIZE]; /* as in the files; "": it is not known */
};

/*
 * Adds to @ret which members are elsewhere, or something else, by the files than by the cluster's own list, @n
 * of @places, which counts. The advice is the command that changes that.
 */
void conf_compare_members(const struct conf *conf, const struct conf_place *places, size_t n,
                          struct conf_changes *ret);

/*
 * Takes from @next into @now what can change while failoverd runs. @next, which the caller still releases, has
 * what was there before. Nodes, services and databases stay where they are in memory; vips, handlers and members
 * do not.
 */
void conf_take(struct conf *now, struct conf *next);

/*
 * Whether a program or script that @command names, by an absolute path, could not be started by @user: it is missing, or
 * its interpreter, that user may not run it, or an editor has saved it in a way that the kernel does not understand. @ret
 * says so, and what to type. Reads files.
 */
bool conf_command_has_flaw(const char *command, const char *user, char *ret, size_t size);

/*
 * Whether a directory above the absolute @path cannot be entered by @uid with the group @gid; @ret is the first of them.
 */
bool conf_way_is_closed(const char *path, uid_t uid, gid_t gid, char ret[static CONF_PATH_SIZE]);

/*
 * Whether @user, with all groups, lacks a right to the file @path: S_IXOTH to run it, S_IROTH to read it. @ret is what is
 * closed, the file or a directory above it.
 */
bool conf_file_is_closed(const char *path, mode_t right, const char *user,
                         char ret[static CONF_PATH_SIZE]);

/* NULL if there is no such member. */
const struct conf_member *conf_member_by_name(const struct conf *conf, const char *name);
const struct conf_member *conf_member_by_id(const struct conf *conf, node_id id);

/* The id of the member @name, or NODE_NOBODY. */
node_id conf_member_id(const struct conf *conf, const char *name);

/* NULL if there is no such service. */
const struct conf_service *conf_service_by_name(const struct conf *conf, const char *name);

/* The database of @service if it is PostgreSQL, otherwise NULL. */
const struct conf_postgres *conf_service_postgres(const struct conf_service *service);

enum conf_form {
        CONF_TEXT,
        CONF_WORDS, /* a text of words that are separated by blanks */
        CONF_NUMBER,
        CONF_TRUTH,
};

/* An option of a database as its agent is told it, in "config" of its hello. */
struct conf_setting {
        char name[CONF_SETTING_SIZE]; /* of the option; that of a duration has "_usec" at its end */
        enum conf_form form;
        const char *text; /* "": none; belongs to the configuration */
        uint64_t number; /* 0: none */
};

/* Calls @function for each option that @database has in its block. */
void conf_each_setting(const struct conf_database *database,
                       void (*function)(const struct conf_setting *setting, void *userdata),
                       void *userdata);

/* The same for an elastic address, without its list of route tables. */
void conf_each_elastic_setting(const struct conf_elastic_ip *e,
                               void (*function)(const struct conf_setting *setting, void *userdata),
                               void *userdata);

/* Whether the member @id may hold @service. */
bool conf_service_has_member(const struct conf_service *service, node_id id);

/* Equal for equal sets of addresses, whatever their order, prefixes and interfaces. Never 0. */
uint64_t conf_service_vips_digest(const struct conf_service *service);

/* Of the options that all members of @service must agree on. */
struct option_digests conf_service_digests(const struct conf *conf,
                                           const struct conf_service *service);

/* The name of the option at place @i if both have sent it, with different values; otherwise NULL. */
const char *conf_digests_differ_in(const struct option_digests *a, const struct option_digests *b,
                                   size_t i);
