/*
 * Readers for JSON in which anything may be missing. A path has keys and indexes with dots between
 * them, as in "items.0.name"; "" is the tree itself. A key that has dots, such as "pg_hba.conf",
 * is found if it is the whole path. @tree may be NULL, and owns what is returned.
 */
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

/* What is missing, or of another type, is NULL, "", 0 or false. */
json_t *value_at(const json_t *tree, const char *path);
const char *text_at(const json_t *tree, const char *path);
int64_t integer_at(const json_t *tree, const char *path);
bool bool_at(const json_t *tree, const char *path);

/* By the first @n bytes of @key, which is no path. jansson can do this only from 2.14 on. */
json_t *value_of_key(const json_t *object, const char *key, size_t n);

/* A new string from foreign bytes; see charset_put_text(). */
json_t *string_of_bytes(const void *bytes, size_t n);

bool has_value(const json_t *tree, const char *path); /* other than null */
bool has_text(const json_t *tree, const char *path); /* other than "" */
bool is_false_at(const json_t *tree, const char *path); /* and not just missing or null */
bool is_at(const json_t *tree, const char *path, const char *text);

/* The first element of @list that has @text at @path, or NULL. */
json_t *find_by(const json_t *list, const char *path, const char *text);
