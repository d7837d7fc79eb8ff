/* The configuration as a file that says everything, defaults, too. */
#include <assert.h>
#include <errno.h>
#include <stdio.h>

#include "conf/conf.h"
#include "conf/options.h"

static const char indentation[] = "        ";

struct dump {
        const struct conf *conf;
        FILE *file;
        unsigned depth;
        bool is_for_loading;
};

static void indent(const struct dump *d)
{
        for (unsigned i = 0; i < d->depth; i++)
                fputs(indentation, d->file);
}

static void dump_holders(const struct dump *d, const struct conf_service *s)
{
        fputs("{", d->file);
        for (size_t i = 0; i < s->n_members; i++)
                fprintf(d->file, "%s \"%s\"", i ? "," : "",
                        conf_member_by_id(d->conf, s->members[i])->name);
        fputs(" }", d->file);
}

static void dump_text(const struct dump *d, const struct conf_option *option, const void *field)
{
        const char *quote = option->type->is_bare ? "" : "\"";

        fputs(quote, d->file);
        option->type->print(option, field, d->file);
        fputs(quote, d->file);
}

static void dump_texts(const struct dump *d, const struct conf_option *option, char *const *texts)
{
        if (!texts[0]) {
                fputs("\"\"", d->file);
                return;
        }
        fputs("{ ", d->file);
        for (size_t i = 0; texts[i]; i++) {
                fputs(i > 0 ? ", " : "", d->file);
                dump_text(d, option, &texts[i]);
        }
        fputs(" }", d->file);
}

static void print_value(const struct conf *conf, const struct conf_option *option,
                        const void *object, FILE *file)
{
        const void *field = (const char *)object + option->offset;
        const struct dump d = { .conf = conf, .file = file };

        if (!option->type->parse)
                dump_holders(&d, object);
        else if (option->type->list_max > 0)
                dump_texts(&d, option, *(char **const *)field);
        else
                dump_text(&d, option, field);
}

char *conf_value_text(const struct conf *conf, const struct conf_option *option, const void *object)
{
        char *text = NULL;
        size_t n = 0;
        FILE *file = open_memstream(&text, &n);

        assert(file); /* fails only without memory */
        print_value(conf, option, object, file);
        (void)fclose(file); /* as above */
        assert(text);
        return text;
}

/* Scripts read the names, but these alone would close the service to members that join later. */
static bool is_open_list(const struct conf_option *option, const void *object)
{
        return !option->type->parse && !((const struct conf_service *)object)->has_member_list;
}

/* An address that defaults to that of our member block, which has only a host name. */
static bool follows_a_name(const struct conf_option *option, const void *object)
{
        const void *field = (const char *)object + option->offset;

        return option->type == &type_address && ((const struct address *)field)->family == AF_UNSPEC;
}

/* Written out, it would no longer wait for members of 1.2. */
static bool is_default_mode(const struct conf_option *option, const void *object)
{
        return option->type == &type_replication &&
               ((const struct conf_service *)object)->is_sync_by_default;
}

static void dump_options(const struct dump *d, const struct conf_section *section,
                         const void *block)
{
        for (const struct conf_option *o = NULL; (o = conf_option_next(section, o));) {
                if (follows_a_name(o, block) || (d->is_for_loading && is_default_mode(o, block)))
                        continue;
                indent(d);
                fprintf(d->file, "%s = ", o->key);
                print_value(d->conf, o, block, d->file);
                fputc('\n', d->file);
                if (is_open_list(o, block)) {
                        indent(d);
                        fprintf(d->file, "%s += { \"" CONF_ALL_MEMBERS "\" } # %s\n", o->key,
                                o->computed);
                }
        }
}

static int dump_block(const struct conf_section *section, void *block, void *userdata)
{
        struct dump *d = userdata;

        indent(d);
        fputs(section->name, d->file);
        if (section->is_titled)
                fprintf(d->file, " \"%s\"", *(char **)block);
        fputs(" {\n", d->file);
        d->depth++;
        dump_options(d, section, block);
        (void)conf_each_inner(section, block, dump_block, d); /* which cannot fail */
        d->depth--;
        indent(d);
        fputs("}\n", d->file);
        return 0;
}

static int dump_all(struct dump d)
{
        (void)conf_each_inner(NULL, d.conf, dump_block, &d); /* as above */
        return fflush(d.file) != 0 || ferror(d.file) ? -EIO : 0;
}

int conf_dump(const struct conf *conf, FILE *file)
{
        return dump_all((struct dump){ .conf = conf, .file = file });
}

int conf_save(const struct conf *conf, FILE *file)
{
        return dump_all((struct dump){ .conf = conf, .file = file, .is_for_loading = true });
}
