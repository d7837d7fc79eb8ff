/* Text for man(7), which formats the manual pages. */
#include <ctype.h>
#include <stdbool.h>
#include <string.h>

#include "packaging/manual/manual.h"

#define DOCUMENTS "/usr/share/doc/failoverd/"

/* A hyphen that somebody may copy is a minus; a point or quote at the beginning of a line is a command. */
static void put(FILE *file, char c, bool begins)
{
        if (begins && (c == '.' || c == '\''))
                fputs("\\&", file);
        if (c == '-' || c == '\\')
                fputs(c == '-' ? "\\-" : "\\e", file);
        else
                fputc(c, file);
}

/* "[text](file)" at @s: writes where the file is installed, and returns what is behind; or NULL. */
static const char *put_link(FILE *file, const char *s)
{
        const char *middle = strstr(s, "]("), *end = middle ? strchr(middle, ')') : NULL;

        if (!end)
                return NULL;
        fputs(DOCUMENTS, file);
        for (const char *c = middle + 2 + strspn(middle + 2, "./"); c < end; c++)
                put(file, *c, false);
        return end + 1;
}

void troff_text(FILE *file, const char *s)
{
        bool is_code = false, begins = true;

        while (*s) {
                const char *behind = *s == '[' && !is_code ? put_link(file, s) : NULL;

                if (behind) {
                        s = behind;
                } else if (*s == '`') {
                        is_code = !is_code;
                        fputs(is_code ? "\\fB" : "\\fR", file);
                        s++;
                } else {
                        put(file, *s, begins);
                        begins = *s++ == '\n';
                        continue;
                }
                begins = false;
        }
}

static bool is_between_words(char c)
{
        return strchr(" []|", c) != NULL;
}

void troff_usage(FILE *file, const char *s)
{
        while (*s) {
                size_t n = 0;
                bool is_literal = *s == '-';

                while (s[n] && !is_between_words(s[n]))
                        is_literal |= islower((unsigned char)s[n++]) != 0;
                if (n > 0)
                        fputs(is_literal ? "\\fB" : "\\fI", file);
                for (size_t i = 0; i < n; i++)
                        put(file, s[i], false);
                if (n > 0)
                        fputs("\\fR", file);
                s += n;
                if (*s)
                        fputc(*s++, file);
        }
}
