/* What is loaded is what was written, completed by the defaults; and what is dumped is the same. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "conf/conf.h"
#include "election/base/chain.h"
#include "tests/lib/tempdir.h"

static const char example[] =
        "node \"db1\" { address = \"10.0.0.1\"  data_dir = \"/var/lib/failoverd\" }\n"
        "cluster \"prod\" {\n"
        "  member \"db1\"     { address = \"10.0.0.1\" }\n"
        "  member \"db2\"     { address = \"10.0.0.2\" }\n"
        "  member \"witness\" { address = \"10.0.0.3\"  role = witness }\n"
        "}\n"
        "service \"orders\" {\n"
        "  ttl = 3s\n"
        "  postgres  { data_dir = \"/var/lib/postgresql/15/main\"  version = 15  user = "
        "\"postgres\" }\n"
        "  vip       { address = \"10.0.0.100/24\"  interface = \"eth0\" }\n"
        "}\n";

/* Three members, with room for what a test is about. */
#define HEAD                                                                                       \
        "node \"db1\" { }\n"                                                                       \
        "cluster \"prod\" { member \"db1\" { address = 10.0.0.1 } member \"db2\" { address = "     \
        "10.0.0.2 } member \"db3\" { address = 10.0.0.3 } }\n"
#define POSTGRES "postgres { data_dir = /pg }"
#define GOSSIP                                                                                     \
        "gossip { profile = wan advertise = fd00::7 join = { 10.0.1.1, \"[fd00::2]:7000\" } "      \
        "tags = { \"role=db\", \"note=\", \"a=b=\\\"c\" } key = \"AAAAAAAAAAAAAAAAAAAAAA==\" "     \
        "keyring_file = /etc/keyring label = blue rpc_listen = 127.0.0.1:7373 rpc_key = secret "   \
        "handler \"z\" { events = { \"user:deploy now\", \"*\" } command = 'echo \"$X\"' } "       \
        "handler \"fenced\" { command = true user = www-data timeout = 2s } }"

/* Loads @path, which must be accepted. */
static struct conf *load_path(const char *path)
{
        struct conf_complaint complaint;
        struct conf *conf = NULL;
        int r = conf_load(path, &conf, &complaint);

        if (r < 0)
                fail_msg("%s:%u: %s", complaint.file, complaint.line, complaint.text);
        return conf;
}

static struct conf *load_text(struct tempdir *s, const char *text)
{
        char path[TEMPDIR_PATH_SIZE];

        tempdir_write_text(s, "failoverd.conf", text);
        assert_int_equal(chmod(tempdir_path(s, "failoverd.conf", path), 0600), 0); /* it may have a gossip key */
        return load_path(path);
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

static void assert_address(const struct address *a, const char *expected)
{
        char text[ADDRESS_SIZE];

        address_print(a, text, sizeof(text));
        assert_string_equal(text, expected);
}

static void the_small_example_loads(void **state)
{
        struct conf *conf = load_text(*state, example);
        const struct conf_service *s = conf->services[0];

        assert_int_equal(conf->n_warnings, 0);
        assert_string_equal(conf->node.name, "db1");
        assert_address(&conf->node.address, "10.0.0.1");
        assert_int_equal(conf->cluster.n_members, 3);
        assert_int_equal(conf->cluster.members[2]->role, CONF_WITNESS);
        assert_int_equal(conf->n_services, 1);
        assert_string_equal(s->name, "orders");
        assert_int_equal(s->ttl, 3 * USEC_PER_SEC);
        assert_int_equal(conf_service_postgres(s)->version, 15);
        assert_string_equal(conf_service_postgres(s)->bin_dir, "/usr/lib/postgresql/15/bin");
        assert_int_equal(s->n_vips, 1);
        assert_address(&s->vips[0]->address, "10.0.0.100");
        assert_int_equal(s->vips[0]->prefix, 24);
        assert_string_equal(s->vips[0]->interface, "eth0");
        conf_free(conf);
}

/* Written by "config dump" on each machine when there was no other place. */
static void a_dumped_libexec_dir_follows_the_installation(void **state)
{
        struct conf *conf = load_text(
                *state, "node \"db1\" { libexec_dir = \"/usr/local/libexec/failoverd\" }\n"
                        "cluster \"c\" { member \"db1\" { address = \"10.0.0.1\" } }");

        assert_string_equal(conf->node.libexec_dir, "");
        conf_free(conf);
}

static void what_is_not_given_has_the_documented_default(void **state)
{
        struct conf *conf = load_text(*state, example);
        const struct conf_service *s = conf->services[0];
        const struct conf_postgres *pg = conf_service_postgres(s);

        assert_string_equal(conf->node.data_dir, "/var/lib/failoverd");
        assert_string_equal(conf->node.run_dir, "/run/failoverd");
        assert_string_equal(conf->node.user, "failoverd");
        assert_string_equal(conf->node.libexec_dir, "");
        assert_int_equal(conf->node.log_level, CONF_LOG_INFO);
        assert_int_equal(conf->cluster.profile, CONF_LAN);
        assert_int_equal(conf->cluster.heartbeat, 50 * USEC_PER_MSEC);
        assert_int_equal(conf->cluster.election_timeout, 150 * USEC_PER_MSEC);
        assert_int_equal(conf->cluster.members[0]->api_port, 4001);
        assert_int_equal(conf->cluster.members[0]->raft_port, 7001);
        assert_int_equal(s->renew, 300 * USEC_PER_MSEC);
        assert_int_equal(s->mode, CONF_AUTOMATIC);
        assert_int_equal(s->max_loss, 16 * 1024 * 1024);
        assert_int_equal(s->priority, 100);
        assert_int_equal(s->demote_soft, 500 * USEC_PER_MSEC);
        assert_int_equal(s->demote_hard, 200 * USEC_PER_MSEC);
        assert_int_equal(s->on_crash, CONF_CRASH_FAILOVER);
        assert_string_equal(pg->database.user, "postgres");
        assert_int_equal(pg->database.port, 5432);
        assert_string_equal(pg->config_file, "");
        assert_string_equal(pg->socket_dir, "/var/run/postgresql");
        assert_string_equal(pg->listen, "");
        assert_string_equal(pg->replication_user, "failoverd");
        assert_string_equal(pg->passfile, "");
        assert_string_equal(pg->database.start_command, "");
        assert_string_equal(pg->stop_command, "");
        assert_int_equal(pg->database.health_interval, 500 * USEC_PER_MSEC);
        assert_int_equal(pg->database.health_timeout, USEC_PER_SEC);
        assert_int_equal(pg->database.rise, 2);
        assert_int_equal(pg->database.fall, 3);
        assert_int_equal(pg->rejoin, CONF_REJOIN_REWIND | CONF_REJOIN_CLONE);
        assert_true(pg->database.keep_diverged);
        assert_string_equal(s->vips[0]->label, "");
        conf_free(conf);
}

static void profiles_set_the_times_of_the_worked_chain(void **state)
{
        static const struct {
                const char *name;
                usec_t ttl, renew, soft, hard, election_timeout, demote;
        } rows[] = {
                { "fastest", 500, 50, 75, 25, 80, 394 },
                { "fast", 1000, 100, 200, 50, 80, 743 },
                { "lan", 3000, 300, 500, 200, 150, 2284 },
                { "cloud", 10000, 1000, 1500, 500, 500, 7960 },
        };

        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                const struct conf_service *s;
                struct conf *conf;
                char text[1024];

                (void)snprintf(text, sizeof(text),
                               "node \"a\" { } cluster \"c\" { profile = %s member \"a\" { address "
                               "= ::1 } } service \"s\" { " POSTGRES " }",
                               rows[i].name);
                conf = load_text(*state, text);
                s = conf->services[0];
                assert_int_equal(s->ttl, rows[i].ttl * USEC_PER_MSEC);
                assert_int_equal(s->renew, rows[i].renew * USEC_PER_MSEC);
                assert_int_equal(s->demote_soft, rows[i].soft * USEC_PER_MSEC);
                assert_int_equal(s->demote_hard, rows[i].hard * USEC_PER_MSEC);
                assert_int_equal(conf->cluster.election_timeout,
                                 rows[i].election_timeout * USEC_PER_MSEC);
                assert_int_equal(lease_chain_of(s->ttl, s->demote_soft, s->demote_hard).demote,
                                 rows[i].demote * USEC_PER_MSEC);
                conf_free(conf);
        }
}

static void a_profile_counts_for_services_before_it_and_in_other_files(void **state)
{
        struct conf *conf;

        tempdir_write_text(*state, "conf.d/10-cluster.conf",
                           "cluster \"c\" { member \"a\" { address = ::1 } profile = cloud }");
        conf = load_text(*state, "service \"s\" { " POSTGRES " } node \"a\" { }");
        assert_int_equal(conf->services[0]->ttl, 10 * USEC_PER_SEC);
        conf_free(conf);
}

static void members_and_services_are_sorted_by_name_in_bytes(void **state)
{
        struct conf *conf = load_text(
                *state,
                "cluster \"c\" { member \"b\" { address = 10.0.0.1 }\n"
                "member \"Z\" { address = 10.0.0.2 } member \"a-1\" { address = 10.0.0.3 } "
                "member \"a\" { address = 10.0.0.4 } member \"2\" { address = 10.0.0.5 } }\n"
                "service \"y\" { } service \"X\" { } node \"a\" { }");
        static const char *const names[] = { "2", "Z", "a", "a-1", "b" };

        for (node_id id = 1; id <= 5; id++) {
                assert_string_equal(conf_member_by_id(conf, id)->name, names[id - 1]);
                assert_int_equal(conf_member_by_id(conf, id)->id, id);
                assert_int_equal(conf_member_id(conf, names[id - 1]), id);
                assert_ptr_equal(conf_member_by_name(conf, names[id - 1]),
                                 conf_member_by_id(conf, id));
        }
        assert_int_equal(conf->self, 3);
        assert_null(conf_member_by_id(conf, NODE_NOBODY));
        assert_null(conf_member_by_id(conf, 6));
        assert_null(conf_member_by_name(conf, "c"));
        assert_int_equal(conf_member_id(conf, "c"), NODE_NOBODY);
        assert_string_equal(conf->services[0]->name, "X");
        assert_ptr_equal(conf_service_by_name(conf, "y"), conf->services[1]);
        assert_null(conf_service_by_name(conf, "z"));
        conf_free(conf);
}

static void the_list_of_the_cluster_replaces_that_of_the_files(void **state)
{
        struct conf *conf = load_text(
                *state, "node \"b\" { } cluster \"x\" {"
                        " member \"a\" { address = 10.0.0.1 }"
                        " member \"b\" { address = 10.0.0.2 }"
                        " member \"c\" { address = 10.0.0.3 } }"
                        " service \"all\" { vip { address = 10.0.0.8 interface = eth0 } }"
                        " service \"some\" { vip { address = 10.0.0.9 interface = eth0 }"
                        " members = { a, b } }");
        char a[] = "a", b[] = "b", d[] = "d";
        const struct conf_member members[] = {
                { .id = 5, .name = b, .role = CONF_MEMBER },
                { .id = 1, .name = a, .role = CONF_WITNESS },
                { .id = 3, .name = d, .role = CONF_MEMBER },
        };

        conf_adopt(conf, members, 3);
        assert_int_equal(conf->self, 5);
        assert_int_equal(conf->cluster.n_members, 3);
        assert_string_equal(conf_member_by_id(conf, 3)->name, "d");
        assert_null(conf_member_by_id(conf, 2));
        assert_null(conf_member_by_name(conf, "c"));
        assert_int_equal(conf->services[0]->n_members, 2);
        assert_int_equal(conf->services[0]->members[0], 3);
        assert_int_equal(conf->services[0]->members[1], 5);
        assert_int_equal(conf->services[1]->n_members, 1); /* a is a witness now */
        assert_int_equal(conf->services[1]->members[0], 5);
        conf_adopt(conf, members + 1, 2);
        assert_int_equal(conf->self, 5); /* no member any more: its id and entry stay, */
        assert_int_equal(conf_member_by_id(conf, 5)->role, CONF_OBSERVER);
        assert_int_equal(conf->services[0]->n_members, 1); /* for no service */
        assert_int_equal(conf->services[1]->n_members, 0);
        conf_adopt(conf, members, 3); /* b was replaced */
        assert_int_equal(conf->services[1]->n_members, 1);
        assert_int_equal(conf->services[1]->members[0], 5);
        conf_free(conf);
}

static void assert_texts(char *const *found, const char *const *expected)
{
        for (; *expected; found++, expected++) {
                assert_non_null(*found);
                assert_string_equal(*found, *expected);
        }
        assert_null(*found);
}

#define TEXTS(...) ((const char *const[]){ __VA_ARGS__, NULL })

static void gossip_is_complete_without_a_block(void **state)
{
        struct conf *conf = load_text(*state, HEAD);
        const struct conf_gossip *g = &conf->gossip;

        assert_true(g->enabled);
        assert_int_equal(g->profile, CONF_GOSSIP_LAN);
        assert_address(&g->advertise, "10.0.0.1");
        assert_null(g->join[0]);
        assert_null(g->tags[0]);
        assert_string_equal(g->key, "");
        assert_string_equal(g->keyring_file, "");
        assert_string_equal(g->label, "");
        assert_string_equal(g->rpc_listen, "");
        assert_string_equal(g->rpc_key, "");
        assert_int_equal(g->n_handlers, 0);
        assert_int_equal(conf->cluster.members[0]->gossip_port, 7946);
        conf_free(conf);
}

static void gossip_has_what_was_written_and_handlers_in_their_order(void **state)
{
        struct conf *conf = load_text(*state, HEAD GOSSIP);
        const struct conf_gossip *g = &conf->gossip;

        assert_int_equal(conf->n_warnings, 0);
        assert_int_equal(g->profile, CONF_GOSSIP_WAN);
        assert_address(&g->advertise, "fd00::7");
        assert_texts(g->join, TEXTS("10.0.1.1", "[fd00::2]:7000"));
        assert_texts(g->tags, TEXTS("role=db", "note=", "a=b=\"c"));
        assert_string_equal(g->key, "AAAAAAAAAAAAAAAAAAAAAA==");
        assert_int_equal(g->n_handlers, 2);
        assert_string_equal(g->handlers[0]->name, "z");
        assert_texts(g->handlers[0]->events, TEXTS("user:deploy now", "*"));
        assert_string_equal(g->handlers[0]->command, "echo \"$X\"");
        assert_string_equal(g->handlers[0]->user, "nobody");
        assert_int_equal(g->handlers[0]->timeout, 30 * USEC_PER_SEC);
        assert_texts(g->handlers[1]->events, TEXTS("fenced"));
        assert_string_equal(g->handlers[1]->user, "www-data");
        conf_free(conf);
}

/* That list does not know where gossip is spoken: the files do, and for others the default. */
static void the_list_of_the_cluster_leaves_gossip_where_it_was(void **state)
{
        struct conf *conf = load_text(*state, "node \"a\" { } cluster \"x\" {"
                                              " member \"a\" { address = 10.0.0.1 gossip_port = 1 }"
                                              " member \"b\" { address = 10.0.0.2 } }");
        char a[] = "a", c[] = "c", d[] = "d";
        struct conf_member members[] = { { .id = 1, .name = a, .role = CONF_MEMBER },
                                         { .id = 2, .name = c, .role = CONF_MEMBER },
                                         { .id = 3, .name = d, .gossip_port = 3 } };

        assert_int_equal(address_parse("10.0.0.9", &members[0].address), 0);
        conf_adopt(conf, members, 3);
        assert_int_equal(conf_member_by_name(conf, "a")->gossip_port, 1);
        assert_int_equal(conf_member_by_name(conf, "c")->gossip_port, 7946);
        assert_int_equal(conf_member_by_name(conf, "d")->gossip_port, 3);
        assert_address(&conf->gossip.advertise, "10.0.0.9");
        conf_free(conf);
}

static uint64_t cluster_id_of(void **state, const char *cluster)
{
        struct conf *conf;
        uint64_t id;
        char text[1024];

        (void)snprintf(text, sizeof(text), "node \"a\" { } %s", cluster);
        conf = load_text(*state, text);
        id = conf->cluster_id;
        conf_free(conf);
        return id;
}

static void the_cluster_id_depends_on_names_and_not_on_their_order(void **state)
{
#define M(name, ip) " member \"" name "\" { address = " ip " } "
        uint64_t id = cluster_id_of(state, "cluster \"c\" {" M("a", "10.0.0.1") M("b", "10.0.0.2")
                                                   M("c", "10.0.0.3") "}");

        assert_true(id == cluster_id_of(state, "cluster \"c\" {" M("c", "10.0.0.3")
                                                       M("a", "10.0.0.9") M("b", "10.0.0.2") "}"));
        assert_true(id != cluster_id_of(state, "cluster \"d\" {" M("a", "10.0.0.1")
                                                       M("b", "10.0.0.2") M("c", "10.0.0.3") "}"));
        assert_true(id != cluster_id_of(state, "cluster \"c\" {" M("a", "10.0.0.1")
                                                       M("b", "10.0.0.2") "}"));
        assert_true(id != cluster_id_of(state, "cluster \"c\" {" M("a", "10.0.0.1")
                                                       M("bc", "10.0.0.2") "}"));
        assert_true(
                cluster_id_of(state, "cluster \"ca\" {" M("a", "10.0.0.1") "}") !=
                cluster_id_of(state, "cluster \"c\" {" M("a", "10.0.0.1") M("aa", "10.0.0.2") "}"));
#undef M
}

static void witnesses_hold_nothing_and_members_can_be_chosen(void **state)
{
        struct conf *conf = load_text(
                *state, "node \"db1\" { } cluster \"c\" { member \"db2\" { address = 10.0.0.2 } "
                        "member \"db1\" { address = 10.0.0.1 } member \"w\" { address = 10.0.0.3 "
                        "role = witness } }\n"
                        "service \"all\" { vip { address = 10.0.0.8 interface = eth0 } }\n"
                        "service \"one\" { members = { db2 } vip { address = fd00::8 interface = "
                        "eth0 } }\n"
                        "service \"two\" { members = { db2, db1 } }\n"
                        "service \"word\" { members = db1 }");
        const struct conf_service *all = conf->services[0], *one = conf->services[1];
        const struct conf_service *two = conf->services[2], *word = conf->services[3];

        assert_int_equal(all->n_members, 2);
        assert_true(conf_service_has_member(all, 1) && conf_service_has_member(all, 2));
        assert_false(conf_service_has_member(all, 3));
        assert_int_equal(one->n_members, 1);
        assert_int_equal(one->members[0], conf_member_id(conf, "db2"));
        assert_int_equal(two->n_members, 2);
        assert_int_equal(two->members[0], 1);
        assert_int_equal(two->members[1], 2);
        assert_int_equal(word->n_members, 1);
        assert_int_equal(all->vips[0]->prefix, 32);
        assert_int_equal(one->vips[0]->prefix, 128);
        conf_free(conf);
}

static void files_of_conf_d_are_read_in_order_and_others_are_not(void **state)
{
        struct conf_complaint complaint;
        struct conf *conf;
        char path[TEMPDIR_PATH_SIZE], expected[TEMPDIR_PATH_SIZE * 2];

        tempdir_write_text(*state, "conf.d/20-b.conf", "service \"b\" { " POSTGRES " }");
        tempdir_write_text(*state, "conf.d/10-a.conf",
                           "service \"a\" { vip { address = 10.0.0.9 interface = eth0 } }");
        tempdir_write_text(*state, "conf.d/.hidden.conf", "this is wrong");
        tempdir_write_text(*state, "conf.d/README", "this is wrong");
        tempdir_write_text(*state, "conf.d/10-a.conf~", "this is wrong");
        conf = load_text(*state, HEAD);
        assert_int_equal(conf->n_services, 2);
        conf_free(conf);

        tempdir_write_text(*state, "conf.d/30-again.conf", "\n\nservice \"a\" { }");
        assert_int_equal(conf_load(tempdir_path(*state, "failoverd.conf", path), &conf, &complaint),
                         -EINVAL);
        assert_string_equal(complaint.file, tempdir_path(*state, "conf.d/30-again.conf", path));
        assert_int_equal(complaint.line, 3);
        (void)snprintf(expected, sizeof(expected),
                       "service \"a\" is already given in %s:1; names must be unique",
                       tempdir_path(*state, "conf.d/10-a.conf", path));
        assert_string_equal(complaint.text, expected);
}

static void what_was_dumped_loads_and_dumps_the_same(void **state)
{
        static const char *const texts[] = {
                example,
                HEAD
                "service \"s\" { ttl = 2500500us renew = 0.3s max_loss = 1000001 mode = manual "
                "postgres { data_dir = '/a \"b\" \\\\ $c \\'' listen = \"\\${x} \\\" \\\\\" "
                "rejoin = manual keep_diverged = no version = 17 start_command = \"/a;b # c\" "
                "} vip { address = fd00::1/64 interface = eth0.1 } "
                "vip { address = 10.9.9.9 interface = lo label = \"lo:1\" } "
                "members = { db3, db1 } }",
                "node \"a\" { address = :: log_level = debug } cluster \"c\" { profile = fast member "
                "\"a\" { address = fd00::1 api_port = 1 raft_port = 65535 } }",
                HEAD GOSSIP,
        };

        for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
                struct conf *conf = load_text(*state, texts[i]);
                char *first = dump(conf), *second;

                conf_free(conf);
                conf = load_text(*state, first);
                second = dump(conf);
                assert_string_equal(first, second);
                conf_free(conf);
                free(first);
                free(second);
        }
}

static void quotes_and_escapes_mean_what_they_say(void **state)
{
        struct conf *conf = load_text(*state, HEAD
                                      "service \"s\" { postgres { data_dir = '/a \"b\" \\\\ $c "
                                      "\\'' listen = \"\\${x} \\\" \\\\ #\" } }");
        const struct conf_postgres *pg = conf_service_postgres(conf->services[0]);

        assert_string_equal(pg->database.data_dir, "/a \"b\" \\ $c '");
        assert_string_equal(pg->listen, "${x} \" \\ #");
        conf_free(conf);
}

static void comments_stand_everywhere_and_lines_are_counted_past_them(void **state)
{
        struct conf_complaint complaint;
        struct conf *conf;
        char path[TEMPDIR_PATH_SIZE];

        conf = load_text(*state, "#\n//\n/**/\n" HEAD "service /* a\n name */ \"s\" { # one\n"
                                 " members = { db1, # first\n db2 /* second */ } // both\n"
                                 " ttl /**/ = /**/ 4s# four\r\n" POSTGRES "}\n#");
        assert_int_equal(conf->services[0]->n_members, 2);
        assert_int_equal(conf->services[0]->ttl, 4 * USEC_PER_SEC);
        conf_free(conf);

        tempdir_write_text(*state, "failoverd.conf",
                           "#\n/* 2\n 3 */\n// 4\nnode \"a\" { # 5\n x = 6 }");
        assert_int_equal(conf_load(tempdir_path(*state, "failoverd.conf", path), &conf, &complaint),
                         -EINVAL);
        assert_int_equal(complaint.line, 6);
}

/* The warnings of @text: exactly one, whose text begins so; or none, for NULL. */
static void assert_warning(void **state, const char *text, unsigned line, const char *begins)
{
        struct conf *conf = load_text(*state, text);

        if (!begins) {
                assert_int_equal(conf->n_warnings, 0);
        } else {
                if (conf->n_warnings != 1 ||
                    strncmp(conf->warnings[0].text, begins, strlen(begins)) != 0)
                        fail_msg("%zu warnings, first: %s", conf->n_warnings,
                                 conf->n_warnings ? conf->warnings[0].text : "");
                assert_int_equal(conf->warnings[0].line, line);
        }
        conf_free(conf);
}

static void what_is_doubtful_is_warned_of(void **state)
{
#define CLUSTER(options)                                                                           \
        "node \"a\" { } cluster \"c\" { " options " member \"a\" { address = ::1 } member \"b\" "  \
        "{ address = ::2 } member \"c\" { address = ::3 } "
        assert_warning(state, CLUSTER("") "} service \"s\" {\n" POSTGRES "}", 0, NULL);
        assert_warning(state, CLUSTER("") "} service \"s\" {\n}", 1,
                       "service \"s\" has no database, agent or virtual IP");
#define HOOK(command) CLUSTER("") "} service s { hook after_demote { user = root command = '" command "' } " POSTGRES "}"
        assert_warning(state, HOOK("systemctl stop haproxy"), 1, "command: when the machine shuts down");
        assert_warning(state, HOOK("systemctl stop --no-block haproxy"), 0, NULL);
        assert_warning(state, HOOK("systemctl stop pgbouncer"), 0, NULL);
        assert_warning(
                state,
                CLUSTER("") "} service \"s\" {\n agent { user = root\n command = \"/none --x\" } }",
                3,
                "command: /none does not exist; write the path of a program that speaks the agent protocol");
        assert_warning(
                state,
                CLUSTER("") "} service \"s\" {\n agent { user = root\n command = /etc/passwd } }",
                3, "command: /etc/passwd is not executable; run: chmod +x /etc/passwd; write the path");
        assert_warning(
                state,
                CLUSTER("") "} service \"s\" {\n members = { b } agent { user = root command = /none } }",
                0, NULL);
        assert_warning(
                state,
                CLUSTER("election_timeout = 90ms heartbeat = 30ms") "}\n service \"s\" {\n ttl = 1s " POSTGRES
                                                                    "}",
                3,
                "ttl: 1s allows only 2 renewal attempts before service \"s\" is "
                "released after 293ms; 3 are advised");
        assert_warning(state,
                       CLUSTER("election_timeout = 1s") "}\n service \"s\" {\n ttl = 3s\n" POSTGRES
                                                        "}",
                       0, NULL);
        assert_warning(state,
                       CLUSTER("") "} service \"s\" { ttl = 250ms\n vip { address = ::9 "
                                   "interface = lo } }",
                       1,
                       "ttl: 250ms is too short for election_timeout = 150ms: the cluster waits for the master of "
                       "service \"s\" only after an outage of more than 450ms, so a shorter one can cause a failover; "
                       "set profile = fast, which lowers election_timeout to at most 83ms, or set ttl to at least 450ms");
        assert_warning(state, CLUSTER("election_timeout = 2s") "} service \"s\" { ttl = 5s " POSTGRES "}", 1,
                       "ttl: 5s is too short for election_timeout = 2s: the cluster waits for the master of "
                       "service \"s\" only after an outage of more than 6s, so a shorter one can cause a failover; "
                       "lower election_timeout to at most 1666ms, or set ttl to at least 6s");
        assert_warning(state, CLUSTER("election_timeout = 2s") "} service \"s\" { ttl = 5s gate = off " POSTGRES "}",
                       0, NULL);
        assert_warning(state, CLUSTER("") "} service \"s\" { postgres { data_dir = /pg health_interval = 30s } }", 0, NULL);
        assert_warning(state, CLUSTER("profile = fastest") "} service \"s\" { " POSTGRES "}", 0, NULL);
        assert_warning(state, CLUSTER("profile = fast") "} service \"s\" { " POSTGRES "}", 0, NULL);
        assert_warning(state, CLUSTER("profile = cloud") "} service \"s\" { " POSTGRES "}", 0, NULL);
        assert_warning(state, CLUSTER("profile = fast") "} service \"s\" { ttl = 250ms " POSTGRES "}", 0, NULL);
        assert_warning(state,
                       CLUSTER("profile = fastest") "} service \"s\" { ttl = 250ms " POSTGRES "}", 0,
                       NULL);
        assert_warning(state,
                       CLUSTER("profile = fast") "} service \"s\" { gate = off\n\n vip { address = ::9 "
                                                 "interface = lo } }",
                       3, "vip: if every process of failoverd is killed, the kernel may keep");
        assert_warning(state,
                       CLUSTER("profile = fast") "} service \"s\" { ttl = 2s gate = off\n vip { address = ::9 "
                                                 "interface = lo } }",
                       0, NULL);
        assert_warning(
                state,
                CLUSTER("") " member \"d\" { address = ::4 } } service \"s\" { " POSTGRES "}", 1,
                "cluster \"c\" has 4 voters and tolerates the loss of 1");
        assert_warning(state, "node \"a\" { } cluster \"c\" { member \"a\" { address = ::1 } }", 1,
                       "cluster \"c\" has only one voter");
        assert_warning(state,
                       "node \"a\" { } cluster \"c\" { member \"a\" { address = ::1 } member \"b\" "
                       "{ address = ::2 } } service \"s\" { mode = manual " POSTGRES "}",
                       1, "cluster \"c\" has 2 voters and tolerates the loss of 0");
#undef CLUSTER
}

static void serf_commands_for_everybody_are_warned_of(void **state)
{
        assert_warning(state, HEAD "gossip {\n rpc_listen = 10.0.0.1:7373 }", 4,
                       "rpc_listen: without an rpc_key, 10.0.0.1:7373 refuses other hosts");
        assert_warning(state, HEAD "gossip { rpc_listen = 10.0.0.1:7373 rpc_key = x }", 0, NULL);
        assert_warning(state, HEAD "gossip { rpc_listen = \"[::1]:7373\" }", 0, NULL);
}

static void handler_of_a_user_who_is_missing_is_warned_of(void **state)
{
        assert_warning(state, HEAD "gossip {\n handler \"user\" {\n command = x\n user = gone } }",
                       6,
                       "user: this machine has no user \"gone\", so handler \"user\" will not run");
        assert_warning(state, HEAD "gossip { handler \"user\" { command = x } }", 0, NULL);
}

static void member_that_is_alone_needs_no_address(void **state)
{
        struct conf *conf = load_text(*state, "node \"a\" { }\ncluster \"c\" { member \"a\" { address = 0.0.0.0 } }");
        bool is_warned = false;

        for (size_t i = 0; i < conf->n_warnings; i++)
                is_warned |= strstr(conf->warnings[i].text, "this works only while \"a\" is the only member") != NULL;
        assert_true(is_warned);
        conf_free(conf);
}

static void members_may_share_an_address_with_other_ports(void **state)
{
        assert_warning(
                state,
                "node \"a\" { } cluster \"c\" { member \"a\" { address = ::1 }\n"
                "member \"b\" { address = ::1 api_port = 4002 raft_port = 7002 gossip_port = 8002 }\n"
                "member \"c\" { address = ::1 api_port = 4003 raft_port = 7003 gossip_port = 8003 } }",
                0, NULL);
}

/* What is accepted at the very limit, and refused one step past it. */
static void what_a_complaint_advises_is_accepted_and_less_is_not(void **state)
{
        static const struct {
                const char *good, *bad, *option;
        } rows[] = {
                { "demote_soft = 2084ms", "demote_soft = 2085ms", "ttl: " },
                { "demote_hard = 1784ms", "demote_hard = 1785ms", "ttl: " },
                { "demote_soft = 2200ms ttl = 3160ms", "demote_soft = 2200ms ttl = 3150ms",
                  "ttl: " },
                { "renew = 300ms", "renew = 299ms", "renew: " },
                { "renew = 600ms", "renew = 601ms", "renew: " },
                { "demote_soft = 1584ms renew = 550ms", "demote_soft = 1585ms renew = 550ms",
                  "ttl: " },
                { "} cluster \"c\" { heartbeat = 50ms", "} cluster \"c\" { heartbeat = 50001us",
                  "heartbeat: " },
        };
        static const char *const members = " member \"db1\" { address = ::1 } } node \"db1\" { }";

        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                bool has_cluster = strstr(rows[i].good, "cluster");
                struct conf_complaint complaint;
                struct conf *conf = NULL;
                char text[512], path[TEMPDIR_PATH_SIZE];
                const char *between = has_cluster ? "" : "} cluster \"c\" { ";

                (void)snprintf(text, sizeof(text), "service \"s\" { %s %s %s", rows[i].good,
                               between, members);
                conf_free(load_text(*state, text));
                (void)snprintf(text, sizeof(text), "service \"s\" { %s %s %s", rows[i].bad, between,
                               members);
                tempdir_write_text(*state, "failoverd.conf", text);
                assert_int_equal(
                        conf_load(tempdir_path(*state, "failoverd.conf", path), &conf, &complaint),
                        -EINVAL);
                assert_memory_equal(complaint.text, rows[i].option, strlen(rows[i].option));
        }
}

static void files_that_cannot_be_read_are_refused(void **state)
{
        struct conf_complaint complaint;
        struct conf *conf = NULL;
        char path[TEMPDIR_PATH_SIZE];

        (void)tempdir_path(*state, "failoverd.conf", path);
        assert_int_equal(conf_load(path, &conf, &complaint), -ENOENT);
        assert_string_equal(complaint.file, path);
        assert_string_equal(complaint.text, "cannot read the file: No such file or directory");

        assert_int_equal(mkdir(path, 0700), 0);
        assert_int_equal(conf_load(path, &conf, &complaint), -EBADF);
        assert_string_equal(complaint.text, "this is not a regular file");
        assert_int_equal(rmdir(path), 0);
        assert_int_equal(mkfifo(path, 0600), 0);
        assert_int_equal(conf_load(path, &conf, &complaint), -EBADF);
        assert_int_equal(unlink(path), 0);
        assert_null(conf);
}

static void replication_is_synchronous_where_it_can_be(void **state)
{
        static const struct {
                const char *service;
                enum conf_replication mode;
                bool is_sync_by_default;
        } cases[] = {
                { POSTGRES, CONF_SYNC, true },
                { "mysql { data_dir = /my }", CONF_SYNC, true },
                { POSTGRES " members = { db1 }", CONF_SYNC, true },
                { POSTGRES " replication = sync", CONF_SYNC, false },
                { POSTGRES " replication = async", CONF_ASYNC, false },
                { "mysql_cluster { }", CONF_ASYNC, false },
                { "agent { command = /bin/guard user = redis }", CONF_ASYNC, false },
                { "vip { address = 10.0.0.100/24 }", CONF_ASYNC, false },
        };

        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct conf *conf;
                char text[1024];

                snprintf(text, sizeof(text), HEAD "service s { %s }", cases[i].service);
                conf = load_text(*state, text);
                assert_int_equal(conf->services[0]->replication, cases[i].mode);
                assert_int_equal(conf->services[0]->is_sync_by_default,
                                 cases[i].is_sync_by_default);
                conf_free(conf);
        }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, tempdir_setup, tempdir_teardown)
        const struct CMUnitTest tests[] = {
                TEST(the_small_example_loads),
                TEST(a_dumped_libexec_dir_follows_the_installation),
                TEST(what_is_not_given_has_the_documented_default),
                TEST(profiles_set_the_times_of_the_worked_chain),
                TEST(a_profile_counts_for_services_before_it_and_in_other_files),
                TEST(members_and_services_are_sorted_by_name_in_bytes),
                TEST(the_list_of_the_cluster_replaces_that_of_the_files),
                TEST(gossip_is_complete_without_a_block),
                TEST(gossip_has_what_was_written_and_handlers_in_their_order),
                TEST(the_list_of_the_cluster_leaves_gossip_where_it_was),
                TEST(the_cluster_id_depends_on_names_and_not_on_their_order),
                TEST(witnesses_hold_nothing_and_members_can_be_chosen),
                TEST(files_of_conf_d_are_read_in_order_and_others_are_not),
                TEST(what_was_dumped_loads_and_dumps_the_same),
                TEST(quotes_and_escapes_mean_what_they_say),
                TEST(comments_stand_everywhere_and_lines_are_counted_past_them),
                TEST(what_is_doubtful_is_warned_of),
                TEST(serf_commands_for_everybody_are_warned_of),
                TEST(handler_of_a_user_who_is_missing_is_warned_of),
                TEST(member_that_is_alone_needs_no_address),
                TEST(members_may_share_an_address_with_other_ports),
                TEST(what_a_complaint_advises_is_accepted_and_less_is_not),
                TEST(files_that_cannot_be_read_are_refused),
                TEST(replication_is_synchronous_where_it_can_be),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
