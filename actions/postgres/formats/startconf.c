/* Debian's start.conf, and the units of other systems. */
#include <string.h>

#include "actions/postgres/formats/formats.h"
#include "election/base/buffer.h"
#include "election/base/cleanup.h"

static const char automatic[] = "auto", manual[] = "manual";

/* The first word that is no comment, or the end. */
static const char *first_word(const char *text)
{
        for (;;) {
                text += strspn(text, " \t\r\n");
                if (*text != '#')
                        return text;
                text += strcspn(text, "\n");
        }
}

char *startconf_manual(const char *text)
{
        _cleanup_(buffer_done) struct buffer b = { 0 };
        const char *word = first_word(text);
        size_t n = strspn(word, "abcdefghijklmnopqrstuvwxyz");

        /* A file without a word means "auto" too. */
        if (*word && (n != strlen(automatic) || strncmp(word, automatic, n) != 0))
                return NULL;
        buffer_put(&b, text, (size_t)(word - text));
        if (!*word && word > text && word[-1] != '\n')
                buffer_put_u8(&b, '\n');
        buffer_put_text(&b, manual);
        if (*word)
                buffer_put_text(&b, word + n);
        else
                buffer_put_u8(&b, '\n');
        buffer_put_u8(&b, '\0');
        return (char *)TAKE_PTR(b.bytes);
}

/* Whether @s begins with the path @dir, whatever slashes and quotes end it. */
static bool is_path(const char *s, const char *dir)
{
        size_t n = strlen(dir);

        s += strspn(s, "\"' \t");
        return strncmp(s, dir, n) == 0 && (s[n + strspn(s + n, "/")] == '\0' ||
                                           strchr("\"' \t\r\n\\", s[n + strspn(s + n, "/")]));
}

bool startconf_unit_starts(const char *unit, const char *data_dir)
{
        static const char *const words[] = { "PGDATA=", " -D" };

        for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
                for (const char *s = unit; (s = strstr(s, words[i])); s++)
                        if (is_path(s + strlen(words[i]), data_dir))
                                return true;
        return false;
}
