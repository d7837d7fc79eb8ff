/* libconfuse as a source of events: a block was opened, an option was set, something is wrong. */
#include "conf/internal.h"

#include <assert.h>
#include <confuse.h>
#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/memory.h"
#include "election/base/charset.h"

enum { MESSAGE_SIZE = 256 }; /* bytes for a message of libconfuse */

/*
 * The callbacks of libconfuse carry no pointer of ours, but each block has a copy of its array of
 * options: one of them, which no file can set, points to the reader.
 */
#define READER_OPTION "@reader"

static struct file_reader *reader_of_block(const cfg_t *cfg)
{
        for (const cfg_opt_t *o = cfg->opts; o->name; o++) {
                if (strcmp(o->name, READER_OPTION) == 0)
                        return (struct file_reader *)(void *)o->simple_value.ptr;
        }
        return NULL;
}

static bool is_ours(const char *name)
{
        return name[0] == '@';
}

/* The block as it is written: service "orders", or postgres. */
static const char *describe_block(const cfg_t *cfg, char ret[static MESSAGE_SIZE])
{
        char title[QUOTED_SIZE];

        if (cfg->title)
                (void)snprintf(ret, MESSAGE_SIZE, "%s %s", cfg->name, quoted(cfg->title, title));
        else
                (void)snprintf(ret, MESSAGE_SIZE, "%s", cfg->name);
        return ret;
}

static void list_accepted(const cfg_t *cfg, char *ret, size_t size)
{
        size_t n = 0;

        ret[0] = '\0';
        for (const cfg_opt_t *o = cfg->opts; o->name && n < size; o++) {
                if (!is_ours(o->name))
                        n += (size_t)snprintf(ret + n, size - n, n ? ", %s" : "%s", o->name);
        }
}

/* The blocks that know an option of this name: "node, member or vip"; false if none does. */
static bool find_homes(const char *key, char ret[static MESSAGE_SIZE])
{
        const char *homes[CONF_SECTIONS_MAX];
        bool has_database = false; /* all of them have much in common: one is enough */
        size_t n = 0, at = 0;

        for (size_t i = 0; i < conf_n_sections; i++) {
                const struct conf_section *s = &conf_sections[i];

                if (!conf_option_find(s->name, key) || (s->is_database && has_database))
                        continue;
                homes[n++] = s->name;
                has_database |= s->is_database;
        }
        for (size_t i = 0; i < n; i++) {
                const char *separator = i == 0 ? "" : i + 1 < n ? ", " : " or ";

                at += (size_t)snprintf(ret + at, MESSAGE_SIZE - at, "%s%s", separator, homes[i]);
        }
        return n > 0;
}

/* Words that people bring along from other programs. Returns NULL for any other. */
static const char *translate(const char *block, const char *name)
{
        static const struct {
                const char *block, *name, *advice;
        } words[] = {
                { "check", "command",
                  "write script = for a command that fails with any status but 0, or plugin = for a Nagios plugin" },
                { "check", "weight", "checks have no weights; see last_resort in the service block" },
                { "service", "weight", "checks have no weights; see last_resort" },
                { "service", "nopreempt", "leave it out: a service moves back only with failback = true" },
                { "service", "preempt_delay", "write failback = true and failback_delay =" },
                /* Patroni's, in whichever block. */
                { NULL, "synchronous_mode", "write replication = sync in the service block" },
                { NULL, "synchronous_mode_strict", "write replication = strict in the service block" },
                { NULL, "synchronous_node_count", "write sync_standbys in the service block" },
                { NULL, "maximum_lag_on_failover", "write max_loss in the service block" },
                { NULL, "failover_priority", "write priority in the service block" },
                { NULL, "nofailover", "write may_be_promoted = false in the service block" },
                { NULL, "nosync", "write may_be_synchronous = false in the service block" },
                { NULL, "noloadbalance", "write tags = { \"noloadbalance=true\" } in the gossip block" },
                { NULL, "scope", "that is the title of the service block" },
                { NULL, "connect_address", "write address in this node's member block" },
                { NULL, "loop_wait", "write renew in the service block, or health_interval in the postgres block" },
                { NULL, "retry_timeout", "leave it out: a master keeps trying until its ttl has passed" },
                { NULL, "primary_start_timeout", "write on_crash and recovery_timeout in the service block" },
                { NULL, "master_start_timeout", "write on_crash and recovery_timeout in the service block" },
                { NULL, "failsafe_mode", "leave it out: it is always on with an etcd block, and the built-in store needs a quorum" },
                { NULL, "use_pg_rewind", "write rejoin in the postgres block; rewinding is the default" },
                { NULL, "use_slots", "leave it out: failoverd always uses slots" },
                { NULL, "slots", "leave it out: your physical slots and logical failover slots follow the master" },
                { NULL, "create_replica_methods", "write clone_command in the postgres block" },
                { NULL, "initdb", "write initdb_options in the postgres block" },
                { NULL, "authentication", "write replication_user and passfile in the postgres block" },
                { NULL, "pgpass", "write passfile in the postgres block" },
                { NULL, "parameters", "use failoverctl settings" },
                { NULL, "pg_hba", "write service_settings = true in the postgres block, and use failoverctl settings" },
                { NULL, "standby_cluster", "write upstream in the postgres block" },
                { NULL, "callbacks", "write a hook block in the service block, or a handler block in the gossip block" },
                { NULL, "pre_promote", "write a hook block with on = before_promote in the service block" },
                { NULL, "postgresql", "the block is called postgres, and belongs in a service block" },
        };

        for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
                if ((!words[i].block || strcmp(block, words[i].block) == 0) && strcmp(name, words[i].name) == 0)
                        return words[i].advice;
        }
        return NULL;
}

/* What would be accepted in the place of @name. */
static void advise(const cfg_t *cfg, const char *name, char ret[static CONF_TEXT_SIZE])
{
        static const char accepted[] = "accepted are ";
        const char *translation = translate(cfg->name, name);
        struct suggestion near = { 0 };
        char homes[MESSAGE_SIZE];
        size_t n;

        if (translation) {
                (void)snprintf(ret, CONF_TEXT_SIZE, "%s", translation);
                return;
        }
        if (find_homes(name, homes)) {
                (void)snprintf(ret, CONF_TEXT_SIZE, "it belongs in %s %s block",
                               strchr("aeiou", homes[0]) ? "an" : "a", homes);
                return;
        }
        for (const cfg_opt_t *o = cfg->opts; o->name; o++) {
                if (!is_ours(o->name))
                        suggestion_offer(&near, name, o->name);
        }
        if (near.word) {
                (void)snprintf(ret, CONF_TEXT_SIZE, "did you mean \"%s\"?", near.word);
                return;
        }
        memcpy(ret, accepted, sizeof(accepted));
        list_accepted(cfg, ret + strlen(accepted), CONF_TEXT_SIZE - strlen(accepted));
        n = strlen(ret);
        if (name[strspn(name, "abcdefghijklmnopqrstuvwxyz_")] != '\0') /* no option looks like this */
                (void)snprintf(ret + n, CONF_TEXT_SIZE - n,
                               "; if it is a part of the value before it, put the whole value in quotes");
}

static void complain_unknown(struct file_reader *reader, const cfg_t *cfg, const char *name)
{
        bool is_root = !conf_section_find(cfg->name);
        char block[MESSAGE_SIZE], found[QUOTED_SIZE], advice[CONF_TEXT_SIZE];

        advise(cfg, name, advice);
        (void)complain(reader->complaint, reader->file, (unsigned)cfg->line,
                       "unknown option %s%s%s; %s", quoted(name, found), is_root ? "" : " in ",
                       is_root ? "" : describe_block(cfg, block), advice);
}

/* The option with one value whose "=" libconfuse has read, and whose value it has not; or NULL. */
static const char *find_unfinished(const cfg_t *cfg)
{
        for (const cfg_opt_t *o = cfg->opts; o->name; o++)
                if ((o->flags & (CFGF_RESET | CFGF_LIST)) == CFGF_RESET)
                        return o->name;
        return NULL;
}

/* What to write instead of that which libconfuse refuses with @message. */
static void advise_on_syntax(const cfg_t *cfg, const char *message, char ret[static CONF_TEXT_SIZE])
{
        const char *no_list = strcmp(message, "unexpected token '{'") == 0 ? find_unfinished(cfg) : NULL;
        const struct conf_section *section = NULL;
        char name[NAME_SIZE];

        if (sscanf(message, "missing opening brace for section '%63[a-z_]", name) == 1)
                section = conf_section_find(name);
        if (section && !section->is_titled)
                (void)snprintf(ret, CONF_TEXT_SIZE, "this block has no title, so write %s { %s }", name,
                               strcmp(name, "vip") == 0 ? "address = \"ADDRESS\"" : "NAME = VALUE");
        else if (no_list && strcmp(no_list, "address") == 0 &&
                 (strcmp(cfg->name, "vip") == 0 || strcmp(cfg->name, "elastic_ip") == 0))
                (void)snprintf(ret, CONF_TEXT_SIZE,
                               "this option takes one value, so write a block for each address: %s { address = \"A\" } "
                               "%s { address = \"B\" }",
                               cfg->name, cfg->name);
        else if (no_list)
                (void)snprintf(ret, CONF_TEXT_SIZE, "this option takes one value, so write %s = \"VALUE\"", no_list);
        else
                (void)snprintf(ret, CONF_TEXT_SIZE,
                               "write an option as NAME = VALUE, a list as NAME = { VALUE, VALUE }, a block as "
                               "NAME { } or NAME \"TITLE\" { }");
}

/* The first complaint is the one to show: the others follow from it. */
__attribute__((format(printf, 2, 0))) static void on_error(cfg_t *cfg, const char *format,
                                                           va_list ap)
{
        struct file_reader *reader = reader_of_block(cfg);
        char message[MESSAGE_SIZE], advice[CONF_TEXT_SIZE];

        if (!reader || reader->has_complained)
                return;
        reader->has_complained = true;
        if (strncmp(format, "no such option", strlen("no such option")) == 0) {
                complain_unknown(reader, cfg, va_arg(ap, const char *));
                return;
        }
        (void)vsnprintf(message, sizeof(message), format, ap);
        advise_on_syntax(cfg, message, advice);
        (void)complain(reader->complaint, reader->file, (unsigned)cfg->line, "%s; %s", message, advice);
}

/*
 * Reads @value into the option of @object. Returns 0, or -EINVAL with a complaint about @file and @line.
 */
static int option_parse(const struct conf_option *option, void *object, const char *value,
                        const char *file, unsigned line, struct conf_complaint *ret_complaint)
{
        const struct conf_type *type = option->type;
        char found[QUOTED_SIZE], range[RANGE_SIZE];
        const char *fault;
        int r;

        r = type->parse(option, value, conf_option_field(option, object));
        if (r == 0)
                return 0;
        if (r == -ERANGE)
                return complain(ret_complaint, file, line, "%s: %s is out of range; write %s",
                                option->key, quoted(value, found),
                                print_range(option, range, sizeof(range)));
        fault = type->find_fault ? type->find_fault(option, value) : NULL;
        if (fault)
                return complain(ret_complaint, file, line, "%s: %s is not %s, because of \"%.*s\"; write %s",
                                option->key, quoted(value, found), type->noun, (int)strcspn(fault, " "), fault,
                                type->accepted);
        return complain(ret_complaint, file, line, "%s: %s is not %s; write %s", option->key,
                        quoted(value, found), type->noun, type->accepted);
}

/* A block that cannot be there twice. */
static int refuse_second(struct file_reader *reader, const cfg_t *cfg, unsigned line,
                         const void *first, const char *rule)
{
        const struct place *place = places_find(reader->places, first, NULL);
        char block[MESSAGE_SIZE];

        return complain(reader->complaint, reader->file, line, "%s is already given in %s:%u; %s",
                        describe_block(cfg, block), place->file, place->line, rule);
}

/* Whatever its kind, a service has one. */
static int refuse_database(struct file_reader *reader, const cfg_t *cfg, unsigned line,
                           const struct conf_database *first)
{
        static const char rule[] = "a service has one database; write a second service";
        const struct place *place = places_find(reader->places, first, NULL);

        if (strcmp(first->kind, cfg->name) == 0)
                return refuse_second(reader, cfg, line, first, rule);
        return complain(reader->complaint, reader->file, line,
                        "%s: the service has %s already, in %s:%u; %s", cfg->name, first->kind,
                        place->file, place->line, rule);
}

/* A block that cannot be there: another has its name or its place, or there are too many. */
static int refuse_block(struct file_reader *reader, const cfg_t *cfg, unsigned line,
                        const struct conf_section *section, const void *parent)
{
        char rule[MESSAGE_SIZE];
        const void *block;
        size_t n = 0;

        if (section->is_database && ((const struct conf_service *)parent)->database)
                return refuse_database(reader, cfg, line,
                                       ((const struct conf_service *)parent)->database);
        for (; (block = conf_block_get(section, parent, n)); n++) {
                if (section->size == 0 && !places_find(reader->places, block, NULL))
                        return 0;
                if (section->size == 0) {
                        (void)snprintf(rule, sizeof(rule), "only one %s block is allowed",
                                       section->name); /* fits */
                        return refuse_second(reader, cfg, line, block, rule);
                }
                if (section->is_titled && strcmp(*(char *const *)block, cfg->title) == 0)
                        return refuse_second(reader, cfg, line, block, "names must be unique");
        }
        if (n < section->max)
                return 0;
        return complain(reader->complaint, reader->file, line, "more than %u %s", section->max,
                        section->plural);
}

/* libconfuse finds blocks under names like "service|vip", too: in the first service, maybe. */
static bool is_inside(const cfg_t *outer, const cfg_t *inner)
{
        for (const cfg_opt_t *o = outer->opts; o->name; o++) {
                for (unsigned i = 0; o->type == CFGT_SEC && i < o->nvalues; i++) {
                        if (o->values[i]->section == inner)
                                return true;
                }
        }
        return false;
}

static int open_block(struct file_reader *reader, const cfg_t *cfg, unsigned line)
{
        const struct conf_section *section = conf_section_find(cfg->name);
        const struct conf_section *outer = section->parent ? conf_section_find(section->parent)
                                                           : NULL;
        void *parent = outer ? reader->open[outer - conf_sections] : reader->conf, *block;
        char found[QUOTED_SIZE];
        int r;

        if (outer && !is_inside(reader->parsed[outer - conf_sections], cfg))
                return complain(reader->complaint, reader->file, line,
                                "%s: this block must be inside a %s block", cfg->name,
                                outer->name);
        if (cfg->title && !name_is_valid(cfg->title))
                return complain(reader->complaint, reader->file, line, "%s: %s is not %s; write %s",
                                cfg->name, quoted(cfg->title, found), type_name.noun,
                                type_name.accepted);
        r = refuse_block(reader, cfg, line, section, parent);
        if (r < 0)
                return r;
        block = conf_block_add(section, parent, cfg->title);
        reader->open[section - conf_sections] = block;
        reader->parsed[section - conf_sections] = cfg;
        places_add(reader->places, block, NULL, reader->file, line, NULL);
        return 0;
}

static int check_value(struct file_reader *reader, const char *key, const char *value,
                       unsigned line)
{
        if (strlen(value) > CONF_VALUE_MAX)
                return complain(reader->complaint, reader->file, line,
                                "%s: the value has more than %d characters", key, CONF_VALUE_MAX);
        for (const char *c = value; *c; c++) {
                if ((unsigned char)*c < ' ' || *c == 0x7f)
                        return complain(reader->complaint, reader->file, line,
                                        "%s: the value contains the control character 0x%02x", key,
                                        (unsigned char)*c);
        }
        return 0;
}

static const char *find_invisible(const char *text)
{
        for (const char *end = text + strlen(text); text < end; text++)
                if (character_is_invisible(character_read(text, (size_t)(end - text)).code))
                        return text;
        return NULL;
}

/* In a text all characters count, also those that nobody sees and few people mean. */
static void warn_of_hidden(const struct file_reader *reader, const struct conf_option *option,
                           char *const *field, unsigned line)
{
        const char *hidden = option->type->list_max > 0 ? NULL : find_invisible(*field);
        char found[QUOTED_SIZE];

        if (hidden)
                conf_warn(reader->conf, reader->file, line,
                          "%s: the value has an invisible character: %s; type the value again",
                          option->key, quoted(hidden, found));
}

/* A list is written once, too, but has a value for each of its elements. */
static bool is_repeated(const cfg_opt_t *opt, const struct place *first)
{
        return first && (!(opt->flags & CFGF_LIST) || opt->nvalues <= 1);
}

static int set_option(struct file_reader *reader, const cfg_t *cfg, const cfg_opt_t *opt,
                      const char *value)
{
        const struct conf_option *option = conf_option_find(cfg->name, opt->name);
        void *object = reader->open[conf_section_find(cfg->name) - conf_sections];
        unsigned line = (unsigned)cfg->line, list_max = option->type->list_max;
        const struct place *first = places_find(reader->places, object, option->key);
        int r;

        if (!option->type->parse && strcmp(value, CONF_ALL_MEMBERS) == 0)
                list_max++; /* it may follow the names of a full cluster */
        if (list_max > 0 && opt->nvalues > list_max)
                return complain(reader->complaint, reader->file, line,
                                "%s: the list has more than %u values", option->key, list_max);
        if (is_repeated(opt, first))
                return complain(reader->complaint, reader->file, line,
                                "%s is already given in %s:%u; write it once", option->key,
                                first->file, first->line);
        r = check_value(reader, option->key, value, line);
        if (r == 0 && option->type->parse)
                r = option_parse(option, object, value, reader->file, line, reader->complaint);
        if (r == 0)
                places_add(reader->places, object, option->key, reader->file, line, value);
        if (r == 0 && option->type->print == text_print)
                warn_of_hidden(reader, option, conf_option_field(option, object), line);
        return r;
}

/* libconfuse finds options of inner blocks under names like "postgres|port"; we do not. */
static bool is_option_of(const cfg_t *cfg, const cfg_opt_t *opt)
{
        for (const cfg_opt_t *o = cfg->opts; o->name; o++) {
                if (o == opt)
                        return true;
        }
        return false;
}

static int on_option(cfg_t *cfg, cfg_opt_t *opt, const char *value, void *ret)
{
        struct file_reader *reader = reader_of_block(cfg);
        int r;

        if (!is_option_of(cfg, opt))
                r = complain(reader->complaint, reader->file, (unsigned)cfg->line,
                             "%s: this option must be inside its block", opt->name);
        else if (!is_ours(opt->name))
                r = set_option(reader, cfg, opt, value);
        else
                r = open_block(reader, cfg, (unsigned)strtoul(value, NULL, 10));

        if (r < 0) {
                reader->has_complained = true;
                return -1;
        }
        *(const char **)ret = ""; /* libconfuse keeps a copy, which nobody asks for */
        return 0;
}

enum { OPTIONS_MAX = 48 }; /* of one block, with the blocks in it and with ours */

/*
 * The options of a block as libconfuse wants them, or of the file for NULL; @inner has the arrays of the blocks in it.
 */
static void fill_options(const struct conf_section *section, struct file_reader *reader,
                         cfg_opt_t inner[CONF_SECTIONS_MAX][OPTIONS_MAX],
                         cfg_opt_t ret[OPTIONS_MAX])
{
        size_t n = 0;

        for (const struct conf_option *o = NULL; section && (o = conf_option_next(section, o));) {
                assert(n < OPTIONS_MAX);
                ret[n++] = (cfg_opt_t){
                        .name = o->key,
                        .type = CFGT_STR,
                        .flags = CFGF_NODEFAULT | (o->type->list_max > 0 ? CFGF_LIST : CFGF_NONE),
                        .parsecb = on_option,
                };
        }
        for (size_t i = 0; i < conf_n_sections; i++) {
                const struct conf_section *s = &conf_sections[i];

                if (!conf_section_is_inside(s, section))
                        continue;
                assert(n < OPTIONS_MAX);
                ret[n++] = (cfg_opt_t){
                        .name = s->name,
                        .type = CFGT_SEC,
                        .flags = CFGF_MULTI | (s->is_titled ? CFGF_TITLE : CFGF_NONE),
                        .subopts = inner[i],
                };
        }
        assert(n + 3 <= OPTIONS_MAX);
        if (section)
                ret[n++] = (cfg_opt_t){ .name = SOURCE_LINE,
                                        .type = CFGT_STR,
                                        .flags = CFGF_NODEFAULT,
                                        .parsecb = on_option };
        ret[n++] = (cfg_opt_t){ .name = READER_OPTION,
                                .type = CFGT_PTR,
                                .flags = CFGF_NODEFAULT,
                                .simple_value.ptr = (void **)(void *)reader };
        ret[n] = (cfg_opt_t)CFG_END();
}

/* Inner blocks stand behind outer ones in the table, so that they are filled first from its end. */
static cfg_t *make_parser(struct file_reader *reader)
{
        cfg_opt_t options[CONF_SECTIONS_MAX][OPTIONS_MAX], file[OPTIONS_MAX];
        cfg_t *cfg;

        for (size_t i = conf_n_sections; i-- > 0;)
                fill_options(&conf_sections[i], reader, options, options[i]);
        fill_options(NULL, reader, options, file);
        cfg = cfg_init(file, CFGF_NONE);
        if (cfg)
                (void)cfg_set_error_function(cfg, on_error); /* returns the one before: none */
        return cfg;
}

static void cfg_freep(cfg_t **cfg)
{
        if (*cfg)
                (void)cfg_free(*cfg); /* fails for NULL only */
}

static void fclosep(FILE **file)
{
        if (*file)
                (void)fclose(*file); /* memory that was only read */
}

int file_reader_read(struct file_reader *reader, const char *path, const struct buffer *text)
{
        _cleanup_(cfg_freep)
        cfg_t *cfg = NULL;
        _cleanup_(fclosep)
        FILE *file = NULL;

        if (text->n == 0)
                return 0;
        reader->file = places_add_file(reader->places, path);
        cfg = make_parser(reader);
        file = fmemopen(text->bytes, text->n, "r");
        if (!cfg || !file)
                return complain(reader->complaint, path, 0, "not enough memory to read the file");
        if (cfg_parse_fp(cfg, file) == CFG_SUCCESS)
                return 0;
        if (!reader->has_complained)
                (void)complain(reader->complaint, path, (unsigned)cfg->line,
                               "syntax error; write an option as NAME = VALUE, a block as "
                               "NAME { } or NAME \"TITLE\" { }");
        return -EINVAL;
}
