/* From libyaml's nodes to JSON, by the rules of PyYAML, with which Patroni reads its files. */
#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <yaml.h>

#include "daemon/failoverctl/patroni/formats.h"
#include "election/base/cleanup.h"
#include "election/base/try.h"
#include "election/base/words.h"
#include "system/files.h"

enum {
        DEPTH_MAX = 32, /* an alias may lead into its own anchor */
        VALUES_MAX = 100000, /* and a few lines of aliases may stand for billions of values */
        PATH_SIZE = 512,
};

struct reading {
        struct document *d;
        const char *file;
        yaml_document_t yaml;
        unsigned depth, n_values;
};

static int convert(struct reading *r, int index, const char *path, json_t **ret);

static int fail_at(struct reading *r, const yaml_node_t *node, const char *why)
{
        return document_fail(r->d, r->file, node->start_mark.line + 1, "%s", why);
}

static bool matches(const char *pattern, const char *text)
{
        return fnmatch(pattern, text, FNM_EXTMATCH) == 0;
}

/* NULL if @text is none. */
static json_t *integer_of(const char *text)
{
        char digits[32], *end;
        size_t n = 0;
        long long value;

        if (strlen(text) >= sizeof(digits) || !matches("?([-+])[0-9]*", text))
                return NULL;
        for (; *text; text++)
                if (*text != '_')
                        digits[n++] = *text;
        digits[n] = '\0';
        errno = 0;
        value = strtoll(digits, &end, 0);
        return *end || errno ? NULL : json_integer(value);
}

static json_t *scalar_of(const yaml_node_t *node)
{
        const char *text = (const char *)node->data.scalar.value;
        json_t *integer;

        if (node->data.scalar.style != YAML_PLAIN_SCALAR_STYLE)
                return json_string(text);
        if (matches("?(~|null|Null|NULL)", text))
                return json_null();
        if (matches("@(true|True|TRUE|yes|Yes|YES|on|On|ON)", text))
                return json_true();
        if (matches("@(false|False|FALSE|no|No|NO|off|Off|OFF)", text))
                return json_false();
        integer = integer_of(text);
        return integer ? integer : json_string(text);
}

/* A mapping's own keys win, and then those of the earlier anchor. */
static int merge(struct reading *r, int index, const char *path, json_t *mapping)
{
        json_auto_t *value = NULL, *list = NULL;
        json_t *other;
        size_t i;

        TRY(convert(r, index, path, &value));
        list = json_is_array(value) ? json_incref(value) : json_pack("[O]", value);
        json_array_foreach(list, i, other)
                if (json_object_update_missing(mapping, other) < 0)
                        return fail_at(r, yaml_document_get_node(&r->yaml, index),
                                       "<< takes a mapping, or a list of mappings");
        return 0;
}

static int put_pair(struct reading *r, const yaml_node_pair_t *pair, const char *path,
                    json_t *mapping)
{
        const yaml_node_t *key = yaml_document_get_node(&r->yaml, pair->key);
        char inner[PATH_SIZE];
        const char *name;
        json_t *value;

        if (key->type != YAML_SCALAR_NODE)
                return fail_at(
                        r, key,
                        "a key must be a word; if this is a template, give the file that was made from it");
        name = (const char *)key->data.scalar.value;
        if (strcmp(name, "<<") == 0 && key->data.scalar.style == YAML_PLAIN_SCALAR_STYLE)
                return merge(r, pair->value, path, mapping);
        words_print(inner, sizeof(inner), "%s%s%s", path, path[0] ? "." : "", name);
        TRY(convert(r, pair->value, inner, &value));
        json_object_set_new(mapping, name, value);
        json_object_set_new(r->d->places, inner,
                            json_sprintf("%s:%zu", r->file, key->start_mark.line + 1));
        return 0;
}

static int fill(struct reading *r, const yaml_node_t *node, const char *path, json_t *container)
{
        if (node->type == YAML_MAPPING_NODE) {
                for (const yaml_node_pair_t *pair = node->data.mapping.pairs.start;
                     pair < node->data.mapping.pairs.top; pair++)
                        TRY(put_pair(r, pair, path, container));
                return 0;
        }
        for (const yaml_node_item_t *item = node->data.sequence.items.start;
             item < node->data.sequence.items.top; item++) {
                json_t *value;

                TRY(convert(r, *item, path, &value));
                json_array_append_new(container, value);
        }
        return 0;
}

static int convert(struct reading *r, int index, const char *path, json_t **ret)
{
        const yaml_node_t *node = yaml_document_get_node(&r->yaml, index);
        json_auto_t *value = NULL;

        if (r->depth == DEPTH_MAX || ++r->n_values > VALUES_MAX)
                return fail_at(r, node, "too many values, or nested too deeply");
        if (!matches("tag:yaml.org,2002:@(str|int|float|bool|null|seq|map)",
                     (const char *)node->tag))
                return document_fail(r->d, r->file, node->start_mark.line + 1,
                                     "Patroni does not know the tag %s; put the value in quotes",
                                     (const char *)node->tag);
        if (node->type == YAML_SCALAR_NODE) {
                value = scalar_of(node);
        } else {
                value = node->type == YAML_MAPPING_NODE ? json_object() : json_array();
                r->depth++;
                TRY(fill(r, node, path, value));
                r->depth--;
        }
        if (!value)
                return fail_at(r, node, "this is not valid UTF-8");
        *ret = TAKE_PTR(value);
        return 0;
}

static int fail_to_parse(struct reading *r, const yaml_parser_t *p, const char *text)
{
        size_t line = p->problem_mark.line + 1;
        const char *problem = p->problem ? p->problem : "out of memory";

        for (size_t i = 0; p->error == YAML_READER_ERROR && i < p->problem_offset && text[i]; i++)
                line += text[i] == '\n';
        if (!p->context)
                return document_fail(r->d, r->file, line, "not valid YAML: %s", problem);
        return document_fail(r->d, r->file, line, "not valid YAML: %s %s that begins in line %zu",
                             problem, p->context, p->context_mark.line + 1);
}

/* @ret stays NULL behind the last document. */
static int read_next(struct reading *r, yaml_parser_t *parser, const char *text, json_t **ret)
{
        const yaml_node_t *root;
        int result = 0;

        if (!yaml_parser_load(parser, &r->yaml))
                return fail_to_parse(r, parser, text);
        root = yaml_document_get_root_node(&r->yaml);
        if (root && *ret)
                result = fail_at(r, root, "a second document begins here; Patroni reads only one");
        else if (root && root->type != YAML_MAPPING_NODE)
                result = fail_at(r, root, "expected settings of the form NAME: VALUE");
        else if (root)
                result = convert(r, 1, "", ret);
        yaml_document_delete(&r->yaml);
        return result;
}

int yaml_read_text(struct document *d, const struct source *s)
{
        struct reading r = { .d = d, .file = s->name };
        _cleanup_(yaml_parser_delete) yaml_parser_t parser = { 0 };
        json_auto_t *tree = NULL;

        d->tree = d->tree ? d->tree : json_object();
        d->places = d->places ? d->places : json_object();
        if (!yaml_parser_initialize(&parser))
                return document_fail(d, s->name, 0, "out of memory");
        yaml_parser_set_input_string(&parser, (const unsigned char *)s->text, strlen(s->text));
        TRY(read_next(&r, &parser, s->text, &tree));
        if (!tree)
                return document_fail(d, s->name, 0, "it has no settings");
        TRY(read_next(&r, &parser, s->text, &tree));
        document_patch(d->tree, tree);
        return 0;
}

static int read_file(struct document *d, const char *path)
{
        _cleanup_(freep) char *text = NULL;
        int r = file_read_plain(path, &text);

        if (r < 0)
                return document_fail(d, path, 0, "%s", file_strerror(r));
        return yaml_read_text(d, &(struct source){ path, text });
}

static int is_yaml(const struct dirent *e)
{
        return e->d_type != DT_DIR && matches("*.y?(a)ml", e->d_name);
}

int yaml_read_path(struct document *d, const char *path)
{
        struct dirent **list;
        int n = scandir(path, &list, is_yaml, alphasort), r = 0;

        if (n < 0)
                return read_file(d, path);
        if (n == 0)
                r = document_fail(d, path, 0, "this directory has no .yml or .yaml file");
        for (int i = 0; i < n; i++) {
                char file[PATH_MAX];

                words_print(file, sizeof(file), "%s/%s", path, list[i]->d_name);
                r = r < 0 ? r : read_file(d, file);
                free(list[i]);
        }
        free(list);
        return r;
}
