/* The names in the certificates of the cluster's CA. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "daemon/tls/authority.h"
#include "tests/lib/tempdir.h"

#define CONFIGURATION                                                                              \
        "node \"db1\" { data_dir = \"%s\" }\n"                                                     \
        "cluster \"prod\" {\n"                                                                     \
        "  member \"db1\" { address = 10.0.0.1 }\n"                                                \
        "  member \"db2\" { address = 10.0.0.2 }\n"                                                \
        "  member \"db3\" { address = 10.0.0.3 role = witness }\n"                                 \
        "}\n"                                                                                      \
        "tls { }\n"                                                                                \
        "service \"orders\" {\n"                                                                   \
        "  postgres { data_dir = \"/pg\" }\n"                                                      \
        "  vip { address = 10.0.0.100/24 interface = eth0 }\n"                                     \
        "  dns_names = { \"orders.example.com\", \"db2\" }\n"                                      \
        "}\n"                                                                                      \
        "service \"readers\" {\n"                                                                  \
        "  reads_from = orders\n"                                                                  \
        "  vip { address = 10.0.0.101/24 interface = eth0 }\n"                                     \
        "  dns_names = \"reports.example.com\"\n"                                                  \
        "}\n"                                                                                      \
        "service \"web\" {\n"                                                                      \
        "  vip { address = 10.0.0.102/24 interface = eth0 }\n"                                     \
        "  dns_names = \"www.example.com\"\n"                                                      \
        "}\n"

static X509 *certificate_of_orders(void)
{
        char path[TEMPDIR_PATH_SIZE], text[2048], problem[TLS_PROBLEM_SIZE];
        struct tls_subject subject = { .name = "db1", .days = 1 };
        struct conf_complaint complaint;
        struct tls_bundle bundle = { 0 };
        struct conf *conf;
        struct tempdir dir;
        X509 *c;
        BIO *bio;

        tempdir_make(&dir);
        snprintf(text, sizeof(text), CONFIGURATION, tempdir_path(&dir, ".", path));
        tempdir_write_text(&dir, "failoverd.conf", text);
        if (conf_load(tempdir_path(&dir, "failoverd.conf", path), &conf, &complaint) < 0)
                fail_msg("line %u: %s", complaint.line, complaint.text);
        subject.address = &conf_member_by_name(conf, "db1")->address;
        subject.database = conf_service_by_name(conf, "orders");
        if (tls_authority_create(conf, problem) < 0 ||
            tls_authority_issue(conf, &subject, &bundle, problem) < 0)
                fail_msg("%s", problem);
        bio = BIO_new_mem_buf(bundle.certificate, -1);
        c = PEM_read_bio_X509(bio, NULL, NULL, NULL);
        BIO_free(bio);
        tls_bundle_done(&bundle);
        conf_free(conf);
        tempdir_remove(&dir);
        return c;
}

static void database_is_named_as_its_writers_and_readers_know_it(void **state)
{
        X509 *c = certificate_of_orders();

        (void)state;
        assert_int_equal(X509_check_ip_asc(c, "10.0.0.100", 0), 1);
        assert_int_equal(X509_check_ip_asc(c, "10.0.0.101", 0), 1);
        assert_int_equal(X509_check_host(c, "orders.example.com", 0, 0, NULL), 1);
        assert_int_equal(X509_check_host(c, "reports.example.com", 0, 0, NULL), 1);
        X509_free(c);
}

static void database_cannot_pass_for_another_service_or_member(void **state)
{
        X509 *c = certificate_of_orders();

        (void)state;
        assert_int_equal(X509_check_ip_asc(c, "10.0.0.102", 0), 0);
        assert_int_equal(X509_check_host(c, "www.example.com", 0, 0, NULL), 0);
        assert_int_equal(X509_check_host(c, "db2", 0, 0, NULL), 0);
        X509_free(c);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(database_is_named_as_its_writers_and_readers_know_it),
                cmocka_unit_test(database_cannot_pass_for_another_service_or_member),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
