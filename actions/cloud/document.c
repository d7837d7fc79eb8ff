/* Changes to JSON trees, and the XML of AWS as JSON. */
#include <expat.h>
#include <string.h>

#include "actions/cloud/cloud.h"
#include "election/base/buffer.h"
#include "election/base/memory.h"

enum { DEPTH_MAX = 32 };

uint64_t number_at(const json_t *tree, const char *path)
{
        json_int_t number = json_integer_value(at(tree, path));

        return number > 0 ? (uint64_t)number : strtoull(text_at(tree, path), NULL, 10);
}

json_t *all_but(const json_t *list, const char *path, const char *text)
{
        json_t *others = json_array(), *element;
        size_t i;

        json_array_foreach(list, i, element)
                if (!is_at(element, path, text))
                        append(others, json_incref(element));
        return others;
}

void put(json_t *object, const char *key, json_t *value)
{
        (void)json_object_set_new(object, key, value); /* see the prototype */
}

void append(json_t *list, json_t *value)
{
        (void)json_array_append_new(list, value); /* see the prototype */
}

const char *last_part(const char *path)
{
        const char *slash = strrchr(path, '/');

        return slash ? slash + 1 : path;
}

struct parsing {
        json_t *children
                [DEPTH_MAX]; /* of each open element; NULL: none yet. What is deeper is left out. */
        size_t depth;
        struct buffer text;
        json_t *root;
};

static void on_start(void *userdata, const char *name, const char **attributes)
{
        struct parsing *p = userdata;

        (void)name, (void)attributes;
        p->depth++;
        buffer_clear(&p->text);
}

static void on_text(void *userdata, const char *text, int n)
{
        buffer_put(&((struct parsing *)userdata)->text, text, (size_t)n);
}

static void on_end(void *userdata, const char *name)
{
        struct parsing *p = userdata;
        json_t *value, **parent;

        if (--p->depth >= DEPTH_MAX)
                return;
        value = p->children[p->depth];
        p->children[p->depth] = NULL;
        if (!value)
                value = json_stringn(p->text.n ? (const char *)p->text.bytes : "", p->text.n);
        if (p->depth == 0) {
                p->root = value;
                return;
        }
        parent = &p->children[p->depth - 1];
        if (!*parent)
                *parent = strcmp(name, "item") == 0 ? json_array() : json_object();
        if (json_is_array(*parent))
                append(*parent, value);
        else
                put(*parent, name, value);
}

json_t *document_of_xml(const char *xml, size_t n)
{
        XML_Parser parser = XML_ParserCreate(NULL);
        struct parsing p = { 0 };

        if (!parser)
                memory_end(0);
        XML_SetUserData(parser, &p);
        XML_SetElementHandler(parser, on_start, on_end);
        XML_SetCharacterDataHandler(parser, on_text);
        if (XML_Parse(parser, xml, (int)n, XML_TRUE) != XML_STATUS_OK)
                json_decrefp(&p.root);
        XML_ParserFree(parser);
        for (size_t i = 0; i < DEPTH_MAX; i++)
                json_decref(p.children[i]);
        buffer_done(&p.text);
        return p.root;
}
