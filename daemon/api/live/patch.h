/*
 * The difference between two JSON values. A patch has one of three forms:
 *
 *      [ VALUE ]               replaces the value, or adds it
 *      [ ]                     removes it
 *      { KEY: PATCH, ... }     changes members of an object, or elements of an array by their index
 *
 * Unlike a merge patch (RFC 7396), it can set null and change a single element.
 */
#pragma once

#include <jansson.h>

/* A new patch that shares values with @after, or NULL if both are equal. @before may be NULL. */
json_t *patch_between(json_t *before, json_t *after);
