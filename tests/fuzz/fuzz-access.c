/*
 * Four lines: an Authorization header, a path, a stored policy, and the body of a change. Nobody without
 * credentials may give orders, no invented secret is believed, and no answer shows a hash.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/access/edit.h"
#include "election/base/memory.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n);

static void judge(const json_t *policy, const char *header, const char *path)
{
        struct caller who = { .kind = CALLER_ANONYMOUS };
        struct credentials shown;

        if (credentials_parse(header, &shown)) {
                assert(strlen(shown.name) < NAME_SIZE && strlen(shown.secret) < SECRET_SIZE);
                who.kind = shown.is_token ? CALLER_TOKEN : CALLER_USER;
                memcpy(who.name, shown.name, sizeof(who.name));
                assert(policy_doubt(policy, &who, 0));
        } else {
                assert(policy_right(policy, &who) <= RIGHT_READ);
        }
        if (policy_allows_key(policy, &who,
                              &(struct key_use){ .path = path, .is_recursive = true }))
                assert(policy_allows_key(policy, &who, &(struct key_use){ .path = path }));
}

static void change(struct edit e, edit_action *action)
{
        bool is_done = action(&e);

        assert(is_done == (e.status < 400));
        assert(is_done || json_is_string(json_object_get(e.answer, "message")));
        assert(!json_object_get(e.answer, "hash"));
        json_decref(e.answer);
}

static void change_all(json_t *policy, const json_t *body, const char *name)
{
        static const char *const tables[] = { "roles", "users", "tokens", "certificates" };

        for (size_t i = 0; i < 4; i++) {
                const struct edit e = { .policy = policy,
                                        .table = tables[i],
                                        .name = name,
                                        .body = body,
                                        .hash = i == 1 ? "hash" : NULL };
                edit_action *const actions[] = { i == 0 ? edit_put_role : edit_put_account,
                                                 edit_show,
                                                 edit_list,
                                                 edit_settings,
                                                 edit_disable,
                                                 edit_enable,
                                                 edit_remove };

                for (size_t j = 0; j < sizeof(actions) / sizeof(actions[0]); j++)
                        change(e, actions[j]);
        }
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
        char *text = must_copy(bytes, n), *rest = text, *lines[4];
        json_auto_t *policy = NULL, *body = NULL;

        /* Each in memory of its own, so that reading beyond its end is noticed. */
        for (size_t i = 0; i < 4; i++) {
                const char *line = rest ? strsep(&rest, "\n") : "";

                lines[i] = must_copy(line, strlen(line));
        }
        policy = policy_parse(lines[2]);
        body = json_loads(lines[3], 0, NULL);
        judge(policy, lines[0], lines[1]);
        change_all(policy, body, basename(lines[1]));
        for (size_t i = 0; i < 4; i++)
                free(lines[i]);
        free(text);
        return 0;
}
