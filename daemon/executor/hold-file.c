/* The hold in a file, with what each thing that is held has to say in it. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/base/journal.h"
#include "daemon/executor/files.h"
#include "daemon/executor/holding.h"
#include "daemon/executor/internal.h"
#include "election/base/try.h"

enum {
        HOLD_FILE_MAX = 4096, /* bytes; a file that is longer is not ours */
};

static void print_name(const struct service *s, char ret[static NOTE_NAME_SIZE])
{
        /* fits: names are shorter than NAME_SIZE */
        (void)snprintf(ret, NOTE_NAME_SIZE, "%s.hold", s->conf->name);
}

static json_t *content_of(const struct service *s)
{
        const struct hold *hold = &s->hold;
        json_t *file = json_pack(
                "{s:s, s:I, s:I, s:I, s:I, s:I, s:s, s:o*}", "service", s->conf->name, "epoch",
                (json_int_t)hold->epoch, "incarnation", (json_int_t)hold->incarnation, "demote_at",
                (json_int_t)hold->demote_at.usec, "close_by", (json_int_t)hold->close_by.usec,
                "ttl", (json_int_t)hold->ttl, "boot_id", s->executor->boot_id, "respite",
                hold->is_respite ? json_true() : NULL);

        if (file && holdings_save(s, file) == 0)
                return file;
        json_decref(file);
        return NULL;
}

/*
 * A renewal changes only digits, and a new file would cost several times as much. No signal can tear
 * a write within one page, and only our successor reads the file.
 */
static bool overwrite(const struct service *s, const json_t *content)
{
        char text[HOLD_FILE_MAX];
        size_t n = json_dumpb(content, text, sizeof(text), JSON_COMPACT);
        struct stat file;

        return s->hold_fd >= 0 && n > 0 && n <= sizeof(text) && fstat(s->hold_fd, &file) == 0 &&
               file.st_nlink > 0 && file.st_size == (off_t)n &&
               pwrite(s->hold_fd, text, n, 0) == (ssize_t)n;
}

void hold_file_close(struct service *s)
{
        if (s->hold_fd >= 0)
                (void)close(s->hold_fd); /* every write was checked */
        s->hold_fd = -1;
}

static int replace(struct service *s, json_t *content)
{
        char name[NOTE_NAME_SIZE];

        print_name(s, name);
        hold_file_close(s);
        TRY(files_write_note(s->executor, name, json_incref(content), JSON_COMPACT, 0644));
        s->has_hold_file = true;
        /* If this fails, the next renewal replaces the file again. */
        s->hold_fd = openat(s->executor->run_fd, name, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
        return 0;
}

void hold_file_write(struct service *s)
{
        json_t *content = content_of(s);
        int r = overwrite(s, content) ? 0 : replace(s, content);

        json_decref(content);
        if (r == 0) {
                s->is_hold_file_extended = hold_is_extended(&s->hold, clock_now());
                return;
        }
        (void)log_warning(r, "cannot write the hold file of %s", s->conf->name);
        /* K3, K8: no successor may adopt an extended hold that has been replaced. */
        if (s->is_hold_file_extended && !hold_is_extended(&s->hold, clock_now()))
                hold_file_remove(s);
}

void hold_file_remove(struct service *s)
{
        char name[NOTE_NAME_SIZE];

        if (!s->has_hold_file)
                return;
        hold_file_close(s);
        print_name(s, name);
        if (unlinkat(s->executor->run_fd, name, 0) < 0 && errno != ENOENT)
                (void)log_warning(-errno, "cannot remove %s/%s", s->executor->conf->node.run_dir,
                                  name);
        else
                s->has_hold_file = false;
}

static json_t *read_object(struct service *s)
{
        char name[NOTE_NAME_SIZE], text[HOLD_FILE_MAX];
        ssize_t n;
        int fd;

        print_name(s, name);
        fd = openat(s->executor->run_fd, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
        if (fd < 0)
                return NULL;
        s->has_hold_file = true;
        n = read(fd, text, sizeof(text));
        (void)close(fd); /* only read from */
        return n > 0 ? json_loadb(text, (size_t)n, 0, NULL) : NULL;
}

static bool read_hold(const struct service *s, const json_t *object, struct hold *ret)
{
        const char *service = message_get_string(object, "service");
        const char *boot_id = message_get_string(object, "boot_id");

        if (!service || strcmp(service, s->conf->name) != 0)
                return false;
        if (!boot_id || strcmp(boot_id, s->executor->boot_id) != 0)
                return false;
        ret->ttl = s->conf->ttl;
        (void)message_get_u64(object, "ttl", &ret->ttl); /* older ones do not say it */
        ret->is_respite = message_is_true(object, "respite");
        return message_get_u64(object, "epoch", &ret->epoch) &&
               message_get_u64(object, "incarnation", &ret->incarnation) &&
               message_get_u64(object, "demote_at", &ret->demote_at.usec) &&
               message_get_u64(object, "close_by", &ret->close_by.usec) &&
               ret->demote_at.usec <= ret->close_by.usec &&
               !hold_is_too_long(ret, ret->ttl, clock_now());
}

enum hold_file hold_file_read(struct service *s)
{
        json_t *object = read_object(s);
        struct instant now = clock_now();
        struct hold hold = { 0 }; /* a successor does not suspend */

        if (!read_hold(s, object, &hold)) {
                json_decref(object);
                return HOLD_FILE_NONE;
        }
        s->hold = hold;
        s->is_hold_file_extended = hold_is_extended(&hold, now);
        holdings_load(s, object);
        json_decref(object);
        return instant_reached(s->hold.close_by, now) ? HOLD_FILE_OVER : HOLD_FILE_LIVE;
}
