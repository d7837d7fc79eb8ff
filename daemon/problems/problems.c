/* The codes with their severity and advice, and the entries of the list. */
#include "daemon/problems/problems.h"

#include <stdarg.h>

#include "daemon/problems/internal.h"

#define NOTICE PROBLEM_NOTICE, PROBLEM_NOTICE
#define WARNING PROBLEM_WARNING, PROBLEM_WARNING
#define BY_ROLE PROBLEM_WARNING, PROBLEM_CRITICAL
#define CRITICAL PROBLEM_CRITICAL, PROBLEM_CRITICAL

/* clang-format off */
static const struct {
        const char *name;
        enum problem_severity severity, severity_on_master;
        const char *advice;
} codes[PROBLEM_CODES] = {
        [PROBLEM_REMOVED]             = { "removed",             CRITICAL, "stop failoverd on this machine, or add it again with an empty data directory" },
        [PROBLEM_FORMER_MEMBER]       = { "former_member",       NOTICE,   "stop failoverd on that machine, or add it again with an empty data directory" },
        [PROBLEM_NO_QUORUM]           = { "no_quorum",           CRITICAL, "start the other members, or repair the network between them" },
        [PROBLEM_NOT_CURRENT]         = { "not_current",         WARNING,  "ask another member" },
        [PROBLEM_NOT_VOTING]          = { "not_voting",          WARNING,  "ask a voting member" },
        [PROBLEM_MEMBER_UNREACHABLE]  = { "member_unreachable",  WARNING,  "check the network, that machine, and failoverd on it; with TLS, also see \"failoverctl tls status\"" },
        [PROBLEM_MEMBER_SILENT]       = { "member_silent",       WARNING,  "check whether that machine is frozen or overloaded" },
        [PROBLEM_MEMBER_DUPLICATED]   = { "member_duplicated",   CRITICAL, "power off the copy; \"failoverctl status\" on each of the two says which one is kept out" },
        [PROBLEM_MAINTENANCE]         = { "maintenance",         WARNING,  "run \"failoverctl maintenance end\" there when the work is done" },
        [PROBLEM_LINK]                = { "link",                WARNING,  "check the routes and firewalls between those two machines" },
        [PROBLEM_MEMBERS_DIFFER]      = { "members_differ",      WARNING,  "correct the configuration files" },
        [PROBLEM_CONFIG_INVALID]      = { "config_invalid",      WARNING,  "run \"failoverctl config check\" there, and correct the files" },
        [PROBLEM_CERTIFICATE]         = { "certificate",         WARNING,  "run \"failoverctl tls status\", and renew the certificate" },
        [PROBLEM_LOG_DISK]            = { "log_disk",            CRITICAL, "free some space in failoverd's data directory" },
        [PROBLEM_DISK_LOW]            = { "disk_low",            WARNING,  "free some space, or enlarge the file system" },
        [PROBLEM_CLOCK_OFFSET]        = { "clock_offset",        WARNING,  "check the time synchronization on both machines" },
        [PROBLEM_FENCE_DEVICE]        = { "fence_device",        WARNING,  "check the fence block and the device" },
        [PROBLEM_WATCHDOG]            = { "watchdog",            WARNING,  "correct the watchdog block or the device, and restart failoverd there" },
        [PROBLEM_ETCD]                = { "etcd",                WARNING,  "check etcd" },

        [PROBLEM_TWO_MASTERS]         = { "two_masters",         CRITICAL, "if failoverd does not shut that database down, stop it yourself" },
        [PROBLEM_FENCED]              = { "fenced",              CRITICAL, "disconnect that machine from its clients, or power it off" },
        [PROBLEM_FENCE_FAILED]        = { "fence_failed",        CRITICAL, "power that machine off, and confirm that with \"failoverctl failover\"" },
        [PROBLEM_DEPOSED]             = { "deposed",             CRITICAL, "attach this cluster to the promoted one" },
        [PROBLEM_NO_MASTER]           = { "no_master",           CRITICAL, "check that failoverd is up on the nodes of the service" },
        [PROBLEM_MASTER_NOT_SERVING]  = { "master_not_serving",  CRITICAL, "if this lasts, read the journal on that node" },
        [PROBLEM_HANDOVER_PENDING]    = { "handover_pending",    WARNING,  "if this lasts, read the journal on that node" },
        [PROBLEM_PAUSED]              = { "paused",              WARNING,  "resume it when the maintenance is over" },
        [PROBLEM_CANNOT_FAIL_OVER]    = { "cannot_fail_over",    CRITICAL, "make a standby ready, or bring back the missing member; \"failoverctl why-not\" has the details" },
        [PROBLEM_NODE_SILENT]         = { "node_silent",         BY_ROLE,  "check that failoverd is up there and has this service" },

        [PROBLEM_DATABASE_ABSENT]     = { "database_absent",     BY_ROLE,  "clone it from the master" },
        [PROBLEM_DATABASE_DOWN]       = { "database_down",       BY_ROLE,  "if this lasts, read the journal and the database's log on that node" },
        [PROBLEM_DATABASE_UNHEALTHY]  = { "database_unhealthy",  BY_ROLE,  "unless the message says what to do, read the database's log on that node" },
        [PROBLEM_DATABASE_WARNING]    = { "database_warning",    WARNING,  "correct this before the next failover" },
        [PROBLEM_DATABASE_NOTE]       = { "database_note",       NOTICE,   "correct this when it is convenient" },
        [PROBLEM_DATABASE_OUTDATED]   = { "database_outdated",   WARNING,  "restart it with failoverctl on that node" },
        [PROBLEM_DATABASE_DISK]       = { "database_disk",       CRITICAL, "free some space, or repair the disk" },
        [PROBLEM_NOT_WRITABLE]        = { "not_writable",        CRITICAL, "if this lasts, read the journal on that node" },
        [PROBLEM_REJOINING]           = { "rejoining",           NOTICE,   "wait a few seconds" },
        [PROBLEM_NOT_STREAMING]       = { "not_streaming",       WARNING,  "if this lasts, read the journal and the database's log on that node" },
        [PROBLEM_REJOIN_FAILS]        = { "rejoin_fails",        WARNING,  "read the journal on that node and remove the cause; \"failoverctl clone\" there does not wait" },
        [PROBLEM_STANDBY_LAGS]        = { "standby_lags",        WARNING,  "check the network and the standby's disk" },
        [PROBLEM_DIVERGED]            = { "diverged",            WARNING,  "unless it rejoins by itself, save the data that you need and clone it" },

        [PROBLEM_COMMITS_BLOCKED]     = { "commits_blocked",     CRITICAL, "bring a standby back" },
        [PROBLEM_UNPROTECTED]         = { "unprotected",         WARNING,  "bring a standby back" },
        [PROBLEM_TOO_FEW_STANDBYS]    = { "too_few_standbys",    WARNING,  "bring a standby back, or lower sync_standbys" },
        [PROBLEM_ONE_SITE]            = { "one_site",            WARNING,  "bring back a standby at another site" },
        [PROBLEM_SYNC_BYPASSED]       = { "sync_bypassed",       WARNING,  "correct the setting or stop the client; if it was repaired already, find out what changed it" },
        [PROBLEM_REPLICATION_DIFFERS] = { "replication_differs", WARNING,  "give all members the same options, and reload them" },

        [PROBLEM_ADDRESS]             = { "address",             BY_ROLE,  "check the network interface on that node" },
        [PROBLEM_ADDRESS_STRAY]       = { "address_stray",       CRITICAL, "if this lasts, disconnect that machine from its clients" },
        [PROBLEM_ADDRESS_CONFLICT]    = { "address_conflict",    WARNING,  "remove the address from the host with that hardware address" },
        [PROBLEM_ADDRESSES_DIFFER]    = { "addresses_differ",    WARNING,  "give all members the same vip addresses, and reload them" },
        [PROBLEM_GATE]                = { "gate",                WARNING,  "read the journal on that node" },
        [PROBLEM_ELASTIC_IP]          = { "elastic_ip",          BY_ROLE,  "check the cloud credentials on that node" },
        [PROBLEM_CHECK_FAILING]       = { "check_failing",       BY_ROLE,  "fix the problem that the check reports" },
        [PROBLEM_CHECK_WARNING]       = { "check_warning",       WARNING,  "fix the problem that the check reports; set warning_is_bad if this should cause a failover" },
        [PROBLEM_CHECK_IGNORED]       = { "check_ignored",       WARNING,  "repair the check; it is ignored until then" },
        [PROBLEM_HOOK_FAILED]         = { "hook_failed",         WARNING,  "repair the hook; if it is not being retried, do its work by hand and reload failoverd there" },
        [PROBLEM_HOOK_UNUSABLE]       = { "hook_unusable",       WARNING,  "run \"failoverctl config check\" there, and repair the hook" },

        [PROBLEM_COMMIT_FAILS]        = { "commit_fails",        CRITICAL, "read the database's log on that node" },
        [PROBLEM_SETTINGS_INVALID]    = { "settings_invalid",    WARNING,  "correct the database's configuration there before its next restart or promotion" },
        [PROBLEM_SETTINGS_NOT_APPLIED] = { "settings_not_applied", WARNING, "remove the cause there, or change the settings with \"failoverctl settings\"" },
        [PROBLEM_CREDENTIALS_FAIL]    = { "credentials_fail",    WARNING,  "if the master accepts other logins, correct the account and its access rules there, or the password file on that node" },
        [PROBLEM_REPLAY_STALLED]      = { "replay_stalled",      WARNING,  "resume the replay, or end the session that blocks it" },
        [PROBLEM_CANNOT_PROMOTE]      = { "cannot_promote",      WARNING,  "run \"failoverctl preflight\" there" },
        [PROBLEM_STANDBY_STALLED]     = { "standby_stalled",     WARNING,  "check the network, and read the database's log on that node" },
        [PROBLEM_STANDBY_CLOSED]      = { "standby_closed",      WARNING,  "check the standby's firewall, listen address and access rules, and the password file on the master" },
        [PROBLEM_REPLAY_DELAYED]      = { "replay_delayed",      WARNING,  "remove the cause of the delay, or add a standby that keeps up" },
        [PROBLEM_CONNECTIONS_FULL]    = { "connections_full",    WARNING,  "end idle sessions on that database, or raise its connection limit" },
        [PROBLEM_EVIDENCE_PENDING]    = { "evidence_pending",    NOTICE,   "wait a few seconds" },
        [PROBLEM_EVIDENCE_MISSING]    = { "evidence_missing",    WARNING,  "check whether that database still answers new connections" },
        [PROBLEM_EVIDENCE_UNPROVED]   = { "evidence_unproved",   NOTICE,   "\"failoverctl status --verbose\" shows what is tested and what is not" },
};
/* clang-format on */

const char *problem_code_name(enum problem_code code)
{
        return codes[code].name;
}

const char *problem_severity_name(enum problem_severity severity)
{
        static const char *const names[PROBLEM_SEVERITIES] = { "notice", "warning", "critical" };

        return names[severity];
}

bool problem_is(const json_t *problem, enum problem_code code)
{
        return is_at(problem, "code", codes[code].name);
}

bool problems_lack_only_proof(const json_t *list)
{
        const json_t *p;
        size_t i;

        json_array_foreach(list, i, p)
                if (!problem_is(p, PROBLEM_EVIDENCE_UNPROVED))
                        return false;
        return json_array_size(list) > 0;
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
        enum problem_severity severity = s->is_master ? codes[code].severity_on_master
                                                      : codes[code].severity;
        json_t *problem, *text;
        va_list ap;

        va_start(ap, format);
        text = json_vsprintf(format, ap);
        va_end(ap);
        /* A text that is not UTF-8 must not make the problem vanish. */
        problem = json_pack("{s:s, s:s, s:s?, s:s?, s:o, s:s}", "code", codes[code].name,
                            "severity", problem_severity_name(severity), "service", s->service,
                            "node", s->node, "text", text ? text : json_string(codes[code].name),
                            "advice", codes[code].advice);
        return json_array_append_new(s->list, problem) == 0 ? problem : NULL;
}

void problem_advise(json_t *problem, const char *format, ...)
{
        va_list ap;

        va_start(ap, format);
        (void)json_object_set_new(problem, "advice", json_vsprintf(format, ap)); /* or it stays */
        va_end(ap);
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
        json_array_foreach(json_object_get(status, "services"), i, service)
                problems_of_service(list, status, service);
        problems_excuse_kept(list, status);
        problems_of_maintenance(list, status);
        json_array_foreach(json_object_get(status, "removed_services"), i, service)
                problems_of_removed_service(list, service);
        return list;
}
