/*
 * "failoverctl setup --join" on a machine that a running cluster has invited. It has the tests and the steps of any
 * joining machine, but its configuration is a copy of the inviter's, and it may run several databases or none.
 */
#include <sys/stat.h>

#include "conf/edit.h"
#include "daemon/executor/member-list.h"
#include "daemon/failoverctl/setup/internal.h"
#include "daemon/tls/certificate.h"
#include "system/files.h"

#define NEWCOMER_STATE "invited.state"
#define NEW_LINE                                                                                   \
        "Repeat the command on the node that has printed this line, to get one that is good now"
#define MINUTES(n) (60 * USEC_PER_SEC * (n))
#define CLONING_MAX (MINUTES(60) * 24 * 7)
#define RETRY_PAUSE (3 * USEC_PER_SEC) /* of a clone that has failed within as long */

enum { RETRIES_MAX = 3 };

/* What has a field below is saved before the first change. */
struct newcomer {
        struct host *host;
        unsigned n_retries;
        struct welcome welcome;
        const char *node, *token;
        bool is_bound, is_released, is_finished; /* how far it has come */
};

/* clang-format off */
static const struct field fields[] = {
        FIELD_IN(struct newcomer, welcome, FIELD_PART, welcome_fields),
        FIELD(struct newcomer, node),     FIELD(struct newcomer, token),
        FIELD(struct newcomer, is_bound), FIELD(struct newcomer, is_released), FIELD(struct newcomer, is_finished), { 0 },
};
/* clang-format on */

static enum ctl_exit save(const struct newcomer *n)
{
        return host_write_json(n->host->c, setup_path(n->host->c, NEWCOMER_STATE).s,
                               fields_write(fields, n));
}

/* As the set-up's functions want it. Without @ws, it is that of a machine with no database. */
static struct setup setup_for(const struct newcomer *n, const struct welcome_service *ws)
{
        struct setup s = setup_empty(n->host);

        if (ws) {
                s.plan = ws->plan;
                s.own = ws->own;
                (void)setup_take_kind(&s); /* it was checked */
        }
        s.is_newcomer = true;
        s.own.node = n->node;
        s.plan.first = n->welcome.inviter;
        s.plan.members = n->welcome.members;
        return s;
}

/* --- The steps */

static struct newcomer *newcomer_of(const struct run *r)
{
        return r->userdata;
}

static bool is_unstarted(const struct run *r)
{
        return !newcomer_of(r)->is_released;
}

static bool lacks_certificate(const struct run *r)
{
        return !setup_has_certificate(r->c->conf);
}

static bool has_databases(const struct run *r)
{
        return newcomer_of(r)->welcome.services;
}

static bool prepares_databases(const struct run *r)
{
        return has_databases(r) && is_unstarted(r);
}

static bool moves_data(const struct run *r)
{
        const struct welcome_service *ws;

        LL_SEARCH_SCALAR(newcomer_of(r)->welcome.services, ws, own.moves_data, true);
        return ws && is_unstarted(r);
}

/* A file that exists is from an earlier attempt, and the operator may have edited it. */
static enum ctl_exit write_configuration(struct run *r)
{
        const struct welcome *w = &newcomer_of(r)->welcome;
        int error = conf_version_write(r->c->options.config, w->version);

        if (error < 0)
                return ctl_fail(r->c, CTL_NO, "cannot write beside %s: %s", r->c->options.config,
                                strerror(-error));
        for (const struct config_file *f = w->configuration; f; f = f->next)
                if (!file_exists(f->path))
                        CTL_TRY(config_install_file(r->c, f));
        return CTL_YES;
}

static enum ctl_exit enrol(struct run *r)
{
        struct tls_invitation invitation;
        char key[TLS_SECRET_SIZE];

        CTL_TRY(save(newcomer_of(r)));
        if (!welcome_token_parse(newcomer_of(r)->token, &invitation, key))
                return ctl_fail(r->c, CTL_USAGE, "this needs the line that %s has printed",
                                newcomer_of(r)->welcome.inviter);
        return setup_enrol(r->c, &invitation);
}

static int close_node(const struct conf *conf, void *userdata,
                      char problem[static TLS_PROBLEM_SIZE])
{
        struct conf closed = *conf;
        int r;

        (void)userdata;
        closed.tls.stage = CONF_CLOSED;
        r = conf_save_stage(&closed);
        return r < 0 ? problem_set(problem, r, "cannot write into %s: %s", conf->node.data_dir,
                                   strerror(-r))
                     : 0;
}

/*
 * It comes before the configuration, with which a boot would found a cluster. The daemon takes a token that brings no
 * certificate for one of an open cluster.
 */
static enum ctl_exit make_log(struct run *r)
{
        struct newcomer *n = newcomer_of(r);
        const struct conf_path root = setup_path(r->c, "invited");
        const char *input = host_print(n->host, "%s\n", n->welcome.membership), *path = NULL;
        bool has_joined;

        CTL_TRY(config_write_below(n->host, root.s, n->welcome.configuration, &path));
        has_joined = host_run(n->host, NULL,
                              ARGV("failoverd", "--config", path, "--join", "-", "--if-needed"),
                              input);
        (void)dir_remove(root.s); /* only root can read these files */
        CTL_TRY(host_check(n->host, has_joined));
        return setup_as_engine(r->c, close_node, NULL);
}

typedef enum ctl_exit database_work(struct setup *s);

static enum ctl_exit each_database(struct run *r, database_work *work)
{
        for (const struct welcome_service *ws = newcomer_of(r)->welcome.services; ws;
             ws = ws->next) {
                struct setup s = setup_for(newcomer_of(r), ws);

                if (s.own.database)
                        CTL_TRY(work(&s));
        }
        return CTL_YES;
}

static enum ctl_exit certify_one(struct setup *s)
{
        return setup_certifies(s) ? setup_write_certificate(s) : CTL_YES;
}

/* A file that is here already was put there for this machine. */
static enum ctl_exit write_secrets(struct run *r)
{
        for (const struct config_file *f = newcomer_of(r)->welcome.secrets; f; f = f->next)
                if (!file_exists(f->path))
                        CTL_TRY(config_install_file(r->c, f));
        return each_database(r, certify_one);
}

static enum ctl_exit release_one(struct setup *s)
{
        return s->kind->release(s);
}

static enum ctl_exit release(struct run *r)
{
        newcomer_of(r)->is_bound = true;
        CTL_TRY(save(newcomer_of(r)));
        return each_database(r, release_one);
}

static enum ctl_exit move_one(struct setup *s)
{
        return s->own.moves_data ? setup_move_data(s) : CTL_YES;
}

static enum ctl_exit move_data(struct run *r)
{
        return each_database(r, move_one);
}

/* From now on the servers and their directories are the services', and the secrets are needed no more. */
static enum ctl_exit start(struct run *r)
{
        struct newcomer *n = newcomer_of(r);

        n->is_bound = n->is_released = true;
        n->welcome.secrets = n->welcome.configuration = NULL;
        CTL_TRY(save(n));
        return unit_start_daemon(r->c);
}

static enum step_state look_for_vote(struct run *r)
{
        const json_t *own;

        if (!setup_has_quorum(r))
                return run_wait(r, "there is no connection to the cluster's leader");
        own = find_by(value_at(r->status, "members"), "name", r->here);
        if (!own || (bool_at(own, "learning") && !is_at(own, "role", "observer")))
                return run_wait(r, "this member has yet to catch up");
        return STEP_DONE;
}

/* The first service that has not been cloned; @ret says whether that can begin. */
static struct welcome_service *find_uncloned(struct run *r, enum step_state *ret)
{
        (void)run_fetch(r); /* or it waits */
        for (struct welcome_service *ws = newcomer_of(r)->welcome.services; ws; ws = ws->next) {
                *ret = ws->own.keeps_data || ws->own.is_finished
                               ? STEP_DONE
                               : setup_look_for_copy(r,
                                                     ctl_service_in(r->status, ws->plan.service));
                if (*ret != STEP_DONE)
                        return ws;
        }
        *ret = STEP_DONE;
        return NULL;
}

static enum step_state look_for_copies(struct run *r)
{
        enum step_state state;

        (void)find_uncloned(r, &state); /* the act finds it again */
        return state;
}

/* An agent may have begun to replace an empty database by itself, and refuses a clone while it stops the server. */
static enum ctl_exit clone_next(struct run *r)
{
        const usec_t began = ctl_now();
        enum ctl_exit exit_status;
        enum step_state state;
        struct welcome_service *ws = find_uncloned(r, &state);
        struct setup s = setup_for(newcomer_of(r), ws);

        if (state != STEP_READY)
                return CTL_YES;
        exit_status = setup_order(&s, ARGV("clone"));
        if (exit_status == CTL_NO && ctl_now() - began < RETRY_PAUSE &&
            newcomer_of(r)->n_retries++ < RETRIES_MAX) {
                ctl_pause(RETRY_PAUSE);
                return CTL_YES;
        }
        CTL_TRY(exit_status);
        ws->own.is_finished = true;
        return save(newcomer_of(r));
}

static enum step_state look_for_streams(struct run *r)
{
        enum step_state state = STEP_DONE;

        (void)run_fetch(r); /* or it waits */
        for (const struct welcome_service *ws = newcomer_of(r)->welcome.services;
             ws && state == STEP_DONE; ws = ws->next)
                state = setup_look_for_stream(r, ctl_service_in(r->status, ws->plan.service));
        return state;
}

static enum ctl_exit complete_one(struct setup *s)
{
        return s->kind->complete ? s->kind->complete(s) : CTL_YES;
}

static enum ctl_exit complete(struct run *r)
{
        return each_database(r, complete_one);
}

/* clang-format off */
static const struct step steps[] = {
        { "enrol",     "get this member's certificate, which uses the token up", .applies = lacks_certificate, .act = enrol },
        { "log",       "create this member's log", .applies = is_unstarted, .act = make_log },
        { "configure", "write the configuration", .applies = is_unstarted, .act = write_configuration },
        { "secrets",   "write the passwords and the certificates for replication", .applies = prepares_databases, .act = write_secrets },
        { "release",   "take the database servers over from their units", .applies = prepares_databases, .act = release,
          .binds = "failoverd has taken the databases over" },
        { "move",      "move their data away", .applies = moves_data, .act = move_data },
        { "start",     "start failoverd", .act = start },
        { "cluster",   "join the cluster", .look = look_for_vote, .limit = MINUTES(30) },
        { "clone",     "clone each service's database from its master", .applies = has_databases,
          .look = look_for_copies, .act = clone_next, .limit = CLONING_MAX },
        { "stream",    "wait until each database here is a standby", .applies = has_databases, .look = look_for_streams, .limit = MINUTES(10) },
        { "complete",  NULL, .applies = has_databases, .act = complete },
};
/* clang-format on */

const struct procedure setup_newcomer = {
        .name = "setup-invited", .command = "setup", STEPS(steps), .record = RECORD_IN_FILE
};

/* --- The tests before the first change */

/* Fills in the welcome, the node and the token. */
static enum ctl_exit fetch(struct newcomer *n, const char *token, struct setup_preview *ret)
{
        struct ctl *c = n->host->c;
        struct tls_invitation invitation;
        char key[TLS_SECRET_SIZE];
        const json_t *opened;

        must_succeed(welcome_token_parse(token, &invitation, key));
        CTL_TRY(setup_preview(n->host, &invitation, NEW_LINE, ret));
        opened = setup_unseal(n->host, ret->plan, key);
        if (!opened)
                return ctl_fail(c, CTL_REFUSED,
                                "this line does not vouch for what was sent. " NEW_LINE);
        fields_read(n->host, welcome_fields, opened, &n->welcome);
        for (const struct welcome_service *ws = n->welcome.services; ws; ws = ws->next)
                if (ws->plan.database && !setup_kind_find(ws->plan.database->kind))
                        return ctl_fail(c, CTL_NO, "install the same version of failoverd as on %s",
                                        n->welcome.inviter);
        n->node = host_text(n->host, invitation.name);
        n->token = host_text(n->host, token);
        return CTL_YES;
}

static enum ctl_exit examine_files(struct newcomer *n)
{
        struct setup s = setup_for(n, NULL);
        struct conf_complaint mistake;
        struct stat st;

        for (const struct config_file *f = n->welcome.configuration; f; f = f->next)
                if (lstat(f->path, &st) == 0)
                        return ctl_fail(s.c, CTL_REFUSED,
                                        "%s exists, and is never replaced; move it away first",
                                        f->path);
        CTL_TRY(config_try_files(n->host, n->welcome.configuration));
        if (member_is_mistaken(s.c->conf, &mistake))
                return ctl_fail(s.c, CTL_REFUSED,
                                "this line is for %s, but this machine is another member", n->node);
        for (size_t i = 0; i < s.c->conf->n_warnings; i++)
                setup_note(&s, false, "%s", s.c->conf->warnings[i].text);
        return setup_examine_host(&s);
}

static enum ctl_exit need_file(const struct setup *s, const char *path, const char *what)
{
        if (path[0] != '/' || file_exists(path))
                return CTL_YES;
        return setup_object(s, "%s needs %s in %s, which is not copied", s->plan.service, what,
                            path);
}

/* What names the machine, or may have a server's id, cannot be copied from another one. */
static enum ctl_exit examine_own_files(const struct setup *s)
{
        const struct conf_database *named = setup_service(s)->database;
        const struct database *theirs = s->plan.database;

        CTL_TRY(need_file(s, config_setting(named, "sslcert"), "this node's client certificate"));
        if (!theirs)
                return need_file(s, config_setting(named, "config_file"), "this node's settings");
        if (setup_certifies(s) || !theirs->certificate[0] ||
            strncmp(theirs->certificate, named->data_dir, strlen(named->data_dir)) == 0)
                return CTL_YES;
        /* A clone of PostgreSQL has the master's settings. */
        if (setup_is_postgres(s))
                return need_file(s, theirs->certificate, "this node's server certificate");
        return s->own.database->certificate[0]
                       ? CTL_YES
                       : setup_object(
                                 s,
                                 "the server on %s has a certificate of your own; give the one here one too",
                                 s->plan.first);
}

static enum ctl_exit examine_service(struct newcomer *n, struct welcome_service *ws)
{
        struct setup s = setup_for(n, ws);
        const char *data_dir = setup_service(&s)->database->data_dir;

        if (s.kind)
                CTL_TRY(s.kind->match(&s, setup_find_databases(n->host)));
        if (s.kind && !streq(s.own.database->data_dir, data_dir))
                return ctl_fail(s.c, CTL_REFUSED,
                                "the database here is in %s, but %s has its own in %s",
                                s.own.database->data_dir, s.plan.service, data_dir);
        CTL_TRY(examine_own_files(&s));
        CTL_TRY(setup_examine_service(&s));
        ws->own = s.own;
        return CTL_YES;
}

static enum ctl_exit examine(struct newcomer *n, const struct setup_preview *preview)
{
        struct setup bare = setup_for(n, NULL);

        CTL_TRY(setup_examine_clock(&bare, preview));
        CTL_TRY(examine_files(n));
        if (!n->welcome.services)
                CTL_TRY(setup_examine_service(&bare));
        for (struct welcome_service *ws = n->welcome.services; ws; ws = ws->next)
                CTL_TRY(examine_service(n, ws));
        return setup_examine_unit(&bare);
}

/* --- The command */

static void tell_result(const struct newcomer *n)
{
        const struct conf *conf = n->host->c->conf;
        json_auto_t *answer = json_pack("{s:b, s:s}", "ok", true, "node", n->node);

        if (n->host->c->options.json) {
                ctl_print_json(answer);
                return;
        }
        printf("\n%s has joined; \"failoverctl status\" shows how the cluster is.\n", n->node);
        for (size_t i = 0; i < conf->n_services; i++) {
                const struct conf_service *s = conf->services[i];

                if (s->database && !setup_kind_find(s->database->kind) &&
                    conf_service_has_member(s, conf->self))
                        printf("The database of %s has an agent of your own, and is left to you.\n",
                               s->name);
        }
        setup_tell_lacked(n->host);
        if (conf->n_fences > 0)
                printf("See that every node has the right fence block for %s, with its secrets.\n",
                       n->node);
}

static enum ctl_exit go_on(struct newcomer *n)
{
        struct ctl *c = n->host->c;

        if (!n->is_finished)
                CTL_TRY(setup_run_procedure(c, &setup_newcomer, n->node, n));
        else if (!setup_is_in_cluster(c))
                return ctl_fail(
                        c, CTL_NO,
                        "%s was set up before, but is not in touch with the cluster; see \"failoverctl status\". If it was removed, it needs a new line from \"failoverctl member invite\"",
                        n->node);
        if (c->options.dry_run)
                return CTL_YES;
        n->is_finished = true;
        CTL_TRY(save(n));
        tell_result(n);
        return CTL_YES;
}

static enum ctl_exit begin(struct newcomer *n, const char *token)
{
        struct ctl *c = n->host->c;
        struct setup_preview preview;

        fields_read(n->host, fields, NULL, n);
        CTL_TRY(fetch(n, token, &preview));
        if (file_exists(c->options.config) && ctl_find_endpoints(c) == CTL_YES && c->conf &&
            !c->is_config_refused)
                return setup_refuse_former(n->host, &preview);
        CTL_TRY(examine(n, &preview));
        if (c->options.dry_run)
                return go_on(n);
        if (!c->options.json) {
                for (const struct config_file *f = n->welcome.configuration; f; f = f->next)
                        printf("\n%s will be:\n\n%s\n", f->path, f->text);
                setup_show_steps(c, &setup_newcomer, n);
        }
        if (!ctl_is_confirmed(c, "Set this machine up?", "nothing was changed"))
                return CTL_REFUSED;
        return go_on(n);
}

/* Files that the operator has changed since stay. */
static enum ctl_exit discard(struct newcomer *n)
{
        struct ctl *c = n->host->c;

        if (n->is_finished)
                return ctl_fail(
                        c, CTL_REFUSED,
                        "this machine has joined, so there is nothing to discard. Once it is removed, a new line from \"failoverctl member invite\" says how to begin anew");
        if (n->is_bound || c->options.dry_run)
                return ctl_fail(
                        c, CTL_REFUSED, "%s",
                        n->is_bound
                                ? "the set-up has come too far to be discarded; repeat it to finish it"
                                : "--discard has no dry run");
        CTL_TRY(setup_forget_cluster(n->host));
        LL_CONCAT(n->welcome.configuration, n->welcome.secrets);
        for (const struct config_file *f = n->welcome.configuration; f; f = f->next) {
                _cleanup_(freep) char *text = NULL;

                if (file_read(f->path, &text) == 0 && streq(text, f->text))
                        (void)file_remove(f->path); /* or the next set-up names it */
        }
        (void)file_remove(host_print(n->host, "%s.procedure", c->options.config)); /* likewise */
        if (file_remove(setup_path(c, NEWCOMER_STATE).s) < 0)
                return ctl_fail(c, CTL_NO, "cannot remove %s", setup_path(c, NEWCOMER_STATE).s);
        puts(c->options.json ? "{\"ok\":true}" : "The set-up of this machine is discarded.");
        return CTL_YES;
}

static enum ctl_exit resume(struct newcomer *n, const char *token)
{
        struct ctl *c = n->host->c;

        CTL_TRY(n->is_released ? ctl_find_endpoints(c)
                               : config_try_files(n->host, n->welcome.configuration));
        if (c->options.discard)
                return discard(n);
        if (!token || streq(token, n->token))
                return go_on(n);
        /* Another line may be for another member of that name, so nothing of the first one is used. */
        if (!n->is_bound && setup_has_certificate(c->conf))
                return ctl_fail(
                        c, CTL_REFUSED,
                        "a set-up with another line has begun here; finish it with \"failoverctl setup\", or take it back with --discard");
        return begin(n, token);
}

bool setup_is_invited(const struct ctl *c, const char *token)
{
        struct tls_invitation invitation;
        char key[TLS_SECRET_SIZE];

        return token ? welcome_token_parse(token, &invitation, key)
                     : file_exists(setup_path(c, NEWCOMER_STATE).s);
}

enum ctl_exit setup_arrive(struct host *h, const char *token)
{
        const struct conf_path path = setup_path(h->c, NEWCOMER_STATE);
        struct newcomer n = { .host = h };

        fields_read(h, fields, host_keep(h, json_load_file(path.s, 0, NULL)), &n);
        /* A machine that has joined once can begin anew when its configuration has been moved away. */
        if (n.node[0] && (!n.is_released || file_exists(h->c->options.config)))
                return resume(&n, token);
        if (!token || h->c->options.discard)
                return ctl_fail(h->c, CTL_REFUSED,
                                "no set-up is under way here; to begin anew, remove %s", path.s);
        return begin(&n, token);
}
