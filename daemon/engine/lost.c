/* The same message makes the same event, so an agent may repeat it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/engine/internal.h"
#include "election/base/buffer.h"
#include "election/base/charset.h"
#include "election/base/cleanup.h"
#include "system/clock.h"
#include "system/link.h"

enum { TABLES_NAMED_MAX = 4 }; /* in the sentence */

struct lost {
        const char *service;
        json_int_t n, time, first, last, n_more_tables, mastership;
        json_t *tables;
        const char *list, *evidence, *read_with, *incomplete, *bypass, *unwatched;
};

static bool read_message(json_t *message, struct lost *ret)
{
        struct lost l = { 0 };
        const char *complaint = NULL;
        json_error_t error;

        if (json_unpack_ex(message, &error, 0,
                           "{s:s, s:I, s?I, s?I, s?I, s?o, s?I, s?s, s?s, s?s, s?s, s?I, s?s, s?s}",
                           "service", &l.service, "transactions", &l.n, "time", &l.time, "first",
                           &l.first, "last", &l.last, "tables", &l.tables, "more_tables",
                           &l.n_more_tables, "list", &l.list, "evidence", &l.evidence, "read_with",
                           &l.read_with, "incomplete", &l.incomplete, "mastership", &l.mastership,
                           "bypass", &l.bypass, "unwatched", &l.unwatched) < 0)
                complaint = error.text;
        else if (l.n < 0 || l.time < 0 || l.first < 0 || l.last < l.first || l.n_more_tables < 0)
                complaint = "a number is negative, or \"last\" is before \"first\"";
        else if (l.tables && !json_is_object(l.tables))
                complaint = "\"tables\" must be an object";
        if (complaint)
                (void)log_warning(0, "the agent of %s sent an invalid \"lost\" message: %s",
                                  message_get_string(message, "service"), complaint);
        else
                *ret = l;
        return !complaint;
}

static void put_tables(struct buffer *b, const struct lost *l)
{
        size_t n_named = 0, n = json_object_size(l->tables) + (size_t)l->n_more_tables;
        const char *table;
        char more[48];
        json_t *rows;

        json_object_foreach(l->tables, table, rows) {
                if (n_named == TABLES_NAMED_MAX)
                        break;
                buffer_put_text(b, n_named++ == 0 ? ", in " : ", ");
                buffer_put_text(b, table);
        }
        (void)snprintf(more, sizeof(more), " and %zu more", n - n_named);
        buffer_put_text(b, n > n_named ? more : "");
}

/* To be freed. */
static char *describe(const struct lost *l, const char *verb)
{
        char count[64], time[WALL_TEXT_SIZE];
        struct buffer b = { 0 };

        if (l->n == 0 && l->incomplete)
                (void)snprintf(count, sizeof(count), "transactions may be %s", verb);
        else
                (void)snprintf(count, sizeof(count), "%lld transaction%s %s", l->n,
                               l->n == 1 ? "" : "s", verb);
        buffer_put_text(&b, count);
        if (l->incomplete) {
                buffer_put_text(&b, " (not exact: ");
                buffer_put_text(&b, l->incomplete);
                buffer_put_text(&b, ")");
        }
        if (l->first > 0) {
                buffer_put_text(&b, ", committed ");
                buffer_put_text(&b, clock_print_wall((uint64_t)l->first, time));
        }
        if (l->first > 0 && l->last > l->first) {
                buffer_put_text(&b, " to ");
                buffer_put_text(&b, clock_print_wall((uint64_t)l->last, time));
        }
        put_tables(&b, l);
        buffer_put_u8(&b, '\0');
        return (char *)b.bytes;
}

/* To be freed. */
static char *print_details(const struct lost *l)
{
        char first[WALL_TEXT_SIZE], last[WALL_TEXT_SIZE];
        json_t *details = json_pack(
                "{s:I, s:s*, s:s*, s:O*, s:I, s:s*, s:s*, s:s*, s:s*, s:o*, s:s*, s:s*}",
                "transactions", l->n, "first",
                l->first ? clock_print_wall((uint64_t)l->first, first) : NULL, "last",
                l->last ? clock_print_wall((uint64_t)l->last, last) : NULL, "tables", l->tables,
                "more_tables", l->n_more_tables, "list", l->list, "evidence", l->evidence,
                "read_with", l->read_with, "incomplete", l->incomplete, "mastership",
                l->mastership > 0 ? json_integer(l->mastership) : NULL, "bypass", l->bypass,
                "unwatched", l->unwatched);
        char *text = json_dumps(details, JSON_COMPACT);

        json_decref(details);
        return text;
}

/* Whether a client was told of these commits follows from the history, which this node may not have yet. */
static void tell_journal(const struct lost *l)
{
        _cleanup_(freep) char *text = describe(l, "missing on the master");

        charset_make_plain(text);
        log_event(&(struct log_fields){ .priority = LOG_WARNING, .service = l->service },
                  "%s; see failoverctl lost %s", text, l->service);
}

void lost_record(struct engine *e, json_t *message)
{
        bool is_repeated = message_is_true(message, "again");
        struct history_event event = {
                .kind = "compared", .text = "the master has every commit of this former master"
        };
        _cleanup_(freep) char *text = NULL;
        _cleanup_(freep) char *details = NULL;
        struct lost l;

        if (!read_message(message, &l) ||
            (is_repeated && (uint64_t)l.time + HISTORY_TTL < clock_wall()))
                return;
        if (l.n > 0 || l.incomplete) {
                event.kind = "lost";
                text = describe(&l, "lost");
                event.text = text;
                if (!is_repeated)
                        tell_journal(&l);
        }
        event.service = l.service;
        event.wall = (uint64_t)l.time;
        details = print_details(&l);
        event.details = details;
        engine_history_add(e, &event);
}
