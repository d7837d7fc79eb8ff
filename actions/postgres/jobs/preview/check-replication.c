/* Checks of what is under way between this server and others, and that pg_upgrade does not carry over. */
#include <fnmatch.h>
#include <string.h>

#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/jobs/preview/preview.h"

/*
 * Each slot that would be lost, and why. A standby copies failover slots again. pg_upgrade wants a slot read to its
 * end, which only a connected consumer can do once clients are paused.
 */
static const char slots_sql[] =
        "SELECT slot_name, why FROM pg_replication_slots s, to_jsonb(s) j, LATERAL (SELECT CASE"
        " WHEN pg_is_in_recovery() THEN CASE WHEN NOT j @> '{\"synced\": true}' THEN 'it is on a standby' END"
        " WHEN current_setting('server_version_num')::int < %d0000 THEN 'only version %d and later can pass slots on'"
        " WHEN j->>'invalidation_reason' IS NOT NULL THEN 'it is invalid'"
        " WHEN NOT active THEN 'nobody reads it' END) r(why)"
        " WHERE slot_type = 'logical' AND NOT temporary AND why IS NOT NULL ORDER BY 1";

int check_slots(struct preview *p)
{
        _cleanup_(PQclearp) PGresult *slots = NULL;
        bool is_forced = p->request->is_forced;

        TRY(preview_query(p, p->old,
                          work_text(slots_sql, UPGRADE_KEEPS_LOGICAL, UPGRADE_KEEPS_LOGICAL),
                          &slots));
        for (int i = 0; i < PQntuples(slots); i++) {
                const char *name = PQgetvalue(slots, i, 0);
                const char *drop = work_text(
                        "%sSELECT pg_drop_replication_slot('%s'); or accept the loss with --force",
                        p->layout.old.version >= UPGRADE_KEEPS_LOGICAL && (p->has & HAS_MASTER)
                                ? "start its consumer; or "
                                : "",
                        name);

                preview_report(
                        p, is_forced ? PREVIEW_WARNING : PREVIEW_REFUSAL,
                        is_forced
                                ? "create it again afterwards, and let its consumer copy the tables again"
                                : drop,
                        "the logical slot %s will be lost: %s", name, PQgetvalue(slots, i, 1));
        }
        return 0;
}

/* A subscription that is enabled again skips all changes until it is refreshed. */
#define SUBSCRIPTIONS_SQL(enabled, before)                                                                             \
        "SELECT format('the subscription %I in database %I will be disabled, and forget its tables and its position'," \
        " subname, datname), format('" before                                                                          \
        "after the upgrade, and before the publisher writes again:"                                                    \
        " ALTER SUBSCRIPTION %1$I ENABLE; ALTER SUBSCRIPTION %1$I REFRESH PUBLICATION WITH (copy_data = false)',"      \
        " subname) FROM pg_subscription JOIN pg_database d ON d.oid = subdbid WHERE " enabled

int check_subscriptions(struct preview *p)
{
        if (p->layout.old.version >= UPGRADE_KEEPS_LOGICAL)
                return 0;
        TRY(preview_report_rows(
                p, PREVIEW_REFUSAL,
                SUBSCRIPTIONS_SQL("subenabled", "stop the writes on the publisher, let it catch up,"
                                                " and ALTER SUBSCRIPTION %1$I DISABLE; ")));
        return preview_report_rows(p, PREVIEW_WARNING, SUBSCRIPTIONS_SQL("NOT subenabled", ""));
}

int check_prepared(struct preview *p)
{
        return preview_report_rows(
                p, PREVIEW_REFUSAL,
                "SELECT format('pg_upgrade cannot keep the prepared transaction %L in database %I', gid, database),"
                " format('let its owner finish it, or run COMMIT PREPARED %1$L or ROLLBACK PREPARED %1$L there', gid)"
                " FROM pg_prepared_xacts ORDER BY prepared LIMIT 10");
}

int check_standbys(struct preview *p)
{
        return preview_report_rows(p, PREVIEW_REFUSAL, UPGRADE_FEW_STANDBYS_SQL);
}

int check_delay(struct preview *p)
{
        return preview_report_rows(
                p, PREVIEW_NOTE,
                "SELECT format('it is delayed by %s, so it is cloned after the upgrade, and then holds no earlier state',"
                " current_setting(name)), 'take a backup first, if you may need one of that time'"
                " FROM pg_settings WHERE name = '" DELAY_SETTING
                "' AND setting <> '0' AND pg_is_in_recovery()");
}

static void report_archiver(struct preview *p, const char *command)
{
        const struct layout *l = &p->layout;

        /* work_upgrade_stanza() cannot look into a script. */
        if (fnmatch("*pgbackrest?([\"']) *", command, FNM_EXTMATCH) == 0)
                preview_report(
                        p, PREVIEW_NOTE,
                        work_text(
                                "after the upgrade, see that pg1-path is %s, and take a full backup",
                                l->new.data_dir),
                        "failoverd runs pgBackRest's stanza-upgrade, but no earlier backup can replay the new version's WAL");
        else if (fnmatch("*@(pgbackrest|barman|wal-g|pg_probackup)*", command, FNM_EXTMATCH) == 0)
                preview_report(
                        p, PREVIEW_WARNING,
                        "after the upgrade, tell it of the new version or give it a new name for the server, and take a full backup",
                        "the backup tool in archive_command may refuse the new version's WAL, and pg_wal then grows");
        else
                preview_report(
                        p, PREVIEW_NOTE, "take a base backup after the upgrade",
                        "archiving goes on, but no earlier backup can replay the new version's WAL");
}

int check_archive(struct preview *p)
{
        char command[TEXT_SIZE];

        TRY(preview_report_rows(
                p, PREVIEW_WARNING,
                "SELECT format('%s receives WAL, and cannot go on with the new version', application_name),"
                " 'after the upgrade, set it up again from a new backup' FROM pg_stat_replication r"
                " JOIN pg_stat_activity a USING (pid, application_name) WHERE datid IS NULL AND r.state IN ('catchup', 'streaming')"
                " AND pid NOT IN (SELECT active_pid FROM pg_replication_slots WHERE slot_name ~ '^failoverd_' AND active)"));
        TRY(preview_report_rows(
                p, PREVIEW_WARNING,
                "SELECT 'pg_upgrade does not keep the times of earlier commits', 'save those that you need'"
                " WHERE current_setting('track_commit_timestamp')::bool"));
        TRY(work_ask(
                p->work, p->old,
                "SELECT concat(current_setting('archive_library', true), current_setting('archive_command'))"
                " WHERE current_setting('archive_mode') <> 'off'",
                command));
        if (command[0] != '\0')
                report_archiver(p, command);
        return 0;
}

/* A standby archives with the same program once it is the master. */
int check_pgbackrest(struct preview *p)
{
        char is_on[TEXT_SIZE];

        TRY(work_ask(p->work, p->old, "SELECT 1 WHERE current_setting('archive_mode') <> 'off'",
                     is_on));
        if (is_on[0] != '\0' && pgbackrest_rejects(p->work, trial_dir(&p->layout)))
                preview_report(
                        p, PREVIEW_REFUSAL,
                        "install a later pgBackRest, also on the host of its repository",
                        "this pgBackRest does not know PostgreSQL %u, so archiving would stop",
                        p->layout.new.version);
        return 0;
}
