/*
 * The work after a major upgrade. Every node notes it as due, since any may be the master before it is done. On a later
 * master, the jobs find nothing left to do.
 */
#include <string.h>
#include <unistd.h>

#include "actions/postgres/jobs/slots/slots.h"
#include "actions/postgres/jobs/upgrade/upgrade.h"
#include "actions/postgres/server.h"
#include "election/base/words.h"

#define RETRY (30 * USEC_PER_SEC)

static bool is_noted(const struct agent *a, const char *name)
{
        char path[PATH_SIZE + 32];

        words_print(path, sizeof(path), "%s/%s", a->settings.state_dir, name);
        return access(path, F_OK) == 0;
}

void aftermath_read(struct agent *a)
{
        a->server->aftermath = (struct aftermath){ .needs_statistics = is_noted(
                                                           a, AFTERMATH_STATISTICS),
                                                   .needs_stanza = is_noted(a, AFTERMATH_STANZA) };
}

bool aftermath_has_slots(const struct agent *a)
{
        return a->settings.own->former != 0 && is_noted(a, REVIVAL_FILE);
}

/* --- Statistics */

static bool needs_statistics(const struct agent *a)
{
        return a->server->aftermath.needs_statistics;
}

static void on_statistics(struct agent *a, struct task *t, const struct work_result *result)
{
        struct aftermath *x = &a->server->aftermath;
        char trouble[TEXT_SIZE] = "";

        (void)t;
        x->needs_statistics = !result->ok;
        if (result->ok)
                agent_log(a, "info", "all tables have statistics after the upgrade");
        else
                words_print(trouble, sizeof(trouble), "cannot rebuild the statistics: %s",
                            result->error);
        agent_warn(a, x->statistics_trouble, trouble);
        status_send(a, false);
}

const struct task_kind statistics_task = {
        .job = work_statistics,
        .interval = RETRY,
        .limit = USEC_INFINITY,
        .is_due = needs_statistics,
        .on_done = on_statistics,
};

/* --- pgBackRest */

static bool needs_stanza(const struct agent *a)
{
        return a->server->aftermath.needs_stanza;
}

static void on_stanza(struct agent *a, struct task *t, const struct work_result *result)
{
        struct aftermath *x = &a->server->aftermath;

        (void)t;
        x->needs_stanza = !result->ok;
        agent_warn(a, x->stanza_trouble, result->ok ? "" : result->error);
        status_send(a, false);
}

const struct task_kind stanza_task = {
        .job = work_upgrade_stanza,
        .interval = RETRY,
        .limit = 10 * RETRY,
        .is_due = needs_stanza,
        .on_done = on_stanza,
};

/* --- What is left for the operator */

static bool was_upgraded(const struct agent *a)
{
        return a->settings.own->former != 0;
}

static void on_remains(struct agent *a, struct task *t, const struct work_result *result)
{
        struct aftermath *x = &a->server->aftermath;

        if (!result->ok)
                return;
        x->version_left = result->found->version;
        agent_warn(a, x->backup_trouble, result->found->doubt);
        if (x->version_left == 0 && x->backup_trouble[0] == '\0')
                t->again = INSTANT_FOREVER;
        status_send(a, false);
}

const struct task_kind remains_task = {
        .job = work_find_remains,
        .interval = RETRY,
        .limit = RETRY,
        .is_due = was_upgraded,
        .on_done = on_remains,
};

static void note(struct status *s, const char *code, const char *text)
{
        findings_add(&s->facts.findings, code, true, text);
}

/* All are notes. If archiving stays stuck, archive.c raises the alarm. */
void aftermath_describe(const struct agent *a, struct status *s)
{
        const struct aftermath *x = &a->server->aftermath;
        const struct own_settings *own = a->settings.own;
        char text[TEXT_SIZE];

        if (server_role(a) == ROLE_PRIMARY) {
                if (x->needs_statistics)
                        note(s, "statistics",
                             x->statistics_trouble[0]
                                     ? x->statistics_trouble
                                     : "statistics are being rebuilt after the upgrade, so queries may be slow");
                note(s, "stanza", x->stanza_trouble);
        }
        note(s, "backup_path", x->backup_trouble);
        if (own->ignores_commands)
                note(s, "old_commands",
                     "start_command and stop_command are ignored while they name a former version of PostgreSQL");
        if (x->version_left == 0)
                return;
        words_print(
                text, sizeof(text),
                "the files of PostgreSQL %u are still there; take a backup, then run: failoverctl upgrade %s --remove-old",
                x->version_left, a->settings.service);
        note(s, "old_files", text);
}
