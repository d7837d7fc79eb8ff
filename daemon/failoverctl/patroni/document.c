/* What the readers of all formats share. */
#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "daemon/failoverctl/patroni/formats.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "election/base/words.h"

void document_done(struct document *d)
{
        json_decref(d->tree);
        json_decref(d->places);
}

int document_fail(struct document *d, const char *file, size_t line, const char *format, ...)
{
        char why[FORMAT_ERROR_SIZE];
        va_list args;

        va_start(args, format);
        words_vprint(why, sizeof(why), format, args);
        va_end(args);
        if (line > 0)
                words_print(d->error, sizeof(d->error), "%s:%zu: %s", file, line, why);
        else
                words_print(d->error, sizeof(d->error), "%s: %s", file, why);
        return -EINVAL;
}

void document_set(struct document *d, const char *path, json_t *value, const char *place)
{
        _cleanup_(freep) char *keys = must_copy(path, strlen(path));
        char *rest = keys, *key = strsep(&rest, ".");
        json_t *parent;

        d->tree = d->tree ? d->tree : json_object();
        d->places = d->places ? d->places : json_object();
        for (parent = d->tree; rest; key = strsep(&rest, ".")) {
                if (!json_is_object(json_object_get(parent, key)))
                        json_object_set_new(parent, key, json_object());
                parent = json_object_get(parent, key);
        }
        json_object_set_new(parent, key, value);
        json_object_set_new(d->places, path, json_string(place));
}

void document_patch(json_t *tree, const json_t *patch)
{
        const char *key;
        json_t *value;

        json_object_foreach((json_t *)(uintptr_t)patch, key, value) {
                json_t *old = json_object_get(tree, key);

                if (json_is_null(value))
                        json_object_del(tree, key);
                else if (json_is_object(old) && json_is_object(value))
                        document_patch(old, value);
                else
                        json_object_set_new(tree, key, json_deep_copy(value));
        }
}

bool document_is_on(const json_t *value)
{
        static const char *const words[] = { "on", "true", "yes", "1" };

        for (size_t i = 0; json_is_string(value) && i < sizeof(words) / sizeof(words[0]); i++)
                if (strcasecmp(json_string_value(value), words[i]) == 0)
                        return true;
        return json_is_true(value) || json_integer_value(value) == 1;
}

int64_t document_number(const json_t *value, int64_t otherwise)
{
        const char *text = json_string_value(value);
        long long n;
        char *end;

        if (!text)
                return json_is_integer(value) ? json_integer_value(value) : otherwise;
        n = strtoll(text, &end, 10);
        return end == text || *end ? otherwise : n;
}
