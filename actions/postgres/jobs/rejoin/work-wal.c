/* pg_waldump does the reading: it comes with the server, and knows the records of its version. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actions/agent/jobs/evidence.h"
#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/rejoin/rejoin.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/files.h"

enum {
        SEGMENTS_MAX = 64, /* that are kept as evidence, the oldest first */
};

/* --- Files */

struct segments {
        char first[SEGMENT_NAME + 1];
        char last[SEGMENT_NAME + 1]; /* the one that was written last */
        struct timespec last_time;
};

static bool is_segment(const char *name)
{
        return strlen(name) == SEGMENT_NAME && strspn(name, "0123456789ABCDEF") == SEGMENT_NAME;
}

static bool is_segment_from(const char *name, const char *first)
{
        return is_segment(name) && strncmp(name, first, 8) == 0 && strcmp(name, first) >= 0;
}

static bool is_later(const struct timespec *a, const struct timespec *b)
{
        return a->tv_sec != b->tv_sec ? a->tv_sec > b->tv_sec : a->tv_nsec > b->tv_nsec;
}

/* Finds the file that was written last. Those with later names are preallocated. */
static void find_last(const struct dirent *const *entries, int n, const char *wal,
                      struct segments *s)
{
        char path[PATH_SIZE * 2];
        struct stat st;

        for (int i = 0; i < n; i++) {
                if (!is_segment_from(entries[i]->d_name, s->first))
                        continue;
                (void)snprintf(path, sizeof(path), "%s/%s", wal, entries[i]->d_name);
                if (stat(path, &st) < 0 || !is_later(&st.st_mtim, &s->last_time))
                        continue;
                s->last_time = st.st_mtim;
                (void)snprintf(s->last, sizeof(s->last), "%.24s", entries[i]->d_name);
        }
}

static unsigned copy_segments(struct dirent *const *entries, int n, const char *wal,
                              const struct segments *s, const char *to)
{
        char from_path[PATH_SIZE * 2], to_path[PATH_SIZE * 2];
        unsigned n_copied = 0;

        for (int i = 0; i < n && n_copied < SEGMENTS_MAX; i++) {
                const char *name = entries[i]->d_name;

                if (!is_segment_from(name, s->first) || strcmp(name, s->last) > 0)
                        continue;
                (void)snprintf(from_path, sizeof(from_path), "%s/%s", wal, name);
                (void)snprintf(to_path, sizeof(to_path), "%s/%s", to, name);
                if (file_copy(from_path, to_path) < 0) {
                        work_log("warning", "cannot save the diverged WAL from %s onward in %s",
                                 name, to);
                        break;
                }
                n_copied++;
        }
        return n_copied;
}

void wal_evidence_path(const struct work *w, uint32_t timeline, char ret[static WAL_EVIDENCE_SIZE])
{
        (void)snprintf(ret, WAL_EVIDENCE_SIZE, "%s/" EVIDENCE_DIR "/%020" PRIu64 "-%08" PRIX32,
                       w->settings->state_dir, w->order.epoch, timeline);
}

bool wal_keep(struct work *w, const struct wal_span *span, const char *dir)
{
        const char *evidence = work_state_file(w, EVIDENCE_DIR);
        const char *wal = work_file(w, "pg_wal");
        struct dirent **entries = NULL;
        struct segments s = { 0 };
        unsigned n_copied;
        int n;

        lsn_name_segment(span->timeline, span->begin, w->found->control.segment_size, s.first);
        (void)dir_make(evidence, 0700); /* copying tells if it is not there */
        (void)dir_make(dir, 0700);
        n = scandir(wal, &entries, NULL, alphasort);
        find_last((const struct dirent *const *)entries, n, wal, &s);
        n_copied = copy_segments(entries, n, wal, &s, dir);
        if (n_copied == 0)
                work_log("warning",
                         "cannot save the diverged WAL of timeline %" PRIu32
                         ": %s has no file from %s onward",
                         span->timeline, wal, s.first);
        for (int i = 0; i < n; i++)
                free(entries[i]);
        free(entries);
        return n_copied > 0;
}

bool wal_has_begin(const struct work *w, const struct wal_span *span)
{
        char name[SEGMENT_NAME + 1], path[PATH_SIZE * 2];

        lsn_name_segment(span->timeline, span->begin, w->found->control.segment_size, name);
        (void)snprintf(path, sizeof(path), "%s/pg_wal/%s", w->settings->data_dir, name);
        return file_exists(path);
}

void wal_remove_later(const struct work *w, uint32_t timeline)
{
        const char *wal = work_file(w, "pg_wal");
        char path[PATH_SIZE * 2], first[SEGMENT_NAME + 1];
        struct dirent **entries = NULL;
        int n;

        lsn_name_segment(timeline + 1, 0, w->found->control.segment_size, first);
        n = scandir(wal, &entries, NULL, NULL);
        for (int i = 0; i < n; i++) {
                const char *name = entries[i]->d_name;

                (void)snprintf(path, sizeof(path), "%s/%s", wal, name);
                if (is_segment(name) && strcmp(name, first) >= 0)
                        (void)file_remove(path); /* one that stays costs a copy at worst */
                free(entries[i]);
        }
        free(entries);
}

/* --- Records */

#define LINKS_DIR "wal-links" /* in the state directory */

static bool is_written(const char *wal, const char *name)
{
        char path[PATH_SIZE * 2];
        uint16_t magic = 0;
        int fd;

        (void)snprintf(path, sizeof(path), "%s/%s", wal, name);
        fd = open(path, O_RDONLY | O_CLOEXEC);
        if (fd < 0)
                return false;
        if (read(fd, &magic, sizeof(magic)) != sizeof(magic))
                magic = 0;
        (void)close(fd); /* read only */
        return magic != 0;
}

static bool find_highest(const char *wal, struct segments *s)
{
        struct dirent **entries = NULL;
        int n = scandir(wal, &entries, NULL, alphasort);

        for (int i = 0; i < n; i++) {
                if (is_segment_from(entries[i]->d_name, s->first))
                        (void)snprintf(s->last, sizeof(s->last), "%.24s", entries[i]->d_name);
                free(entries[i]);
        }
        free(entries);
        return s->last[0] != '\0';
}

/* The first and the last file of @span; false if one of them is missing or empty. */
static bool name_segments(const struct work *w, const struct wal_span *span, const char *wal,
                          struct segments *ret)
{
        uint32_t size = w->found->control.segment_size;

        lsn_name_segment(span->timeline, span->begin, size, ret->first);
        if (!is_written(wal, ret->first))
                return false;
        if (span->end != WAL_END) {
                lsn_name_segment(span->timeline, span->end - 1, size, ret->last);
                return span->end > span->begin && is_written(wal, ret->last);
        }
        return find_highest(wal, ret);
}

void wal_name_files(const struct work *w, const struct wal_span *span, const char *ret[static 2])
{
        struct segments files = { 0 };

        if (!name_segments(w, span, work_file(w, "pg_wal"), &files))
                return;
        ret[0] = work_text("%s", files.first);
        ret[1] = work_text("%s", files.last);
}

/*
 * A server that archives renames the last file of a timeline to .partial when it is promoted, and pg_waldump does not
 * find it so. Returns a directory of links that has all files of @span under their first names, or NULL if pg_wal will do.
 */
static const char *link_with_partial(const struct work *w, const struct wal_span *span)
{
        const char *dir = work_state_file(w, LINKS_DIR), *wal = work_file(w, "pg_wal");
        uint32_t size = w->found->control.segment_size;
        char name[SEGMENT_NAME + 1];

        if (span->end == WAL_END || span->end <= span->begin)
                return NULL;
        lsn_name_segment(span->timeline, span->end - 1, size, name);
        if (is_written(wal, name) || !is_written(wal, work_text("%s.partial", name)) ||
            dir_remove(dir) < 0 || dir_make(dir, 0700) < 0)
                return NULL;
        for (uint64_t lsn = span->begin - span->begin % size; lsn < span->end; lsn += size) {
                lsn_name_segment(span->timeline, lsn, size, name);
                if (symlink(work_text("%s/%s%s", wal, name,
                                      lsn + size < span->end ? "" : ".partial"),
                            work_text("%s/%s", dir, name)) < 0)
                        return NULL;
        }
        return dir;
}

/* Its output and its complaints; NULL if it cannot be started. */
static FILE *start_waldump(const struct work *w, const struct wal_span *span, const char *manager,
                           pid_t *ret)
{
        char program[PATH_SIZE + 16], wal[PATH_SIZE], timeline[16], begin[LSN_SIZE], end[LSN_SIZE];
        const char *links = link_with_partial(w, span);
        const char *args[13] = { "-p", links ? links : wal, "-t", timeline, "-s", begin };
        struct work in_utc = *w;
        size_t n = 6;
        int fds[2], r;

        in_utc.environment = (const char *const[]){ "TZ=UTC", NULL };
        (void)snprintf(program, sizeof(program), "%s/pg_waldump", w->settings->bin_dir);
        (void)snprintf(timeline, sizeof(timeline), "%" PRIu32, span->timeline);
        work_path(w, "pg_wal", wal);
        lsn_print(span->begin, begin);
        lsn_print(span->end, end);
        if (span->end != WAL_END) {
                args[n++] = "-e";
                args[n++] = end;
        }
        if (manager) {
                args[n++] = "-r";
                args[n++] = manager;
        }
        wal_name_files(w, span, &args[n]);
        if (pipe2(fds, O_CLOEXEC) < 0)
                return NULL;
        r = work_begin_program(&in_utc, program, args,
                               (const int[]){ STDIN_FILENO, fds[1], fds[1] }, ret);
        close(fds[1]);
        if (r == 0)
                return fdopen(fds[0], "r");
        close(fds[0]);
        return NULL;
}

/*
 * WAL has no mark at its end, so the program complains there as it does about damage. The end is not before the last
 * checkpoint.
 */
static bool is_end_of_wal(const struct work *w, const struct wal_span *span, const char *complaint)
{
        const struct controldata *c = &w->found->control;
        const char *file = strstr(complaint, WORDS_OF(pg_waldump, "could not find file \""));
        char name[SEGMENT_NAME + 1];
        uint64_t last;

        if (!file)
                return waldump_parse_end(complaint, &last) && last >= c->checkpoint;
        lsn_name_segment(span->timeline, c->checkpoint, c->segment_size, name);
        return strncmp(strchr(file, '"') + 1, name, SEGMENT_NAME) > 0;
}

bool wal_read(struct work *w, const struct wal_span *span, const struct wal_reader *reader)
{
        _cleanup_(freep) char *line = NULL;
        bool is_understood = true, is_at_end = false;
        size_t size = 0;
        int status = -1;
        pid_t pid;
        FILE *output = start_waldump(w, span, reader->manager, &pid);

        if (!output)
                return false;
        while (getline(&line, &size, output) > 0) {
                struct wal_record record;
                int r = waldump_parse(line, &record);

                if (r == 0)
                        reader->take(&record, reader->userdata);
                else if (r == -EBADMSG)
                        is_understood = false;
                else if (span->end == WAL_END && is_end_of_wal(w, span, line))
                        is_at_end = true;
                if (instant_reached(reader->deadline, clock_now()))
                        (void)kill(pid, SIGKILL); /* may have ended */
        }
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): _cleanup_ frees the line */
        (void)fclose(output); /* read only */
        while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
                ;
        (void)dir_remove(work_state_file(w, LINKS_DIR)); /* or the next reading does it */
        return is_understood && (status == 0 || is_at_end);
}
