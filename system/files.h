/*
 * Files, for children that may block and for the start. What is written here is on the disk when
 * the call returns: it goes to a temporary file that is synced, renamed, and its directory synced.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>

enum {
        FILE_SIZE_MAX = 16 * 1024 * 1024, /* of a configuration file */
};

/* The content with a NUL behind it; free() it. Returns 0, -EFBIG, or the error of a call. */
int file_read(const char *path, char **ret);

/* The same for a text that a person has written, or -EILSEQ: see charset_put_file(). */
int file_read_plain(const char *path, char **ret);
/* The words for its error. */
const char *file_strerror(int r);

/* Replaces @path by @text with @mode, keeping the mode of a file that exists. */
int file_write(const char *path, const char *text, unsigned mode);

/* Creates an empty file if it is not there. */
int file_touch(const char *path);

/* Removes it if it is there, durably. */
int file_remove(const char *path);

bool file_exists(const char *path);

/* Copies a regular file; the copy and its name are synced. */
int file_copy(const char *from, const char *to);

/* Syncs the directory that @path is in. */
int file_sync_parent(const char *path);

/* Raises this process's limit of open files as far as it may. Returns the limit. */
size_t file_allow_many(void);

/* Creates a directory if it is not there, durably. */
int dir_make(const char *path, unsigned mode);

/* 1 if @path is missing or an empty directory, 0 if it holds something, or a negative errno. */
int dir_is_free(const char *path);

/* @path itself, or the nearest directory above it that is there. @ret has at least the size of @path. */
void dir_find_existing(const char *path, char *ret);

/* Whether something is mounted on it, which cannot be renamed. */
bool dir_is_mount(const char *path);

/* Removes a tree, without following links out of it. A missing one is fine. */
int dir_remove(const char *path);
