/* Answers a request about a major upgrade, and removes what earlier ones have left. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "actions/postgres/jobs/preview/preview.h"
#include "system/files.h"

enum { ANSWER_FRAME_SIZE = 256 }; /* bytes of an answer besides its findings */

#define WITH_SCRATCH (HAS_SERVER | HAS_PROGRAMS | HAS_ROOM)

/* clang-format off */
static const struct {
        preview_check *check;
        unsigned needs; /* bits of enum preview_has; without them it is left out */
        const char *subject;
} checks[] = {
        { check_version,         0,                          "the version" },
        { check_programs,        HAS_VERSION,                "the programs" },
        { check_options,         HAS_VERSION,                "the options" },
        { check_data,            HAS_VERSION,                "the data directory" },
        { check_layout,          HAS_VERSION,                "the directories" },
        { check_server,          HAS_DATA,                   "the server" },
        { check_checksums,       HAS_SERVER,                 "the checksums" },
        { check_slots,           HAS_SERVER,                 "the slots" },
        { check_subscriptions,   HAS_MASTER,                 "the subscriptions" },
        { check_prepared,        HAS_MASTER,                 "the prepared transactions" },
        { check_standbys,        HAS_MASTER,                 "the standbys" },
        { check_delay,           HAS_SERVER,                 "the delay" },
        { check_archive,         HAS_MASTER,                 "the archive" },
        { check_shared_files,    HAS_SERVER,                 "the paths in settings" },
        { check_databases,       HAS_SERVER,                 "the databases" },
        { check_room,            HAS_SERVER,                 "the free space" },
        { flush_master,          HAS_MASTER,                 "the dirty pages" },
        { scratch_create,        WITH_SCRATCH,               "the new initdb" },
        { check_preloaded,       HAS_CLUSTER,                "the preloaded libraries" },
        { check_files,           HAS_CLUSTER,                "the settings and pg_hba.conf" },
        { check_copies,          HAS_CLUSTER,                "the copies of those files" },
        { check_pgbackrest,      HAS_CLUSTER,                "pgBackRest" },
        { scratch_open,          HAS_CLUSTER,                "the new server" },
        { check_defaults,        HAS_MASTER | HAS_SCRATCH,   "the defaults of settings" },
        { check_role_settings,   HAS_MASTER | HAS_SCRATCH,   "the settings of roles and databases" },
        { check_contents,        HAS_SCRATCH,                "the extensions and indexes" },
        { catalogs_note,         HAS_MASTER | HAS_SCRATCH,   "the shared catalogs" },
        { check_restore,         HAS_MASTER | HAS_SCRATCH,   "the restore of the schema" },
        { check_catalogs,        HAS_MASTER | HAS_CLUSTER,   "the restored roles and databases" },
        { check_with_pg_upgrade, HAS_MASTER | HAS_CLUSTER,   "the new cluster with pg_upgrade" },
        { flush_standby,         HAS_SERVER,                 "the dirty pages" },
};
/* clang-format on */

static bool is_refused(const struct preview *p)
{
        return json_array_size(p->findings[PREVIEW_REFUSAL]) > 0;
}

/* What cannot be checked counts as a refusal. */
static void run_checks(struct preview *p)
{
        for (size_t i = 0; i < sizeof(checks) / sizeof(checks[0]); i++) {
                if ((p->has & checks[i].needs) != checks[i].needs)
                        continue;
                if (checks[i].needs &
                    (HAS_ROOM | HAS_CLUSTER | HAS_SCRATCH)) /* the others are quick */
                        preview_tell(p, work_text("checking %s", checks[i].subject));
                if (checks[i].check(p) < 0)
                        preview_report(p, PREVIEW_REFUSAL, "correct that, and try again",
                                       "cannot check %s: %s", checks[i].subject, p->work->error);
        }
        scratch_stop(p);
        PQfinishp(&p->old);
        PQclear(p->databases);
        if ((p->has & HAS_SERVER) && !(p->has & HAS_CLUSTER))
                preview_report(p, PREVIEW_NOTE, "try again when the refusals are mended",
                               "settings, extensions and the schema are not checked yet");
}

/* --- The note: {"to": VERSION} before anything is built, and with the "answer" once a cluster is prepared. */

static json_t *read_note(const struct work *w)
{
        return json_load_file(work_state_file(w, PREVIEW_NOTE_FILE), 0, NULL);
}

static int write_note(struct work *w, unsigned to, json_t *answer)
{
        json_auto_t *note = json_pack("{s:i, s:O*}", "to", (int)to, "answer", answer);
        _cleanup_(freep) char *text = json_dumps(note, JSON_COMPACT);

        return work_write(w, work_state_file(w, PREVIEW_NOTE_FILE), text);
}

/* From the marker on, the directories are the upgrade's own. */
static bool is_upgrading(const struct work *w)
{
        return file_exists(work_state_file(w, MARKER_FILE));
}

static int clear(struct work *w, const struct layout *l)
{
        if (chdir("/") < 0)
                return work_fail_errno(w, -errno, "cannot enter /");
        TRY(scratch_end_servers(w, l));
        return layout_clear(w, l);
}

static int tidy(struct work *w, bool keeps_prepared)
{
        json_auto_t *note = read_note(w);
        int64_t to = integer_at(note, "to");
        struct layout l;

        if (is_upgrading(w) || (keeps_prepared && has_value(note, "answer")))
                return 0;
        if (to > w->settings->own->major) {
                TRY(write_note(w, (unsigned)to, NULL));
                TRY(layout_find(w, (unsigned)to, &l));
                TRY(clear(w, &l));
        }
        return work_remove(w, work_state_file(w, PREVIEW_NOTE_FILE));
}

/* A new agent gets the request again, perhaps when the upgrade has begun to use the prepared cluster. */
static json_t *find_earlier_answer(struct preview *p)
{
        json_auto_t *note = read_note(p->work);
        char superuser[DBNAME_SIZE];

        if (integer_at(note, "answer.id") != (int64_t)p->request->id ||
            (!is_upgrading(p->work) && upgrade_find_prepared(p->work, &p->layout, superuser) < 0))
                return NULL;
        return json_incref(value_at(note, "answer"));
}

/* --- Answers */

static int keep_prepared(struct preview *p, json_t *answer)
{
        const char *trial = trial_dir(&p->layout);
        int r;

        preview_tell(p, "syncing the new cluster");
        TRY(scratch_end_servers(p->work, &p->layout));
        r = dir_remove(trial);
        if (r < 0)
                return work_fail_errno(p->work, r, "cannot remove %s", trial);
        TRY(upgrade_keep_prepared(p->work, &p->layout, p->superuser));
        return write_note(p->work, p->request->to, answer);
}

static int preview(struct preview *p, json_t *answer)
{
        json_auto_t *earlier = NULL;
        struct work *w = p->work;

        TRY(layout_find(w, p->request->to, &p->layout));
        earlier = find_earlier_answer(p);
        if (earlier)
                return json_object_update(answer, earlier);
        if (is_upgrading(w))
                return work_fail(w, "an upgrade is under way on this node");
        TRY(tidy(w, false));
        TRY(write_note(w, p->request->to, NULL));
        TRY(clear(w, &p->layout));
        run_checks(p);
        TRY(json_object_set_new(answer, "findings",
                                preview_list_findings(p, PREVIEW_ANSWER_SIZE - ANSWER_FRAME_SIZE)));
        if (p->is_rehearsed)
                TRY(json_object_set_new(answer, "pause_usec",
                                        json_integer((json_int_t)schema_estimate_pause(p))));
        if (p->request->action == REQUEST_PREPARE && (p->has & HAS_MASTER) && !is_refused(p))
                return keep_prepared(p, answer);
        return tidy(w, false);
}

static int old_files(struct preview *p, json_t *answer)
{
        bool removes = p->request->action == REQUEST_REMOVE;
        const char *wal = NULL;

        TRY(upgrade_old_files(p->work, removes, answer, &wal));
        if (wal && !(removes && p->request->is_forced))
                preview_report(
                        p, p->request->is_forced ? PREVIEW_WARNING : PREVIEW_REFUSAL,
                        "archive each file that is marked .ready in its archive_status, and rename the mark to .done; "
                        "or add --force, after which no older backup can be recovered up to the upgrade",
                        "%s has WAL that was never archived", wal);
        return json_object_set_new(
                answer, "findings",
                preview_list_findings(p, PREVIEW_ANSWER_SIZE - ANSWER_FRAME_SIZE));
}

int work_preview(struct work *w)
{
        const struct upgrade_request *request = &w->order.details->request;
        struct preview p = { .work = w, .request = request, .preloaded = "" };
        json_auto_t *answer = json_pack("{s:I, s:b, s:i, s:[]}", "id", (json_int_t)request->id,
                                        "done", true, "from", (int)w->settings->own->major,
                                        "findings");
        int r;

        if (request->action == REQUEST_NONE || request->action == REQUEST_WITHDRAWN)
                return tidy(w, request->action == REQUEST_NONE);
        for (size_t i = 0; i < PREVIEW_LEVELS; i++)
                p.findings[i] = json_array();
        r = request->action == REQUEST_CHECK || request->action == REQUEST_PREPARE
                    ? preview(&p, answer)
                    : old_files(&p, answer);
        for (size_t i = 0; i < PREVIEW_LEVELS; i++)
                json_decref(p.findings[i]);
        if (r == 0 && json_dumpb(answer, w->found->answer, PREVIEW_ANSWER_SIZE - 1, JSON_COMPACT) >=
                              PREVIEW_ANSWER_SIZE)
                return work_fail(w, "the answer is too long");
        return r;
}
