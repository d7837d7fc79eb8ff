/* Writes the members' lines of pg_hba.conf, no weaker than the administrator has left them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/formats/formats.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"

/* A line for TCP connections. The method, with its options, points into the text. */
struct rule {
        char type[16], database[256], user[256], address[128];
        const char *method;
        size_t n_method;
};

static bool parse_rule(const char *line, struct rule *ret)
{
        _cleanup_(freep) char *copy = must_copy(line, strcspn(line, "\r\n"));
        struct rule r = { 0 };
        int n = 0;

        if (sscanf(copy, "%15s %255s %255s %127s %n", r.type, r.database, r.user, r.address, &n) !=
                    4 ||
            strncmp(r.type, "host", strlen("host")) != 0 || copy[n] == '\0')
                return false;
        r.method = line + n;
        r.n_method = strlen(copy + n);
        *ret = r;
        return true;
}

static bool is(const char *a, const char *b)
{
        return strcmp(a, b) == 0;
}

static bool rejects(const struct rule *r)
{
        return strncmp(r->method, "reject", strlen("reject")) == 0;
}

static bool is_alike(const struct rule *a, const struct rule *b)
{
        return is(a->user, b->user) && is(a->address, b->address);
}

static bool has_our_form(const struct rule *r)
{
        const char *prefix = strchr(r->address, '/');

        return (is(r->database, "replication") || is(r->database, "all")) && r->user[0] == '"' &&
               prefix && (is(prefix, "/32") || is(prefix, "/128")) && !rejects(r);
}

/*
 * Our lines come in pairs, for replication and for all databases. An administrator's line can have the same form, but
 * then it has another user, or it stands alone and is for an address that is no member's.
 */
static bool is_for_member(const struct rule *r, const char *block,
                          const struct hba_members *members)
{
        struct rule other;

        if (!has_our_form(r))
                return false;
        for (const char *const *address = members->addresses; *address; address++)
                if (is(r->user, members->user) && is(r->address, *address))
                        return true;
        if (!is(r->user, members->user) && strstr(block, members->user))
                return false; /* otherwise replication_user has changed */
        for (const char *line = block; *line; line = text_next_line(line))
                if (parse_rule(line, &other) && has_our_form(&other) && is_alike(r, &other) &&
                    !is(r->database, other.database))
                        return true;
        return false;
}

static bool rejects_all_without_tls(const struct rule *r)
{
        const char *prefix = strchr(r->address, '/');

        return is(r->type, "hostnossl") && rejects(r) && is(r->user, "all") &&
               (strncmp(r->database, "all", strlen("all")) == 0 ||
                strstr(r->database, "replication")) &&
               (is(r->address, "all") || (prefix && is(prefix, "/0")));
}

static bool is_loopback(const struct rule *r)
{
        return strncmp(r->address, "127.", strlen("127.")) == 0 || is(r->address, "::1/128") ||
               is(r->address, "localhost");
}

/* Whether the file forbids plain connections, or admits other machines only with TLS. */
static bool demands_tls(const char *text)
{
        bool has_tls = false, has_plain = false;
        struct rule r;

        for (const char *line = text; *line; line = text_next_line(line)) {
                if (!parse_rule(line, &r))
                        continue;
                if (rejects_all_without_tls(&r))
                        return true;
                if (rejects(&r) || is_loopback(&r))
                        continue;
                has_tls |= is(r.type, "hostssl");
                has_plain |= !is(r.type, "hostssl");
        }
        return has_tls && !has_plain;
}

/* The line of @block for the same database and address as @rule, or else its first one for that database. */
static void take_model(const char *block, const struct hba_members *members, struct rule *rule)
{
        const struct rule wanted = *rule;
        bool has_model = false;
        struct rule r;

        for (const char *line = block; *line; line = text_next_line(line)) {
                if (!parse_rule(line, &r) || !is_for_member(&r, block, members) ||
                    !is(r.database, wanted.database) ||
                    (has_model && !is(r.address, wanted.address)))
                        continue;
                has_model = true;
                *rule = wanted;
                if (!is(r.type, "host"))
                        memcpy(rule->type, r.type, sizeof(r.type));
                if (r.n_method != strlen("trust") || strncmp(r.method, "trust", r.n_method) != 0) {
                        rule->method = r.method;
                        rule->n_method = r.n_method;
                }
        }
}

static void put_rule(struct buffer *b, const struct rule *r)
{
        const char *const fields[] = { r->type, r->database, r->user, r->address };

        for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
                buffer_put_text(b, fields[i]);
                buffer_put_text(b, " ");
        }
        buffer_put(b, r->method, r->n_method);
        buffer_put_text(b, "\n");
}

static void put_other_lines(struct buffer *b, const char *block, const struct hba_members *members)
{
        struct rule r;

        for (const char *line = block; *line; line = text_next_line(line))
                if (!parse_rule(line, &r) || !is_for_member(&r, block, members))
                        buffer_put(b, line, (size_t)(text_next_line(line) - line));
}

char *hba_with_members(const char *text, const struct hba_members *members)
{
        static const char *const databases[] = { "replication", "all" };
        _cleanup_(freep) char *before = text_block(text, HBA_BEGIN, HBA_END);
        _cleanup_(buffer_done) struct buffer block = { 0 };
        const char *type = members->needs_tls || demands_tls(text) ? "hostssl" : "host";

        put_other_lines(&block, before, members);
        for (const char *const *address = members->addresses; *address; address++) {
                for (size_t i = 0; i < sizeof(databases) / sizeof(databases[0]); i++) {
                        struct rule r = { .method = members->method,
                                          .n_method = strlen(members->method) };

                        snprintf(r.type, sizeof(r.type), "%s", type);
                        snprintf(r.database, sizeof(r.database), "%s", databases[i]);
                        snprintf(r.user, sizeof(r.user), "%s", members->user);
                        snprintf(r.address, sizeof(r.address), "%s", *address);
                        take_model(before, members, &r);
                        put_rule(&block, &r);
                }
        }
        buffer_put_u8(&block, '\0');
        return text_with_block(text, HBA_BEGIN, HBA_END, (const char *)block.bytes);
}
