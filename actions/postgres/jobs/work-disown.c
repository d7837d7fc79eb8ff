/* Makes the database of a removed service an ordinary one. It can be repeated after any interruption. */
#include <string.h>

#include "actions/agent/jobs/advice.h"
#include "actions/agent/passwords.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/jobs/slots/slots.h"
#include "system/files.h"

#define OUR_SLOTS                                                                                  \
        " FROM pg_replication_slots WHERE slot_name ~ '^failoverd_' AND slot_type = 'physical'"

/* The files of the automatic password and TLS must outlast the state directory. Gives @lines the paths of copies. */
static int copy_terms(struct work *w, const char **lines)
{
        const char *prefix = work_state_file(w, TERMS_PREFIX);

        for (const char *at; (at = strstr(*lines, prefix));) {
                const char *name = at + strlen(prefix);
                int n = (int)strcspn(name, "'\\ \n");
                const char *from = work_text("%s%.*s", prefix, n, name);
                const char *to = work_file(w, work_text("from-failoverd.%.*s", n, name));
                _cleanup_(freep) char *text = NULL;

                if (file_read(from, &text) == 0)
                        TRY(work_write(w, to, text));
                *lines = work_text("%.*s%s%s", (int)(at - *lines), *lines, to, name + n);
        }
        return 0;
}

/* Moves our settings out of our files, without the includes: those lead into failoverd's state directory. */
static int move_settings(struct work *w)
{
        static const char *const dropped[] = { WORK_FILE_HEAD, "include_if_exists", NULL };
        _cleanup_(freep) char *shared = NULL, *own = NULL, *lines = NULL, *common = NULL;
        _cleanup_(freep) char *tls = NULL;
        const char *all;
        _cleanup_(freep) char *pin = work_read_pin(w), *standbys = text_sql_quote(pin ? pin : "");

        TRY(work_read_or_empty(w, work_file(w, WORK_SHARED_CONF), &shared));
        TRY(work_read(w, work_file(w, WORK_REPLICATION_CONF), &own));
        lines = text_without_lines(own, dropped);
        common = text_without_lines(shared, (const char *const[]){ REQUIRED_OWN_LIMIT, NULL });
        TRY(work_read_or_empty(w, work_state_file(w, WORK_TLS_CONF), &tls));
        all = work_text("%s%s", lines, tls);
        TRY(copy_terms(w, &all));
        return work_replace_includes(
                w,
                work_text(
                        "# The settings that were in effect when the service was removed from failoverd.\n%s\n%ssynchronous_standby_names = %s\n",
                        common, all, standbys));
}

/* If somebody has restarted the primary since the removal, the guard has made it a standby, so promote it. */
static int remove_guard(struct work *w, PGconn *conn)
{
        char is_open[TEXT_SIZE] = "t";

        if (conn)
                TRY(work_ask(w, conn,
                             "SELECT CASE WHEN pg_is_in_recovery() THEN pg_promote() ELSE true END",
                             is_open));
        if (strcmp(is_open, "t") != 0)
                return work_fail(w, "the server is still in recovery");
        return work_remove(w, work_file(w, "standby.signal"));
}

/* Drops our slots, since nobody would notice if they filled the disk. The checkpoint shortens the restart. */
static int tidy_server(struct work *w, PGconn *conn)
{
        char answer[TEXT_SIZE];

        TRY(work_ask(w, conn, "SELECT pg_reload_conf()", answer));
        TRY(user_slots_disown(w, conn, w->order.has_primary));
        TRY(work_ask(w, conn,
                     "SELECT count(pg_drop_replication_slot(slot_name))" OUR_SLOTS
                     " AND NOT active",
                     answer));
        TRY(work_ask(w, conn, "CHECKPOINT; SELECT string_agg(slot_name, ', ')" OUR_SLOTS, answer));
        if (answer[0])
                advice_find(
                        VERDICT_WARNING, NULL,
                        "standbys still use the slots %s; when you give up a standby, drop its slot, or WAL piles up",
                        answer);
        return 0;
}

/* Without failoverd, a standby does not fall back on the earlier password. */
static int check_password(struct work *w)
{
        char path[PATH_SIZE];
        struct member primary;

        if (w->order.has_primary || work_read_upstream(w, &primary) < 0 ||
            passwords_find(w, &primary, path) <= 0)
                return 0;
        return work_fail(
                w,
                "%s refuses the new password in passfile; put the old one back, and repeat this command",
                primary.name);
}

int work_disown(struct work *w)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;

        if (work_finds_server(w))
                TRY(work_connect_locally(w, NULL, NULL, &conn));
        if (work_has_file(w, WORK_REPLICATION_CONF)) {
                TRY(check_password(w));
                TRY(work_touch(w, work_state_file(w, WORK_DISOWNED_MARK)));
                TRY(move_settings(w));
                TRY(w->order.has_primary ? remove_guard(w, conn)
                                         : work_mark_standby(w, w->settings->data_dir));
                TRY(work_remove(w, work_file(w, WORK_SHARED_CONF)));
                TRY(work_remove(w, work_file(w, WORK_REPLICATION_CONF)));
        }
        if (conn)
                TRY(tidy_server(w, conn));
        else
                advice_find(
                        VERDICT_WARNING, NULL,
                        "the server is not running; when it runs, repeat this command to drop unused replication slots");
        return work_return_to_starters(w);
}

int work_disconnect_standbys(struct work *w)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        char answer[TEXT_SIZE];

        TRY(work_connect_locally(w, NULL, NULL, &conn));
        return work_ask(w, conn, "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_replication",
                        answer);
}
