/*
 * Text files as people's editors save them: UTF-8 with a byte-order mark or without, UTF-16, Windows-1252 (which has
 * Latin-1 in it), and the line ends of three systems. Inside, text is UTF-8 with "\n".
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/buffer.h"

struct character {
        uint32_t code; /* Unicode */
        unsigned n; /* bytes that it has where it was read */
        bool is_guess; /* it is no UTF-8, and was read as Windows-1252 */
};

/* The first character of @n bytes, at least one, at @s. */
struct character character_read(const void *s, size_t n);

/* Whether a terminal would obey it rather than show it. */
bool character_is_control(uint32_t code);

/* Appends it in UTF-8. */
void character_put(struct buffer *b, uint32_t code);

/*
 * Appends the text in @n bytes of a file: no mark, each line end a "\n", and UTF-16 as UTF-8. Bytes that are no UTF-8
 * stay what they are, for character_read().
 */
void charset_put_file(struct buffer *b, const void *bytes, size_t n);

/* Replaces what is not printable ASCII by '?', so that @s can go into JSON and a journal. */
void charset_make_plain(char *s);

/* The same, but keeps UTF-8 that a terminal would show. */
void charset_make_printable(char *s);

/* The value of a hexadecimal digit; -1 if @c is none. */
int charset_hex_digit(char c);
