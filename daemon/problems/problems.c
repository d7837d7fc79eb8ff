/* The codes with their severity and advice, and the entries of the list. */
#include "daemon/problems/problems.h"

#include <stdarg.h>

#include "daemon/problems/internal.h"

#define NOTICE PROBLEM_NOTICE, PROBLEM_NOTICE
#define WARNING PROBLEM_WARNING, PROBLEM_WARNING
#define BY_ROLE PROBLEM_WARNING, PROBLEM_CRITICAL
#define CRITICAL PROBLEM_CRITICAL, PROBLEM_CRITICAL

/* clang-format off */
const struct problem_kind problem_kinds[PROBLEM_CODES] = {
        [PROBLEM_REMOVED]             = { "removed",             CRITICAL, "stop failoverd on this machine, or add it again with an empty data directory",
                                          "This member has been taken out of the cluster, so it knows and serves no service." },
        [PROBLEM_FORMER_MEMBER]       = { "former_member",       NOTICE,   "stop failoverd on that machine, or add it again with an empty data directory",
                                          "failoverd still runs on a machine that is no longer a member." },
        [PROBLEM_NO_QUORUM]           = { "no_quorum",           CRITICAL, "start the other members, or repair the network between them",
                                          "This member cannot reach a majority of the members or their leader, or the disks of a majority hang." },
        [PROBLEM_NOT_CURRENT]         = { "not_current",         WARNING,  "ask another member",
                                          "This member has not caught up with the cluster, so it cannot judge the services." },
        [PROBLEM_NOT_VOTING]          = { "not_voting",          WARNING,  "ask a voting member",
                                          "This member is an observer or is still joining, so it receives no reports from the nodes." },
        [PROBLEM_MEMBER_UNREACHABLE]  = { "member_unreachable",  WARNING,  "check the network, that machine, and failoverd on it",
                                          "There is no connection to the named member's raft_port, 7001 by default." },
        [PROBLEM_MEMBER_SILENT]       = { "member_silent",       WARNING,  "check whether that machine is frozen or overloaded",
                                          "The named member is connected, but does not respond." },
        [PROBLEM_MEMBER_DUPLICATED]   = { "member_duplicated",   CRITICAL, "power off the copy; \"failoverctl status\" on each of the two says which one is kept out",
                                          "Two machines run as the same member, because one is a copy of the other." },
        [PROBLEM_MAINTENANCE]         = { "maintenance",         WARNING,  "run \"failoverctl maintenance end\" there when the work is done",
                                          "The node is in maintenance, and takes over no service even if the master fails." },
        [PROBLEM_LINK]                = { "link",                WARNING,  "check the routes and firewalls between those two machines",
                                          "Two running members cannot reach each other, or their path drops packets of 1280 bytes." },
        [PROBLEM_PACKET_LOSS]         = { "packet_loss",         WARNING,  "check that network; until it is repaired, consider a longer ttl",
                                          "At least 2% of this member's recent packets to another member were lost." },
        [PROBLEM_GOSSIP_PORT]         = { "gossip_port",         WARNING,  "open that port between all members, or compare their gossip keys; until then, failures are noticed later",
                                          "The named member answers on its raft_port, but not on its gossip_port, 7946 by default." },
        [PROBLEM_MEMBERS_DIFFER]      = { "members_differ",      WARNING,  "correct the configuration files",
                                          "The named member's files differ from the cluster's member list, which failoverd follows." },
        [PROBLEM_HOST_NAME]           = { "host_name",           WARNING,  "check the name server and /etc/hosts",
                                          "On this member, the host name of a member or of etcd does not lead to the address in use." },
        [PROBLEM_CONFIG_INVALID]      = { "config_invalid",      WARNING,  "run \"failoverctl config check\" there, and correct the files",
                                          "The named member's configuration has an error, so failoverd would not start after a stop or a reboot." },
        [PROBLEM_CONFIG_BEHIND]       = { "config_behind",       WARNING,  "remove the cause, or choose the value with \"failoverctl config set\"",
                                          "The named member has not applied a change that was made with \"failoverctl config\", or its files were put back. Or a service's lease still has a much longer TTL than is configured." },
        [PROBLEM_CERTIFICATE]         = { "certificate",         WARNING,  "run \"failoverctl tls status\", and renew the certificate",
                                          "A certificate expires soon, has expired, is revoked, or cannot be loaded." },
        [PROBLEM_LOG_DISK]            = { "log_disk",            CRITICAL, "free some space in failoverd's data directory",
                                          "This member has no space for the Raft log, or a write to the named member's log has waited for 5 s." },
        [PROBLEM_DISK_LOW]            = { "disk_low",            WARNING,  "free some space, or enlarge the file system",
                                          "Less than 10% of a disk on this member is free; below 5% this is critical." },
        [PROBLEM_CLOCK_OFFSET]        = { "clock_offset",        WARNING,  "check the time synchronization on both machines",
                                          "The named node's wall clock differs from this member's by more than a second." },
        [PROBLEM_FENCE_DEVICE]        = { "fence_device",        WARNING,  "check the fence block and the device",
                                          "The named member's fence device has failed its test, or reports a running machine as off." },
        [PROBLEM_WATCHDOG]            = { "watchdog",            WARNING,  "correct the watchdog block or the device, and restart failoverd there",
                                          "The named member's watchdog is unusable; with \"mode = required\", it cannot become master." },
        [PROBLEM_NOT_CLOSED]          = { "not_closed",          NOTICE,   "wait, or give the clients that it names what they lack",
                                          "A cluster that was open has not closed itself yet. This is a warning if it has stopped for clients without credentials." },
        [PROBLEM_ETCD]                = { "etcd",                WARNING,  "check etcd",
                                          "Something is wrong with the external etcd, or with how the members use it." },

        [PROBLEM_TWO_MASTERS]         = { "two_masters",         CRITICAL, "if failoverd does not shut that database down, stop it yourself",
                                          "A database accepts writes without the lease." },
        [PROBLEM_FENCED]              = { "fenced",              CRITICAL, "disconnect that machine from its clients, or power it off",
                                          "The node's release of the service is unverified: nothing has isolated it, and it may still accept writes." },
        [PROBLEM_FENCE_FAILED]        = { "fence_failed",        CRITICAL, "power that machine off, and confirm that with \"failoverctl failover\"",
                                          "A promotion waits, because the old master cannot be powered off." },
        [PROBLEM_DEPOSED]             = { "deposed",             CRITICAL, "attach this cluster to the promoted one",
                                          "A standby cluster of this service was promoted, so no node here becomes master." },
        [PROBLEM_NO_MASTER]           = { "no_master",           CRITICAL, "check that failoverd is up on the nodes of the service",
                                          "Nobody holds the lease, or its holder has shut down and cannot release it without a quorum." },
        [PROBLEM_MASTER_NOT_SERVING]  = { "master_not_serving",  CRITICAL, "if this lasts, read the journal on that node",
                                          "The node holds the lease, but is promoting, switching over, restarting, shutting down or suspended." },
        [PROBLEM_HANDOVER_PENDING]    = { "handover_pending",    WARNING,  "if this lasts, read the journal on that node",
                                          "The master is still writable, and waits for a before_demote hook to switch over." },
        [PROBLEM_PAUSED]              = { "paused",              WARNING,  "resume it when the maintenance is over",
                                          "The service is paused, so there is no automatic failover." },
        [PROBLEM_CANNOT_FAIL_OVER]    = { "cannot_fail_over",    CRITICAL, "make a standby ready, or bring back the missing member; \"failoverctl why-not\" has the details",
                                          "No node would take over if the master's machine died." },
        [PROBLEM_NODE_SILENT]         = { "node_silent",         BY_ROLE,  "check that failoverd is up there and has this service",
                                          "The node's last report is older than the TTL, so nothing is known about its database." },
        [PROBLEM_REPEATED_CRASHES]    = { "repeated_crashes",    NOTICE,   "read the database's log on that node, and look for the OOM killer in the kernel's log",
                                          "The master's database has crashed three times or more within the last hour. The plugin warns, and an alert fires." },
        [PROBLEM_PROCEDURE_RUNNING]   = { "procedure_running",   NOTICE,   "repeat that command to follow it",
                                          "A bootstrap, clone, restart, restore or removal is running. Commands that would disturb it are refused." },
        [PROBLEM_PROCEDURE_UNFINISHED] = { "procedure_unfinished", WARNING, "repeat that command to finish it, or run \"failoverctl cancel\"",
                                          "A command of several steps was interrupted, and nothing finishes it by itself." },

        [PROBLEM_DATABASE_ABSENT]     = { "database_absent",     BY_ROLE,  "clone it from the master",
                                          "The node has no database." },
        [PROBLEM_DATABASE_DOWN]       = { "database_down",       BY_ROLE,  "if this lasts, read the journal and the database's log on that node",
                                          "The database is stopped, crashed, hung, starting or stopping, or its agent does not work." },
        [PROBLEM_DATABASE_UNHEALTHY]  = { "database_unhealthy",  BY_ROLE,  "unless the message says what to do, read the database's log on that node",
                                          "The database fails its health check." },
        [PROBLEM_DATABASE_WARNING]    = { "database_warning",    WARNING,  "correct this before the next failover",
                                          "The database works, but something will cause trouble later." },
        [PROBLEM_DATABASE_NOTE]       = { "database_note",       NOTICE,   "correct this when it is convenient",
                                          "The database has a flaw that puts no data at risk, such as an account that can write despite read_only." },
        [PROBLEM_DATABASE_OUTDATED]   = { "database_outdated",   WARNING,  "run failoverctl restart on that node",
                                          "A new version of the database is installed, but the old one is still running." },
        [PROBLEM_DATABASE_DISK]       = { "database_disk",       CRITICAL, "free some space, or repair the disk",
                                          "A disk of this member's database is full, read-only or hung." },
        [PROBLEM_NOT_WRITABLE]        = { "not_writable",        CRITICAL, "if this lasts, read the journal on that node",
                                          "The master's database is read-only." },
        [PROBLEM_REJOINING]           = { "rejoining",           NOTICE,   "wait a few seconds",
                                          "The standby began to follow the master less than ten seconds ago." },
        [PROBLEM_NOT_STREAMING]       = { "not_streaming",       WARNING,  "if this lasts, read the journal and the database's log on that node",
                                          "The standby is not replicating from the master." },
        [PROBLEM_REJOIN_FAILS]        = { "rejoin_fails",        WARNING,  "read the journal on that node and remove the cause; \"failoverctl clone\" there does not wait",
                                          "The standby's rejoin has failed twice in a row or more, or its clones did not last." },
        [PROBLEM_STANDBY_LAGS]        = { "standby_lags",        WARNING,  "check the network and the standby's disk",
                                          "The standby has not received data that the master wrote more than 10 s ago." },
        [PROBLEM_DIVERGED]            = { "diverged",            WARNING,  "unless it rejoins by itself, save the data that you need and clone it",
                                          "The standby has data that the master does not have." },
        [PROBLEM_LOCAL_SLOTS]         = { "local_slots",         NOTICE,   "use failover slots, which need PostgreSQL 17, or create the slots again after each change of master",
                                          "The master has logical replication slots that the next master would not have." },
        [PROBLEM_STRANDED_SLOTS]      = { "stranded_slots",      NOTICE,   "drop them there, unless a consumer will come back to that node",
                                          "A standby has logical slots that nobody reads, usually from its time as the master. They keep WAL." },

        [PROBLEM_COMMITS_BLOCKED]     = { "commits_blocked",     CRITICAL, "bring a standby back; if it is the master that does not answer, wait for the failover",
                                          "Every commit on the master waits, usually for a synchronous standby." },
        [PROBLEM_UNPROTECTED]         = { "unprotected",         WARNING,  "bring a standby back",
                                          "Replication should be synchronous, but the master acknowledges commits without a standby." },
        [PROBLEM_TOO_FEW_STANDBYS]    = { "too_few_standbys",    WARNING,  "bring a standby back, or lower sync_standbys",
                                          "Fewer synchronous standbys are available than sync_standbys asks for." },
        [PROBLEM_ONE_SITE]            = { "one_site",            WARNING,  "bring back a standby at another site",
                                          "All synchronous standbys are at the master's site, despite \"sync_site = other\"." },
        [PROBLEM_SYNC_BYPASSED]       = { "sync_bypassed",       WARNING,  "correct the setting or stop the client; if it was repaired already, find out what changed it",
                                          "A setting or a client lets commits be acknowledged before a standby has them." },
        [PROBLEM_REPLICATION_DIFFERS] = { "replication_differs", WARNING,  "give all members the same options, and reload them",
                                          "This member's \"replication\" option differs from the master's." },
        [PROBLEM_OPTIONS_DIFFER]      = { "options_differ",      WARNING,  "choose the value with \"failoverctl config set\", or correct the files and reload them",
                                          "The node runs with other options than the master, so the service would behave differently after a failover." },

        [PROBLEM_ADDRESS]             = { "address",             BY_ROLE,  "check the network interface on that node",
                                          "The master lacks its virtual IPs, or a standby could not add them." },
        [PROBLEM_MASTER_UNREACHABLE]  = { "master_unreachable",  WARNING,  "check the firewall, the routes and the database's listen address on that node",
                                          "The master runs, but a member that could reach the service no longer can. This is critical if nobody can, unless the address may only have been reserved for clients." },
        [PROBLEM_ADDRESS_STRAY]       = { "address_stray",       CRITICAL, "if this lasts, disconnect that machine from its clients",
                                          "The node has the virtual IPs without the lease." },
        [PROBLEM_ADDRESS_CONFLICT]    = { "address_conflict",    WARNING,  "remove the address from the host with that hardware address",
                                          "Another host answers for a virtual IP, so some clients reach that host." },
        [PROBLEM_ADDRESSES_DIFFER]    = { "addresses_differ",    WARNING,  "give all members the same vip addresses, and reload them",
                                          "Two members have loaded different virtual IPs, so clients could lose their address in a failover." },
        [PROBLEM_GATE]                = { "gate",                WARNING,  "read the journal on that node",
                                          "The node's kernel refuses to change the gate, so the gate may not cut clients off." },
        [PROBLEM_ELASTIC_IP]          = { "elastic_ip",          BY_ROLE,  "check the cloud credentials on that node",
                                          "A node fails the cloud test, cannot reach the cloud, or is the master but lacks its elastic IPs." },
        [PROBLEM_CHECK_FAILING]       = { "check_failing",       BY_ROLE,  "fix the problem that the check reports",
                                          "A check fails on the node, which keeps a standby from taking over." },
        [PROBLEM_CHECK_WARNING]       = { "check_warning",       WARNING,  "fix the problem that the check reports; set warning_is_bad if this should cause a failover",
                                          "A check keeps returning WARNING (exit status 1), which counts as passing." },
        [PROBLEM_CHECK_IGNORED]       = { "check_ignored",       WARNING,  "repair the check; it is ignored until then",
                                          "A check gives no usable result, for example because it times out, so it cannot detect a failure." },
        [PROBLEM_HOOK_FAILED]         = { "hook_failed",         WARNING,  "repair the hook; if it is not being retried, do its work by hand and reload failoverd there",
                                          "A hook has failed, and \"failoverctl history\" has its output." },
        [PROBLEM_HOOK_UNUSABLE]       = { "hook_unusable",       WARNING,  "run \"failoverctl config check\" there, and repair the hook",
                                          "The program of a hook is missing on the node, or the hook's user cannot run it." },

        [PROBLEM_COMMIT_FAILS]        = { "commit_fails",        CRITICAL, "read the database's log on that node",
                                          "The master's test commit gets an error or cannot connect, or default_transaction_read_only is on." },
        [PROBLEM_SETTINGS_INVALID]    = { "settings_invalid",    WARNING,  "correct the database's configuration there before its next restart or promotion",
                                          "The database's configuration has a mistake, so the server would not restart, or would lack a plugin." },
        [PROBLEM_SETTINGS_NOT_APPLIED] = { "settings_not_applied", WARNING, "remove the cause there, or change the settings with \"failoverctl settings\"",
                                          "A node has not applied the service's PostgreSQL settings, or overrides one of them." },
        [PROBLEM_CREDENTIALS_FAIL]    = { "credentials_fail",    WARNING,  "if the master accepts other logins, correct the account and its access rules there, or the password file on that node",
                                          "The standby streams, but its test login to the master fails, as a reconnect, rewind or clone would." },
        [PROBLEM_REPLAY_STALLED]      = { "replay_stalled",      WARNING,  "resume the replay, or end the session that blocks it",
                                          "The standby does not apply what it receives, so a promotion would be slow or would fail." },
        [PROBLEM_CANNOT_PROMOTE]      = { "cannot_promote",      WARNING,  "run \"failoverctl preflight\" there",
                                          "The standby would not work properly as the master, though a failover would still try it." },
        [PROBLEM_STANDBY_STALLED]     = { "standby_stalled",     WARNING,  "check the network, and read the database's log on that node",
                                          "The standby is connected, but new data has not reached it for 8 s, or the keepalives have stopped." },
        [PROBLEM_STANDBY_CLOSED]      = { "standby_closed",      WARNING,  "check the standby's firewall, listen address and access rules, and the other node's password file",
                                          "A member cannot reach the named standby, or a node cannot log in there and so could not rejoin after a switchover." },
        [PROBLEM_REPLAY_DELAYED]      = { "replay_delayed",      WARNING,  "remove the cause of the delay, or add a standby that keeps up",
                                          "The standby needs more than 10 s to replay what it receives, so a promotion would take longer." },
        [PROBLEM_CONNECTIONS_FULL]    = { "connections_full",    WARNING,  "end idle sessions on that database, or raise its connection limit",
                                          "A probe found no free connection on the database, so clients may be refused too." },
        [PROBLEM_EVIDENCE_PENDING]    = { "evidence_pending",    NOTICE,   "wait a few seconds",
                                          "The first result of a probe or a check has not arrived yet, or a check has begun to fail." },
        [PROBLEM_EVIDENCE_MISSING]    = { "evidence_missing",    WARNING,  "check whether that database still answers new connections",
                                          "The result of a probe is more than 10 s late." },
        [PROBLEM_EVIDENCE_UNPROVED]   = { "evidence_unproved",   NOTICE,   "\"failoverctl status --verbose\" shows what is tested and what is not",
                                          "No fault is known, but a probe is skipped or does not exist, so the status does not say that all is well." },
};
/* clang-format on */

const char *problem_code_name(enum problem_code code)
{
        return problem_kinds[code].name;
}

const char *problem_severity_name(enum problem_severity severity)
{
        static const char *const names[PROBLEM_SEVERITIES] = { "notice", "warning", "critical" };

        return names[severity];
}

bool problem_is(const json_t *problem, enum problem_code code)
{
        return is_at(problem, "code", problem_kinds[code].name);
}

const char *problems_state_words(const char *state)
{
        return strcmp(state, "fenced") == 0 ? "unverified" : state;
}

const char *problems_database_words(const json_t *node)
{
        return find_by(value_at(node, "findings"), "code", "port") ? "on another port"
                                                                   : text_at(node, "database");
}

enum problem_severity problem_severity(const json_t *problem)
{
        for (enum problem_severity s = 0; s < PROBLEM_SEVERITIES; s++)
                if (is_at(problem, "severity", problem_severity_name(s)))
                        return s;
        return PROBLEM_WARNING;
}

json_t *problem_add(const struct subject *s, enum problem_code code, const char *format, ...)
{
        enum problem_severity severity = s->is_master ? problem_kinds[code].severity_on_master
                                                      : problem_kinds[code].severity;
        json_t *problem, *text;
        va_list ap;

        va_start(ap, format);
        text = json_vsprintf(format, ap);
        va_end(ap);
        /* A text that is not UTF-8 must not make the problem vanish. */
        problem = json_pack("{s:s, s:s, s:s?, s:s?, s:o, s:s}", "code", problem_kinds[code].name,
                            "severity", problem_severity_name(severity), "service", s->service,
                            "node", s->node, "text",
                            text ? text : json_string(problem_kinds[code].name), "advice",
                            problem_kinds[code].advice);
        return json_array_append_new(s->list, problem) == 0 ? problem : NULL;
}

void problem_advise(json_t *problem, const char *format, ...)
{
        va_list ap;

        va_start(ap, format);
        (void)json_object_set_new(problem, "advice", json_vsprintf(format, ap)); /* or it stays */
        va_end(ap);
}

const char *problem_special_advice(const json_t *problem)
{
        for (enum problem_code code = 0; code < PROBLEM_CODES; code++)
                if (problem_is(problem, code) &&
                    is_at(problem, "advice", problem_kinds[code].advice))
                        return NULL;
        return text_at(problem, "advice");
}

void problem_escalate(json_t *problem)
{
        (void)json_string_set(json_object_get(problem, "severity"),
                              problem_severity_name(PROBLEM_CRITICAL)); /* or it stays */
}

static bool names_its_service(const json_t *problem)
{
        const char *name = text_at(problem, "service"), *at = text_at(problem, "text");

        while ((at = strstr(at, "service "))) {
                at += strlen("service ");
                if (strcspn(at, " :,;") == strlen(name) && strncmp(at, name, strlen(name)) == 0)
                        return true;
        }
        return false;
}

void problems_name_services(json_t *list, const json_t *status)
{
        json_t *p;
        size_t i;

        if (json_array_size(json_object_get(status, "services")) < 2)
                return;
        json_array_foreach(list, i, p)
                if (has_text(p, "service") && !names_its_service(p))
                        (void)json_object_set_new(
                                p, "text",
                                json_sprintf("service %s: %s", text_at(p, "service"),
                                             text_at(p, "text"))); /* or it stays */
}

json_t *problems_find(const json_t *status)
{
        json_t *list = json_array();
        const json_t *service;
        size_t i;

        problems_of_cluster(list, status);
        problems_of_closing(list, status);
        json_array_foreach(json_object_get(status, "services"), i, service)
                problems_of_service(list, status, service);
        problems_excuse_kept(list, status);
        problems_of_maintenance(list, status);
        problems_name_causes(list, status);
        json_array_foreach(json_object_get(status, "services"), i, service)
                problems_of_procedures(list, status, service);
        json_array_foreach(json_object_get(status, "removed_services"), i, service) {
                problems_of_removed_service(list, service);
                problems_of_procedures(list, status, service);
        }
        return list;
}

const json_t *problems_service_named(const json_t *status, const char *name)
{
        const json_t *service = find_by(value_at(status, "services"), "name", name);

        return service ? service : find_by(value_at(status, "removed_services"), "name", name);
}
