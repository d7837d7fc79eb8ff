/* Characters and files of them. */
#include "election/base/charset.h"

#include <string.h>

enum { REPLACEMENT = 0xfffd };

/* What Windows-1252 has where ISO 8859-1 has controls; the WHATWG Encoding Standard leaves the five gaps as they are. */
static const uint16_t windows_1252[32] = {
        0x20ac, 0x81,   0x201a, 0x0192, 0x201e, 0x2026, 0x2020, 0x2021, 0x02c6, 0x2030, 0x0160,
        0x2039, 0x0152, 0x8d,   0x017d, 0x8f,   0x90,   0x2018, 0x2019, 0x201c, 0x201d, 0x2022,
        0x2013, 0x2014, 0x02dc, 0x2122, 0x0161, 0x203a, 0x0153, 0x9d,   0x017e, 0x0178,
};

static struct character guess(uint8_t byte)
{
        bool is_moved = byte >= 0x80 && byte < 0xa0;

        return (struct character){ is_moved ? windows_1252[byte - 0x80] : byte, 1, true };
}

struct character character_read(const void *text, size_t n)
{
        static const uint32_t least[] = { 0, 0, 0x80, 0x800, 0x10000 }; /* for so many bytes */
        const uint8_t *s = text;
        unsigned length = s[0] < 0x80 ? 1 : s[0] < 0xc0 ? 0 : s[0] < 0xe0 ? 2 : s[0] < 0xf0 ? 3 : 4;
        uint32_t code = s[0];

        if (length == 1)
                return (struct character){ code, 1, false };
        if (length == 0 || length > n || s[0] > 0xf4)
                return guess(s[0]);
        code &= 0xffu >> (length + 1);
        for (unsigned i = 1; i < length; i++) {
                if ((s[i] & 0xc0) != 0x80)
                        return guess(s[0]);
                code = code << 6 | (s[i] & 0x3f);
        }
        if (code < least[length] || code > 0x10ffff || (code >= 0xd800 && code < 0xe000))
                return guess(s[0]);
        return (struct character){ code, length, false };
}

bool character_is_control(uint32_t code)
{
        return code < ' ' || (code >= 0x7f && code < 0xa0);
}

void character_put(struct buffer *b, uint32_t code)
{
        static const uint8_t first[] = { 0, 0, 0xc0, 0xe0, 0xf0 };
        unsigned length = code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;

        if (length == 1) {
                buffer_put_u8(b, (uint8_t)code);
                return;
        }
        buffer_put_u8(b, (uint8_t)(first[length] | code >> (6 * (length - 1))));
        for (unsigned i = length - 1; i-- > 0;)
                buffer_put_u8(b, (uint8_t)(0x80 | (code >> (6 * i) & 0x3f)));
}

/* UTF-16. */

struct units {
        const uint8_t *bytes;
        size_t n; /* of units */
        bool is_big; /* the high byte first */
};

static uint32_t unit_at(const struct units *u, size_t i)
{
        const uint8_t *b = u->bytes + 2 * i;

        return u->is_big ? (uint32_t)b[0] << 8 | b[1] : (uint32_t)b[1] << 8 | b[0];
}

static void put_units(struct buffer *b, const struct units *u)
{
        for (size_t i = 0; i < u->n; i++) {
                uint32_t code = unit_at(u, i);

                if (code >= 0xd800 && code < 0xdc00 && i + 1 < u->n &&
                    (unit_at(u, i + 1) & 0xfc00) == 0xdc00)
                        code = 0x10000 + ((code & 0x3ff) << 10) + (unit_at(u, ++i) & 0x3ff);
                else if (code >= 0xd800 && code < 0xe000)
                        code = REPLACEMENT;
                character_put(b, code);
        }
}

/* By the mark, or because text begins with a character that has one byte elsewhere. */
static bool is_utf16(const uint8_t *s, size_t n, bool *ret_is_big)
{
        if (n < 2)
                return false;
        *ret_is_big = (s[0] == 0xfe && s[1] == 0xff) || (s[0] == 0 && s[1] != 0);
        return *ret_is_big || (s[0] == 0xff && s[1] == 0xfe) || (s[0] != 0 && s[1] == 0);
}

/* Line ends. */

/*
 * Those of Windows lose their "\r", also where a transfer has doubled it. Alone it ends a line in a file that has no
 * other line ends; elsewhere it is a blank.
 */
static void put_lines(struct buffer *b, const uint8_t *s, size_t n)
{
        char lone = memchr(s, '\n', n) ? ' ' : '\n';

        for (size_t i = 0; i < n; i++) {
                size_t first = i;

                while (i < n && s[i] == '\r')
                        i++;
                if (i == n || s[i] != '\n')
                        for (; first < i; first++)
                                buffer_put_u8(b, (uint8_t)lone);
                if (i < n)
                        buffer_put_u8(b, s[i]);
        }
}

void charset_put_file(struct buffer *b, const void *bytes, size_t n)
{
        static const uint8_t mark[] = { 0xef, 0xbb, 0xbf };
        struct units units = { .bytes = bytes, .n = n / 2 };
        struct buffer text = { 0 };

        if (is_utf16(bytes, n, &units.is_big)) {
                put_units(&text, &units);
                bytes = text.bytes;
                n = text.n;
        }
        if (n >= sizeof(mark) && memcmp(bytes, mark, sizeof(mark)) == 0) {
                bytes = (const uint8_t *)bytes + sizeof(mark);
                n -= sizeof(mark);
        }
        if (n > 0)
                put_lines(b, bytes, n);
        buffer_done(&text);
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

                if (c.is_guess || character_is_control(c.code))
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
