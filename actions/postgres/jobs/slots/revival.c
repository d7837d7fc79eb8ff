/*
 * pg_upgrade drops all physical slots. Each node notes its own, with their tags, and creates them again as soon as the
 * new server runs. They then keep WAL from its last checkpoint on, which is the first one of the new version.
 */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/slots/slots.h"
#include "system/files.h"
#include "system/io.h"

/* How the server's ReplicationSlotOnDisk has begun since 9.4. */
struct slot_on_disk {
        uint32_t magic, checksum, version, length;
        char name[SLOT_NAME_SIZE];
        uint32_t database; /* 0: a physical slot */
        uint32_t persistency; /* 0: it outlasts its session */
        uint32_t xmin, catalog_xmin;
        uint64_t restart;
};

enum { SLOT_MAGIC = 0x1051CA1 };

/* Appends "NAME KEEPS_WAL TAG". */
static void put_slot(struct buffer *b, const char *dir, const char *name)
{
        _cleanup_(closep) int fd = open(work_text("%s/%s/state", dir, name), O_RDONLY | O_CLOEXEC);
        _cleanup_(freep) char *tag = NULL;
        struct slot_on_disk slot;

        if (fd < 0 || read(fd, &slot, sizeof(slot)) != sizeof(slot) || slot.magic != SLOT_MAGIC ||
            slot.database != 0 || slot.persistency != 0 || strchr(name, '.') ||
            strcmp(name, "pg_conflict_detection") == 0)
                return;
        (void)file_read(work_text("%s/%s/" SLOTS_TAG, dir, name), &tag); /* it may have none */
        buffer_put_text(b, work_text("%s %c %.*s\n", name, slot.restart != 0 ? 't' : 'f',
                                     tag ? (int)strcspn(tag, "\n") : 0, tag ? tag : ""));
}

int revival_note(struct work *w, const char *data_dir)
{
        const char *dir = work_text("%s/pg_replslot", data_dir);
        _cleanup_(buffer_done) struct buffer b = { 0 };
        _cleanup_(closedirp) DIR *d = opendir(dir);
        const struct dirent *e;

        while (d && (e = readdir(d)))
                put_slot(&b, dir, e->d_name);
        buffer_put_u8(&b, '\0');
        return work_write(w, work_state_file(w, REVIVAL_FILE), (const char *)b.bytes);
}

struct noted {
        char name[SLOT_NAME_SIZE];
        char keeps_wal;
        const char *tag;
};

static bool parse(const char *line, struct noted *ret)
{
        int n = 0;

        if (sscanf(line, "%63[a-z0-9_] %c%n", ret->name, &ret->keeps_wal, &n) != 2)
                return false;
        ret->tag = line + n;
        return true;
}

static int create(struct work *w, PGconn *conn, const struct noted *slot)
{
        char answer[TEXT_SIZE];

        return work_ask(
                w, conn,
                work_text("SELECT pg_create_physical_replication_slot('%s', %s) WHERE NOT EXISTS"
                          " (SELECT FROM pg_replication_slots WHERE slot_name = '%s')",
                          slot->name, slot->keeps_wal == 't' ? "true" : "false", slot->name),
                answer);
}

/* With its old limit, a copy would seem to have been moved by a reader. */
static void tag(struct slots *slots, const struct noted *noted)
{
        struct slot *slot = slots_find(slots, noted->name);

        if (!slot || slot->tag.role != SLOT_UNTAGGED || !slot_tag_parse(noted->tag, &slot->tag))
                return;
        slot->tag.limit = slot->restart;
        slot->tag.fetched = 0;
}

int revival_run(struct work *w, PGconn *conn)
{
        const char *path = work_state_file(w, REVIVAL_FILE);
        struct survey ours = { .conn = conn };
        _cleanup_(freep) char *text = NULL;
        struct noted noted;
        int r;

        if (!file_exists(path))
                return 0;
        TRY(work_read(w, path, &text));
        for (const char *line = text; *line; line = text_next_line(line)) {
                if (!parse(line, &noted) || create(w, conn, &noted) == 0)
                        continue;
                if (PQstatus(conn) != CONNECTION_OK)
                        return work_fail(w, "the connection was lost");
                work_log("warning", "cannot create slot %s again: %s", noted.name, w->error);
                w->error[0] = '\0';
        }
        r = survey_ours(w, &ours, false);
        for (const char *line = text; r == 0 && *line; line = text_next_line(line))
                if (parse(line, &noted))
                        tag(&ours.slots, &noted);
        if (r == 0 && ours.slots.n > 0)
                r = survey_save(w, &ours.slots);
        slots_done(&ours.slots);
        return r < 0 ? r : work_remove(w, path);
}

int work_revive_slots(struct work *w)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;

        TRY(work_connect_locally(w, NULL, NULL, &conn));
        return revival_run(w, conn);
}
