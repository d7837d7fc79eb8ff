/*
 * The files of Patroni and of the programs that move its virtual IP, as JSON. Each function that returns an int
 * returns 0, or -EINVAL after it has written "FILE:LINE: why" into @error.
 */
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

enum { FORMAT_ERROR_SIZE = 512 };

/* Zero-initialise; release with document_done(). */
struct document {
        json_t *tree;
        json_t *places; /* "FILE:LINE" by the keys that lead to a value, with dots between them */
        char error[FORMAT_ERROR_SIZE];
};

struct source {
        const char *name; /* of the file */
        const char *text;
};

/* --- document.c */

void document_done(struct document *d);
int document_fail(struct document *d, const char *file, size_t line, const char *format, ...)
        __attribute__((format(printf, 4, 5)));
/* Takes @value, and creates the objects on the way to it. */
void document_set(struct document *d, const char *path, json_t *value, const char *place);
/* Lays @patch over @tree, as Patroni does with its files: objects are merged, and null removes a key. */
void document_patch(json_t *tree, const json_t *patch);
/* What Patroni takes for true: also "on", "yes" and 1. */
bool document_is_on(const json_t *value);
/* Also if it is quoted. @otherwise stands for a value that is no number. */
int64_t document_number(const json_t *value, int64_t otherwise);

/* --- yaml.c */

/* Lays a file over what @d has. Scalars have the types of YAML 1.1, but fractions and dates stay strings. */
int yaml_read_text(struct document *d, const struct source *s);
/* The same for a file, or for the .yml and .yaml files in a directory, in the order of their names. */
int yaml_read_path(struct document *d, const char *path);

/* --- variables.c. @variables is an array of "NAME=VALUE". */

/* Lays Patroni's variables over its files. Without files, PATRONI_CONFIGURATION stands for them. */
int variables_read_patroni(struct document *d, const json_t *variables);
/* The same for vip-manager, whose keys become those of its file. Its @arguments come last. */
void variables_read_vip_manager(struct document *d, const json_t *variables,
                                const json_t *arguments);
/* Appends the assignments in a file for systemd's EnvironmentFile=. */
void variables_read_file(json_t *variables, const char *text);

/* --- keepalived.c */

/*
 * @d->tree becomes an array of statements: { "words": [...], "place": "FILE:LINE", "block": [statements] }. Follows
 * includes, if @s has a path for its name. @host decides the lines that begin with "@".
 */
int keepalived_read(struct document *d, const struct source *s, const char *host);
