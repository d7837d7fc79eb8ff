/* Reading the executor's hello. Values only have to fit here: conf/options.c says which ones make sense. */
#include "actions/agent/settings.h"

#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "election/base/cleanup.h"
#include "election/base/endpoint.h"
#include "election/base/memory.h"
#include "election/base/try.h"

enum form {
        FORM_TEXT,
        FORM_PATH,
        FORM_SHORT, /* a uint16_t above 0 */
        FORM_BYTES,
        FORM_DURATION,
        FORM_FLAG, /* true unless it is false */
        FORM_COMMAND,
};

struct setting {
        const char *name;
        enum form form;
        size_t offset, size; /* in struct settings */
        bool is_outer; /* in the hello itself, not in its "config" */
        bool reloads; /* a later hello changes it */
};

#define FIELD(field) .offset = offsetof(struct settings, field), .size = sizeof(((struct settings *)NULL)->field)

/* All but "rejoin" and "members", which fill several fields each. */
/* clang-format off */
static const struct setting table[] = {
        { "state_dir",            FORM_PATH,     FIELD(state_dir),        .is_outer = true },
        { "data_dir",             FORM_PATH,     FIELD(data_dir) },
        { "bin_dir",              FORM_PATH,     FIELD(bin_dir) },
        { "passfile",             FORM_PATH,     FIELD(passfile),         .reloads = true },
        { "service",              FORM_TEXT,     FIELD(service),          .is_outer = true },
        { "node",                 FORM_TEXT,     FIELD(node),             .is_outer = true },
        { "service_addresses",    FORM_TEXT,     FIELD(service_addresses), .is_outer = true, .reloads = true },
        { "user",                 FORM_TEXT,     FIELD(user) },
        { "replication_user",     FORM_TEXT,     FIELD(replication_user) },
        { "port",                 FORM_SHORT,    FIELD(port) },
        { "rise",                 FORM_SHORT,    FIELD(rise),             .reloads = true },
        { "fall",                 FORM_SHORT,    FIELD(fall),             .reloads = true },
        { "health_interval_usec", FORM_DURATION, FIELD(health_interval),  .reloads = true },
        { "health_timeout_usec",  FORM_DURATION, FIELD(health_timeout),   .reloads = true },
        { "disk_timeout_usec",    FORM_DURATION, FIELD(disk_timeout),     .reloads = true },
        { "keep_diverged",        FORM_FLAG,     FIELD(keep_diverged),    .reloads = true },
        { "clone_max_rate",       FORM_BYTES,    FIELD(clone_max_rate),   .reloads = true },
        { "max_loss",             FORM_BYTES,    FIELD(max_loss),         .is_outer = true, .reloads = true },
        { "start_command",        FORM_COMMAND,  FIELD(start_command),    .reloads = true },
        { "stop_command",         FORM_COMMAND,  FIELD(stop_command),     .reloads = true },
        { 0 },
};
/* clang-format on */

int settings_text(const json_t *object, const char *name, char *ret, size_t size, char *why)
{
        const json_t *value = json_object_get(object, name);

        if (!value || json_is_null(value))
                return 0;
        if (!json_is_string(value) || json_string_length(value) >= size) {
                snprintf(why, TEXT_SIZE, "%s must be a string of less than %zu bytes", name, size);
                return -EINVAL;
        }
        if (strpbrk(json_string_value(value), "\n\r")) {
                snprintf(why, TEXT_SIZE, "%s must not contain a line break", name);
                return -EINVAL;
        }
        snprintf(ret, size, "%s", json_string_value(value));
        return 0;
}

int settings_path(const json_t *object, const char *name, char *ret, char *why)
{
        int r;

        r = settings_text(object, name, ret, PATH_MAX_GIVEN, why);
        if (r == 0 && *ret != '\0' && *ret != '/') {
                snprintf(why, TEXT_SIZE, "%s must be an absolute path", name);
                return -EINVAL;
        }
        return r;
}

int settings_number(const json_t *object, const char *name, uint64_t min, uint64_t max, uint64_t *ret, char *why)
{
        const json_t *value = json_object_get(object, name);

        if (!value || json_is_null(value))
                return 0;
        if (!json_is_integer(value) || json_integer_value(value) < 0 ||
            (uint64_t)json_integer_value(value) < min ||
            (uint64_t)json_integer_value(value) > max) {
                snprintf(why, TEXT_SIZE, "%s must be a number from %llu to %llu", name,
                         (unsigned long long)min, (unsigned long long)max);
                return -EINVAL;
        }
        *ret = (uint64_t)json_integer_value(value);
        return 0;
}

int settings_duration(const json_t *object, const char *name, usec_t *ret, char *why)
{
        /* Its multiples are added to instants. */
        return settings_number(object, name, 1, INT64_MAX / 1024, ret, why);
}

static int take_command(const json_t *object, const char *name, struct command *ret, char *why)
{
        const json_t *list = json_object_get(object, name), *value;
        size_t i;

        if (!list || json_is_null(list))
                return 0;
        if (!json_is_array(list) || json_array_size(list) > COMMAND_ARGS_MAX)
                goto refuse;
        json_array_foreach(list, i, value) {
                if (!json_is_string(value) || (i == 0 && *json_string_value(value) != '/'))
                        goto refuse;
                ret->args[ret->n++] = must_copy(json_string_value(value),
                                                json_string_length(value));
        }
        return 0;
refuse:
        snprintf(why, TEXT_SIZE, "%s must be a list of strings that begins with an absolute path",
                 name);
        return -EINVAL;
}

int settings_parse_member(const json_t *object, const struct settings_kind *kind, struct member *ret)
{
        uint64_t port = kind->port;
        struct member m = { 0 };
        struct address a;
        char why[TEXT_SIZE];

        if (!json_is_object(object))
                return -EINVAL;
        if (settings_text(object, "name", m.name, sizeof(m.name), why) < 0 ||
            settings_text(object, "address", m.address, sizeof(m.address), why) < 0 ||
            settings_text(object, "host_name", m.host_name, sizeof(m.host_name), why) < 0 ||
            settings_number(object, "port", 1, UINT16_MAX, &port, why) < 0)
                return -EINVAL;
        if (!name_is_valid(m.name) || address_parse(m.address, &a) < 0)
                return -EINVAL;
        m.port = (uint16_t)port;
        *ret = m;
        return 0;
}

static int parse_members(const json_t *hello, const struct settings_kind *kind, struct settings *s, char *why)
{
        const json_t *list = json_object_get(hello, "members"), *value;
        struct member members[MEMBERS_MAX];
        size_t i;

        if (!json_is_array(list) || json_array_size(list) > MEMBERS_MAX) {
                snprintf(why, TEXT_SIZE, "members must be a list of at most %d", MEMBERS_MAX);
                return -EINVAL;
        }
        json_array_foreach(list, i, value) {
                if (settings_parse_member(value, kind, &members[i]) == 0)
                        continue;
                snprintf(why, TEXT_SIZE, "member %zu needs a name, a numeric address and a port",
                         i + 1);
                return -EINVAL;
        }
        memcpy(s->members, members, json_array_size(list) * sizeof(*members));
        s->n_members = json_array_size(list);
        return 0;
}

static void take_returning(const json_t *hello, struct settings *s)
{
        for (size_t i = 0; i < MEMBERS_MAX; i++) {
                const char *name = json_string_value(
                        json_array_get(json_object_get(hello, "returning"), i));

                if (name && name_is_valid(name))
                        snprintf(s->returning[i], NAME_SIZE, "%s", name);
        }
}

static int take_user(struct settings *s, char *why)
{
        struct passwd *pw;

        if (s->user[0] != '\0')
                return 0;
        pw = getpwuid(geteuid());
        if (!pw || strlen(pw->pw_name) >= sizeof(s->user)) {
                snprintf(why, TEXT_SIZE, "user is missing, and user id %u has no name",
                         (unsigned)geteuid());
                return -EINVAL;
        }
        snprintf(s->user, sizeof(s->user), "%s", pw->pw_name);
        return 0;
}

static int take_rejoin(const json_t *config, struct settings *s, char *why)
{
        static const struct {
                const char *word;
                bool rewind, clone, flashback;
        } ways[] = {
                { "rewind,clone", true, true, false }, { "auto", true, true, false },
                { "rewind", true, false, false },      { "clone", false, true, false },
                { "flashback", false, false, true },   { "flashback,clone", false, true, true },
                { "manual", false, false, false },
        };
        char rejoin[32] = "rewind,clone";
        int r;

        r = settings_text(config, "rejoin", rejoin, sizeof(rejoin), why);
        if (r < 0)
                return r;
        for (size_t i = 0; i < sizeof(ways) / sizeof(ways[0]); i++) {
                if (strcmp(rejoin, ways[i].word) != 0)
                        continue;
                s->may_rewind = ways[i].rewind;
                s->may_clone = ways[i].clone;
                s->may_flash_back = ways[i].flashback;
                return 0;
        }
        snprintf(why, TEXT_SIZE, "rejoin must be rewind, clone, rewind,clone, flashback, flashback,clone or manual");
        return -EINVAL;
}

/* Leaves the default in @field if @object does not have the setting. */
static int read_setting(const json_t *object, const struct setting *row, void *field, char *why)
{
        uint64_t number;

        switch (row->form) {
        case FORM_TEXT:
                return settings_text(object, row->name, field, row->size, why);
        case FORM_PATH:
                return settings_path(object, row->name, field, why);
        case FORM_SHORT:
                number = *(uint16_t *)field;
                TRY(settings_number(object, row->name, 1, UINT16_MAX, &number, why));
                *(uint16_t *)field = (uint16_t)number;
                break;
        case FORM_BYTES:
                return settings_number(object, row->name, 0, INT64_MAX, field, why);
        case FORM_DURATION:
                return settings_duration(object, row->name, field, why);
        case FORM_FLAG:
                *(bool *)field = !json_is_false(json_object_get(object, row->name));
                break;
        case FORM_COMMAND:
                return take_command(object, row->name, field, why);
        }
        return 0;
}

static int check(struct settings *s, char *why)
{
        if (!name_is_valid(s->node) || s->state_dir[0] == '\0' || s->data_dir[0] == '\0') {
                snprintf(why, TEXT_SIZE, "node, state_dir and data_dir must be given");
                return -EINVAL;
        }
        /* Paths beside it are made by appending to its name. */
        for (size_t n = strlen(s->data_dir); n > 1 && s->data_dir[n - 1] == '/'; n--)
                s->data_dir[n - 1] = '\0';
        if (s->replication_user[0] == '\0')
                snprintf(s->replication_user, sizeof(s->replication_user), "replicator");
        return take_user(s, why);
}

int settings_parse(const json_t *hello, const struct settings_kind *kind, struct settings *ret, char *why)
{
        const json_t *config = json_object_get(hello, "config");
        _cleanup_(settings_done) struct settings s = {
                .port = kind->port,
                .rise = 1,
                .fall = 3,
                .health_interval = USEC_PER_SEC,
                .health_timeout = 2 * USEC_PER_SEC,
                .disk_timeout = 10 * USEC_PER_SEC,
                .max_loss = UINT64_MAX,
        };

        for (const struct setting *row = table; row->name; row++)
                TRY(read_setting(row->is_outer ? hello : config, row, (char *)&s + row->offset, why));
        s.trusts_members = json_is_true(json_object_get(config, "trust_members")) &&
                           !json_is_true(json_object_get(config, "trust_members_warns"));
        s.has_automatic_tls = json_is_true(json_object_get(config, "sslmode_is_auto")) &&
                              !json_is_string(json_object_get(config, "sslrootcert"));
        if (!json_is_false(json_object_get(config, "service_settings")))
                s.service_settings = SERVICE_SETTINGS_ALL;
        else if (json_is_true(json_object_get(config, "service_settings_safe")))
                s.service_settings = SERVICE_SETTINGS_SAFE;
        TRY(take_rejoin(config, &s, why));
        TRY(check(&s, why));
        TRY(kind->read_own(config, &s, why));
        TRY(parse_members(hello, kind, &s, why));
        take_returning(hello, &s);
        *ret = s;
        s = (struct settings){ 0 }; /* @ret owns the memory now */
        return 0;
}

void settings_follow(struct settings *s, struct settings *next)
{
        for (const struct setting *row = table; row->name; row++)
                if (row->reloads)
                        memory_swap((char *)s + row->offset, (char *)next + row->offset, row->size);
        s->trusts_members = next->trusts_members;
        s->has_automatic_tls = next->has_automatic_tls;
        s->service_settings = next->service_settings;
        s->may_rewind = next->may_rewind;
        s->may_clone = next->may_clone;
        s->may_flash_back = next->may_flash_back;
        memcpy(s->members, next->members, sizeof(s->members));
        s->n_members = next->n_members;
        memcpy(s->returning, next->returning, sizeof(s->returning));
}

void settings_done(struct settings *s)
{
        for (size_t i = 0; i < s->start_command.n; i++)
                free(s->start_command.args[i]);
        for (size_t i = 0; i < s->stop_command.n; i++)
                free(s->stop_command.args[i]);
        free(s->own);
        *s = (struct settings){ 0 };
}

bool settings_leave_password_open(const struct settings *s)
{
        return s->passfile[0] == '\0' && !s->trusts_members;
}

const struct member *settings_self(const struct settings *s)
{
        for (size_t i = 0; i < s->n_members; i++)
                if (strcmp(s->members[i].name, s->node) == 0)
                        return &s->members[i];
        return NULL;
}
