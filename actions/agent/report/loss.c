/* A list has one JSON object a line; docs/design/agent-protocol.md describes it, and the message. */
#include "actions/agent/report/loss.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actions/agent/agent.h"
#include "actions/agent/jobs/evidence.h"
#include "actions/agent/report/bypass.h"
#include "election/base/charset.h"
#include "election/base/status/lost.h"
#include "system/files.h"

#define LISTS LOST_DIR
#define LIST_UNFINISHED LISTS "/.new"
#define LAST_MESSAGE LISTS "/.told"

enum {
        TABLES_BYTES_MAX = 4000, /* in the message; the list has all tables */
        TABLE_BYTES = 24, /* beside its name */
};

bool loss_is_told(const struct work *w, const char *name)
{
        return evidence_find_loss(w, name) != NULL;
}

void loss_init(struct loss *l, struct work *w, const char *name)
{
        char path[PATH_SIZE];

        *l = (struct loss){ .work = w, .pending = json_object(), .tables = json_object() };
        evidence_forget_old(w); /* now, while all losses may be acknowledged */
        work_state_path(w, LISTS, path);
        (void)dir_make(path, 0700); /* writing tells if it is not there */
        (void)snprintf(l->path, sizeof(l->path), "%s/%020" PRIu64 "_%s" LOST_LIST, path,
                       w->order.epoch, name);
        work_state_path(w, LIST_UNFINISHED, path);
        l->list = fopen(path, "we");
        if (l->list)
                (void)flock(fileno(l->list), LOCK_EX | LOCK_NB); /* else only nobody waits for us */
}

void loss_done(struct loss *l)
{
        if (l->list)
                (void)fclose(l->list); /* synced, or not wanted */
        json_decref(l->pending);
        json_decref(l->tables);
}

/* Fails if @table is no UTF-8. */
static int add_rows(json_t *tables, const char *table, json_int_t n)
{
        return json_object_set_new(
                tables, table,
                json_integer(json_integer_value(json_object_get(tables, table)) + n));
}

void loss_add_rows(struct loss *l, const char *table, uint64_t n)
{
        char plain[TEXT_SIZE];

        if (add_rows(l->pending, table, (json_int_t)n) == 0)
                return;
        (void)snprintf(plain, sizeof(plain), "%s", table);
        charset_make_plain(plain);
        (void)add_rows(l->pending, plain, (json_int_t)n);
}

void loss_commit(struct loss *l, const char *id, uint64_t wall)
{
        json_t *line = json_pack("{s:s, s:I, s:O}", "id", id, "time", (json_int_t)wall, "tables",
                                 l->pending);
        const char *table;
        json_t *n;

        if (l->list && json_dumpf(line, l->list, JSON_COMPACT) == 0)
                (void)fputc('\n', l->list); /* ferror() tells in the end */
        json_decref(line);
        json_object_foreach(l->pending, table, n)
                (void)add_rows(l->tables, table, json_integer_value(n));
        if (l->n_transactions++ == 0 || wall < l->first)
                l->first = wall;
        if (wall > l->last)
                l->last = wall;
        (void)json_object_clear(l->pending);
}

void loss_roll_back(struct loss *l)
{
        (void)json_object_clear(l->pending);
}

static json_t *first_tables(const struct loss *l)
{
        json_t *first = json_object(), *n;
        const char *table;
        size_t bytes = 0;

        json_object_foreach(l->tables, table, n) {
                bytes += strlen(table) + TABLE_BYTES;
                if (bytes <= TABLES_BYTES_MAX)
                        (void)json_object_set(first, table, n);
        }
        return first;
}

/* Why clients may have seen these commits succeed although they were to wait for a standby. */
static void add_bypass(const struct loss *l, json_t *message)
{
        /* A bypass that was found before the first of them concerns an earlier commit. */
        const char *bypass = bypass_recall(l->work,
                                           l->first ? l->first : mastership_began(l->work));

        /* json_string() of NULL fails, and then nothing is set. */
        (void)json_object_set_new(message, "bypass", json_string(bypass));
        (void)json_object_set_new(message, "unwatched",
                                  json_string(bypass_recall_unwatched(l->work)));
}

/* To be freed. */
static char *print_message(const struct loss *l, bool has_list)
{
        json_t *tables = first_tables(l);
        size_t n_more = json_object_size(l->tables) - json_object_size(tables);
        uint64_t mastership = mastership_find(l->work);
        const char *unflushed = mastership ? unflushed_recall(l->work) : NULL;
        json_t *message = json_pack(
                "{s:s, s:I, s:I, s:I, s:I, s:o, s:I, s:s*, s:s*, s:s*, s:s*, s:I}", "type", "lost",
                "time", (json_int_t)clock_wall(), "transactions", (json_int_t)l->n_transactions,
                "first", (json_int_t)l->first, "last", (json_int_t)l->last, "tables", tables,
                "more_tables", (json_int_t)n_more, "list", has_list ? l->path : NULL, "evidence",
                l->evidence, "read_with", l->read_with, "incomplete",
                unflushed ? unflushed : l->incomplete, "mastership", (json_int_t)mastership);
        char *text;

        if (mastership && (l->n_transactions > 0 || l->incomplete))
                add_bypass(l, message);
        text = json_dumps(message, JSON_COMPACT);
        json_decref(message);
        return text;
}

static void save_message(const struct work *w, const char *message)
{
        (void)dir_make(work_state_file(w, LISTS), 0700); /* it may be there */
        (void)file_write(work_state_file(w, LAST_MESSAGE), message,
                         0600); /* else it is told only now */
        mastership_forget(w);
}

static void send_message(const char *message)
{
        (void)puts(message);
        (void)fflush(stdout); /* if the agent is gone, the next one tells it */
}

void loss_tell_none(struct work *w)
{
        _cleanup_(freep) char *message = mastership_find(w)
                                                 ? print_message(&(struct loss){ .work = w }, false)
                                                 : NULL;

        if (!message)
                return;
        save_message(w, message);
        send_message(message);
}

void loss_tell(struct loss *l)
{
        _cleanup_(freep) char *message = NULL;
        char path[PATH_SIZE];
        bool has_list;

        if (l->n_transactions == 0 && !l->incomplete) {
                loss_tell_none(l->work);
                return;
        }
        has_list = l->list && fflush(l->list) == 0 && !ferror(l->list) &&
                   fsync(fileno(l->list)) == 0;
        message = print_message(l, has_list);
        if (!message)
                return;
        save_message(l->work, message);
        work_state_path(l->work, LIST_UNFINISHED, path);
        if (!has_list || rename(path, l->path) < 0 || file_sync_parent(l->path) < 0)
                work_log("warning", "cannot write the list of lost transactions to %s", l->path);
        send_message(message);
}

void loss_tell_again(struct agent *a)
{
        char path[PATH_SIZE + sizeof(LAST_MESSAGE)];
        json_t *message;

        (void)snprintf(path, sizeof(path), "%s/" LAST_MESSAGE, a->settings.state_dir);
        message = json_load_file(path, 0, NULL);
        if (!message)
                return;
        (void)json_object_set_new(message, "again", json_true());
        (void)link_send(a->link, message); /* whoever does not read will miss it */
}
