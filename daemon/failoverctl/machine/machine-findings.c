/* The list of findings, and the check for free space that several parts use. */
#include <errno.h>
#include <libgen.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>

#include "daemon/failoverctl/machine/machine.h"
#include "election/base/memory.h"

void machine_done(struct machine *m)
{
        free(m->list);
        *m = (struct machine){ 0 };
}

void machine_find(struct machine *m, enum machine_verdict verdict, const char *format, ...)
{
        struct machine_finding *f;
        va_list ap;

        MUST_GROW(m->list, m->n, m->n_max);
        f = &m->list[m->n++];
        f->verdict = verdict;
        va_start(ap, format);
        (void)vsnprintf(f->text, sizeof(f->text), format, ap); /* may be cut */
        va_end(ap);
}

void machine_look_at_room(struct machine *m, const char *dir, uint64_t wanted)
{
        char path[CONF_VALUE_MAX], room_text[32], wanted_text[32];
        struct statvfs fs;
        uint64_t room;
        int r;

        (void)snprintf(path, sizeof(path), "%s", dir);
        while ((r = statvfs(path, &fs)) < 0 && errno == ENOENT && strcmp(path, "/") != 0)
                (void)dirname(path); /* cuts it in place */
        if (r < 0) {
                machine_find(m, MACHINE_UNKNOWN, "free space for %s: %s", dir, strerror(errno));
                return;
        }
        room = (uint64_t)fs.f_bavail * fs.f_frsize;
        machine_find(m, room < wanted ? MACHINE_WRONG : MACHINE_GOOD, "%s free for %s%s%s",
                     ctl_print_bytes(room, room_text), dir,
                     room < wanted ? ", which may need " : "",
                     room < wanted ? ctl_print_bytes(wanted, wanted_text) : "");
}
