/* Reading and printing of values. */
#include "conf/values.h"

#include <errno.h>
#include <inttypes.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "conf/options.h"
#include "election/base/memory.h"
#include "election/base/units.h"

static int in_range(const struct conf_option *o, uint64_t value)
{
        return value < o->min || value > o->max ? -ERANGE : 0;
}

static int parse_duration(const struct conf_option *o, const char *value, void *field)
{
        usec_t length;
        int r;

        r = duration_parse(value, 0, &length);
        if (r == 0)
                r = in_range(o, length);
        if (r == 0)
                *(usec_t *)field = length;
        return r;
}

struct duration_text duration(usec_t length)
{
        struct duration_text text;

        duration_print(length, text.s, sizeof(text.s));
        return text;
}

static void print_bound(const struct conf_option *o, uint64_t bound, char ret[static DURATION_SIZE])
{
        if (o->type == &type_duration)
                duration_print(bound, ret, DURATION_SIZE);
        else if (o->type == &type_size)
                size_print(bound, ret, DURATION_SIZE);
        else
                (void)snprintf(ret, DURATION_SIZE, "%" PRIu64, bound); /* fits */
}

const char *print_range(const struct conf_option *option, char *ret, size_t size)
{
        char min[DURATION_SIZE], max[DURATION_SIZE];

        print_bound(option, option->min, min);
        print_bound(option, option->max, max);
        (void)snprintf(ret, size, "from %s to %s", min, max);
        return ret;
}

static void show_duration(const struct conf_option *o, const void *field, FILE *file)
{
        char text[DURATION_SIZE];

        (void)o;
        duration_print(*(const usec_t *)field, text, sizeof(text));
        fputs(text, file);
}

static int parse_size(const struct conf_option *o, const char *value, void *field)
{
        uint64_t size;
        int r;

        r = size_parse(value, &size);
        if (r == 0)
                r = in_range(o, size);
        if (r == 0)
                *(uint64_t *)field = size;
        return r;
}

static void show_size(const struct conf_option *o, const void *field, FILE *file)
{
        char text[DURATION_SIZE];

        (void)o;
        size_print(*(const uint64_t *)field, text, sizeof(text));
        fputs(text, file);
}

static int parse_number(const struct conf_option *o, const char *value, void *field)
{
        uint64_t number;
        int r;

        r = number_parse(value, &number);
        if (r == 0)
                r = in_range(o, number);
        if (r == 0)
                *(unsigned *)field = (unsigned)number;
        return r;
}

static void show_number(const struct conf_option *o, const void *field, FILE *file)
{
        (void)o;
        fprintf(file, "%u", *(const unsigned *)field);
}

static int parse_version(const struct conf_option *o, const char *value, void *field)
{
        uint64_t number;

        (void)o;
        if (number_parse(value, &number) < 0)
                return -EINVAL;
        if (number != 0 && (number < POSTGRES_VERSION_MIN || number > POSTGRES_VERSION_MAX))
                return -EINVAL;
        *(unsigned *)field = (unsigned)number;
        return 0;
}

static int parse_port(const struct conf_option *o, const char *value, void *field)
{
        bool may_be_none = o->defaults[0] && strcmp(o->defaults[0], "0") == 0;
        uint64_t number;

        if (number_parse(value, &number) < 0 || number > UINT16_MAX ||
            (number == 0 && !may_be_none))
                return -EINVAL;
        *(uint16_t *)field = (uint16_t)number;
        return 0;
}

static void show_port(const struct conf_option *o, const void *field, FILE *file)
{
        (void)o;
        fprintf(file, "%u", *(const uint16_t *)field);
}

static int parse_bool(const struct conf_option *o, const char *value, void *field)
{
        static const char *const yes[] = { "true", "yes", "on" };
        static const char *const no[] = { "false", "no", "off" };

        (void)o;
        for (size_t i = 0; i < sizeof(yes) / sizeof(yes[0]); i++) {
                if (strcasecmp(value, yes[i]) != 0 && strcasecmp(value, no[i]) != 0)
                        continue;
                *(bool *)field = strcasecmp(value, yes[i]) == 0;
                return 0;
        }
        return -EINVAL;
}

static void show_bool(const struct conf_option *o, const void *field, FILE *file)
{
        (void)o;
        fputs(*(const bool *)field ? "true" : "false", file);
}

int text_set(const char *value, void *field)
{
        char **text = field;

        free(*text);
        *text = must_copy(value, strlen(value));
        return 0;
}

static int parse_text(const struct conf_option *o, const char *value, void *field)
{
        (void)o;
        return text_set(value, field);
}

/* Inside quotes of libconfuse, where ${ would be looked up in the environment. */
void text_print(const struct conf_option *o, const void *field, FILE *file)
{
        const char *text = *(char *const *)field;

        (void)o;
        for (; *text; text++) {
                if (strchr("\"\\$", *text))
                        fputc('\\', file);
                fputc(*text, file);
        }
}

void text_release(void *field)
{
        free(*(char **)field);
}

static int parse_path(const struct conf_option *o, const char *value, void *field)
{
        bool may_be_empty = o->defaults[0] && o->defaults[0][0] == '\0';

        if (value[0] != '/' && !(may_be_empty && value[0] == '\0'))
                return -EINVAL;
        if (strlen(value) >= CONF_PATH_SIZE)
                return -EINVAL;
        return text_set(value, field);
}

/* The executor makes words of it, which no shell sees. */
static int parse_command(const struct conf_option *o, const char *value, void *field)
{
        static const char blanks[] = " \t";
        const char *word = value + strspn(value, blanks);
        unsigned n = 0;

        (void)o;
        if (*word && *word != '/')
                return -EINVAL;
        for (; *word; word += strspn(word, blanks)) {
                word += strcspn(word, blanks);
                n++;
        }
        return n > CONF_WORDS_MAX ? -EINVAL : text_set(value, field);
}

static int parse_name(const struct conf_option *o, const char *value, void *field)
{
        (void)o;
        return name_is_valid(value) ? text_set(value, field) : -EINVAL;
}

static int parse_site(const struct conf_option *o, const char *value, void *field)
{
        (void)o;
        if (value[0] != '\0' && !name_is_valid(value))
                return -EINVAL;
        (void)snprintf(field, NAME_SIZE, "%s", value);
        return 0;
}

static void show_site(const struct conf_option *o, const void *field, FILE *file)
{
        (void)o;
        (void)fputs(field, file);
}

static int parse_standbys(const struct conf_option *o, const char *value, void *field)
{
        bool any = strncasecmp(value, "ANY ", strlen("ANY ")) == 0;
        const char *number = any ? value + strlen("ANY") : value;

        (void)o;
        number += strspn(number, " ");
        if (number[0] < '1' || number[0] >= '0' + MEMBERS_MAX || number[1] != '\0')
                return -EINVAL;
        *(struct conf_standbys *)field = (struct conf_standbys){ .number = (unsigned)(number[0] - '0'), .any = any };
        return 0;
}

static void show_standbys(const struct conf_option *o, const void *field, FILE *file)
{
        const struct conf_standbys *standbys = field;

        (void)o;
        (void)fprintf(file, "%s%u", standbys->any ? "ANY " : "", standbys->number);
}

/* As the kernel's dev_valid_name(); empty for the one that is found by the network. */
static int parse_interface(const struct conf_option *o, const char *value, void *field)
{
        size_t n = strlen(value);

        (void)o;
        if (n >= IFNAMSIZ || strcspn(value, "/: \t") != n)
                return -EINVAL;
        if (strcmp(value, ".") == 0 || strcmp(value, "..") == 0)
                return -EINVAL;
        return text_set(value, field);
}

static int parse_label(const struct conf_option *o, const char *value, void *field)
{
        size_t n = strlen(value);

        (void)o;
        if (n >= IFNAMSIZ || strcspn(value, " \t/") != n)
                return -EINVAL;
        return text_set(value, field);
}

/* It is given to programs on their command line. */
static int parse_conninfo(const struct conf_option *o, const char *value, void *field)
{
        bool names_host = strstr(value, "host") && strchr(value, '=') && !strstr(value, "://");

        (void)o;
        if (value[0] != '\0' && (!names_host || strstr(value, "password=") || strstr(value, "password =")))
                return -EINVAL;
        return text_set(value, field);
}

/* Agents drop slots with our prefix that belong to no member. */
static int parse_slot(const struct conf_option *o, const char *value, void *field)
{
        size_t n = strlen(value);

        (void)o;
        if (n >= NAME_SIZE || strspn(value, "abcdefghijklmnopqrstuvwxyz0123456789_") != n ||
            strstr(value, "failoverd_") == value)
                return -EINVAL;
        return text_set(value, field);
}

static int parse_address(const struct conf_option *o, const char *value, void *field)
{
        (void)o;
        return address_parse(value, field);
}

static void show_address(const struct conf_option *o, const void *field, FILE *file)
{
        char text[ADDRESS_SIZE];

        (void)o;
        address_print(field, text, sizeof(text));
        fputs(text, file);
}

static int parse_host_name(const struct conf_option *o, const char *value, void *field)
{
        (void)o;
        if (value[0] == '\0') /* the default leaves the name from "address" */
                return 0;
        if (!host_name_is_valid(value))
                return -EINVAL;
        (void)snprintf(field, HOST_SIZE, "%s", value);
        return 0;
}

static int parse_member_address(const struct conf_option *o, const char *value, void *field)
{
        struct conf_member *m = field;

        if (address_parse(value, &m->address) == 0)
                return 0;
        return value[0] ? parse_host_name(o, value, m->host_name) : -EINVAL;
}

static void show_member_address(const struct conf_option *o, const void *field, FILE *file)
{
        const struct conf_member *m = field;

        if (m->address.family == AF_UNSPEC)
                fputs(m->host_name, file);
        else
                show_address(o, &m->address, file);
}

static int parse_prefix(const struct conf_option *o, const char *value, void *field)
{
        const char *slash = strchr(value, '/');
        struct conf_vip *vip = field;
        struct address address;
        char host[ADDRESS_SIZE];
        uint64_t prefix = 0;
        size_t n = slash ? (size_t)(slash - value) : strlen(value);

        (void)o;
        if (n >= sizeof(host))
                return -EINVAL;
        memcpy(host, value, n);
        host[n] = '\0';
        if (address_parse(host, &address) < 0)
                return -EINVAL;
        if (slash && (number_parse(slash + 1, &prefix) < 0 || prefix == 0))
                return -EINVAL;
        if (prefix > address_size(&address) * 8)
                return -EINVAL;
        vip->address = address;
        vip->prefix = slash ? (unsigned)prefix : (unsigned)address_size(&address) * 8;
        return 0;
}

static void show_prefix(const struct conf_option *o, const void *field, FILE *file)
{
        const struct conf_vip *vip = field;

        show_address(o, &vip->address, file);
        fprintf(file, "/%u", vip->prefix);
}

static int parse_choice(const struct conf_option *o, const char *value, void *field)
{
        for (unsigned i = 0; o->type->words[i]; i++) {
                if (strcasecmp(value, o->type->words[i]) != 0)
                        continue;
                memcpy(field, &i, sizeof(i));
                return 0;
        }
        return -EINVAL;
}

/* A boolean in any of its spellings, or the third word. */
static int parse_trust(const struct conf_option *o, const char *value, void *field)
{
        bool trusts;

        return parse_choice(o, parse_bool(o, value, &trusts) == 0 ? o->type->words[trusts] : value, field);
}

static void show_choice(const struct conf_option *o, const void *field, FILE *file)
{
        unsigned i;

        memcpy(&i, field, sizeof(i));
        fputs(o->type->words[i], file);
}

/* An enum without negative values is stored as an unsigned int by gcc and clang. */
_Static_assert(sizeof(enum conf_mode) == sizeof(unsigned), "choices are stored as unsigned");

static const char *const log_levels[] = { "error", "warning", "notice", "info", "debug", NULL };
static const char *const profiles[] = { "fast", "lan", "cloud", "fastest", NULL };
static const char *const needs[] = { "required", "optional", NULL };
static const char *const roles[] = { "member", "witness", "observer", NULL };
static const char *const whens[] = { "always", "master", "standby", NULL };
const char *const conf_hook_points[] = { "before_promote", "after_promote", "before_demote", "after_demote", "before_restart", NULL };
static const char *const gates[] = { "on", "off", NULL };
static const char *const fencings[] = { "unverified", "always", "off", NULL };
static const char *const fence_failures[] = { "promote", "wait", NULL };
static const char *const watchdog_modes[] = { "off", "automatic", "required", NULL };
static const char *const modes[] = { "automatic", "manual", NULL };
static const char *const replications[] = { "async", "sync", "strict", NULL };
static const char *const service_settings[] = { "false", "true", "safe", NULL };
static const char *const trusts[] = { "false", "true", "warn", NULL };
static const char *const tls_uses[] = { "false", "true", "auto", NULL };
static const char *const sslmodes[] = { "disable", "prefer", "require", "verify-ca", "verify-full", "auto", NULL };
/* Their libraries cannot verify the CA without the address. */
static const char *const mysql_sslmodes[] = { "disable", "prefer", "require", "verify-full", "auto", NULL };
static const char *const sync_sites[] = { "any", "other", NULL };
static const char *const on_crash[] = { "failover", "restart", NULL };
static const char *const gossip_profiles[] = { "lan", "wan", "local", NULL };
static const char *const rejoins[] = { "manual", "rewind", "clone", "rewind,clone", NULL };
/* MySQL has no rewind: files that name it mean the rest. */
static const char *const mysql_rejoins[] = { "manual", "rewind", "clone", "rewind,clone", "flashback", "flashback,clone", NULL };

/* clang-format off */
const struct conf_type type_duration = {
        .noun = "a duration", .accepted = "a number with us, ms, s, min, h or d, for example 3s",
        .size = sizeof(usec_t), .parse = parse_duration, .print = show_duration, .is_bare = true,
};
const struct conf_type type_size = {
        .noun = "a size", .accepted = "a number of bytes, or with kB, MB, GB, KiB, MiB or GiB, for example 16MiB",
        .size = sizeof(uint64_t), .parse = parse_size, .print = show_size, .is_bare = true,
};
const struct conf_type type_number = {
        .noun = "a number", .accepted = "a whole number",
        .size = sizeof(unsigned), .parse = parse_number, .print = show_number, .is_bare = true,
};
const struct conf_type type_version = {
        .noun = "a version", .accepted = "a major version of PostgreSQL from 13 on, or 0 to read it from PG_VERSION",
        .size = sizeof(unsigned), .parse = parse_version, .print = show_number, .is_bare = true,
};
const struct conf_type type_port = {
        .noun = "a port", .accepted = "a number from 1 to 65535",
        .size = sizeof(uint16_t), .parse = parse_port, .print = show_port, .is_bare = true,
};
const struct conf_type type_bool = {
        .noun = "a boolean", .accepted = "true or false",
        .size = sizeof(bool), .parse = parse_bool, .print = show_bool, .is_bare = true,
};
const struct conf_type type_text = {
        .noun = "a text", .accepted = "a string in quotes",
        .size = sizeof(char *), .parse = parse_text, .print = text_print, .release = text_release,
};
const struct conf_type type_path = {
        .noun = "a path", .accepted = "an absolute path of up to 255 bytes, for example \"/var/lib/failoverd\"",
        .size = sizeof(char *), .parse = parse_path, .print = text_print, .release = text_release,
};
const struct conf_type type_command = {
        .noun = "a command", .accepted = "at most 32 words, the first an absolute path of up to 255 bytes, for example \"/usr/bin/sudo -n ...\"",
        .size = sizeof(char *), .parse = parse_command, .print = text_print, .release = text_release,
};
const struct conf_type type_name = {
        .noun = "a name", .accepted = "1 to 63 letters, digits, \".\", \"_\" and \"-\", with a letter or digit first",
        .size = sizeof(char *), .parse = parse_name, .print = text_print, .release = text_release,
};
const struct conf_type type_conninfo = {
        .noun = "a connection string", .accepted = "libpq's keywords with a host and without a password, for example \"host=10.1.0.100 port=5432\"",
        .size = sizeof(char *), .parse = parse_conninfo, .print = text_print, .release = text_release,
};
const struct conf_type type_slot = {
        .noun = "a slot name", .accepted = "at most 63 small letters, digits and underscores that do not begin with failoverd_",
        .size = sizeof(char *), .parse = parse_slot, .print = text_print, .release = text_release,
};
const struct conf_type type_interface = {
        .noun = "an interface", .accepted = "the name of a network interface, for example \"eth0\"",
        .size = sizeof(char *), .parse = parse_interface, .print = text_print, .release = text_release,
};
const struct conf_type type_label = {
        .noun = "a label", .accepted = "at most 15 characters without spaces, for example \"eth0:db\"",
        .size = sizeof(char *), .parse = parse_label, .print = text_print, .release = text_release,
};
const struct conf_type type_address = {
        .noun = "an address", .accepted = "an IPv4 or IPv6 address, for example \"10.0.0.1\" or \"fd00::1\"",
        .size = sizeof(struct address), .parse = parse_address, .print = show_address,
};
const struct conf_type type_member_address = {
        .noun = "an address or host name", .accepted = "for example \"10.0.0.1\", \"fd00::1\" or \"db1.example.com\"",
        .parse = parse_member_address, .print = show_member_address,
};
const struct conf_type type_host_name = {
        .noun = "a host name", .accepted = "for example \"db1.example.com\"",
        .size = HOST_SIZE, .parse = parse_host_name, .print = show_site,
};
const struct conf_type type_prefix = {
        .noun = "an address with a prefix", .accepted = "for example \"10.0.0.100/24\", or \"10.0.0.100\" for the address alone",
        .parse = parse_prefix, .print = show_prefix,
};
const struct conf_type type_members = {
        .noun = "a list of members", .accepted = "their names, for example { \"db1\", \"db2\" }", .list_max = MEMBERS_MAX,
};
const struct conf_type type_log_level = {
        .noun = "a log level", .accepted = "error, warning, notice, info or debug",
        .size = sizeof(unsigned), .parse = parse_choice, .print = show_choice, .words = log_levels, .is_bare = true,
};
const struct conf_type type_profile = {
        .noun = "a profile", .accepted = "fastest, fast, lan or cloud",
        .size = sizeof(unsigned), .parse = parse_choice, .print = show_choice, .words = profiles, .is_bare = true,
};
const struct conf_type type_role = {
        .noun = "a role", .accepted = "member, witness or observer",
        .size = sizeof(unsigned), .parse = parse_choice, .print = show_choice, .words = roles, .is_bare = true,
};
const struct conf_type type_hook_point = {
        .noun = "a point in a change of master", .accepted = "before_promote, after_promote, before_demote, after_demote or before_restart",
        .size = sizeof(unsigned), .parse = parse_choice, .print = show_choice, .words = conf_hook_points, .is_bare = true,
};
const struct conf_type type_when = {
        .noun = "a role in a service", .accepted = "always, master or standby",
        .size = sizeof(unsigned), .parse = parse_choice, .print = show_choice, .words = whens, .is_bare = true,
};
const struct conf_type type_need = {
        .noun = "a need", .accepted = "required or optional",
        .size = sizeof(unsigned), .parse = parse_choice, .print = show_choice, .words = needs, .is_bare = true,
};
const struct conf_type type_mode = {
        .noun = "a mode", .accepted = "automatic or manual",
        .size = sizeof(unsigned), .parse = parse_choice, .print = show_choice, .words = modes, .is_bare = true,
};
const struct conf_type type_gate = {
        .noun = "a setting of the gate", .accepted = "on or off",
        .size = sizeof(unsigned), .parse = parse_choice, .print = show_choice, .words = gates, .is_bare = true,
};
const struct conf_type type_fencing = {
        .noun = "a fencing policy", .accepted = "unverified, always or off",
        .size = sizeof(unsigned), .parse = parse_choice, .print = show_choice, .words = fencings, .is_bare = true,
};
const struct conf_type type_fence_failure = {
        .noun = "an answer to a failed fence device", .accepted = "promote or wait",
        .size = sizeof(unsigned), .parse = parse_choice, .print = show_choice, .words = fence_failures, .is_bare = true,
};
const struct conf_type type_watchdog_mode = {
        .noun = "a watchdog mode", .accepted = "off, automatic or required",
        .size = sizeof(unsigned), .parse = parse_choice, .print = show_choice, .words = watchdog_modes, .is_bare = true,
};
const struct conf_type type_replication = {
        .noun = "a replication mode", .accepted = "async, sync or strict",
        .size = sizeof(unsigned), .parse = parse_choice, .print = show_choice, .words = replications, .is_bare = true,
};
const struct conf_type type_sync_site = {
        .noun = "a choice of sites", .accepted = "any or other",
        .size = sizeof(unsigned), .parse = parse_choice, .print = show_choice, .words = sync_sites, .is_bare = true,
};
const struct conf_type type_tls_use = {
        .noun = "a choice", .accepted = "true, false or auto",
        .size = sizeof(unsigned), .parse = parse_trust, .print = show_choice, .words = tls_uses, .is_bare = true,
};
const struct conf_type type_trust = {
        .noun = "a choice", .accepted = "true, false or warn",
        .size = sizeof(unsigned), .parse = parse_trust, .print = show_choice, .words = trusts, .is_bare = true,
};
const struct conf_type type_service_settings = {
        .noun = "a choice", .accepted = "true, false or safe",
        .size = sizeof(unsigned), .parse = parse_trust, .print = show_choice, .words = service_settings, .is_bare = true,
};
const struct conf_type type_sslmode = {
        .noun = "a TLS mode", .accepted = "auto, disable, prefer, require, verify-ca or verify-full",
        .size = sizeof(unsigned), .parse = parse_choice, .print = show_choice, .words = sslmodes, .is_bare = true,
};
const struct conf_type type_standbys = {
        .noun = "a number of standbys", .accepted = "1 to 8, or \"ANY 1\" to \"ANY 8\"",
        .size = sizeof(struct conf_standbys), .parse = parse_standbys, .print = show_standbys,
};
const struct conf_type type_site = {
        .noun = "a name", .accepted = "at most 63 letters, digits, \".\", \"_\" and \"-\", with a letter or digit first",
        .size = NAME_SIZE, .parse = parse_site, .print = show_site,
};
const struct conf_type type_on_crash = {
        .noun = "a crash policy", .accepted = "failover or restart",
        .size = sizeof(unsigned), .parse = parse_choice, .print = show_choice, .words = on_crash, .is_bare = true,
};
const struct conf_type type_rejoin = {
        .noun = "a rejoin method", .accepted = "manual, rewind, clone or \"rewind,clone\"",
        .size = sizeof(unsigned), .parse = parse_choice, .print = show_choice, .words = rejoins,
};
const struct conf_type type_mysql_sslmode = {
        .noun = "an sslmode", .accepted = "auto, disable, prefer, require or verify-full",
        .size = sizeof(unsigned), .parse = parse_choice, .print = show_choice, .words = mysql_sslmodes, .is_bare = true,
};
const struct conf_type type_mysql_rejoin = {
        .noun = "a rejoin method", .accepted = "manual, clone, flashback or \"flashback,clone\"",
        .size = sizeof(unsigned), .parse = parse_choice, .print = show_choice, .words = mysql_rejoins,
};
const struct conf_type type_gossip_profile = {
        .noun = "a profile", .accepted = "lan, wan or local",
        .size = sizeof(unsigned), .parse = parse_choice, .print = show_choice, .words = gossip_profiles, .is_bare = true,
};
/* clang-format on */
