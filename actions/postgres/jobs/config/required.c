/* The settings that bootstrap writes. Each yields to the administrator's own value if that will do. */
#include <glob.h>
#include <regex.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/statvfs.h>

#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "election/base/cleanup.h"
#include "system/files.h"
#include "system/io.h"

#define HEAD "# Written by failoverd when the service was made; the same on all members.\n"
#define YIELDS "# this node has its own: " /* in front of a line */
#define SLOT_LIMIT "max_slot_wal_keep_size"
#define WAL_KEPT "256MB" /* pg_rewind needs the WAL back to a checkpoint before the fork */

enum {
        SENDERS_SPARE = 4, /* for clones and people, beside one for each member */
        SENDERS_MIN = 10,
        SLOTS_KEEP_PART = 4, /* of the free space */
        SLOTS_KEEP_MIN = 1024, /* MiB */
};

/* --- Values */

static const char *senders_wanted(const struct work *w)
{
        size_t n = w->settings->n_members + SENDERS_SPARE;

        return work_text("%zu", n < SENDERS_MIN ? SENDERS_MIN : n);
}

/* A part of what is free for WAL. A slot that lags already must not be lost at the next checkpoint. */
static const char *slots_may_keep(const struct work *w)
{
        unsigned long long bytes = (unsigned long long)SLOTS_KEEP_MIN << 20, other = 0;
        glob_t wal = { 0 };
        struct statvfs fs;

        if (statvfs(work_file(w, "pg_wal"), &fs) == 0)
                other = (unsigned long long)fs.f_bavail * fs.f_frsize / SLOTS_KEEP_PART;
        bytes = other > bytes ? other : bytes;
        if (glob(work_file(w, "pg_wal/????????????????????????"), GLOB_NOSORT, NULL, &wal) == 0)
                other = (unsigned long long)wal.gl_pathc * w->found->control.segment_size / 4 * 5;
        globfree(&wal);
        return work_text("%lluMB", (other > bytes ? other : bytes) >> 20);
}

static bool is_on(const struct work *w, const char *value)
{
        (void)w;
        return strcmp(value, "on") == 0;
}

static bool is_not_minimal(const struct work *w, const char *value)
{
        (void)w;
        return strcasecmp(value, "minimal") != 0;
}

static bool is_on_or_checksums(const struct work *w, const char *value)
{
        return w->found->control.checksums || is_on(w, value);
}

static bool is_enough(const struct work *w, const char *value)
{
        return strtoul(value, NULL, 10) >= w->settings->n_members + 1;
}

static bool is_positive(const struct work *w, const char *value)
{
        (void)w;
        return strtod(value, NULL) > 0;
}

static bool is_limit(const struct work *w, const char *value)
{
        (void)w;
        return value[0] != '-';
}

/* A setting that replication needs. If an adopted database lacks it, the value goes into our file. */
struct demand {
        const char *name;
        bool (*is_met)(const struct work *w, const char *value);
        const char *value;
        const char *(*make_value)(const struct work *w); /* in the place of that */
        bool is_precaution; /* replication works without it, and a reload sets it */
};

/* clang-format off */
static const struct demand demands[] = {
        { "wal_level",              is_not_minimal,     .value = "replica" },
        { "wal_log_hints",          is_on_or_checksums, .value = "on" },
        { "full_page_writes",       is_on,              .value = "on" },
        { "hot_standby",            is_on,              .value = "on" },
        { "max_wal_senders",        is_enough,          .make_value = senders_wanted },
        { "max_replication_slots",  is_enough,          .make_value = senders_wanted },
        { "wal_keep_size",          is_positive,        .value = WAL_KEPT,            .is_precaution = true },
        { "max_slot_wal_keep_size", is_limit,           .make_value = slots_may_keep, .is_precaution = true },
};
/* clang-format on */

enum { DEMANDS = sizeof(demands) / sizeof(demands[0]) };

/* --- The limit on slots. It is meant for ours, but the server would apply it to those of users too. */

/* By their directories, so the server need not run. No slot's name has a dot. */
static bool has_slots_of_users(const struct work *w)
{
        _cleanup_(closedirp) DIR *d = opendir(work_file(w, "pg_replslot"));
        bool has = false;
        regex_t limited;

        if (regcomp(&limited, "[.]|" WORK_LIMITED_SLOTS, REG_EXTENDED | REG_NOSUB) != 0)
                return true;
        for (const struct dirent *e; d && !has && (e = readdir(d));)
                has = regexec(&limited, e->d_name, 0, NULL, 0) != 0;
        regfree(&limited);
        return has;
}

static bool begins_with(const char *line, const char *name)
{
        return strncmp(line, name, strlen(name)) == 0;
}

/* An administrator who has a lower limit of his own wants one, and lifting ours would put his in force. */
static bool lifts(const struct work *w, const char *theirs)
{
        _cleanup_(freep) char *value = text_setting_value(theirs, SLOT_LIMIT);

        return !(value && is_limit(w, value)) && has_slots_of_users(w);
}

/* --- What is missing */

static int put_missing(struct work *w, PGconn *conn, bool precautions, struct buffer *b,
                       char missing[static TEXT_SIZE])
{
        for (const struct demand *d = demands; d < demands + DEMANDS; d++) {
                _cleanup_(freep) char *value = NULL;
                const char *name = d->name;
                size_t n = strlen(missing);

                if (d->is_precaution != precautions)
                        continue;
                TRY(work_get_setting(w, conn, d->name, &value));
                if (d->is_met(w, value))
                        continue;
                if (strcmp(d->name, SLOT_LIMIT) == 0 && b->n > 0 &&
                    memmem(b->bytes, b->n, REQUIRED_OWN_LIMIT, strlen(REQUIRED_OWN_LIMIT)))
                        continue;
                if (strcmp(d->name, SLOT_LIMIT) == 0 && has_slots_of_users(w))
                        name = REQUIRED_OWN_LIMIT;
                text_setting_put(b, name, d->value ? d->value : d->make_value(w));
                snprintf(missing + n, TEXT_SIZE - n, "%s%s is %s", n > 0 ? ", " : "", d->name,
                         value);
        }
        return 0;
}

int work_list_missing_settings(struct work *w, PGconn *conn, char ret[static TEXT_SIZE])
{
        _cleanup_(buffer_done) struct buffer unused = { 0 };

        ret[0] = '\0';
        return put_missing(w, conn, false, &unused, ret);
}

/* Keeps the file's existing lines: they may be why nothing is missing now. */
static int plan(struct work *w, PGconn *conn, char *missing, char **ret)
{
        _cleanup_(buffer_done) struct buffer b = { 0 };
        _cleanup_(freep) char *before = NULL;
        char unused[TEXT_SIZE] = "";

        buffer_put_text(&b,
                        file_read(work_file(w, WORK_SHARED_CONF), &before) == 0 ? before : HEAD);
        if (missing)
                TRY(put_missing(w, conn, false, &b, missing));
        TRY(put_missing(w, conn, true, &b, unused));
        buffer_put_u8(&b, '\0');
        *ret = (char *)TAKE_PTR(b.bytes);
        return 0;
}

int required_plan(struct work *w, PGconn *conn, char **ret)
{
        char missing[TEXT_SIZE] = "";

        return plan(w, conn, missing, ret);
}

int required_write_missing(struct work *w, PGconn *conn, char *missing)
{
        _cleanup_(freep) char *text = NULL;

        TRY(plan(w, conn, missing, &text));
        return work_write_if_new(w, work_file(w, WORK_SHARED_CONF), text);
}

int required_write_new(struct work *w)
{
        const char *text = work_text(
                HEAD "wal_log_hints = on\nmax_wal_senders = %s\nmax_replication_slots = %s\n"
                     "password_encryption = 'scram-sha-256'\nwal_keep_size = " WAL_KEPT
                     "\nmax_slot_wal_keep_size = %s\n%s\n"
                     /* A member that vanished holds up a shutdown no longer than that. */
                     "wal_sender_timeout = 10s\nwal_receiver_timeout = 10s\n",
                senders_wanted(w), senders_wanted(w), slots_may_keep(w),
                w->settings->own->facts->crash_sync);

        return work_write_if_new(w, work_file(w, WORK_SHARED_CONF), text);
}

int work_admit_members_once(struct work *w)
{
        _cleanup_(freep) char *hba = NULL;

        if (work_has_file(w, WORK_REPLICATION_CONF))
                return 0;
        TRY(required_write_missing(w, NULL, NULL));
        TRY(work_get_setting(w, NULL, "hba_file", &hba));
        return work_write_hba(w, hba);
}

/* --- Yielding */

/* A count, or a size in MB. A word is 0. */
static double parse_amount(const char *value)
{
        static const char units[] = "BkMGT";
        char *end;
        double n = strtod(value, &end);
        const char *unit = strchr(units, end[strspn(end, " ")]);

        return unit && *unit ? n * (double)(1ULL << 10 * (unit - units)) / (1 << 20) : n;
}

/* Whether @value is below ours. Lowering it could invalidate slots, or keep a server from starting. */
static bool is_less(const char *value, const char *line, const char *name)
{
        _cleanup_(freep) char *ours = text_setting_value(
                work_text("%.*s\n", (int)strcspn(line, "\n"), line), name);

        return ours && parse_amount(value) < parse_amount(ours);
}

static bool yields(const struct work *w, const char *line, const char *theirs)
{
        static const char *const preferences[] = { "password_encryption",
                                                   "recovery_init_sync_method",
                                                   "wal_sender_timeout", "wal_receiver_timeout" };
        const char *name = work_text("%.*s", (int)strcspn(line, " =\n"), line);
        _cleanup_(freep) char *value = text_setting_value(theirs, name);

        for (size_t i = 0; value && i < sizeof(preferences) / sizeof(preferences[0]); i++)
                if (strcmp(name, preferences[i]) == 0)
                        return true;
        for (const struct demand *d = demands; value && d < demands + DEMANDS; d++)
                if (strcmp(name, d->name) == 0) /* a switch has no other value that will do */
                        return !(d->value && is_on(w, d->value)) && d->is_met(w, value) &&
                               !is_less(value, line, name);
        return false;
}

/* The lines stay as comments: a clone takes the file to a node that may need them. */
char *required_review(const struct work *w)
{
        _cleanup_(freep) char *theirs = work_read_conf(w, w->settings->data_dir);
        _cleanup_(buffer_done) struct buffer b = { 0 };
        _cleanup_(freep) char *text = NULL;
        char *hidden_end = strstr(theirs, HEAD);
        const char *line, *end;

        if (!hidden_end || file_read(work_file(w, WORK_SHARED_CONF), &text) < 0)
                return NULL;
        *hidden_end = '\0';
        end = strstr(text, SERVICE_BEGIN);
        for (line = text; *line && line != end; line = text_next_line(line)) {
                if (strncmp(line, YIELDS, strlen(YIELDS)) == 0)
                        line += strlen(YIELDS);
                if (begins_with(line, REQUIRED_OWN_LIMIT))
                        line += strlen(REQUIRED_OWN_LIMIT) - strlen(SLOT_LIMIT);
                if (yields(w, line, theirs)) {
                        buffer_put_text(&b, YIELDS);
                } else if (begins_with(line, SLOT_LIMIT) && lifts(w, theirs)) {
                        buffer_put_text(&b, REQUIRED_OWN_LIMIT);
                        line += strlen(SLOT_LIMIT);
                }
                buffer_put(&b, line, (size_t)(text_next_line(line) - line));
        }
        buffer_put(&b, line, strlen(line) + 1);
        return strcmp(text, (const char *)b.bytes) == 0 ? NULL : (char *)TAKE_PTR(b.bytes);
}

bool required_lifts_limit(const struct work *w)
{
        _cleanup_(freep) char *text = required_review(w);

        return (text || file_read(work_file(w, WORK_SHARED_CONF), &text) == 0) &&
               strstr(text, "\n" REQUIRED_OWN_LIMIT);
}
