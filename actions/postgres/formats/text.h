/*
 * Text that PostgreSQL reads: quoting for connection strings and configuration files, names of
 * slots, and edits of files that belong to the administrator. All of it is pure; results are
 * allocated (election/base/memory.h) and released with free().
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/buffer.h"

enum {
        SLOT_NAME_SIZE = 64, /* NAMEDATALEN, with the final NUL */
};

/* The start of the line after @line, or the end of the text. */
const char *text_next_line(const char *line);

/* Appends keyword='value' to a connection string, with a blank before it if it is not the first. */
void text_conninfo_put(struct buffer *b, const char *keyword, const char *value);

/* Appends name = 'value' and a newline, as postgresql.conf wants it. */
void text_setting_put(struct buffer *b, const char *name, const char *value);

/* @value quoted as an SQL string, whatever standard_conforming_strings says. */
char *text_sql_quote(const char *value);

/* @name quoted as an SQL identifier. */
char *text_sql_identifier(const char *name);

/*
 * The slot of the member called @member. A slot's name has only a-z, 0-9 and underscores, so other
 * characters become underscores, and a checksum keeps "a-b" and "a_b" apart.
 */
void text_slot_name(const char *member, char ret[static SLOT_NAME_SIZE]);

/* @text without the lines that set one of @names (NULL at the end). */
char *text_without_settings(const char *text, const char *const *names);

/* @text without the lines that contain one of @words (NULL at the end). */
char *text_without_lines(const char *text, const char *const *words);

/* Only the lines that set one of @names. */
char *text_settings(const char *text, const char *const *names);

/* What @text, a postgresql.conf, sets @name to, without quotes; the last line counts. NULL: nothing. */
char *text_setting_value(const char *text, const char *name);

/* What stands between the lines @begin and @end of @text; empty if they are not there. */
char *text_block(const char *text, const char *begin, const char *end);

/* @text with @block between the lines @begin and @end: where these are, or else at the top. */
char *text_with_block(const char *text, const char *begin, const char *end, const char *block);
