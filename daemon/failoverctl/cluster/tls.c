/* tls: the members' certificates, a token for a new one, and the end of one. */
#include <inttypes.h>
#include <string.h>
#include <time.h>

#include "daemon/failoverctl/ctl.h"
#include "daemon/tls/tls.h"

static void put_member(struct ctl_table *t, const json_t *m)
{
        const char *connection = text_at(m, "connection");
        const time_t expires = integer_at(m, "expires");
        struct ctl_cell *row = ctl_table_row(t);
        bool has_certificate = has_value(m, "serial");
        char date[32] = "";
        struct tm tm;

        if (has_certificate && gmtime_r(&expires, &tm))
                (void)strftime(date, sizeof(date), "%F", &tm); /* fits */
        ctl_cell(&row[0], CTL_PLAIN, "%s", text_at(m, "name"));
        ctl_cell(&row[1], has_certificate ? CTL_GREEN : CTL_YELLOW, "%s", connection);
        ctl_cell(&row[2], CTL_PLAIN, "%s", date);
        ctl_cell(&row[3], CTL_PLAIN, "%s", text_at(m, "serial"));
}

static void print_members(const struct ctl *c, const json_t *members)
{
        static const char *const headings[] = { "MEMBER", "CONNECTION", "EXPIRES", "SERIAL" };
        struct ctl_table t = { .n_columns = sizeof(headings) / sizeof(headings[0]) };
        struct ctl_cell *row = ctl_table_row(&t);
        const json_t *m;
        size_t i;

        for (i = 0; i < t.n_columns; i++)
                ctl_cell(&row[i], CTL_DIM, "%s", headings[i]);
        json_array_foreach(members, i, m)
                put_member(&t, m);
        ctl_table_print(c, &t, 2, stdout);
        ctl_table_done(&t);
}

static void print_status(const struct ctl *c, const json_t *status)
{
        const char *reason;
        const json_t *value;
        size_t i;

        printf("TLS is %s for members and %s for clients%s\n\n", text_at(status, "peers"),
               text_at(status, "clients"),
               bool_at(status, "ca_key") ? "; this member has the CA's key" : "");
        print_members(c, json_object_get(status, "members"));
        if (has_text(status, "ca_fingerprint"))
                printf("\nThe CA's SHA-256 fingerprint is %s\n", text_at(status, "ca_fingerprint"));
        printf("\n%" PRId64 " handshakes", integer_at(status, "handshakes"));
        json_object_foreach(json_object_get(status, "refused"), reason, value)
                if (json_integer_value(value) > 0)
                        printf(", %lld refused (%s)", json_integer_value(value), reason);
        putchar('\n');
        json_array_foreach(json_object_get(status, "members"), i, value) {
                if (!has_value(value, "reason"))
                        continue;
                ctl_print_colored(c, stdout, CTL_RED, "!");
                printf(" no connection to %s: %s\n", text_at(value, "name"),
                       text_at(value, "reason"));
        }
        json_array_foreach(json_object_get(status, "problems"), i, value) {
                ctl_print_colored(c, stdout, CTL_RED, "!");
                printf(" %s\n", json_string_value(value));
        }
}

static void print_token(const struct ctl *c, const json_t *answer)
{
        (void)c;
        printf("on %s, run:\n    failoverd --join %s\n", text_at(answer, "member"),
               text_at(answer, "token"));
}

static void print_revoked(const struct ctl *c, const json_t *answer)
{
        (void)c;
        printf("revoked certificate %s\n", text_at(answer, "revoked"));
}

/* The member that uses the certificate with @serial, by a status; or NULL. */
static const char *find_user(const json_t *status, const char *serial)
{
        const json_t *member;
        size_t i;

        json_array_foreach(json_object_get(status, "members"), i, member)
                if (is_at(member, "serial", serial))
                        return text_at(member, "name");
        return NULL;
}

/* A member without a certificate is cut off, and with it may go the quorum. */
static enum ctl_exit confirm_revocation(struct ctl *c)
{
        const struct ctl_question q = { .path = "/v1/tls", .timeout = c->options.timeout };
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        char serial[TLS_SERIAL_SIZE], risk[256];
        const char *member;

        if (c->options.yes || !tls_serial_parse(c->options.arguments[1], serial))
                return CTL_YES; /* the member explains what a serial number is */
        ctl_ask(c, &q, &a);
        if (a.status != 200 || !a.body)
                return ctl_complain(c, &a);
        member = find_user(a.body, serial);
        if (!member)
                return CTL_YES;
        (void)snprintf(
                risk, sizeof(risk),
                "member %s uses this certificate, and would be cut off until it has a new one",
                member);
        return ctl_is_confirmed(c, NULL, risk) ? CTL_YES : CTL_REFUSED;
}

struct verb {
        const char *name;
        const char *path;
        const char *parameter; /* that the argument is posted as; NULL: there is none */
        void (*print)(const struct ctl *c, const json_t *answer);
        enum ctl_exit (*confirm)(struct ctl *c); /* or NULL */
};

static bool is_well(const json_t *answer)
{
        const json_t *member;
        size_t i;

        json_array_foreach(json_object_get(answer, "members"), i, member)
                if (has_value(member, "reason"))
                        return false;
        return json_array_size(json_object_get(answer, "problems")) == 0;
}

static enum ctl_exit run(struct ctl *c, const struct verb *verb)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        enum ctl_exit confirmed = verb->confirm ? verb->confirm(c) : CTL_YES;
        char path[CTL_URL_SIZE] = "";

        if (confirmed != CTL_YES)
                return confirmed;
        ctl_url_append(path, verb->path, true);
        if (verb->parameter)
                ctl_url_add(path, verb->parameter, c->options.arguments[1]);
        ctl_ask(c,
                &(struct ctl_question){ .method = verb->parameter ? CTL_POST : CTL_GET,
                                        .path = path,
                                        .timeout = c->options.timeout },
                &a);
        if (a.status != 200 || !a.body)
                return ctl_complain(c, &a);
        if (c->options.json)
                ctl_print_json(a.body);
        else
                verb->print(c, a.body);
        return is_well(a.body) ? CTL_YES : CTL_NO;
}

enum ctl_exit ctl_tls(struct ctl *c)
{
        static const struct verb verbs[] = {
                { "status", "/v1/tls", NULL, print_status, NULL },
                { "token", "/v1/tls/token", "member", print_token, NULL },
                { "revoke", "/v1/tls/revoke", "serial", print_revoked, confirm_revocation },
        };

        if (strcmp(c->options.arguments[0], "database") == 0)
                return ctl_tls_database(c);
        for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]); i++)
                if (strcmp(verbs[i].name, c->options.arguments[0]) == 0 &&
                    c->options.n_arguments == (verbs[i].parameter ? 2 : 1))
                        return run(c, &verbs[i]);
        fputs("failoverctl: usage: failoverctl tls status | token MEMBER | database [SERVICE] | revoke SERIAL\n",
              stderr);
        return CTL_USAGE;
}
