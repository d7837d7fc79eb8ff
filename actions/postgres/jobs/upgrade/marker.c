/* Reads and writes the marker of an upgrade. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/jobs/upgrade/upgrade.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/json.h"

/* A server exits if it cannot create a socket, and names the directory. */
#define BAR_LINE "unix_socket_directories = '/failoverd/is/upgrading/this/database'\n"

#define PATH(member) { #member, offsetof(struct layout, member) }

static const struct {
        const char *key;
        size_t offset;
} paths[] = {
        PATH(real),  PATH(home),    PATH(kept),      PATH(scratch),
        PATH(built), PATH(old_wal), PATH(built_wal), PATH(wal),
};

const char *upgrade_phase_name(enum upgrade_phase phase)
{
        static const char *const names[UPGRADE_PHASES] = {
                [UPGRADE_NONE] = "",
                [UPGRADE_READY] = "ready",
                [UPGRADE_STOP] = "stop",
                [UPGRADE_SETTLE] = "settle",
                [UPGRADE_CONVERT] = "convert",
                [UPGRADE_LINK] = "link",
                [UPGRADE_CONCLUDE] = "conclude",
        };

        return names[phase];
}

static int parse(const json_t *object, struct marker *ret)
{
        struct marker m = { .id = (uint64_t)integer_at(object, "id"),
                            .is_unlinked = bool_at(object, "unlinked") };

        for (enum upgrade_phase phase = UPGRADE_NONE; phase < UPGRADE_PHASES; phase++)
                if (is_at(object, "phase", upgrade_phase_name(phase)))
                        m.phase = phase;
        TRY(installation_from_json(value_at(object, "old"), &m.layout.old));
        TRY(installation_from_json(value_at(object, "new"), &m.layout.new));
        for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
                const char *path = json_string_value(value_at(object, paths[i].key));

                if (!path || strlen(path) >= PATH_SIZE)
                        return -EBADMSG;
                memcpy((char *)&m.layout + paths[i].offset, path, strlen(path) + 1);
        }
        *ret = m;
        return 0;
}

int marker_load(const struct settings *s, struct marker *ret)
{
        _cleanup_(freep) char *text = NULL;
        char path[PATH_SIZE + 16];
        json_t *object;
        int r;

        words_print(path, sizeof(path), "%s/" MARKER_FILE, s->state_dir);
        TRY(file_read(path, &text));
        object = json_loads(text, 0, NULL);
        r = parse(object, ret);
        json_decref(object);
        return r;
}

int marker_read(struct work *w, struct marker *ret)
{
        uint64_t id = w->order.details->upgrade.id;
        int r = marker_load(w->settings, ret);

        if (r == -ENOENT)
                return work_fail(w, "upgrade %" PRIu64 " has not stopped this database", id);
        if (r < 0)
                return work_fail_errno(w, r, "cannot read %s", work_state_file(w, MARKER_FILE));
        if (ret->id != id)
                return work_fail(w, "upgrade %" PRIu64 " is not concluded here yet", ret->id);
        return 0;
}

int marker_write(struct work *w, const struct marker *m)
{
        json_t *object = json_pack("{s:I, s:b, s:s, s:o, s:o}", "id", (json_int_t)m->id, "unlinked",
                                   m->is_unlinked, "phase", upgrade_phase_name(m->phase), "old",
                                   installation_to_json(&m->layout.old), "new",
                                   installation_to_json(&m->layout.new));
        _cleanup_(freep) char *text = NULL;
        int r = 0;

        for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++)
                r |= json_object_set_new(object, paths[i].key,
                                         json_string((const char *)&m->layout + paths[i].offset));
        text = r == 0 ? json_dumps(object, JSON_INDENT(1)) : NULL;
        json_decref(object);
        if (!text)
                return work_fail(w, "a path of the database is not valid UTF-8");
        return work_write(w, work_state_file(w, MARKER_FILE), text);
}

int marker_remove(struct work *w)
{
        return work_remove(w, work_state_file(w, MARKER_FILE));
}

static void fail_at_first(const char *text, const char *remedy, void *userdata)
{
        struct work *w = userdata;

        if (w->error[0] == '\0')
                (void)work_fail(w, "%s: %s", text, remedy);
}

int work_marker_begin(struct work *w)
{
        const struct upgrade_order *order = &w->order.details->upgrade;
        struct marker m = { .id = order->id };

        if (file_exists(work_state_file(w, MARKER_FILE)))
                return marker_read(w, &m);
        if (order->from != w->settings->own->major)
                return work_fail(w, "this node has version %u, not %u", w->settings->own->major,
                                 order->from);
        TRY(layout_find(w, order->to, &m.layout));
        if (layout_check(w, &m.layout, fail_at_first, w) > 0)
                return -EIO;
        return marker_write(w, &m);
}

int work_marker_advance(struct work *w)
{
        enum upgrade_phase phase = w->order.details->upgrade.phase;
        struct marker m = { 0 };

        TRY(marker_read(w, &m));
        if (m.phase >= phase)
                return 0;
        m.phase = phase;
        return marker_write(w, &m);
}

int marker_bar_starts(struct work *w)
{
        const char *path = work_file(w, WORK_REPLICATION_CONF);
        _cleanup_(freep) char *text = NULL;

        TRY(work_include_conf(w, w->settings->data_dir));
        TRY(work_clean_auto_conf(w, w->settings->data_dir,
                                 (const char *const[]){ "unix_socket_directories", NULL }));
        TRY(work_read_or_empty(w, path, &text));
        return strstr(text, BAR_LINE) ? 0
                                      : work_write_if_new(w, path, work_text("%s" BAR_LINE, text));
}

int marker_lift_bar(struct work *w, const char *dir)
{
        const char *path = work_text("%s/" WORK_REPLICATION_CONF, dir), *bar;
        _cleanup_(freep) char *text = NULL;

        TRY(work_read_or_empty(w, path, &text));
        bar = strstr(text, BAR_LINE);
        return bar ? work_write(
                             w, path,
                             work_text("%.*s%s", (int)(bar - text), text, bar + strlen(BAR_LINE)))
                   : 0;
}
