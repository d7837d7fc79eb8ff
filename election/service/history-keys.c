/* Events of the history as keys of the store. */
#include "election/service/history-keys.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/buffer.h"
#include "election/base/charset.h"
#include "election/base/records.h"

void history_directory(const char *service, char ret[static HISTORY_PATH_SIZE])
{
        (void)snprintf(ret, HISTORY_PATH_SIZE, STORE_SYSTEM_DIRECTORY "/events/%s",
                       service ? service : "_cluster");
}

/* One line of UTF-8 that does nothing to a terminal. */
static void put_text(struct buffer *b, const char *text)
{
        size_t end = b->n + HISTORY_TEXT_SIZE - 1;

        charset_put_text(b, text, strlen(text), CHARSET_KEEP_NONE);
        while (b->n > end && (b->bytes[end] & 0xc0) == 0x80) /* within a character */
                end--;
        if (b->n > end)
                b->n = end;
}

char *history_event_print(const struct history_event *event)
{
        char head[2 * NAME_SIZE];
        struct buffer b = { 0 };

        (void)snprintf(head, sizeof(head), "%s %" PRIu64 " %" PRIu64 " ",
                       name_is_valid(event->node) ? event->node : "?", event->wall, event->took);
        buffer_put(&b, head, strlen(head));
        put_text(&b, event->text);
        if (event->details && strlen(event->details) < HISTORY_DETAILS_SIZE) {
                buffer_put_u8(&b, '\n');
                buffer_put(&b, event->details, strlen(event->details));
        }
        buffer_put_u8(&b, '\0');
        return (char *)b.bytes;
}

static bool take_number(char **rest, uint64_t *ret)
{
        size_t n = strspn(*rest, "0123456789");

        if (n == 0 || (*rest)[n] != ' ')
                return false;
        *ret = strtoull(*rest, NULL, 10);
        *rest += n + 1;
        return true;
}

/* Ends @text at @separator; returns what is behind it, or NULL if there is none. */
static char *cut(char *text, char separator)
{
        char *at = strchr(text, separator);

        if (!at)
                return NULL;
        *at = '\0';
        return at + 1;
}

bool history_event_parse(char *value, struct history_event *ret)
{
        struct history_event event = { .node = value, .details = cut(value, '\n') };
        char *rest = cut(value, ' ');

        if (!rest || !take_number(&rest, &event.wall) || !take_number(&rest, &event.took))
                return false;
        event.text = rest;
        *ret = event;
        return true;
}
