/* A fence block: it names a member, and has no secret in it. Only the agent knows its options. */
#include <string.h>

#include "conf/checks/check.h"
#include "conf/values.h"

/* check_option() judges it, because a complaint of the parser would repeat the value. */
static int parse_option(const struct conf_option *o, const char *value, void *field)
{
        (void)o;
        return add_text(value, field);
}

const struct conf_type type_fence_options = {
        .noun = "an option of the agent",
        .accepted = "NAME=VALUE, for example \"ip=10.0.1.11\"",
        .size = sizeof(char **),
        .parse = parse_option,
        .print = text_print,
        .release = release_texts,
        .list_max = CONF_TEXTS_MAX,
};

/* Whether the option @name, of @n characters, is itself a secret rather than the way to one. */
static bool is_secret(const char *name, size_t n)
{
        static const char *const secrets[] = { "passw",   "secret",    "token",     "apikey",
                                               "api_key", "priv_pass", "community", "_kg" };
        static const char *const ways[] = { "script", "file", "path" };

        for (size_t i = 0; i < sizeof(ways) / sizeof(ways[0]); i++)
                if (memmem(name, n, ways[i], strlen(ways[i])))
                        return false;
        for (size_t i = 0; i < sizeof(secrets) / sizeof(secrets[0]); i++)
                if (memmem(name, n, secrets[i], strlen(secrets[i])))
                        return true;
        return false;
}

/* No complaint repeats a value. */
static int check_option(const struct loading *l, const struct conf_fence *f, size_t i)
{
        const char *option = f->options[i];
        size_t n = strspn(option, "abcdefghijklmnopqrstuvwxyz0123456789_-");

        if (n == 0 || option[n] != '=' || strpbrk(option, "\r\n"))
                return REFUSE(l, f, "options",
                              "options: entry %zu is not one line of the form NAME=VALUE; write "
                              "for example \"ip=10.0.1.11\"",
                              i + 1);
        if (is_secret(option, n))
                return REFUSE(l, f, "options",
                              "options: %.*s is a secret; move it into the file that secrets_file "
                              "names",
                              (int)n, option);
        if (strncmp(option, "action=", strlen("action=")) == 0)
                WARN(l, f, "options",
                     "options: failoverd sets the action, and cannot use this device until you "
                     "remove that entry");
        return 0;
}

int check_fence(const struct loading *l, const void *block)
{
        const struct conf_fence *f = block;
        int r = 0;

        if (!conf_member_by_name(l->conf, f->name))
                return REFUSE(l, f, NULL,
                              "fence \"%s\": there is no such member; write the name of the member "
                              "that this device powers off",
                              f->name);
        if (f->agent[0] != '/' && !name_is_valid(f->agent))
                return REFUSE(l, f, "agent",
                              "agent: write the name of a fence agent, for example "
                              "\"fence_ipmilan\", or its absolute path, without arguments");
        for (size_t i = 0; r == 0 && f->options[i]; i++)
                r = check_option(l, f, i);
        return r;
}
