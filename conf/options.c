/* Each option in one row: what reads it, where it goes, what it is without being given, and why. */
#include "conf/options.h"

#include <string.h>

#include "conf/check.h"
#include "conf/complete.h"

#define MSEC(n) ((n)*USEC_PER_MSEC)
#define SEC(n) ((n)*USEC_PER_SEC)
#define MIB(n) (UINT64_C(1024) * 1024 * (n))

#define NODE(field) offsetof(struct conf_node, field)
#define CLUSTER(field) offsetof(struct conf_cluster, field)
#define MEMBER(field) offsetof(struct conf_member, field)
#define TLS(field) offsetof(struct conf_tls, field)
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
const char *const conf_effects[EFFECTS] = {
        [BY_RELOAD]  = "reload",
        [BY_RESTART] = "restart",
        [BY_STANDBY] = "restart as standby",
        [BY_ALL]     = "restart of all",
        [BY_MEMBER]  = "member update",
};

const struct conf_section conf_sections[] = {
        { "node", .is_titled = true, INSIDE(conf, node), .complete = complete_node,
          .meaning = "This machine. The one block that differs from node to node." },
        { "cluster", .is_titled = true, INSIDE(conf, cluster), .check = check_cluster,
          .meaning = "All machines that vote, the same on each of them." },
        { "member", .parent = "cluster", .is_titled = true, LIST(conf_cluster, members, conf_member, "members in a cluster"),
          .check = check_member,
          .meaning = "One machine of the cluster; its title is the title of the node block there." },
        { "tls", INSIDE(conf, tls), .complete = complete_tls, .check = check_tls,
          .meaning = "Encryption and certificates, between members and for clients; see [security.md](security.md)." },
        { "service", .is_titled = true, LIST(conf, services, conf_service, "services"),
          .complete = complete_service, .check = check_service,
          .meaning = "What has one master at a time: a database, addresses, or both." },
        { "postgres", .parent = "service", DATABASE(conf_postgres),
          .complete = complete_postgres, .check = check_database,
          .meaning = "The PostgreSQL server of this node that belongs to the service." },
        { "mysql", .parent = "service", DATABASE(conf_mysql), .check = check_database,
          .meaning = "The MariaDB or MySQL server of this node that belongs to the service; see [mariadb.md](mariadb.md)." },
        { "mysql_cluster", .parent = "service", .at = SERVICE(observer), .size = sizeof(struct conf_mysql_cluster), .max = 1,
          .plural = "mysql_cluster block in a service", .complete = complete_observer,
          .meaning = "This node's server of a Galera cluster or of Group Replication, which is only observed; see [mysql-clusters.md](mysql-clusters.md)." },
        { "agent", .parent = "service", DATABASE(conf_database), .check = check_agent,
          .meaning = "Any other server of this node that belongs to the service, by a program that looks after it; see [agents.md](agents.md)." },
        { "elastic_ip", .parent = "service", LIST(conf_service, elastic_ips, conf_elastic_ip, "elastic_ip blocks in a service"),
          .check = check_elastic_ip,
          .meaning = "An address that a cloud has to lead to the master; a service may have several. See [cloud.md](cloud.md)." },
        { "vip", .parent = "service", LIST(conf_service, vips, conf_vip, "vip blocks in a service"), .check = check_vip,
          .meaning = "An address that moves with the master; a service may have several." },
        { "check", .parent = "service", .is_titled = true, LIST(conf_service, checks, conf_check, "checks in a service"),
          .check = check_check,
          .meaning = "Judges whether this node can do the work of the service, by one of plugin, tcp, http, file and unit; see [checks.md](checks.md)." },
        { "hook", .parent = "service", .is_titled = true, LIST(conf_service, hooks, conf_hook, "hooks in a service"),
          .complete = complete_hook, .check = check_hook,
          .meaning = "A command that is a step in each change of master; see [hooks.md](hooks.md). The hooks of one point are run in the order of the file." },
        { "gossip", INSIDE(conf, gossip), .complete = complete_gossip, .check = check_gossip,
          .meaning = "Failure detection, events and queries: a pool that agents of HashiCorp's serf can join." },
        { "handler", .parent = "gossip", .is_titled = true, LIST(conf_gossip, handlers, conf_handler, "handlers"),
          .complete = complete_handler, .check = check_handler,
          .meaning = "A command that is run when something happens; see [handlers.md](handlers.md). The handlers of one event are run in the order of the files." },
};

const struct conf_option conf_options[] = {
        { "node", "address", &type_address, NODE(address), BY_RESTART,
          .computed = "that of the member entry",
          .meaning = "The address on which this node listens for members and for the API." },
        { "node", "data_dir", &type_path, NODE(data_dir), BY_RESTART, .defaults = { "/var/lib/failoverd" },
          .meaning = "Directory for the log of the cluster and its snapshots; must survive a reboot." },
        { "node", "run_dir", &type_path, NODE(run_dir), BY_RESTART, .defaults = { "/run/failoverd" },
          .meaning = "Directory for sockets and run-time state; may be emptied at boot." },
        { "node", "user", &type_name, NODE(user), BY_RESTART, .defaults = { "failoverd" },
          .meaning = "The user of the engine process, which uses the network and has no privileges." },
        { "node", "libexec_dir", &type_path, NODE(libexec_dir), BY_RESTART, .defaults = { "" },
          .computed = "../libexec/failoverd, seen from failoverd itself",
          .meaning = "Directory of the agent programs." },
        { "node", "log_level", &type_log_level, NODE(log_level), BY_RELOAD, .defaults = { "info" },
          .meaning = "The least important messages that are written to the journal." },
        { "node", "patroni_metrics", &type_bool, NODE(patroni_metrics), BY_RELOAD, .defaults = { "false" },
          .meaning = "Whether /metrics also has Patroni's names for each PostgreSQL service, so that boards made for Patroni keep working." },
        { "node", "snapshot_size", &type_size, NODE(snapshot_size), BY_RELOAD, RANGE(MIB(1), MIB(1024)), .defaults = { "16MiB" },
          .meaning = "How much the log may grow before a snapshot replaces it; for a larger store, the log may grow to the size of the store." },
        { "node", "snapshot_age", &type_duration, NODE(snapshot_age), BY_RELOAD, RANGE(SEC(60), SEC(2592000)), .defaults = { "6h" },
          .meaning = "After this time, a snapshot replaces the log even if it has grown less." },

        { "cluster", "profile", &type_profile, CLUSTER(profile), BY_ALL, .defaults = { "lan" },
          .meaning = "How fast the network and the disks are: the defaults of all times that say \"by profile\"." },
        { "cluster", "heartbeat", &type_duration, CLUSTER(heartbeat), BY_ALL, RANGE(MSEC(5), SEC(60)),
          .defaults = { "25ms", "50ms", "150ms" },
          .meaning = "Interval at which the leader of the cluster reports to the other members; at most a third of election_timeout." },
        { "cluster", "election_timeout", &type_duration, CLUSTER(election_timeout), BY_ALL, RANGE(MSEC(20), SEC(300)),
          .defaults = { "80ms", "150ms", "500ms" },
          .meaning = "How long a member waits for the leader before it stands for election; the actual time is random, up to twice as long." },

        { "member", "address", &type_address, MEMBER(address), BY_MEMBER,
          .meaning = "The address at which the other members reach this one." },
        { "member", "role", &type_role, MEMBER(role), BY_MEMBER, .defaults = { "member" },
          .meaning = "A member may hold services; a witness only votes; an observer has a copy of the store and never votes." },
        { "member", "site", &type_site, MEMBER(site), BY_RELOAD, .defaults = { "" },
          .meaning = "The zone or building of the machine. Among equal candidates, one at the site of the last master is chosen." },
        { "member", "api_port", &type_port, MEMBER(api_port), BY_MEMBER, .defaults = { "4001" },
          .meaning = "The port for clients: failoverctl, health checks, the key store." },
        { "member", "raft_port", &type_port, MEMBER(raft_port), BY_MEMBER, .defaults = { "7001" },
          .meaning = "The port for the other members." },
        { "member", "gossip_port", &type_port, MEMBER(gossip_port), BY_RESTART, .defaults = { "7946" },
          .meaning = "The port for gossip, TCP and UDP." },

        { "tls", "enabled", &type_bool, TLS(enabled), BY_RELOAD, .computed = "true if the block is written",
          .meaning = "Whether this member uses TLS." },
        { "tls", "peers", &type_need, TLS(peers), BY_RELOAD, .defaults = { "required" },
          .meaning = "Whether the other members must use TLS; optional keeps nobody out, and is for the time in which a cluster goes over." },
        { "tls", "clients", &type_need, TLS(clients), BY_RELOAD, .defaults = { "required" },
          .meaning = "Whether clients on other machines must use TLS; health checks never have to." },
        { "tls", "ca_file", &type_path, TLS(ca_file), BY_RELOAD, .defaults = { "" }, .computed = "DATA_DIR/tls/ca.crt",
          .meaning = "The certificates of the CAs that are trusted, if you have your own. All files are in PEM format, and are read again when they change." },
        { "tls", "cert_file", &type_path, TLS(cert_file), BY_RELOAD, .defaults = { "" }, .computed = "DATA_DIR/tls/member.crt",
          .meaning = "The certificate of this member, with its name in it, followed by those of intermediate CAs." },
        { "tls", "key_file", &type_path, TLS(key_file), BY_RELOAD, .defaults = { "" }, .computed = "DATA_DIR/tls/member.key",
          .meaning = "Its key, without a passphrase, readable for the user of the engine." },
        { "tls", "crl_file", &type_path, TLS(crl_file), BY_RELOAD, .defaults = { "" },
          .meaning = "The revocation lists of your CAs; none if empty." },

        { "service", "ttl", &type_duration, SERVICE(ttl), BY_ALL, RANGE(MSEC(500), SEC(3600)),
          .defaults = { "1s", "3s", "10s" },
          .meaning = "How long a lease is valid without a renewal; no other node takes over before it has expired." },
        { "service", "renew", &type_duration, SERVICE(renew), BY_ALL, RANGE(MSEC(10), SEC(720)),
          .computed = "a tenth of ttl",
          .meaning = "How often the master renews its lease; from a tenth to a fifth of ttl." },
        { "service", "mode", &type_mode, SERVICE(mode), BY_RELOAD, .defaults = { "automatic" },
          .meaning = "Whether a failover is automatic or waits for an operator." },
        { "service", "replication", &type_replication, SERVICE(replication), BY_RELOAD, .defaults = { "async" },
          .meaning = "Whether commits wait for standbys: never (async), as long as there is one (sync), or always (strict)." },
        { "service", "sync_standbys", &type_standbys, SERVICE(sync_standbys), BY_RELOAD, .defaults = { "1" },
          .meaning = "How many standbys a commit waits for: so many chosen ones, or with ANY the fastest of all." },
        { "service", "sync_site", &type_sync_site, SERVICE(sync_site), BY_RELOAD, .defaults = { "any" },
          .meaning = "With other, one of the standbys that a commit waits for is at another site than the master." },
        { "service", "max_loss", &type_size, SERVICE(max_loss), BY_RELOAD, RANGE(0, MIB(1024) * 1024),
          .defaults = { "16MiB" },
          .meaning = "The largest known data loss at which a standby is still promoted automatically." },
        { "service", "max_lost_transactions", &type_number, SERVICE(max_lost_transactions), BY_RELOAD,
          RANGE(0, 1000000000), .defaults = { "10000" },
          .meaning = "The same for a database with GTIDs, where transactions are counted instead of bytes." },
        { "service", "priority", &type_number, SERVICE(priority), BY_RELOAD, RANGE(0, 1000000), .defaults = { "100" },
          .meaning = "Priority of this node: among equally good candidates, the highest is chosen." },
        { "service", "demote_soft", &type_duration, SERVICE(demote_soft), BY_ALL, RANGE(MSEC(1), SEC(600)),
          .defaults = { "200ms", "500ms", "1500ms" },
          .meaning = "How long a clean release of the service may take before it is forced." },
        { "service", "demote_hard", &type_duration, SERVICE(demote_hard), BY_ALL, RANGE(MSEC(1), SEC(600)),
          .defaults = { "50ms", "200ms", "500ms" },
          .meaning = "How long a forced release may take after that; it ends before the lease expires." },
        { "service", "on_crash", &type_on_crash, SERVICE(on_crash), BY_RELOAD, .defaults = { "failover" },
          .meaning = "Whether a standby replaces a crashed database at once, or the database is restarted in place." },
        { "service", "on_unhealthy", &type_mode, SERVICE(on_unhealthy), BY_RELOAD, .defaults = { "automatic" },
          .meaning = "Whether a master that runs but stays unhealthy switches over to a healthy node automatically, or waits for an operator." },
        { "service", "on_upgrade", &type_mode, SERVICE(on_upgrade), BY_RELOAD, .defaults = { "automatic" },
          .meaning = "Whether a database whose programs were upgraded is restarted automatically, a master after a switchover, or waits for an operator." },
        { "service", "members", &type_members, 0, BY_ALL, .computed = "all with role member",
          .meaning = "Who may hold the service. \"*\" in the list stands for all with role member, including those that join later." },

        { "postgres", "data_dir", &type_path, POSTGRES(database.data_dir), BY_STANDBY,
          .meaning = "The data directory of the database." },
        { "postgres", "version", &type_version, POSTGRES(version), BY_STANDBY, .defaults = { "0" },
          .meaning = "The major version; 0 reads it from PG_VERSION in the data directory." },
        { "postgres", "user", &type_name, POSTGRES(database.user), BY_STANDBY, .defaults = { "postgres" },
          .meaning = "The user of the operating system who owns the database, and the database's superuser of that name." },
        { "postgres", "port", &type_port, POSTGRES(database.port), BY_STANDBY, .defaults = { "5432" },
          .meaning = "The port of the database." },
        { "postgres", "bin_dir", &type_path, POSTGRES(bin_dir), BY_STANDBY, .defaults = { "" },
          .computed = "/usr/lib/postgresql/VERSION/bin",
          .meaning = "Where pg_ctl, pg_rewind and pg_basebackup of that version are." },
        { "postgres", "config_file", &type_path, POSTGRES(config_file), BY_STANDBY, .defaults = { "" },
          .meaning = "postgresql.conf, if it is neither in the data directory nor where Debian's tools put it." },
        { "postgres", "socket_dir", &type_path, POSTGRES(socket_dir), BY_STANDBY, .defaults = { "/var/run/postgresql" },
          .meaning = "Where the database has its local socket." },
        { "postgres", "listen", &type_text, POSTGRES(listen), BY_STANDBY, .defaults = { "*" },
          .meaning = "The addresses on which the database listens, as in its option listen_addresses." },
        { "postgres", "replication_user", &type_name, POSTGRES(replication_user), BY_STANDBY, .defaults = { "failoverd" },
          .meaning = "The role with which standbys stream from the primary and rewind." },
        { "postgres", "passfile", &type_path, POSTGRES(passfile), BY_RELOAD, .defaults = { "" },
          .meaning = "The file with the password of that role, in the format of .pgpass; none if empty." },
        { "postgres", "start_command", &type_command, POSTGRES(start_command), BY_RELOAD, .defaults = { "" },
          .meaning = "Starts the database instead of pg_ctl." },
        { "postgres", "stop_command", &type_command, POSTGRES(stop_command), BY_RELOAD, .defaults = { "" },
          .meaning = "Stops the database instead of pg_ctl; if it has not begun to after 2 s, a signal does." },
        { "postgres", "health_interval", &type_duration, POSTGRES(database.health_interval), BY_RELOAD, RANGE(MSEC(50), SEC(3600)),
          .defaults = { "500ms" },
          .meaning = "Interval between health checks of the database; a crash is noticed at once, without them." },
        { "postgres", "health_timeout", &type_duration, POSTGRES(health_timeout), BY_RELOAD, RANGE(MSEC(10), SEC(3600)),
          .defaults = { "1s" },
          .meaning = "How long the answer to a health check may take." },
        { "postgres", "disk_timeout", &type_duration, POSTGRES(disk_timeout), BY_RELOAD, RANGE(MSEC(100), SEC(600)),
          .defaults = { "10s" },
          .meaning = "How long a small write to the database's disk may take before the disk counts as hanging and a standby takes over." },
        { "postgres", "rise", &type_number, POSTGRES(rise), BY_RELOAD, RANGE(1, 100), .defaults = { "2" },
          .meaning = "How many good answers in a row make the database healthy." },
        { "postgres", "fall", &type_number, POSTGRES(fall), BY_RELOAD, RANGE(1, 100), .defaults = { "3" },
          .meaning = "How many bad answers in a row make it unhealthy." },
        { "postgres", "rejoin", &type_rejoin, POSTGRES(rejoin), BY_RELOAD, .defaults = { "rewind,clone" },
          .meaning = "How a former master becomes a standby again: by pg_rewind, with a new copy, by the first that works, or by hand." },
        { "postgres", "keep_diverged", &type_bool, POSTGRES(keep_diverged), BY_RELOAD, .defaults = { "true" },
          .meaning = "Whether a new copy leaves the old data directory under another name." },

        { "mysql", "data_dir", &type_path, MYSQL(database.data_dir), BY_STANDBY, .defaults = { "/var/lib/mysql" },
          .meaning = "The data directory of the database." },
        { "mysql", "user", &type_name, MYSQL(database.user), BY_STANDBY, .defaults = { "mysql" },
          .meaning = "The user of the operating system who owns the database, and the account of that name that the server lets in by its socket." },
        { "mysql", "port", &type_port, MYSQL(database.port), BY_STANDBY, .defaults = { "3306" },
          .meaning = "The port of the database." },
        { "mysql", "bin_dir", &type_path, MYSQL(bin_dir), BY_STANDBY, .defaults = { "" },
          .computed = "where distributions have them",
          .meaning = "Where mariadbd, or mysqld, and its programs are." },
        { "mysql", "config_file", &type_path, MYSQL(config_file), BY_STANDBY, .defaults = { "" },
          .meaning = "An option file that the server reads instead of the usual ones." },
        { "mysql", "socket", &type_path, MYSQL(socket), BY_STANDBY, .defaults = { "/run/mysqld/mysqld.sock" },
          .meaning = "The local socket of the database." },
        { "mysql", "copy_port", &type_port, MYSQL(copy_port), BY_STANDBY, .defaults = { "4444" },
          .meaning = "The port on which this node receives a copy of the master; open only meanwhile, and of use only to the master." },
        { "mysql", "replication_user", &type_name, MYSQL(replication_user), BY_STANDBY, .defaults = { "failoverd" },
          .meaning = "The account with which standbys replicate from the master; failoverd creates it." },
        { "mysql", "passfile", &type_path, MYSQL(passfile), BY_RELOAD, .defaults = { "" },
          .meaning = "The file with the password of that account in its first line, or as in an option file; none if empty." },
        { "mysql", "start_command", &type_command, MYSQL(start_command), BY_RELOAD, .defaults = { "" },
          .meaning = "Starts the database, instead of the agent itself." },
        { "mysql", "stop_command", &type_command, MYSQL(stop_command), BY_RELOAD, .defaults = { "" },
          .meaning = "Stops the database, instead of a signal; if it has not begun to after 2 s, a signal does." },
        { "mysql", "health_interval", &type_duration, MYSQL(database.health_interval), BY_RELOAD, RANGE(MSEC(50), SEC(3600)),
          .defaults = { "500ms" },
          .meaning = "Interval between health checks of the database; a crash is noticed at once, without them." },
        { "mysql", "health_timeout", &type_duration, MYSQL(health_timeout), BY_RELOAD, RANGE(MSEC(10), SEC(3600)),
          .defaults = { "1s" },
          .meaning = "How long the answer to a health check may take." },
        { "mysql", "disk_timeout", &type_duration, MYSQL(disk_timeout), BY_RELOAD, RANGE(MSEC(100), SEC(600)),
          .defaults = { "10s" },
          .meaning = "How long a small write to the database's disk may take before the disk counts as hanging and a standby takes over." },
        { "mysql", "rise", &type_number, MYSQL(rise), BY_RELOAD, RANGE(1, 100), .defaults = { "2" },
          .meaning = "How many good answers in a row make the database healthy." },
        { "mysql", "fall", &type_number, MYSQL(fall), BY_RELOAD, RANGE(1, 100), .defaults = { "3" },
          .meaning = "How many bad answers in a row make it unhealthy." },
        { "mysql", "rejoin", &type_mysql_rejoin, MYSQL(rejoin), BY_RELOAD, .defaults = { "clone" },
          .meaning = "Whether a former master whose last transactions the new one does not have gets a new copy by itself (clone), undoes them (flashback, MariaDB only), tries both (flashback,clone), or waits for an operator (manual)." },
        { "mysql", "keep_diverged", &type_bool, MYSQL(keep_diverged), BY_RELOAD, .defaults = { "true" },
          .meaning = "Whether a new copy leaves the old data directory under another name." },

        { "mysql_cluster", "user", &type_name, MYSQL_CLUSTER(database.user), BY_RESTART, .defaults = { "mysql" },
          .meaning = "The user of the operating system who observes, and the account of that name that the server lets in by its socket." },
        { "mysql_cluster", "socket", &type_path, MYSQL_CLUSTER(socket), BY_RESTART, .defaults = { "/run/mysqld/mysqld.sock" },
          .meaning = "The local socket of the database." },
        { "mysql_cluster", "health_interval", &type_duration, MYSQL_CLUSTER(database.health_interval), BY_RELOAD,
          RANGE(MSEC(50), SEC(3600)), .defaults = { "200ms" },
          .meaning = "Interval between two looks at the server." },
        { "mysql_cluster", "health_timeout", &type_duration, MYSQL_CLUSTER(health_timeout), BY_RELOAD,
          RANGE(MSEC(10), SEC(3600)), .defaults = { "3s" },
          .meaning = "How long the server may be silent before it loses the service." },

        { "agent", "command", &type_command, AGENT(command), BY_STANDBY,
          .meaning = "The program that looks after the server, with its arguments; it speaks the [agent protocol](agent-protocol.md)." },
        { "agent", "user", &type_name, AGENT(user), BY_STANDBY,
          .meaning = "The user of the operating system who runs that program, and the server." },
        { "agent", "data_dir", &type_path, AGENT(data_dir), BY_STANDBY, .defaults = { "" },
          .meaning = "The working directory of the server, where failoverd itself finds and kills it if the program fails; without it, nobody takes over from a server that such a program has left open." },
        { "agent", "port", &type_port, AGENT(port), BY_STANDBY, .defaults = { "0" },
          .meaning = "The port of the server, the same on all members; 0 if it has none." },
        { "agent", "health_interval", &type_duration, AGENT(health_interval), BY_RELOAD, RANGE(MSEC(50), SEC(3600)),
          .defaults = { "500ms" },
          .meaning = "How often the program must report the state of the server; after too long a silence, it is replaced." },

        { "elastic_ip", "provider", &type_provider, ELASTIC(provider), BY_RESTART,
          .meaning = "How it is moved: aws, aws-private-ip, aws-route, hetzner, digitalocean, openstack, gcp-alias, gcp-route, azure-ip, azure-probe or command." },
        { "elastic_ip", "address", &type_address_text, ELASTIC(address), BY_RESTART,
          .meaning = "The address that clients use." },
        { "elastic_ip", "instance", &type_text, ELASTIC(instance), BY_RESTART, .defaults = { "" },
          .meaning = "This machine, or its network interface, as the cloud names it; by default its metadata are asked." },
        { "elastic_ip", "credentials", &type_path, ELASTIC(credentials), BY_RESTART, .defaults = { "" },
          .meaning = "A file with the token or key; by default failoverd's environment, then the role of the machine." },
        { "elastic_ip", "region", &type_text, ELASTIC(region), BY_RESTART, .defaults = { "" },
          .meaning = "AWS and OpenStack: the region; by default that of the credentials, or of the metadata." },
        { "elastic_ip", "private_address", &type_address_text, ELASTIC(private_address), BY_RESTART, .defaults = { "" },
          .meaning = "aws and openstack: the address of this machine that it leads to; by default the primary one." },
        { "elastic_ip", "route_tables", &type_route_tables, ELASTIC(route_tables), BY_RESTART, .defaults = { "" },
          .meaning = "aws-route: the tables that get the route." },
        { "elastic_ip", "public_ip_id", &type_text, ELASTIC(public_ip_id), BY_RESTART, .defaults = { "" },
          .meaning = "azure-ip: the resource id of a public address that moves with the private one." },
        { "elastic_ip", "probe_port", &type_port, ELASTIC(port), BY_RESTART, .defaults = { "61000" },
          .meaning = "azure-probe: the port that the load balancer probes." },
        { "elastic_ip", "command", &type_command, ELASTIC(command), BY_RESTART, .defaults = { "" },
          .meaning = "command: the executable, with its arguments." },
        { "elastic_ip", "release", &type_bool, ELASTIC(release), BY_RESTART, .defaults = { "false" },
          .meaning = "Whether a master that steps down detaches it; otherwise it stays until the next one takes it." },
        { "elastic_ip", "interval", &type_duration, ELASTIC(interval), BY_RESTART, RANGE(MSEC(100), SEC(3600)), .defaults = { "20s" },
          .meaning = "The longest time between two looks at where it is." },
        { "elastic_ip", "timeout", &type_duration, ELASTIC(timeout), BY_RESTART, RANGE(MSEC(100), SEC(600)), .defaults = { "5s" },
          .meaning = "How long one call may take; the end of the lease ends it sooner." },
        { "elastic_ip", "budget", &type_duration, ELASTIC(budget), BY_RESTART, RANGE(SEC(1), SEC(3600)), .defaults = { "2min" },
          .meaning = "How long a master tries to get it before it hands over to a node that reaches the cloud." },
        { "elastic_ip", "endpoint", &type_url, ELASTIC(endpoint), BY_RESTART, .defaults = { "" },
          .meaning = "The cloud's API; by default the public one." },
        { "elastic_ip", "metadata_endpoint", &type_url, ELASTIC(metadata_endpoint), BY_RESTART, .defaults = { "http://169.254.169.254" },
          .meaning = "The cloud's metadata service." },
        { "elastic_ip", "ca_file", &type_path, ELASTIC(ca_file), BY_RESTART, .defaults = { "" },
          .meaning = "The certificates that the API's must come from; by default those of the system." },
        { "elastic_ip", "user", &type_name, ELASTIC(user), BY_RESTART, .defaults = { "failoverd-cloud" },
          .meaning = "The user of the operating system who talks to the cloud, and must be able to read the credentials." },

        { "vip", "address", &type_prefix, 0, BY_RELOAD,
          .meaning = "The address with its prefix length, as in 10.0.0.100/24, which is the network whose machines reach it directly." },
        { "vip", "interface", &type_interface, VIP(interface), BY_RELOAD, .defaults = { "" },
          .computed = "the one on that network",
          .meaning = "The network interface for the address; by default the one that has another address of the same network at that time." },
        { "vip", "label", &type_label, VIP(label), BY_RELOAD, .defaults = { "" },
          .meaning = "The label of an IPv4 address, as old tools show it." },

        { "check", "plugin", &type_text, CHECK(plugin), BY_RELOAD, .is_secret = true, .defaults = { "" },
          .meaning = "A Nagios plugin with its arguments, run by /bin/sh." },
        { "check", "tcp", &type_text, CHECK(tcp), BY_RELOAD, .defaults = { "" },
          .meaning = "HOST:PORT that must accept a connection." },
        { "check", "http", &type_text, CHECK(http), BY_RELOAD, .defaults = { "" },
          .meaning = "An http:// address that must answer with a status from 200 to 399." },
        { "check", "file", &type_path, CHECK(file), BY_RELOAD, .defaults = { "" },
          .meaning = "A file that must exist." },
        { "check", "max_age", &type_duration, CHECK(max_age), BY_RELOAD, RANGE(0, SEC(2592000)), .defaults = { "0s" },
          .meaning = "How long ago that file may have been modified; 0s allows any age." },
        { "check", "unit", &type_text, CHECK(unit), BY_RELOAD, .defaults = { "" },
          .meaning = "A systemd unit that must be active, by its full name." },
        { "check", "when", &type_when, CHECK(when), BY_RELOAD, .defaults = { "always" },
          .meaning = "In which role of this node the check runs and counts." },
        { "check", "interval", &type_duration, CHECK(interval), BY_RELOAD, RANGE(MSEC(50), SEC(3600)), .defaults = { "2s" },
          .meaning = "From the beginning of one look to that of the next; looks never overlap." },
        { "check", "timeout", &type_duration, CHECK(timeout), BY_RELOAD, RANGE(MSEC(10), SEC(3600)), .defaults = { "5s" },
          .meaning = "How long a look may take; a plugin is then ended and does not vote." },
        { "check", "rise", &type_number, CHECK(rise), BY_RELOAD, RANGE(1, 100), .defaults = { "2" },
          .meaning = "How many good results in a row make a red check green." },
        { "check", "fall", &type_number, CHECK(fall), BY_RELOAD, RANGE(1, 100), .defaults = { "3" },
          .meaning = "How many bad results in a row make it red." },
        { "check", "warning_is_bad", &type_bool, CHECK(warning_is_bad), BY_RELOAD, .defaults = { "false" },
          .meaning = "Whether WARNING, exit status 1, counts like CRITICAL." },
        { "check", "unknown_is_bad", &type_bool, CHECK(unknown_is_bad), BY_RELOAD, .defaults = { "false" },
          .meaning = "Whether UNKNOWN, a time-out and a broken plugin count like CRITICAL." },
        { "check", "user", &type_name, CHECK(user), BY_RELOAD, .defaults = { "nobody" },
          .meaning = "The user of the operating system that runs the plugin." },

        { "hook", "on", &type_hook_point, HOOK(on), BY_RELOAD, .computed = "its title",
          .meaning = "The point at which it is run." },
        { "hook", "command", &type_text, HOOK(command), BY_RELOAD, .is_secret = true,
          .meaning = "What /bin/sh runs." },
        { "hook", "user", &type_name, HOOK(user), BY_RELOAD, .defaults = { "nobody" },
          .meaning = "The user of the operating system that runs it." },
        { "hook", "timeout", &type_duration, HOOK(timeout), BY_RELOAD, RANGE(MSEC(100), SEC(600)), .defaults = { "10s" },
          .meaning = "How long it may run before it is ended and counts as failed." },
        { "hook", "must_succeed", &type_bool, HOOK(must_succeed), BY_RELOAD, .defaults = { "false" },
          .meaning = "Whether a failure before a change calls that off, and a failure after it is retried." },

        { "gossip", "enabled", &type_bool, GOSSIP(enabled), BY_RESTART, .defaults = { "true" },
          .meaning = "Whether this node takes part; without gossip, a failover works, but later." },
        { "gossip", "profile", &type_gossip_profile, GOSSIP(profile), BY_ALL, .defaults = { "lan" },
          .meaning = "The network between the machines of the pool, as in serf; the same on all of them." },
        { "gossip", "advertise", &type_address, GOSSIP(advertise), BY_RESTART, .computed = "that of the member entry",
          .meaning = "The address at which the pool reaches this node." },
        { "gossip", "join", &type_contacts, GOSSIP(join), BY_RELOAD, .defaults = { "" },
          .meaning = "Other machines of the pool, such as serf agents, each as ADDRESS, HOST, ADDRESS:PORT or HOST:PORT; one that answers is enough." },
        { "gossip", "tags", &type_tags, GOSSIP(tags), BY_RELOAD, .defaults = { "" },
          .meaning = "Tags of this node in the pool, each as KEY=VALUE; 512 bytes in all." },
        { "gossip", "key", &type_key, GOSSIP(key), BY_ALL, .is_secret = true, .defaults = { "" },
          .meaning = "The encryption key, the same on all machines of the pool: 16, 24 or 32 bytes in base64; without one, gossip is not encrypted." },
        { "gossip", "keyring_file", &type_path, GOSSIP(keyring_file), BY_RESTART, .defaults = { "" },
          .meaning = "File for keys that are changed at run time; without one, such changes last until the next start." },
        { "gossip", "label", &type_pool_label, GOSSIP(label), BY_ALL, .defaults = { "" },
          .meaning = "Separates pools that can reach each other; only agents newer than serf 0.9 know it." },
        { "gossip", "rpc_listen", &type_endpoint, GOSSIP(rpc_listen), BY_RESTART, .defaults = { "" },
          .meaning = "Address for serf's own client, for example 127.0.0.1:7373; without one, it is refused." },
        { "gossip", "rpc_key", &type_text, GOSSIP(rpc_key), BY_RESTART, .is_secret = true, .defaults = { "" },
          .meaning = "The token that serf's client must give as -rpc-auth; none if empty." },

        { "handler", "events", &type_events, HANDLER(events), BY_RELOAD, .computed = "its title",
          .meaning = "The events that it is run for: member-join, member-leave, member-failed, member-update, member-reap, user, user:NAME, query, query:NAME, all of these by `*`; master-changed, promoted, demoted, fenced, certificate-expiring, failover-impossible, failover-possible, quorum-lost, quorum-back, split-suspected." },
        { "handler", "command", &type_text, HANDLER(command), BY_RELOAD,
          .meaning = "What /bin/sh runs." },
        { "handler", "user", &type_name, HANDLER(user), BY_RELOAD, .defaults = { "nobody" },
          .meaning = "The user of the operating system that runs it." },
        { "handler", "timeout", &type_duration, HANDLER(timeout), BY_RELOAD, RANGE(MSEC(100), SEC(3600)), .defaults = { "30s" },
          .meaning = "How long it may run before it is ended, with all that it has started." },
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
