/* What the configuration accepts, the agents accept: each option of a database, at each of its limits. */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "actions/agent/settings.h"
#include "conf/options.h"
#include "daemon/executor/agent/agent-hello.h"
#include "tests/lib/tempdir.h"

/* Their headers cannot be included together. */
extern const struct settings_kind postgres_settings, mysql_settings;

struct database {
        const char *section;
        const char *needs; /* options without which there is no valid block */
        const struct settings_kind *kind;
};

static void give(const struct database *d, const struct conf_option *o, const char *value)
{
        char path[TEMPDIR_PATH_SIZE], text[3 * CONF_VALUE_MAX], why[TEXT_SIZE];
        struct conf_complaint complaint;
        struct conf *conf = NULL;
        struct settings settings;
        struct tempdir dir;
        json_t *hello;

        (void)snprintf(text, sizeof(text),
                       "node \"a\" { } cluster \"c\" { member \"a\" { address = ::1 } }\n"
                       "service \"s\" { %s { %s %s = \"%s\"\n %s } }\n",
                       d->section, strcmp(o->key, "data_dir") == 0 ? "" : "data_dir = /d", o->key,
                       value, strcmp(o->key, "version") == 0 ? "" : d->needs);
        tempdir_make(&dir);
        tempdir_write_text(&dir, "c.conf", text);
        if (conf_load(tempdir_path(&dir, "c.conf", path), &conf, &complaint) < 0)
                fail_msg("%s", complaint.text);
        tempdir_remove(&dir);
        hello = agent_hello_make(&(struct hello){ .conf = conf,
                                                  .service = conf->services[0],
                                                  .database = conf->services[0]->database });
        if (settings_parse(hello, d->kind, &settings, why) < 0)
                fail_msg("the agent refuses %s = %.20s: %s", o->key, value, why);
        settings_done(&settings);
        json_decref(hello);
        conf_free(conf);
}

static void give_number(const struct database *d, const struct conf_option *o, uint64_t number)
{
        char value[32];

        (void)snprintf(value, sizeof(value), "%" PRIu64 "%s", number,
                       o->type == &type_duration ? "us" : "");
        give(d, o, value);
}

/* @beginning alone, and filled up to @length. */
static void give_texts(const struct database *d, const struct conf_option *o, const char *beginning,
                       size_t length)
{
        char value[CONF_VALUE_MAX + 1] = "";

        give(d, o, beginning);
        memset(value, 'x', length);
        for (size_t i = 0; beginning[i]; i++)
                value[i] = beginning[i];
        give(d, o, value);
}

static void give_limits(const struct database *d, const struct conf_option *o)
{
        const struct conf_type *type = o->type;

        if (type == &type_duration || type == &type_number || type == &type_size) {
                give_number(d, o, o->min);
                give_number(d, o, o->max);
        } else if (type == &type_port) {
                give_number(d, o, 1);
                give_number(d, o, UINT16_MAX);
        } else if (type == &type_version) {
                give_number(d, o, POSTGRES_VERSION_MIN);
                give_number(d, o, POSTGRES_VERSION_MAX);
        } else if (type == &type_bool) {
                give(d, o, "false");
                give(d, o, "true");
        } else if (type == &type_text) {
                give_texts(d, o, "", CONF_VALUE_MAX);
        } else if (type == &type_conninfo) {
                give_texts(d, o, "host=x", CONF_VALUE_MAX);
        } else if (type == &type_path) {
                give_texts(d, o, "/x", CONF_PATH_SIZE - 1);
        } else if (type == &type_name || type == &type_slot) {
                give_texts(d, o, "x", NAME_SIZE - 1);
        } else if (type == &type_command) {
                char words[2 * CONF_WORDS_MAX + 1] = "/x";

                for (size_t i = 2; i < sizeof(words) - 1; i++)
                        words[i] = i % 2 == 0 ? ' ' : 'x';
                give_texts(d, o, words, CONF_VALUE_MAX);
        } else if (type->words) {
                for (const char *const *word = type->words; *word; word++)
                        give(d, o, *word);
        } else {
                fail_msg("%s is %s, whose limits this test does not know", o->key, type->noun);
        }
}

static void give_all(const struct database *d)
{
        const struct conf_section *section = conf_section_find(d->section);

        for (const struct conf_option *o = conf_option_next(section, NULL); o;
             o = conf_option_next(section, o))
                give_limits(d, o);
}

static void postgres_accepts_the_limits_of_every_option(void **state)
{
        (void)state;
        give_all(&(struct database){ "postgres", "version = 15", &postgres_settings });
}

static void mysql_accepts_the_limits_of_every_option(void **state)
{
        (void)state;
        give_all(&(struct database){ "mysql", "", &mysql_settings });
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(postgres_accepts_the_limits_of_every_option),
                cmocka_unit_test(mysql_accepts_the_limits_of_every_option),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
