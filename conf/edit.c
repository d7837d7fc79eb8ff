/* Edits are made in the text, and judged by what the text then means: so no value can bring another option along. */
#include "conf/edit.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "conf/internal.h"
#include "conf/text.h"
#include "election/base/memory.h"
#include "election/base/try.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/io.h"

#define BARE_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
#define VALUE_CHARACTERS BARE_CHARACTERS " :,*"
#define MEMBER_PREFIX "member."

struct draft_file {
        char *path; /* without links */
        struct buffer before;
        struct conf_text text;
};

struct conf_draft {
        struct draft_file files[CONF_FILES_MAX];
        size_t n_files;
        struct conf *before, *after;
        char why[CONF_WHY_SIZE];
};

#define FAIL(d, error, ...) (words_print((d)->why, sizeof((d)->why), __VA_ARGS__), (error))

struct conf_draft *conf_draft_new(void)
{
        return must_alloc(1, sizeof(struct conf_draft));
}

void conf_draft_free(struct conf_draft *d)
{
        if (!d)
                return;
        for (struct draft_file *f = d->files; f < d->files + d->n_files; f++) {
                free(f->path);
                buffer_done(&f->before);
                conf_text_done(&f->text);
        }
        conf_free(d->before);
        conf_free(d->after);
        free(d);
}

const char *conf_draft_why(const struct conf_draft *d)
{
        return d->why;
}

struct conf *conf_draft_before(const struct conf_draft *d)
{
        return d->before;
}

struct conf *conf_draft_after(const struct conf_draft *d)
{
        return d->after;
}

/* --- Reading */

/* What is in memory, and not what the disk may have by now. */
static int parse(const struct conf_draft *d, struct conf **ret,
                 struct conf_complaint *ret_complaint)
{
        char names[CONF_FILES_MAX][sizeof("/proc/self/fd/") + 12], *paths[CONF_FILES_MAX];
        int fds[CONF_FILES_MAX], r = 0;
        size_t n = 0;

        for (; r == 0 && n < d->n_files; n++) {
                const struct buffer *bytes = &d->files[n].text.bytes;

                fds[n] = memfd_create("conf", MFD_CLOEXEC);
                r = fds[n] < 0 ? -errno : write_all(fds[n], bytes->bytes, bytes->n);
                words_print(names[n], sizeof(names[n]), "/proc/self/fd/%d", fds[n]);
                paths[n] = names[n];
        }
        if (r < 0)
                (void)complain(ret_complaint, d->files[0].path, 0, "%s", strerror(-r));
        else
                r = conf_read_files(&(struct conf_files){ .paths = paths, .n = n }, ret,
                                    ret_complaint);
        while (n-- > 0) {
                if (r < 0 && strcmp(ret_complaint->file, names[n]) == 0)
                        words_print(ret_complaint->file, CONF_PATH_SIZE, "%s", d->files[n].path);
                closep(&fds[n]);
        }
        return r;
}

static int read_file(struct conf_draft *d, const char *path)
{
        struct draft_file *f = &d->files[d->n_files++];
        _cleanup_(closep) int fd = -1;
        int r;

        f->path = realpath(path, NULL);
        if (f->path)
                fd = open(f->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
        r = fd < 0 ? -errno : read_all(fd, CONF_FILE_MAX, &f->before);
        if (r < 0)
                return FAIL(d, r, "cannot read %s: %s", path, strerror(-r));
        buffer_put(&f->text.bytes, f->before.bytes, f->before.n);
        return 0;
}

int conf_draft_read(struct conf_draft *d, const char *path)
{
        _cleanup_(conf_files_done) struct conf_files files = { 0 };
        _cleanup_(freep) char *real = realpath(path, NULL);
        struct conf_complaint c;

        if (conf_files_find(real ? real : path, &files, &c) < 0)
                return FAIL(d, -EINVAL, "%s: %s", c.file, c.text);
        for (size_t i = 0; i < files.n; i++)
                TRY(read_file(d, files.paths[i]));
        if (parse(d, &d->before, &c) < 0)
                return FAIL(d, -EINVAL, "there is an error in %s:%u already", c.file, c.line);
        for (size_t i = 0; i < d->n_files; i++)
                conf_text_scan(&d->files[i].text);
        return 0;
}

const char *conf_shared_key(const char *kind, size_t i)
{
        const struct conf_section *section = conf_section_find(kind);

        for (const struct conf_option *o = NULL; section && (o = conf_option_next(section, o));)
                if (o->sharing == SHARED && i-- == 0)
                        return o->key;
        return NULL;
}

static void describe(const struct statement *s, json_t *blocks, json_t *options)
{
        const char *first = json_string_value(json_object_get(options, s->name));

        if (!s->option && conf_shared_key(s->section->name, 0))
                (void)json_object_set_new(blocks, s->name, json_string(s->section->name));
        else if (s->option && s->option->sharing != LOCAL) /* a list may go on with += */
                (void)json_object_set_new(
                        options, s->name,
                        json_sprintf("%s%s%s", first ? first : "", first ? "," : "", s->value));
}

json_t *conf_draft_describe(const struct conf_draft *d)
{
        json_t *blocks = json_object(), *options = json_object();

        for (const struct draft_file *f = d->files; f < d->files + d->n_files; f++)
                for (size_t i = 0; i < f->text.n; i++)
                        describe(&f->text.list[i], blocks, options);
        return json_pack("{s:o, s:o}", "blocks", blocks, "options", options);
}

/* --- Editing */

/* The file with the statement @name, or NULL. */
static struct conf_text *text_with(struct conf_draft *d, const char *name)
{
        for (size_t i = 0; i < d->n_files; i++)
                if (conf_text_find(&d->files[i].text, name))
                        return &d->files[i].text;
        return NULL;
}

static void remove_all(struct conf_draft *d, const char *name)
{
        for (struct conf_text *t; (t = text_with(d, name));)
                conf_text_remove(t, conf_text_find(t, name));
}

static void put_value(struct buffer *b, const struct conf_option *o, const char *value)
{
        bool is_list = o->type->list_max > 0 && value[0];

        if (o->type->is_bare && !is_list && value[0] && !value[strspn(value, BARE_CHARACTERS)]) {
                buffer_put_text(b, value);
                return;
        }
        buffer_put_text(b, is_list ? "{ \"" : "\"");
        for (; *value; value++) {
                if (is_list && *value == ',')
                        buffer_put_text(b, "\", \"");
                else
                        buffer_put(b, value, 1);
        }
        buffer_put_text(b, is_list ? "\" }" : "\"");
}

static void set_option(struct conf_draft *d, const char *block, const struct conf_option *o,
                       const char *value)
{
        _cleanup_(buffer_done) struct buffer line = { 0 };
        struct conf_text *t = text_with(d, block);
        const struct statement *s;
        char name[CONF_NAME_SIZE];
        size_t n_key;

        words_print(name, sizeof(name), "%s.%s", block, o->key);
        buffer_put_text(&line, o->key);
        buffer_put_text(&line, " = ");
        n_key = line.n;
        put_value(&line, o, value);
        buffer_put_u8(&line, '\0');
        for (size_t i = t->n; (s = conf_text_find(t, name)) && &t->list[--i] > s;)
                if (strcmp(t->list[i].name, name) == 0)
                        conf_text_remove(t, &t->list[i]);
        if (!s)
                conf_text_add(t, conf_text_find(t, block), (const char *)line.bytes, false);
        else if (strcmp(s->value, value) != 0)
                conf_text_replace_value(t, s, (const char *)line.bytes + n_key);
}

static void drop_holder(struct conf_draft *d, const struct conf_service *s, const char *member)
{
        _cleanup_(buffer_done) struct buffer rest = { 0 };
        json_auto_t *written = conf_draft_describe(d);
        _cleanup_(freep) char *list = NULL;
        char block[CONF_NAME_SIZE], name[CONF_NAME_SIZE];
        const json_t *value;
        bool is_named = false;

        words_print(block, sizeof(block), "service.%s", s->name);
        words_print(name, sizeof(name), "%s.members", block);
        value = json_object_get(json_object_get(written, "options"), name);
        list = value ? must_copy(json_string_value(value), json_string_length(value)) : NULL;
        for (char *next = list, *element; (element = strsep(&next, ","));) {
                is_named |= strcmp(element, member) == 0;
                if (strcmp(element, member) == 0)
                        continue;
                buffer_put_text(&rest, rest.n > 0 ? "," : "");
                buffer_put_text(&rest, element);
        }
        buffer_put_u8(&rest, '\0');
        if (is_named)
                set_option(d, block, conf_option_find("service", "members"),
                           (const char *)rest.bytes);
}

/* With all that would make the files invalid without it. */
static void remove_member(struct conf_draft *d, const char *block)
{
        const char *member = block + strlen(MEMBER_PREFIX);
        char fence[CONF_NAME_SIZE];

        remove_all(d, block);
        words_print(fence, sizeof(fence), "fence.%s", member);
        remove_all(d, fence);
        for (size_t i = 0; i < d->before->n_services; i++)
                drop_holder(d, d->before->services[i], member);
}

static void add_member(struct conf_draft *d, const char *block)
{
        struct conf_text *t = text_with(d, "cluster");
        char line[CONF_NAME_SIZE];

        words_print(line, sizeof(line), "member \"%s\" { }", block + strlen(MEMBER_PREFIX));
        conf_text_add(t, conf_text_find(t, "cluster"), line, true);
}

/* Returns the key of @name, or NULL. */
static const char *split_name(const char *name, char ret_block[static CONF_NAME_SIZE])
{
        const char *dot = strrchr(name, '.');

        if (!dot || strlen(name) >= CONF_NAME_SIZE || name[strspn(name, BARE_CHARACTERS)])
                return NULL;
        words_print(ret_block, CONF_NAME_SIZE, "%.*s", (int)(dot - name), name);
        return dot + 1;
}

static bool is_member_address(const char *name, char ret_block[static CONF_NAME_SIZE])
{
        const char *key = split_name(name, ret_block);

        return key && strcmp(key, "address") == 0 &&
               strncmp(ret_block, MEMBER_PREFIX, strlen(MEMBER_PREFIX)) == 0 &&
               name_is_valid(ret_block + strlen(MEMBER_PREFIX));
}

/* Whether some kind of block shares such an option: a block that is not here does not tell its kind. */
static bool may_be_shared(const char *key)
{
        for (size_t i = 0; i < conf_n_options; i++)
                if (conf_options[i].sharing != LOCAL && strcmp(conf_options[i].key, key) == 0)
                        return true;
        return false;
}

static int refuse_local(struct conf_draft *d, const char *name)
{
        return FAIL(d, -EPERM, "%s cannot be changed over the network; edit the files on each node",
                    name);
}

static int edit_option(struct conf_draft *d, const char *name, const json_t *value)
{
        const char *text = json_string_value(value);
        char block[CONF_NAME_SIZE], found[QUOTED_SIZE];
        const char *key = split_name(name, block);
        const struct conf_text *t = key ? text_with(d, block) : NULL;
        const struct conf_section *section = t ? conf_text_find(t, block)->section : NULL;
        const struct conf_option *o = section ? conf_option_find(section->name, key) : NULL;

        if (!key || (t && !o))
                return FAIL(d, -EINVAL, "%s is not the name of an option", quoted(name, found));
        if (o ? o->sharing == LOCAL : !may_be_shared(key))
                return refuse_local(d, name);
        if (!json_is_null(value) &&
            (!text || strlen(text) > CONF_VALUE_MAX || text[strspn(text, VALUE_CHARACTERS)]))
                return FAIL(d, -EINVAL, "%s: %s is not a value that it can have", name,
                            quoted(text ? text : "", found));
        if (o && text)
                set_option(d, block, o, text);
        else if (o)
                remove_all(d, name);
        return 0;
}

/* --- Judging the result */

struct flattening {
        const struct conf *conf, *other;
        const char *outer;
        json_t *values;
};

/* A fence block may go with its member. */
static bool is_fence_of_absent(const struct flattening *f, const struct conf_section *section,
                               const void *block)
{
        return section == conf_section_find("fence") &&
               !conf_member_by_name(f->other, ((const struct conf_fence *)block)->name);
}

static int flatten_block(const struct conf_section *section, void *block, void *userdata)
{
        struct flattening f = *(const struct flattening *)userdata;
        char name[CONF_NAME_SIZE], full[CONF_NAME_SIZE];

        if (is_fence_of_absent(&f, section, block))
                return 0;
        conf_block_name(f.outer, section, section->is_titled ? *(char **)block : "", name);
        for (const struct conf_option *o = NULL; (o = conf_option_next(section, o));) {
                _cleanup_(freep) char *value = NULL;

                if (o->sharing != LOCAL)
                        continue;
                value = conf_value_text(f.conf, o, block);
                words_print(full, sizeof(full), "%s.%s", name, o->key);
                (void)json_array_append_new(f.values,
                                            json_pack("[s, o]", full, json_string_nocheck(value)));
        }
        f.outer = name;
        return conf_each_inner(section, block, flatten_block, &f);
}

/* A new array of [name, value]: all options of @conf that are not shared. */
static json_t *local_options(const struct conf *conf, const struct conf *other)
{
        struct flattening f = { conf, other, "", json_array() };

        (void)conf_each_inner(NULL, conf, flatten_block, &f); /* cannot fail */
        return f.values;
}

static int check_local_options(struct conf_draft *d)
{
        json_auto_t *before = local_options(d->before, d->after);
        json_auto_t *after = local_options(d->after, d->after);

        for (size_t i = 0; i < json_array_size(before) || i < json_array_size(after); i++) {
                const json_t *a = json_array_get(before, i), *b = json_array_get(after, i);

                if (!json_equal(a, b))
                        return refuse_local(d, json_string_value(json_array_get(a ? a : b, 0)));
        }
        return 0;
}

int conf_draft_edit(struct conf_draft *d, const json_t *edits)
{
        json_auto_t *all = json_deep_copy(edits);
        char block[CONF_NAME_SIZE];
        struct conf_complaint c;
        const char *name;
        json_t *value;

        json_object_foreach(all, name, value)
                if (is_member_address(name, block) && !json_is_null(value) && !text_with(d, block))
                        add_member(d, block);
        json_object_foreach(all, name, value)
                TRY(edit_option(d, name, value));
        json_object_foreach(all, name, value)
                if (is_member_address(name, block) && json_is_null(value))
                        remove_member(d, block);
        if (parse(d, &d->after, &c) < 0)
                return FAIL(d, -EINVAL, "%s", c.text);
        return check_local_options(d);
}

/* --- Writing */

static bool is_edited(const struct draft_file *f)
{
        return f->before.n != f->text.bytes.n ||
               (f->before.n > 0 && memcmp(f->before.bytes, f->text.bytes.bytes, f->before.n) != 0);
}

static int fail_to_write(struct conf_draft *d, const struct draft_file *f, int r)
{
        if (r == -ESTALE)
                return FAIL(d, r, "somebody is editing %s", f->path);
        return FAIL(d, r, "cannot replace %s%s: %s", f->path,
                    r == -EACCES ? ", whose owner must be able to write to its directory" : "",
                    strerror(-r));
}

int conf_draft_try(struct conf_draft *d)
{
        for (const struct draft_file *f = d->files; f < d->files + d->n_files; f++) {
                /* The note of the version is written beside the first. */
                int r = is_edited(f) || f == d->files ? conf_file_try(f->path) : 0;

                if (r < 0)
                        return fail_to_write(d, f, r);
        }
        return 0;
}

int conf_draft_write(struct conf_draft *d)
{
        for (const struct draft_file *f = d->files; f < d->files + d->n_files; f++) {
                int r = is_edited(f) ? conf_file_replace(f->path, &f->before, &f->text.bytes) : 0;

                if (r < 0)
                        return fail_to_write(d, f, r);
        }
        return 0;
}

int64_t conf_version_read(const char *path)
{
        _cleanup_(freep) char *text = NULL;
        char note[PATH_MAX];

        words_print(note, sizeof(note), "%s.version", path);
        return file_read(note, &text) < 0 ? 0 : strtoll(text, NULL, 10);
}

int conf_version_write(const char *path, int64_t version)
{
        char note[PATH_MAX], text[32];

        words_print(note, sizeof(note), "%s.version", path);
        words_print(text, sizeof(text), "%" PRId64 "\n", version);
        return file_write(note, text, 0644);
}
