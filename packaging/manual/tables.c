/* The tables as JSON, from which reference.py writes the pages of the reference. */
#include "conf/reference.h"
#include "daemon/api/monitoring/metrics.h"
#include "daemon/failoverctl/ctl.h"
#include "daemon/problems/problems.h"
#include "packaging/manual/manual.h"

/* Appends @row to the list @key of @object, and returns it. A row with a missing text is NULL. */
static json_t *add(json_t *object, const char *key, json_t *row)
{
        if (!json_object_get(object, key))
                (void)json_object_set_new(object, key, json_array()); /* or the next call fails */
        if (json_array_append_new(json_object_get(object, key), row) < 0) {
                fprintf(stderr, "a row of the %s is incomplete\n", key);
                exit(EXIT_FAILURE);
        }
        return row;
}

static void add_block(json_t *tables, const struct conf_section *s)
{
        json_t *block = add(tables, "blocks",
                            json_pack("{s:s, s:s?, s:b, s:s}", "name", s->name, "parent", s->parent,
                                      "is_titled", s->is_titled, "meaning", s->meaning));
        char value[REFERENCE_SIZE], standard[REFERENCE_SIZE];

        for (const struct conf_option *o = NULL; (o = conf_option_next(s, o));) {
                reference_value(o, value);
                reference_default(o, standard);
                add(block, "options",
                    json_pack("[sssss]", o->key, value, standard, conf_effects[o->effect],
                              o->meaning));
        }
}

static void add_commands(json_t *tables)
{
        const struct ctl_option_row *o;

        for (const struct ctl_chapter *h = ctl_chapters; h->title; h++) {
                json_t *chapter = add(tables, "chapters", json_pack("{s:s}", "title", h->title));

                for (const struct ctl_command *c = h->commands; c < h->commands + h->n_commands;
                     c++)
                        add(chapter, "commands",
                            json_pack("{s:s, s:s, s:s, s:I, s:s?}", "name", c->name, "arguments",
                                      c->arguments, "meaning", c->meaning, "options",
                                      (json_int_t)c->options, "details", c->details));
        }
        for (size_t i = 0; (o = ctl_option_at(i)); i++)
                if (o->meaning)
                        add(tables, "options",
                            json_pack("{s:s, s:i, s:I, s:s?, s:s}", "name", o->name, "letter",
                                      o->letter, "bit", (json_int_t)o->command_option, "value",
                                      o->value, "meaning", o->meaning));
}

static void add_metrics(json_t *tables, const struct metric *table)
{
        static const char *const headings[] = {
                [OF_DAEMON] = "This member",          [OF_PEER] = "Each peer",
                [OF_SERVICE] = "Each service",        [OF_SELF] = "Each service on this node",
                [OF_NODE] = "Each node of a service", [OF_POSTGRES] = "Patroni's names",
        };

        for (const struct metric *m = table; m->name; m++)
                add(tables, "metrics", json_pack("[sss]", headings[m->scope], m->name, m->help));
}

void manual_tables(FILE *file)
{
        json_auto_t *tables = json_object();

        for (size_t i = 0; i < conf_n_sections; i++)
                add_block(tables, &conf_sections[i]);
        add_commands(tables);
        for (const struct problem_kind *k = problem_kinds; k < problem_kinds + PROBLEM_CODES; k++)
                add(tables, "problems",
                    json_pack("[sssss]", k->name, problem_severity_name(k->severity),
                              problem_severity_name(k->severity_on_master), k->meaning, k->advice));
        add_metrics(tables, metrics_own);
        add_metrics(tables, metrics_patroni);
        (void)json_dumpf(tables, file, 0); /* the reader notices a text that is cut */
}
