/* What the holder of a lock makes of an answer; see "Locks" in docs/design/store.md. A thread plays the member. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <arpa/inet.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "daemon/failoverctl/keys/keys.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/clock.h"

struct fixture {
        struct ctl ctl;
        struct ticket ticket; /* the key /lock/ours, with the index 7 */
        int listener;
        pthread_t member;
        const char *answer;
        char request[CTL_URL_SIZE];
        struct instant asked_at;
};

/* Whatever fails here leaves the ticket without an answer, which fails the test. */
static void *serve(void *userdata)
{
        struct fixture *f = userdata;
        int fd = accept(f->listener, NULL, NULL);
        char rest;

        (void)recv(fd, f->request, sizeof(f->request) - 1, 0);
        f->asked_at = clock_now();
        (void)dprintf(fd, "HTTP/1.0 200 OK\r\n\r\n%s", f->answer);
        (void)shutdown(fd, SHUT_WR);
        while (recv(fd, &rest, 1, 0) > 0)
                continue;
        (void)close(fd);
        return NULL;
}

static void answer_with(struct fixture *f, const char *answer)
{
        f->answer = answer;
        assert_int_equal(pthread_create(&f->member, NULL, serve, f), 0);
}

static int setup(void **state)
{
        struct sockaddr_in at = { .sin_family = AF_INET,
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
        struct fixture *f = must_alloc(1, sizeof(*f));
        struct ctl_endpoint *e = &f->ctl.endpoints[f->ctl.n_endpoints++];

        *state = f;
        f->listener = socket(AF_INET, SOCK_STREAM, 0);
        assert_int_equal(bind(f->listener, (struct sockaddr *)&at, sizeof(at)), 0);
        assert_int_equal(
                getsockname(f->listener, (struct sockaddr *)&at, &(socklen_t){ sizeof(at) }), 0);
        words_print(e->host_port, sizeof(e->host_port), "127.0.0.1:%d", ntohs(at.sin_port));
        f->ticket = (struct ticket){ .c = &f->ctl,
                                     .directory = "/lock",
                                     .key = "/lock/ours",
                                     .value = "",
                                     .epoch = 7,
                                     .timeout = 90 * USEC_PER_SEC,
                                     .limit = INSTANT_FOREVER };
        return listen(f->listener, 1);
}

static int teardown(void **state)
{
        struct fixture *f = *state;
        int r = close(f->listener);

        ctl_client_done(&f->ctl);
        free(f);
        return r;
}

static enum ticket_outcome renew(struct fixture *f, const char *answer)
{
        enum ticket_outcome outcome;

        answer_with(f, answer);
        outcome = ticket_renew(&f->ticket);
        assert_int_equal(pthread_join(f->member, NULL), 0);
        return outcome;
}

static void lock_counts_from_before_the_request(void **state)
{
        struct fixture *f = *state;

        assert_int_equal(renew(f, "{\"node\": {\"createdIndex\": 7}}"), TICKET_OURS);
        assert_in_range(f->ticket.stamp.usec, 1, f->asked_at.usec);
}

static void ticket_with_another_index_is_not_ours(void **state)
{
        assert_int_equal(renew(*state, "{\"node\": {\"createdIndex\": 9}}"), TICKET_GONE);
}

static void majority_confirms_that_no_ticket_is_older(void **state)
{
        struct fixture *f = *state;
        struct ticket_place place;

        answer_with(f, "{\"node\": {\"nodes\": [{\"key\": \"/lock/ours\", \"createdIndex\": 7}]}}");
        assert_int_equal(ticket_look(&f->ticket, &place), TICKET_OURS);
        assert_int_equal(pthread_join(f->member, NULL), 0);
        assert_true(place.is_first);
        assert_non_null(strstr(f->request, "quorum=true"));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(lock_counts_from_before_the_request),
                TEST(ticket_with_another_index_is_not_ours),
                TEST(majority_confirms_that_no_ticket_is_older),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
