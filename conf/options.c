/* Each option in one row: what reads it, where it goes, what it is without being given, and why. */
#include "conf/options.h"

#include <string.h>

#include "conf/checks/check.h"
#include "conf/internal.h"

#define MSEC(n) ((n)*USEC_PER_MSEC)
#define SEC(n) ((n)*USEC_PER_SEC)
#define MIB(n) (UINT64_C(1024) * 1024 * (n))

#define NODE(field) offsetof(struct conf_node, field)
#define CLUSTER(field) offsetof(struct conf_cluster, field)
#define MEMBER(field) offsetof(struct conf_member, field)
#define TLS(field) offsetof(struct conf_tls, field)
#define ETCD(field) offsetof(struct conf_etcd, field)
#define SERVICE(field) offsetof(struct conf_service, field)
#define POSTGRES(field) offsetof(struct conf_postgres, field)
#define MYSQL(field) offsetof(struct conf_mysql, field)
#define MYSQL_CLUSTER(field) offsetof(struct conf_mysql_cluster, field)
#define AGENT(field) offsetof(struct conf_database, field)
#define ELASTIC(field) offsetof(struct conf_elastic_ip, field)
#define VIP(field) offsetof(struct conf_vip, field)
#define GOSSIP(field) offsetof(struct conf_gossip, field)
#define HANDLER(field) offsetof(struct conf_handler, field)
#define CHECK(field) offsetof(struct conf_check, field)
#define HOOK(field) offsetof(struct conf_hook, field)
#define FENCE(field) offsetof(struct conf_fence, field)
#define WATCHDOG(field) offsetof(struct conf_watchdog, field)
#define PATRONI(field) offsetof(struct conf_patroni_api, field)
#define RANGE(from, to) .min = (from), .max = (to)

/* Where the blocks of a kind are: as a part of the structure around them, in a list there, or as the database. */
#define INSIDE(parent, field) .at = offsetof(struct parent, field)
#define LIST(parent, list, type, many)                                                             \
        .at = offsetof(struct parent, list), .n_at = offsetof(struct parent, n_##list),            \
        .max = sizeof(((struct parent *)NULL)->list) / sizeof(struct type *),                      \
        .size = sizeof(struct type), .plural = (many)
#define DATABASE(type)                                                                             \
        .at = offsetof(struct conf_service, database), .size = sizeof(struct type), .max = 1,      \
        .is_database = true

/* clang-format off */
/* Scripts compare these words: "config check" prints them in JSON. */
const char *const conf_effects[EFFECTS] = {
        [BY_RELOAD]  = "reload",
        [BY_RESTART] = "restart",
        [BY_STANDBY] = "restart as standby",
        [BY_ALL]     = "restart of all",
        [BY_STOP]    = "stop of all",
        [BY_MEMBER]  = "member update",
};

const struct conf_section conf_sections[] = {
        { "node", .is_titled = true, INSIDE(conf, node), .complete = complete_node,
          .meaning = "Names this node and holds its local settings. Each node has its own version of this block." },
        { "cluster", .is_titled = true, INSIDE(conf, cluster), .check = check_cluster,
          .meaning = "The members of the cluster and its timing. This block is the same on every node." },
        { "member", .parent = "cluster", .is_titled = true, LIST(conf_cluster, members, conf_member, "members in a cluster"),
          .check = check_member,
          .meaning = "One member of the cluster. Its title must match the title of the node block on that host." },
        { "tls", INSIDE(conf, tls), .complete = complete_tls, .check = check_tls,
          .meaning = "Encryption and certificates for members and clients; see [TLS](../protect/tls.md)." },
        { "etcd", INSIDE(conf, etcd), .complete = complete_etcd, .check = check_etcd,
          .meaning = "An external etcd in the place of the built-in store, so that two members are enough; see [Two machines and an existing etcd](../integrate/etcd.md)." },
        { "watchdog", INSIDE(conf, watchdog), .check = check_watchdog,
          .meaning = "The device that resets this machine if it is master and failoverd cannot release a service in time; see [The watchdog](../protect/watchdog.md)." },
        { "patroni_api", INSIDE(conf, patroni_api),
          .meaning = "A second port, which answers health checks, /patroni, /cluster and /metrics without a login, as Patroni does; see [Coming from Patroni](../migrate/patroni.md#port-8008)." },
        { "service", .is_titled = true, LIST(conf, services, conf_service, "services"),
          .complete = complete_service, .check = check_service,
          .meaning = "A service has one master at a time. It consists of a database, virtual IPs, or both." },
        { "postgres", .parent = "service", DATABASE(conf_postgres),
          .complete = complete_postgres, .check = check_database,
          .meaning = "The service's PostgreSQL server on this node." },
        { "mysql", .parent = "service", DATABASE(conf_mysql), .complete = complete_mysql, .check = check_database,
          .meaning = "The service's MariaDB or MySQL server on this node; see [MariaDB and MySQL](../databases/mariadb.md)." },
        { "mysql_cluster", .parent = "service", .at = SERVICE(observer), .size = sizeof(struct conf_mysql_cluster), .max = 1,
          .plural = "mysql_cluster block in a service", .complete = complete_observer,
          .meaning = "The Galera or Group Replication server on this node, which failoverd only monitors; see [Galera and Group Replication](../databases/galera.md)." },
        { "agent", .parent = "service", DATABASE(conf_database), .check = check_agent,
          .meaning = "Any other kind of server on this node, managed by an agent that you provide; see [Agents for other servers](../integrate/agents.md)." },
        { "elastic_ip", .parent = "service", LIST(conf_service, elastic_ips, conf_elastic_ip, "elastic_ip blocks in a service"),
          .check = check_elastic_ip,
          .meaning = "An address that the cloud must route to the master. A service can have several. See [Elastic IPs in clouds](../integrate/clouds.md)." },
        { "vip", .parent = "service", LIST(conf_service, vips, conf_vip, "vip blocks in a service"), .check = check_vip,
          .meaning = "A virtual IP that moves with the master. A service can have several." },
        { "check", .parent = "service", .is_titled = true, LIST(conf_service, checks, conf_check, "checks in a service"),
          .check = check_check,
          .meaning = "Tests whether this node is able to run the service. Set one of plugin, script, tcp, http, file, unit, process and interface; see [Checks](../integrate/checks.md)." },
        { "hook", .parent = "service", .is_titled = true, LIST(conf_service, hooks, conf_hook, "hooks in a service"),
          .complete = complete_hook, .check = check_hook,
          .meaning = "A command that runs as a step of each change of master; see [Hooks and handlers](../integrate/scripts.md). Hooks at the same point run in the order in which they are written." },
        { "fence", .is_titled = true, LIST(conf, fences, conf_fence, "fence blocks"), .check = check_fence,
          .meaning = "The device that powers off the member named in the block's title; see [Fencing](../protect/fencing.md). Write the same blocks on every node." },
        { "gossip", INSIDE(conf, gossip), .complete = complete_gossip, .check = check_gossip,
          .meaning = "Gossip detects failed nodes, and carries events and queries. Agents of HashiCorp's serf can join the same pool." },
        { "handler", .parent = "gossip", .is_titled = true, LIST(conf_gossip, handlers, conf_handler, "handlers"),
          .complete = complete_handler, .check = check_handler,
          .meaning = "A command that runs when an event occurs; see [Hooks and handlers](../integrate/scripts.md). Handlers for the same event can run at the same time." },
};

/* Rows that are the same for each database that failoverd manages, in default and meaning too. */
#define START_COMMAND(kind) \
        { (kind), "start_command", &type_command, AGENT(start_command), BY_RELOAD, .defaults = { "" }, \
          .meaning = "A command that starts the database. By default, the agent starts the server itself." }
#define HEALTH_OPTIONS(kind) \
        { (kind), "health_interval", &type_duration, AGENT(health_interval), BY_RELOAD, SHARED, RANGE(MSEC(50), SEC(3600)), \
          .defaults = { "500ms" }, \
          .meaning = "The interval between health checks of the database. A crash is detected immediately, regardless of this setting." }, \
        { (kind), "health_timeout", &type_duration, AGENT(health_timeout), BY_RELOAD, SHARED, RANGE(MSEC(10), SEC(3600)), \
          .defaults = { "1s" }, \
          .meaning = "How long to wait for the answer to a health check." }, \
        { (kind), "disk_timeout", &type_duration, AGENT(disk_timeout), BY_RELOAD, SHARED, RANGE(MSEC(100), SEC(600)), \
          .defaults = { "10s" }, \
          .meaning = "How long a small write to the database's disk may take before the disk counts as hung and a standby takes over." }, \
        { (kind), "rise", &type_number, AGENT(rise), BY_RELOAD, SHARED, RANGE(1, 100), .defaults = { "2" }, \
          .meaning = "How many successful health checks in a row make the database healthy." }, \
        { (kind), "fall", &type_number, AGENT(fall), BY_RELOAD, SHARED, RANGE(1, 100), .defaults = { "3" }, \
          .meaning = "How many failed health checks in a row make the database unhealthy." }
#define CLONE_MAX_RATE(kind) \
        { (kind), "clone_max_rate", &type_size, AGENT(clone_max_rate), BY_RELOAD, SHARED, RANGE(0, MIB(1024)), .defaults = { "0" }, \
          .meaning = "How much a clone may copy in a second. 0 means no limit. A change applies to the next clone." }
#define SERVICE_SETTINGS(kind) \
        { (kind), "service_settings", &type_service_settings, AGENT(service_settings), BY_RELOAD, .defaults = { "safe" }, \
          .meaning = "Which settings this node accepts from \"failoverctl settings\". With safe, only those that name no program, library or path, and weaken neither logins nor durability. With true, anyone who may change the settings controls the database." }

#define KEEP_DIVERGED(kind) \
        { (kind), "keep_diverged", &type_bool, AGENT(keep_diverged), BY_RELOAD, SHARED, .defaults = { "true" }, \
          .meaning = "Whether to keep what a rejoin discards: the old data directory after a clone, and the rows and evidence of lost transactions." }

const struct conf_option conf_options[] = {
        { "node", "address", &type_address, NODE(address), BY_RESTART,
          .computed = "the address in this node's member block",
          .meaning = "The address on which this node listens for other members and for clients." },
        { "node", "data_dir", &type_path, NODE(data_dir), BY_RESTART, .defaults = { "/var/lib/failoverd" },
          .meaning = "The directory for the cluster's log and snapshots. It must survive a reboot." },
        { "node", "run_dir", &type_path, NODE(run_dir), BY_RESTART, .defaults = { "/run/failoverd" },
          .meaning = "The directory for sockets and run-time state. It can be emptied at boot. It must be in memory, because each renewal writes there; failoverd warns at its start if it is not." },
        { "node", "user", &type_name, NODE(user), BY_RESTART, .defaults = { "failoverd" },
          .meaning = "The unprivileged user that runs the engine, the process that uses the network." },
        { "node", "libexec_dir", &type_path, NODE(libexec_dir), BY_RESTART, .defaults = { "" },
          .computed = "../libexec/failoverd, relative to the failoverd binary",
          .meaning = "The directory of the agent programs." },
        { "node", "log_level", &type_log_level, NODE(log_level), BY_RELOAD, SHARED, .defaults = { "info" },
          .meaning = "The lowest level of messages that are written to the journal." },
        { "node", "patroni_metrics", &type_bool, NODE(patroni_metrics), BY_RELOAD, SHARED, .defaults = { "false" },
          .meaning = "Whether /metrics also exports Patroni's metric names for each PostgreSQL service, so that dashboards made for Patroni keep working." },
        { "node", "snapshot_size", &type_size, NODE(snapshot_size), BY_RELOAD, SHARED, RANGE(MIB(1), MIB(1024)), .defaults = { "16MiB" },
          .meaning = "How much the log can grow before a snapshot replaces it. If the store is larger than this, the log can grow to the size of the store." },
        { "node", "snapshot_age", &type_duration, NODE(snapshot_age), BY_RELOAD, SHARED, RANGE(SEC(60), SEC(2592000)), .defaults = { "6h" },
          .meaning = "After this time, a snapshot replaces the log even if the log has not grown to snapshot_size." },

        { "cluster", "profile", &type_profile, CLUSTER(profile), BY_ALL, SHARED, .defaults = { "lan" },
          .meaning = "How fast the network and the disks are. This selects every default that says \"by profile\"." },
        { "cluster", "heartbeat", &type_duration, CLUSTER(heartbeat), BY_ALL, SHARED, RANGE(MSEC(5), SEC(60)),
          .defaults = { "25ms", "50ms", "150ms", "25ms" },
          .meaning = "The interval between the cluster leader's heartbeats. It must be at most a third of election_timeout." },
        { "cluster", "election_timeout", &type_duration, CLUSTER(election_timeout), BY_ALL, SHARED, RANGE(MSEC(20), SEC(300)),
          .defaults = { "80ms", "150ms", "500ms", "80ms" },
          .meaning = "How long a member waits for the leader before it starts an election. The actual time is random, up to twice this value." },
        { "cluster", "trusted_network", &type_bool, CLUSTER(trusted_network), BY_RELOAD, .defaults = { "false" },
          .meaning = "Whether every host and user that can reach the members is trusted. A new cluster then has only the protection that you configure, and an existing one keeps what it has. This line on one member is enough to keep a cluster from closing itself." },
        { "cluster", "closing_delay", &type_duration, CLUSTER(closing_delay), BY_RELOAD, RANGE(SEC(1), SEC(86400) * 31), .defaults = { "310s" },
          .meaning = "How long this member watches for clients without credentials before it agrees to close a cluster that is still open. The default covers checks that run every five minutes." },

        { "member", "address", &type_member_address, 0, BY_MEMBER, SHARED_WITH_MEMBERS,
          .meaning = "The address at which the other members reach this one." },
        { "member", "host_name", &type_host_name, MEMBER(host_name), BY_RELOAD, SHARED_WITH_MEMBERS, .defaults = { "" },
          .meaning = "The name in this member's certificates, if address is an IP address." },
        { "member", "role", &type_role, MEMBER(role), BY_MEMBER, SHARED_WITH_MEMBERS, .defaults = { "member" },
          .meaning = "A member votes and can hold services. A witness only votes. An observer is a non-voting member with a copy of the store." },
        { "member", "site", &type_site, MEMBER(site), BY_RELOAD, SHARED, .defaults = { "" },
          .meaning = "The zone or building of the host. Among equal candidates, one at the last master's site is preferred." },
        { "member", "api_port", &type_port, MEMBER(api_port), BY_MEMBER, SHARED_WITH_MEMBERS, .defaults = { "4001" },
          .meaning = "The port for clients: failoverctl, health checks and the key-value store." },
        { "member", "raft_port", &type_port, MEMBER(raft_port), BY_MEMBER, SHARED_WITH_MEMBERS, .defaults = { "7001" },
          .meaning = "The port for the other members." },
        { "member", "gossip_port", &type_port, MEMBER(gossip_port), BY_RESTART, SHARED_WITH_MEMBERS, .defaults = { "7946" },
          .meaning = "The port for gossip, TCP and UDP." },

        { "tls", "enabled", &type_tls_use, TLS(enabled), BY_RELOAD, .computed = "true if there is a tls block, otherwise auto",
          .meaning = "Whether this member uses TLS. With auto, it does in a closed cluster. The value false also has the effect of trusted_network." },
        { "tls", "peers", &type_need, TLS(peers), BY_RELOAD, .defaults = { "required" },
          .meaning = "Whether other members must use TLS. The value optional also accepts plaintext connections, so use it only while you enable or disable TLS on a running cluster." },
        { "tls", "clients", &type_need, TLS(clients), BY_RELOAD, .defaults = { "required" },
          .meaning = "Whether clients on other hosts must use TLS. Health checks never need it." },
        { "tls", "ca_file", &type_path, TLS(ca_file), BY_RELOAD, .defaults = { "" }, .computed = "DATA_DIR/tls/ca.crt",
          .meaning = "The certificates of the trusted CAs, if you use your own CA. All TLS files are in PEM format, and are reloaded when they change." },
        { "tls", "cert_file", &type_path, TLS(cert_file), BY_RELOAD, .defaults = { "" }, .computed = "DATA_DIR/tls/member.crt",
          .meaning = "This member's certificate, which must contain its name, full host name or address, followed by any intermediate CAs." },
        { "tls", "key_file", &type_path, TLS(key_file), BY_RELOAD, .defaults = { "" }, .computed = "DATA_DIR/tls/member.key",
          .meaning = "The key of the certificate in cert_file. It must have no passphrase, and the engine's user must be able to read it." },
        { "tls", "crl_file", &type_path, TLS(crl_file), BY_RELOAD, .defaults = { "" },
          .meaning = "The revocation lists of your CAs, if there are any." },
        { "tls", "domains", &type_domains, TLS(domains), BY_RELOAD, .defaults = { "" }, .computed = "those in this member's certificate",
          .meaning = "With your own CA: a certificate for NAME.DOMAIN belongs to the member NAME if DOMAIN is one of these." },

        { "etcd", "endpoints", &type_etcd_endpoints, ETCD(endpoints), BY_RESTART, .defaults = { "" },
          .meaning = "The client URLs of the members of one etcd cluster. Without any, failoverd uses its built-in store. To change the store, [follow these steps](../integrate/etcd.md#change-the-store)." },
        { "etcd", "prefix", &type_text, ETCD(prefix), BY_ALL, .defaults = { "" }, .computed = "/failoverd/CLUSTER/",
          .meaning = "The beginning of this cluster's keys in etcd. Each cluster needs its own." },
        { "etcd", "ca_file", &type_path, ETCD(ca_file), BY_RESTART, .defaults = { "" },
          .meaning = "The CAs for verifying etcd's certificates. By default, the system's CAs are used." },
        { "etcd", "cert_file", &type_path, ETCD(cert_file), BY_RESTART, .defaults = { "" },
          .meaning = "A client certificate. If etcd also asks for passwords, it must have no common name." },
        { "etcd", "key_file", &type_path, ETCD(key_file), BY_RESTART, .defaults = { "" },
          .meaning = "The key of the certificate in cert_file, without a passphrase." },
        { "etcd", "user", &type_text, ETCD(user), BY_RESTART, .defaults = { "" },
          .meaning = "The user in etcd, if it asks for passwords. The user must be allowed to read and write the prefix." },
        { "etcd", "passfile", &type_path, ETCD(passfile), BY_RESTART, .defaults = { "" },
          .meaning = "A file with that user's password on its first line. It is read at each login, as the certificates are at each connection." },
        { "etcd", "timeout", &type_duration, ETCD(timeout), BY_RESTART, RANGE(MSEC(50), SEC(60)), .defaults = { "1s" },
          .meaning = "How long an endpoint may be silent before the next one is tried." },

        { "watchdog", "mode", &type_watchdog_mode, WATCHDOG(mode), BY_RESTART, .defaults = { "off" },
          .meaning = "Whether this node uses a watchdog. Without a usable device, the node can still become master (automatic), or is no candidate (required)." },
        { "watchdog", "device", &type_text, WATCHDOG(device), BY_RESTART, .defaults = { "/dev/watchdog0" },
          .meaning = "The path of the device, or its identity as in /sys/class/watchdog, such as Software Watchdog." },
        { "watchdog", "timeout", &type_duration, WATCHDOG(timeout), BY_RESTART, RANGE(SEC(1), SEC(300)), .defaults = { "5s" },
          .meaning = "How long the device waits after it was last fed, in whole seconds. The default of each service's demote_soft grows to cover this time." },
        { "watchdog", "lateness", &type_duration, WATCHDOG(lateness), BY_RESTART, RANGE(MSEC(10), SEC(120)), .defaults = { "100ms" },
          .meaning = "How much later than its timeout the device may reset the machine. The default of each service's demote_hard grows to twice this time plus 200ms." },

        { "patroni_api", "listen", &type_endpoint, PATRONI(listen), BY_RELOAD, .defaults = { "" },
          .meaning = "Where to listen, for example 0.0.0.0:8008. Without it, there is no such port." },
        { "patroni_api", "cert_file", &type_path, PATRONI(cert_file), BY_RELOAD, .defaults = { "" },
          .meaning = "A certificate, followed by any intermediate CAs. With it, the port speaks HTTPS as well as HTTP." },
        { "patroni_api", "key_file", &type_path, PATRONI(key_file), BY_RELOAD, .defaults = { "" }, .computed = "cert_file",
          .meaning = "The key of that certificate, without a passphrase. The engine's user must be able to read both files. They are read again every minute." },
        { "patroni_api", "require_tls", &type_bool, PATRONI(require_tls), BY_RELOAD, .defaults = { "false" },
          .meaning = "Whether the port answers only by HTTPS." },
        { "patroni_api", "ca_file", &type_path, PATRONI(ca_file), BY_RELOAD, .defaults = { "" },
          .meaning = "With it, the port answers only clients that show a certificate from one of these CAs." },
        { "patroni_api", "version", &type_text, PATRONI(version), BY_RELOAD, .defaults = { "" },
          .meaning = "A version of Patroni, such as 3.0.2. With it, the answers have that version's fields and words, and /metrics has only Patroni's names." },

        { "service", "ttl", &type_duration, SERVICE(ttl), BY_RELOAD, SHARED, RANGE(MSEC(250), SEC(3600)),
          .defaults = { "1s", "3s", "10s", "500ms" },
          .meaning = "How long a lease stays valid without a renewal. If the master stops responding, no other node takes over before then." },
        { "service", "renew", &type_duration, SERVICE(renew), BY_RELOAD, SHARED, RANGE(MSEC(10), SEC(720)),
          .computed = "a tenth of ttl",
          .meaning = "How often the master renews its lease. It must be between a tenth and a fifth of ttl." },
        { "service", "mode", &type_mode, SERVICE(mode), BY_RELOAD, SHARED, .defaults = { "automatic" },
          .meaning = "Whether a failover is automatic or waits for an operator." },
        { "service", "replication", &type_replication, SERVICE(replication), BY_RELOAD, SHARED,
          .computed = "sync with a postgres or mysql block, otherwise async",
          .meaning = "Whether commits wait for standbys: as long as a standby is available (sync), always (strict), or never (async). With async, a master that dies with its machine loses its last commits." },
        { "service", "sync_standbys", &type_standbys, SERVICE(sync_standbys), BY_RELOAD, SHARED, .defaults = { "1" },
          .meaning = "How many standbys a commit waits for: N that failoverd chooses, or with ANY N, the first N that answer." },
        { "service", "sync_site", &type_sync_site, SERVICE(sync_site), BY_RELOAD, SHARED, .defaults = { "any" },
          .meaning = "If set to other, at least one of the standbys that a commit waits for is at a different site from the master." },
        { "service", "max_loss", &type_size, SERVICE(max_loss), BY_RELOAD, SHARED, RANGE(0, MIB(1024) * 1024),
          .defaults = { "16MiB" },
          .meaning = "How much data an automatic failover may lose. A standby that is known to lack more is not promoted automatically." },
        { "service", "max_lost_transactions", &type_number, SERVICE(max_lost_transactions), BY_RELOAD, SHARED,
          RANGE(0, 1000000000), .defaults = { "10000" },
          .meaning = "Like max_loss, but in transactions. It applies to databases with GTIDs." },
        { "service", "max_switchover_lag", &type_size, SERVICE(max_switchover_lag), BY_RELOAD, SHARED,
          RANGE(1, MIB(1024) * 1024), .defaults = { "16MiB" },
          .meaning = "A switchover is refused if its target has more than this left to receive." },
        { "service", "max_switchover_transactions", &type_number, SERVICE(max_switchover_transactions), BY_RELOAD, SHARED,
          RANGE(1, 1000000000), .defaults = { "10000" },
          .meaning = "Like max_switchover_lag, for databases with GTIDs." },
        { "service", "priority", &type_number, SERVICE(priority), BY_RELOAD, RANGE(0, 1000000), .defaults = { "100" },
          .meaning = "The priority of this node. Among equally good candidates, the one with the highest priority is chosen." },
        { "service", "may_be_promoted", &type_bool, SERVICE(may_be_promoted), BY_RELOAD, .defaults = { "true" },
          .meaning = "Whether a failover or switchover may choose this node." },
        { "service", "may_be_synchronous", &type_bool, SERVICE(may_be_synchronous), BY_RELOAD, .defaults = { "true" },
          .meaning = "Whether commits may wait for this node." },
        { "service", "failback", &type_bool, SERVICE(failback), BY_RELOAD, SHARED, .defaults = { "false" },
          .meaning = "Whether the master switches over to a node with a higher priority, once that node has been ready for failback_delay." },
        { "service", "failback_delay", &type_duration, SERVICE(failback_delay), BY_RELOAD, SHARED, RANGE(0, SEC(86400)), .defaults = { "1min" },
          .meaning = "With failback, how long a node with a higher priority must be ready without interruption before it takes over." },
        { "service", "last_resort", &type_bool, SERVICE(last_resort), BY_RELOAD, SHARED, .defaults = { "false" },
          .meaning = "Whether a node whose check is failing takes over when the service has no master and no better candidate." },
        { "service", "reads_from", &type_text, SERVICE(reads_from), BY_ALL, .defaults = { "" },
          .meaning = "Makes this service an address for readers of the named database service. The address is on one of that database's standbys, or on its master if no standby is within max_lag." },
        { "service", "dns_names", &type_domains, SERVICE(dns_names), BY_RELOAD, SHARED, .defaults = { "" },
          .meaning = "The DNS names by which clients reach the service. They go into the database's certificate when \"failoverctl tls database\" next runs, except for the names of other members." },
        { "service", "max_lag", &type_duration, SERVICE(max_lag), BY_RELOAD, SHARED, RANGE(SEC(2), SEC(86400)), .defaults = { "10s" },
          .meaning = "With reads_from, how old the data on a standby may be while it serves readers." },
        { "service", "demote_soft", &type_duration, SERVICE(demote_soft), BY_RELOAD, SHARED, RANGE(MSEC(1), SEC(600)),
          .defaults = { "200ms", "500ms", "1500ms", "75ms" },
          .meaning = "How long the service may take to shut down before it is killed. PostgreSQL gets about half of this time for a fast shutdown, and the rest for an immediate shutdown." },
        { "service", "demote_hard", &type_duration, SERVICE(demote_hard), BY_RELOAD, SHARED, RANGE(MSEC(1), SEC(600)),
          .defaults = { "50ms", "200ms", "500ms", "25ms" },
          .meaning = "How long the forced release may take once demote_soft has run out. The release starts early enough to finish before the lease expires." },
        { "service", "on_crash", &type_on_crash, SERVICE(on_crash), BY_RELOAD, SHARED, .defaults = { "failover" },
          .meaning = "What happens when the main process of the master's database dies: a standby takes over, immediately if that costs nothing (failover), or the database is restarted in place (restart)." },
        { "service", "recovery_timeout", &type_duration, SERVICE(recovery_timeout), BY_RELOAD, SHARED, RANGE(0, SEC(86400)),
          .defaults = { "30s" },
          .meaning = "How long the master's database may take to return from a crash, a hang or a stop, if a failover would cost commits, unlogged tables, a logical slot or a long replay. Then a standby takes over." },
        { "service", "on_unhealthy", &type_mode, SERVICE(on_unhealthy), BY_RELOAD, SHARED, .defaults = { "automatic" },
          .meaning = "What a master does if it is running but stays unhealthy: switch over to a healthy node (automatic), or wait for an operator (manual)." },
        { "service", "on_upgrade", &type_mode, SERVICE(on_upgrade), BY_RELOAD, SHARED, .defaults = { "automatic" },
          .meaning = "Whether failoverd restarts a database after its binaries were upgraded (automatic), or leaves that to an operator (manual). A master switches over first, unless that would lose unlogged tables or logical slots." },
        { "service", "gate", &type_gate, SERVICE(gate), BY_RELOAD, SHARED, .defaults = { "on" },
          .meaning = "Whether the kernel cuts clients off from the server and the virtual IPs when the lease ends, even if failoverd hangs. It has no effect without access to nftables." },
        { "service", "suspend_timeout", &type_duration, SERVICE(suspend_timeout), BY_RELOAD, SHARED, RANGE(0, SEC(300)),
          .defaults = { "30s" },
          .meaning = "How long a master that cannot renew its lease keeps its server and its connections, serving nobody, before it shuts down. With 0s, it shuts down at once." },
        { "service", "fencing", &type_fencing, SERVICE(fencing), BY_RELOAD, SHARED, .defaults = { "unverified" },
          .meaning = "Whether this node powers off the old master before taking over: only if its release is unverified, in every failover (always), or never (off). With reads_from, the default is off." },
        { "service", "on_fence_failure", &type_fence_failure, SERVICE(on_fence_failure), BY_RELOAD, SHARED, .defaults = { "promote" },
          .meaning = "What this node does if the fence device fails: promote anyway, or wait and try again." },
        { "service", "members", &type_members, 0, BY_ALL, SHARED_WITH_MEMBERS, .computed = "all members with role = member",
          .meaning = "The members that can hold the service. \"*\" in the list stands for all members with role = member, including those that join later." },

        { "postgres", "data_dir", &type_path, POSTGRES(database.data_dir), BY_STANDBY,
          .meaning = "The data directory of the database." },
        { "postgres", "version", &type_version, POSTGRES(version), BY_STANDBY, .defaults = { "0" },
          .meaning = "The major version. With 0, it is read from PG_VERSION in the data directory." },
        { "postgres", "user", &type_name, POSTGRES(database.user), BY_STANDBY, .defaults = { "postgres" },
          .meaning = "The system user that owns the database. The database must have a superuser with the same name." },
        { "postgres", "port", &type_port, POSTGRES(database.port), BY_STOP, .defaults = { "5432" },
          .meaning = "The port of the database." },
        { "postgres", "bin_dir", &type_path, POSTGRES(bin_dir), BY_STANDBY, .defaults = { "" },
          .computed = "/usr/lib/postgresql/VERSION/bin, /usr/pgsql-VERSION/bin or /usr/bin",
          .meaning = "The directory that contains pg_ctl, pg_rewind and pg_basebackup." },
        { "postgres", "config_file", &type_path, POSTGRES(config_file), BY_STANDBY, .defaults = { "" },
          .meaning = "The path of postgresql.conf, if it is neither in the data directory nor where Debian's tools put it." },
        { "postgres", "socket_dir", &type_path, POSTGRES(socket_dir), BY_STANDBY, .defaults = { "/var/run/postgresql" },
          .meaning = "The directory of the database's Unix socket." },
        { "postgres", "listen", &type_text, POSTGRES(listen), BY_STANDBY, .defaults = { "" },
          .computed = "the server's own list, this member's address and the virtual IPs",
          .meaning = "The addresses on which the database listens, as in its setting listen_addresses. Without it, a database from bootstrap --initdb listens on all." },
        { "postgres", "initdb_options", &type_text, POSTGRES(initdb_options), BY_RELOAD, .defaults = { "" },
          .meaning = "More options for initdb, as in a shell, such as those for a locale. Only bootstrap --initdb uses them." },
        { "postgres", "replication_user", &type_name, POSTGRES(replication_user), BY_STANDBY, .defaults = { "failoverd" },
          .meaning = "The role that standbys use for streaming replication and for pg_rewind." },
        { "postgres", "passfile", &type_path, POSTGRES(passfile), BY_RELOAD, .defaults = { "" },
          .meaning = "A file in .pgpass format with the password of replication_user. Without one, a closed cluster makes a password." },
        { "postgres", "trust_members", &type_trust, POSTGRES(trust_members), BY_RELOAD, .defaults = { "warn" },
          .meaning = "Whether the members may replicate without a password, so that anyone who can connect from a member's address can copy the database. With warn, they do so only in a cluster that is not closed, and safety reports the risk. With false, bootstrap refuses there." },
        { "postgres", "sslmode", &type_sslmode, POSTGRES(sslmode), BY_RELOAD, .defaults = { "auto" },
          .meaning = "libpq's sslmode for replication, rewinds and clones. With auto, a closed cluster encrypts and verifies them by itself, and any other uses prefer." },
        { "postgres", "sslrootcert", &type_path, POSTGRES(sslrootcert), BY_RELOAD, .defaults = { "" },
          .meaning = "The CAs that have signed the certificates of the other members' databases." },
        { "postgres", "sslcert", &type_path, POSTGRES(sslcert), BY_RELOAD, .defaults = { "" },
          .meaning = "The client certificate of replication_user." },
        { "postgres", "sslkey", &type_path, POSTGRES(sslkey), BY_RELOAD, .defaults = { "" },
          .meaning = "The key of the certificate in sslcert." },
        START_COMMAND("postgres"),
        { "postgres", "stop_command", &type_command, POSTGRES(stop_command), BY_RELOAD, .defaults = { "" },
          .meaning = "A command that stops the database. Without one, or if the shutdown has not begun after 2 s, the agent sends a signal." },
        { "postgres", "clone_command", &type_text, POSTGRES(clone_command), BY_RELOAD, .defaults = { "" },
          .meaning = "A shell command that clones a standby by restoring a backup into the empty directory $PGDATA. If the command does not produce a working standby, failoverd uses pg_basebackup." },
        SERVICE_SETTINGS("postgres"),
        { "postgres", "upstream", &type_conninfo, POSTGRES(upstream), BY_RELOAD, .defaults = { "" },
          .meaning = "The server that the service follows while it is a standby cluster, as a libpq connection string. Without one, it follows only the archive." },
        { "postgres", "upstream_slot", &type_slot, POSTGRES(upstream_slot), BY_RELOAD, .defaults = { "" },
          .meaning = "A replication slot on the upstream. The leader of the standby cluster creates it if it is missing." },
        HEALTH_OPTIONS("postgres"),
        { "postgres", "rejoin", &type_rejoin, POSTGRES(rejoin), BY_RELOAD, SHARED, .defaults = { "rewind,clone" },
          .meaning = "How a former master becomes a standby again: with pg_rewind (rewind), with a new base backup (clone), with the first of these that works (rewind,clone), or by hand (manual)." },
        KEEP_DIVERGED("postgres"),
        CLONE_MAX_RATE("postgres"),

        { "mysql", "data_dir", &type_path, MYSQL(database.data_dir), BY_STANDBY, .defaults = { "/var/lib/mysql" },
          .meaning = "The data directory of the database." },
        { "mysql", "user", &type_name, MYSQL(database.user), BY_STANDBY, .defaults = { "mysql" },
          .meaning = "The system user that owns the database. The server must accept an account with the same name through its socket." },
        { "mysql", "port", &type_port, MYSQL(database.port), BY_STOP, .defaults = { "3306" },
          .meaning = "The port of the database." },
        { "mysql", "bin_dir", &type_path, MYSQL(bin_dir), BY_STANDBY, .defaults = { "" },
          .computed = "the usual system directories",
          .meaning = "The directory that contains mariadbd or mysqld and its tools." },
        { "mysql", "config_file", &type_path, MYSQL(config_file), BY_STANDBY, .defaults = { "" },
          .meaning = "An option file that the server reads instead of the usual ones." },
        { "mysql", "socket", &type_path, MYSQL(socket), BY_STANDBY, .defaults = { "/run/mysqld/mysqld.sock" },
          .meaning = "The database's Unix socket. In the RHEL family, the default is /var/lib/mysql/mysql.sock." },
        { "mysql", "copy_port", &type_port, MYSQL(copy_port), BY_STANDBY, .defaults = { "4444" },
          .meaning = "The port on which this node receives a clone of the master. It is open only during the clone, and only the master can use it." },
        { "mysql", "replication_user", &type_name, MYSQL(replication_user), BY_STANDBY, .defaults = { "failoverd" },
          .meaning = "The account that standbys use to replicate from the master. failoverd creates it." },
        { "mysql", "passfile", &type_path, MYSQL(passfile), BY_RELOAD, .defaults = { "" },
          .meaning = "A file with the password of replication_user. It can be an option file, or have just the password on its first line. Without one, a closed cluster makes a password." },
        { "mysql", "sslmode", &type_mysql_sslmode, MYSQL(sslmode), BY_RELOAD, .defaults = { "auto" },
          .meaning = "Whether replication, clones and logins to other members use TLS. With auto, a closed cluster encrypts and verifies them by itself, and any other uses prefer." },
        { "mysql", "sslrootcert", &type_path, MYSQL(sslrootcert), BY_RELOAD, .defaults = { "" },
          .meaning = "For verify-full: the CAs that have signed the certificates of the databases." },
        { "mysql", "sslcert", &type_path, MYSQL(sslcert), BY_RELOAD, .defaults = { "" },
          .meaning = "The client certificate of replication_user." },
        { "mysql", "sslkey", &type_path, MYSQL(sslkey), BY_RELOAD, .defaults = { "" },
          .meaning = "The key of the certificate in sslcert." },
        START_COMMAND("mysql"),
        { "mysql", "stop_command", &type_command, MYSQL(stop_command), BY_RELOAD, .defaults = { "" },
          .meaning = "A command that stops the database. By default, the agent sends a signal. It also sends the signal if the shutdown has not begun 2 s after the command started." },
        SERVICE_SETTINGS("mysql"),
        HEALTH_OPTIONS("mysql"),
        { "mysql", "rejoin", &type_mysql_rejoin, MYSQL(rejoin), BY_RELOAD, SHARED, .defaults = { "clone" },
          .meaning = "How a former master discards transactions that the new one lacks: by a clone, by undoing them (flashback, MariaDB only), by the first of these that works, or by hand." },
        KEEP_DIVERGED("mysql"),
        CLONE_MAX_RATE("mysql"),
        { "mysql", "sync_relay_log", &type_bool, MYSQL(sync_relay_log), BY_RELOAD, SHARED, .defaults = { "true" },
          .meaning = "Whether a synchronous standby syncs its relay log before it acknowledges a commit. Leave it on: without it, a power failure can lose commits, and a standby that has restarted does not take over until it has caught up." },

        { "mysql_cluster", "user", &type_name, MYSQL_CLUSTER(database.user), BY_RESTART, .defaults = { "mysql" },
          .meaning = "The system user that monitors the server. The server must accept an account with the same name through its socket." },
        { "mysql_cluster", "socket", &type_path, MYSQL_CLUSTER(socket), BY_RESTART, .defaults = { "/run/mysqld/mysqld.sock" },
          .meaning = "The database's Unix socket. In the RHEL family, the default is /var/lib/mysql/mysql.sock." },
        { "mysql_cluster", "health_interval", &type_duration, MYSQL_CLUSTER(database.health_interval), BY_RELOAD, SHARED,
          RANGE(MSEC(50), SEC(3600)), .defaults = { "200ms" },
          .meaning = "The interval between health checks of the server." },
        { "mysql_cluster", "health_timeout", &type_duration, MYSQL_CLUSTER(database.health_timeout), BY_RELOAD, SHARED,
          RANGE(MSEC(10), SEC(3600)), .defaults = { "3s" },
          .meaning = "How long the server can fail to answer before this node loses the service." },

        { "agent", "command", &type_command, AGENT(command), BY_STANDBY,
          .meaning = "The agent program with its arguments. It must speak the [agent protocol](../design/agent-protocol.md)." },
        { "agent", "user", &type_name, AGENT(user), BY_STANDBY,
          .meaning = "The system user that runs the agent and the server." },
        { "agent", "data_dir", &type_path, AGENT(data_dir), BY_STANDBY, .defaults = { "" },
          .meaning = "The server's working directory, by which failoverd finds and kills it if the agent fails. Set it, or the server may still accept writes after another node has taken over." },
        { "agent", "port", &type_port, AGENT(port), BY_STANDBY, .defaults = { "0" },
          .meaning = "The port of the server, or 0 if the server has none. The port must be the same on all members." },
        { "agent", "health_interval", &type_duration, AGENT(health_interval), BY_RELOAD, SHARED, RANGE(MSEC(50), SEC(3600)),
          .defaults = { "500ms" },
          .meaning = "How often the agent must report the state of the server. An agent that stays silent for too long is replaced." },

        { "elastic_ip", "provider", &type_provider, ELASTIC(provider), BY_RESTART,
          .meaning = "How the address is moved: aws, aws-private-ip, aws-route, hetzner, digitalocean, openstack, gcp-alias, gcp-route, azure-ip, azure-probe or command." },
        { "elastic_ip", "address", &type_address_text, ELASTIC(address), BY_RESTART,
          .meaning = "The address that clients use." },
        { "elastic_ip", "instance", &type_text, ELASTIC(instance), BY_RESTART, .defaults = { "" },
          .meaning = "The cloud's id for this instance or its network interface. By default, it comes from the metadata service." },
        { "elastic_ip", "credentials", &type_path, ELASTIC(credentials), BY_RESTART, .defaults = { "" },
          .meaning = "A file with the token or key. By default, failoverd uses its environment, and then the role of the instance." },
        { "elastic_ip", "region", &type_text, ELASTIC(region), BY_RESTART, .defaults = { "" },
          .meaning = "For AWS and OpenStack: the region. By default, it comes from the credentials or the metadata service." },
        { "elastic_ip", "private_address", &type_address_text, ELASTIC(private_address), BY_RESTART, .defaults = { "" },
          .meaning = "For aws and openstack: the private address of this node that the elastic IP maps to. The default is the primary address." },
        { "elastic_ip", "route_tables", &type_route_tables, ELASTIC(route_tables), BY_RESTART, .defaults = { "" },
          .meaning = "For aws-route: the route tables that get the route." },
        { "elastic_ip", "public_ip_id", &type_text, ELASTIC(public_ip_id), BY_RESTART, .defaults = { "" },
          .meaning = "For azure-ip: the resource id of a public address that moves with the private one." },
        { "elastic_ip", "probe_port", &type_port, ELASTIC(port), BY_RESTART, .defaults = { "61000" },
          .meaning = "For azure-probe: the port that the load balancer probes." },
        { "elastic_ip", "command", &type_command, ELASTIC(command), BY_RESTART, .defaults = { "" },
          .meaning = "For provider = command: the executable with its arguments." },
        { "elastic_ip", "release", &type_bool, ELASTIC(release), BY_RESTART, .defaults = { "false" },
          .meaning = "Whether a master detaches the address when it steps down. Otherwise the address stays until the next master takes it." },
        { "elastic_ip", "interval", &type_duration, ELASTIC(interval), BY_RESTART, RANGE(MSEC(100), SEC(3600)), .defaults = { "20s" },
          .meaning = "The longest interval between two polls of the cloud's API. The permissions are tested less often." },
        { "elastic_ip", "timeout", &type_duration, ELASTIC(timeout), BY_RESTART, RANGE(MSEC(100), SEC(600)), .defaults = { "5s" },
          .meaning = "How long one API call may take. A call is also aborted when the lease ends." },
        { "elastic_ip", "budget", &type_duration, ELASTIC(budget), BY_RESTART, RANGE(SEC(1), SEC(3600)), .defaults = { "2min" },
          .meaning = "How long a master tries to get the address before it switches over to a node that can reach the cloud." },
        { "elastic_ip", "endpoint", &type_url, ELASTIC(endpoint), BY_RESTART, .defaults = { "" },
          .meaning = "The URL of the cloud's API. The default is the public endpoint." },
        { "elastic_ip", "metadata_endpoint", &type_url, ELASTIC(metadata_endpoint), BY_RESTART, .defaults = { "http://169.254.169.254" },
          .meaning = "The URL of the cloud's metadata service." },
        { "elastic_ip", "ca_file", &type_path, ELASTIC(ca_file), BY_RESTART, .defaults = { "" },
          .meaning = "The CA certificates for verifying the API's certificate. By default, the system's CAs are used." },
        { "elastic_ip", "user", &type_name, ELASTIC(user), BY_RESTART, .defaults = { "failoverd-cloud" },
          .meaning = "The system user that calls the cloud's API. It must be able to read the credentials." },

        { "vip", "address", &type_prefix, 0, BY_RELOAD,
          .meaning = "The address with a prefix length, as in 10.0.0.100/24. Use the prefix length of the subnet that the address belongs to." },
        { "vip", "interface", &type_interface, VIP(interface), BY_RELOAD, .defaults = { "" },
          .computed = "the interface on the address's network",
          .meaning = "The network interface for the address. The default is the interface that currently has another address in the same network." },
        { "vip", "label", &type_label, VIP(label), BY_RELOAD, .defaults = { "" },
          .meaning = "The label of an IPv4 address, which older tools such as ifconfig show." },
        { "vip", "routes", &type_routes, VIP(routes), BY_RELOAD, .defaults = { "" },
          .meaning = "Routes that come and go with the address; see [Coming from keepalived](../migrate/keepalived.md#routes-and-rules)." },
        { "vip", "rules", &type_rules, VIP(rules), BY_RELOAD, .defaults = { "" },
          .meaning = "Routing rules that come and go with the address." },

        { "check", "plugin", &type_text, CHECK(plugin), BY_RELOAD, .is_secret = true, .defaults = { "" },
          .meaning = "A Nagios plugin with its arguments, run by /bin/sh." },
        { "check", "script", &type_text, CHECK(script), BY_RELOAD, .is_secret = true, .defaults = { "" },
          .meaning = "A command, run by /bin/sh, that must exit with status 0 within timeout." },
        { "check", "tcp", &type_text, CHECK(tcp), BY_RELOAD, .defaults = { "" },
          .meaning = "A HOST:PORT that must accept a connection." },
        { "check", "http", &type_text, CHECK(http), BY_RELOAD, .defaults = { "" },
          .meaning = "An http:// URL that must answer with a status from 200 to 399." },
        { "check", "file", &type_path, CHECK(file), BY_RELOAD, .defaults = { "" },
          .meaning = "A file that must exist." },
        { "check", "max_age", &type_duration, CHECK(max_age), BY_RELOAD, RANGE(0, SEC(2592000)), .defaults = { "0s" },
          .meaning = "For a file check: the maximum time since the file was last modified. 0s allows any age." },
        { "check", "unit", &type_text, CHECK(unit), BY_RELOAD, .defaults = { "" },
          .meaning = "The full name of a systemd unit that must be active." },
        { "check", "process", &type_text, CHECK(process), BY_RELOAD, .defaults = { "" },
          .meaning = "The name of a process that must be running: a plain name, not a pattern or a command line." },
        { "check", "interface", &type_interface, CHECK(interface), BY_RELOAD, .defaults = { "" },
          .meaning = "A network interface that must be up and have a carrier." },
        { "check", "when", &type_when, CHECK(when), BY_RELOAD, .defaults = { "always" },
          .meaning = "When the check runs: always, only on the master, or only on a standby." },
        { "check", "interval", &type_duration, CHECK(interval), BY_RELOAD, SHARED, RANGE(MSEC(50), SEC(3600)), .defaults = { "2s" },
          .meaning = "The time from the start of one run to the start of the next. Runs never overlap." },
        { "check", "timeout", &type_duration, CHECK(timeout), BY_RELOAD, SHARED, RANGE(MSEC(10), SEC(3600)), .defaults = { "5s" },
          .meaning = "How long one run may take. A plugin that takes longer is killed, and its result is ignored." },
        { "check", "rise", &type_number, CHECK(rise), BY_RELOAD, SHARED, RANGE(1, 100), .defaults = { "2" },
          .meaning = "How many good results in a row make a failing (red) check pass (green)." },
        { "check", "fall", &type_number, CHECK(fall), BY_RELOAD, SHARED, RANGE(1, 100), .defaults = { "3" },
          .meaning = "How many bad results in a row make the check fail (red)." },
        { "check", "warning_is_bad", &type_bool, CHECK(warning_is_bad), BY_RELOAD, SHARED, .defaults = { "false" },
          .meaning = "Whether WARNING (exit status 1) counts as CRITICAL." },
        { "check", "unknown_is_bad", &type_bool, CHECK(unknown_is_bad), BY_RELOAD, SHARED, .defaults = { "false" },
          .meaning = "Whether UNKNOWN, a timeout and a broken plugin count as CRITICAL." },
        { "check", "user", &type_name, CHECK(user), BY_RELOAD, .defaults = { "nobody" },
          .meaning = "The system user that runs the plugin or script." },

        { "hook", "on", &type_hook_point, HOOK(on), BY_RELOAD, .computed = "the block's title",
          .meaning = "The point at which the hook runs." },
        { "hook", "command", &type_text, HOOK(command), BY_RELOAD, .is_secret = true,
          .meaning = "The command, which is run by /bin/sh." },
        { "hook", "user", &type_name, HOOK(user), BY_RELOAD, .defaults = { "nobody" },
          .meaning = "The system user that runs the command." },
        { "hook", "timeout", &type_duration, HOOK(timeout), BY_RELOAD, SHARED, RANGE(MSEC(100), SEC(600)), .defaults = { "10s" },
          .meaning = "How long the command may run before it is killed and counts as failed." },
        { "hook", "must_succeed", &type_bool, HOOK(must_succeed), BY_RELOAD, SHARED, .defaults = { "false" },
          .meaning = "If true, a failed before_demote hook cancels the switchover, unless the node is failing or stopping. A failed before_promote hook cancels the promotion, and a failed before_restart hook the restart. A failed after_demote or after_promote hook is retried." },

        { "fence", "agent", &type_text, FENCE(agent), BY_RELOAD,
          .meaning = "The fence agent: a name in /usr/sbin, such as fence_ipmilan, or an absolute path." },
        { "fence", "options", &type_fence_options, FENCE(options), BY_RELOAD, .defaults = { "" },
          .meaning = "The agent's options, each as NAME=VALUE. Passwords and tokens belong in secrets_file." },
        { "fence", "secrets_file", &type_path, FENCE(secrets_file), BY_RELOAD, .defaults = { "" },
          .meaning = "A file with more options for the agent, one NAME=VALUE on each line. Make it readable only by root. failoverd reads it at startup and at each reload." },
        { "fence", "user", &type_name, FENCE(user), BY_RELOAD, .defaults = { "failoverd-fence" },
          .meaning = "The system user that runs the agent." },
        { "fence", "timeout", &type_duration, FENCE(timeout), BY_RELOAD, SHARED, RANGE(SEC(1), SEC(600)), .defaults = { "30s" },
          .meaning = "How long the agent may run before it is killed and the device counts as failed." },
        { "fence", "interval", &type_duration, FENCE(interval), BY_RELOAD, SHARED, RANGE(SEC(1), SEC(86400)), .defaults = { "5min" },
          .meaning = "How often the device is asked for the power state, as a test." },

        { "gossip", "enabled", &type_bool, GOSSIP(enabled), BY_RESTART, .defaults = { "true" },
          .meaning = "Whether this node takes part in gossip. Without gossip, a failover still works, but takes longer." },
        { "gossip", "profile", &type_gossip_profile, GOSSIP(profile), BY_ALL, .defaults = { "lan" },
          .meaning = "The kind of network between the members of the pool, as in serf. It must be the same on all of them." },
        { "gossip", "advertise", &type_address, GOSSIP(advertise), BY_RESTART, .computed = "the address in this node's member block",
          .meaning = "The address at which the pool reaches this node." },
        { "gossip", "join", &type_contacts, GOSSIP(join), BY_RELOAD, .defaults = { "" },
          .meaning = "Other members of the pool, such as serf agents, each as ADDRESS, HOST, ADDRESS:PORT or HOST:PORT. It is enough that one of them answers." },
        { "gossip", "tags", &type_tags, GOSSIP(tags), BY_RELOAD, .defaults = { "" },
          .meaning = "This node's tags in the pool, each as KEY=VALUE, with at most 512 bytes in total." },
        { "gossip", "key", &type_key, GOSSIP(key), BY_ALL, .is_secret = true, .defaults = { "" },
          .meaning = "The encryption key: 16, 24 or 32 bytes in base64, the same in the whole pool. Without it, a closed cluster makes its own." },
        { "gossip", "keyring_file", &type_path, GOSSIP(keyring_file), BY_RESTART, .defaults = { "" },
          .meaning = "A file with the keys in the format of serf. It overrides key, and follows changes at run time." },
        { "gossip", "label", &type_pool_label, GOSSIP(label), BY_ALL, .defaults = { "" },
          .meaning = "A label that keeps pools apart even if they can reach each other. Only serf agents newer than 0.9 support it." },
        { "gossip", "rpc_listen", &type_endpoint, GOSSIP(rpc_listen), BY_RESTART, .defaults = { "" },
          .meaning = "The address on which to listen for serf's own client, for example 127.0.0.1:7373. Without it, that client cannot connect." },
        { "gossip", "rpc_key", &type_text, GOSSIP(rpc_key), BY_RESTART, .is_secret = true, .defaults = { "" },
          .meaning = "The token that serf's client must pass with -rpc-auth. Without it, only local administrators can use that client." },

        { "handler", "events", &type_events, HANDLER(events), BY_RELOAD, .computed = "the block's title",
          .meaning = "The events that trigger the handler, such as master-changed; see [the list](../integrate/scripts.md#events)." },
        { "handler", "command", &type_text, HANDLER(command), BY_RELOAD,
          .meaning = "The command, which is run by /bin/sh." },
        { "handler", "user", &type_name, HANDLER(user), BY_RELOAD, .defaults = { "nobody" },
          .meaning = "The system user that runs the command." },
        { "handler", "timeout", &type_duration, HANDLER(timeout), BY_RELOAD, RANGE(MSEC(100), SEC(3600)), .defaults = { "30s" },
          .meaning = "How long the command may run before it is killed, together with all processes that it has started." },
};
/* clang-format on */

const size_t conf_n_sections = sizeof(conf_sections) / sizeof(conf_sections[0]);
const size_t conf_n_options = sizeof(conf_options) / sizeof(conf_options[0]);
_Static_assert(sizeof(conf_sections) / sizeof(conf_sections[0]) <= CONF_SECTIONS_MAX,
               "CONF_SECTIONS_MAX is too low");

const struct conf_option *conf_option_find(const char *section, const char *key)
{
        for (size_t i = 0; i < conf_n_options; i++) {
                if (strcmp(conf_options[i].key, key) == 0 &&
                    strcmp(conf_options[i].section, section) == 0)
                        return &conf_options[i];
        }
        return NULL;
}

const struct conf_option *conf_option_next(const struct conf_section *section,
                                           const struct conf_option *o)
{
        for (o = o ? o + 1 : conf_options; o < conf_options + conf_n_options; o++) {
                if (strcmp(o->section, section->name) == 0)
                        return o;
        }
        return NULL;
}

const char *conf_option_default(const struct conf_option *option, enum conf_profile profile)
{
        return option->defaults[profile] ? option->defaults[profile] : option->defaults[0];
}

bool conf_option_is_list(const char *key)
{
        for (size_t i = 0; i < conf_n_options; i++) {
                if (conf_options[i].type->list_max > 0 && strcmp(conf_options[i].key, key) == 0)
                        return true;
        }
        return false;
}

const struct conf_section *conf_section_find(const char *name)
{
        for (size_t i = 0; i < conf_n_sections; i++) {
                if (strcmp(conf_sections[i].name, name) == 0)
                        return &conf_sections[i];
        }
        return NULL;
}
