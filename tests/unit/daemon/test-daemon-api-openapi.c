/* The OpenAPI file and the table of routes agree. Run from the root of the sources. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "daemon/api/routes.h"
#include "system/json.h"

#define DOCUMENT "docs/reference/openapi.json"

static enum http_method method_named(const char *name)
{
        enum http_method m = HTTP_GET;

        while (m < HTTP_OTHER && strcasecmp(name, http_method_name(m)) != 0)
                m++;
        return m;
}

/* Rows that only say 404 need no description. */
static bool is_served(const struct route *r)
{
        return r->methods.mask || (r->plain && r->read.kind != DEMAND_UNKNOWN_PATH);
}

/* Returns the bit of the method. */
static unsigned expect_right(const char *path, const char *method, const json_t *operation)
{
        const struct route_match m = route_find(path);
        const struct demand d = route_demand(&m, method_named(method));
        const char *right = d.kind == DEMAND_KEYS ? "keys" : right_name(d.right);

        if (!is_at(operation, "x-role", right))
                fail_msg("%s %s should have the x-role %s", method, path, right);
        return 1U << method_named(method);
}

/* Returns the row of @path. */
static ptrdiff_t expect_route(const char *path, json_t *item)
{
        const struct route_match m = route_find(path);
        unsigned wanted = m.route->methods.mask, found = 0;
        json_t *operation, *also;
        const char *key;
        size_t i;

        if (!is_served(m.route) || m.has_extra_slash)
                fail_msg("no route serves %s", path);
        json_object_foreach(item, key, operation) {
                if (strcmp(key, "parameters") == 0)
                        continue;
                found |= expect_right(path, key, operation);
                json_array_foreach(json_object_get(operation, "x-also"), i, also)
                        found |= expect_right(path, json_string_value(also), operation);
        }
        if (m.route->order || m.route->form == api_secede)
                wanted |= 1U << HTTP_GET; /* the dry run */
        if (wanted && found != wanted)
                fail_msg("%s should have the methods %s, and any dry run", path,
                         m.route->methods.allow);
        return m.route - routes;
}

static void paths_methods_and_rights_are_the_same(void **state)
{
        json_auto_t *document = json_load_file(DOCUMENT, JSON_REJECT_DUPLICATES, NULL);
        json_t *checks = value_at(document, "components.parameters.check.schema.enum");
        bool *is_described = test_calloc(n_routes, sizeof(bool));
        json_t *item, *check;
        const char *template;

        (void)state;
        assert_non_null(checks);
        json_object_foreach(json_object_get(document, "paths"), template, item) {
                const char *at = strstr(template, "{check}");
                char path[256];
                size_t i;

                if (!at) {
                        is_described[expect_route(template, item)] = true;
                        continue;
                }
                json_array_foreach(checks, i, check) {
                        (void)snprintf(path, sizeof(path), "%.*s%s", (int)(at - template), template,
                                       json_string_value(check));
                        is_described[expect_route(path, item)] = true;
                }
        }
        for (size_t i = 0; i < n_routes; i++) {
                if (is_served(&routes[i]) && !is_described[i])
                        fail_msg("%s lacks the route %s", DOCUMENT, routes[i].pattern);
        }
        test_free(is_described);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(paths_methods_and_rights_are_the_same),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
