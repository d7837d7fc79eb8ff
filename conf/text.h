/* One valid file as its bytes, with the place of each block and option in them. Private to the room. */
#pragma once

#include "conf/edit.h"
#include "conf/options.h"
#include "election/base/buffer.h"

struct statement {
        char name[CONF_NAME_SIZE]; /* the full one */
        const struct conf_section *section; /* of a block */
        const struct conf_option *option; /* NULL for a block */
        size_t parent; /* its block's place in the list, or SIZE_MAX */
        size_t begin, end;
        size_t inside; /* where the value begins, or what follows the opening brace */
        char *value; /* without quotes, with commas in a list; NULL for a block */
};

/* Zero-initialise, fill @bytes, and call conf_text_scan(). Each change invalidates all statements. */
struct conf_text {
        struct buffer bytes;
        struct statement *list;
        size_t n, n_max;
};

void conf_text_done(struct conf_text *t);
void conf_text_scan(struct conf_text *t);

/* The first statement of that full name, or NULL. */
const struct statement *conf_text_find(const struct conf_text *t, const char *name);

/* Adds @line to @block: behind its last option, or with @is_block behind its last block. */
void conf_text_add(struct conf_text *t, const struct statement *block, const char *line,
                   bool is_block);
void conf_text_replace_value(struct conf_text *t, const struct statement *s, const char *value);

/* A comment on its line stays. */
void conf_text_remove(struct conf_text *t, const struct statement *s);

/* The full name of a block of @section, in the block called @outer. */
void conf_block_name(const char *outer, const struct conf_section *section, const char *title,
                     char ret[static CONF_NAME_SIZE]);

/* replace.c */

/* Whether a file with the owner and the mode of @path can be made beside it. Returns 0 or a negative errno. */
int conf_file_try(const char *path);

/* Puts @after in the place of @path, which is no link. -ESTALE: it does not have the bytes @before, and stays. */
int conf_file_replace(const char *path, const struct buffer *before, const struct buffer *after);
