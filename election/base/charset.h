/* Text is UTF-8, and no other encoding is guessed. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/buffer.h"

#define CHARSET_BOM "\xef\xbb\xbf"
#define CHARSET_NOT_UTF8 "the text is not UTF-8, but probably UTF-16; save it as UTF-8"

struct character {
        uint32_t code; /* Unicode */
        unsigned n; /* bytes that it has where it was read */
        bool is_invalid; /* it is one byte that is no UTF-8, and @code is U+FFFD */
};

/* The first character of @n bytes, at least one, at @s. */
struct character character_read(const void *s, size_t n);

/* Whether a terminal would obey it rather than show it. */
bool character_is_control(uint32_t code);

/* Whether it looks like a space or like nothing, and is not ASCII. */
bool character_is_invisible(uint32_t code);

/* Which control characters stay. The others become spaces. */
enum charset_controls { CHARSET_KEEP_NONE, CHARSET_KEEP_NEWLINES, CHARSET_KEEP_ALL };

/* Appends foreign bytes as valid text, with U+FFFD for each byte that is no UTF-8. */
void charset_put_text(struct buffer *b, const void *bytes, size_t n, enum charset_controls keep);

/*
 * Appends a file without its byte-order mark, and with "\n" for CRLF. Other bytes stay, because a password need not be
 * UTF-8. Returns false if a NUL is among the first bytes, as in UTF-16.
 */
bool charset_put_file(struct buffer *b, const void *bytes, size_t n);

/* Replaces what is not printable ASCII by '?', so that @s can go into JSON and a journal. */
void charset_make_plain(char *s);

/* The same, but keeps UTF-8 that a terminal would show. */
void charset_make_printable(char *s);

/* The value of a hexadecimal digit; -1 if @c is none. */
int charset_hex_digit(char c);
