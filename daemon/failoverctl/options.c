/* The command line: options in any place, the command, its arguments, and what it shall run. */
#include <errno.h>
#include <getopt.h>
#include <string.h>
#include <time.h>

#include "daemon/failoverctl/ctl.h"
#include "election/base/units.h"
#include "election/base/words.h"
#include "system/clock.h"

enum {
        LONG_FIRST = 256, /* what getopt returns for row 0 of the table */
        TTL_SECONDS_MAX = 1000 * 1000 * 1000,
};

static int complain(const char *format, const char *what)
{
        fputs("failoverctl: ", stderr);
        fprintf(stderr, format, what); /* NOLINT: each caller's format takes one string */
        fputc('\n', stderr);
        return -EINVAL;
}

static int take_config(struct ctl_options *o, const char *s)
{
        o->config = s;
        return 0;
}

static int take_output(struct ctl_options *o, const char *format)
{
        static const char *const formats[] = { "table", "extended", "json" };

        for (size_t i = 0; i < sizeof(formats) / sizeof(formats[0]); i++) {
                if (strcmp(format, formats[i]) == 0) {
                        o->extended = i == 1;
                        o->json = i == 2;
                        return 0;
                }
        }
        return complain("-o takes \"json\", \"table\" or, for keys, \"extended\", not \"%s\"", format);
}

static int take_endpoint(struct ctl_options *o, const char *s)
{
        o->endpoint = s;
        return 0;
}

static int take_cacert(struct ctl_options *o, const char *s)
{
        o->cacert = s;
        return 0;
}

static int take_cert(struct ctl_options *o, const char *s)
{
        o->cert = s;
        return 0;
}

static int take_key(struct ctl_options *o, const char *s)
{
        o->key = s;
        return 0;
}

/* The monitoring plugin also takes DURATION:STATE. */
static int take_timeout(struct ctl_options *o, const char *s)
{
        size_t n = strcspn(s, ":");
        char duration[64] = "";

        if (n < sizeof(duration))
                memcpy(duration, s, n);
        if (s[n] == ':')
                o->timeout_result = s + n + 1;
        if (duration_parse(duration, USEC_PER_SEC, &o->timeout) < 0 || o->timeout == 0)
                return complain("--timeout takes a duration such as 500ms, 10s or 2min, not \"%s\"",
                                s);
        return 0;
}

static int take_user(struct ctl_options *o, const char *s)
{
        o->user = s;
        return 0;
}

static int take_access(struct ctl_options *o, const char *s)
{
        o->access = s;
        return 0;
}

static int take_token_file(struct ctl_options *o, const char *s)
{
        o->token_file = s;
        return 0;
}

static int take_secret_file(struct ctl_options *o, const char *s)
{
        o->secret_file = s;
        return 0;
}

static int take_as(struct ctl_options *o, const char *s)
{
        o->as = s;
        return 0;
}

static int take_to(struct ctl_options *o, const char *s)
{
        o->to = s;
        return 0;
}

/* Returns what follows the fraction of a second, if @s begins with one. */
static const char *take_fraction(const char *s, usec_t *ret)
{
        *ret = 0;
        if (s[0] != '.' || s[1] < '0' || s[1] > '9')
                return s;
        s++;
        for (usec_t unit = USEC_PER_SEC / 10; *s >= '0' && *s <= '9'; unit /= 10)
                *ret += (usec_t)(*s++ - '0') * unit;
        return s;
}

/* A date and a time of day, with an optional zone; without one, in this machine's. Gives microseconds since 1970. */
static bool parse_time(const char *s, uint64_t *ret)
{
        static const char *const formats[] = { "%Y-%m-%d %H:%M:%S", "%Y-%m-%dT%H:%M:%S", "%Y-%m-%d %H:%M", "%Y-%m-%dT%H:%M" };

        for (size_t i = 0; i < sizeof(formats) / sizeof(formats[0]); i++) {
                struct tm tm = { .tm_isdst = -1 }, zone = { 0 };
                const char *rest = strptime(s, formats[i], &tm), *end;
                int day = tm.tm_mday;
                usec_t fraction = 0;
                time_t at;

                if (rest && strstr(formats[i], "%S"))
                        rest = take_fraction(rest, &fraction);
                end = rest && *rest ? strptime(rest, " %z", &zone) : rest;
                if (!end || *end)
                        continue;
                at = *rest ? timegm(&tm) - zone.tm_gmtoff : mktime(&tm);
                if (at <= 0 || tm.tm_mday != day) /* both turn 30 February into March */
                        return false;
                *ret = (uint64_t)at * USEC_PER_SEC + fraction;
                return true;
        }
        return false;
}

static int take_at(struct ctl_options *o, const char *s)
{
        uint64_t at;

        if (!parse_time(s, &at))
                return complain("--at takes a time such as \"2026-03-01 02:00\" or 2026-03-01T02:00:00+01:00, not \"%s\"", s);
        o->at = at / USEC_PER_SEC;
        return 0;
}

/* A time, a day from its midnight on, or how long ago. */
static int take_since(struct ctl_options *o, const char *s)
{
        uint64_t now = clock_wall();
        char midnight[32];
        uint64_t at;
        usec_t ago;

        words_print(midnight, sizeof(midnight), "%s 00:00", s);
        if (parse_time(s, &at) || parse_time(midnight, &at))
                o->since = at;
        else if (duration_parse(s, 0, &ago) >= 0)
                o->since = ago < now ? now - ago : 0;
        else
                return complain("--since takes a duration such as 2h, a day, or a time such as \"2026-03-01 02:00\", not \"%s\"", s);
        return 0;
}

static int take_ttl(struct ctl_options *o, const char *s)
{
        if (duration_parse(s, USEC_PER_SEC, &o->ttl) < 0 || o->ttl % USEC_PER_SEC != 0 ||
            o->ttl / USEC_PER_SEC > TTL_SECONDS_MAX)
                return complain("--ttl takes a whole number of seconds, not \"%s\"", s);
        return 0;
}

static int take_grace(struct ctl_options *o, const char *s)
{
        if (duration_parse(s, USEC_PER_SEC, &o->grace) < 0 || o->grace == 0)
                return complain("--grace takes a duration such as 500ms or 2s, not \"%s\"", s);
        return 0;
}

static int take_accepted_loss(struct ctl_options *o, const char *s)
{
        if (duration_parse(s, 0, &o->accepted_loss) < 0)
                return complain("--accept-loss takes a duration with a unit, such as 5s, not \"%s\"", s);
        return 0;
}

static int take_value(struct ctl_options *o, const char *s)
{
        if (!*s)
                return complain("--with-value and --swap-with-value need a value that is not empty%s", s);
        o->value_before = s;
        return 0;
}

static int take_number(const char *s, uint64_t *ret)
{
        if (number_parse(s, ret) < 0)
                return complain("an index must be a number, not \"%s\"", s);
        return 0;
}

static int take_index(struct ctl_options *o, const char *s)
{
        return take_number(s, &o->index_before);
}

static int take_after(struct ctl_options *o, const char *s)
{
        return take_number(s, &o->after_index);
}

static int take_warning(struct ctl_options *o, const char *s)
{
        o->warning = s;
        return 0;
}

static int take_critical(struct ctl_options *o, const char *s)
{
        o->critical = s;
        return 0;
}

static int take_host(struct ctl_options *o, const char *s)
{
        o->host = s;
        return 0;
}

static int take_port(struct ctl_options *o, const char *s)
{
        o->port = s;
        return 0;
}

static int take_timeout_result(struct ctl_options *o, const char *s)
{
        o->timeout_result = s;
        return 0;
}

static int take_status(struct ctl_options *o, const char *s)
{
        o->status = s;
        return 0;
}

static int take_name(struct ctl_options *o, const char *s)
{
        o->name = s;
        return 0;
}

static int add_string(struct ctl_strings *strings, const char *s)
{
        if (strings->n == CTL_STRINGS_MAX)
                return complain("an option is repeated too often, at \"%s\"", s);
        strings->list[strings->n++] = s;
        return 0;
}

static int take_tag(struct ctl_options *o, const char *s)
{
        if (*s == '=' || !strchr(s, '='))
                return complain("a tag has the form KEY=VALUE, not \"%s\"", s);
        return add_string(&o->tags, s);
}

static int take_delete(struct ctl_options *o, const char *s)
{
        return add_string(&o->deletes, s);
}

static int take_node(struct ctl_options *o, const char *s)
{
        return add_string(&o->nodes, s);
}

static int take_relays(struct ctl_options *o, const char *s)
{
        if (take_number(s, &o->relays) < 0 || o->relays > UINT8_MAX)
                return complain("--relay-factor takes a number up to 255, not \"%s\"", s);
        return 0;
}

static int take_join(struct ctl_options *o, const char *s)
{
        o->join = s;
        return 0;
}

static int take_database(struct ctl_options *o, const char *s)
{
        o->database = s;
        return 0;
}

static int take_database_ca(struct ctl_options *o, const char *s)
{
        o->database_ca = s;
        return 0;
}

static int take_vip(struct ctl_options *o, const char *s)
{
        o->vip = s;
        return 0;
}

static int take_service(struct ctl_options *o, const char *s)
{
        o->service = s;
        return 0;
}

static int take_cluster(struct ctl_options *o, const char *s)
{
        o->cluster = s;
        return 0;
}

static int take_clients(struct ctl_options *o, const char *s)
{
        o->clients = s;
        return 0;
}

static int take_member(struct ctl_options *o, const char *s)
{
        return add_string(&o->members, s);
}

static int take_witness(struct ctl_options *o, const char *s)
{
        return add_string(&o->witnesses, s);
}

#define FLAG(member) offsetof(struct ctl_options, member), NULL
#define TAKE(function) 0, function

/* clang-format off */
static const struct ctl_option_row rows[] = {
        { "config",          'c', 0,                    TAKE(take_config),   "FILE",           "configuration file; default: /etc/failoverd/failoverd.conf" },
        { "endpoint",        0,   0,                    TAKE(take_endpoint), "HOST:PORT",      "ask only this member, without a configuration; separate several with commas" },
        { "endpoints",       0,   0,                    TAKE(take_endpoint), NULL,             NULL },
        { "access",          0,   0,                    TAKE(take_access),   "FILE",           "take endpoints, CA and token from FILE; or FAILOVERCTL_ACCESS" },
        { "output",          'o', 0,                    TAKE(take_output),   "json|table",     "format of the output; default: table; for keys, also extended" },
        { "json",            0,   0,                    FLAG(json),          NULL,             "the same as -o json" },
        { "cacert",          0,   0,                    TAKE(take_cacert),   "FILE",           "use TLS, and trust this CA; or FAILOVERCTL_CACERT" },
        { "cert",            0,   0,                    TAKE(take_cert),     "FILE",           "use TLS, and present this certificate; or FAILOVERCTL_CERT" },
        { "key",             0,   0,                    TAKE(take_key),      "FILE",           "the key of that certificate; or FAILOVERCTL_KEY" },
        { "timeout",         0,   0,                    TAKE(take_timeout),  "DURATION",       "give up after this time, as in 500ms, 10s or 2min" },
        { "token-file",      0,   0,                    TAKE(take_token_file), "FILE",         "authenticate with the token in FILE; default: $FAILOVERCTL_TOKEN" },
        { "user",            'u', 0,                    TAKE(take_user),     "NAME[:PASSWORD]", "log in as this user; default: $FAILOVERCTL_USER" },
        { "no-color",        0,   0,                    FLAG(no_color),      NULL,             "do not use colors; setting NO_COLOR does the same" },
        { "version",         0,   0,                    FLAG(version),       NULL,             "print the version" },
        { "help",            'h', 0,                    FLAG(help),          NULL,             "print this help; after a command, the help for that command" },
        { "to",              0,   CTL_OPTION_TO,        TAKE(take_to),       "NODE",           "the new master; for upgrade, the new major version" },
        { "at",              0,   CTL_OPTION_AT,        TAKE(take_at),       "TIME",           "switch over at this time, as in \"2026-03-01 02:00\"; a zone may follow" },
        { "all",             0,   CTL_OPTION_ALL,       FLAG(all),           NULL,             "restart: each node's database in turn, the master's last; config show: defaults too" },
        { "remove-old",      0,   CTL_OPTION_REMOVE_OLD, FLAG(remove_old),   NULL,             "delete the files of the version before the upgrade, on all nodes" },
        { "yes",             0,   CTL_OPTION_YES,       FLAG(yes),           NULL,             "do not ask for confirmation" },
        { "dry-run",         0,   CTL_OPTION_DRY_RUN,   FLAG(dry_run),       NULL,             "check, print the steps, and change nothing" },
        { "force",           0,   CTL_OPTION_FORCE,     FLAG(force),         NULL,             "go on even if that can cause an outage" },
        { "if-needed",       0,   CTL_OPTION_IF_NEEDED, FLAG(if_needed),     NULL,             "succeed without a change if this was done before" },
        { "secret-file",     0,   CTL_OPTION_SECRET,    TAKE(take_secret_file), "FILE",        "read the password, token or key from FILE; - is standard input" },
        { "as",              0,   CTL_OPTION_AS,        TAKE(take_as),       "PATH",           "read FILE with the installed files, as if it were at PATH" },
        { "accept-loss",     0,   CTL_OPTION_LOSS,      TAKE(take_accepted_loss), "DURATION",  "the commits of this much time may be lost; default: none" },
        { "initdb",          0,   CTL_OPTION_BOOTSTRAP, FLAG(initdb),        NULL,             "create a new database" },
        { "adopt",           0,   CTL_OPTION_BOOTSTRAP, FLAG(adopt),         NULL,             "use the existing database" },
        { "standby",         0,   CTL_OPTION_BOOTSTRAP, FLAG(standby),       NULL,             "make the service a standby cluster" },
        { "restart",         0,   CTL_OPTION_RESTART,   FLAG(restart),       NULL,             "restart its server if settings need it" },
        { "member",          0,   CTL_OPTION_NEW_CLUSTER, TAKE(take_member),   "NAME=ADDRESS",   "a machine that can be the master, also by its host name alone; may be repeated" },
        { "witness",         0,   CTL_OPTION_WITNESS,   TAKE(take_witness),  "NAME=ADDRESS",   "a machine that only votes" },
        { "vip",             0,   CTL_OPTION_SETUP,     TAKE(take_vip),      "ADDRESS",        "the free address that follows the master; default: none" },
        { "service",         0,   CTL_OPTION_NEW_CLUSTER, TAKE(take_service),  "NAME",           "the name of the service; default: main" },
        { "cluster",         0,   CTL_OPTION_NEW_CLUSTER, TAKE(take_cluster),  "NAME",           "the name of the cluster; default: prod" },
        { "database",        0,   CTL_OPTION_SETUP,     TAKE(take_database), "DIRECTORY|none", "the data directory, if there are several; none for an address alone" },
        { "database-ca",     0,   CTL_OPTION_SETUP,     TAKE(take_database_ca), "FILE",        "the CA of the certificates that your databases have" },
        { "clients",         0,   CTL_OPTION_SETUP,     TAKE(take_clients),  "NETWORK",        "let this network log in to PostgreSQL, with TLS and a password" },
        { "join",            0,   CTL_OPTION_JOIN,      TAKE(take_join),     "TOKEN",          "join the first machine, which has printed TOKEN; - is standard input" },
        { "replace-data",    0,   CTL_OPTION_SETUP,     FLAG(replace_data),  NULL,             "move this machine's own data away, to make room for the clone" },
        { "discard",         0,   CTL_OPTION_SETUP,     FLAG(discard),       NULL,             "take back a set-up that has not touched the database yet" },
        { "in-background",   0,   CTL_OPTION_SETUP,     FLAG(in_background), NULL,             "wait for the other machines, and do the rest; the set-up runs this itself" },
        { "keep-etcd",       0,   CTL_OPTION_KEEP_ETCD, FLAG(keep_etcd),     NULL,             "let Patroni's etcd cast the deciding vote, instead of a witness" },
        { "open",            0,   CTL_OPTION_OPEN,      FLAG(open),          NULL,             "end the recovery, and open the database to clients" },
        { "warning",         0,   CTL_OPTION_PLUGIN,    TAKE(take_warning),  "RANGE",          "or -w: warn if the value is outside of RANGE" },
        { "critical",        0,   CTL_OPTION_PLUGIN,    TAKE(take_critical), "RANGE",          "or -c: critical if the value is outside of RANGE" },
        { "hostname",        0,   CTL_OPTION_PLUGIN,    TAKE(take_host),     "HOST",           "or -H: the member to check; default: this machine" },
        { "port",            0,   CTL_OPTION_PLUGIN,    TAKE(take_port),     "PORT",           "or -p: the member's port for clients" },
        { "timeout-result",  0,   CTL_OPTION_PLUGIN,    TAKE(take_timeout_result), "STATE",          "the state after a timeout: ok, warning, critical or unknown (the default)" },
        { "audit",           0,   CTL_OPTION_AUDIT,     FLAG(audit),         NULL,             "also list each request, each refusal, and the events that other lines sum up" },
        { "since",           0,   CTL_OPTION_SINCE,     TAKE(take_since),    "TIME",           "only what happened since then, as in 2h, 2026-03-01 or \"2026-03-01 02:00\"; a zone may follow a time" },
        { "acknowledge",     0,   CTL_OPTION_ACKNOWLEDGE, FLAG(acknowledge), NULL,             "take known and possible losses out of the headline and the alerts" },
        { "sql",             0,   CTL_OPTION_ACKNOWLEDGE, FLAG(sql),         NULL,             "print the lost rows as SQL, without applying them; run it as root on the old master" },
        { "verbose",         0,   CTL_OPTION_VERBOSE,   FLAG(verbose),       NULL,             "also print what the answer rests on" },
        { "ttl",             0,   CTL_OPTION_TTL,       TAKE(take_ttl),      "SECONDS",        "expire after this time, which may have a unit, as in 24h" },
        { "recursive",       'r', CTL_OPTION_RECURSIVE, FLAG(recursive),     NULL,             "include everything below" },
        { "dir",             0,   CTL_OPTION_DIR,       FLAG(dir),           NULL,             "also remove an empty directory" },
        { "sort",            0,   CTL_OPTION_READ,      FLAG(sort),          NULL,             "sort by name" },
        { "quorum",          'q', CTL_OPTION_READ,      FLAG(quorum),        NULL,             "ask for confirmation by a majority (the default)" },
        { "local",           0,   CTL_OPTION_READ,      FLAG(local),         NULL,             "answer from one member alone, possibly outdated" },
        { "slash",           'p', CTL_OPTION_SLASH,     FLAG(slash),         NULL,             "mark directories with a trailing slash" },
        { "in-order",        0,   CTL_OPTION_IN_ORDER,  FLAG(in_order),      NULL,             "KEY is a directory: create a numbered key in it" },
        { "swap-with-value", 0,   CTL_OPTION_SWAP,      TAKE(take_value),    "OLD",            "only if this is the current value" },
        { "swap-with-index", 0,   CTL_OPTION_SWAP,      TAKE(take_index),    "N",              "only if the last change has index N" },
        { "with-value",      0,   CTL_OPTION_WITH,      TAKE(take_value),    "OLD",            "only if this is the current value" },
        { "with-index",      0,   CTL_OPTION_WITH,      TAKE(take_index),    "N",              "only if the last change has index N" },
        { "after-index",     0,   CTL_OPTION_AFTER,     TAKE(take_after),    "N",              "show changes after index N" },
        { "forever",         'f', CTL_OPTION_FOREVER,   FLAG(forever),       NULL,             "keep watching after the first change" },
        { "grace",           0,   CTL_OPTION_GRACE,     TAKE(take_grace),    "DURATION",       "time between TERM and KILL; default: a fifth of the TTL" },
        { "listen",          'l', CTL_OPTION_LISTEN,    FLAG(listen),        NULL,             "only print who is elected, at each change" },
        { "status",          0,   CTL_OPTION_STATUS,    TAKE(take_status),   "EXPRESSION",     "only members with this status: alive, leaving, left, failed" },
        { "name",            0,   CTL_OPTION_STATUS,    TAKE(take_name),     "EXPRESSION",     "only members with this name" },
        { "tag",             0,   CTL_OPTION_TAG,       TAKE(take_tag),      "KEY=EXPRESSION", "only members with this tag; may be repeated" },
        { "node",            0,   CTL_OPTION_NODE,      TAKE(take_node),     "NODE",           "only this member; may be repeated" },
        { "prune",           0,   CTL_OPTION_PRUNE,     FLAG(prune),         NULL,             "also remove it from the list of members" },
        { "set",             0,   CTL_OPTION_SET,       TAKE(take_tag),      "KEY=VALUE",      "set this tag; may be repeated" },
        { "delete",          0,   CTL_OPTION_SET,       TAKE(take_delete),   "KEY",            "remove this tag; may be repeated" },
        { "no-ack",          0,   CTL_OPTION_ANSWERS,   FLAG(no_ack),        NULL,             "do not ask for acknowledgements" },
        { "relay-factor",    0,   CTL_OPTION_ANSWERS,   TAKE(take_relays),   "N",              "let N other members relay the answers, too" },
        { "no-coalesce",     0,   CTL_OPTION_COALESCE,  FLAG(no_coalesce),   NULL,             "run handlers for every event, not only the latest of a name" },
        { "for-stop",        0,   CTL_OPTION_FOR_STOP,  FLAG(for_stop),      NULL,             "prepare for failoverd to stop on this node" },
        { "keep-certificate", 0,  CTL_OPTION_KEEP_CERTIFICATE, FLAG(keep_certificate), NULL,   "do not revoke a removed member's certificate" },
        { "keep-master",     0,   CTL_OPTION_KEEP_MASTER, FLAG(keep_master), NULL,             "the master continues even without a quorum" },
        { "master-is-off",   0,   CTL_OPTION_MASTER_OFF, FLAG(master_is_off), NULL,            "the master is powered off: do not wait for it" },
};
/* clang-format on */

enum { N_ROWS = sizeof(rows) / sizeof(rows[0]) };

const struct ctl_option_row *ctl_option_at(size_t i)
{
        return i < N_ROWS ? &rows[i] : NULL;
}

/* The same table as getopt wants it. A '+' in front: it stops where no option stands. */
static void make_getopt(struct option ret_long[static N_ROWS + 1],
                        char ret_short[static 2 * N_ROWS])
{
        size_t n = 0;

        ret_short[n++] = '+';
        for (size_t i = 0; i < N_ROWS; i++) {
                int has = rows[i].take ? required_argument : no_argument;

                ret_long[i] = (struct option){ rows[i].name, has, NULL, LONG_FIRST + (int)i };
                if (rows[i].letter)
                        ret_short[n++] = rows[i].letter;
                if (rows[i].letter && rows[i].take)
                        ret_short[n++] = ':';
        }
        ret_long[N_ROWS] = (struct option){ 0 };
        ret_short[n] = '\0';
}

static const struct ctl_option_row *row_of(int option)
{
        for (size_t i = 0; i < N_ROWS; i++) {
                if (option == LONG_FIRST + (int)i || (option && option == rows[i].letter))
                        return &rows[i];
        }
        return NULL; /* getopt has complained */
}

/* Monitoring plugins all have the same letters, of which -c and -p mean something else to other commands. */
#define PLUGIN_LETTERS "+w:c:H:p:t:vVho:"

static int option_of_plugin(int option)
{
        static const char *const names[LONG_FIRST] = {
                ['w'] = "warning", ['c'] = "critical", ['H'] = "hostname",
                ['p'] = "port",    ['t'] = "timeout",  ['V'] = "version",
                ['v'] = "verbose",
        };

        for (size_t i = 0; option < LONG_FIRST && names[option] && i < N_ROWS; i++) {
                if (strcmp(rows[i].name, names[option]) == 0)
                        return LONG_FIRST + (int)i;
        }
        return option;
}

static int take_option(struct ctl_options *o, int option, const char *value)
{
        const struct ctl_option_row *row = row_of(option);

        if (!row)
                return -EINVAL;
        o->given |= row->command_option;
        if (row->take)
                return row->take(o, value);
        *(bool *)((char *)o + row->flag) = true;
        return 0;
}

static int check_options(const struct ctl_options *o, const struct ctl_command *command)
{
        uint64_t wrong = o->given & ~command->options;

        for (size_t i = 0; i < N_ROWS; i++) {
                if (rows[i].command_option & wrong)
                        return complain("this command does not take --%s", rows[i].name);
        }
        if (o->timeout_result && !(command->options & CTL_OPTION_PLUGIN))
                return complain("--timeout of this command takes only a duration, without \":%s\"", o->timeout_result);
        if (o->quorum && o->local)
                return complain("--quorum and --local cannot be combined%s", "");
        return 0;
}

static int check_arguments(const struct ctl_options *o, const struct ctl_command *command)
{
        size_t n_min = command->arguments_min - ctl_command_needs_service(command);

        if (o->n_arguments >= n_min && o->n_arguments <= command->arguments_max)
                return 0;
        fprintf(stderr, "failoverctl: too %s arguments\nusage: failoverctl %s %s\n",
                o->n_arguments < n_min ? "few" : "many", command->name,
                command->arguments);
        return -EINVAL;
}

static int refuse_command(const struct ctl_chapter *group, const char *word)
{
        const char *suggestion = ctl_command_suggest(group, word);
        const char *prefix = group ? group->group : "", *blank = group ? " " : "";

        fprintf(stderr, "failoverctl: unknown command \"%s%s%s\"", prefix, blank, word);
        if (suggestion)
                fprintf(stderr, "; did you mean \"%s\"?", suggestion);
        fprintf(stderr, "\n\"failoverctl help%s%s\" lists the commands.\n", blank, prefix);
        return -EINVAL;
}

/* A word up to the command's name. @ret stays NULL for those before it. */
static int take_command(const char *word, struct ctl_options *o, const struct ctl_command **ret)
{
        if (strcmp(word, "help") == 0) {
                o->help = true;
        } else if (!o->group && strcmp(word, "version") == 0) {
                o->version = true;
        } else if (!o->group && ctl_group_find(word)) {
                o->group = ctl_group_find(word);
        } else if (!(*ret = ctl_command_find(o->group, word))) {
                /* As in "auth enable", a group can be a command too. */
                *ret = o->group ? ctl_command_find(o->group, o->group->group) : NULL;
                if (!*ret)
                        return refuse_command(o->group, word);
                o->arguments[o->n_arguments++] = word;
        }
        return 0;
}

/* One word that is no option. What a command shall run is left as it is, with its own options. */
static int take_word(int argc, char **argv, struct ctl_options *o,
                     const struct ctl_command **command)
{
        if (!*command)
                return take_command(argv[optind++], o, command);
        if ((*command)->takes_program && o->n_arguments == (*command)->arguments_max) {
                o->program = argv + optind;
                optind = argc;
                return 0;
        }
        if (o->n_arguments == CTL_ARGUMENTS_MAX)
                return complain("too many arguments%s", "");
        o->arguments[o->n_arguments++] = argv[optind++];
        return 0;
}

/* Options up to the next word; behind "--" there are none. */
static int take_options(int argc, char **argv, const struct ctl_command *command,
                        struct ctl_options *o, bool *ended)
{
        bool is_plugin = command && command->options & CTL_OPTION_PLUGIN;
        struct option long_options[N_ROWS + 1];
        char short_options[2 * N_ROWS];
        int option, begin = optind;

        make_getopt(long_options, short_options);
        while ((option = getopt_long(argc, argv, is_plugin ? PLUGIN_LETTERS : short_options, long_options, NULL)) >= 0) {
                int r = take_option(o, is_plugin ? option_of_plugin(option) : option, optarg);

                if (r < 0)
                        return r;
                begin = optind;
        }
        *ended = optind > begin && optind > 0 && strcmp(argv[optind - 1], "--") == 0;
        return 0;
}

int ctl_parse(int argc, char **argv, struct ctl_options *ret,
              const struct ctl_command **ret_command)
{
        struct ctl_options o = { .config = CTL_CONFIG_DEFAULT };
        bool is_plugin = argc > 0 && strcmp(basename(argv[0]), "check_failoverd") == 0;
        const struct ctl_command *command = is_plugin ? ctl_command_find(NULL, "check") : NULL;
        bool ended = false;
        int r = take_options(argc, argv, command, &o, &ended);

        while (r == 0 && optind < argc) {
                r = take_word(argc, argv, &o, &command);
                if (r == 0 && !ended && optind < argc)
                        r = take_options(argc, argv, command, &o, &ended);
        }
        if (r == 0 && command && !o.help && !o.version) {
                r = check_options(&o, command);
                if (r == 0)
                        r = check_arguments(&o, command);
        }
        *ret_command = command;
        if (r < 0)
                return r;
        *ret = o;
        return 0;
}
