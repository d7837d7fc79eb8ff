/* What the executor's hello says that only PostgreSQL has. */
#pragma once

#include <stdbool.h>

#include "actions/agent/settings.h"
#include "actions/postgres/version.h"
#include "system/installations.h"

enum {
        DBNAME_SIZE = 64, /* NAMEDATALEN, with the final NUL */
};

/* For connections to other members, as libpq names them; empty: its default. */
struct tls_settings {
        char mode[16];
        char rootcert[PATH_SIZE], cert[PATH_SIZE], key[PATH_SIZE];
};

struct own_settings {
        struct tls_settings tls;
        char clone_command[4 * PATH_SIZE]; /* for the shell; or empty */
        char initdb_options[SETTING_SIZE]; /* quoted as in a shell */
        bool demands_password; /* otherwise a missing one is a warning, unless the members are trusted */
        char upstream[SETTING_SIZE]; /* of a standby cluster, for libpq; empty: only the archive */
        char upstream_slot[NAME_SIZE]; /* or empty */
        struct installation configured; /* before own_settings_resolve() */
        unsigned former; /* the version from which this database was last upgraded; or 0 */
        bool has_moved; /* and it has had another data_dir */
        bool ignores_commands; /* start_command or stop_command was for a former version */
        unsigned major;
        const struct version_facts *facts;
        char config_file[PATH_SIZE]; /* empty: in the data directory */
        bool config_is_found; /* config_file was detected, not configured: see outside_find() */
        char socket_dir[PATH_SIZE];
        char listen[SETTING_SIZE]; /* empty: see work_listen_find() */
        char dbname[DBNAME_SIZE]; /* that our own connections use: see WORK_DATABASE_SQL */
        char primary_dbname[DBNAME_SIZE]; /* in a job: that those to order.primary use */
};

extern const struct settings_kind postgres_settings;

/* Whether a start_command or stop_command is for that major version only. It is ignored after an upgrade. */
bool command_names_version(const struct command *c, unsigned version);

/*
 * Gives @s the version and the paths that are in force; see system/installations.h. Returns 0, or -EINVAL with the reason
 * in @why of TEXT_SIZE bytes.
 */
int own_settings_resolve(struct settings *s, char *why);

/* Gives @s the version and the paths of @i. */
void own_settings_install(struct settings *s, const struct installation *i);

/* For test commits. Their warnings go to us and not to the log, where escapes.c would take them for a client's. */
#define SESSION_PROBE_OPTIONS " -c client_min_messages=warning -c log_min_messages=error"
