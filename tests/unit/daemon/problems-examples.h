/* The status of a healthy cluster, changed a little, and the problems that it must have. */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "daemon/problems/problems.h"
#include "system/json.h"

enum { TEXT_SIZE = 2048 };

/* clang-format off */
#define PASSED "{'state': 'passed'}"
#define ALL_PASSED "'proofs': {'commit': " PASSED ", 'settings': " PASSED ", 'credentials': " PASSED ", 'replay': " PASSED "," \
                   " 'promotion': " PASSED ", 'standbys': " PASSED ", 'receiver': " PASSED "}"
#define PROOF(kind, state, age_ms) "'proofs': {'" kind "': {'state': '" state "', 'age_ms': " #age_ms ", 'ttl_ms': 15000, 'text': 'x'}}"
#define NO_PROOFS "'proofs': null"

static const char healthy[] =
        "{'node': 'a', 'time_ms': 5000, 'raft': {'leader': 'a', 'current': true}, 'disk': {'state': 'well'},"
        " 'tls': {'expires': 9, 'problems': []},"
        " 'members': [{'name': 'a', 'connected': true, 'up': true}, {'name': 'w', 'connected': true, 'up': true}],"
        " 'services': [{'name': 's', 'mode': 'automatic', 'lease': 'held', 'holder': 'a', 'ttl_ms': 3000,"
        "   'database': true, 'vips': ['192.0.2.1'], 'addresses_here': true, 'disk_here': {'state': 'well'},"
        "   'can_failover': {'possible': true, 'candidates': 1},"
        "   'replication': {'mode': 'sync', 'copies': 1, 'wanted': 1, 'since': 'noon'},"
        "   'nodes': [{'node': 'a', 'known': true, 'state': 'master', 'database': 'running', 'healthy': true,"
        "              'writable': true, 'conditions': [], " ALL_PASSED "},"
        "             {'node': 'b', 'known': true, 'state': 'standby', 'database': 'running', 'healthy': true,"
        "              'streaming': true, 'lag_ms': 0, 'conditions': [], " ALL_PASSED "}]}]}";
/* clang-format on */

/* The keys to replace in each part. A problem is written CODE@NODE, with "!" if critical and "?" for a notice. */
struct example {
        const char *wanted;
        const char *status, *witness, *service, *master, *standby;
};

/* With single quotes for double ones. */
static inline json_t *parse(const char *before, const char *body, const char *after)
{
        char text[TEXT_SIZE];
        json_t *value;

        (void)snprintf(text, sizeof(text), "%s%s%s", before, body, after);
        for (char *quote = text; (quote = strchr(quote, '\''));)
                *quote = '"';
        value = json_loads(text, 0, NULL);
        if (!value)
                fail_msg("not JSON: %s", text);
        return value;
}

static inline void replace(json_t *object, const char *keys)
{
        json_t *changes = parse("{", keys ? keys : "", "}");

        assert_int_equal(json_object_update_recursive(object, changes), 0);
        if (json_is_null(json_object_get(object, "conditions")))
                assert_int_equal(json_object_del(object, "conditions"), 0);
        json_decref(changes);
}

static inline json_t *status_in(const struct example *e)
{
        json_t *status = parse("", healthy, "");
        json_t *service = json_array_get(json_object_get(status, "services"), 0);

        replace(json_array_get(json_object_get(service, "nodes"), 0), e->master);
        replace(json_array_get(json_object_get(service, "nodes"), 1), e->standby);
        replace(json_array_get(json_object_get(status, "members"), 1), e->witness);
        replace(service, e->service);
        replace(status, e->status);
        return status;
}

static inline json_t *problems_in(const struct example *e)
{
        json_t *status = status_in(e), *problems = problems_find(status);

        json_decref(status);
        return problems;
}

static inline void summarize(const json_t *problems, char ret[static TEXT_SIZE])
{
        static const char *const marks[PROBLEM_SEVERITIES] = { "?", "", "!" };
        const json_t *p;
        size_t i, n = 0;

        ret[0] = '\0';
        json_array_foreach(problems, i, p) {
                const char *node = json_string_value(json_object_get(p, "node"));

                assert_true(json_string_length(json_object_get(p, "text")) > 0);
                assert_true(json_string_length(json_object_get(p, "advice")) > 0);
                n += (size_t)snprintf(ret + n, TEXT_SIZE - n, "%s%s%s%s%s", i > 0 ? " " : "",
                                      json_string_value(json_object_get(p, "code")),
                                      node ? "@" : "", node ? node : "",
                                      marks[problem_severity(p)]);
        }
}

static inline void expect_problems(const struct example *examples, size_t n)
{
        for (size_t i = 0; i < n; i++) {
                json_t *problems = problems_in(&examples[i]);
                char found[TEXT_SIZE];

                summarize(problems, found);
                if (strcmp(found, examples[i].wanted) != 0)
                        fail_msg("example %zu: \"%s\", not \"%s\"", i, found, examples[i].wanted);
                json_decref(problems);
        }
}

#define EXPECT_PROBLEMS(examples)                                                                  \
        expect_problems(examples, sizeof(examples) / sizeof((examples)[0]))
