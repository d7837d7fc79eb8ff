/*
 * The inviting node's part of adding a machine to a running cluster. It takes all from its own files and databases, so
 * the cluster need not have been made by the set-up. newcomer.c has the other part.
 */
#include <unistd.h>

#include "conf/edit.h"
#include "daemon/failoverctl/setup/internal.h"
#include "daemon/tls/certificate.h"
#include "system/files.h"

#define WELCOME_TOKENS "invite.tokens" /* those that were printed, by member */

/* clang-format off */
static const struct field service_fields[] = {
        FIELD_IN(struct welcome_service, plan, FIELD_STRUCT, setup_plan_fields),
        FIELD_IN(struct welcome_service, own, FIELD_STRUCT, setup_own_fields),
        FIELD(struct welcome_service, is_plain), { 0 },
};

const struct field welcome_fields[] = {
        FIELD(struct welcome, inviter), FIELD(struct welcome, membership), FIELD(struct welcome, version),
        FIELD_OF(struct welcome, members, FIELD_LIST, setup_member_fields),
        FIELD_OF(struct welcome, configuration, FIELD_LIST, config_file_fields),
        FIELD_OF(struct welcome, secrets, FIELD_LIST, config_file_fields),
        FIELD_OF(struct welcome, services, FIELD_LIST, service_fields), { 0 },
};
/* clang-format on */

static const struct setup_kind *kind_of(const struct conf_service *service)
{
        return service->database ? setup_kind_find(service->database->kind) : NULL;
}

static bool runs_here(const struct conf *conf, const struct conf_service *service)
{
        return conf_service_has_member(service, conf->self);
}

/* --- Before any change */

enum ctl_exit setup_may_welcome(struct host *h, const struct setup_guest *guest)
{
        const struct conf *conf = h->c->conf;
        struct config_file *files;

        if (!conf || h->c->is_config_refused || geteuid() != 0)
                return ctl_fail(h->c, CTL_REFUSED,
                                "run this as root on a node, whose configuration must be valid");
        if (!conf_tls_uses_cluster_ca(conf))
                return ctl_fail(
                        h->c, CTL_REFUSED,
                        "this needs the cluster's own CA; see \"Setting up by hand\" in the manual");
        if (!tls_authority_is_here(conf))
                return ctl_fail(
                        h->c, CTL_REFUSED,
                        "%s does not have the key of the cluster's CA; run this on a database node",
                        conf->node.name);
        for (size_t i = 0; streq(guest->role, "member") && i < conf->n_services; i++) {
                const struct conf_service *s = conf->services[i];

                if (kind_of(s) && !runs_here(conf, s) &&
                    conf_service_has_member(s, conf_member_id(conf, guest->name)))
                        return ctl_fail(h->c, CTL_REFUSED,
                                        "%s will run %s; run this on a node that has that database",
                                        guest->name, s->name);
        }
        return config_read_files(h, &files);
}

/* --- Accounts. Those of MariaDB and MySQL name each member's address, and only the master may get them. */

/* Returns whether the agent of @service cannot make them. */
static bool needs_root(struct host *h, const struct conf_service *service, struct setup *ret)
{
        struct setup s = setup_empty(h);

        s.kind = kind_of(service);
        if (!s.kind || !s.kind->prepare || !runs_here(h->c->conf, service))
                return false;
        s.plan.service = service->name;
        s.own.database = database_new(h, s.kind->name);
        s.own.database->exists = true;
        s.own.database->user = service->database->user;
        s.own.database->socket = config_setting(service->database, "socket");
        *ret = s;
        return s.kind->needs_preparation(&s);
}

static bool is_master_here(const struct ctl *c, const char *service)
{
        return is_at(ctl_service_in(c->status.body, service), "holder", c->conf->node.name);
}

enum ctl_exit setup_may_admit(struct host *h)
{
        const json_t *status = ctl_fetch_status_here(h->c);
        const struct conf *conf = h->c->conf;
        struct setup s;

        for (size_t i = 0; i < conf->n_services; i++) {
                const char *name = conf->services[i]->name;
                const char *master = text_at(ctl_service_in(status, name), "holder");

                if (!needs_root(h, conf->services[i], &s))
                        continue;
                if (!is_master_here(h->c, name))
                        CTL_TRY(setup_object(
                                &s,
                                "only root on the master of %s can create the new member's account; run this %s%s, or \"failoverctl grants\" there afterwards",
                                name, master[0] ? "on " : "once there is one", master));
                else if (!mysql_ask(h, s.own.database, NULL, "DO 1;"))
                        CTL_TRY(setup_object(
                                &s,
                                "cannot create the new member's account: %s. Put the database's root password below [client] in /root/.my.cnf for now",
                                h->error));
        }
        return CTL_YES;
}

enum ctl_exit setup_admit(struct host *h)
{
        const struct conf *conf = h->c->conf;
        struct setup s;

        (void)ctl_fetch_status_here(h->c); /* or no master is here */
        for (size_t i = 0; i < conf->n_services; i++) {
                const char *name = conf->services[i]->name;
                enum ctl_exit exit_status;

                if (!needs_root(h, conf->services[i], &s))
                        continue;
                exit_status =
                        is_master_here(h->c, name)
                                ? s.kind->prepare(&s)
                                : ctl_fail(
                                          h->c, CTL_NO,
                                          "the master of %s is elsewhere, and must get the new member's account by \"failoverctl grants\"",
                                          name);
                if (!h->c->options.force)
                        CTL_TRY(exit_status);
        }
        return CTL_YES;
}

/* --- What the new machine is told */

static enum ctl_exit put_configuration(struct host *h, const char *guest, struct welcome *w)
{
        const char *config = h->c->options.config;

        w->version = conf_version_read(config);
        CTL_TRY(config_read_files(h, &w->configuration));
        for (struct config_file *f = w->configuration; f; f = f->next) {
                _cleanup_(freep) char *text = conf_copy_for(f->text, guest);

                f->text = host_text(h, text);
                f->path = f == w->configuration
                                  ? CTL_CONFIG_DEFAULT
                                  : host_print(h, "/etc/failoverd/conf.d/%s", basename(f->path));
        }
        return CTL_YES;
}

/* The database's user may have made it a link, so it is read with its rights. */
static enum ctl_exit put_secret(struct host *h, struct config_file file, const char *reader,
                                struct welcome *w)
{
        const char *text = file.path[0] ? HOST_RUN(h, reader, "cat", file.path) : "";

        if (!file.path[0])
                return CTL_YES;
        CTL_TRY(host_check(h, text));
        file.text = host_text(h, host_print(h, "%s\n", text));
        if (!file.text[0])
                return ctl_fail(h->c, CTL_NO, "%s is not in UTF-8", file.path);
        LL_APPEND(w->secrets, HOST_COPY(h, struct config_file, &file));
        return CTL_YES;
}

/* The new machine gets a certificate from the cluster's CA if the standbys trust that. */
static enum ctl_exit put_trust(struct host *h, const struct conf_service *service,
                               struct welcome_service *ws, struct welcome *w)
{
        const struct conf_path ours = setup_tls_path(kind_of(service), service->name,
                                                     SETUP_AUTHORITIES);
        const char *named = config_setting(service->database, "sslrootcert");
        const char *mode = config_setting(service->database, "sslmode");
        _cleanup_(freep) char *authorities = NULL;

        ws->plan.sslmode = SETUP_SSLMODE_AUTO;
        if (!ws->is_plain && (!named[0] || streq(named, ours.s)) &&
            file_read(ours.s, &authorities) == 0) {
                ws->plan.sslmode = named[0] ? host_text(h, mode) : "require";
                ws->plan.authorities = host_text(h, authorities);
                return CTL_YES;
        }
        return put_secret(h,
                          (struct config_file){ NULL, named[0] == '/' ? named : "", "", "", 0644 },
                          service->database->user, w);
}

static struct database *find_database(struct host *h, const struct conf_service *service,
                                      struct database *found)
{
        _cleanup_(freep) char *real = realpath(service->database->data_dir, NULL);
        struct database *db = DATABASE_FIND(found, data_dir, service->database->data_dir);

        if (!db && real)
                db = DATABASE_FIND(found, real_dir, real);
        if (!db || (!conf_service_postgres(service) &&
                    !streq(db->config_file, config_setting(service->database, "config_file"))))
                return NULL;
        db = HOST_COPY(h, struct database, db);
        db->data_dir = host_text(h, service->database->data_dir);
        db->port = service->database->port;
        db->has_data = true;
        return db;
}

static enum ctl_exit put_service(struct host *h, const struct conf_service *service,
                                 struct database *found, struct welcome *w)
{
        struct welcome_service *ws = host_alloc(h, sizeof(*ws));
        const char *user = service->database->user;

        fields_read(h, service_fields, NULL, ws);
        ws->plan.cluster = h->c->conf->cluster.name;
        ws->plan.service = service->name;
        ws->plan.first = w->inviter;
        ws->plan.members = w->members;
        ws->plan.database = find_database(h, service, found);
        ws->is_plain = !ws->plan.database;
        LL_APPEND(w->services, ws);
        CTL_TRY(put_trust(h, service, ws, w));
        return put_secret(h,
                          (struct config_file){ NULL, config_setting(service->database, "passfile"),
                                                "", user, 0600 },
                          user, w);
}

/* The new machine tests its way to these, so one that is down is no obstacle. */
static void put_members(struct host *h, const char *guest, struct welcome *w)
{
        const json_t *status = ctl_fetch_status_here(h->c);
        struct config_member *m, *next;

        w->members = setup_members_of(h, status);
        LL_FOREACH_SAFE(w->members, m, next)
                if (!streq(m->name, guest) &&
                    !bool_at(find_by(value_at(status, "members"), "name", m->name), "up"))
                        LL_DELETE(w->members, m);
}

static enum ctl_exit compose(struct host *h, const struct setup_guest *guest, struct welcome *w)
{
        const struct conf *conf = h->c->conf;
        struct database *found = setup_find_databases(h);

        fields_read(h, welcome_fields, NULL, w);
        w->inviter = conf->node.name;
        w->membership = guest->membership;
        put_members(h, guest->name, w);
        CTL_TRY(put_configuration(h, guest->name, w));
        for (size_t i = 0; i < conf->n_services; i++)
                if (kind_of(conf->services[i]) &&
                    conf_service_has_member(conf->services[i], conf_member_id(conf, guest->name)))
                        CTL_TRY(put_service(h, conf->services[i], found, w));
        return CTL_YES;
}

/* --- The line */

static int publish(const struct conf *conf, void *userdata, char problem[static TLS_PROBLEM_SIZE])
{
        const struct host_file *file = userdata;
        int r = file_write(file->path, file->text, file->mode);

        (void)conf;
        return r < 0 ? problem_set(problem, r, "cannot write %s: %s", file->path, strerror(-r)) : 0;
}

static enum ctl_exit take_token(struct host *h, const char *name, char key[static TLS_SECRET_SIZE],
                                const char **ret)
{
        const struct conf_path path = setup_path(h->c, WELCOME_TOKENS);
        json_auto_t *printed = json_load_file(path.s, 0, NULL);
        const char *earlier = json_string_value(json_object_get(printed, name));
        char token[SETUP_TOKEN_SIZE], problem[TLS_PROBLEM_SIZE];
        struct tls_invitation i;

        if (earlier && welcome_token_parse(earlier, &i, key) &&
            tls_invitation_is_open(h->c->conf, &i)) {
                *ret = host_text(h, earlier);
                return CTL_YES;
        }
        if (tls_secret_make(key, problem) < 0)
                return ctl_fail(h->c, CTL_NO, "%s", problem);
        CTL_TRY(setup_invite(h->c, name, token));
        *ret = host_print(h, "%s/%s", token, key);
        if (!printed)
                printed = json_object();
        (void)json_object_set_new(printed, name, json_string(*ret)); /* it is ASCII */
        return host_write_json(h->c, path.s, json_incref(printed));
}

static void print_line(struct host *h, const char *name, const char *token)
{
        const char *line = host_print(h, "failoverctl setup%s --join %s",
                                      h->c->options.yes ? " --yes" : "", token);
        json_auto_t *answer = json_pack("{s:b, s:{s:s}}", "ok", true, "lines", name, line);

        if (h->c->options.json)
                ctl_print_json(answer);
        else
                printf("\nInstall the packages on the new machine, and run this line there as root. It works once, within %d hours.\n"
                       "\non %s:\n    %s\n",
                       TLS_INVITATION_HOURS, name, line);
}

enum ctl_exit setup_welcome(struct host *h, const struct setup_guest *guest)
{
        struct host_file file = { .mode = 0600 };
        char key[TLS_SECRET_SIZE];
        const char *token = NULL;
        struct welcome w;

        CTL_TRY(compose(h, guest, &w));
        CTL_TRY(take_token(h, guest->name, key, &token));
        file.path = host_print(h, "%s/" TLS_PLAN_FILE "-%s",
                               conf_tls_path(h->c->conf, CONF_TLS_DIR).s, guest->name);
        file.text = setup_seal(h, host_keep(h, fields_write(welcome_fields, &w)), key);
        if (strlen(file.text) > TLS_PLAN_MAX)
                return ctl_fail(h->c, CTL_NO,
                                "the configuration has more than the %d bytes that can be sent",
                                TLS_PLAN_MAX / 2);
        CTL_TRY(setup_as_engine(h->c, publish, &file));
        print_line(h, guest->name, token);
        return CTL_YES;
}
