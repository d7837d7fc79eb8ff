/* Which right each path needs. A new route needs a line here. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "daemon/api/routes.h"

#define WEB "/v1/services/web"

/* clang-format off */
static const struct {
        const char *read, *change; /* see word_for() */
        const char *paths;
} expected[] = {
        { "keys", "keys", "/v2/keys /v2/keys/ /v2/keys/a/b" },
        { "open", "closed", "/version /version/ /ui /ui/ /ui/main.js" },
        { "open", "order admin", "/v2/auth/enable" },
        { "members", "closed", "/v2/machines" },
        { "members", "order admin", "/v2/members /v2/members/ /v2/members/1f" },
        { "ask none", "order admin", "/v1/auth /v1/auth/" },
        { "ask health", "closed",
          "/ /primary /primary/ /read-write /leader /master /replica /read-only /health /liveness /readiness "
          "/standby-leader " WEB "/standby-leader /sync /synchronous /quorum /async /asynchronous /read-only-sync /read-only-quorum "
          "/standby_leader " WEB "/standby_leader /read-only-synchronous " WEB "/read-only-synchronous "
          WEB " " WEB "/ " WEB "/primary " WEB "/read-write " WEB "/leader " WEB "/master " WEB "/replica "
          WEB "/read-only " WEB "/health " WEB "/liveness " WEB "/readiness " WEB "/sync " WEB "/synchronous "
          WEB "/quorum " WEB "/async " WEB "/asynchronous " WEB "/read-only-sync " WEB "/read-only-quorum" },
        { "ask read", "closed",
          "/cluster /history /metrics /v1/status /v1/history /v1/hazards /v1/who-is-master /v1/members /v1/tls "
          WEB "/cluster " WEB "/history " WEB "/why-not " WEB "/result " WEB "/progress " WEB "/lag /v1/live "
          "/v1/gossip /v1/gossip/members /v1/gossip/rtt /v1/gossip/monitor "
          "/v2/stats/self /v2/stats/leader /v2/stats/store /v2/stats/other" },
        { "ask read", "order none", "/v1/tls/certificate" },
        { "ask read", "ask operate", "/v1/runner " WEB "/procedure" },
        { "ask read", "order operate",
          "/v1/maintenance/begin /v1/maintenance/restart /v1/maintenance/end "
          "/v1/drain /v1/gossip/event /v1/gossip/query /v1/gossip/tags " WEB "/switchover " WEB "/failover "
          WEB "/cancel " WEB "/pause " WEB "/pause/ " WEB "/resume " WEB "/restart " WEB "/clone "
          WEB "/lost/acknowledge" },
        { "ask read", "order admin",
          "/v1/backup /v1/gossip/join /v1/gossip/leave /v1/gossip/force-leave /v1/gossip/keys "
          "/v1/config/apply /v1/members/1f/promote /v1/tls/token /v1/tls/revoke /v1/secede " WEB "/bootstrap " WEB "/promote "
          WEB "/settings/propose " WEB "/settings/apply " WEB "/drill " WEB "/remove " WEB "/upgrade" },
        { "ask read", "ask admin", "/v1/config/propose " WEB "/survey/renew" },
        { "ask admin", "closed", "/v1/config " WEB "/settings" },
        { "ask admin", "order admin",
          "/v1/auth/tokens /v1/auth/tokens/a /v1/auth/certificates /v1/auth/certificates/a /v1/auth/other "
          "/v2/auth/users /v2/auth/users/a /v2/auth/roles /v2/auth/roles/keys:/a /v2/auth/other " WEB "/survey" },
        { "order admin", "order admin", "/v1/members/1f/token" },
        { "unknown", "order admin", "/v2/members/1f/x" },
        { "unknown", "unknown",
          "* // /other /primaryx /primary/x /v1 /v1/other /v1/status/x /v1/services /v1/gossip/other "
          "/v1/members/1f /v2/keysx /v3/kv/range " WEB "/other " WEB "/pause/x " WEB "//" },
};
/* clang-format on */

static const char *word_for(struct demand d, char ret[static NAME_SIZE])
{
        switch (d.kind) {
        case DEMAND_UNKNOWN_PATH:
        case DEMAND_UNKNOWN_METHOD:
                assert_int_equal(d.right, RIGHT_ADMIN);
                return d.kind == DEMAND_UNKNOWN_PATH ? "unknown" : "closed";
        case DEMAND_OPEN:
                return "open";
        case DEMAND_MEMBERS:
                return "members";
        case DEMAND_KEYS:
                return "keys";
        case DEMAND_QUESTION:
        case DEMAND_ORDER:
                break;
        }
        (void)snprintf(ret, NAME_SIZE, "%s %s", d.kind == DEMAND_ORDER ? "order" : "ask",
                       right_name(d.right));
        return ret;
}

static void expect_demand(const char *path, enum http_method method, const char *wanted)
{
        const struct route_match m = route_find(path);
        char text[NAME_SIZE];
        const char *found = word_for(route_demand(&m, method), text);

        if (strcmp(found, wanted) != 0)
                fail_msg("%s %s: %s, not %s", http_method_name(method), path, found, wanted);
}

static void every_route_needs_its_right(void **state)
{
        bool *is_covered = test_calloc(n_routes, sizeof(bool));
        char path[256];
        int n;

        (void)state;
        for (size_t i = 0; i < sizeof(expected) / sizeof(expected[0]); i++) {
                for (const char *s = expected[i].paths; sscanf(s, "%255s%n", path, &n) == 1;
                     s += n) {
                        for (enum http_method m = HTTP_GET; m <= HTTP_OTHER; m++) {
                                if (m != HTTP_OPTIONS)
                                        expect_demand(path, m,
                                                      m == HTTP_GET || m == HTTP_HEAD
                                                              ? expected[i].read
                                                              : expected[i].change);
                        }
                        is_covered[route_find(path).route - routes] = true;
                }
        }
        for (size_t i = 0; i < n_routes; i++) {
                if (!is_covered[i])
                        fail_msg("no path of this test reaches the route %s", routes[i].pattern);
        }
        test_free(is_covered);
}

static void a_route_that_only_reads_serves_no_method_that_changes(void **state)
{
        (void)state;
        for (const struct route *r = routes; r < routes + n_routes; r++) {
                for (enum http_method m = HTTP_GET; m <= HTTP_OTHER; m++) {
                        if (r->change.kind == DEMAND_UNKNOWN_METHOD && http_method_changes(m) &&
                            r->methods.mask & 1U << m)
                                fail_msg("%s serves %s", r->pattern, http_method_name(m));
                }
        }
}

static void options_is_open_where_its_answer_is_empty(void **state)
{
        (void)state;
        expect_demand("*", HTTP_OPTIONS, "open");
        expect_demand("/v2/keys/a", HTTP_OPTIONS, "open");
        expect_demand("/v1/gossip/members", HTTP_OPTIONS, "open");
        expect_demand("/primary", HTTP_OPTIONS, "ask health");
        expect_demand("/history", HTTP_OPTIONS, "ask read");
        expect_demand(WEB "/why-not", HTTP_OPTIONS, "ask read");
}

static void wildcards_give_their_parts(void **state)
{
        char path[NAME_SIZE + 32];
        struct route_match m;

        (void)state;
        m = route_find(WEB "/pause");
        assert_string_equal(m.name, "web");
        assert_false(m.has_extra_slash);
        assert_true(route_find(WEB "/pause/").has_extra_slash);
        assert_false(route_find(WEB "/").has_extra_slash);
        assert_string_equal(route_find("/v2/auth/roles/keys:/a").rest, "keys:/a");

        /* A name that is cut off could be that of another service. */
        (void)snprintf(path, sizeof(path), "/v1/services/%0*d/pause", NAME_SIZE, 0);
        m = route_find(path);
        assert_string_equal(m.name, "");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(every_route_needs_its_right),
                cmocka_unit_test(a_route_that_only_reads_serves_no_method_that_changes),
                cmocka_unit_test(options_is_open_where_its_answer_is_empty),
                cmocka_unit_test(wildcards_give_their_parts),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
