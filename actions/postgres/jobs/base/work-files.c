/* Looking at a data directory, and writing what is ours in it. */
#include <errno.h>
#include <libpq-fe.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actions/agent/jobs/environment.h"
#include "actions/agent/jobs/place.h"
#include "actions/agent/passwords.h"
#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "election/base/cleanup.h"
#include "election/base/endpoint.h"
#include "election/base/memory.h"
#include "system/files.h"

/* To work_connect(), connect_timeout is for each silence. To libpq it is for a whole login, of up to seven round trips. */
enum { SILENCE_SECONDS = 3, LOGIN_SECONDS = 15 };

#define INCLUDES_NOTE "# Added by failoverd, and must stay last: later lines win."
/* With the default of 5 s one promotion in twenty waits that long. */
#define RETRY_LINE "wal_retrieve_retry_interval = '100ms'\n"
#define STANDBY_LINES "recovery_target_timeline = 'latest'\nhot_standby = 'on'\n"
#define NO_PRIMARY_LINES "primary_conninfo = ''\nprimary_slot_name = ''\n"
#define NO_TARGET_LINES                                                               \
        "recovery_target = ''\nrecovery_target_lsn = ''\nrecovery_target_name = ''\n" \
        "recovery_target_time = ''\nrecovery_target_xid = ''\n"
#define NO_ARCHIVE_LINE "restore_command = ''\n"
#define CONF_STANDBY "standby.conf" /* in the state directory */

enum {
        PATH_IN_DIR_SIZE = PATH_SIZE + 64,
};

static void path_in(const char *dir, const char *name, char ret[static PATH_IN_DIR_SIZE])
{
        snprintf(ret, PATH_IN_DIR_SIZE, "%s/%s", dir, name);
}

/* A backup by the group of the data directory must be able to read our files too. */
static unsigned file_mode(const char *path)
{
        _cleanup_(freep) char *dir = must_copy(path, (size_t)(strrchr(path, '/') - path));
        struct stat st;

        return 0600 | (stat(dir, &st) == 0 ? st.st_mode & S_IRGRP : 0);
}

/* --- Looking */

int work_look(struct work *w, const char *dir)
{
        const char *const args[] = { "-D", dir, NULL };
        _cleanup_(freep)
        char *version = NULL;
        _cleanup_(freep)
        char *output = NULL;
        char path[PATH_IN_DIR_SIZE];
        int r;

        path_in(dir, "PG_VERSION", path);
        r = file_read(path, &version);
        if (r == -ENOENT && place_is_unfinished(w))
                return work_fail(w, "the replacement of %s with a clone is unfinished", dir);
        if (r == -ENOENT) {
                w->found->absent = true;
                return 0;
        }
        if (r < 0)
                return work_fail_errno(w, r, "cannot read %s", path);
        w->found->version = (unsigned)strtoul(version, NULL, 10);
        path_in(dir, "global/pg_control", path);
        if (!file_exists(path) && file_exists(work_state_file(w, WORK_UPGRADE_MARK)))
                return 0; /* pg_upgrade has renamed it */
        r = work_run(w, "pg_controldata", args, NULL, &output);
        if (r < 0)
                return r;
        r = controldata_parse(output, &w->found->control);
        if (r < 0)
                return work_fail(w, "unexpected output of pg_controldata");
        w->found->has_control = true;
        return 0;
}

int work_inspect(struct work *w)
{
        return work_look(w, w->settings->data_dir);
}

int work_mark_standby(struct work *w, const char *dir)
{
        char path[PATH_IN_DIR_SIZE];
        int r;

        path_in(dir, "standby.signal", path);
        r = file_write(path, "", file_mode(path));
        if (r < 0)
                return work_fail_errno(w, r, "cannot write %s", path);
        return 0;
}

int work_after_close(struct work *w)
{
        int r;

        r = work_look(w, w->settings->data_dir);
        if (r < 0 || w->found->absent)
                return r;
        if (file_exists(work_state_file(w, WORK_DISOWNED_MARK)) && !file_exists(work_file(w, WORK_REPLICATION_CONF)))
                return 0;
        return work_mark_standby(w, w->settings->data_dir);
}

/* Before its adoption, a database that we have closed with the machine must come back as it was. */
int work_after_shutdown(struct work *w)
{
        if (w->order.epoch == 0 && !work_has_file(w, WORK_REPLICATION_CONF))
                return work_inspect(w);
        return work_after_close(w);
}

/* --- Configuration */

/* libpq's default. It would go by $HOME, which a server may have from root, and give up if it cannot look there. */
static const char *usual_client_certificate(void)
{
        const struct passwd *user = getpwuid(geteuid());

        return work_text("%s/.postgresql/postgresql.crt", user ? user->pw_dir : "");
}

static void put_tls(struct buffer *b, const struct settings *s, const struct member *m)
{
        const struct tls_settings *tls = &s->own->tls;
        char authority[PATH_SIZE];
        enum terms_tls offered = terms_find_tls(s, m, authority);
        bool is_automatic = offered >= TERMS_ENCRYPTED;
        const char *const options[][2] = {
                { "sslmode", offered == TERMS_VERIFIED ? "verify-full" : is_automatic ? "require" : tls->mode },
                { "sslrootcert", is_automatic ? authority : tls->rootcert },
                { "channel_binding", offered == TERMS_BOUND ? "require" : offered != TERMS_UNKNOWN ? "prefer" : "" },
                { "sslcert", is_automatic && tls->cert[0] == '\0' ? usual_client_certificate() : tls->cert },
                { "sslkey", tls->key },
        };

        for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++)
                if (options[i][1][0] != '\0')
                        text_conninfo_put(b, options[i][0], options[i][1]);
}

/*
 * Whatever streams under a member's name acknowledges commits, so only the WAL receiver has that. The name of a member
 * has no blank.
 */
static char *make_conninfo(const struct work *w, const struct member *primary, const char *dbname,
                           unsigned connect_seconds, bool is_receiver)
{
        const struct settings *s = w->settings;
        struct buffer b = { 0 };
        char port[8], timeout[16], name[NAME_SIZE + 16], passfile[PATH_SIZE];

        snprintf(port, sizeof(port), "%u", primary->port);
        if (!primary->is_upstream) {
                const char *host = passfile_host(s, primary);

                text_conninfo_put(&b, "host", host);
                if (strcmp(host, primary->address) != 0) /* libpq must not look the name up */
                        text_conninfo_put(&b, "hostaddr", primary->address);
                text_conninfo_put(&b, "port", port);
        }
        text_conninfo_put(&b, "user", s->replication_user);
        if (dbname)
                text_conninfo_put(&b, "dbname", dbname);
        (void)passwords_find(w, primary, passfile); /* the login itself says what is wrong */
        if (passfile[0] != '\0')
                text_conninfo_put(&b, "passfile", passfile);
        put_tls(&b, s, primary);
        /* The upstream may have a synchronous standby with this node's name. */
        snprintf(name, sizeof(name), "%s%s", primary->is_upstream ? "standby cluster " : "", s->node);
        text_conninfo_put(&b, "application_name", name);
        snprintf(timeout, sizeof(timeout), "%u", connect_seconds);
        text_conninfo_put(&b, "connect_timeout", timeout);
        /* A primary that vanished is given up after a few seconds, not after hours. */
        text_conninfo_put(&b, "keepalives_idle", "5");
        text_conninfo_put(&b, "keepalives_interval", "2");
        text_conninfo_put(&b, "keepalives_count", "3");
        text_conninfo_put(&b, "tcp_user_timeout", "10000");
        if (primary->is_upstream) {
                buffer_put_text(&b, " "); /* of two equal keywords, libpq takes the later one */
                buffer_put_text(&b, s->own->upstream);
        }
        if (!is_receiver) {
                snprintf(name, sizeof(name), "failoverd on %s", s->node);
                text_conninfo_put(&b, "application_name", name);
        }
        buffer_put_u8(&b, '\0');
        return (char *)b.bytes;
}

char *work_conninfo(const struct work *w, const struct member *primary, const char *dbname)
{
        return make_conninfo(w, primary, dbname, SILENCE_SECONDS, false);
}

char *work_conninfo_for_program(const struct work *w, const char *dbname)
{
        return make_conninfo(w, &w->order.primary, dbname, LOGIN_SECONDS, false);
}

bool work_slot_on(const struct work *w, const struct member *primary, char ret[static SLOT_NAME_SIZE])
{
        if (primary->is_upstream)
                snprintf(ret, SLOT_NAME_SIZE, "%s", w->settings->own->upstream_slot);
        else
                text_slot_name(w->settings->node, ret);
        return ret[0] != '\0';
}

/* ARRAY['failoverd_db2',…] of the other members; slot names need no quoting. */
void work_put_slot_names(struct buffer *b, const struct settings *settings)
{
        char slot[SLOT_NAME_SIZE];
        const char *separator = "ARRAY[";

        buffer_put_text(b, "(");
        for (size_t i = 0; i < settings->n_members; i++) {
                if (strcmp(settings->members[i].name, settings->node) == 0)
                        continue;
                text_slot_name(settings->members[i].name, slot);
                buffer_put_text(b, separator);
                buffer_put_text(b, "'");
                buffer_put_text(b, slot);
                buffer_put_text(b, "'");
                separator = ",";
        }
        buffer_put_text(b, *separator == ',' ? "]" : "ARRAY[]");
        buffer_put_text(b, "::text[])");
}

/* Whether the administrator's @list has @ours, and no directory that would keep the server from starting. */
static bool has_socket_dir(const char *list, const char *ours)
{
        _cleanup_(freep) char *copy = must_copy(list, strlen(list));
        _cleanup_(freep) char *wanted = realpath(ours, NULL);
        bool has = false;
        char *rest;

        for (char *dir = strtok_r(copy, ", ", &rest); dir; dir = strtok_r(NULL, ", ", &rest)) {
                _cleanup_(freep) char *real = realpath(dir, NULL);

                if (dir[0] != '/' || !real || !wanted || access(real, W_OK) < 0)
                        return false;
                has |= strcmp(real, wanted) == 0;
        }
        return has;
}

static void put_place(struct buffer *b, const struct work *w, const char *dir)
{
        const struct settings *s = w->settings;
        _cleanup_(freep) char *theirs = work_read_conf(w, dir);
        _cleanup_(freep) char *sockets = text_setting_value(theirs, "unix_socket_directories");
        const char *listen = work_listen_find(w, dir, theirs);
        char port[8];

        snprintf(port, sizeof(port), "%u", s->port);
        text_setting_put(b, "port", port);
        text_setting_put(b, "unix_socket_directories",
                         sockets && has_socket_dir(sockets, s->own->socket_dir) ? sockets : s->own->socket_dir);
        if (listen)
                text_setting_put(b, "listen_addresses", listen);
}

static void path_of_conf(const struct work *w, const char *dir, char ret[static PATH_IN_DIR_SIZE])
{
        const struct settings *s = w->settings;

        if (s->own->config_file[0] == '\0' || strncmp(s->own->config_file, s->data_dir, strlen(s->data_dir)) == 0)
                path_in(dir, "postgresql.conf", ret);
        else
                snprintf(ret, PATH_IN_DIR_SIZE, "%s", s->own->config_file);
}

char *work_read_conf(const struct work *w, const char *dir)
{
        char path[PATH_IN_DIR_SIZE];

        path_of_conf(w, dir, path);
        return includes_read(path);
}

/* The database that the administrator has in a primary_conninfo of his own, or NULL. */
static char *dbname_in(const char *path)
{
        _cleanup_(freep)
        char *text = NULL;
        _cleanup_(freep)
        char *conninfo = NULL;
        PQconninfoOption *options;
        char *ret = NULL;

        if (file_read(path, &text) < 0)
                return NULL;
        conninfo = text_setting_value(text, "primary_conninfo");
        options = conninfo ? PQconninfoParse(conninfo, NULL) : NULL;
        for (const PQconninfoOption *o = options; o && o->keyword; o++)
                if (strcmp(o->keyword, "dbname") == 0 && o->val && o->val[0] != '\0')
                        ret = must_copy(o->val, strlen(o->val));
        PQconninfoFree(options);
        return ret;
}

/*
 * The database that a standby connects to for what it keeps in step beside the WAL: logical slots that survive a
 * failover. What the administrator has chosen is noted, because his setting goes when ours is written.
 */
static char *find_dbname(struct work *w, const char *dir)
{
        char auto_conf[PATH_IN_DIR_SIZE], conf[PATH_IN_DIR_SIZE], note[PATH_SIZE];
        char *dbname;

        if (!w->settings->own->facts->conninfo_dbname)
                return NULL;
        path_in(dir, "postgresql.auto.conf", auto_conf);
        path_of_conf(w, dir, conf);
        work_state_path(w, "dbname", note);
        dbname = dbname_in(auto_conf);
        if (!dbname)
                dbname = dbname_in(conf);
        if (dbname)
                (void)file_write(note, dbname, 0600); /* at worst it is the usual one later */
        else if (file_read(note, &dbname) < 0)
                dbname = must_copy(w->settings->own->dbname, strlen(w->settings->own->dbname));
        return dbname;
}

/* For some options libpq lists no default, and refuses an empty value. */
static const char *default_of(const PQconninfoOption *o, const char *conninfo)
{
        if (strcmp(o->keyword, "sslmode") == 0 && strstr(conninfo, "sslrootcert=system"))
                return "verify-full";
        if (strcmp(o->keyword, "sslcertmode") == 0)
                return "allow";
        if (strcmp(o->keyword, "require_auth") == 0)
                return "!sspi"; /* any method but the one that only Windows has */
        if (strcmp(o->keyword, "min_protocol_version") == 0 || strcmp(o->keyword, "max_protocol_version") == 0)
                return "3.0";
        return o->compiled ? o->compiled : "";
}

/*
 * The server may have libpq's variables for its archive_command, but its WAL receiver must log in as our probes do.
 * PGSERVICE can set any option, and cannot be turned off itself.
 */
static void put_defaults(const struct work *w, struct buffer *b, const char *conninfo)
{
        PQconninfoOption *options = PQconninfoParse(conninfo, NULL);
        _cleanup_(environment_done) struct environment e = { 0 };
        bool has_service;

        environment_init(&e, w);
        has_service = environment_find(&e, "PGSERVICE") < e.n;
        if (environment_find(&e, "PGREQUIRESSL") < e.n)
                environment_set(&e, "PGSSLMODE", "require");
        for (const PQconninfoOption *o = options; o && o->keyword; o++)
                if (!o->val && o->envvar && !strstr(o->envvar, "PGSERVICE") &&
                    (has_service || environment_find(&e, o->envvar) < e.n))
                        text_conninfo_put(b, o->keyword, default_of(o, conninfo));
        PQconninfoFree(options);
}

/*
 * A WAL sender that is stuck on a vanished standby keeps its slot, and a checkpoint may wait for that. The timeout is
 * set for this connection alone, because clients must outlast a suspension.
 */
static void put_primary_conninfo(struct work *w, struct buffer *b, const struct member *primary, const char *dbname)
{
        _cleanup_(freep) char *plain = make_conninfo(w, primary, dbname, SILENCE_SECONDS, true);
        struct buffer whole = { 0 };

        /* Also for a server whose variables we do not know. */
        buffer_put_text(&whole, "password='' hostaddr='' ");
        buffer_put_text(&whole, plain);
        put_defaults(w, &whole, plain);
        text_conninfo_put(&whole, "options", "-c tcp_user_timeout=10s");
        buffer_put_u8(&whole, '\0');
        text_setting_put(b, "primary_conninfo", (const char *)whole.bytes);
        free(whole.bytes);
}

static void put_upstream(struct work *w, struct buffer *b, const char *dir, const struct member *primary)
{
        _cleanup_(freep)
        char *dbname = find_dbname(w, dir);
        char slot[SLOT_NAME_SIZE] = "", path[PATH_SIZE];
        bool leads = primary && primary->is_upstream;

        buffer_put_text(b, STANDBY_LINES);
        if (leads) {
                text_setting_put(b, "wal_retrieve_retry_interval", "1s"); /* it may poll an archive for years */
                text_setting_put(b, WORK_LEADER_SETTING, "on");
        } else {
                text_setting_put(b, "include_if_exists", work_state_file(w, WORK_RETRY_CONF));
        }
        if (primary && (!leads || w->settings->own->upstream[0] != '\0')) {
                put_primary_conninfo(w, b, primary, dbname);
                (void)work_slot_on(w, primary, slot); /* or it streams without one */
                text_setting_put(b, "primary_slot_name", slot);
        } else {
                buffer_put_text(b, NO_PRIMARY_LINES);
        }
        work_state_path(w, CONF_STANDBY, path);
        text_setting_put(b, "include_if_exists", path);
        work_state_path(w, WORK_LOGICAL_CONF, path);
        if (file_exists(path))
                text_setting_put(b, "include_if_exists", path);
        work_state_path(w, WORK_SYNC_CONF, path);
        if (file_exists(path))
                text_setting_put(b, "include_if_exists", path);
}

int work_write_if_new(struct work *w, const char *path, const char *text)
{
        _cleanup_(freep)
        char *old = NULL;
        int r;

        if (file_read(path, &old) == 0 && strcmp(old, text) == 0)
                return 0;
        r = file_write(path, text, file_mode(path));
        if (r < 0)
                return work_fail_errno(w, r, "cannot write %s", path);
        return 0;
}

static const char *tls_include(const struct work *w)
{
        _cleanup_(buffer_done) struct buffer b = { 0 };

        text_setting_put(&b, "include_if_exists", work_state_file(w, WORK_TLS_CONF));
        return work_text("%.*s", (int)b.n, (const char *)b.bytes);
}

int work_write_tls_conf(struct work *w, const char *text)
{
        const char *path = work_state_file(w, CONF_STANDBY);
        _cleanup_(freep) char *includer = NULL;

        TRY(work_write(w, work_state_file(w, WORK_TLS_CONF), text));
        TRY(work_read_or_empty(w, path, &includer));
        return strstr(includer, WORK_TLS_CONF) ? 0 : work_write_if_new(w, path, work_text("%s%s", includer, tls_include(w)));
}

static int write_standby_conf(struct work *w, enum archive_use archive)
{
        char path[PATH_SIZE], text[512 + 2 * PATH_SIZE];

        snprintf(text, sizeof(text),
                 WORK_FILE_HEAD ". Not in the data directory, because what is restored from a backup on\n"
                 "# another machine may need these settings.\n"
                 NO_TARGET_LINES "%s%s", archive == ARCHIVE_OFF ? NO_ARCHIVE_LINE : "",
                 file_exists(work_state_file(w, WORK_TLS_CONF)) ? tls_include(w) : "");
        work_state_path(w, CONF_STANDBY, path);
        return archive == ARCHIVE_AS_IT_WAS && file_exists(path) ? 0 : work_write_if_new(w, path, text);
}

/* Logs what @text sets @name to, between the words @verb and @where. Two settings may hold a password. */
static void tell_discarded(const char *text, const char *name, const char *verb, const char *where)
{
        _cleanup_(freep)
        char *value = text_setting_value(text, name);

        if (!value || value[0] == '\0' || (strcmp(name, "recovery_target_timeline") == 0 && strcmp(value, "latest") == 0))
                return;
        if (strcmp(name, "primary_conninfo") == 0 || strcmp(name, "restore_command") == 0)
                work_log("info", "%s %s %s", verb, name, where);
        else
                work_log("info", "%s %s = '%s' %s", verb, name, value, where);
}

static void tell_overridden(const struct work *w, const char *dir)
{
        static const char *const names[] = { "primary_conninfo", "primary_slot_name", "recovery_target",
                                             "recovery_target_lsn", "recovery_target_name", "recovery_target_time",
                                             "recovery_target_timeline", "recovery_target_xid", NULL };
        _cleanup_(freep)
        char *text = work_read_conf(w, dir);

        for (const char *const *name = names; *name; name++)
                tell_discarded(text, *name, "overriding", "in postgresql.conf or a file that it includes");
}

int work_clean_auto_conf(struct work *w, const char *dir, const char *const *names)
{
        _cleanup_(freep)
        char *text = NULL;
        _cleanup_(freep)
        char *clean = NULL;
        char path[PATH_IN_DIR_SIZE];
        int r;

        path_in(dir, "postgresql.auto.conf", path);
        r = file_read(path, &text);
        if (r == -ENOENT)
                return 0;
        if (r == 0) {
                for (const char *const *name = names; *name; name++)
                        tell_discarded(text, *name, "removing", "from postgresql.auto.conf");
                clean = text_without_settings(text, names);
                if (strcmp(clean, text) != 0)
                        r = file_write(path, clean, 0600);
        }
        if (r < 0)
                return work_fail_errno(w, r, "cannot clean %s", path);
        return 0;
}

/* pg_basebackup -R, pg_rewind -R and people leave these. */
static int clean_auto_conf(struct work *w, const char *dir)
{
        static const char *const names[] = { "primary_conninfo",
                                             "primary_slot_name",
                                             "wal_retrieve_retry_interval",
                                             "recovery_target",
                                             "recovery_target_name",
                                             "recovery_target_time",
                                             "recovery_target_xid",
                                             "recovery_target_lsn",
                                             "recovery_target_inclusive",
                                             "recovery_target_timeline",
                                             "recovery_target_action",
                                             "port",
                                             "unix_socket_directories",
                                             NULL };

        return work_clean_auto_conf(w, dir, names);
}

static int write_upstream(struct work *w, const struct member *primary)
{
        char path[PATH_SIZE], text[NAME_SIZE + ADDRESS_SIZE + 16];
        int r;

        work_state_path(w, "upstream", path);
        snprintf(text, sizeof(text), "%s %s %u\n", primary->name, primary->address, primary->port);
        r = file_write(path, text, 0600);
        if (r < 0)
                return work_fail_errno(w, r, "cannot write %s", path);
        return 0;
}

int work_read_upstream(struct work *w, struct member *ret)
{
        _cleanup_(freep)
        char *text = NULL;
        char path[PATH_SIZE];
        struct member m = { 0 };
        unsigned port;

        work_state_path(w, "upstream", path);
        if (file_read(path, &text) < 0)
                return -ENOENT;
        if (sscanf(text, "%63s %63s %5u", m.name, m.address, &port) != 3)
                return -ENOENT;
        m.port = (uint16_t)port;
        *ret = m;
        return 0;
}

/* Appends the raised limits that @conf, our file as it was, has. */
static void keep_limits(const char *conf, struct buffer *b)
{
        const char *names[CONTROL_LIMITS + 1];
        _cleanup_(freep) char *lines = NULL;

        controldata_limit_names(names);
        lines = text_settings(conf, names);
        buffer_put_text(b, lines);
}

/* The interval also paces restore_command, so a node that has both in its files keeps its own. */
static const char *retry_lines(const struct work *w, const char *dir)
{
        _cleanup_(freep) char *own = work_read_conf(w, dir);
        _cleanup_(freep) char *altered = includes_read(work_text("%s/postgresql.auto.conf", dir));
        _cleanup_(freep) char *interval = text_setting_value(own, "wal_retrieve_retry_interval");
        _cleanup_(freep) char *command = text_setting_value(work_text("%s\n%s", own, altered), "restore_command");
        _cleanup_(freep) char *timeout = text_setting_value(own, "wal_receiver_timeout");

        return work_text("%s%s", interval && command && command[0] != '\0' ? "" : RETRY_LINE,
                         timeout ? "" : WORK_TIMEOUT_LINE);
}

int work_write_replication_conf(struct work *w, const char *dir, const struct member *primary, enum archive_use archive)
{
        _cleanup_(buffer_done)
        struct buffer b = { 0 };
        _cleanup_(freep)
        char *before = NULL;
        char path[PATH_IN_DIR_SIZE];
        int r;

        if (strcmp(dir, w->settings->data_dir) == 0 && restore_refuse_targeted(w) < 0)
                return -EIO;
        TRY(work_listen_keep(w, dir));
        buffer_put_text(&b, WORK_FILE_HEAD " for this node; changes here are lost.\n");
        put_place(&b, w, dir);
        put_upstream(w, &b, dir, primary);
        path_in(dir, WORK_REPLICATION_CONF, path);
        if (file_read(path, &before) == 0)
                keep_limits(before, &b);
        buffer_put_u8(&b, '\0');
        tell_overridden(w, dir);
        r = write_standby_conf(w, archive);
        if (r == 0 && work_write_if_new(w, work_state_file(w, WORK_RETRY_CONF),
                                        work_text(WORK_FILE_HEAD ".\n%s", primary ? retry_lines(w, dir) : RETRY_LINE)) < 0)
                w->error[0] = '\0'; /* a promotion may only be slower */
        if (r == 0)
                r = work_write_if_new(w, path, (const char *)b.bytes);
        if (r == 0)
                r = clean_auto_conf(w, dir);
        if (r == 0 && primary && !primary->is_upstream)
                r = write_upstream(w, primary);
        return r;
}

int work_write_restore_conf(struct work *w)
{
        _cleanup_(buffer_done)
        struct buffer b = { 0 };
        char path[PATH_SIZE];

        buffer_put_text(&b, WORK_FILE_HEAD " for this node; changes here are lost.\n" WORK_RESTORE_NOTE);
        put_place(&b, w, w->settings->data_dir);
        buffer_put_u8(&b, '\0');
        work_path(w, WORK_REPLICATION_CONF, path);
        return work_write_if_new(w, path, (const char *)b.bytes);
}

static int write_sync_conf(struct work *w, const char *text)
{
        _cleanup_(buffer_done)
        struct buffer b = { 0 };
        _cleanup_(freep)
        char *ours = NULL;
        char path[PATH_SIZE], includer[PATH_SIZE];
        int r;

        work_state_path(w, WORK_SYNC_CONF, path);
        r = work_write_if_new(w, path, text);
        if (r < 0)
                return r;
        work_path(w, WORK_REPLICATION_CONF, includer);
        r = file_read(includer, &ours);
        if (r < 0)
                return work_fail_errno(w, r, "cannot read %s", includer);
        if (strstr(ours, "/" WORK_SYNC_CONF))
                return 0;
        buffer_put_text(&b, ours);
        text_setting_put(&b, "include_if_exists", path);
        buffer_put_u8(&b, '\0');
        return work_write_if_new(w, includer, (const char *)b.bytes);
}

int work_write_sync_setting(struct work *w, const char *value)
{
        static const char *const names[] = { WORK_SYNC_SETTING, NULL };
        _cleanup_(buffer_done) struct buffer b = { 0 };

        buffer_put_text(&b, WORK_FILE_HEAD
                        ", by the option `replication` of the service; changes here are lost.\n");
        text_setting_put(&b, WORK_SYNC_SETTING, value);
        buffer_put_u8(&b, '\0');
        TRY(write_sync_conf(w, (const char *)b.bytes));
        return work_clean_auto_conf(w, w->settings->data_dir, names);
}

int work_restore_includes(struct work *w, const char *dir)
{
        const struct settings *s = w->settings;
        bool inside = s->own->config_file[0] == '\0' ||
                      strncmp(s->own->config_file, s->data_dir, strlen(s->data_dir)) == 0;
        _cleanup_(buffer_done)
        struct buffer b = { 0 };
        _cleanup_(freep)
        char *text = NULL;
        char path[PATH_IN_DIR_SIZE], line[PATH_IN_DIR_SIZE + 64];
        int r;

        path_of_conf(w, dir, path);
        r = file_read(path, &text);
        if (r < 0)
                return work_fail_errno(w, r, "cannot read %s", path);
        if (strstr(text, WORK_REPLICATION_CONF))
                return 0;
        buffer_put_text(&b, text);
        buffer_put_text(&b, "\n" INCLUDES_NOTE "\n");
        for (unsigned i = 0; i < 2; i++) {
                snprintf(line, sizeof(line), "include_if_exists = '%s%s%s'\n",
                         inside ? "" : s->data_dir, inside ? "" : "/",
                         i == 0 ? WORK_SHARED_CONF : WORK_REPLICATION_CONF);
                buffer_put_text(&b, line);
        }
        buffer_put_u8(&b, '\0');
        r = file_write(path, (const char *)b.bytes, 0600);
        if (r < 0)
                return work_fail_errno(w, r, "cannot write %s", path);
        return 1;
}

int work_include_conf(struct work *w, const char *dir)
{
        int r = work_restore_includes(w, dir);

        return r < 0 ? r : 0;
}

int work_replace_includes(struct work *w, const char *lines)
{
        static const char *const ours[] = { INCLUDES_NOTE, WORK_SHARED_CONF "'", WORK_REPLICATION_CONF "'", NULL };
        _cleanup_(freep) char *text = NULL, *before = NULL, *after = NULL;
        char path[PATH_IN_DIR_SIZE], *rest;

        path_of_conf(w, w->settings->data_dir, path);
        TRY(work_read(w, path, &text));
        rest = strstr(text, WORK_REPLICATION_CONF "'");
        if (!rest)
                return 0;
        after = text_without_lines(text_next_line(rest), ours);
        rest[strcspn(rest, "\n")] = '\0';
        before = text_without_lines(text, ours);
        return work_write_if_new(w, path, work_text("%s%s%s", before, lines, after));
}

int work_renew_includes(struct work *w)
{
        static const char *const ours[] = { INCLUDES_NOTE, "/" WORK_SHARED_CONF "'", "/" WORK_REPLICATION_CONF "'", NULL };
        _cleanup_(freep)
        char *text = NULL;
        _cleanup_(freep)
        char *clean = NULL;
        char path[PATH_IN_DIR_SIZE], wanted[PATH_IN_DIR_SIZE];
        int r = 0;

        path_of_conf(w, w->settings->data_dir, path);
        path_in(w->settings->data_dir, WORK_REPLICATION_CONF, wanted);
        if (file_read(path, &text) == 0 && strstr(text, "/" WORK_REPLICATION_CONF) && !strstr(text, wanted)) {
                clean = text_without_lines(text, ours);
                r = work_write_if_new(w, path, clean);
        }
        return r < 0 ? r : work_include_conf(w, w->settings->data_dir);
}

/* A file is replaced by a new one in its directory, unless it has @ours already. */
static int check_file(struct work *w, const char *path, const char *ours)
{
        const char *dir = work_text("%.*s", (int)(strrchr(path, '/') - path), path);
        _cleanup_(freep) char *text = NULL;

        TRY(work_read(w, path, &text));
        if (strstr(text, ours) || access(dir, W_OK) == 0)
                return 0;
        return work_fail_errno(w, -errno, "%s must be able to replace %s, but cannot write in its directory",
                               w->settings->user, path);
}

int work_check_files(struct work *w)
{
        _cleanup_(freep) char *hba = NULL;
        char conf[PATH_IN_DIR_SIZE];

        path_of_conf(w, w->settings->data_dir, conf);
        if (!file_exists(conf))
                return work_fail(w, "%s does not exist: set config_file to the server's postgresql.conf", conf);
        TRY(check_file(w, conf, WORK_REPLICATION_CONF));
        TRY(work_check_conf(w));
        TRY(work_get_setting(w, NULL, "hba_file", &hba));
        return check_file(w, hba, HBA_BEGIN);
}

char *work_plan_overrides(const struct work *w)
{
        struct buffer b = { 0 };

        put_place(&b, w, w->settings->data_dir);
        buffer_put_text(&b, STANDBY_LINES NO_PRIMARY_LINES NO_TARGET_LINES NO_ARCHIVE_LINE);
        buffer_put_text(&b, retry_lines(w, w->settings->data_dir));
        buffer_put_u8(&b, '\0');
        return (char *)b.bytes;
}

/* --- Who may connect */

int work_check_trust(struct work *w)
{
        const struct settings *s = w->settings;
        _cleanup_(freep) char *path = NULL;
        _cleanup_(freep) char *hba = NULL;

        if (s->passfile[0] != '\0' || s->trusts_members)
                return 0;
        if (!s->own->demands_password) {
                work_log("warning", "WARNING: " PASSFILE_MISSING ", or accept that with trust_members = true",
                         s->replication_user);
                return 0;
        }
        /* A cluster that has our lines is being restored, and they never become less strict. */
        if (work_has_file(w, "PG_VERSION") && work_get_setting(w, NULL, "hba_file", &path) == 0 &&
            file_read(path, &hba) == 0 && strstr(hba, HBA_BEGIN))
                return 0;
        return work_fail(
                w,
                "%s needs a password: add passfile = \"FILE\" (with the line *:*:*:%s:PASSWORD) to each "
                "node's postgres block and reload, or trust_members = true to do without",
                s->replication_user, s->replication_user);
}

bool work_needs_tls(const struct settings *s)
{
        const char *mode = s->own->tls.mode;

        return strcmp(mode, "require") == 0 || strncmp(mode, "verify-", strlen("verify-")) == 0;
}

char *work_hba_with_members(const struct settings *s, const char *text)
{
        _cleanup_(freep)
        char *user = text_sql_identifier(s->replication_user);
        const char *list[MEMBERS_MAX + 1] = { NULL };
        char addresses[MEMBERS_MAX][ADDRESS_SIZE + 4];

        for (size_t i = 0; i < s->n_members; i++) {
                snprintf(addresses[i], sizeof(addresses[i]), "%s%s", s->members[i].address,
                         strchr(s->members[i].address, ':') ? "/128" : "/32");
                list[i] = addresses[i];
        }
        return hba_with_members(text, &(struct hba_members){
                .user = user,
                .addresses = list,
                .method = terms_demand_password(s) ? "scram-sha-256" : "trust",
                .needs_tls = work_needs_tls(s),
        });
}

/*
 * Lets in the agent itself, as the user that it runs as. This line comes before those of the administrator, who may
 * want something else for that user, so it is there only if his have none that works.
 */
static void put_own_line(struct buffer *b, const struct work *w, const char *rest)
{
        _cleanup_(freep)
        char *user = text_sql_identifier(w->settings->user);
        char line[TEXT_SIZE];

        snprintf(line, sizeof(line), "local all %s peer # for failoverd\n", user);
        if (strncmp(rest, line, strlen(line)) != 0)
                buffer_put_text(b, line);
}

enum hba {
        HBA_WRITE,
        HBA_RENEW, /* only if there are lines of ours */
        HBA_RETURN, /* with one for ourselves */
};

/* Returns 1 if the file has changed. */
static int put_hba(struct work *w, const char *path, enum hba what)
{
        _cleanup_(buffer_done)
        struct buffer changed = { 0 };
        _cleanup_(freep)
        char *text = NULL;
        _cleanup_(freep)
        char *rest = NULL;
        int r;

        r = file_read(path, &text);
        if (r < 0)
                return work_fail_errno(w, r, "cannot read %s", path);
        if (what == HBA_RENEW && !strstr(text, HBA_BEGIN))
                return 0;
        rest = work_hba_with_members(w->settings, text);
        if (what == HBA_RETURN)
                put_own_line(&changed, w, rest);
        buffer_put_text(&changed, rest);
        buffer_put_u8(&changed, '\0');
        if (strcmp((const char *)changed.bytes, text) == 0)
                return 0;
        r = file_write(path, (const char *)changed.bytes, 0600);
        return r < 0 ? work_fail_errno(w, r, "cannot write %s", path) : 1;
}

int work_write_hba(struct work *w, const char *path)
{
        int r = put_hba(w, path, HBA_WRITE);

        return r < 0 ? r : 0;
}

int work_renew_hba(struct work *w, const char *path)
{
        return put_hba(w, path, HBA_RENEW);
}

int work_return_to_hba(struct work *w, const char *path)
{
        return put_hba(w, path, HBA_RETURN);
}
