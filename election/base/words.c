/* Shortening a text between two words. */
#include "election/base/words.h"

#include <stdio.h>
#include <string.h>

#define ELLIPSIS "..."

void words_vprint(char *ret, size_t size, const char *format, va_list args)
{
        int n = vsnprintf(ret, size, format, args);
        size_t room;
        char *space;

        if (n < 0 || (size_t)n < size || size < sizeof(ELLIPSIS))
                return;
        room = size - sizeof(ELLIPSIS);
        space = memrchr(ret, ' ', room + 1);
        memcpy(space ? space : ret + room, ELLIPSIS, sizeof(ELLIPSIS));
}

void words_print(char *ret, size_t size, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        words_vprint(ret, size, format, args);
        va_end(args);
}

bool words_are_cut(const char *text)
{
        size_t n = strlen(text);

        return n >= strlen(ELLIPSIS) && strcmp(text + n - strlen(ELLIPSIS), ELLIPSIS) == 0;
}
