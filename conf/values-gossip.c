/* The kinds of values that only gossip has: lists of texts, and texts of a certain form. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "conf/values.h"
#include "election/base/memory.h"

/* Adds @value, or makes an empty list for "". */
int add_text(const char *value, void *field)
{
        char ***list = field;
        size_t n = 0;

        while (*list && (*list)[n])
                n++;
        if (value[0] == '\0' && n > 0)
                return -EINVAL;
        *list = must_resize(*list, n + 2, sizeof(**list));
        (*list)[n] = value[0] == '\0' ? NULL : must_copy(value, strlen(value));
        (*list)[n + 1] = NULL;
        return 0;
}

void release_texts(void *field)
{
        char **list = *(char ***)field;

        for (size_t i = 0; list && list[i]; i++)
                free(list[i]);
        free(list);
}

static int parse_contact(const struct conf_option *o, const char *value, void *field)
{
        struct contact p;

        (void)o;
        if (value[0] != '\0' && contact_parse(value, 1, &p) < 0)
                return -EINVAL;
        return add_text(value, field);
}

static int parse_tag(const struct conf_option *o, const char *value, void *field)
{
        const char *equals = strchr(value, '=');

        (void)o;
        if (value[0] != '\0' && (!equals || equals == value))
                return -EINVAL;
        return add_text(value, field);
}

static bool is_event(const char *word)
{
        static const char *const events[] = {
                "member-join",    "member-leave", "member-failed",   "member-update",
                "member-reap",    "user",         "query",           "*",
                "master-changed", "promoted",     "demoted",         "fenced",
                "certificate-expiring", "standby",
                "quorum-lost",    "quorum-back",  "split-suspected",
                "failover-impossible", "failover-possible",
        };

        for (size_t i = 0; i < sizeof(events) / sizeof(events[0]); i++) {
                if (strcmp(word, events[i]) == 0)
                        return true;
        }
        return (strncmp(word, "user:", 5) == 0 && word[5] != '\0') ||
               (strncmp(word, "query:", 6) == 0 && word[6] != '\0');
}

static int parse_event(const struct conf_option *o, const char *value, void *field)
{
        (void)o;
        return is_event(value) ? add_text(value, field) : -EINVAL;
}

/* Bytes that @s stands for in base64, or 0 if it is none. */
static size_t base64_size(const char *s)
{
        static const char letters[] =
                "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
        size_t n = strspn(s, letters), n_padding = strspn(s + n, "=");

        if (s[n + n_padding] != '\0' || n_padding > 2 || (n + n_padding) % 4 != 0)
                return 0;
        return (n + n_padding) / 4 * 3 - n_padding;
}

static int parse_key(const struct conf_option *o, const char *value, void *field)
{
        size_t n = base64_size(value);

        (void)o;
        if (value[0] != '\0' && n != 16 && n != 24 && n != 32)
                return -EINVAL;
        return text_set(value, field);
}

static int parse_pool_label(const struct conf_option *o, const char *value, void *field)
{
        (void)o;
        return strlen(value) > CONF_GOSSIP_LABEL_MAX ? -EINVAL : text_set(value, field);
}

static int parse_endpoint(const struct conf_option *o, const char *value, void *field)
{
        struct endpoint e;

        (void)o;
        if (value[0] != '\0' && (endpoint_parse(value, 0, &e) < 0 || e.port == 0))
                return -EINVAL;
        return text_set(value, field);
}

/* clang-format off */
const struct conf_type type_contacts = {
        .noun = "an address or host name",
        .accepted = "for example \"10.0.0.1\", \"10.0.0.1:7946\", \"[fd00::1]:7946\" or \"db4.example.com\"",
        .size = sizeof(char **), .parse = parse_contact, .print = text_print, .release = release_texts, .list_max = CONF_TEXTS_MAX,
};
const struct conf_type type_tags = {
        .noun = "a tag", .accepted = "KEY=VALUE, for example \"role=db\"",
        .size = sizeof(char **), .parse = parse_tag, .print = text_print, .release = release_texts, .list_max = CONF_TEXTS_MAX,
};
const struct conf_type type_events = {
        .noun = "an event",
        .accepted = "member-join, member-leave, member-failed, member-update, member-reap, user, user:NAME, query, "
                    "query:NAME, \"*\", master-changed, promoted, demoted, standby, fenced, certificate-expiring, failover-impossible, failover-possible, quorum-lost, quorum-back or split-suspected",
        .size = sizeof(char **), .parse = parse_event, .print = text_print, .release = release_texts, .list_max = CONF_TEXTS_MAX,
};
const struct conf_type type_key = {
        .noun = "a key", .accepted = "16, 24 or 32 bytes in base64, as \"openssl rand -base64 32\" prints",
        .size = sizeof(char *), .parse = parse_key, .print = text_print, .release = text_release,
};
const struct conf_type type_pool_label = {
        .noun = "a label", .accepted = "at most 255 bytes",
        .size = sizeof(char *), .parse = parse_pool_label, .print = text_print, .release = text_release,
};
const struct conf_type type_endpoint = {
        .noun = "an address with a port", .accepted = "for example \"127.0.0.1:7373\" or \"[::1]:7373\"",
        .size = sizeof(char *), .parse = parse_endpoint, .print = text_print, .release = text_release,
};
/* clang-format on */
