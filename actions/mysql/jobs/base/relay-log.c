/*
 * Finds the first unapplied transaction in MariaDB's relay log, so that none is applied twice after a crash.
 * The server lists the events for us, because it knows where the files are and can decrypt them.
 */
#include "actions/mysql/jobs/base/base.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/mysql/base/base.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"

enum {
        FIRST_OFFSET = 4,
        PAGE_EVENTS = 1000,
};

enum stop { STOP_PAGE_END, STOP_FILE_END, STOP_UNREADABLE, STOP_NOT_APPLIED };

struct search {
        const struct gtid_set *applied;
        struct relay_place at; /* of the last event that was seen */
        bool is_file_empty;
        bool has_skipped;
};

/* @info is like "BEGIN GTID 0-1-5 cid=7". */
static bool is_applied(const struct search *s, const char *info)
{
        const char *word = strstr(info, WORDS_OF(mysqld, "GTID "));
        struct gtid_set one = { 0 };
        struct gtid_cursor c;
        char text[64];

        if (word && sscanf(word, "GTID %63s", text) == 1)
                rows_add_gtids(&one, text);
        c = gtid_begin(&one);
        return gtid_next(&c) && gtid_knows(s->applied, &c.range);
}

/* Returns false at the beginning of a transaction that is not applied. */
static bool pass_event(struct search *s, MYSQL_RES *result, MYSQL_ROW row)
{
        const char *type = rows_text(result, row, "Event_type");

        s->at.offset = strtoull(rows_text(result, row, "Pos"), NULL, 10);
        if (strcmp(type, "Format_desc") != 0 && strcmp(type, "Start_encryption") != 0)
                s->is_file_empty = false;
        if (strcmp(type, "Gtid") != 0)
                return true;
        if (!is_applied(s, rows_text(result, row, "Info")))
                return false;
        s->has_skipped = true;
        return true;
}

/* Reads row by row, because the events before a torn one still count. */
static enum stop pass_page(MYSQL *m, struct search *s)
{
        char file[2 * TEXT_SIZE + 3], sql[3 * TEXT_SIZE];
        _cleanup_(sql_freep) MYSQL_RES *result = NULL;
        MYSQL_ROW row;

        sql_quote(m, s->at.file, file, sizeof(file));
        (void)snprintf(sql, sizeof(sql), "SHOW RELAYLOG EVENTS IN %s FROM %llu LIMIT %d", file,
                       s->at.offset, PAGE_EVENTS); /* fits */
        if (mysql_query(m, sql) == 0)
                result = mysql_use_result(m);
        if (!result)
                return STOP_UNREADABLE;
        while ((row = mysql_fetch_row(result)))
                if (!pass_event(s, result, row))
                        return STOP_NOT_APPLIED;
        if (mysql_errno(m) != 0)
                return STOP_UNREADABLE;
        return mysql_num_rows(result) == PAGE_EVENTS ? STOP_PAGE_END : STOP_FILE_END;
}

static enum stop pass_file(MYSQL *m, struct search *s)
{
        enum stop stop = STOP_PAGE_END;

        s->is_file_empty = true;
        while (stop == STOP_PAGE_END)
                stop = pass_page(m, s);
        return stop;
}

static bool go_to_next_file(struct relay_place *place)
{
        char *dot = strrchr(place->file, '.');
        size_t room;

        if (!dot)
                return false;
        room = sizeof(place->file) - (size_t)(dot - place->file);
        place->offset = FIRST_OFFSET;
        return (size_t)snprintf(dot, room, ".%06lu", strtoul(dot + 1, NULL, 10) + 1) < room;
}

void relay_log_skip_applied(MYSQL *m, const struct gtid_set *applied, struct relay_place *place)
{
        struct search s = { .applied = applied, .at = *place };
        enum stop stop;

        do {
                stop = pass_file(m, &s);
                /*
                 * Each start of the server begins a new relay log file. If all is applied, the applier
                 * continues in that empty file.
                 */
                if (s.has_skipped &&
                    (stop == STOP_NOT_APPLIED || (stop == STOP_FILE_END && s.is_file_empty)))
                        *place = s.at;
        } while (stop == STOP_FILE_END && go_to_next_file(&s.at));
}
