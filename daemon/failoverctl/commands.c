/* The table of commands. */
#include <string.h>

#include "daemon/failoverctl/ctl.h"

#define READ_DETAILS                                                                             \
        "A majority of the members confirms the answer. --local asks one member alone, which may\n" \
        "answer with an older state."
#define VALUE_DETAILS "Without VALUE, the value is read from standard input."
#define ROLE_DETAILS                                                                               \
        "add, grant and revoke take NAME ROLE..., remove takes NAME. A ROLE is read, operate, admin,\n" \
        "keys, keys:/DIRECTORY, read:/DIRECTORY, or a role created with \"role add\".\n"
#define LOCK_DETAILS                                                                                \
        "Waits for the lock, at most for --timeout. The command gets FAILOVER_EPOCH in its\n"       \
        "environment, a number that grows with each holder. The command is killed before anyone\n"  \
        "else can take the lock, even if failoverctl itself is killed. Without COMMAND, prints the\n" \
        "key and holds the lock until standard input ends or a signal arrives. Exit status: that of\n" \
        "the command; 1 the key was removed, 3 no majority confirmed the lock in time, 5 timed out."

/* clang-format off */
static const struct ctl_command commands[] = {
        { "who-is-master", "[SERVICE]", "print the name and address of the master",
          0, 1, 0, false, true, ctl_who_is_master,
          "A majority of the members confirms the answer. Exit status: 0 there is a master,\n"
          "1 there is none, 3 unknown, because no majority answers." },
        { "status", "", "show members, services and problems",
          0, 0, CTL_OPTION_VERBOSE, false, true, ctl_status,
          "Shows the view of one member: the local one, or else the first one that answers.\n"
          "Exit status: 0 all is well, 1 there are problems, 3 no majority or no answer." },
        { "wait", "quorum|master|well [SERVICE]", "wait for a quorum, a master, or the end of all problems",
          1, 2, 0, false, true, ctl_wait,
          "Asks only the local member, and also waits for it to start. Exit status: 0 reached,\n"
          "5 not reached within --timeout, by default 5 min." },
        { "top", "[SERVICE]", "watch the cluster live in a terminal",
          0, 1, 0, false, true, ctl_top,
          "Uses another member while its own is gone or has no quorum. The last line lists the keys." },
        { "switchover", "SERVICE [--to NODE] [--at TIME]", "move the master without losing data",
          1, 1, CTL_OPTION_TO | CTL_OPTION_AT | CTL_OPTION_DRY_RUN | CTL_OPTION_FORCE, false, true, ctl_switchover,
          "Without --to, the best candidate becomes master. Waits until it is done, refused or undone.\n"
          "With --at, the master switches over at that time, unless \"failoverctl cancel\" is run before.\n"
          "Exit status: 0 done, 1 failed and undone, 4 refused for safety, 5 timed out." },
        { "failover", "SERVICE --to NODE", "make NODE the master, even if that loses data",
          1, 1, CTL_OPTION_TO | CTL_OPTION_YES | CTL_OPTION_DRY_RUN, false, true, ctl_failover,
          "Use this if the master is lost and no node can take over automatically. Run why-not first.\n"
          "Asks for confirmation; --yes skips the question." },
        { "maintenance", "begin|end [NODE]", "keep all services away from this node, or end that",
          1, 2, CTL_OPTION_DRY_RUN | CTL_OPTION_FORCE, false, true, ctl_maintenance,
          "begin drains this node, and keeps it from taking over, even after a reboot. It is refused if the\n"
          "cluster cannot do without the node. end first waits up to 5 min until the node is ready.\n"
          "Exit status: 0 done, 1 a service has stayed, 4 refused, 5 timed out." },
        { "cancel", "SERVICE", "cancel a switchover or failover that has not begun",
          1, 1, 0, false, true, ctl_cancel, NULL },
        { "drain", "", "switch over all services that this node is master of",
          0, 0, CTL_OPTION_FOR_STOP | CTL_OPTION_DRY_RUN, false, true, ctl_drain,
          "Also transfers the cluster's leadership. Waits until it is done, and prints what stays and why.\n"
          "Use --for-stop just before failoverd stops: a service that no other node can take over is shut\n"
          "down cleanly; if the service manager only restarts failoverd, nothing is done. Exit status:\n"
          "0 everything has moved or was shut down, 1 something stays, 3 no answer, 5 timed out." },
        { "pause", "SERVICE", "suspend automatic failover and repairs of the service",
          1, 1, CTL_OPTION_KEEP_MASTER | CTL_OPTION_FORCE, false, true, ctl_pause_service,
          "With --keep-master, waits until the master has confirmed it. No other node can then take over\n"
          "until the master has also confirmed the end of the pause. The master serves even while failoverd\n"
          "is stopped. Its commits wait for no standby; with replication = strict, that needs --force." },
        { "resume", "SERVICE", "end a pause",
          1, 1, CTL_OPTION_MASTER_OFF | CTL_OPTION_YES | CTL_OPTION_DRY_RUN | CTL_OPTION_FORCE, false, true, ctl_resume_service,
          "Use --master-is-off only if the master really is off. If it is running but cut off, there will\n"
          "be two masters. Commits that no standby has received are lost." },
        { "why-not", "SERVICE [NODE]", "show which nodes could take over, and why others could not",
          1, 2, 0, false, true, ctl_why_not,
          "Exit status with NODE: 0 it could take over, 1 it could not." },
        { "can-failover", "[SERVICE]", "report whether another node would take over if the master died now",
          0, 1, 0, false, true, ctl_can_failover,
          "Considers the standbys, the quorum without the master, and whether the service is paused or manual.\n"
          "Exit status: 0 yes, 1 no for at least one service, 3 the member cannot tell." },
        { "safety", "SERVICE", "show what stops the old master in each kind of failure, the outage and the loss",
          1, 1, 0, false, true, ctl_safety,
          "Judges by the running state, and changes nothing. Exit status: 0 the old master is stopped in every\n"
          "failure and another node would take over, 1 there is a gap, 3 the member cannot tell." },
        { "drill", "SERVICE crash|isolate|blip", "cause a real fault, and measure the outage and the loss",
          2, 2, CTL_OPTION_YES | CTL_OPTION_LOSS | CTL_OPTION_DRY_RUN, false, true, ctl_drill,
          "Run it as root on the master. crash kills the database server. isolate cuts this machine off from\n"
          "the cluster and its clients until another node serves. blip does so for a quarter of the TTL, and\n"
          "nothing may fail over. The kernel ends an isolation by itself; Ctrl-C ends it at once. Prints what\n"
          "will happen, and asks for confirmation; --yes skips the question. Exit status: 0 passed, 1 failed or\n"
          "interrupted, 3 not recorded, 4 refused, 5 the cluster was not well again in time (10 min by default)." },
        { "check", "MODE [SERVICE]", "check one member, as a plugin for Nagios or Icinga",
          1, 2, CTL_OPTION_PLUGIN | CTL_OPTION_VERBOSE, false, false, ctl_plugin,
          "check_failoverd is the same program. The modes, and what their thresholds apply to:\n"
          "cluster (voters that may still fail), service (seconds left of the lease),\n"
          "can-failover (standbys that are ready), lag (seconds), address (nodes unable to take the VIP),\n"
          "two-masters (seconds since it happened), divergence (standbys), disk (percent free),\n"
          "clock (seconds of offset), last-failover (seconds since it happened),\n"
          "drill (seconds since the last one that passed).\n"
          "A range is 10, 10:, ~:10, 10:20, or @10:20 to alert inside. -t is --timeout, 10 s by default.\n"
          "Exit status: 0 OK, 1 WARNING, 2 CRITICAL, 3 UNKNOWN, also for wrong usage." },
        { "history", "[SERVICE]", "list past changes of master and other events",
          0, 1, 0, false, true, ctl_history, NULL },
        { "lost", "[SERVICE]", "show the transactions that failovers have lost",
          0, 1, 0, false, true, ctl_lost,
          "They are known once the old master is back. Run this as root on that node to list each transaction." },
        { "bootstrap", "SERVICE --initdb|--adopt|--standby", "make this node the first master",
          1, 1, CTL_OPTION_BOOTSTRAP | CTL_OPTION_MASTER_OFF | CTL_OPTION_YES | CTL_OPTION_DRY_RUN | CTL_OPTION_IF_NEEDED, false, true, ctl_bootstrap,
          "--initdb creates a new database, --adopt uses the one in the data directory. If new settings\n"
          "require a restart of its server, --restart allows that; without it, the command reports what is\n"
          "missing. If another node's database has seen more writes, it asks first; --yes skips the question.\n"
          "In a paused PostgreSQL service, --adopt replaces the service's database, as after pg_upgrade.\n"
          "A removed service returns on its last master, or with --master-is-off on another node.\n"
          "--standby makes the service a standby cluster, from a clone of its upstream or, with --adopt, from the\n"
          "database that is here. Waits until this node is the master, or prints what failed." },
        { "remove", "SERVICE", "remove a service, and leave its database running by itself",
          1, 1, CTL_OPTION_YES | CTL_OPTION_DRY_RUN | CTL_OPTION_FORCE, false, true, ctl_remove_service,
          "Run it as root on the master, then on each standby that you keep. The database restarts once, under\n"
          "its own systemd unit. A service without a database loses its addresses. Asks for confirmation;\n"
          "--yes skips the question. Repeat it after an interruption." },
        { "promote", "SERVICE", "make a standby cluster accept writes",
          1, 1, CTL_OPTION_YES | CTL_OPTION_DRY_RUN, false, true, ctl_promote,
          "Refused while the leader streams from its upstream. Asks for confirmation; --yes skips the question.\n"
          "Exit status: 0 the service accepts writes, 4 refused, 5 timed out." },
        { "secede", "SERVICE", "make the last surviving node the master, in a cluster of its own",
          1, 1, CTL_OPTION_YES | CTL_OPTION_DRY_RUN, false, true, ctl_secede,
          "Removes all other members without a quorum, and ends a pause. If one of them still runs, there will\n"
          "be two masters. Prints what will be lost, and asks for confirmation; --yes skips the question." },
        { "restore", "SERVICE [--open]", "recover a restored PostgreSQL backup to a point in time",
          1, 1, CTL_OPTION_OPEN | CTL_OPTION_YES | CTL_OPTION_DRY_RUN, false, true, ctl_restore,
          "Pause the service, stop the master's database, and put the backup with its recovery settings in\n"
          "place. The command recovers it to the target, where you can inspect it. --open then makes it the\n"
          "master and resumes the service; the standbys lose all later data. It asks first; --yes skips that." },
        { "clone", "SERVICE", "make this node a standby by cloning the master's database",
          1, 1, CTL_OPTION_DRY_RUN | CTL_OPTION_FORCE | CTL_OPTION_IF_NEEDED, false, true, ctl_clone,
          "Waits until the local database streams from the master, or prints what failed." },
        { "restart", "SERVICE [--all]", "restart this node's database without a failover",
          1, 1, CTL_OPTION_ALL | CTL_OPTION_DRY_RUN | CTL_OPTION_FORCE, false, true, ctl_restart,
          "Applies settings that need a restart. A checkpoint runs first, so a master is unavailable\n"
          "for only a fraction of a second. If the server's configuration has an error, nothing is stopped.\n"
          "Also restarts the database of a paused service, which stays paused, and starts a stopped one." },
        { "settings", "SERVICE [COMMAND]", "show or change the PostgreSQL settings of all nodes",
          1, CTL_ARGUMENTS_MAX, CTL_OPTION_YES | CTL_OPTION_DRY_RUN, false, true, ctl_settings,
          "edit                 opens $EDITOR on the lines for postgresql.conf and pg_hba.conf\n"
          "set NAME=VALUE...    changes settings; unset NAME... removes them\n"
          "load FILE            replaces all lines; check FILE only checks them\n"
          "Prints the difference. Each node tries the change on a test server first. Exit status: 0 applied,\n"
          "1 a running database has not applied it, 4 refused, nothing has changed, 5 timed out." },
        { "preflight", "SERVICE", "check that this node has what the service needs",
          1, 1, 0, false, true, ctl_preflight,
          "Checks the database's accounts, settings, programs, units, disk and ports, and logs in to every\n"
          "member's database. Changes nothing, and also works before failoverd has been started. Needs root.\n"
          "Prints ok, warn or missing, and what to run. Exit status: 0 the service could start here,\n"
          "1 something is missing." },
        { "grants", "SERVICE", "print the statements that create failoverd's database accounts",
          1, 1, 0, false, true, ctl_grants,
          "They grant only what failoverd needs. Run them on the master as a database administrator.\n"
          "They contain the password for replication. Needs root." },
        { "verify", "SERVICE", "compare the tables of the standbys with the master's",
          1, 1, 0, false, true, ctl_verify,
          "For MariaDB and MySQL. Run it as root on the master. It reads every row while the servers are in use,\n"
          "and pauses half of the time. Exit status: 0 all tables are the same, 1 some differ or were not compared." },
        { "config", "check|dump [FILE]", "check the configuration, or print it with all defaults",
          1, 2, CTL_OPTION_AS, false, false, ctl_config,
          "Without FILE, check also examines this host: addresses, interfaces, ports, users, programs,\n"
          "data directories, free space, clock. Exit status: 1 if failoverd would refuse the configuration." },
        { "reload", "", "apply the changed configuration on this node",
          0, 0, 0, false, false, ctl_reload,
          "Needs root; systemctl reload failoverd does the same. Prints what has changed, and what needs a\n"
          "restart. Exit status: 0 done, 1 refused, nothing has changed, 3 failoverd is not running." },
        { "auth", "status|enable|disable|anonymous ...", "show or change whether clients need credentials",
          1, 2, 0, false, true, ctl_auth,
          "After enable, keys and the state of the cluster need a token, a password or a certificate. Root and\n"
          "the group failoverd on a member never do. \"auth anonymous none|health|read\" sets what anonymous\n"
          "clients can do; the default is health." },
        { "token", "list|add|grant|revoke|remove ...", "manage the tokens of clients",
          1, CTL_ARGUMENTS_MAX, CTL_OPTION_TTL | CTL_OPTION_IF_NEEDED | CTL_OPTION_SECRET, false, true, ctl_token,
          ROLE_DETAILS "add prints the token; it cannot be shown again." },
        { "user", "list|add|passwd|grant|revoke|remove ...", "manage users with passwords",
          1, CTL_ARGUMENTS_MAX, CTL_OPTION_IF_NEEDED | CTL_OPTION_SECRET, false, true, ctl_user,
          ROLE_DETAILS "add and passwd read the password from standard input." },
        { "client-cert", "list|add|grant|revoke|remove ...", "give roles to client certificates",
          1, CTL_ARGUMENTS_MAX, CTL_OPTION_IF_NEEDED, false, true, ctl_client_cert,
          ROLE_DETAILS "NAME is the common name in the certificate." },
        { "role", "list|add|grant|revoke|remove ...", "manage roles that grant access to keys, as in etcd",
          1, CTL_ARGUMENTS_MAX, CTL_OPTION_IF_NEEDED, false, true, ctl_role,
          "grant and revoke take NAME read|write|readwrite PATH... A * at the end of a PATH matches\n"
          "any suffix. The role guest is for clients without credentials." },
        { "get", "KEY", "print the value of a key",
          1, 1, CTL_OPTION_READ, false, true, ctl_get, READ_DETAILS },
        { "set", "KEY [VALUE]", "set a key",
          1, 2, CTL_OPTION_TTL | CTL_OPTION_SWAP, false, true, ctl_set, VALUE_DETAILS },
        { "mk", "KEY [VALUE]", "create a key that does not exist yet",
          1, 2, CTL_OPTION_TTL | CTL_OPTION_IN_ORDER, false, true, ctl_mk, VALUE_DETAILS },
        { "mkdir", "KEY", "create a directory that does not exist yet",
          1, 1, CTL_OPTION_TTL, false, true, ctl_mkdir, NULL },
        { "rm", "KEY", "remove a key, or with -r a directory",
          1, 1, CTL_OPTION_RECURSIVE | CTL_OPTION_DIR | CTL_OPTION_WITH, false, true, ctl_rm,
          "With --with-value or --with-index, only if the key has not changed." },
        { "rmdir", "KEY", "remove an empty directory, or a key",
          1, 1, 0, false, true, ctl_rmdir, NULL },
        { "setdir", "KEY", "create a directory, replacing a key of that name",
          1, 1, CTL_OPTION_TTL, false, true, ctl_setdir, NULL },
        { "update", "KEY [VALUE]", "change an existing key",
          1, 2, CTL_OPTION_TTL, false, true, ctl_update, VALUE_DETAILS },
        { "updatedir", "KEY", "change the TTL of a directory",
          1, 1, CTL_OPTION_TTL, false, true, ctl_updatedir,
          "Without --ttl, the directory no longer expires." },
        { "ls", "[KEY]", "list the keys of a directory",
          0, 1, CTL_OPTION_RECURSIVE | CTL_OPTION_SLASH | CTL_OPTION_READ, false,
          true, ctl_ls, READ_DETAILS },
        { "watch", "KEY", "wait until a key changes, and print the change",
          1, 1, CTL_OPTION_RECURSIVE | CTL_OPTION_FOREVER | CTL_OPTION_AFTER, false, true, ctl_watch,
          "--after-index also finds changes that were made before the command started. Exit status:\n"
          "1 those changes are no longer known, 5 nothing changed within --timeout." },
        { "exec-watch", "KEY COMMAND...", "run a command for each change of a key",
          1, 1, CTL_OPTION_RECURSIVE | CTL_OPTION_AFTER, true, true, ctl_exec_watch,
          "Runs one command at a time, with ETCD_WATCH_ACTION, ETCD_WATCH_KEY, ETCD_WATCH_VALUE and\n"
          "ETCD_WATCH_MODIFIED_INDEX in its environment." },
        { "lock", "NAME [COMMAND...]", "run a command while holding a lock",
          1, 1, CTL_OPTION_TTL | CTL_OPTION_GRACE, true, true, ctl_lock, LOCK_DETAILS },
        { "elect", "NAME VALUE [COMMAND...]", "run a command while elected",
          1, 2, CTL_OPTION_TTL | CTL_OPTION_GRACE | CTL_OPTION_LISTEN, true, true, ctl_elect,
          LOCK_DETAILS },
        { "member", "list|add|token|promote|remove|update ...", "list or change the members of the cluster",
          1, 4, CTL_OPTION_IF_NEEDED | CTL_OPTION_DRY_RUN | CTL_OPTION_KEEP_CERTIFICATE, false, true, ctl_member,
          "member list\n"
          "member add NAME ADDRESS [witness|observer]\n"
          "                          prints a token for failoverd --join on the new node\n"
          "member token NAME         prints the token again\n"
          "member promote|remove ID\n"
          "member update ID ADDRESS [ADDRESS-FOR-CLIENTS]\n"
          "ID is the number or name of a member; ADDRESS may have a port, or be a URL." },
        { "tls", "status|token|revoke ...", "show, renew or revoke certificates",
          1, 2, CTL_OPTION_YES, false, true, ctl_tls,
          "tls status          certificates, connections and refusals; exit status 1: there are problems\n"
          "tls token MEMBER    prints a token for failoverd --join, which renews that member's certificate\n"
          "tls revoke SERIAL   all members refuse the certificate with this serial number, permanently;\n"
          "                    asks first if a member uses it" },
        { "backup", "FILE", "write a backup of the store to a file",
          1, 1, 0, false, true, ctl_backup,
          "Run it on a member, as root or as failoverd's own user. failoverd --restore creates a new\n"
          "cluster from the file." },
        { "members", "", "list the members of the gossip pool, serf agents included",
          0, 0, CTL_OPTION_STATUS | CTL_OPTION_TAG, false, true, ctl_members,
          "Each filter is a regular expression that must match the whole value." },
        { "join", "ADDRESS...", "join the gossip pool at these addresses",
          1, CTL_ARGUMENTS_MAX, 0, false, true, ctl_join,
          "An address may be a host name, and may have a port. Members of the cluster find each other without this." },
        { "leave", "", "leave the gossip pool until the next start",
          0, 0, 0, false, true, ctl_leave, "This node keeps its vote and its services." },
        { "force-leave", "NODE", "mark a failed member of the gossip pool as left",
          1, 1, CTL_OPTION_PRUNE, false, true, ctl_force_leave, NULL },
        { "tags", "--set KEY=VALUE|--delete KEY", "change this node's tags in the gossip pool",
          0, 0, CTL_OPTION_SET, false, true, ctl_tags, "The change lasts until the next start; set permanent tags in the configuration." },
        { "event", "NAME [PAYLOAD]", "send an event to the gossip pool",
          1, 2, CTL_OPTION_COALESCE, false, true, ctl_event, NULL },
        { "query", "NAME [PAYLOAD]", "send a query to the gossip pool, and print the answers",
          1, 2, CTL_OPTION_NODE | CTL_OPTION_TAG | CTL_OPTION_ANSWERS, false, true, ctl_query,
          "Collects answers for --timeout, by default 15 s." },
        { "monitor", "", "print gossip events and this member's log as they happen",
          0, 0, 0, false, true, ctl_monitor, NULL },
        { "reachability", "", "test whether all live members of the gossip pool answer",
          0, 0, 0, false, true, ctl_reachability, "Exit status: 0 all have answered, 1 at least one has not." },
        { "rtt", "NODE [NODE]", "estimate the round-trip time between two members",
          1, 2, 0, false, true, ctl_rtt,
          "With one NODE, the other end is this node. Exit status: 1 there is no estimate yet." },
        { "keys", "list|install|use|remove [KEY]", "manage the gossip encryption keys of the whole pool",
          1, 2, CTL_OPTION_SECRET, false, true, ctl_keys,
          "To change the key: install the new one, use it, remove the old one. Exit status: 1 at least one\n"
          "member has failed or not answered." },
        { "keygen", "", "print a new gossip key",
          0, 0, 0, false, false, ctl_keygen, NULL },
};
/* clang-format on */

enum { N_COMMANDS = sizeof(commands) / sizeof(commands[0]), SUGGESTION_PREFIX_MIN = 2 };

const struct ctl_command *ctl_command_at(size_t i)
{
        return i < N_COMMANDS ? &commands[i] : NULL;
}

const struct ctl_command *ctl_command_by_name(const char *name)
{
        for (size_t i = 0; i < N_COMMANDS; i++) {
                if (strcmp(commands[i].name, name) == 0)
                        return &commands[i];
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
const char *ctl_command_suggest(const char *word)
{
        const char *best = NULL;
        size_t n_best = SUGGESTION_PREFIX_MIN - 1;

        for (size_t i = 0; i < N_COMMANDS; i++) {
                size_t n = common_prefix(word, commands[i].name);

                if (n > n_best) {
                        n_best = n;
                        best = commands[i].name;
                }
        }
        return best;
}
