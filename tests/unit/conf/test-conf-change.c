/* What differs between two configurations, how that takes effect, and what is taken over. */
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
#include "tests/lib/tempdir.h"

#define BEFORE                                                                                     \
        "node \"db1\" { }\n"                                                                       \
        "cluster \"prod\" {\n"                                                                     \
        "  member \"db1\" { address = 10.0.0.1 }\n"                                                \
        "  member \"db2\" { address = 10.0.0.2 }\n"                                                \
        "  member \"db3\" { address = 10.0.0.3 role = witness }\n"                                 \
        "}\n"                                                                                      \
        "service \"orders\" {\n"                                                                   \
        "  postgres { data_dir = \"/pg\" }\n"                                                      \
        "  vip { address = 10.0.0.100/24 interface = eth0 }\n"                                     \
        "  vip { address = 10.0.0.101/24 interface = eth0 }\n"                                     \
        "}\n"                                                                                      \
        "gossip {\n"                                                                               \
        "  handler \"one\" { events = user command = \"true\" }\n"                                 \
        "  handler \"two\" { events = user command = \"true\" }\n"                                 \
        "}\n"

static struct conf *load(const char *text)
{
        char path[TEMPDIR_PATH_SIZE];
        struct conf_complaint complaint;
        struct conf *conf = NULL;
        struct tempdir dir;

        tempdir_make(&dir);
        tempdir_write_text(&dir, "failoverd.conf", text);
        if (conf_load(tempdir_path(&dir, "failoverd.conf", path), &conf, &complaint) < 0)
                fail_msg("%s:%u: %s", complaint.file, complaint.line, complaint.text);
        tempdir_remove(&dir);
        return conf;
}

/* BEFORE with the first @from replaced. */
static struct conf *load_changed(const char *from, const char *to)
{
        const char *at = strstr(BEFORE, from);
        char text[4096];

        assert_non_null(at);
        (void)snprintf(text, sizeof(text), "%.*s%s%s", (int)(at - BEFORE), BEFORE, to,
                       at + strlen(from));
        return load(text);
}

static char *dump(const struct conf *conf)
{
        char *text = NULL;
        size_t n = 0;
        FILE *file = open_memstream(&text, &n);

        assert_non_null(file);
        assert_int_equal(conf_dump(conf, file), 0);
        assert_int_equal(fclose(file), 0);
        return text;
}

/* clang-format off */
static const struct {
        const char *from, *to;
        const char *text; /* of the only change, or of the first one */
        enum conf_effect effect;
} changes[] = {
        { "address = 10.0.0.100/24", "address = 10.0.0.102/24",
          "service \"orders\": vip 10.0.0.100/24 at eth0 was removed", BY_RELOAD },
        { "address = 10.0.0.100/24 interface = eth0", "address = 10.0.0.100/24 interface = eth1",
          "service \"orders\": vip 10.0.0.100/24 at eth0 was removed", BY_RELOAD },
        { "  vip { address = 10.0.0.101/24 interface = eth0 }\n", "",
          "service \"orders\": vip 10.0.0.101/24 at eth0 was removed", BY_RELOAD },
        { "postgres {", "vip { address = 10.0.0.102/24 } postgres {",
          "service \"orders\": vip 10.0.0.102/24 was added", BY_RELOAD },
        { "postgres {", "max_loss = 1MiB postgres {",
          "service \"orders\": max_loss = 1MiB instead of 16MiB", BY_RELOAD },
        { "postgres {", "members = { db1, db2 } postgres {",
          "service \"orders\": members = { \"db1\", \"db2\" } instead of all members with role = member", BY_ALL },
        { "postgres {", "ttl = 2s postgres {", "service \"orders\": ttl = 2s instead of 3s", BY_RELOAD },
        { "postgres { data_dir = \"/pg\" }", "",
          "postgres of service \"orders\" was removed", BY_ALL },
        { "postgres { data_dir = \"/pg\" }", "agent { command = /bin/true user = root }",
          "postgres of service \"orders\" was removed", BY_ALL },
        { "\"/pg\"", "\"/pg\" fall = 5", "postgres of service \"orders\": fall = 5 instead of 3", BY_RELOAD },
        { "\"/pg\"", "\"/pg\" port = 5433",
          "postgres of service \"orders\": port = 5433 instead of 5432", BY_STOP },
        { "node \"db1\" { }", "node \"db1\" { log_level = debug }",
          "node: log_level = debug instead of info", BY_RELOAD },
        { "node \"db1\" { }", "node \"db1\" { run_dir = \"/run/x\" }",
          "node: run_dir = \"/run/x\" instead of \"/run/failoverd\"", BY_RESTART },
        { "gossip {", "gossip { tags = { \"role=db\", \"rack=4\" }",
          "gossip: tags = { \"role=db\", \"rack=4\" } instead of \"\"", BY_RELOAD },
        { "gossip {", "gossip { rpc_key = \"hidden\"", "gossip: rpc_key has changed", BY_RESTART },
        { "handler \"one\" { events = user command = \"true\" }", "",
          "handler \"one\" was removed", BY_RELOAD },
        { "handler \"two\" {", "handler \"two\" { timeout = 5s",
          "handler \"two\": timeout = 5s instead of 30s", BY_RELOAD },
        { "handler \"two\" {", "handler \"new\" { events = query command = \"true\" } handler \"two\" {",
          "handler \"new\" was added", BY_RELOAD },
        { "handler \"one\" { events = user command = \"true\" }\n  handler \"two\" {",
          "handler \"two\" { events = user command = \"true\" }\n  handler \"one\" {",
          "the handlers were reordered", BY_RELOAD },
        { "address = 10.0.0.2 }", "address = 10.0.0.2 gossip_port = 1 }",
          "member \"db2\": gossip_port = 1 instead of 7946", BY_RELOAD },
        { "address = 10.0.0.1 }", "address = 10.0.0.1 gossip_port = 1 }",
          "member \"db1\": gossip_port = 1 instead of 7946", BY_RESTART },
        { "service", "service \"more\" { vip { address = 10.0.0.9 interface = eth0 } } service",
          "service \"more\" was added", BY_ALL },
};
/* clang-format on */

static void each_change_is_told_with_what_it_takes(void **state)
{
        struct conf *before = load(BEFORE);

        (void)state;
        for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
                struct conf *after = load_changed(changes[i].from, changes[i].to);
                struct conf_changes c = { 0 };

                assert_int_equal(conf_compare(before, after, &c), 0);
                assert_true(c.n > 0);
                assert_string_equal(c.list[0].text, changes[i].text);
                assert_int_equal(c.list[0].is_taken, changes[i].effect == BY_RELOAD);
                assert_int_equal(c.list[0].advice[0] == '\0', changes[i].effect == BY_RELOAD);
                conf_changes_done(&c);
                conf_free(after);
        }
        conf_free(before);
}

static struct conf_place place_of(const char *name, const char *peer, const char *api)
{
        struct conf_place place = { .name = "" };

        (void)snprintf(place.name, sizeof(place.name), "%s", name);
        assert_int_equal(endpoint_parse(peer, 0, &place.peer), 0);
        assert_int_equal(endpoint_parse(api, 0, &place.api), 0);
        return place;
}

static void member_that_is_elsewhere_is_told_with_the_command(void **state)
{
        struct conf *conf = load(BEFORE);
        const struct conf_place places[] = {
                place_of("db1", "10.0.0.1:7001", "10.0.0.1:4001"),
                place_of("db2", "10.0.0.2:7001", "10.0.0.2:4002"),
                place_of("db3", "10.0.0.9:7009", "10.0.0.9:4001"),
                place_of("db4", "10.0.0.4:7001", "10.0.0.4:4001"),
        };
        struct conf_changes c = { 0 };

        (void)state;
        conf_compare_members(conf, places, 4, &c);
        assert_int_equal(c.n, 2);
        assert_false(c.list[0].is_taken);
        assert_string_equal(c.list[0].text,
                            "member \"db2\": api_port = 4001 in the files, but api_port = "
                            "4002 in the cluster's own list");
        assert_string_equal(c.list[0].advice,
                            "failoverctl member update db2 10.0.0.2:7001 10.0.0.2:4001");
        assert_string_equal(c.list[1].text,
                            "member \"db3\": address = 10.0.0.3, raft_port = 7001 in the files, "
                            "but address = 10.0.0.9, raft_port = 7009 in the cluster's own list");
        assert_string_equal(c.list[1].advice,
                            "failoverctl member update db3 10.0.0.3:7001 10.0.0.3:4001");
        conf_changes_done(&c);
        conf_free(conf);
}

static void member_that_is_something_else_is_told_with_the_way_there(void **state)
{
        struct conf *conf = load(BEFORE);
        struct conf_place places[] = {
                place_of("db2", "10.0.0.2:7001", "10.0.0.2:4001"),
                place_of("db3", "10.0.0.3:7001", "10.0.0.3:4001"),
        };
        struct conf_changes c = { 0 };

        (void)state;
        (void)strcpy(places[0].role, "observer");
        (void)strcpy(places[1].role, "witness");
        conf_compare_members(conf, places, 2, &c);
        assert_int_equal(c.n, 1);
        assert_string_equal(c.list[0].text,
                            "member \"db2\": role = member in the files, but role = observer in "
                            "the cluster's own list");
        assert_string_equal(c.list[0].advice, "failoverctl member promote db2");
        conf_changes_done(&c);
        conf_free(conf);
}

/* After taking over, only what needs more than a reload differs; and nothing after that. */
static void what_is_taken_differs_no_more(void **state)
{
        (void)state;
        for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
                struct conf *now = load(BEFORE);
                struct conf *next = load_changed(changes[i].from, changes[i].to);
                char *wanted = dump(next), *found;
                struct conf_changes c = { 0 };

                conf_take(now, next);
                conf_free(next);
                next = load(wanted);
                assert_int_equal(conf_compare(now, next, &c), 0);
                assert_int_equal(c.n > 0, changes[i].effect != BY_RELOAD);
                for (size_t k = 0; k < c.n; k++)
                        assert_false(c.list[k].is_taken);
                found = dump(now);
                if (changes[i].effect == BY_RELOAD)
                        assert_string_equal(found, wanted);
                conf_changes_done(&c);
                free(found);
                free(wanted);
                conf_free(next);
                conf_free(now);
        }
}

static void the_same_files_differ_in_nothing(void **state)
{
        struct conf *a = load(BEFORE), *b = load(BEFORE), *dumped;
        struct conf_changes c = { 0 };
        char *text = dump(a);

        (void)state;
        dumped = load(text);
        assert_int_equal(conf_compare(a, b, &c), 0);
        assert_int_equal(conf_compare(a, dumped, &c), 0);
        assert_int_equal(c.n, 0);
        free(text);
        conf_free(dumped);
        conf_free(b);
        conf_free(a);
}

static void the_file_of_another_machine_is_refused(void **state)
{
        struct conf *before = load(BEFORE), *other = load_changed("node \"db1\"", "node \"db2\"");
        struct conf *cluster = load_changed("\"prod\"", "\"test\"");
        struct conf_changes c = { 0 };

        (void)state;
        assert_true(conf_compare(before, other, &c) < 0);
        assert_true(conf_compare(before, cluster, &c) < 0);
        assert_int_equal(c.n, 0);
        conf_free(cluster);
        conf_free(other);
        conf_free(before);
}

/* Members may come and go in the files: who may hold a service follows, and keeps its name. */
static void members_of_the_files_are_taken(void **state)
{
        struct conf *now = load_changed("postgres {", "members = { db1, db2 } postgres {");
        struct conf *next = load_changed("member \"db1\"",
                                         "member \"aa\" { address = 10.0.0.9 } member \"db1\"");
        struct conf_changes c = { 0 };

        (void)state;
        assert_int_equal(conf_compare(now, next, &c), 0);
        assert_string_equal(c.list[0].text, "member \"aa\" was added");
        conf_changes_done(&c);
        conf_take(now, next);
        assert_int_equal(now->cluster.n_members, 4);
        assert_int_equal(now->self, conf_member_id(now, "db1"));
        assert_int_equal(now->services[0]->n_members, 2);
        assert_true(conf_service_has_member(now->services[0], conf_member_id(now, "db2")));
        assert_false(conf_service_has_member(now->services[0], conf_member_id(now, "aa")));
        conf_free(next);
        conf_free(now);
}

/* Whoever adds an option says how it takes effect; a field that is swapped must have a size. */
static void each_option_says_what_a_change_takes(void **state)
{
        (void)state;
        for (size_t i = 0; i < conf_n_options; i++) {
                const struct conf_option *o = &conf_options[i];

                if (o->effect == BY_NOTHING || o->effect >= EFFECTS)
                        fail_msg("%s of %s does not say how a change takes effect", o->key,
                                 o->section);
                if (o->effect == BY_RELOAD && strcmp(o->section, "vip") != 0)
                        assert_int_not_equal(o->type->size, 0);
        }
}

/* The keys with a space after each, in which the service of BEFORE differs once it has @lines. */
static void expect_drift(const char *lines, const char *keys)
{
        char text[128], found[128] = "";
        struct conf *before = load(BEFORE), *after;
        struct option_digests a, b;

        snprintf(text, sizeof(text), "%s postgres {", lines);
        after = load_changed("postgres {", text);
        a = conf_service_digests(before, before->services[0]);
        b = conf_service_digests(after, after->services[0]);
        for (size_t i = 0; i < OPTION_DIGESTS_MAX; i++) {
                const char *key = conf_digests_differ_in(&a, &b, i);

                if (key)
                        snprintf(found + strlen(found), sizeof(found) - strlen(found), "%s ", key);
                assert_null(conf_digests_differ_in(&(struct option_digests){ 0 }, &b, i));
        }
        assert_string_equal(found, keys);
        conf_free(before);
        conf_free(after);
}

static void members_compare_values_and_not_their_spelling(void **state)
{
        (void)state;
        expect_drift("ttl = 3000ms  replication = sync  priority = 7", "");
        expect_drift("ttl = 60s", "ttl renew ");
        expect_drift("replication = strict  mode = manual", "mode replication ");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(each_change_is_told_with_what_it_takes),
                cmocka_unit_test(member_that_is_elsewhere_is_told_with_the_command),
                cmocka_unit_test(member_that_is_something_else_is_told_with_the_way_there),
                cmocka_unit_test(what_is_taken_differs_no_more),
                cmocka_unit_test(the_same_files_differ_in_nothing),
                cmocka_unit_test(the_file_of_another_machine_is_refused),
                cmocka_unit_test(members_of_the_files_are_taken),
                cmocka_unit_test(members_compare_values_and_not_their_spelling),
                cmocka_unit_test(each_option_says_what_a_change_takes),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
