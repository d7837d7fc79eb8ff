/* The settings of a service as one text with two sections, and edits of single settings. Results are to be freed. */
#pragma once

#include <jansson.h>

/* @version has the strings "postgresql.conf" and "pg_hba.conf", or is NULL. */
char *settings_text_print(const json_t *version);

/* A new version, or NULL with the number of the first line that is wrong in @ret_line; 0: it is not UTF-8. */
json_t *settings_text_parse(const char *text, unsigned *ret_line);

/* @conf with one line for @name, in place of the first that it had. Without @value, it has none. */
char *settings_text_set(const char *conf, const char *name, const char *value);
