/* What the first machine cannot find out: each answer comes from an option, or else from the terminal. */
#include <ctype.h>
#include <inttypes.h>
#include <sys/socket.h>
#include <unistd.h>

#include "daemon/base/sockaddr.h"
#include "daemon/executor/member-list.h"
#include "daemon/failoverctl/setup/internal.h"
#include "election/base/memory.h"
#include "election/base/units.h"
#include "election/base/words.h"
#include "system/io.h"
#include "system/lookup.h"

enum { ANSWER_SIZE = 1024 };

struct question {
        const char *text, *option;
        const char *usual; /* the answer of the Enter key; NULL: there is none */
        const char *in_scripts; /* the answer without a terminal; NULL: the option is needed */
        /* Takes an answer, or complains. */
        enum ctl_exit (*take)(struct setup *s, const char *answer);
};

static bool can_ask(const struct setup *s)
{
        return isatty(STDIN_FILENO) && !s->c->options.yes && !s->c->options.json;
}

static bool read_answer(char ret[static ANSWER_SIZE])
{
        char line[ANSWER_SIZE];
        size_t n;

        (void)fflush(stdout); /* what was printed comes before the question */
        if (!fgets(line, sizeof(line), stdin))
                return false;
        for (n = strlen(line); n > 0 && isspace((unsigned char)line[n - 1]); n--)
                line[n - 1] = '\0';
        words_print(ret, ANSWER_SIZE, "%s", line + strspn(line, " \t"));
        return true;
}

/* A person gets another try. */
static enum ctl_exit ask(struct setup *s, const struct question *q, const char *given)
{
        char answer[ANSWER_SIZE];

        if (given)
                return q->take(s, given);
        if (!can_ask(s))
                return q->in_scripts
                               ? q->take(s, q->in_scripts)
                               : ctl_fail(s->c, CTL_USAGE, "%s Answer with %s", q->text, q->option);
        do {
                printf("%s%s%s%s ", q->text, q->usual ? " [" : "", q->usual ? q->usual : "",
                       q->usual ? "]" : "");
                if (!read_answer(answer))
                        return ctl_fail(s->c, CTL_USAGE, "there was no answer");
        } while ((!answer[0] && !q->usual) || q->take(s, answer[0] ? answer : q->usual) != CTL_YES);
        return CTL_YES;
}

bool setup_consents(const struct setup *s, bool option, const char *question)
{
        char answer[ANSWER_SIZE];

        if (option || !can_ask(s))
                return option;
        printf("%s Type \"yes\": ", question);
        return read_answer(answer) && strcmp(answer, "yes") == 0;
}

/* --- The database */

static enum ctl_exit take_database(struct setup *s, const char *answer)
{
        _cleanup_(freep) char *real = realpath(answer, NULL);
        struct database *found, *db;

        if (strcmp(answer, "none") == 0)
                return CTL_YES;
        found = setup_find_free_databases(s);
        db = DATABASE_FIND(found, data_dir, answer);
        if (!db && real)
                db = DATABASE_FIND(found, data_dir, real);
        if (!db && s->added)
                return ctl_fail(
                        s->c, CTL_USAGE,
                        "found no database with the data directory \"%s\" that is not guarded yet; start its server",
                        answer);
        if (!db)
                return ctl_fail(
                        s->c, CTL_USAGE,
                        "found no database with the data directory \"%s\"; start its server, or answer \"none\" for an address alone",
                        answer);
        s->own.database = s->plan.database = db;
        s->kind = setup_kind_find(db->kind);
        return CTL_YES;
}

static enum ctl_exit ask_database(struct setup *s)
{
        const char *given = s->c->options.database;
        const struct database *found = given ? NULL : setup_find_free_databases(s);

        for (const struct database *db = found; db; db = db->next)
                setup_note(s, true, "found %s in %s, port %" PRId64 ", %s", db->title, db->data_dir,
                           db->port,
                           db->has_data ? "with data"
                           : db->exists ? "empty"
                                        : "not created yet");
        if (found && !found->next)
                given = found->data_dir;
        if (given || found)
                return ask(
                        s,
                        &(struct question){
                                "Which data directory is it for, or \"none\" for an address alone?",
                                "--database DIRECTORY|none", NULL, NULL, take_database },
                        given);
        return ask(
                s,
                &(struct question){
                        s->added
                                ? "Found no database that is not guarded yet. Create one first, or is \"none\" right, for an address alone?"
                                : "Found neither PostgreSQL, MariaDB nor MySQL. Install one first, or is \"none\" right, for an address alone?",
                        "--database none", NULL, NULL, take_database },
                NULL);
}

/* --- The machines */

static bool resolve(const char *host, struct address *ret)
{
        _cleanup_(lookup_freep) struct lookup *l = NULL;
        struct lookup_answer answer;

        if (address_parse(host, ret) == 0)
                return true;
        l = lookup_new(host);
        if (!lookup_wait(l, LOOKUP_PATIENCE, &answer) || answer.n == 0)
                return false;
        *ret = answer.list[0];
        return true;
}

/* NAME=ADDRESS, or a host name whose first label is the name. */
static enum ctl_exit add_member(struct setup *s, const char *word, bool is_witness)
{
        const char *host = strchr(word, '=') ? strchr(word, '=') + 1 : word;
        const char *name = host_print(s->host, "%.*s", (int)strcspn(word, host == word ? "." : "="),
                                      word);
        struct address address;
        struct config_member *m;
        struct contact contact;
        bool is_here;

        if (!name_is_valid(name) || contact_parse(host, 1, &contact) < 0 ||
            (host == word && !contact.host[0]) ||
            (address_parse(host, &address) < 0 && !host_name_is_valid(host)))
                return ctl_fail(
                        s->c, CTL_USAGE,
                        "write a machine as NAME=ADDRESS, such as db2=10.0.0.2, or as its host name, not \"%s\"",
                        word);
        if (config_find_member(s->plan.members, name) || setup_has_address(&s->plan, host))
                return ctl_fail(s->c, CTL_USAGE, "the name or the address of \"%s\" is given twice",
                                word);
        if (!resolve(host, &address))
                return ctl_fail(s->c, CTL_USAGE,
                                "cannot find the address of %s; write NAME=ADDRESS", host);
        is_here = member_address_is_here(&address) ||
                  (contact.host[0] && address_is_loopback(&address));
        if (is_here && is_witness)
                return ctl_fail(s->c, CTL_USAGE,
                                "%s is this machine; begin on one that is no witness", word);
        m = host_alloc(s->host, sizeof(*m));
        *m = (struct config_member){ NULL, name, host_text(s->host, host), is_witness, is_here };
        LL_APPEND(s->plan.members, m);
        return CTL_YES;
}

/* An answer is taken as a whole or not at all, because a person gets another try. */
static enum ctl_exit take_machines(struct setup *s, const char *answer, bool are_witnesses)
{
        _cleanup_(freep) char *copy = must_copy(answer, streq(answer, "none") ? 0 : strlen(answer));
        struct config_member **end = &s->plan.members;
        enum ctl_exit exit_status = CTL_YES;

        while (*end)
                end = &(*end)->next;
        for (char *rest = copy, *word; exit_status == CTL_YES && (word = strsep(&rest, " ,\t"));)
                if (word[0])
                        exit_status = add_member(s, word, are_witnesses);
        if (exit_status != CTL_YES)
                *end = NULL;
        return exit_status;
}

static enum ctl_exit take_members(struct setup *s, const char *answer)
{
        return take_machines(s, answer, false);
}

static enum ctl_exit take_witnesses(struct setup *s, const char *answer)
{
        return take_machines(s, answer, true);
}

static enum ctl_exit ask_list(struct setup *s, const struct question *q,
                              const struct ctl_strings *given)
{
        for (size_t i = 0; i < given->n; i++)
                CTL_TRY(q->take(s, given->list[i]));
        return given->n > 0 ? CTL_YES : ask(s, q, NULL);
}

/* The address from which the kernel would send to @host. No packet leaves. */
static bool find_own_address(const char *host, char ret[static ADDRESS_SIZE])
{
        struct endpoint to = { .port = 1 }, own;
        struct sockaddr_storage sa;
        socklen_t n = resolve(host, &to.address) ? sockaddr_put(&to, &sa) : 0;
        _cleanup_(closep) int fd = socket(to.address.family, SOCK_DGRAM | SOCK_CLOEXEC, 0);

        if (fd < 0 || connect(fd, (const struct sockaddr *)&sa, n) < 0 ||
            getsockname(fd, (struct sockaddr *)&sa, &n) < 0)
                return false;
        own = sockaddr_get(&sa);
        address_print(&own.address, ret, ADDRESS_SIZE);
        return true;
}

/* This machine is the member that has one of its addresses, or else it goes by its host name. */
static enum ctl_exit find_self(struct setup *s)
{
        struct config_member *members = s->plan.members, *m;
        char name[HOST_SIZE] = "", address[ADDRESS_SIZE];

        LL_FOREACH(members, m) {
                if (m->is_first) {
                        s->plan.first = m->name;
                        return CTL_YES;
                }
        }
        (void)gethostname(name, sizeof(name) - 1); /* or it is refused below */
        *strchrnul(name, '.') = '\0';
        if (!name_is_valid(name) || strcmp(name, "localhost") == 0 ||
            config_find_member(members, name))
                return ctl_fail(
                        s->c, CTL_USAGE,
                        "this machine cannot go by its host name, \"%s\"; name it among the members, with one of its addresses",
                        name);
        if (!find_own_address(members->address, address))
                return ctl_fail(s->c, CTL_USAGE, "this machine has no route to \"%s\"",
                                members->address);
        s->plan.first = host_text(s->host, name);
        m = host_alloc(s->host, sizeof(*m));
        *m = (struct config_member){ .next = members,
                                     .name = s->plan.first,
                                     .address = host_text(s->host, address) };
        s->plan.members = m;
        return CTL_YES;
}

static enum ctl_exit ask_machines(struct setup *s)
{
        const struct ctl_options *o = &s->c->options;
        const struct question members = {
                s->kind ? "Which other machines will run the database? (as in db2=10.0.0.2 db3=10.0.0.3)"
                        : "Which other machines may take the address? (as in web2=10.0.0.2 web3=10.0.0.3)",
                "--member NAME=ADDRESS", NULL, NULL, take_members
        };
        const struct question witness = {
                "Two machines need a third vote. Which machine is the witness? (as in witness=10.0.0.3)",
                "--witness NAME=ADDRESS", NULL, NULL, take_witnesses
        };

        CTL_TRY(ask_list(s, &members, &o->members));
        if (setup_count_candidates(&s->plan) > 0)
                CTL_TRY(find_self(s));
        if (setup_count_candidates(&s->plan) < 2)
                return ctl_fail(
                        s->c, CTL_USAGE,
                        "a failover needs another machine; name it with --member NAME=ADDRESS");
        s->own.node = s->plan.first;
        if (o->witnesses.n > 0 || setup_count_candidates(&s->plan) == 2)
                CTL_TRY(ask_list(s, &witness, &o->witnesses));
        if (setup_count_members(&s->plan) < 3)
                return ctl_fail(
                        s->c, CTL_USAGE,
                        "two machines need a third vote; name a witness with --witness NAME=ADDRESS");
        return CTL_YES;
}

/* --- The service */

/* Returns whether @text is ADDRESS/BITS, or, unless @needs_bits, an address alone. */
static bool is_network(const char *text, bool needs_bits)
{
        _cleanup_(freep) char *copy = must_copy(text, strlen(text));
        char *bits = copy;
        struct address address;
        uint64_t n;

        if (address_parse(strsep(&bits, "/"), &address) < 0)
                return false;
        return bits ? number_parse(bits, &n) == 0 && n <= 8 * address_size(&address) : !needs_bits;
}

static enum ctl_exit take_vip(struct setup *s, const char *answer)
{
        if (strcmp(answer, "none") == 0 && s->kind)
                return CTL_YES;
        if (!is_network(answer, false))
                return ctl_fail(s->c, CTL_USAGE,
                                "a virtual IP is an address such as 10.0.0.100, not \"%s\"",
                                answer);
        s->plan.vip = host_text(s->host, answer);
        return CTL_YES;
}

static enum ctl_exit take_clients(struct setup *s, const char *answer)
{
        if (strcmp(answer, "none") == 0)
                return CTL_YES;
        if (!setup_is_postgres(s))
                return ctl_fail(s->c, CTL_USAGE, "--clients is for PostgreSQL's pg_hba.conf");
        if (!is_network(answer, true))
                return ctl_fail(s->c, CTL_USAGE,
                                "the clients' network has the form 10.0.0.0/24, not \"%s\"",
                                answer);
        s->plan.clients = host_text(s->host, answer);
        return CTL_YES;
}

static enum ctl_exit take_name(struct setup *s, const char *key, const char *answer,
                               const char **ret)
{
        if (!name_is_valid(answer))
                return ctl_fail(
                        s->c, CTL_USAGE,
                        "the name of a %s has letters, digits, '.', '_' and '-', unlike \"%s\"",
                        key, answer);
        *ret = host_text(s->host, answer);
        return CTL_YES;
}

static enum ctl_exit take_service(struct setup *s, const char *answer)
{
        return take_name(s, "service", answer, &s->plan.service);
}

enum ctl_exit setup_ask(struct setup *s)
{
        const struct ctl_options *o = &s->c->options;
        const char *none;

        CTL_TRY(take_name(s, "cluster", o->cluster ? o->cluster : "prod", &s->plan.cluster));
        CTL_TRY(ask_database(s));
        CTL_TRY(s->added ? setup_take_cluster(s) : ask_machines(s));
        none = s->kind ? "none" : NULL;
        CTL_TRY(ask(s,
                    &(struct question){ "Which free address will follow the master?",
                                        "--vip ADDRESS", none, none, take_vip },
                    o->vip));
        CTL_TRY(ask(s,
                    &(struct question){ "What is the service called?", "--service NAME", "main",
                                        "main", take_service },
                    s->added ? s->added : o->service));
        /* A database with data has its rules for clients. */
        if (o->clients || (setup_is_postgres(s) && !s->plan.database->has_data))
                CTL_TRY(ask(
                        s,
                        &(struct question){
                                "From which network may clients log in, with a password? (as in 10.0.0.0/24)",
                                "--clients NETWORK", "none", "none", take_clients },
                        o->clients));
        return CTL_YES;
}
