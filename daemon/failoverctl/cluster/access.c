/* auth, user, token, client-cert and role: who may do what. */
#include <inttypes.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "daemon/failoverctl/base/login.h"
#include "election/base/words.h"

/* What a command is about. */
struct subject {
        const char *command;
        const char *path;
        const char *one, *many; /* keys in answers */
};

static const struct subject settings = { "auth", "/v1/auth", NULL, NULL };
static const struct subject users = { "auth user", "/v2/auth/users", "user", "users" };
static const struct subject roles = { "auth role", "/v2/auth/roles", "role", "roles" };
static const struct subject tokens = { "auth token", "/v1/auth/tokens", "token", "tokens" };
static const struct subject certificates = { "auth client-cert", "/v1/auth/certificates",
                                             "certificate", "certificates" };

typedef void printer(const struct ctl *c, const struct subject *s, const json_t *answer);

struct request {
        const struct subject *subject;
        enum ctl_method method;
        const char *name; /* of the entry that a change is about */
        json_t *body; /* is taken */
};

/* Complains unless it has succeeded. */
static enum ctl_exit send_request(struct ctl *c, const struct request *r, struct ctl_answer *ret)
{
        json_auto_t *sent = r->body;
        _cleanup_(freep) char *text = NULL;
        char url[CTL_URL_SIZE] = "";

        if (c->options.if_needed)
                (void)json_object_set_new(sent, "if_needed", json_true()); /* or it is NULL */
        text = json_dumps(sent, JSON_COMPACT);
        if (r->method == CTL_PUT && !text) {
                fputs("failoverctl: roles, paths and passwords must be UTF-8\n", stderr);
                return CTL_USAGE;
        }
        ctl_url_append(url, r->subject->path, true);
        if (r->subject->one && r->method != CTL_GET) {
                ctl_url_append(url, "/", true);
                ctl_url_append(url, r->name, false);
        }
        ctl_ask(c,
                &(struct ctl_question){ .method = r->method,
                                        .path = url,
                                        .json = text,
                                        .timeout = c->options.timeout },
                ret);
        return ret->status == 200 || ret->status == 201 ? CTL_YES : ctl_complain(c, ret);
}

/* Takes @body. A change is about the entry that the second argument names. */
static enum ctl_exit ask(struct ctl *c, const struct subject *s, enum ctl_method method,
                         json_t *body, printer *print)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };

        CTL_TRY(send_request(c, &(struct request){ s, method, c->options.arguments[1], body }, &a));
        if (strcmp(c->options.arguments[0], "add") == 0 && ctl_is_good(&a))
                (void)json_object_set_new(a.body, "changed", json_boolean(a.status == 201));
        if (print && c->options.json && !a.body)
                puts("{}");
        else if (print && c->options.json)
                ctl_print_json(a.body);
        else if (print)
                print(c, s, a.body);
        return CTL_YES;
}

/* Printing. */

/* Strings, or roles by their names. */
static void print_words(const char *label, const json_t *list)
{
        const json_t *item;
        size_t i;

        printf("  %s:", label);
        json_array_foreach(list, i, item)
                printf(" %s",
                       json_is_string(item) ? json_string_value(item) : text_at(item, "role"));
        if (i == 0)
                fputs(" -", stdout);
}

static void print_patterns(const json_t *patterns)
{
        print_words("read", json_object_get(patterns, "read"));
        print_words("write", json_object_get(patterns, "write"));
}

static void print_entry(const struct ctl *c, const struct subject *s, const json_t *entry)
{
        time_t expires = integer_at(entry, "expires");
        char date[32];
        struct tm tm;

        if (has_value(entry, "secret")) {
                puts(text_at(entry, "secret"));
                return;
        }
        ctl_print_colored(c, stdout, CTL_BOLD, "%-16s", text_at(entry, s->one));
        if (s == &roles)
                print_patterns(value_at(entry, "permissions.kv"));
        else
                print_words("roles", json_object_get(entry, "roles"));
        if (expires && gmtime_r(&expires, &tm) && strftime(date, sizeof(date), "%FT%TZ", &tm))
                printf("  until: %s", date);
        putchar('\n');
}

static void print_list(const struct ctl *c, const struct subject *s, const json_t *answer)
{
        const json_t *entry;
        size_t i;

        json_array_foreach(json_object_get(answer, s->many), i, entry)
                print_entry(c, s, entry);
}

static void print_removed(const struct ctl *c, const struct subject *s, const json_t *answer)
{
        (void)answer;
        printf("removed %s %s\n", s->one, c->options.arguments[1]);
}

static void print_state(const struct ctl *c, const struct subject *s, const json_t *state)
{
        (void)s;
        ctl_print_colored(c, stdout, CTL_BOLD, "authentication is %s",
                          bool_at(state, "enabled") ? "enabled" : "disabled");
        printf("\nwithout credentials: %s", text_at(state, "anonymous"));
        if (!bool_at(state, "enabled")) {
                fputs(", and all keys", stdout);
        } else if (has_value(state, "guest")) {
                fputs(", and the keys of the role guest", stdout);
                print_patterns(json_object_get(state, "guest"));
        }
        printf("\nyou are %s: %s", text_at(state, "caller"), text_at(state, "right"));
        if (has_value(state, "roles"))
                print_words("roles", json_object_get(state, "roles"));
        putchar('\n');
        if (has_value(state, "refused"))
                printf("since this member started: commands %" PRId64 ", refused requests %" PRId64
                       "\n",
                       integer_at(state, "orders"), integer_at(state, "refused"));
}

/* Users, tokens, certificates and roles. */

/* NULL if one is not UTF-8. */
static json_t *arguments_from(const struct ctl *c, size_t first)
{
        json_auto_t *list = json_array();

        for (size_t i = first; i < c->options.n_arguments; i++) {
                if (json_array_append_new(list, json_string(c->options.arguments[i])) < 0)
                        return NULL;
        }
        return TAKE_PTR(list);
}

static enum ctl_exit list(struct ctl *c, const struct subject *s)
{
        return ask(c, s, CTL_GET, NULL, print_list);
}

/* With the roles in the arguments from @first on. */
static json_t *entry_json(const struct ctl *c, size_t first, const char *secret)
{
        json_int_t ttl = (json_int_t)(c->options.ttl / USEC_PER_SEC);

        return json_pack("{s:o, s:o*, s:s*}", "roles", arguments_from(c, first), "ttl",
                         ttl ? json_integer(ttl) : NULL, "secret", secret[0] ? secret : NULL);
}

static enum ctl_exit add(struct ctl *c, const struct subject *s)
{
        char secret[CTL_SECRET_SIZE] = "";

        if (c->options.secret_file && !ctl_read_secret(c->options.secret_file, secret))
                return CTL_USAGE;
        return ask(c, s, CTL_PUT, entry_json(c, 2, secret), print_entry);
}

/* add and passwd. */
static enum ctl_exit put_user(struct ctl *c, const struct subject *s)
{
        char password[CTL_SECRET_SIZE], again[CTL_SECRET_SIZE];

        if (c->options.secret_file ? !ctl_read_secret(c->options.secret_file, password)
                                   : !ctl_read_password("New password: ", password))
                return CTL_USAGE;
        if (!c->options.secret_file && isatty(STDIN_FILENO) &&
            (!ctl_read_password("Again: ", again) || strcmp(password, again) != 0)) {
                fputs("failoverctl: the passwords differ\n", stderr);
                return CTL_USAGE;
        }
        return ask(c, s, CTL_PUT,
                   json_pack("{s:s, s:o, s:b}", "password", password, "roles", arguments_from(c, 2),
                             "new", strcmp(c->options.arguments[0], "add") == 0),
                   print_entry);
}

/* grant and revoke. */
static enum ctl_exit change_roles(struct ctl *c, const struct subject *s)
{
        return ask(c, s, CTL_PUT, json_pack("{s:o}", c->options.arguments[0], arguments_from(c, 2)),
                   print_entry);
}

static enum ctl_exit change_patterns(struct ctl *c, const struct subject *s)
{
        const char *use = c->options.arguments[2];
        bool is_both = strcmp(use, "readwrite") == 0;
        json_auto_t *patterns = arguments_from(c, 3);

        if (!is_both && strcmp(use, "read") != 0 && strcmp(use, "write") != 0) {
                fprintf(stderr, "failoverctl: expected read, write or readwrite, not \"%s\"\n",
                        use);
                return CTL_USAGE;
        }
        return ask(c, s, CTL_PUT,
                   json_pack("{s:{s:{s:O, s:O*}}}", c->options.arguments[0], "kv",
                             is_both ? "read" : use, patterns, "write", is_both ? patterns : NULL),
                   print_entry);
}

static enum ctl_exit remove_entry(struct ctl *c, const struct subject *s)
{
        return ask(c, s, CTL_DELETE, NULL, print_removed);
}

/* On and off. */

static enum ctl_exit status(struct ctl *c, const struct subject *s)
{
        return ask(c, s, CTL_GET, NULL, print_state);
}

static enum ctl_exit put_settings(struct ctl *c, const struct subject *s, json_t *body)
{
        enum ctl_exit exit_status = ask(c, s, CTL_PUT, body, NULL);

        return exit_status == CTL_YES ? status(c, s) : exit_status;
}

static enum ctl_exit enable(struct ctl *c, const struct subject *s)
{
        return put_settings(
                c, s,
                json_pack("{s:b}", "enabled", strcmp(c->options.arguments[0], "enable") == 0));
}

static enum ctl_exit anonymous(struct ctl *c, const struct subject *s)
{
        return put_settings(c, s, json_pack("{s:s}", "anonymous", c->options.arguments[1]));
}

enum { MANY = CTL_ARGUMENTS_MAX };

/* The first row that fits counts. Those without a subject are for all but the settings. */
/* clang-format off */
static const struct verb {
        const struct subject *subject;
        const char *name, *usage;
        size_t n_min, n_max; /* arguments behind it */
        enum ctl_exit (*run)(struct ctl *c, const struct subject *s);
} verbs[] = {
        { &settings, "status",    "",                                   0, 0,    status },
        { &settings, "enable",    "",                                   0, 0,    enable },
        { &settings, "disable",   "",                                   0, 0,    enable },
        { &settings, "anonymous", " none|health|read",                  1, 1,    anonymous },
        { &users,    "add",       " NAME [ROLE...]",                    1, MANY, put_user },
        { &users,    "passwd",    " NAME",                              1, 1,    put_user },
        { &roles,    "add",       " NAME",                              1, 1,    add },
        { &roles,    "grant",     " NAME read|write|readwrite PATH...", 3, MANY, change_patterns },
        { &roles,    "revoke",    " NAME read|write|readwrite PATH...", 3, MANY, change_patterns },
        { NULL,      "list",      "",                                   0, 0,    list },
        { NULL,      "add",       " NAME [ROLE...]",                    1, MANY, add },
        { NULL,      "grant",     " NAME ROLE...",                      2, MANY, change_roles },
        { NULL,      "revoke",    " NAME ROLE...",                      2, MANY, change_roles },
        { NULL,      "remove",    " NAME",                              1, 1,    remove_entry },
};
/* clang-format on */

enum { N_VERBS = sizeof(verbs) / sizeof(verbs[0]) };

static const struct verb *find_verb(const struct subject *s, const char *name)
{
        for (const struct verb *v = verbs; v < verbs + N_VERBS; v++) {
                if ((v->subject ? v->subject == s : s != &settings) && strcmp(v->name, name) == 0)
                        return v;
        }
        return NULL;
}

static enum ctl_exit print_usage(const struct subject *s)
{
        fputs("usage:\n", stderr);
        for (const struct verb *v = verbs; v < verbs + N_VERBS; v++) {
                if (find_verb(s, v->name) == v)
                        fprintf(stderr, "  failoverctl %s %s%s\n", s->command, v->name, v->usage);
        }
        return CTL_USAGE;
}

static enum ctl_exit run(struct ctl *c, const struct subject *s)
{
        const struct verb *v = find_verb(s, c->options.arguments[0]);
        size_t n = c->options.n_arguments - 1;

        if (!v || n < v->n_min || n > v->n_max || (n > 0 && !c->options.arguments[1][0]))
                return print_usage(s);
        if (c->options.ttl && v->run != add) {
                fputs("failoverctl: --ttl is for \"auth token add\"\n", stderr);
                return CTL_USAGE;
        }
        if (c->options.if_needed && strcmp(v->name, "add") != 0)
                return ctl_fail(c, CTL_USAGE, "--if-needed is for \"%s add\"", s->command);
        if (c->options.secret_file && v->run != add && v->run != put_user)
                return ctl_fail(c, CTL_USAGE, "--secret-file is for add and passwd");
        return v->run(c, s);
}

enum ctl_exit ctl_token_make(struct ctl *c, char ret[static CTL_SECRET_SIZE])
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        const struct request request = { &tokens, CTL_PUT, c->options.arguments[0],
                                         entry_json(c, 1, "") };

        CTL_TRY(send_request(c, &request, &a));
        words_print(ret, CTL_SECRET_SIZE, "%s", text_at(a.body, "secret"));
        return CTL_YES;
}

enum ctl_exit ctl_auth(struct ctl *c)
{
        return run(c, &settings);
}

enum ctl_exit ctl_user(struct ctl *c)
{
        return run(c, &users);
}

enum ctl_exit ctl_role(struct ctl *c)
{
        return run(c, &roles);
}

enum ctl_exit ctl_token(struct ctl *c)
{
        return run(c, &tokens);
}

enum ctl_exit ctl_client_cert(struct ctl *c)
{
        return run(c, &certificates);
}
