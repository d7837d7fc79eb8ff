/* Sending a copy of this server to the member that has asked for one first. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actions/mysql/base/base.h"
#include "actions/mysql/jobs/base/sql.h"
#include "actions/mysql/jobs/jobs.h"
#include "actions/mysql/jobs/rejoin/rejoin.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "system/clock.h"
#include "system/files.h"
#include "system/io.h"

#define PACE_SLACK (100 * USEC_PER_MSEC)

struct request {
        const struct member *member;
        char name[NAME_SIZE];
        char secret[SECRET_SIZE];
        unsigned port;
};

/* Returns 1, or 0 if there is none. */
static int find_request(struct work *w, MYSQL *m, struct request *ret)
{
        _cleanup_(sql_freep) MYSQL_RES *result = NULL;
        const struct settings *s = w->settings;
        MYSQL_ROW row;

        TRY(sql_query(w, m,
                      "SELECT member, port, secret FROM " TABLE_COPIES
                      " WHERE error = '' ORDER BY since LIMIT 1",
                      &result));
        row = result ? mysql_fetch_row(result) : NULL;
        if (!row)
                return 0;
        *ret = (struct request){ .port = (unsigned)strtoul(rows_text(result, row, "port"), NULL,
                                                           10) };
        snprintf(ret->name, sizeof(ret->name), "%s", rows_text(result, row, "member"));
        snprintf(ret->secret, sizeof(ret->secret), "%s", rows_text(result, row, "secret"));
        for (size_t i = 0; i < s->n_members; i++)
                if (strcmp(s->members[i].name, ret->name) == 0)
                        ret->member = &s->members[i];
        return 1;
}

/* Writes the error into the request's row, where the waiting member reads it. */
static int refuse(struct work *w, MYSQL *m, const struct request *q)
{
        char quoted[2 * TEXT_SIZE + 3], error[TEXT_SIZE];

        snprintf(error, sizeof(error), "%s", w->error);
        sql_quote(m, error, quoted, sizeof(quoted));
        (void)sql_run(w, m, "UPDATE " TABLE_COPIES " SET error = %s WHERE secret = '%s'", quoted,
                      q->secret);
        return work_fail(w, "cannot send a base backup to %s: %.180s", q->name, error);
}

/*
 * The size of the files in @path that go into a copy: InnoDB's shared files, and those of each database whose
 * names contain @part.
 */
static uint64_t size_of(const char *path, bool is_database, const char *part)
{
        _cleanup_(closedirp) DIR *d = opendir(path);
        char inside[PATH_SIZE + 256];
        struct dirent *entry;
        struct stat st;
        uint64_t size = 0;

        while (d && (entry = readdir(d))) {
                if (entry->d_name[0] == '.' || fstatat(dirfd(d), entry->d_name, &st, 0) < 0)
                        continue;
                snprintf(inside, sizeof(inside), "%s/%s", path, entry->d_name);
                if (S_ISDIR(st.st_mode) && !is_database)
                        size += size_of(inside, true, part);
                else if (S_ISREG(st.st_mode) && ((is_database && strstr(entry->d_name, part)) ||
                                                 strncmp(entry->d_name, "ibdata", 6) == 0 ||
                                                 strncmp(entry->d_name, "undo", 4) == 0))
                        size += (uint64_t)st.st_size;
        }
        return size;
}

/* "SIZE GTIDS" */
static int send_beginning(struct work *w, MYSQL *m, const struct transfer *t)
{
        char text[GTID_TEXT_SIZE + 32], gtids[GTID_TEXT_SIZE];
        int r;

        TRY(sql_get(w, m, "SELECT @@global.gtid_binlog_state", gtids, sizeof(gtids)));
        snprintf(text, sizeof(text), "%" PRIu64 " %s", size_of(w->settings->data_dir, false, ""),
                 gtids);
        r = transfer_send(t, TRANSFER_BEGIN, text, strlen(text));
        return r < 0 ? work_fail_errno(w, r, "the receiver did not accept it") : 0;
}

/* The option files are for the administrator's own backups. The program asks the server for its settings. */
static int begin_backup(struct work *w, int fd_out, struct backup *ret)
{
        const struct settings *s = w->settings;
        char dir[PATH_SIZE + 20], socket[PATH_SIZE + 20], user[NAME_SIZE + 20];
        char scratch[PATH_SIZE], target[PATH_SIZE + 20];
        /* Under heavy writes, the redo log can wrap around within its default interval of a second. */
        const char *args[] = { "--no-defaults",
                               "--backup",
                               "--stream=mbstream",
                               "--log-copy-interval=50",
                               dir,
                               socket,
                               user,
                               target,
                               NULL };

        work_state_path(w, "sending", scratch); /* stays empty */
        if (mkdir(scratch, 0700) < 0 && errno != EEXIST)
                return work_fail_errno(w, -errno, "cannot create %s", scratch);
        snprintf(dir, sizeof(dir), "--datadir=%s", s->data_dir);
        snprintf(socket, sizeof(socket), "--socket=%s", s->own->socket);
        snprintf(user, sizeof(user), "--user=%s", s->user);
        snprintf(target, sizeof(target), "--target-dir=%s", scratch);
        (void)file_allow_many(); /* the program keeps each table open */
        return backup_begin(w, "mariadb-backup", args, -1, fd_out, ret);
}

/* Also watches the receiver, which disconnects if the backup program hangs. */
static int await_data(int fd_in, int fd_out)
{
        struct pollfd fds[] = { { .fd = fd_in, .events = POLLIN },
                                { .fd = fd_out, .events = POLLRDHUP } };

        return poll(fds, 2, -1) > 0 && fds[1].revents ? -ECONNRESET : 0;
}

/* Sleeps for the rest of the time that @n bytes may take at @rate. Time that was lost is not made up for. */
static void keep_pace(struct instant *due, uint64_t rate, size_t n)
{
        struct instant now = clock_now();

        *due = instant_after(instant_later(*due, instant_before(now, PACE_SLACK)),
                             n * USEC_PER_SEC / rate);
        (void)usleep((useconds_t)MIN(instant_until(*due, now),
                                     USEC_PER_SEC)); /* the next one sleeps the rest */
}

/*
 * Sends the backup program's output. Only InnoDB's files are rate-limited, because the program blocks commits
 * while it copies the rest.
 */
static int pass_on(struct work *w, int fd_in, const struct transfer *t)
{
        _cleanup_(freep) char *bytes = must_malloc(TRANSFER_BYTES_MAX);
        uint64_t rate = w->settings->clone_max_rate, sent = 0;
        uint64_t paced = rate > 0 ? size_of(w->settings->data_dir, false, ".ibd") : 0;
        struct instant due = INSTANT_NEVER;
        ssize_t n;
        int r = 0;

        while (r == 0 && (r = await_data(fd_in, t->fd)) == 0 &&
               (n = read(fd_in, bytes, TRANSFER_BYTES_MAX)) != 0) {
                if (n < 0 && errno != EINTR)
                        return work_fail_errno(w, -errno, "cannot read the base backup");
                if (n < 0)
                        continue;
                r = transfer_send(t, TRANSFER_DATA, bytes, (size_t)n);
                sent += (size_t)n;
                if (sent < paced)
                        keep_pace(&due, rate, (size_t)n);
        }
        return r < 0 ? work_fail_errno(w, r, "the receiver stopped accepting data") : 0;
}

static int send_data(struct work *w, const struct transfer *t)
{
        _cleanup_(closep) int fd_in = -1;
        struct backup b;
        int fds[2], r;

        if (pipe2(fds, O_CLOEXEC) < 0)
                return work_fail_errno(w, -errno, "cannot create a pipe");
        fd_in = fds[0];
        r = begin_backup(w, fds[1], &b);
        (void)close(fds[1]); /* the program has it, and its end must be seen */
        if (r == 0)
                r = pass_on(w, fd_in, t);
        return r < 0 ? r : backup_end(w, &b);
}

/* The clone will ask for its place in the log, which the server finds by reading that file from the start. */
static void begin_new_log(struct work *w, MYSQL *m)
{
        char is_long[8];

        if (sql_get(w, m,
                    "SELECT variable_value > 64 << 20 FROM information_schema.global_status"
                    " WHERE variable_name = 'binlog_snapshot_position'",
                    is_long, sizeof(is_long)) == 0 &&
            strcmp(is_long, "1") == 0)
                (void)sql_run(w, m, "FLUSH LOCAL BINARY LOGS"); /* else it only takes longer */
}

static int send_end(const struct work *w, const struct transfer *t, usec_t begun)
{
        _cleanup_(freep) char *list = must_alloc(1, TRANSFER_BYTES_MAX);

        databases_list(w->settings->data_dir, begun, list, TRANSFER_BYTES_MAX);
        return transfer_send(t, TRANSFER_END, list, strlen(list));
}

static int serve(struct work *w, MYSQL *m, const struct request *q, const struct transfer *t)
{
        const usec_t begun = clock_wall();
        char error[TEXT_SIZE];
        int r;

        work_log("info", "sending a base backup to %s", q->name);
        r = send_beginning(w, m, t);
        if (r == 0) {
                begin_new_log(w, m);
                r = send_data(w, t);
        }
        snprintf(error, sizeof(error), "%s", w->error);
        if (r < 0)
                (void)transfer_send(t, TRANSFER_FAILED, error, strlen(error)); /* it may be gone */
        else
                r = send_end(w, t, begun);
        (void)sql_run(w, m, "DELETE FROM " TABLE_COPIES " WHERE secret = '%s'", q->secret);
        return r < 0 ? work_fail(w, "the base backup for %s failed: %.180s", q->name, error) : 0;
}

static int connect_to_receiver(struct work *w, const struct request *q, struct transfer *ret)
{
        struct transfer_terms terms = { .requires_tls = w->settings->own->tls.mode >= TLS_REQUIRE };
        const char *address = q->member->address;
        int r;

        memcpy(terms.secret, q->secret, SECRET_SIZE);
        r = transfer_connect(address, q->port, &terms, ret);
        if (r == -EPROTONOSUPPORT)
                return work_fail(w,
                                 "sslmode requires TLS on %s, but the receiver does not offer it",
                                 w->settings->node);
        if (r == -EKEYREJECTED)
                return work_fail(w,
                                 "the process listening on %s, port %u, did not request this clone",
                                 address, q->port);
        return r < 0 ? work_fail_errno(w, r, "cannot connect to %s, port %u (copy_port)", address,
                                       q->port)
                     : 0;
}

int work_send(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;
        _cleanup_(transfer_done) struct transfer t = { .fd = -1 };
        struct request q = { 0 };
        int r;

        r = sql_connect_here(w, &m);
        if (r == 0)
                r = find_request(w, m, &q);
        if (r <= 0)
                return r;
        if (!q.member)
                r = work_fail(w, "%s is not a member of this service", q.name);
        else
                r = connect_to_receiver(w, &q, &t);
        return r < 0 ? refuse(w, m, &q) : serve(w, m, &q, &t);
}
