/* What the files that load a configuration share. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "conf/conf.h"
#include "conf/options.h"
#include "election/base/buffer.h"

/* --- complaint.c: Writing complaints and warnings. */

enum {
        QUOTED_MAX = 64, /* characters of a found value that a complaint repeats */
        QUOTED_SIZE = QUOTED_MAX * 4 + 8,
};

/* Fills @ret and returns -EINVAL; a text that is too long is cut. @line 0: the file as a whole. */
__attribute__((format(printf, 4, 5))) int complain(struct conf_complaint *ret, const char *file,
                                                   unsigned line, const char *format, ...);

/* Adds a warning to @conf; beyond CONF_WARNINGS_MAX it is dropped. */
__attribute__((format(printf, 4, 5))) void conf_warn(struct conf *conf, const char *file,
                                                     unsigned line, const char *format, ...);

/* @value in quotes for a complaint: cut to QUOTED_MAX characters, control characters escaped. */
const char *quoted(const char *value, char ret[static QUOTED_SIZE]);

/*
 * --- places.c: Where each block and each option stood, and what was written there: for complaints
 * that come after reading, and to know what was not given.
 */

struct place {
        const void *object; /* the structure that the block or option is about */
        const char *key; /* of the option; NULL for the block itself */
        const char *file; /* lives as long as the places */
        unsigned line;
        char *value; /* as written; NULL for a block */
};

/* Zero-initialise; release with places_done(). */
struct places {
        struct place *entries;
        size_t n;
        size_t n_max;
        char **files;
        size_t n_files;
        size_t n_files_max;
};

void places_done(struct places *p);

/* Keeps a copy of the name of a file and returns it. */
const char *places_add_file(struct places *p, const char *file);

/* @file comes from places_add_file(), @key lives as long as the places; @value is copied. */
void places_add(struct places *p, const void *object, const char *key, const char *file,
                unsigned line, const char *value);

/* Where @key of @object was written, or NULL. Of a list: its first value. */
const struct place *places_find(const struct places *p, const void *object, const char *key);

/* As places_find(), but the block if the option was not written; the block must have been. */
const struct place *places_nearest(const struct places *p, const void *object, const char *key);

/* --- A configuration that is being loaded, and how to complain about what stands in it. */

struct loading {
        struct conf *conf;
        struct places *places;
        struct conf_complaint *complaint;
        bool examines_host; /* its users and programs, for warnings */
};

/* A complaint at the place of @key in @object, or of the block if the key was not written. */
#define REFUSE(l, object, key, ...)                                                                \
        complain((l)->complaint, places_nearest((l)->places, (object), (key))->file,               \
                 places_nearest((l)->places, (object), (key))->line, __VA_ARGS__)

/* The same for a clash with the block @other. Either may be the one that was changed. */
#define REFUSE_CLASH(l, object, other, key, format, ...)                                           \
        REFUSE(l, object, key, format " (the other one is in %s:%u)", __VA_ARGS__,                 \
               places_nearest((l)->places, (other), (key))->file,                                  \
               places_nearest((l)->places, (other), (key))->line)

#define WARN(l, object, key, ...)                                                                  \
        conf_warn((l)->conf, places_nearest((l)->places, (object), (key))->file,                   \
                  places_nearest((l)->places, (object), (key))->line, __VA_ARGS__)

/*
 * --- complete.c: What the files left out: defaults of the table, and values that follow from
 * others.
 */

/*
 * Fills the configuration, in which node and cluster exist, up: afterwards each field has its value, members
 * have their ids, and members and services are sorted. Returns 0, or -EINVAL with a complaint.
 */
int conf_complete(const struct loading *l);

/* What follows from other values, for each kind of block: see struct conf_section. */
int complete_node(const struct loading *l, void *block);
int complete_etcd(const struct loading *l, void *block); /* etcd.c */
int complete_tls(const struct loading *l, void *block);
int complete_service(const struct loading *l, void *block);
int complete_mysql(const struct loading *l, void *block);
/* Gives a block that names no socket the one of this machine's distribution. */
void complete_mysql_socket(const struct loading *l, const void *block, char **socket);
int complete_postgres(const struct loading *l, void *block);
int complete_gossip(const struct loading *l, void *block);
int complete_handler(const struct loading *l, void *block);
int complete_hook(const struct loading *l, void *block); /* check-scripts.c */

/* All members of the cluster that may hold a service may hold this one. */
void conf_let_all_hold(struct conf_service *s, const struct conf_cluster *cluster);

/* --- files.c: Which files make up a configuration. */

struct conf_files {
        char **paths;
        size_t n;
        size_t n_max;
        /* in conf.d, by their names no part of it, though somebody may have meant them to be */
        char **skipped;
        size_t n_skipped;
        size_t n_skipped_max;
};

void conf_files_done(struct conf_files *files);

/*
 * @path itself, then what is called *.conf in conf.d beside it, in the order of bytes. Zero-
 * initialise @ret; release it with conf_files_done() after a failure, too. Returns 0, or a
 * negative errno with a complaint.
 */
int conf_files_find(const char *path, struct conf_files *ret, struct conf_complaint *ret_complaint);
/* conf.c: as conf_read(), of exactly these files. */
int conf_read_files(const struct conf_files *files, struct conf **ret,
                    struct conf_complaint *ret_complaint);

/* Puts @candidate where it would be read among @files. */
int conf_files_place(struct conf_files *files, const struct conf_candidate *candidate,
                     struct conf_complaint *ret_complaint);

/*
 * --- reader.c: From files to structures: libconfuse finds blocks and options, which are put into
 * the configuration as they come, each with its place.
 */

struct file_reader {
        struct conf *conf;
        struct places *places;
        struct conf_complaint *complaint;
        const char *file; /* that is being read */
        void *open[CONF_SECTIONS_MAX]; /* the latest block of each kind, NULL before the first */
        const void *
                parsed[CONF_SECTIONS_MAX]; /* what libconfuse has of the same block, in this file */
        bool has_complained;
};

/*
 * Reads the text of one file, as source_read() made it, in addition to what was read before.
 * Returns 0, or -EINVAL with a complaint.
 */
int file_reader_read(struct file_reader *reader, const char *path, const struct buffer *text);

/*
 * --- source.c
 *
 * A file of the configuration as text for libconfuse: without comments, and with the line of each
 * opened block written into the block.
 *
 * libconfuse accepts files whose blocks are never closed, drops characters that it does not know,
 * counts a line too much after a C comment, and replaces ${NAME} from the environment, which is
 * another one in each process that reads the file. All of this is seen and refused here, at the
 * line where it begins.
 */

/* The option that stands first in each block of the text, with the line of the brace as value. */
#define SOURCE_LINE "@line"

/*
 * Reads @path, however its editor has saved it, and appends its text to @ret in UTF-8, without a final NUL byte.
 * Warnings go to @conf. Returns 0, or a negative errno with a complaint.
 */
int source_read(const char *path, struct conf *conf, struct buffer *ret,
                struct conf_complaint *ret_complaint);

/* --- suggest.c: Which of several words was probably meant. */

enum { SUGGEST_WORD_MAX = 64 }; /* longer words get no suggestion */

/* The changes of one character (insert, remove, replace) that make @a into @b. */
unsigned edit_distance(const char *a, const char *b);

/* The best candidate so far, for offering one word after the other. Zero-initialise. */
struct suggestion {
        const char *word; /* NULL: none is near enough */
        unsigned distance;
};

/* Takes @candidate if it is near enough to @word and nearer than what was offered before. */
void suggestion_offer(struct suggestion *s, const char *word, const char *candidate);
