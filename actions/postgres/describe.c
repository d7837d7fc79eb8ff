/* What the agent tells of a PostgreSQL server. */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/upgrade/upgrade.h"
#include "actions/postgres/server.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/io.h"

#define USUAL_SPEED (UINT64_C(128) << 20) /* bytes of WAL that are replayed in a second */

enum { CONTROL_CHECKPOINT_OFFSET = 32 }; /* of checkPoint in PostgreSQL's ControlFileData */

static bool is_of_another_version(const struct agent *a)
{
        const struct findings *disk = &a->server->directory;

        if (a->server->view.known)
                return a->server->view.version / 10000 != a->settings.own->major;
        return a->watch.state == WATCH_NONE && a->watch.inspected && disk->version != 0 &&
               disk->version != a->settings.own->major;
}

/* The member at @address, or the address itself; two members may share one in a test. */
static const char *upstream_name(const struct agent *a)
{
        const struct settings *s = &a->settings;

        if (a->server->view.leads)
                return upstream_member.name;
        for (size_t i = 0; i < s->n_members; i++)
                if (strcmp(s->members[i].address, a->server->view.upstream) == 0 &&
                    s->members[i].port == a->server->view.upstream_port)
                        return s->members[i].name;
        return a->server->view.upstream;
}

/* Nothing runs here: what its directory says. */
static void describe_stopped(const struct agent *a, struct status *s)
{
        const struct findings *disk = &a->server->directory;

        if (!a->watch.inspected)
                return;
        if (is_of_another_version(a))
                s->state = "foreign";
        else if (disk->absent)
                s->state = "absent";
        /* A new node must learn that the service has been upgraded before it is cloned. */
        s->version = (disk->absent ? a->settings.own->major : disk->version) * 10000;
        if (!disk->has_control)
                return;
        s->facts.clean = controldata_is_clean(&disk->control);
        snprintf(s->system_id, sizeof(s->system_id), "%s", disk->control.system_id);
        s->timeline = disk->control.timeline;
        s->lsn = disk->control.checkpoint;
        if (disk->control.recovery_end_timeline >= s->timeline &&
            disk->control.recovery_end > s->lsn) {
                s->timeline = disk->control.recovery_end_timeline;
                s->lsn = disk->control.recovery_end;
        }
}

static const char *restore_trouble(const struct view *v)
{
        if (!v->has_target)
                return "";
        return v->paused
                       ? "a restored backup has reached its recovery target, and waits for \"failoverctl restore --open\""
                       : "a restored backup is recovering to its target";
}

/* A snapshot leaves no mark, except that its checkpoint is older than the one at which the server stopped. */
static bool has_gone_back(const struct agent *a, const char *control)
{
        _cleanup_(closep) int fd = -1;
        uint64_t checkpoint;

        if (a->watch.state != WATCH_NONE || !a->watch.inspected || a->step)
                return false;
        fd = open(control, O_RDONLY | O_CLOEXEC);
        return fd >= 0 &&
               pread(fd, &checkpoint, sizeof(checkpoint), CONTROL_CHECKPOINT_OFFSET) ==
                       sizeof(checkpoint) &&
               checkpoint < a->server->directory.control.checkpoint;
}

/* Restore tools remove the control file first, and write it last. */
static bool is_restoring(const struct agent *a)
{
        char control[PATH_SIZE + 32];

        if (a->server->view.known || a->disk.state != DISK_WELL)
                return a->server->view.has_target;
        words_print(control, sizeof(control), "%s/global/pg_control", a->settings.data_dir);
        return restore_is_pending(&a->settings) ||
               (a->server->directory.has_control &&
                (!file_exists(control) || has_gone_back(a, control)));
}

static bool is_unchecked(const struct agent *a)
{
        return a->server->is_unchecked && a->server->view.in_recovery;
}

static const char *copy_trouble(const struct agent *a)
{
        return is_unchecked(a) ? "its clone may lack databases" : "";
}

/* The most pressing first. A healthy database may have findings too. */
static void list_findings(const struct agent *a, struct status *s)
{
        const struct server *server = a->server;
        char port[TEXT_SIZE] = "";

        if (!server->view.known && watch_sees_other_port(a))
                snprintf(port, sizeof(port), PIDFILE_OTHER_PORT, a->watch.port, a->settings.port);
        status_find(s, "port", port);
        status_find(s, "recovery", recovery_trouble(a));
        status_find(s, "restore", restore_trouble(&server->view));
        status_find(s, "clone", copy_trouble(a));
        status_find(s, "health", a->health.reason);
        status_find(s, "disk", a->disk.reason);
        status_find(s, "login", access_trouble(a));
        status_find(s, "upstream", upstream_trouble(a));
        status_find(s, "sync_delay", a->sync.found.delay);
        status_find(s, "fitness", server->fitness.text);
        status_find(s, "unused_slots", server->idle_slots.warnings[HARM_WAL]);
        status_find(s, "slot_xmin", server->idle_slots.warnings[HARM_VACUUM]);
        status_find(s, "invalid_slots", server->idle_slots.warnings[HARM_INVALID]);
        status_find(s, "archive", server->archive_warning);
        status_find(s, "unarchived_wal", server->archive.warning);
        status_find(s, "failover_slots", server->logical.warning);
        status_find(s, "user_slots", server->user_slots.warning);
        status_find(s, "programs", server->programs_warning);
}

static void describe_alive(const struct agent *a, struct status *s)
{
        const struct view *v = &a->server->view;

        if (a->watch.state == WATCH_ALIVE && !a->watch.stuck && is_of_another_version(a))
                s->state = "foreign";
        s->healthy = s->healthy && !a->server->fitness.is_short && !v->has_target &&
                     !is_unchecked(a);
        list_findings(a, s);
        if (!v->known && a->server->crash.end != 0 && !a->server->crash.is_of_hang) {
                s->role = "primary";
                snprintf(s->system_id, sizeof(s->system_id), "%s", a->server->crash.system_id);
                s->timeline = a->server->crash.timeline;
                s->lsn = a->server->crash.end;
                s->facts.replay_left = 1 + replay_time_left(&a->server->speed, USUAL_SPEED);
        }
        /* That is what it is about to be, and what makes the master order the step "restart". */
        if (latch_awaits_step(a) && !a->closing.active) {
                s->state = "running";
                s->role = "standby";
        }
        if (!v->known)
                return;
        s->streaming = v->streaming && !v->is_set_by_others && !is_unchecked(a);
        s->frozen = v->frozen;
        s->facts.failover_slots = v->in_recovery ? a->server->logical.n_ready
                                                 : a->server->logical.n_own;
        s->facts.deposed = v->deposed;
        s->facts.has_more = v->has_more;
        s->facts.delay = v->delay;
        s->facts.awaits_delay = v->awaits_delay && !v->receiver;
        if (v->in_recovery && v->delay == 0)
                s->facts.replay_left = replay_time_left(&a->server->speed, USUAL_SPEED);
        s->facts.replay_paused = v->paused;
        s->facts.reads_archive = v->in_recovery && v->has_archive && !v->receiver;
        s->facts.replayed_time = v->in_recovery ? v->replayed_time : 0;
        words_print(s->facts.pending_restart, FACT_TEXT_SIZE, "%s", a->server->pending_restart);
        snprintf(s->system_id, sizeof(s->system_id), "%s", v->system_id);
        s->timeline = v->timeline;
        s->lsn = v->lsn;
        if (crash_is_silent(a)) {
                s->facts.has_more = a->server->crash.end == 0;
                s->lsn = a->server->crash.end > v->lsn ? a->server->crash.end : v->lsn;
        }
        s->replayed = v->replayed;
        s->version = v->version;
        snprintf(s->upstream, sizeof(s->upstream), "%s", upstream_name(a));
}

static void describe_upgrade(const struct agent *a, struct status *s)
{
        const struct marked *marked = &a->server->marked;

        s->facts.upgrades = true;
        s->facts.upgrade = marked->id;
        aftermath_describe(a, s);
        if (marked->id == 0)
                return;
        words_print(s->facts.upgrade_phase, FACT_TEXT_SIZE, "%s",
                    upgrade_phase_name(marked->phase));
        status_find_as(s, "upgrade", true, marked->trouble);
        s->facts.restoring = false;
        if (a->watch.state == WATCH_NONE)
                s->state = "down";
}

void server_add_to_status(const struct agent *a, json_t *status)
{
        const struct settings *s = &a->settings;

        if (s->own->former != 0) /* for the executor, which may not read our directory */
                (void)json_object_set_new(status, "installation",
                                          json_pack("{s:i, s:s, s:s, s:s}", "version",
                                                    (int)s->own->major, "data_dir", s->data_dir,
                                                    "bin_dir", s->bin_dir, "config_file",
                                                    s->own->config_file));
}

void server_describe(const struct agent *a, struct status *ret)
{
        ret->facts.restoring = is_restoring(a);
        words_print(ret->facts.local_slots, FACT_TEXT_SIZE, "%s", a->server->user_slots.local);
        if (a->watch.state == WATCH_NONE)
                describe_stopped(a, ret);
        else
                describe_alive(a, ret);
        describe_upgrade(a, ret);
        unlogged_describe(a, ret);
        ret->facts.passwordless = a->settings.passfile[0] == '\0' && !a->settings.trusts_members;
}

void server_position(const struct agent *a, struct position *ret)
{
        const struct controldata *disk = &a->server->directory.control;

        if (a->watch.state == WATCH_ALIVE || a->watch.stuck)
                *ret = (struct position){ .timeline = a->server->view.timeline,
                                          .lsn = a->server->view.lsn };
        else if (a->watch.inspected && controldata_is_clean(disk))
                *ret = (struct position){ .timeline = disk->timeline, .lsn = disk->checkpoint };
        else
                /* after a crash, the WAL goes on beyond the last checkpoint */
                *ret = (struct position){ 0 };
}

const char *server_trouble(const struct agent *a)
{
        return *recovery_trouble(a) ? recovery_trouble(a) : access_trouble(a);
}
