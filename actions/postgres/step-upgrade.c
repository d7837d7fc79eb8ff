/* The step "upgrade": reads its arguments, and runs one phase between two updates of the marker. */
#include <string.h>

#include "actions/postgres/jobs/upgrade/upgrade.h"
#include "actions/postgres/stages.h"
#include "system/json.h"

#define UPGRADE_LIMIT (60 * USEC_PER_SEC) /* without progress */

enum { VERSION_MAX = 1000 };

struct phase {
        step_stage *run;
        bool begins_marker;
        bool advances_marker;
};

/* clang-format off */
static const struct phase phases[UPGRADE_PHASES] = {
        [UPGRADE_READY]    = { .run = phase_ready },
        [UPGRADE_STOP]     = { .run = phase_stop, .begins_marker = true, .advances_marker = true },
        [UPGRADE_SETTLE]   = { .run = phase_settle, .begins_marker = true, .advances_marker = true },
        [UPGRADE_CONVERT]  = { .run = phase_convert, .advances_marker = true },
        [UPGRADE_LINK]     = { .run = phase_link, .advances_marker = true },
        [UPGRADE_CONCLUDE] = { .run = phase_conclude },
};
/* clang-format on */

/* --- Arguments */

static bool take_version(const json_t *value, unsigned *ret)
{
        json_int_t version = json_integer_value(value);

        *ret = (unsigned)version;
        return version > 0 && version <= VERSION_MAX && version_facts(*ret);
}

static const char *take_outcome(const json_t *args, struct upgrade_order *o)
{
        const json_t *versions = value_at(args, "versions");

        if (!take_version(json_array_get(versions, json_array_size(versions) - 1), &o->in_force))
                return "versions must be a list of major versions from 13 on";
        o->is_committed = bool_at(args, "committed");
        o->is_linked = bool_at(args, "linked");
        return NULL;
}

static const char *take_checkpoint(const json_t *args, struct upgrade_order *o)
{
        const char *system_id = text_at(args, "system_id");

        if (integer_at(args, "checkpoint") <= 0 || integer_at(args, "timeline") <= 0 ||
            integer_at(args, "timeline") > UINT32_MAX || system_id[0] == '\0' ||
            strlen(system_id) >= sizeof(o->system_id))
                return "checkpoint, timeline or system_id is missing";
        o->checkpoint = (uint64_t)integer_at(args, "checkpoint");
        o->timeline = (uint32_t)integer_at(args, "timeline");
        memcpy(o->system_id, system_id, strlen(system_id) + 1);
        return NULL;
}

const char *step_upgrade_take_args(struct step *s, const json_t *args)
{
        struct upgrade_order *o = &s->notes->details.upgrade;

        for (enum upgrade_phase phase = UPGRADE_READY; phase < UPGRADE_PHASES; phase++)
                if (is_at(args, "phase", upgrade_phase_name(phase)))
                        o->phase = phase;
        if (!phases[o->phase].run)
                return "unknown phase";
        if (integer_at(args, "upgrade") <= 0)
                return "upgrade must be a number above 0";
        o->id = (uint64_t)integer_at(args, "upgrade");
        if (o->phase == UPGRADE_CONCLUDE)
                return take_outcome(args, o);
        if (!take_version(value_at(args, "from"), &o->from) ||
            !take_version(value_at(args, "to"), &o->to) || o->from >= o->to)
                return "from and to must be major versions from 13 on, and to must be the higher one";
        if (o->phase == UPGRADE_LINK && !s->order.has_primary)
                return "primary is missing";
        return o->phase == UPGRADE_SETTLE || o->phase == UPGRADE_LINK ? take_checkpoint(args, o)
                                                                      : NULL;
}

/* --- The marker */

static enum progress change_marker(struct agent *a, struct step *s, work_job *job)
{
        enum progress progress = stage_work(a, s, job);

        if (progress != STEP_WAIT) {
                server_read_marker(a);
                status_send(a, false);
        }
        return progress;
}

static enum progress run_phase(struct agent *a, struct step *s, const struct phase *p)
{
        enum progress progress = p->run(a, s);

        return progress == STEP_DONE ? STEP_NEXT : progress;
}

static enum progress upgrade_stages(struct agent *a, struct step *s)
{
        const struct phase *p = &phases[s->notes->details.upgrade.phase];

        STAGES(s) {
                if (p->begins_marker)
                        RUN(s, change_marker(a, s, work_marker_begin));
                RUN(s, run_phase(a, s, p));
                if (p->advances_marker)
                        RUN(s, change_marker(a, s, work_marker_advance));
        }
        return STEP_NEXT;
}

const struct step_kind step_upgrade = {
        .run = upgrade_stages,
        .limit = UPGRADE_LIMIT,
        .is_patient = true,
};
