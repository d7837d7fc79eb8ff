/* Files of credentials are read as the clouds hand them out. No message repeats anything that is in one. */
#include <ctype.h>
#include <time.h>

#include "actions/cloud/cloud.h"
#include "actions/cloud/provider.h"
#include "election/base/cleanup.h"
#include "system/clock.h"
#include "system/files.h"

enum {
        SECRET_MIN = 4, /* bytes: to hide what is shorter would only spoil words */
        LIFETIME_MAX_SEC = 24 * 3600,
};

static char *trim(char *s)
{
        size_t n = strlen(s);

        while (n > 0 && isspace((unsigned char)s[n - 1]))
                s[--n] = '\0';
        return s + strspn(s, " \t");
}

static bool parse_assignment(char *line, json_t *values)
{
        char *name = trim(strsep(&line, "=")), *value;

        if (!line)
                return false;
        if (strncmp(name, "export ", 7) == 0)
                name = trim(name + 7);
        for (char *s = name; *s; s++) {
                if (!isalnum((unsigned char)*s) && *s != '_')
                        return false;
                *s = (char)toupper((unsigned char)*s);
        }
        value = trim(line);
        if (*value == '"' || *value == '\'') {
                char *end = strrchr(value, *value);

                if (end == value++)
                        return false;
                *end = '\0';
        }
        return name[0] && json_object_set_new(values, name, json_string(value)) == 0;
}

static bool is_our_profile(char *heading, const json_t *values)
{
        char *name = trim(strsep(&heading, "]") + 1);

        if (strncmp(name, "profile ", 8) == 0)
                name += 8;
        return strcmp(name, either(text_at(values, "AWS_PROFILE"), "default")) == 0;
}

static unsigned parse_json(const char *text, json_t *values)
{
        json_error_t error;
        json_auto_t *object = json_loads(text, 0, &error);

        if (json_object_update(values, object) == 0)
                return 0;
        return error.line > 0 ? (unsigned)error.line : 1;
}

unsigned credentials_parse(char *text, json_t *values)
{
        bool is_ours = true, is_first = true;

        if (text[strspn(text, " \t\n")] == '{')
                return parse_json(text, values);
        for (unsigned number = 1; text; number++) {
                char *line = trim(strsep(&text, "\n"));

                if (line[0] == '\0' || line[0] == '#' || line[0] == ';')
                        continue;
                if (line[0] == '[')
                        is_ours = is_our_profile(line, values);
                else if (is_first && !strpbrk(line, "= \t"))
                        put(values, "TOKEN", json_string(line));
                else if (is_ours && !parse_assignment(line, values))
                        return number;
                is_first = false;
        }
        return 0;
}

static int read_file(struct cloud *c, const char *path, json_t *values)
{
        _cleanup_(freep) char *text = NULL;
        int r = file_read_plain(path, &text);
        unsigned line;

        if (r < 0)
                return cloud_say(c, -EACCES, "cannot read %s: %s", path, file_strerror(r));
        line = credentials_parse(text, values);
        if (line > 0)
                return cloud_say(
                        c, -EACCES,
                        "%s:%u: expected NAME=VALUE lines, a single token, or a JSON object", path,
                        line);
        return 0;
}

int credentials_load(struct cloud *c)
{
        const json_t *environment = c->settings.environment;
        json_auto_t *values = environment ? json_deep_copy(environment) : json_object();
        const char *path = either(c->settings.credentials,
                                  either(text_at(environment, "AWS_SHARED_CREDENTIALS_FILE"),
                                         text_at(environment, "GOOGLE_APPLICATION_CREDENTIALS")));

        if (path[0])
                TRY(read_file(c, path, values));
        if (json_equal(values, c->credentials))
                return 0;
        json_decref(c->credentials);
        c->credentials = TAKE_PTR(values);
        token_forget(c);
        return 0;
}

const char *credential(const struct cloud *c, const char *name)
{
        return text_at(c->credentials, name);
}

static bool is_secret(const char *name, const json_t *value)
{
        /* libcurl quotes a proxy's URL if it is malformed, with the password in it. */
        if (strcasestr(name, "proxy"))
                return strchr(text_at(value, ""), '@') != NULL;
        return strcasestr(name, "secret") || strcasestr(name, "token") ||
               strcasestr(name, "pass") || strcasestr(name, "key");
}

void credentials_hide(json_t *values, char *text)
{
        const char *name;
        json_t *value;

        json_object_foreach(values, name, value) {
                size_t n = json_string_length(value);

                if (n < SECRET_MIN || !is_secret(name, value))
                        continue;
                for (char *s = text; (s = strstr(s, json_string_value(value))); s += SECRET_MIN) {
                        memset(s, '*', SECRET_MIN);
                        memmove(s + SECRET_MIN, s + n, strlen(s + n) + 1);
                }
        }
}

int token_refresh(struct cloud *c, int (*fetch)(struct cloud *c))
{
        /* A takeover does not wait for a new one while the old one works. */
        bool is_urgent = c->epoch != 0 && c->pace.is_missing;
        int r;

        if (!instant_reached(is_urgent ? c->token_ends_at : c->token_renew_at, clock_now()))
                return 0;
        r = fetch(c);
        return instant_reached(c->token_ends_at, clock_now()) ? r : 0;
}

int token_take(struct cloud *c, const char *token, uint64_t lifetime_sec)
{
        usec_t lifetime = (lifetime_sec < LIFETIME_MAX_SEC ? lifetime_sec : LIFETIME_MAX_SEC) *
                          USEC_PER_SEC;

        if (!token[0] || strpbrk(token, "\r\n"))
                return provider_misses(c, "token");
        cloud_learn(c, "token", token);
        c->token_renew_at = instant_after(clock_now(), lifetime / 2);
        c->token_ends_at = instant_after(clock_now(), lifetime);
        return 0;
}

void token_forget(struct cloud *c)
{
        c->token_renew_at = c->token_ends_at = INSTANT_NEVER;
}

int token_from_credential(struct cloud *c, const char *name)
{
        const char *token = either(credential(c, "TOKEN"), credential(c, name));

        if (!token[0])
                return cloud_say(c, -EACCES,
                                 "no token: set credentials to a file that contains one, or set %s",
                                 name);
        return token_take(c, token, LIFETIME_MAX_SEC);
}

time_t cloud_seconds(const struct cloud *c)
{
        return (time_t)(clock_wall() / USEC_PER_SEC) + c->clock_offset_sec;
}

uint64_t seconds_until(const struct cloud *c, const char *date)
{
        struct tm tm = { 0 };
        time_t left = strptime(date, "%Y-%m-%dT%H:%M:%S", &tm) ? timegm(&tm) - cloud_seconds(c) : 0;

        return left > 0 ? (uint64_t)left : 0;
}
