/*
 * Receives a clone of MariaDB. We insert a request with a secret into a table on the primary, whose agent
 * serves one row at a time. It connects only to this member's known address and proves the secret, so nobody
 * else can get a copy or send one.
 */
#include "actions/mysql/jobs/rejoin/rejoin.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "actions/mysql/base/base.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/jobs.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "election/base/units.h"
#include "system/clock.h"
#include "system/io.h"

#define TIMEOUT (30 * USEC_PER_SEC) /* for a primary whose agent does not take the next request */
#define PROGRESS_INTERVAL USEC_PER_SEC
#define ROOM_SPARE (UINT64_C(64) << 20) /* beside the database: its log while it is copied */

struct copy {
        struct transfer from;
        int fd_out; /* to the program that unpacks it */
        uint64_t size, done;
        struct instant told;
        struct transfer_part part;
};

/* --- Asking */

/* What has become of the request. @ret_first: no other one is served before it. */
static int look(struct work *w, MYSQL *there, const char *secret, bool *ret_first)
{
        _cleanup_(sql_freep) MYSQL_RES *result = NULL;
        char sql[512];
        MYSQL_ROW row;

        snprintf(sql, sizeof(sql),
                 "SELECT error, (SELECT count(*) FROM " TABLE_COPIES
                 " o WHERE o.error = '' AND o.since < c.since) AS before_it"
                 " FROM " TABLE_COPIES " c WHERE secret = '%s'",
                 secret);
        TRY(sql_query(w, there, sql, &result));
        row = result ? mysql_fetch_row(result) : NULL;
        if (!row)
                return work_fail(w,
                                 "another process has requested a clone from %s in the name of %s",
                                 w->order.primary.name, w->settings->node);
        if (*rows_text(result, row, "error"))
                return work_fail(w, "%s reports: %s", w->order.primary.name,
                                 rows_text(result, row, "error"));
        *ret_first = strcmp(rows_text(result, row, "before_it"), "0") == 0;
        return 0;
}

static int await(struct work *w, MYSQL *there, int fd_door, char *secret, struct transfer *ret)
{
        struct transfer_terms terms = {
                .requires_tls = member_login_tls(w, &w->order.primary).mode >= TLS_REQUIRE
        };
        struct instant since = clock_now();
        bool is_first = false;

        memcpy(terms.secret, secret, SECRET_SIZE);
        while (transfer_accept(fd_door, &terms, ret) < 0) {
                TRY(look(w, there, secret, &is_first));
                if (!is_first)
                        since = clock_now(); /* the timeout does not run while other members are served */
                if (instant_reached(instant_after(since, TIMEOUT), clock_now()) || !work_wait(w))
                        return work_fail(
                                w,
                                "%s is not sending a base backup; check that failoverd is running there",
                                w->order.primary.name);
        }
        return 0;
}

int clone_listen(struct work *w)
{
        const struct member *self = settings_self(w->settings);
        const char *address = self ? self->address : "";
        unsigned port = w->settings->own->copy_port;
        int fd = transfer_listen(address, port);

        return fd < 0 ? work_fail_errno(w, fd, "cannot listen on %s, port %u (copy_port)", address,
                                        port)
                      : fd;
}

static int ask(struct work *w, MYSQL *there, char secret[static SECRET_SIZE], struct transfer *ret)
{
        unsigned port = w->settings->own->copy_port;
        _cleanup_(closep) int fd_door = -1;
        int r;

        r = transfer_make_secret(w->settings->own->tls.mode != TLS_DISABLE, secret);
        if (r < 0)
                return work_fail_errno(w, r, "cannot generate random numbers");
        r = fd_door = clone_listen(w);
        if (r >= 0)
                r = sql_run(w, there,
                            "REPLACE INTO " TABLE_COPIES
                            " (member, port, secret) VALUES ('%s', %u, '%s')",
                            w->settings->node, port, secret);
        return r < 0 ? r : await(w, there, fd_door, secret, ret);
}

/* --- Taking it */

static int receive(struct work *w, struct copy *c)
{
        int r = transfer_receive(&c->from, &c->part);
        char done[32];

        if (r == 0 && c->part.type == TRANSFER_FAILED)
                return work_fail(w, "%s aborted the base backup: %s", w->order.primary.name,
                                 c->part.bytes);
        size_print_rounded(c->done, done, sizeof(done));
        return r < 0 ? work_fail_errno(w, r, "%s stopped sending after %s", w->order.primary.name,
                                       done)
                     : 0;
}

static int check_room(struct work *w, const char *dir, uint64_t size)
{
        char size_text[32], free_text[32];
        struct statvfs fs;
        uint64_t room;

        if (statvfs(dir, &fs) < 0)
                return work_fail_errno(w, -errno, "cannot inspect %s", dir);
        room = (uint64_t)fs.f_bavail * fs.f_frsize;
        size_print_rounded(size, size_text, sizeof(size_text));
        size_print_rounded(room, free_text, sizeof(free_text));
        if (room < size + ROOM_SPARE)
                return work_fail(
                        w,
                        "%s has %s, but only %s are free in %s (the existing data is kept until the clone replicates)",
                        w->order.primary.name, size_text, free_text, dir);
        work_log("info", "%s has %s; %s are free in %s", w->order.primary.name, size_text,
                 free_text, dir);
        return 0;
}

static void show_progress(struct copy *c)
{
        struct instant now = clock_now();
        char done_text[32], all_text[32];

        if (c->size == 0 || !instant_reached(instant_after(c->told, PROGRESS_INTERVAL), now))
                return;
        c->told = now;
        size_print_rounded(c->done, done_text, sizeof(done_text));
        size_print_rounded(c->size, all_text, sizeof(all_text));
        work_log("progress", "%s of %s copied (%" PRIu64 " %%)", done_text, all_text,
                 c->done >= c->size ? 100 : c->done * 100 / c->size);
}

/* Feeds the stream to the unpacker. If a write fails, the unpacker has exited, and its log says why. */
static int pass_on(struct work *w, struct copy *c)
{
        int r;

        while ((r = receive(w, c)) == 0 && c->part.type == TRANSFER_DATA) {
                if (write_all(c->fd_out, c->part.bytes, c->part.n) < 0)
                        return 0;
                c->done += c->part.n;
                show_progress(c);
        }
        return r;
}

static int begin_unpacking(struct work *w, struct copy *c, const char *dir, struct backup *ret)
{
        const char *const args[] = { "-x", "-C", dir, NULL };
        int fds[2], r;

        if (pipe2(fds, O_CLOEXEC) < 0)
                return work_fail_errno(w, -errno, "cannot create a pipe");
        r = backup_begin(w, "mbstream", args, fds[0], -1, ret);
        (void)close(fds[0]); /* the program has it now, and its end must be seen */
        c->fd_out = fds[1];
        if (r < 0)
                (void)close(c->fd_out); /* nothing was written */
        return r;
}

static int unpack(struct work *w, struct copy *c, const char *dir)
{
        struct backup unpacker = { 0 };
        int r;

        TRY(begin_unpacking(w, c, dir, &unpacker));
        r = pass_on(w, c);
        (void)close(c->fd_out); /* that is the end for the program */
        if (r < 0) {
                (void)kill(unpacker.pid, SIGKILL); /* or it would complain of truncated input */
                return r;
        }
        TRY(backup_end(w, &unpacker));
        if (c->part.type != TRANSFER_END)
                return work_fail(w, "the base backup is incomplete");
        return databases_check(w, dir, c->part.bytes);
}

/* "SIZE GTIDS" */
static int take_beginning(struct work *w, struct copy *c, const char *dir,
                          char ret_before[static GTID_TEXT_SIZE])
{
        char *gtids;

        TRY(receive(w, c));
        c->size = strtoull(c->part.bytes, &gtids, 10);
        if (c->part.type != TRANSFER_BEGIN || *gtids != ' ')
                return work_fail(
                        w,
                        "%s did not send a valid base backup; check that it runs the same version",
                        w->order.primary.name);
        snprintf(ret_before, GTID_TEXT_SIZE, "%s", gtids + 1);
        return check_room(w, dir, c->size);
}

int clone_receive(struct work *w, MYSQL *there, const char *dir,
                  char ret_before[static GTID_TEXT_SIZE])
{
        _cleanup_(freep) struct copy *c = must_alloc(1, sizeof(*c));
        char secret[SECRET_SIZE] = "";
        int r;

        /* a program that has ended is noticed by the write; cannot fail */
        (void)signal(SIGPIPE, SIG_IGN);
        r = ask(w, there, secret, &c->from);
        if (r >= 0) {
                w->found->has_copied = true;
                work_log("info", "copying %s into %s", w->order.primary.name, dir);
                r = take_beginning(w, c, dir, ret_before);
                if (r == 0)
                        r = unpack(w, c, dir);
                transfer_done(&c->from);
        }
        /* Withdraw the request after a failure. After a success, the primary has deleted it. */
        if (r < 0 && secret[0] != '\0') {
                char sql[160];

                snprintf(sql, sizeof(sql), "DELETE FROM " TABLE_COPIES " WHERE secret = '%s'",
                         secret);
                (void)mysql_query(there, sql); /* the next request replaces it */
        }
        return r;
}
