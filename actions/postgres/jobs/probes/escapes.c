/*
 * Finds "escapes": ways in which commits are acknowledged without a synchronous standby, such as
 * synchronous_commit = local or a cancelled wait. It searches the settings and the sessions, and cancels.c the log.
 */
#include "actions/postgres/jobs/probes/escapes.h"

#include <string.h>

#include "actions/agent/report/bypass.h"
#include "actions/postgres/jobs/base/base.h"
#include "election/base/charset.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/clock.h"

enum { NOTE_MINUTES = 10 }; /* for how long a past escape is reported */

#define BELOW_ON "(off|local|remote_write|false|no|0)"

static const struct commit_search skips_standby = { BELOW_ON, "roles-skip-standby" };
static const struct commit_search skips_disk = { "(off|false|no|0)", "roles-skip-disk" };

/* Our own sessions have another synchronous_commit than the server's, so that is taken from the files. */
#define SETTINGS_SQL                                                                                         \
        "SELECT string_agg(text, '; ') FROM ("                                                               \
        " SELECT 'synchronous_commit = ' || setting || ' for the server' AS text FROM (SELECT setting"       \
        "  FROM pg_file_settings WHERE lower(name) = 'synchronous_commit' ORDER BY seqno DESC LIMIT 1) last" \
        "  WHERE setting ~* '^%s$'"                                                                          \
        " UNION ALL SELECT 'fsync = off' WHERE NOT current_setting('fsync')::bool) escapes"

/* The server shows no settings of other sessions, so this searches their last statements. */
static const char sessions_sql[] =
        "SELECT format('a session of %s in %s lowered synchronous_commit', usename, datname) FROM pg_stat_activity"
        " WHERE application_name <> 'failoverd' AND NOT pg_is_in_recovery() AND query ~*"
        " '((^|;)[[:space:]]*set( local| session)? +|set_config[(].)synchronous_commit[^a-z0-9]+(to[^a-z0-9]+)?" BELOW_ON
        "' LIMIT 1";

void escapes_add_note(const struct work *w, char escape[static TEXT_SIZE])
{
        const char *text = bypass_recall(w, clock_wall() - USEC_PER_SEC * 60 * NOTE_MINUTES);
        size_t n = strlen(escape);

        if (text)
                words_print(escape + n, TEXT_SIZE - n, "%s%s (shown for %d minutes)",
                            n > 0 ? "; " : "", text, NOTE_MINUTES);
}

static int find_settings(struct work *w, PGconn *conn, const struct commit_search *search,
                         char ret[static TEXT_SIZE])
{
        TRY(work_ask(w, conn, work_text(SETTINGS_SQL, search->values), ret));
        return role_settings_find(w, conn, search, ret);
}

int escapes_find(struct work *w, PGconn *conn)
{
        char *escape = w->sync_found.escape;

        TRY(work_ask(w, conn, sessions_sql, escape));
        if (escape[0] != '\0')
                bypass_note(w, escape);
        TRY(find_settings(w, conn, &skips_standby, escape));
        escapes_add_note(w, escape);
        charset_make_plain(escape);
        return 0;
}

int escapes_find_unflushed(struct work *w, char ret[static TEXT_SIZE])
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;

        TRY(work_connect_locally(w, NULL, NULL, &conn));
        return find_settings(w, conn, &skips_disk, ret);
}
