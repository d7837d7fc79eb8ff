/* Checks of the machine: its programs, its disks, and failoverd's options for it. */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "actions/postgres/jobs/preview/preview.h"
#include "election/base/units.h"
#include "system/distribution.h"
#include "system/files.h"

enum {
        TARGET_OLDEST = 15, /* from here on, pg_upgrade keeps the names of the users' files */
        MINOR_OF_17_MIN = 6,
};

/* A restore writes catalogs, WAL, and a first page for each index, until the links replace them. */
#define ROOM_BASE (UINT64_C(96) << 20)
#define ROOM_PER_DATABASE (UINT64_C(24) << 20)
#define ROOM_PER_RELATION (UINT64_C(24) << 10)
#define ROOM_SEGMENTS 4

/* --- Programs */

int check_version(struct preview *p)
{
        unsigned from = p->layout.old.version, to = p->layout.new.version;

        if (to <= from) {
                preview_report(p, PREVIEW_REFUSAL, "name a later version with --to",
                               "it has PostgreSQL %u, and %u is not newer", from, to);
                return 0;
        }
        if (to < TARGET_OLDEST) {
                preview_report(p, PREVIEW_REFUSAL,
                               work_text("upgrade to %d or later", TARGET_OLDEST),
                               "standbys cannot keep their files in an upgrade to %u", to);
                return 0;
        }
        if (to > VERSION_NEWEST)
                preview_report(p, PREVIEW_WARNING, "try the upgrade on a copy first",
                               "failoverd was tested with PostgreSQL up to %d", VERSION_NEWEST);
        p->has |= HAS_VERSION;
        return 0;
}

/* Returns whether the server in @i is of its version, and fit for pg_upgrade. */
static bool is_release_fit(struct preview *p, const struct installation *i, const char *install)
{
        const char *path = work_text("%s/postgres", i->bin_dir), *number;
        _cleanup_(freep) char *output = NULL;
        unsigned long major, minor;
        char *end;

        if (work_run_path(p->work, path, (const char *const[]){ "--version", NULL }, NULL,
                          &output) < 0) {
                preview_report(p, PREVIEW_REFUSAL, install, "%s does not run: %s", path,
                               p->work->error);
                return false;
        }
        number = output + strcspn(output, "0123456789");
        major = strtoul(number, &end, 10);
        minor = *end == '.' ? strtoul(end + 1, NULL, 10) : 0;
        if (major != i->version)
                preview_report(p, PREVIEW_REFUSAL, install, "%s is of version %lu, not %u", path,
                               major, i->version);
        else if (major == 17 && minor < MINOR_OF_17_MIN)
                preview_report(p, PREVIEW_REFUSAL,
                               work_text("install 17.%d or later", MINOR_OF_17_MIN),
                               "%s is 17.%lu, with which pg_upgrade fails if "
                               "max_slot_wal_keep_size is set",
                               path, minor);
        else
                return true;
        return false;
}

int check_programs(struct preview *p)
{
        static const char *const programs[] = {
                "postgres",    "initdb",    "pg_upgrade",    "pg_ctl",     "pg_controldata",
                "pg_resetwal", "pg_dump",   "pg_dumpall",    "pg_restore", "psql",
                "vacuumdb",    "pg_rewind", "pg_basebackup",
        };
        const struct layout *l = &p->layout;
        char install[DISTRIBUTION_COMMAND_SIZE];
        const char *missing = "";

        distribution_install_postgres("", l->new.version, install);
        if (bundle_find_tools(p->work) < 0)
                preview_report(p, PREVIEW_REFUSAL, "install them", "%s", p->work->error);
        (void)is_release_fit(p, &l->old, "repair that installation"); /* it has reported */
        if (access(scratch_program(p, "postgres"), X_OK) < 0) {
                preview_report(p, PREVIEW_REFUSAL, install, "PostgreSQL %u is not installed in %s",
                               l->new.version, l->new.bin_dir);
                return 0;
        }
        for (size_t i = 0; i < sizeof(programs) / sizeof(programs[0]); i++)
                if (access(scratch_program(p, programs[i]), X_OK) < 0)
                        missing = work_text("%s%s%s", missing, *missing ? ", " : "", programs[i]);
        if (*missing)
                preview_report(p, PREVIEW_REFUSAL, install, "%s lacks %s", l->new.bin_dir, missing);
        if (is_release_fit(p, &l->new, install) && !*missing)
                p->has |= HAS_PROGRAMS;
        return 0;
}

/* --- Options */

static void check_command(struct preview *p, const char *option, const struct command *command)
{
        const char *remedy = work_text("remove %s, or let it find the version by itself", option);

        if (command_names_version(command, p->layout.old.version))
                preview_report(p, PREVIEW_WARNING, remedy,
                               "%s names version %u, so it is ignored after the upgrade", option,
                               p->layout.old.version);
        else if (command->n > 0)
                preview_report(p, PREVIEW_WARNING, remedy,
                               "%s must work for version %u as soon as the upgrade is committed",
                               option, p->layout.new.version);
}

int check_options(struct preview *p)
{
        const struct settings *s = p->work->settings;
        const char *const files[][2] = {
                { "sslrootcert", s->own->tls.rootcert },
                { "sslcert", s->own->tls.cert },
                { "sslkey", s->own->tls.key },
                { "passfile", s->passfile },
        };

        check_command(p, "start_command", &s->start_command);
        check_command(p, "stop_command", &s->stop_command);
        for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
                const char *moved = upgrade_correct_paths(&p->layout, files[i][1]);

                if (strcmp(moved, files[i][1]) != 0)
                        preview_report(p, PREVIEW_WARNING,
                                       work_text("set it to %s before you remove those", moved),
                                       "the option %s names one of the old version's files",
                                       files[i][0]);
        }
        return 0;
}

/* --- The database */

int check_data(struct preview *p)
{
        TRY(work_inspect(p->work));
        if (p->work->found->absent)
                preview_report(p, PREVIEW_WARNING, "clone it first, to have its settings checked",
                               "it has no database, and is cloned after the upgrade");
        else
                p->has |= HAS_DATA;
        return 0;
}

int check_server(struct preview *p)
{
        char is_standby[TEXT_SIZE];

        if (!p->work->order.details->running) {
                preview_report(p, PREVIEW_WARNING, "start it first",
                               "its server does not run, so its settings and libraries are not "
                               "checked, and it is cloned after the upgrade");
                return 0;
        }
        TRY(preview_connect(p, NULL, &p->old));
        TRY(work_ask(p->work, p->old, "SELECT pg_is_in_recovery()", is_standby));
        TRY(work_ask(p->work, p->old, "SELECT pg_get_userbyid(10)", p->superuser));
        p->has |= HAS_SERVER | (is_standby[0] == 'f' ? HAS_MASTER : 0);
        return preview_report_rows(
                p, PREVIEW_REFUSAL,
                "SELECT 'it leads a standby cluster, which has the version of its upstream',"
                " 'upgrade the upstream, and then clone this cluster again'"
                " WHERE pg_is_in_recovery() AND current_setting('" WORK_LEADER_SETTING
                "', true) = 'on'");
}

/*
 * pg_checksums works on one node at a time. A standby gets the master's control file, and would find each of its
 * own pages damaged.
 */
int check_checksums(struct preview *p)
{
        _cleanup_(PQclearp) PGresult *masters = NULL;

        if (!p->work->order.has_primary || p->work->found->control.checksums)
                return 0;
        TRY(source_ask(p->work, "SELECT pg_catalog.current_setting('data_checksums')", 1,
                       &masters));
        if (strcmp(PQgetvalue(masters, 0, 0), "off") != 0)
                preview_report(p, PREVIEW_REFUSAL,
                               "clone this node, or stop it and enable them with pg_checksums",
                               "%s has data checksums, and this node has none",
                               p->work->order.primary.name);
        return 0;
}

/* --- Disks */

static void refuse_layout(const char *text, const char *remedy, void *userdata)
{
        preview_report(userdata, PREVIEW_REFUSAL, remedy, "%s", text);
}

/* @dir is PG_<version>_<date> in the tablespace. */
static void check_tablespace(struct preview *p, const char *dir)
{
        const char *space = work_text("%.*s", (int)(strrchr(dir, '/') - dir), dir);
        const char *inside = work_text("%s/", p->layout.real);

        if (strncmp(dir, inside, strlen(inside)) == 0)
                preview_report(p, PREVIEW_REFUSAL,
                               "move its tables to another tablespace, and drop it",
                               "the tablespace in %s is inside the data directory", space);
        else if (access(space, W_OK | X_OK) < 0)
                preview_report(
                        p, PREVIEW_REFUSAL,
                        work_text("chown %s %s, and chmod u+rwx", p->work->settings->user, space),
                        "the new version cannot write in the tablespace %s: %s", space,
                        strerror(errno));
        else if (dir_is_mount(dir))
                preview_report(p, PREVIEW_REFUSAL, work_text("mount that disk on %s", space),
                               "%s is a mount point, and hard links cannot leave a file system",
                               dir);
}

int check_layout(struct preview *p)
{
        const struct layout *l = &p->layout;
        _cleanup_(freep) const char *const *spaces = layout_spaces(l->real, l->old.version);
        const char *base = work_text("%s/base", l->real);
        struct stat top, st;

        (void)layout_check(p->work, l, refuse_layout, p); /* it has reported */
        if (dir_is_mount(base) ||
            (stat(l->real, &top) == 0 && stat(base, &st) == 0 && st.st_dev != top.st_dev))
                preview_report(p, PREVIEW_REFUSAL, "put the whole data directory on that disk",
                               "%s is on a file system of its own, which hard links cannot leave",
                               base);
        for (const char *const *dir = spaces; *dir; dir++)
                check_tablespace(p, *dir);
        return 0;
}

static bool has_room(struct preview *p, const char *dir, uint64_t needed)
{
        char free_text[32], needed_text[32];
        struct statvfs fs;

        if (statvfs(dir, &fs) < 0 || (uint64_t)fs.f_bavail * fs.f_frsize >= needed)
                return true;
        size_print_rounded((uint64_t)fs.f_bavail * fs.f_frsize, free_text, sizeof(free_text));
        size_print_rounded(needed, needed_text, sizeof(needed_text));
        preview_report(p, PREVIEW_REFUSAL, "make room there",
                       "the disk of %s has %s free, and the upgrade needs about %s", dir, free_text,
                       needed_text);
        return false;
}

/* The preview itself needs that space, and must not fill the disk of a server that runs. */
int check_room(struct preview *p)
{
        const struct layout *l = &p->layout;
        uint64_t wal = ROOM_SEGMENTS * (uint64_t)p->work->found->control.segment_size;
        uint64_t schema = (uint64_t)PQntuples(p->databases) * ROOM_PER_DATABASE +
                          p->n_relations * ROOM_PER_RELATION;
        bool is_enough = has_room(p, l->real, ROOM_BASE + schema + (l->old_wal[0] ? 0 : wal));

        if ((l->old_wal[0] != '\0' && !has_room(p, l->old_wal, wal + schema / 2)) || !is_enough)
                return 0;
        if (layout_make_scratch(p->work, l) < 0)
                return json_array_size(p->findings[PREVIEW_REFUSAL]) > 0 ? 0 : -EIO;
        p->has |= HAS_ROOM;
        return 0;
}
