/* The agent's kept connection, against a scripted server. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cmocka.h>

#include "actions/postgres/session.h"

#define LIMIT (60 * USEC_PER_SEC)

struct rig {
        struct event_base *base;
        struct own_settings own;
        struct settings settings;
        struct session *session;
        int server_fd;
        bool is_answered;
        int error;
        char why[TEXT_SIZE];
};

/* The session reads each message before the next one is sent. */
static void server_send(struct rig *r, char type, const char *body, size_t size)
{
        const char header[] = { type, 0, 0, 0, (char)(size + 4) };

        assert_int_equal(write(r->server_fd, header, sizeof(header)), sizeof(header));
        assert_int_equal(write(r->server_fd, body, size), size);
        assert_int_equal(event_base_loop(r->base, EVLOOP_NONBLOCK), 0);
}

static void on_answer(const PGresult *result, int error, const char *why, void *userdata)
{
        struct rig *r = userdata;

        assert_int_equal(result != NULL, error == 0);
        r->is_answered = true;
        r->error = error;
        (void)snprintf(r->why, sizeof(r->why), "%s", why);
}

/* Returns the server's end of the connection. */
static int connect_session(struct rig *r)
{
        struct sockaddr_un address = { .sun_family = AF_UNIX };
        int listener = socket(AF_UNIX, SOCK_STREAM, 0), n, fd;

        assert_true(listener >= 0);
        (void)snprintf(r->own.socket_dir, sizeof(r->own.socket_dir), "@session-%d", getpid());
        n = snprintf(address.sun_path + 1, sizeof(address.sun_path) - 1, "session-%d/.s.PGSQL.5432",
                     getpid());
        assert_int_equal(bind(listener, (struct sockaddr *)&address,
                              (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)n)),
                         0);
        assert_int_equal(listen(listener, 1), 0);
        session_ensure(r->session);
        assert_string_equal(session_trouble(r->session), "");
        fd = accept(listener, NULL, NULL);
        close(listener);
        return fd;
}

static void rig_connect(struct rig *r)
{
        r->server_fd = connect_session(r);
        server_send(r, 'R', "\0\0\0\0", 4); /* AuthenticationOk */
        server_send(r, 'Z', "I", 1); /* ReadyForQuery */
}

static void rig_init(struct rig *r)
{
        const struct session_events events = { 0 };

        *r = (struct rig){
                .base = event_base_new(),
                .own = { .dbname = "postgres", .facts = version_facts(VERSION_NEWEST) },
                .settings = { .own = &r->own, .port = 5432, .user = "me", .health_timeout = LIMIT },
        };
        r->session = session_new(r->base, &r->settings, 0, &events, r);
        rig_connect(r);
}

static void rig_ask(struct rig *r)
{
        rig_init(r);
        assert_int_equal(session_query(r->session, "CHECKPOINT", LIMIT, on_answer, r), 0);
}

static void rig_done(struct rig *r)
{
        session_free(r->session);
        event_base_free(r->base);
        close(r->server_fd);
}

static void result_survives_until_the_server_is_ready(void **state)
{
        struct rig r;

        (void)state;
        rig_ask(&r);
        server_send(&r, 'C', "CHECKPOINT", sizeof("CHECKPOINT"));
        assert_false(r.is_answered);
        server_send(&r, 'Z', "I", 1);
        assert_true(r.is_answered);
        assert_int_equal(r.error, 0);
        rig_done(&r);
}

/* A real server flushes an error before it aborts the transaction. */
static void error_survives_until_the_server_is_ready(void **state)
{
        static const char error[] = "SERROR\0Mpermission denied\0";
        struct rig r;

        (void)state;
        rig_ask(&r);
        server_send(&r, 'E', error, sizeof(error));
        server_send(&r, 'Z', "I", 1);
        assert_int_equal(r.error, -EPROTO);
        assert_non_null(strstr(r.why, "permission denied"));
        rig_done(&r);
}

/* Runs a prepared query, and returns whether the session has sent its text. */
static bool sends_text(struct rig *r, bool fails)
{
        static const char sql[] = "SELECT now()", error[] = "SERROR\0Mstatement timeout\0";
        char sent[1024];
        ssize_t n;

        assert_int_equal(session_query_prepared(r->session, sql, LIMIT, on_answer, r), 0);
        n = read(r->server_fd, sent, sizeof(sent));
        assert_true(n > 0);
        if (fails)
                server_send(r, 'E', error, sizeof(error));
        else
                server_send(r, 'C', "SELECT 0", sizeof("SELECT 0"));
        server_send(r, 'Z', "I", 1);
        return memmem(sent, (size_t)n, sql, strlen(sql)) != NULL;
}

static void query_is_prepared_again_after_an_error_or_a_reconnect(void **state)
{
        struct rig r;

        (void)state;
        rig_init(&r);
        assert_true(sends_text(&r, true));
        assert_true(sends_text(&r, false));
        assert_false(sends_text(&r, false));

        session_reset(r.session);
        close(r.server_fd);
        rig_connect(&r);
        assert_true(sends_text(&r, false));
        rig_done(&r);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(result_survives_until_the_server_is_ready),
                cmocka_unit_test(error_survives_until_the_server_is_ready),
                cmocka_unit_test(query_is_prepared_again_after_an_error_or_a_reconnect),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
