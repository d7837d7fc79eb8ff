/* Finds, compares and prints the shared options in the nodes' reports. */
#include <string.h>

#include "conf/edit.h"
#include "daemon/failoverctl/config/internal.h"
#include "election/base/words.h"

json_t *options_by_node(const json_t *state, const char *name)
{
        json_t *values = json_object();
        const json_t *node;
        size_t i;

        json_array_foreach(value_at(state, "nodes"), i, node)
                if (change_value_on(node, name))
                        (void)json_object_set_new(values, text_at(node, "node"),
                                                  json_deep_copy(change_value_on(node, name)));
        return values;
}

static size_t count(const json_t *values, const json_t *like)
{
        const char *node;
        json_t *value;
        size_t n = 0;

        json_object_foreach(value_at(values, ""), node, value)
                n += json_equal(value, like) != 0;
        return n;
}

json_t *options_most_frequent(const json_t *values)
{
        json_t *best = json_null(), *value;
        const char *node;

        json_object_foreach(value_at(values, ""), node, value)
                if (count(values, value) > count(values, best))
                        best = value;
        return best;
}

bool options_agree(const json_t *values)
{
        return count(values, options_most_frequent(values)) == json_object_size(values);
}

static void add_block(const json_t *state, const char *block, const char *kind, json_t *options)
{
        char name[CONF_NAME_SIZE];
        const char *key;

        for (size_t i = 0; (key = conf_shared_key(kind, i)); i++) {
                json_auto_t *values = NULL;

                words_print(name, sizeof(name), "%s.%s", block, key);
                values = options_by_node(state, name);
                if (json_object_size(values) > 0)
                        (void)json_object_set(options, name, options_most_frequent(values));
        }
}

json_t *options_in(const json_t *state)
{
        json_t *options = json_object(), *kind;
        const json_t *node;
        const char *block;
        size_t i;

        json_array_foreach(value_at(state, "nodes"), i, node)
                json_object_foreach(value_at(node, "blocks"), block, kind)
                        add_block(state, block, text_at(kind, ""), options);
        return options;
}

static bool ends_with_name(const char *full, const char *name)
{
        size_t n = strlen(full), n_name = strlen(name);

        return n > n_name && full[n - n_name - 1] == '.' && strcmp(full + n - n_name, name) == 0;
}

const char *options_resolve(const struct ctl *c, const json_t *options, const char *name)
{
        _cleanup_(buffer_done) struct buffer all = { 0 };
        const char *full, *found = NULL;
        json_t *value;
        size_t n = 0;

        json_object_foreach(value_at(options, ""), full, value) {
                if (strcmp(full, name) == 0)
                        return full;
                if (!ends_with_name(full, name))
                        continue;
                found = full;
                buffer_put_text(&all, n++ > 0 ? " or " : "");
                buffer_put_text(&all, full);
        }
        if (n > 1)
                (void)ctl_fail(c, CTL_USAGE, "%s is ambiguous; write %.*s", name, (int)all.n,
                               (const char *)all.bytes);
        else if (n == 0)
                (void)ctl_fail(
                        c, CTL_USAGE,
                        "%.200s is not a shared option; \"failoverctl config show --all\" lists "
                        "those, and all others are changed in the files on each node",
                        name);
        return n == 1 ? found : NULL;
}

static const char *shown(const json_t *value)
{
        return json_is_string(value) ? json_string_value(value) : "(default)";
}

static void print_disagreement(const json_t *values, FILE *file)
{
        const char *node, *separator = "  # differs:";
        json_t *value;

        json_object_foreach(value_at(values, ""), node, value) {
                fprintf(file, "%s %s has %s", separator, node, shown(value));
                separator = ",";
        }
}

void options_print(const json_t *state, bool lists_all, FILE *file)
{
        json_auto_t *options = options_in(state);
        const char *name;
        json_t *value;

        json_object_foreach(options, name, value) {
                json_auto_t *values = options_by_node(state, name);

                if (json_is_null(value) && options_agree(values) && !lists_all)
                        continue;
                fprintf(file, "%s%s = %s", json_is_null(value) ? "# " : "", name, shown(value));
                if (!options_agree(values))
                        print_disagreement(values, file);
                fputc('\n', file);
        }
}

void options_print_difference(const json_t *state, const json_t *edits)
{
        const char *name, *node;
        json_t *wanted, *value;

        json_object_foreach(value_at(edits, ""), name, wanted) {
                json_auto_t *values = options_by_node(state, name);

                if (options_agree(values))
                        printf("- %s = %s\n", name, shown(options_most_frequent(values)));
                else
                        json_object_foreach(values, node, value)
                                printf("- %s = %s  # on %s\n", name, shown(value), node);
                printf("+ %s = %s\n", name, shown(wanted));
        }
}
