/* What is said of a wrong block elastic_ip, and that a right one survives a dump. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "conf/conf.h"
#include "tests/lib/tempdir.h"

#define SERVICE(options)                                                                           \
        "node \"a\" { }\ncluster \"c\" { member \"a\" { address = \"10.0.0.1\" } }\n"              \
        "service \"s\" { elastic_ip { " options " } }\n"
#define ADDRESS " address = 203.0.113.10 "
#define TWO(provider, more)                                                                        \
        ADDRESS "provider = " provider                                                             \
                " } elastic_ip { address = 203.0.113.11 provider = " provider " " more

static struct conf *load(const char *text, struct conf_complaint *ret)
{
        char path[TEMPDIR_PATH_SIZE];
        struct conf *conf = NULL;
        struct tempdir dir;

        tempdir_make(&dir);
        tempdir_write_text(&dir, "a.conf", text);
        (void)conf_load(tempdir_path(&dir, "a.conf", path), &conf, ret); /* or it stays NULL */
        tempdir_remove(&dir);
        return conf;
}

static void mistakes_are_named_with_their_line(void **state)
{
        static const char *const cases[][2] = {
                { SERVICE(ADDRESS), "provider" },
                { SERVICE(ADDRESS "provider = amazon"), "aws, aws-private-ip" },
                { SERVICE("provider = aws address = \"203.0.113.10/32\""), "without a prefix" },
                { SERVICE("provider = aws address = \"fd00::1\""), "IPv4 addresses only" },
                { SERVICE(ADDRESS "provider = aws instance = i-0abc"), "eni-" },
                { SERVICE(ADDRESS "provider = aws route_tables = { rtb-1 }"),
                  "does not use this option" },
                { SERVICE(ADDRESS "provider = aws-route"),
                  "route_tables: provider aws-route needs it" },
                { SERVICE(ADDRESS "provider = aws-route route_tables = { main }"), "rtb-" },
                { SERVICE(ADDRESS "provider = command"), "command: provider command needs it" },
                { SERVICE(ADDRESS "provider = hetzner endpoint = \"ftp://a.invalid\""),
                  "https://" },
                { SERVICE(ADDRESS "provider = hetzner endpoint = \"http:/a.invalid\""),
                  "https://" },
                { SERVICE(ADDRESS "provider = hetzner endpoint = \"/v1\""), "https://" },
                { SERVICE(ADDRESS "provider = hetzner budget = 1s"), "longer than budget" },
                { SERVICE(ADDRESS "provider = aws } elastic_ip { provider = aws" ADDRESS),
                  "write it once" },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct conf_complaint complaint;

                assert_null(load(cases[i][0], &complaint));
                if (complaint.line != 3 || !strstr(complaint.text, cases[i][1]))
                        fail_msg("%u: %s", complaint.line, complaint.text);
        }
}

static bool warns(const struct conf *conf, const char *words)
{
        for (size_t i = 0; i < conf->n_warnings; i++)
                if (strstr(conf->warnings[i].text, words))
                        return true;
        return false;
}

static void two_addresses_that_compete_load_with_a_warning(void **state)
{
        static const char *const cases[][2] = {
                { SERVICE(TWO("aws", "")), "its own private_address" },
                { SERVICE(TWO("digitalocean", "")), "one reserved IP" },
                { SERVICE(TWO("openstack", "")), "its own private_address" },
                { SERVICE(ADDRESS
                          "provider = aws } } service \"t\" { elastic_ip { provider = aws address = 203.0.113.11"),
                  "of service \"t\"" },
                { SERVICE(TWO("aws", "private_address = 10.0.0.5")), NULL },
                { SERVICE(TWO("aws", "instance = eni-1")), NULL },
                { SERVICE(TWO("hetzner", "")), NULL },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct conf_complaint complaint;
                struct conf *conf = load(cases[i][0], &complaint);

                assert_non_null(conf);
                assert_true(cases[i][1] ? warns(conf, cases[i][1]) : !warns(conf, "have both"));
                conf_free(conf);
        }
}

static void a_dump_loads(void **state)
{
        struct conf_complaint complaint;
        struct conf *conf = load(
                SERVICE("provider = aws-route address = \"FD00:0::1\" route_tables = { rtb-1, rtb-2 }"
                        "endpoint = \"ec2.invalid:8443/v1\" }"
                        "elastic_ip { provider = azure-probe" ADDRESS),
                &complaint);
        char *text = NULL;
        size_t n = 0;
        FILE *file = open_memstream(&text, &n);

        (void)state;
        assert_int_equal(conf_dump(conf, file), 0);
        assert_int_equal(fclose(file), 0);
        conf_free(conf);
        conf = load(text, &complaint);
        assert_non_null(conf);
        assert_string_equal(conf->services[0]->elastic_ips[0]->address, "fd00::1");
        assert_string_equal(conf->services[0]->elastic_ips[0]->route_tables[1], "rtb-2");
        assert_string_equal(conf->services[0]->elastic_ips[0]->endpoint, "ec2.invalid:8443/v1");
        conf_free(conf);
        free(text);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(mistakes_are_named_with_their_line),
                cmocka_unit_test(two_addresses_that_compete_load_with_a_warning),
                cmocka_unit_test(a_dump_loads),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
