/* Orders in a healthy cluster whose status is changed a little, and the hazards that they must have. */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "daemon/hazards/hazards.h"
#include "system/json.h"

/* clang-format off */
/* As the standby b sees it. */
static const char healthy[] =
        "{'node': 'b', 'raft': {'leader': 'a', 'current': true, 'quorum_margin': 1},"
        " 'members': [{'name': 'a', 'role': 'member', 'up': true}, {'name': 'b', 'role': 'member', 'up': true},"
        "             {'name': 'w', 'role': 'witness', 'up': true}],"
        " 'services': [{'name': 's', 'mode': 'automatic', 'lease': 'held', 'holder': 'a', 'ttl_ms': 3000, 'database': true,"
        "   'can_failover': {'possible': true, 'candidates': 1, 'successor': 'b'},"
        "   'replication': {'mode': 'sync', 'awaited': 1, 'wanted': 1},"
        "   'nodes': [{'node': 'a', 'known': true, 'state': 'master', 'database': 'running', 'healthy': true, 'lsn': '1/0'},"
        "             {'node': 'b', 'known': true, 'state': 'standby', 'database': 'running', 'healthy': true,"
        "              'streaming': true, 'synchronous': true, 'upstream': 'a'}]}]}";

#define STRICT(n) "'replication': {'mode': 'strict', 'awaited': " #n ", 'wanted': 1}"
#define THIRD "'node': 'c', 'known': true, 'streaming': true"
#define NO_MARGIN "'raft': {'leader': 'a', 'current': true, 'quorum_margin': 0}"
#define NO_STANDBY "'can_failover': {'possible': false, 'candidates': 0, 'reason': 'x'}"
#define PROBLEM(code) "'problems': [{'code': '" code "', 'service': 's', 'node': 'b', 'text': 'x'}]"
/* clang-format on */

/*
 * The keys to replace in each part, and those of a third node and a fourth member.
 * A hazard is written KIND:CODE, with "?" if the order checks it again.
 */
struct example {
        const char *wanted;
        struct hazard_order order;
        const char *status, *service, *master, *standby, *third, *witness, *fourth;
        const struct conf *conf;
};

static inline json_t *parse(const char *format, const char *keys)
{
        char text[2048];
        json_t *value;

        (void)snprintf(text, sizeof(text), format, keys ? keys : ""); /* NOLINT: takes one string */
        for (char *s = text; (s = strchr(s, '\''));)
                *s = '"';
        value = json_loads(text, 0, NULL);
        assert_non_null(value);
        return value;
}

static inline void replace(json_t *object, const char *keys)
{
        assert_int_equal(json_object_update_new(object, parse("{%s}", keys)), 0);
}

static inline json_t *status_of(const struct example *e)
{
        json_t *status = parse("%s", healthy);
        json_t *service = json_array_get(value_at(status, "services"), 0);
        json_t *nodes = value_at(service, "nodes"), *members = value_at(status, "members");

        replace(json_array_get(nodes, 0), e->master);
        replace(json_array_get(nodes, 1), e->standby);
        replace(json_array_get(members, 2), e->witness);
        if (e->third)
                assert_int_equal(json_array_append_new(nodes, parse("{%s}", e->third)), 0);
        if (e->fourth)
                assert_int_equal(json_array_append_new(members, parse("{%s}", e->fourth)), 0);
        replace(service, e->service);
        replace(status, e->status);
        return status;
}

static inline void expect_hazards(const struct example *examples, size_t n)
{
        for (size_t i = 0; i < n; i++) {
                struct hazard_order order = examples[i].order;
                json_auto_t *status = status_of(&examples[i]);
                json_auto_t *list = NULL;
                const json_t *hazard;
                char found[256] = "";
                size_t k;

                order.service = hazards_need_service(order.verb) ? "s" : NULL;
                list = hazards_find(status, examples[i].conf, &order);
                json_array_foreach(list, k, hazard)
                        (void)snprintf(found + strlen(found), sizeof(found) - strlen(found),
                                       "%s%s:%s%s", k > 0 ? " " : "", text_at(hazard, "kind"),
                                       text_at(hazard, "code"),
                                       bool_at(hazard, "rechecked") ? "?" : "");
                if (strcmp(found, examples[i].wanted) != 0)
                        fail_msg("example %zu (%s): \"%s\" instead of \"%s\"", i, order.verb, found,
                                 examples[i].wanted);
        }
}

#define EXPECT_HAZARDS(examples) expect_hazards(examples, sizeof(examples) / sizeof((examples)[0]))
