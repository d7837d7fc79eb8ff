/* Answers of clouds as trees, in which anything may be missing. */
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

/* What is at @path, keys and indexes with dots between them: "items.0.name". If nothing is: NULL, "", 0. */
json_t *at(const json_t *tree, const char *path);
const char *text_at(const json_t *tree, const char *path);
uint64_t number_at(const json_t *tree, const char *path); /* also from digits */
bool is_at(const json_t *tree, const char *path, const char *text);

/* The first element of @list that has @text at @path, or NULL. */
json_t *find_by(const json_t *list, const char *path, const char *text);

/* A new list of all the others. */
json_t *all_but(const json_t *list, const char *path, const char *text);

/* Both take @value over, and do nothing if the container is of another type. Memory as in memory.h. */
void put(json_t *object, const char *key, json_t *value);
void append(json_t *list, json_t *value);

/* What is inside the root element: each element is a text, an object, or a list of <item>s. NULL: malformed. */
json_t *document_of_xml(const char *xml, size_t n);

static inline const char *either(const char *text, const char *fallback)
{
        return text[0] ? text : fallback;
}

/* Of a path or URL. */
const char *last_part(const char *path);
