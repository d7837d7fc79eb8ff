/* What differs between the versions of PostgreSQL that are supported, as a table. */
#pragma once

#include <stdbool.h>

enum { VERSION_NEWEST = 18 }; /* that is tested */

struct version_facts {
        unsigned major;
        bool rewind_config_file; /* pg_rewind --config-file */
        bool rewind_without_checkpoint; /* it sees the source's timeline before its checkpoint */
        /* primary_conninfo names a database: for slots that are kept on standbys */
        bool conninfo_dbname;
        bool archive_library; /* may stand in the place of archive_command */
        bool transaction_timeout; /* the setting exists */
        bool terminate_waits; /* pg_terminate_backend() can wait for the end */
        const char *crash_sync; /* a setting by which a crashed server starts faster, or "" */
};

/* NULL for a version that is too old. One that is newer than VERSION_NEWEST is taken to be like that. */
const struct version_facts *version_facts(unsigned major);

/* Options for a session of ours, so that the limit for clients' transactions does not end it. */
const char *version_session_options(const struct version_facts *facts);
