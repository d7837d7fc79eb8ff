/* The samples say what the table of options says. Run from the root of the sources. */
#include <glob.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "conf/conf.h"
#include "conf/options.h"
#include "election/base/cleanup.h"
#include "tests/lib/tempdir.h"

#define SAMPLE "conf/failoverd.conf"
#define MORE_SAMPLES "docs/examples/*.conf" /* a service has one database: others have a sample of their own */

/* An option of the sample: its key, and whether it is commented out. */
struct line {
        char key[64];
        bool is_comment;
};

/* "# ttl = 3s" and "ttl = 3s", but no sentence. */
static bool read_option(const char *s, struct line *ret)
{
        char equals;

        ret->is_comment = *s == '#';
        if (ret->is_comment)
                s++;
        return sscanf(s, " %63[a-z_] %c", ret->key, &equals) == 2 && equals == '=';
}

/* Follows the blocks of the sample, each of which begins and ends in a line of its own. */
static bool follow_block(const char *s, const struct conf_section **section)
{
        char name[64];

        s += strspn(s, " ");
        if (*s == '}') {
                *section = (*section)->parent ? conf_section_find((*section)->parent) : NULL;
                return true;
        }
        if (*s == '#' || !strchr(s, '{') || strchr(s, '='))
                return false;
        assert_int_equal(sscanf(s, "%63[a-z_]", name), 1);
        *section = conf_section_find(name);
        assert_non_null(*section);
        return true;
}

enum { OPTIONS_MAX = 256 };

static void count_options(const char *path, unsigned seen[OPTIONS_MAX])
{
        _cleanup_(freep)
        char *text = read_whole_file(path);
        const struct conf_section *section = NULL;
        char *rest = NULL;

        for (char *s = strtok_r(text, "\n", &rest); s; s = strtok_r(NULL, "\n", &rest)) {
                const struct conf_option *o;
                struct line line;

                s += strspn(s, " ");
                if (follow_block(s, &section) || !read_option(s, &line))
                        continue;
                o = section ? conf_option_find(section->name, line.key) : NULL;
                if (!o)
                        fail_msg("%s is no option of this block", line.key);
                seen[o - conf_options]++;
        }
        assert_null(section);
}

static void the_samples_show_each_option_in_its_block(void **state)
{
        unsigned seen[OPTIONS_MAX] = { 0 };
        glob_t samples;

        (void)state;
        assert_true(conf_n_options <= OPTIONS_MAX);
        count_options(SAMPLE, seen);
        assert_int_equal(glob(MORE_SAMPLES, 0, NULL, &samples), 0);
        for (size_t i = 0; i < samples.gl_pathc; i++)
                count_options(samples.gl_pathv[i], seen);
        globfree(&samples);
        for (size_t i = 0; i < conf_n_options; i++) {
                if (seen[i] == 0)
                        fail_msg("the samples lack %s of %s", conf_options[i].key,
                                 conf_options[i].section);
        }
}

static char *load_and_dump(const char *path)
{
        _cleanup_(conf_freep)
        struct conf *conf = NULL;
        struct conf_complaint complaint;
        char *text = NULL;
        size_t n = 0;
        FILE *file = open_memstream(&text, &n);

        assert_non_null(file);
        if (conf_load(path, &conf, &complaint) < 0)
                fail_msg("%s:%u: %s", complaint.file, complaint.line, complaint.text);
        if (conf->n_warnings > 0)
                fail_msg("%s:%u: %s", path, conf->warnings[0].line, conf->warnings[0].text);
        assert_int_equal(conf_dump(conf, file), 0);
        assert_int_equal(fclose(file), 0);
        return text;
}

/* The sample with all options written out, but for the names that would close a service to others. */
static char *uncomment(const char *text)
{
        char *all = calloc(strlen(text) + 1, 1), *to = all;

        assert_non_null(all);
        while (*text) {
                size_t n = strcspn(text, "\n") + 1, indentation = strspn(text, " ");
                struct line line;

                if (read_option(text + indentation, &line) && line.is_comment &&
                    strcmp(line.key, "members") != 0) {
                        text += indentation + 1;
                        n -= indentation + 1;
                }
                memcpy(to, text, n);
                to += n;
                text += n;
        }
        return all;
}

static void what_the_sample_leaves_out_is_the_default(void **state)
{
        _cleanup_(freep)
        char *text = read_whole_file(SAMPLE);
        _cleanup_(freep)
        char *all = uncomment(text);
        _cleanup_(freep)
        char *plain = load_and_dump(SAMPLE);
        _cleanup_(freep)
        char *full = NULL;
        char path[TEMPDIR_PATH_SIZE];
        struct tempdir dir;

        (void)state;
        assert_string_not_equal(text, all);
        tempdir_make(&dir);
        tempdir_write_text(&dir, "all.conf", all);
        full = load_and_dump(tempdir_path(&dir, "all.conf", path));
        tempdir_remove(&dir);
        assert_string_equal(plain, full);
}

static void the_table_accepts_its_own_defaults(void **state)
{
        (void)state;
        for (size_t i = 0; i < conf_n_options; i++) {
                const struct conf_option *o = &conf_options[i];

                for (unsigned profile = 0; profile < CONF_PROFILES; profile++) {
                        const char *value = conf_option_default(o, (enum conf_profile)profile);
                        union {
                                struct conf_postgres postgres;
                                struct conf_database agent;
                                struct conf_service service;
                                struct conf_node node;
                                struct conf_gossip gossip;
                        } object = { 0 };
                        void *field = conf_option_field(o, &object);

                        if (!value)
                                continue;
                        assert_int_equal(o->type->parse(o, value, field), 0);
                        if (o->type->release)
                                o->type->release(field);
                }
        }
}

static void each_option_has_one_row_with_a_meaning(void **state)
{
        (void)state;
        for (size_t i = 0; i < conf_n_options; i++) {
                const struct conf_option *o = &conf_options[i];

                assert_ptr_equal(conf_option_find(o->section, o->key), o);
                assert_non_null(o->meaning);
                assert_int_equal(o->meaning[strlen(o->meaning) - 1], '.');
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(the_samples_show_each_option_in_its_block),
                cmocka_unit_test(what_the_sample_leaves_out_is_the_default),
                cmocka_unit_test(the_table_accepts_its_own_defaults),
                cmocka_unit_test(each_option_has_one_row_with_a_meaning),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
