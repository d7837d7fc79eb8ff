/* Raises a standby's limits, such as max_connections, to its primary's. With lower ones, replay stops. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "election/base/cleanup.h"
#include "system/files.h"

/* Follows a raised value in our file, with the administrator's value at that time. */
#define INSTEAD "# instead of "

static void put_limit(struct buffer *b, const char *name, unsigned value, unsigned instead_of)
{
        char line[128];

        snprintf(line, sizeof(line), "%s = '%u' " INSTEAD "%u\n", name, value, instead_of);
        buffer_put_text(b, line);
}

/* A limit as our file has it. */
struct raised {
        unsigned value; /* 0: our file does not set it */
        unsigned instead_of; /* 0: an earlier version has not noted it */
};

static struct raised find_raised(const char *conf, const char *name)
{
        const char *const names[] = { name, NULL };
        _cleanup_(freep) char *line = text_settings(conf, names);
        _cleanup_(freep) char *value = text_setting_value(line, name);
        const char *instead = strstr(line, INSTEAD);

        return (struct raised){
                .value = value ? (unsigned)strtoul(value, NULL, 10) : 0,
                .instead_of = instead ? (unsigned)strtoul(instead + strlen(INSTEAD), NULL, 10) : 0,
        };
}

/* Whether the administrator's value @own replaces our raised one on a primary. */
static bool is_overruled(const struct raised *raised, unsigned own)
{
        return own >= raised->value || (raised->instead_of != 0 && own != raised->instead_of);
}

/* Appends the line for one limit, of which the administrator's files say @own; false if it needs none. */
typedef bool choose(struct work *w, size_t limit, const struct raised *before, unsigned own,
                    struct buffer *b);

/* Calls @choice for each limit with the administrator's own value. Lists in @ret the limits that it has raised. */
static int put_limits(struct work *w, const char *before, choose *choice, struct buffer *b,
                      const char *ret[static CONTROL_LIMITS + 1])
{
        size_t n = 0;

        for (size_t i = 0; i < CONTROL_LIMITS; i++) {
                const char *name = controldata_limits[i].setting;
                struct raised raised = find_raised(before, name);
                _cleanup_(freep) char *value = NULL;

                TRY(work_get_setting(w, NULL, name, &value));
                if (choice(w, i, &raised, (unsigned)strtoul(value, NULL, 10), b))
                        ret[n++] = name;
        }
        return 0;
}

static int rewrite_limits(struct work *w, const char *path, const char *before, choose *choice,
                          const char *ret[static CONTROL_LIMITS + 1])
{
        const char *names[CONTROL_LIMITS + 1];
        _cleanup_(buffer_done) struct buffer b = { 0 };
        _cleanup_(freep) char *plain = NULL;

        controldata_limit_names(names);
        plain = text_without_settings(before, names);
        if (strcmp(plain, before) != 0)
                TRY(work_write(w, path, plain));
        buffer_put_text(&b, plain);
        /* If the files are broken, restore ours: the failing start will report the error. */
        if (put_limits(w, before, choice, &b, ret) < 0) {
                w->error[0] = '\0';
                ret[0] = NULL;
                return work_write(w, path, before);
        }
        buffer_put_u8(&b, '\0');
        return ret[0] ? work_write(w, path, (const char *)b.bytes) : 0;
}

static bool raise_for_standby(struct work *w, size_t limit, const struct raised *before,
                              unsigned own, struct buffer *b)
{
        const char *name = controldata_limits[limit].setting;
        unsigned needed = w->found->control.limits[limit];

        if (own >= needed)
                return false;
        put_limit(b, name, needed, own);
        if (before->value != needed)
                work_log("info", "%s is %u here, and %u on the primary: raising it", name, own,
                         needed);
        return true;
}

int work_raise_limits(struct work *w, const char *dir)
{
        const char *raised[CONTROL_LIMITS + 1] = { NULL };
        const char *path = work_text("%s/" WORK_REPLICATION_CONF, dir);
        _cleanup_(freep) char *before = NULL;

        TRY(work_read(w, path, &before));
        TRY(rewrite_limits(w, path, before, raise_for_standby, raised));
        return raised[0] ? work_clean_auto_conf(w, dir, raised) : 0;
}

/* The value that the service's lines in this node's files give @name, or NULL; free() it. */
static char *service_value(const struct work *w, const char *name)
{
        _cleanup_(freep) char *text = NULL;
        _cleanup_(freep) char *block = NULL;

        if (file_read(work_file(w, WORK_SHARED_CONF), &text) < 0)
                return NULL;
        block = text_block(text, SERVICE_BEGIN, SERVICE_END);
        return text_setting_value(block, name);
}

/* In the state directory: the server's value while the service had set this limit. It outlasts an "unset". */
static const char *service_note(const struct work *w, const char *name)
{
        return work_state_file(w, work_text("service-%s", name));
}

static bool is_left_by_service(const struct work *w, const char *name, unsigned value)
{
        _cleanup_(freep) char *noted = NULL;

        return file_read(service_note(w, name), &noted) == 0 && strtoul(noted, NULL, 10) == value;
}

static int note_service_limit(struct work *w, PGconn *conn, const char *name)
{
        _cleanup_(freep) char *wanted = service_value(w, name);
        _cleanup_(freep) char *now = NULL;
        const char *path = service_note(w, name);

        if (!wanted && !file_exists(path))
                return 0;
        TRY(work_get_setting(w, conn, name, &now));
        if (!is_left_by_service(w, name, (unsigned)strtoul(now, NULL, 10)))
                (void)(wanted ? file_write(path, now, 0600)
                              : file_remove(path)); /* or the next run does it */
        return 0;
}

static bool keep_for_primary(struct work *w, size_t limit, const struct raised *before,
                             unsigned own, struct buffer *b)
{
        const char *name = controldata_limits[limit].setting;
        _cleanup_(freep) char *for_service = service_value(w, name);

        if (before->value == 0)
                return false;
        if (!for_service && !is_overruled(before, own) &&
            !is_left_by_service(w, name, before->value)) {
                put_limit(b, name, before->value, own);
                return true;
        }
        work_log("info", "%s is now %u, as set %s; it was %u", name, own,
                 for_service ? "for the service" : "in the local configuration", before->value);
        return false;
}

int work_review_limits(struct work *w, const char *dir)
{
        const char *kept[CONTROL_LIMITS + 1] = { NULL }, *names[CONTROL_LIMITS + 1];
        const char *path = work_text("%s/" WORK_REPLICATION_CONF, dir);
        _cleanup_(freep) char *before = NULL;
        _cleanup_(freep) char *lines = NULL;

        TRY(work_read(w, path, &before));
        controldata_limit_names(names);
        lines = text_settings(before, names);
        return *lines == '\0' ? 0 : rewrite_limits(w, path, before, keep_for_primary, kept);
}

/* pg_stat_file() would cut the time off at whole seconds. @usec counts from 1970. */
static bool was_written_before(const char *path, int64_t usec)
{
        struct stat st;

        if (stat(path, &st) < 0)
                return false;
        return st.st_mtim.tv_sec * INT64_C(1000000) + st.st_mtim.tv_nsec / 1000 < usec;
}

/*
 * The administrator's value of a limit, if it was written before the server started. A later edit is not
 * meant to apply yet.
 */
static int ask_own(struct work *w, PGconn *conn, const char *name, unsigned *ret)
{
        static const char sql[] =
                "SELECT setting, sourcefile, (extract(epoch FROM pg_postmaster_start_time()) * 1e6)::int8"
                " FROM (SELECT setting, sourcefile FROM pg_file_settings WHERE lower(name) = $1"
                "  AND sourcefile NOT LIKE '%/" WORK_REPLICATION_CONF
                "' ORDER BY seqno DESC LIMIT 1) AS f"
                " WHERE setting <> current_setting($1)";
        _cleanup_(PQclearp)
        PGresult *result = PQexecParams(conn, sql, 1, NULL, &name, NULL, NULL, 0);

        if (PQresultStatus(result) != PGRES_TUPLES_OK)
                return work_fail(w, "the server reports: %s", PQresultErrorMessage(result));
        *ret = 0;
        if (PQntuples(result) == 1 &&
            was_written_before(PQgetvalue(result, 0, 1),
                               strtoll(PQgetvalue(result, 0, 2), NULL, 10)))
                *ret = (unsigned)strtoul(PQgetvalue(result, 0, 0), NULL, 10);
        return 0;
}

int work_find_hidden_limit(struct work *w, PGconn *conn, bool is_standby,
                           char ret[static TEXT_SIZE])
{
        _cleanup_(freep) char *conf = NULL;

        ret[0] = '\0';
        TRY(work_read(w, work_file(w, WORK_REPLICATION_CONF), &conf));
        for (size_t i = 0; i < CONTROL_LIMITS && ret[0] == '\0'; i++) {
                const char *name = controldata_limits[i].setting;
                struct raised raised = find_raised(conf, name);
                unsigned own = 0;

                if (raised.value != 0)
                        TRY(ask_own(w, conn, name, &own));
                if (own != 0 && (is_standby ? own > raised.value : is_overruled(&raised, own)))
                        snprintf(ret, TEXT_SIZE,
                                 "%s is %u here, but the configuration files set %u", name,
                                 raised.value, own);
        }
        return 0;
}

int work_compare_limits(struct work *w, PGconn *conn, char ret[static TEXT_SIZE])
{
        ret[0] = '\0';
        for (size_t i = 0; i < CONTROL_LIMITS && ret[0] == '\0'; i++) {
                const char *name = controldata_limits[i].setting;
                unsigned needed = w->found->control.limits[i];
                _cleanup_(freep) char *value = NULL;

                TRY(work_get_setting(w, conn, name, &value));
                if (strtoul(value, NULL, 10) < needed)
                        snprintf(ret, TEXT_SIZE, "%s is %s here, and %u on the primary", name,
                                 value, needed);
        }
        return 0;
}

/* The server does not know that our file hides another value of the service, or that the service has none any more. */
static bool hides_service_value(const struct work *w, const char *conf, const char *name)
{
        _cleanup_(freep) char *wanted = service_value(w, name);
        unsigned raised = find_raised(conf, name).value;

        return raised != 0 &&
               (wanted ? strtoul(wanted, NULL, 0) != raised : is_left_by_service(w, name, raised));
}

int work_list_pending_restart(struct work *w, PGconn *conn)
{
        _cleanup_(buffer_done) struct buffer sql = { 0 };
        _cleanup_(freep) char *conf = NULL;
        const char *path = work_file(w, WORK_REPLICATION_CONF);

        buffer_put_text(&sql, "SELECT string_agg(name, ', ' ORDER BY name) FROM pg_settings"
                              " WHERE pending_restart AND name !~ '^recovery_target'");
        (void)file_read(path, &conf); /* without the file, nothing is raised */
        for (size_t i = 0; conf && i < CONTROL_LIMITS; i++) {
                TRY(note_service_limit(w, conn, controldata_limits[i].setting));
                if (!hides_service_value(w, conf, controldata_limits[i].setting))
                        continue;
                buffer_put_text(&sql, " OR name = '");
                buffer_put_text(&sql, controldata_limits[i].setting);
                buffer_put_text(&sql, "'");
        }
        buffer_put_u8(&sql, '\0');
        return work_ask(w, conn, (const char *)sql.bytes, w->found->pending_restart);
}
