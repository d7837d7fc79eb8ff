/* Host names against a name server: one of our own at port 53 of this test's network namespace. */
#include <arpa/inet.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>
#include <event2/dns.h>
#include <event2/dns_struct.h>
#include <event2/event.h>

#include "daemon/gossip/internal.h"
#include "election/base/names.h"
#include "tests/lib/deadline.h"
#include "tests/lib/namespace.h"

enum { WAIT_MSEC = 20000 };

struct world {
        struct event_base *base;
        struct contacts *contacts;
        int server;
        struct evdns_server_port *port;
        bool is_silent;
        bool is_found;
        uint64_t number;
        struct endpoint list[CONTACTS_MAX];
        size_t n;
        char problem[400];
};

static void found(void *userdata, uint64_t number, const struct endpoint *list, size_t n,
                  const char *problem)
{
        struct world *w = userdata;

        w->is_found = true;
        w->number = number;
        memcpy(w->list, list, n * sizeof(*list));
        w->n = n;
        (void)snprintf(w->problem, sizeof(w->problem), "%s", problem);
}

/* db4.example.com has one address of each family; there is nobody else. */
static void serve(struct evdns_server_request *request, void *userdata)
{
        const struct world *w = userdata;
        const struct evdns_server_question *q = request->questions[0];
        const uint8_t v4[] = { 10, 0, 0, 4 }, v6[16] = { 0xfd, [15] = 4 };

        if (w->is_silent) {
                (void)evdns_server_request_drop(request);
                return;
        }
        if (strcasecmp(q->name, "db4.example.com") != 0) {
                assert_int_equal(evdns_server_request_respond(request, DNS_ERR_NOTEXIST), 0);
                return;
        }
        if (q->type == EVDNS_TYPE_A)
                assert_int_equal(evdns_server_request_add_a_reply(request, q->name, 1, v4, 60), 0);
        else
                assert_int_equal(evdns_server_request_add_aaaa_reply(request, q->name, 1, v6, 60),
                                 0);
        assert_int_equal(evdns_server_request_respond(request, DNS_ERR_NONE), 0);
}

/* From here on this process alone has another /etc/resolv.conf. */
static void mount_resolver(void)
{
        char path[] = "/tmp/resolv.conf-XXXXXX";
        static const char text[] = "nameserver 127.0.0.1\n";
        int fd = mkstemp(path);

        assert_int_equal(write(fd, text, strlen(text)), strlen(text));
        (void)close(fd);
        assert_int_equal(unshare(CLONE_NEWNS), 0);
        assert_int_equal(mount("", "/", "", MS_REC | MS_PRIVATE, NULL), 0);
        assert_int_equal(mount(path, "/etc/resolv.conf", "", MS_BIND, NULL), 0);
        (void)unlink(path);
}

static int start(void **state)
{
        static struct world w;
        struct sockaddr_in at = { .sin_family = AF_INET,
                                  .sin_port = htons(53),
                                  .sin_addr = { htonl(INADDR_LOOPBACK) } };

        w = (struct world){ .base = event_base_new() };
        w.server = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0);
        assert_int_equal(bind(w.server, (const struct sockaddr *)&at, sizeof(at)), 0);
        w.port = evdns_add_server_port_with_base(w.base, w.server, 0, serve, &w);
        w.contacts = contacts_new(w.base, found, &w);
        *state = &w;
        return 0;
}

static int stop(void **state)
{
        struct world *w = *state;

        contacts_free(w->contacts);
        evdns_close_server_port(w->port);
        (void)close(w->server);
        event_base_free(w->base);
        return 0;
}

static bool is_found(void *userdata)
{
        struct world *w = userdata;

        (void)event_base_loop(w->base, EVLOOP_NONBLOCK); /* 1: nothing was there */
        return w->is_found;
}

/* Looks for @texts, which end with NULL. */
static void find(struct world *w, const char *const *texts)
{
        struct contact list[4];
        size_t n = 0;

        for (; texts[n]; n++)
                assert_int_equal(contact_parse(texts[n], 7946, &list[n]), 0);
        w->is_found = false;
        contacts_find(w->contacts, 5, list, n);
}

static void assert_has(const struct world *w, const char *wanted)
{
        char text[ADDRESS_SIZE];

        for (size_t i = 0; i < w->n; i++) {
                endpoint_print(&w->list[i], text, sizeof(text));
                if (strcmp(text, wanted) == 0)
                        return;
        }
        fail_msg("%s is not among %zu", wanted, w->n);
}

static void addresses_need_no_loop(void **state)
{
        struct world *w = *state;

        find(w, (const char *const[]){ "10.0.0.1", "[fd00::1]:7000", NULL });
        assert_true(w->is_found);
        assert_int_equal(w->number, 5);
        assert_int_equal(w->n, 2);
        assert_has(w, "10.0.0.1:7946");
        assert_has(w, "[fd00::1]:7000");
}

static void a_name_has_addresses_of_both_families(void **state)
{
        struct world *w = *state;

        find(w, (const char *const[]){ "db4.example.com:7000", "10.0.0.1", NULL });
        assert_true(deadline_wait(is_found, w, WAIT_MSEC));
        assert_int_equal(w->n, 3);
        assert_string_equal(w->problem, "");
        assert_has(w, "10.0.0.1:7946");
        assert_has(w, "10.0.0.4:7000");
        assert_has(w, "[fd00::4]:7000");
}

static void etc_hosts_is_read(void **state)
{
        struct world *w = *state;

        find(w, (const char *const[]){ "localhost", NULL });
        assert_true(deadline_wait(is_found, w, WAIT_MSEC));
        assert_has(w, "127.0.0.1:7946");
}

static void who_is_unknown_is_named(void **state)
{
        struct world *w = *state;

        find(w, (const char *const[]){ "db9.example.com", "10.0.0.1", NULL });
        assert_true(deadline_wait(is_found, w, WAIT_MSEC));
        assert_int_equal(w->n, 1);
        assert_non_null(strstr(w->problem, "cannot resolve db9.example.com"));
}

static void a_silent_server_is_not_waited_for_without_end(void **state)
{
        struct world *w = *state;

        w->is_silent = true;
        find(w, (const char *const[]){ "db4.example.com", NULL });
        assert_true(deadline_wait(is_found, w, WAIT_MSEC));
        assert_int_equal(w->n, 0);
        assert_non_null(strstr(w->problem, "cannot resolve db4.example.com"));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(addresses_need_no_loop, start, stop),
                cmocka_unit_test_setup_teardown(a_name_has_addresses_of_both_families, start, stop),
                cmocka_unit_test_setup_teardown(etc_hosts_is_read, start, stop),
                cmocka_unit_test_setup_teardown(who_is_unknown_is_named, start, stop),
                cmocka_unit_test_setup_teardown(a_silent_server_is_not_waited_for_without_end,
                                                start, stop),
        };

        if (namespace_enter() < 0)
                return EXIT_FAILURE;
        mount_resolver();
        return cmocka_run_group_tests(tests, NULL, NULL);
}
