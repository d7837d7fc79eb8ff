/* Reading the executor's hello. Values only have to fit here: conf/options.c says which ones make sense. */
#include "actions/agent/settings.h"

#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "election/base/endpoint.h"
#include "election/base/memory.h"

enum {
        RISE_DEFAULT = 1,
        FALL_DEFAULT = 3,
};

#define INTERVAL_DEFAULT USEC_PER_SEC
#define TIMEOUT_DEFAULT (2 * USEC_PER_SEC)
#define DISK_TIMEOUT_DEFAULT (10 * USEC_PER_SEC)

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

static int take_texts(const json_t *hello, const json_t *config, struct settings *s, char *why)
{
        const struct {
                const char *name;
                char *to;
        } paths[] = {
                { "data_dir", s->data_dir },
                { "bin_dir", s->bin_dir },
                { "passfile", s->passfile },
        };
        const struct {
                const json_t *from;
                const char *name;
                char *to;
                size_t size;
        } texts[] = {
                { hello, "service", s->service, sizeof(s->service) },
                { hello, "node", s->node, sizeof(s->node) },
                { config, "user", s->user, sizeof(s->user) },
                { config, "replication_user", s->replication_user, sizeof(s->replication_user) },
        };
        int r = settings_path(hello, "state_dir", s->state_dir, why);

        for (size_t i = 0; r == 0 && i < sizeof(paths) / sizeof(paths[0]); i++)
                r = settings_path(config, paths[i].name, paths[i].to, why);
        for (size_t i = 0; r == 0 && i < sizeof(texts) / sizeof(texts[0]); i++)
                r = settings_text(texts[i].from, texts[i].name, texts[i].to, texts[i].size, why);
        return r;
}

static int take_numbers(const json_t *config, const struct settings_kind *kind, struct settings *s, char *why)
{
        uint64_t port = kind->port, rise = RISE_DEFAULT, fall = FALL_DEFAULT;
        const json_t *keep = json_object_get(config, "keep_diverged");

        s->health_interval = INTERVAL_DEFAULT;
        s->health_timeout = TIMEOUT_DEFAULT;
        s->disk_timeout = DISK_TIMEOUT_DEFAULT;
        if (settings_number(config, "port", 1, UINT16_MAX, &port, why) < 0 ||
            settings_number(config, "rise", 1, UINT16_MAX, &rise, why) < 0 ||
            settings_number(config, "fall", 1, UINT16_MAX, &fall, why) < 0 ||
            settings_duration(config, "health_interval_usec", &s->health_interval, why) < 0 ||
            settings_duration(config, "health_timeout_usec", &s->health_timeout, why) < 0 ||
            settings_duration(config, "disk_timeout_usec", &s->disk_timeout, why) < 0)
                return -EINVAL;
        s->port = (uint16_t)port;
        s->rise = (unsigned)rise;
        s->fall = (unsigned)fall;
        s->keep_diverged = !json_is_false(keep);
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
        struct settings s = { .max_loss = UINT64_MAX };
        int r;

        r = take_texts(hello, config, &s, why);
        if (r == 0)
                r = take_numbers(config, kind, &s, why);
        if (r == 0)
                r = settings_number(hello, "max_loss", 0, INT64_MAX, &s.max_loss, why);
        if (r == 0)
                r = take_rejoin(config, &s, why);
        if (r == 0)
                r = check(&s, why);
        if (r == 0)
                r = kind->read_own(config, &s, why);
        if (r == 0)
                r = parse_members(hello, kind, &s, why);
        if (r == 0)
                r = take_command(config, "start_command", &s.start_command, why);
        if (r == 0)
                r = take_command(config, "stop_command", &s.stop_command, why);
        if (r < 0) {
                settings_done(&s);
                return r;
        }
        *ret = s;
        return 0;
}

static void swap_commands(struct command *a, struct command *b)
{
        struct command c = *a;

        *a = *b;
        *b = c;
}

void settings_follow(struct settings *s, struct settings *next)
{
        memcpy(s->passfile, next->passfile, sizeof(s->passfile));
        swap_commands(&s->start_command, &next->start_command);
        swap_commands(&s->stop_command, &next->stop_command);
        s->health_interval = next->health_interval;
        s->health_timeout = next->health_timeout;
        s->disk_timeout = next->disk_timeout;
        s->max_loss = next->max_loss;
        s->rise = next->rise;
        s->fall = next->fall;
        s->may_rewind = next->may_rewind;
        s->may_clone = next->may_clone;
        s->may_flash_back = next->may_flash_back;
        s->keep_diverged = next->keep_diverged;
        memcpy(s->members, next->members, sizeof(s->members));
        s->n_members = next->n_members;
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

const struct member *settings_self(const struct settings *s)
{
        for (size_t i = 0; i < s->n_members; i++)
                if (strcmp(s->members[i].name, s->node) == 0)
                        return &s->members[i];
        return NULL;
}
