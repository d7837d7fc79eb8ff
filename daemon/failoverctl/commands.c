/* The table of commands, in the order of the help. */
#include <string.h>

#include "daemon/failoverctl/ctl.h"
#include "daemon/failoverctl/patroni/patroni.h"

#define VALUE_DETAILS "Without VALUE, the value is read from standard input."
#define ROLE_DETAILS                                                                               \
        "add, grant and revoke take NAME ROLE..., remove takes NAME. A ROLE is read, operate, admin, " \
        "keys, keys:/DIRECTORY, read:/DIRECTORY, or a role created with \"auth role add\". "

/* clang-format off */
static const struct ctl_command daily[] = {
        { "status", "[SERVICE]", "show who serves clients, and what is wrong",
          0, 1, CTL_OPTION_VERBOSE, false, true, ctl_status, "status",
          "Shows the view of one member: the local one, or else the first one that answers. "
          "With a SERVICE, the other services and their problems are left out.\n"
          "Exit status: 0 no warning or critical problem, 1 there are problems, 3 no majority or no answer." },
        { "top", "[SERVICE]", "watch the cluster live in a terminal",
          0, 1, 0, false, true, ctl_top, "top",
          "Uses another member while its own is gone or has no quorum. The last line lists the keys." },
        { "who-is-master", "[SERVICE]", "print the name and address of the master",
          0, 1, 0, false, true, ctl_who_is_master, "who-is-master orders",
          "A majority of the members confirms the answer.\n"
          "Exit status: 0 there is a master, 1 there is none, 3 unknown, because no majority answers." },
        { "switchover", "[SERVICE] [--to NODE] [--at TIME]", "move the master without losing data",
          1, 1, CTL_OPTION_TO | CTL_OPTION_AT | CTL_OPTION_DRY_RUN | CTL_OPTION_FORCE | CTL_OPTION_YES, false, true, ctl_switchover,
          "switchover orders --to db2",
          "Without --to, the best candidate becomes master. Waits until it is done, refused or undone. With --at, "
          "the master switches over at that time, unless \"failoverctl cancel\" is run before. With --force, it waits "
          "neither for clients' work nor for the target's replay, but still loses no commit. If it would empty "
          "unlogged tables or lose logical slots, it names them and asks; --yes agrees.\n"
          "Exit status: 0 done without loss, 1 undone, failed or replaced by a failover that may have lost commits, 4 refused for safety, 5 timed out." },
        { "why-not", "[SERVICE] [NODE]", "show which nodes could take over, and why others could not",
          1, 2, 0, false, true, ctl_why_not, "why-not orders",
          "Exit status with NODE: 0 it could take over, 1 it could not." },
        { "history", "[SERVICE] [--since TIME]", "list past changes of master and other events",
          0, 1, CTL_OPTION_AUDIT | CTL_OPTION_SINCE, false, true, ctl_history, "history orders --since 2h",
          "OUTAGE is the time from the last known commit on the old master to the first test commit on the new one. With -o json, --audit is implied." },
        { "maintenance", "begin|end [NODE]", "keep all services away from this node, or end that",
          1, 2, CTL_OPTION_DRY_RUN | CTL_OPTION_FORCE | CTL_OPTION_YES, false, true, ctl_maintenance, "maintenance begin",
          "begin drains this node, and keeps it from taking over, even after a reboot. It is refused if the cluster "
          "cannot do without the node. end first waits up to 5 min until the node is ready.\n"
          "Exit status: 0 done, 1 a service has stayed or may have lost commits, 4 refused, 5 timed out." },
        { "restart", "[SERVICE] [--all]", "restart this node's database without a failover",
          1, 1, CTL_OPTION_ALL | CTL_OPTION_DRY_RUN | CTL_OPTION_FORCE | CTL_OPTION_YES, false, true, ctl_restart,
          "restart orders --all",
          "Applies settings that need a restart. A checkpoint runs first, so a master is unavailable for only a "
          "fraction of a second. Running writes finish first, unless you add --force. "
          "If the server's configuration has an error, nothing is stopped. Also restarts the "
          "database of a paused service, which stays paused, and starts a stopped one." },
};

static const struct ctl_command moving[] = {
        { "failover", "[SERVICE] --to NODE", "make NODE the master, even if that loses data",
          1, 1, CTL_OPTION_TO | CTL_OPTION_YES | CTL_OPTION_DRY_RUN, false, true, ctl_failover,
          "failover orders --to db2",
          "Use this if the master is lost and no node can take over automatically. Run why-not first. Asks for "
          "confirmation." },
        { "cancel", "[SERVICE]", "cancel a switchover, a clone or another command",
          1, 1, CTL_OPTION_FORCE, false, true, ctl_cancel, "cancel orders",
          "Works until the master begins to shut down, so also during its preparation and the hook before_demote. "
          "On the node concerned, it also cancels a drain, a failback or a restart that has not come so far. A clone "
          "can be cancelled until its copy is complete, and an upgrade until its point of no return. --force forgets an unfinished command that cannot be undone.\n"
          "Exit status: 0 cancelled, or nothing was running, 1 too late, 4 it cannot be cancelled." },
        { "pause", "[SERVICE]", "suspend automatic failover and repairs of the service",
          1, 1, CTL_OPTION_KEEP_MASTER | CTL_OPTION_DRY_RUN | CTL_OPTION_FORCE, false, true, ctl_pause_service, "pause orders",
          "With --keep-master, waits until the master has confirmed it. No other node can then take over until the "
          "master has also confirmed the end of the pause. The master serves even while failoverd is stopped. Its "
          "commits wait for no standby; with replication = strict, that needs --force. A second pause never weakens the first. "
          "A switchover or drain that is under way is called off, unless its master has begun to shut down." },
        { "resume", "[SERVICE]", "end a pause",
          1, 1, CTL_OPTION_MASTER_OFF | CTL_OPTION_YES | CTL_OPTION_DRY_RUN | CTL_OPTION_FORCE, false, true, ctl_resume_service,
          "resume orders",
          "Use --master-is-off only if the master really is off. If it is running but cut off, there will be two "
          "masters. Commits that no standby has received are lost." },
        { "drain", "", "switch over all services that this node is master of",
          0, 0, CTL_OPTION_FOR_STOP | CTL_OPTION_DRY_RUN | CTL_OPTION_FORCE | CTL_OPTION_YES, false, true, ctl_drain, "drain --dry-run",
          "Also transfers the cluster's leadership. Waits until it is done, and prints what stays and why. "
          "--force and --yes are as for switchover. Use "
          "--for-stop just before failoverd stops: a service that no other node can take over is shut down cleanly; "
          "if the service manager only restarts failoverd, the leases are extended. With --dry-run, it prints "
          "what a stop would do to each service.\n"
          "Exit status: 0 everything has moved or was shut down for a stop, 1 something has not, 3 no answer, 5 timed out." },
};

static const struct ctl_command checking[] = {
        { "can-failover", "[SERVICE]", "report whether a failover would work now",
          0, 1, 0, false, true, ctl_can_failover, "can-failover orders",
          "Considers the standbys, the quorum without the master, and whether the service is paused or manual.\n"
          "Exit status: 0 yes, 1 no for at least one service, 3 the member cannot tell." },
        { "safety", "[SERVICE]", "show the protection, outage and loss for each kind of failure",
          1, 1, 0, false, true, ctl_safety, "safety orders",
          "Judges by the running state, and changes nothing.\n"
          "Exit status: 0 the old master is stopped in every failure and another node would take over, 1 there is a "
          "gap, 3 the member cannot tell." },
        { "drill", "[SERVICE] crash|isolate|blip", "cause a real fault, and measure the outage and the loss",
          2, 2, CTL_OPTION_YES | CTL_OPTION_LOSS | CTL_OPTION_DRY_RUN, false, true, ctl_drill,
          "drill orders crash --dry-run",
          "Run it as root on the master. crash kills the database server. isolate cuts this machine off from the "
          "cluster and its clients until another node serves. blip does so for a quarter of the TTL, and nothing "
          "may fail over. The kernel ends an isolation by itself; Ctrl-C ends it at once. Prints what will happen, "
          "and asks for confirmation.\n"
          "Exit status: 0 passed, 1 failed or interrupted, 3 not recorded, 4 refused, 5 the cluster was not well "
          "again in time (10 min by default)." },
        { "check", "MODE [SERVICE]", "check one member, as a plugin for Nagios or Icinga",
          1, 2, CTL_OPTION_PLUGIN | CTL_OPTION_VERBOSE, false, false, ctl_plugin,
          "check lag orders -w 10 -c 60",
          "check_failoverd is the same program. The modes, and what their thresholds apply to:\n"
          "cluster\tvoters that may still fail\n"
          "service\tseconds left of the lease\n"
          "can-failover\tstandbys that are ready\n"
          "lag\tseconds\n"
          "address\tnodes unable to take the virtual IP\n"
          "two-masters\tseconds since it happened\n"
          "divergence\tstandbys\n"
          "disk\tpercent free\n"
          "clock\tseconds of offset\n"
          "last-failover\tseconds since it happened\n"
          "last-crash\tseconds since it happened\n"
          "drill\tseconds since the last one that passed\n"
          "A range is 10, 10:, ~:10, 10:20, or @10:20 to alert inside. -t is --timeout, 10 s by default.\n"
          "Exit status: 0 OK, 1 WARNING, 2 CRITICAL, 3 UNKNOWN, also for wrong usage." },
        { "wait", "quorum|master|well [SERVICE]", "wait for a quorum, a master, or the end of all problems",
          1, 2, 0, false, true, ctl_wait, "wait well --timeout 2min",
          "Asks only the local member, and also waits for it to start.\n"
          "quorum\tthe member has a quorum, and has caught up with it\n"
          "master\tin addition, each service has a master that is serving\n"
          "well\tstatus knows of no fault\n"
          "Exit status: 0 reached, 5 not reached within --timeout, by default 5 min." },
        { "verify", "[SERVICE]", "compare the tables of the standbys with the master's",
          1, 1, 0, false, true, ctl_verify, "verify shop",
          "For MariaDB and MySQL. Run it as root on the master. It reads every row while the servers are in use, "
          "and pauses half of the time.\n"
          "Exit status: 0 all tables are the same, 1 some differ or were not compared." },
};

static const struct ctl_command setup[] = {
        { "setup", "[--join TOKEN]", "set up a new cluster, with a database or an address",
          0, 0, CTL_OPTION_SETUP | CTL_OPTION_NEW_CLUSTER | CTL_OPTION_JOIN | CTL_OPTION_WITNESS | CTL_OPTION_RESTART | CTL_OPTION_YES | CTL_OPTION_DRY_RUN | CTL_OPTION_FORCE, false, false, ctl_setup,
          "setup --member db2=10.0.0.2 --witness w=10.0.0.3 --vip 10.0.0.9",
          "Run it as root on the machine that has the database. It asks what no option answers, tests the machines, "
          "shows its plan, and prints a line to run on each other machine. The cluster gets synchronous replication, "
          "TLS and authentication. --yes asks nothing, but implies neither --restart nor --replace-data. Repeat it "
          "after an interruption, or to see the lines again.\n"
          "Exit status: 0 this machine's part is done, 1 a step has failed, 4 refused, nothing has changed, 5 timed out." },
        { "config", "show|set|unset|edit|undo|check|dump [ARGUMENT...]", "change the configuration of all nodes, or check this one's",
          1, CTL_ARGUMENTS_MAX, CTL_OPTION_AS | CTL_OPTION_ALL | CTL_OPTION_YES | CTL_OPTION_FORCE | CTL_OPTION_DRY_RUN, false, false, ctl_config, "config set ttl=5s",
          "show\tprint the shared options that the nodes' files set; with --all, the others too\n"
          "set NAME=VALUE...\tchange options on all nodes or on none\n"
          "unset NAME...\treturn to their defaults\n"
          "edit\tchange them in an editor\n"
          "undo\ttake the last change back\n"
          "check [FILE]\tcheck this node's files; without FILE, also this host's addresses, interfaces, ports, users, "
          "programs, data directories, free space and clock\n"
          "dump [FILE]\tprint this node's configuration with all defaults\n"
          "NAME is the end of a full name, such as ttl or orders.ttl for service.orders.ttl. Programs, users, paths, "
          "addresses and secrets can only be changed in the files.\n"
          "Exit status: 1 the files are invalid, or a node has not applied the change; 4 refused, nothing has changed." },
        { "reload", "", "apply the changed configuration on this node",
          0, 0, 0, false, false, ctl_reload, "reload",
          "Needs root; systemctl reload failoverd does the same. Prints what has changed, and what needs a restart.\n"
          "Exit status: 0 done, 1 refused, nothing has changed, 3 failoverd is not running." },
        { "preflight", "[SERVICE]", "check that this node has what the service needs",
          1, 1, 0, false, true, ctl_preflight, "preflight orders",
          "Checks the database's accounts, settings, programs, units, disk and ports, and logs in to every member's "
          "database. Changes nothing, and also works before failoverd has been started. Needs root. Prints ok, warn "
          "or missing, and what to run.\n"
          "Exit status: 0 the service could start here, 1 something is missing." },
        { "grants", "[SERVICE]", "print the statements that create failoverd's database accounts",
          1, 1, 0, false, true, ctl_grants, "grants shop | mariadb",
          "They grant only what failoverd needs. Run them on the master as a database administrator. They contain "
          "the password for replication. Needs root." },
        { "bootstrap", "[SERVICE] --initdb|--adopt|--standby", "make this node the first master",
          1, 1, CTL_OPTION_BOOTSTRAP | CTL_OPTION_RESTART | CTL_OPTION_MASTER_OFF | CTL_OPTION_YES | CTL_OPTION_DRY_RUN | CTL_OPTION_IF_NEEDED, false, true, ctl_bootstrap,
          "bootstrap orders --initdb",
          "Waits until this node is the master. If another node's database has seen more writes, it asks first. In "
          "a paused PostgreSQL service, --adopt replaces the service's database, as after pg_upgrade. A removed "
          "service returns on its last master, or with --master-is-off on another node. A standby cluster begins "
          "with a clone of its upstream or, with --adopt, with the database that is here." },
        { "from-patroni", "[FILE...]", "take a running cluster over from Patroni",
          0, CTL_STRINGS_MAX, CTL_OPTION_JOIN | CTL_OPTION_WITNESS | CTL_OPTION_KEEP_ETCD | CTL_OPTION_DRY_RUN | CTL_OPTION_FORCE, false, false, ctl_from_patroni,
          "from-patroni --witness witness=10.0.0.3 --dry-run",
          "Run it as root on Patroni's leader. It prints the line to run on each other machine, and waits for them. No "
          "database restarts, and commits stay synchronous. If a node fails, or the final test, it goes on or back by itself. --dry-run prints the "
          "configuration, and each setting that is dropped or changes its meaning. The first FILE is Patroni's, which "
          "is needed only if it runs several times here, or not at all. A dry run also takes the files of keepalived "
          "or vip-manager.\n"
          "Exit status: 0 this node's part is done, 1 a step has failed, 4 refused, and nothing has changed, 5 timed out." },
        { "to-patroni", "", "give the cluster back to Patroni",
          0, 0, CTL_OPTION_DRY_RUN | CTL_OPTION_FORCE, false, false, ctl_to_patroni, "to-patroni --dry-run",
          "Undoes from-patroni, with the same guarantees. Run it as root on all machines, in any order; they wait for "
          "one another. Repeat it after an interruption.\n"
          "Exit status: 0 this node's part is done, 1 a step has failed, 4 refused, and nothing has changed, 5 timed out." },
        { "clone", "[SERVICE]", "make this node a standby by cloning the master's database",
          1, 1, CTL_OPTION_DRY_RUN | CTL_OPTION_FORCE | CTL_OPTION_IF_NEEDED | CTL_OPTION_YES, false, true, ctl_clone,
          "clone orders",
          "Waits until the local database streams from the master, or prints what failed. On a terminal, it asks "
          "before it replaces a healthy standby." },
        { "settings", "[SERVICE] [edit|set|unset|load|check]", "show or change the database's settings on all nodes",
          1, CTL_ARGUMENTS_MAX, CTL_OPTION_YES | CTL_OPTION_DRY_RUN, false, true, ctl_settings,
          "settings orders set work_mem=64MB",
          "edit\topen $EDITOR on the lines for postgresql.conf and pg_hba.conf, or for [mysqld]\n"
          "set NAME=VALUE...\tchange settings\n"
          "unset NAME...\tremove settings\n"
          "load FILE\treplace all lines\n"
          "check FILE\tonly check the lines\n"
          "Prints the difference. Each node tries the change on a test server first.\n"
          "Exit status: 0 applied, 1 a running database has not applied it, 4 refused, nothing has changed, 5 timed "
          "out." },
        { "upgrade", "[SERVICE] --to VERSION|--remove-old", "upgrade PostgreSQL to a new major version",
          1, 1, CTL_OPTION_TO | CTL_OPTION_REMOVE_OLD | CTL_OPTION_YES | CTL_OPTION_DRY_RUN | CTL_OPTION_FORCE, false, true, ctl_upgrade,
          "upgrade orders --to 18 --dry-run",
          "Upgrades all nodes in one pause, without a clone. Install the new version on each of them first. The dry "
          "run checks every node, rehearses the restore of the schema, and estimates the pause. Once ordered, the "
          "upgrade ends by itself, forward or back, even if the command dies. --force gives up logical slots that "
          "cannot be carried over or, with --remove-old, what exists only in the old files. On a terminal, it asks for confirmation.\n"
          "Exit status: 0 the service runs that version, 1 failed and undone, 4 refused, nothing has changed, 5 timed out." },
        { "add", "SERVICE [--join TOKEN]", "guard a further database or address in this cluster",
          1, 1, CTL_OPTION_SETUP | CTL_OPTION_JOIN | CTL_OPTION_RESTART | CTL_OPTION_YES | CTL_OPTION_DRY_RUN | CTL_OPTION_FORCE, false, false, ctl_add_service,
          "add billing --vip 10.0.0.101",
          "Run it as root on the node that has the database. It asks and tests as the guided set-up does, and prints a "
          "line to run on each other node. Each node restarts failoverd once, which the running services do not "
          "notice. Repeat it after an interruption, or to see the lines again.\n"
          "Exit status: 0 this node's part is done, 1 a step has failed, 4 refused, nothing has changed, 5 timed out." },
        { "remove", "[SERVICE]", "remove a service, and leave its database running by itself",
          1, 1, CTL_OPTION_YES | CTL_OPTION_DRY_RUN | CTL_OPTION_FORCE, false, true, ctl_remove_service,
          "remove orders --dry-run",
          "Run it as root on the master, then on each standby that you keep. The database restarts once, under its "
          "own systemd unit. A service without a database loses its addresses. Asks for confirmation. Repeat it "
          "after an interruption." },
        { "member", "list|invite|replace|remove|add|token|promote|update", "list or change the members of the cluster",
          1, 4, CTL_OPTION_IF_NEEDED | CTL_OPTION_DRY_RUN | CTL_OPTION_KEEP_CERTIFICATE | CTL_OPTION_YES | CTL_OPTION_FORCE, false, true, ctl_member,
          "member invite db3 10.0.0.4",
          "list\tprint one line for each member\n"
          "invite NAME ADDRESS [witness|observer]\tadd a member, and print the line that sets its machine up; needs root on a database node\n"
          "replace NAME [ADDRESS]\tthe same in place of a dead member\n"
          "add NAME ADDRESS [witness|observer]\tonly add it, and print a token for \"failoverd --join\"\n"
          "token NAME\tprint the token again, until the node has joined\n"
          "promote ID\tgive an observer a vote\n"
          "remove ID\tremove a member, also from all files, and revoke its certificate\n"
          "update ID ADDRESS [ADDRESS-FOR-CLIENTS]\tchange the address or the ports\n"
          "ID is the number or name of a member; ADDRESS may have a port, or be a URL.\n"
          "Exit status: 1 ID is unknown, 4 refused." },
        { "tls", "status|token|database|revoke ...", "show, renew or revoke certificates",
          1, 2, CTL_OPTION_YES | CTL_OPTION_IF_NEEDED, false, true, ctl_tls, "tls status",
          "status\tshow certificates, connections and refusals; exit with 1 if there are problems\n"
          "token MEMBER\tprint a token for \"failoverd --join\", which renews that member's certificate\n"
          "database [SERVICE]\tissue or renew the certificate of this node's database, unless it has one of your own\n"
          "revoke SERIAL\tmake all members refuse this certificate for good; asks first if a member uses it" },
};

static const struct ctl_command recovery[] = {
        { "lost", "[SERVICE]", "show the transactions that failovers have lost",
          1, 1, CTL_OPTION_ACKNOWLEDGE, false, true, ctl_lost, "lost orders",
          "Says for each failover that nothing was lost, what was lost, or that it is not known. Run this as root on "
          "the old master to list each transaction, or to print their rows with --sql." },
        { "promote", "[SERVICE]", "make a standby cluster accept writes",
          1, 1, CTL_OPTION_YES | CTL_OPTION_DRY_RUN, false, true, ctl_promote, "promote orders",
          "Refused while the leader streams from its upstream. Asks for confirmation.\n"
          "Exit status: 0 the service accepts writes, 4 refused, 5 timed out." },
        { "secede", "[SERVICE]", "make the last surviving node the master of its own cluster",
          1, 1, CTL_OPTION_YES | CTL_OPTION_DRY_RUN, false, true, ctl_secede, "secede orders --dry-run",
          "Removes all other members without a quorum, and ends a pause. If one of them still runs, there will be "
          "two masters. Prints what will be lost, and asks for confirmation." },
        { "restore", "[SERVICE] [--open]", "recover a restored PostgreSQL backup to a point in time",
          1, 1, CTL_OPTION_OPEN | CTL_OPTION_YES | CTL_OPTION_DRY_RUN, false, true, ctl_restore,
          "restore orders",
          "Pause the service, stop the master's database, and put the backup with its recovery settings in place. "
          "The command recovers it to the target, where you can inspect it. --open then makes it the master and "
          "resumes the service; the standbys lose all later data. It asks first." },
        { "backup", "FILE", "write a backup of the store to a file",
          1, 1, 0, false, true, ctl_backup, "backup /var/backups/failoverd.store",
          "Run it on a member, as root or as failoverd's own user. \"failoverd --restore\" creates a new cluster "
          "from the file." },
};

static const struct ctl_command locks[] = {
        { "lock", "NAME [COMMAND...]", "run a command while holding a lock",
          1, 1, CTL_OPTION_TTL | CTL_OPTION_GRACE, true, true, ctl_lock,
          "lock nightly-backup -- /usr/local/bin/backup --full",
          "Waits for the lock, at most for --timeout. The TTL is 10 s by default. The command is killed before "
          "anyone else can take the lock, even if failoverctl itself is killed. It gets FAILOVER_EPOCH, a number "
          "that grows with each holder. Without COMMAND, prints the key and holds the lock until standard input "
          "ends or a signal arrives.\n"
          "Exit status: that of the command; 1 the key was removed or the wait was interrupted, 3 no majority "
          "confirmed the lock in time, 5 timed out." },
        { "elect", "NAME VALUE [COMMAND...]", "run a command while elected",
          1, 2, CTL_OPTION_TTL | CTL_OPTION_GRACE | CTL_OPTION_LISTEN, true, true, ctl_elect,
          "elect reporter db1 -- /usr/local/bin/reporter",
          "Works like lock, and also publishes VALUE. With --listen, it takes only NAME." },
};

static const struct ctl_command kv[] = {
        { "kv get", "KEY", "print the value of a key",
          1, 1, CTL_OPTION_READ, false, true, ctl_get, "kv get /app/mode", NULL },
        { "kv set", "KEY [VALUE]", "set a key",
          1, 2, CTL_OPTION_TTL | CTL_OPTION_SWAP, false, true, ctl_set,
          "kv set /app/mode live --swap-with-value test", VALUE_DETAILS },
        { "kv mk", "KEY [VALUE]", "create a key that does not exist yet",
          1, 2, CTL_OPTION_TTL | CTL_OPTION_IN_ORDER, false, true, ctl_mk, "kv mk /jobs resize --in-order", VALUE_DETAILS },
        { "kv update", "KEY [VALUE]", "change an existing key",
          1, 2, CTL_OPTION_TTL, false, true, ctl_update, "kv update /app/mode live",
          "Without VALUE, the value is read from standard input. Without --ttl, the key no longer expires." },
        { "kv rm", "KEY", "remove a key, or with -r a directory",
          1, 1, CTL_OPTION_RECURSIVE | CTL_OPTION_DIR | CTL_OPTION_WITH, false, true, ctl_rm,
          "kv rm -r /app",
          "With --with-value or --with-index, only if the key has not changed." },
        { "kv ls", "[KEY]", "list the keys of a directory",
          0, 1, CTL_OPTION_RECURSIVE | CTL_OPTION_SLASH | CTL_OPTION_READ, false, true, ctl_ls,
          "kv ls -r /app", NULL },
        { "kv mkdir", "KEY", "create a directory that does not exist yet",
          1, 1, CTL_OPTION_TTL, false, true, ctl_mkdir, "kv mkdir /app", NULL },
        { "kv setdir", "KEY", "create a directory, replacing a key of that name",
          1, 1, CTL_OPTION_TTL, false, true, ctl_setdir, "kv setdir /app", NULL },
        { "kv updatedir", "KEY", "change the TTL of a directory",
          1, 1, CTL_OPTION_TTL, false, true, ctl_updatedir, "kv updatedir /app --ttl 60",
          "Without --ttl, the directory no longer expires." },
        { "kv rmdir", "KEY", "remove an empty directory, or a key",
          1, 1, 0, false, true, ctl_rmdir, "kv rmdir /app", NULL },
        { "kv watch", "KEY", "wait until a key changes, and print the change",
          1, 1, CTL_OPTION_RECURSIVE | CTL_OPTION_FOREVER | CTL_OPTION_AFTER, false, true, ctl_watch,
          "kv watch -r --forever /app",
          "--after-index also finds changes that were made before the command started.\n"
          "Exit status: 1 those changes are no longer known, 5 nothing changed within --timeout." },
        { "kv exec-watch", "KEY COMMAND...", "run a command for each change of a key",
          1, 1, CTL_OPTION_RECURSIVE | CTL_OPTION_AFTER, true, true, ctl_exec_watch,
          "kv exec-watch /app/mode -- systemctl reload app",
          "Runs one command at a time, with ETCD_WATCH_ACTION, ETCD_WATCH_KEY, ETCD_WATCH_VALUE and "
          "ETCD_WATCH_MODIFIED_INDEX in its environment." },
};

static const struct ctl_command gossip[] = {
        { "gossip members", "", "list the members of the gossip pool, serf agents included",
          0, 0, CTL_OPTION_STATUS | CTL_OPTION_TAG, false, true, ctl_members, "gossip members --status failed",
          "Each filter is a regular expression that must match the whole value." },
        { "gossip join", "ADDRESS...", "join the gossip pool at these addresses",
          1, CTL_ARGUMENTS_MAX, 0, false, true, ctl_join, "gossip join 10.0.0.7",
          "An address may be a host name, and may have a port. Members of the cluster find each other without this." },
        { "gossip leave", "", "leave the gossip pool until the next start",
          0, 0, 0, false, true, ctl_leave, "gossip leave",
          "This node keeps its vote and its services." },
        { "gossip force-leave", "NODE", "mark a failed member of the gossip pool as left",
          1, 1, CTL_OPTION_PRUNE, false, true, ctl_force_leave, "gossip force-leave web3 --prune", NULL },
        { "gossip tags", "--set KEY=VALUE|--delete KEY", "change this node's tags in the gossip pool",
          0, 0, CTL_OPTION_SET, false, true, ctl_tags, "gossip tags --set rack=r12",
          "The change lasts until the next start; set permanent tags in the configuration." },
        { "gossip event", "NAME [PAYLOAD]", "send an event to the gossip pool",
          1, 2, CTL_OPTION_COALESCE, false, true, ctl_event, "gossip event deploy v42", NULL },
        { "gossip query", "NAME [PAYLOAD]", "send a query to the gossip pool, and print the answers",
          1, 2, CTL_OPTION_NODE | CTL_OPTION_TAG | CTL_OPTION_ANSWERS, false, true, ctl_query,
          "gossip query uptime --tag rack=r12",
          "Collects answers for --timeout, by default 15 s." },
        { "gossip monitor", "", "print gossip events and this member's log as they happen",
          0, 0, 0, false, true, ctl_monitor, "gossip monitor", NULL },
        { "gossip reachability", "", "test whether all live members of the gossip pool answer",
          0, 0, 0, false, true, ctl_reachability, "gossip reachability",
          "Exit status: 0 all have answered, 1 at least one has not." },
        { "gossip rtt", "NODE [NODE]", "estimate the round-trip time between two members",
          1, 2, 0, false, true, ctl_rtt, "gossip rtt db1 db2",
          "With one NODE, the other end is this node.\n"
          "Exit status: 1 there is no estimate yet." },
        { "gossip keys", "list|install|use|remove [KEY]", "manage the gossip encryption keys of the whole pool",
          1, 2, CTL_OPTION_SECRET, false, true, ctl_keys, "gossip keys list",
          "To change the key: install the new one, use it, remove the old one.\n"
          "Exit status: 1 at least one member has failed or not answered." },
        { "gossip keygen", "", "print a new gossip key",
          0, 0, 0, false, false, ctl_keygen, "gossip keygen", NULL },
};

static const struct ctl_command auth[] = {
        { "auth", "status|enable|disable|anonymous ...", "show or change whether clients need credentials",
          1, 2, 0, false, true, ctl_auth, "auth enable",
          "After enable, keys and the state of the cluster need a token, a password or a certificate. Root and the "
          "group failoverd on a member never do. \"auth anonymous none|health|read\" sets what anonymous clients "
          "can do; the default is health." },
        { "auth token", "list|add|grant|revoke|remove ...", "manage the tokens of clients",
          1, CTL_ARGUMENTS_MAX, CTL_OPTION_TTL | CTL_OPTION_IF_NEEDED | CTL_OPTION_SECRET, false, true, ctl_token,
          "auth token add monitoring read --ttl 24h",
          ROLE_DETAILS "add prints the token; it cannot be shown again." },
        { "auth issue", "NAME ROLE...", "write an access file for another machine",
          2, CTL_ARGUMENTS_MAX, CTL_OPTION_TTL, false, true, ctl_issue, "auth issue alice operate --ttl 720h",
          "Adds the token NAME, and writes it into NAME.access, with the members' addresses and the CA. Use that file "
          "with --access. \"auth token remove NAME\" revokes it." },
        { "auth user", "list|add|passwd|grant|revoke|remove ...", "manage users with passwords",
          1, CTL_ARGUMENTS_MAX, CTL_OPTION_IF_NEEDED | CTL_OPTION_SECRET, false, true, ctl_user,
          "auth user add dba operate",
          ROLE_DETAILS "add and passwd read the password from standard input." },
        { "auth client-cert", "list|add|grant|revoke|remove ...", "give roles to client certificates",
          1, CTL_ARGUMENTS_MAX, CTL_OPTION_IF_NEEDED, false, true, ctl_client_cert,
          "auth client-cert add app keys:/app",
          ROLE_DETAILS "NAME is the common name in the certificate." },
        { "auth role", "list|add|grant|revoke|remove ...", "manage roles that grant access to keys, as in etcd",
          1, CTL_ARGUMENTS_MAX, CTL_OPTION_IF_NEEDED, false, true, ctl_role,
          "auth role grant app readwrite '/app/*'",
          "grant and revoke take NAME read|write|readwrite PATH... A * at the end of a PATH matches any suffix. The "
          "role guest is for clients without credentials." },
};

#define ROWS(table) table, sizeof(table) / sizeof((table)[0])

const struct ctl_chapter ctl_chapters[] = {
        { "Every day",            NULL,     ROWS(daily) },
        { "Control failovers",    NULL,     ROWS(moving) },
        { "Check and rehearse",   NULL,     ROWS(checking) },
        { "Set up and configure", NULL,     ROWS(setup) },
        { "Recover",              NULL,     ROWS(recovery) },
        { "Locks",                NULL,     ROWS(locks) },
        { "Key-value store",      "kv",     ROWS(kv) },
        { "Gossip pool",          "gossip", ROWS(gossip) },
        { "Access control",       "auth",   ROWS(auth) },
        { 0 },
};
/* clang-format on */

enum { SUGGESTION_PREFIX_MIN = 2 };

const struct ctl_command *ctl_command_at(size_t i)
{
        for (const struct ctl_chapter *h = ctl_chapters; h->title; i -= h->n_commands, h++) {
                if (i < h->n_commands)
                        return &h->commands[i];
        }
        return NULL;
}

const char *ctl_command_word(const struct ctl_command *command)
{
        const char *blank = strchr(command->name, ' ');

        return blank ? blank + 1 : command->name;
}

static const struct ctl_command *command_at(const struct ctl_chapter *group, size_t i)
{
        if (!group)
                return ctl_command_at(i);
        return i < group->n_commands ? &group->commands[i] : NULL;
}

const struct ctl_command *ctl_command_find(const struct ctl_chapter *group, const char *word)
{
        const struct ctl_command *command;

        for (size_t i = 0; (command = command_at(group, i)); i++) {
                if (strcmp(ctl_command_word(command), word) == 0)
                        break;
        }
        return command;
}

const struct ctl_chapter *ctl_group_find(const char *word)
{
        for (const struct ctl_chapter *h = ctl_chapters; h->title; h++) {
                if (h->group && strcmp(h->group, word) == 0)
                        return h;
        }
        return NULL;
}

static size_t common_prefix(const char *a, const char *b)
{
        size_t n = 0;

        while (a[n] && a[n] == b[n])
                n++;
        return n;
}

/* Slips and shortened words nearly always begin right. */
const char *ctl_command_suggest(const struct ctl_chapter *group, const char *word)
{
        const struct ctl_command *command;
        const char *best = NULL;
        size_t n_best = SUGGESTION_PREFIX_MIN - 1;

        for (size_t i = 0; (command = command_at(group, i)); i++) {
                size_t n = common_prefix(word, ctl_command_word(command));

                if (n > n_best) {
                        n_best = n;
                        best = command->name;
                }
        }
        for (const struct ctl_chapter *h = ctl_chapters; h->title && !group; h++) {
                if (h->group && common_prefix(word, h->group) > n_best)
                        return h->group;
        }
        return best;
}
