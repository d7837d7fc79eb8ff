/* Answers of clouds as trees, in which anything may be missing. */
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "system/json.h"

static inline json_t *at(const json_t *tree, const char *path)
{
        return value_at(tree, path);
}

/* Unlike integer_at(), it also reads digits in a string, and takes a negative integer as 0. */
uint64_t number_at(const json_t *tree, const char *path);

/* A new list of the elements that do not have @text at @path. */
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
