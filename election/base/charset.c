/* Characters and files of them. */
#include "election/base/charset.h"

#include <string.h>

static const struct character invalid = { 0xfffd, 1, true };

struct character character_read(const void *text, size_t n)
{
        static const uint32_t least[] = { 0, 0, 0x80, 0x800, 0x10000 }; /* for so many bytes */
        const uint8_t *s = text;
        unsigned length = s[0] < 0x80 ? 1 : s[0] < 0xc0 ? 0 : s[0] < 0xe0 ? 2 : s[0] < 0xf0 ? 3 : 4;
        uint32_t code = s[0];

        if (length == 1)
                return (struct character){ code, 1, false };
        if (length == 0 || length > n || s[0] > 0xf4)
                return invalid;
        code &= 0xffu >> (length + 1);
        for (unsigned i = 1; i < length; i++) {
                if ((s[i] & 0xc0) != 0x80)
                        return invalid;
                code = code << 6 | (s[i] & 0x3f);
        }
        if (code < least[length] || code > 0x10ffff || (code >= 0xd800 && code < 0xe000))
                return invalid;
        return (struct character){ code, length, false };
}

bool character_is_control(uint32_t code)
{
        return code < ' ' || (code >= 0x7f && code < 0xa0);
}

bool character_is_invisible(uint32_t code)
{
        return code == 0xa0 || code == 0xad || (code >= 0x2000 && code <= 0x200f) ||
               (code >= 0x2028 && code <= 0x202f) || (code >= 0x205f && code <= 0x206f) ||
               code == 0x3000 || code == 0xfeff;
}

void charset_put_text(struct buffer *b, const void *bytes, size_t n, enum charset_controls keep)
{
        const uint8_t *s = bytes;

        for (size_t i = 0; i < n;) {
                struct character c = character_read(s + i, n - i);
                bool is_kept = keep == CHARSET_KEEP_ALL ||
                               (keep == CHARSET_KEEP_NEWLINES && c.code == '\n');

                if (c.is_invalid)
                        buffer_put_text(b, "\xef\xbf\xbd");
                else if (character_is_control(c.code) && !is_kept)
                        buffer_put_u8(b, ' ');
                else
                        buffer_put(b, s + i, c.n);
                i += c.n;
        }
}

bool charset_put_file(struct buffer *b, const void *bytes, size_t n)
{
        const uint8_t *s = bytes;
        size_t begin = b->n;

        if (n > 0 && memchr(s, '\0', n < 4 ? n : 4))
                return false;
        for (size_t i = n >= 3 && memcmp(s, CHARSET_BOM, 3) == 0 ? 3 : 0; i <= n; i++) {
                while ((i == n || s[i] == '\n') && b->n > begin && b->bytes[b->n - 1] == '\r')
                        b->n--;
                if (i < n)
                        buffer_put_u8(b, s[i]);
        }
        return true;
}

void charset_make_plain(char *s)
{
        for (; *s; s++)
                if (*s < ' ' || *s > '~')
                        *s = '?';
}

void charset_make_printable(char *s)
{
        for (const char *end = s + strlen(s); s < end;) {
                struct character c = character_read(s, (size_t)(end - s));

                if (c.is_invalid || character_is_control(c.code))
                        memset(s, '?', c.n);
                s += c.n;
        }
}

int charset_hex_digit(char c)
{
        if (c >= '0' && c <= '9')
                return c - '0';
        if (c >= 'a' && c <= 'f')
                return c - 'a' + 10;
        if (c >= 'A' && c <= 'F')
                return c - 'A' + 10;
        return -1;
}
