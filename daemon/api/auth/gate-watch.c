/*
 * Finds the clients that closing the cluster would cut off. Each request that is served is judged a second
 * time, by the policy that a closed cluster would have.
 */
#include <string.h>

#include "daemon/api/auth/gate.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/json.h"

#define REMEMBERED_FOR (USEC_PER_SEC * 3600 * 25) /* until a nightly job has had time to return */

enum {
        NAMED_MAX = 8, /* clients of each kind that a member names */
        DEPTH_MAX = 32, /* of the directories in which keys are looked for */
};

static bool is_member_address(const struct conf *conf, const struct address *address)
{
        for (size_t i = 0; i < conf->cluster.n_members; i++)
                if (address_equal(&conf->cluster.members[i]->address, address))
                        return true;
        return false;
}

bool gate_watches(const struct gate_request *v)
{
        const struct http_request *r = v->request;
        const struct api *a = v->gate->api;

        if (!engine_watches_clients(a->engine) || v->demand.kind == DEMAND_OPEN)
                return false;
        /* Health checks go on in any stage. Whoever only asks whether to log in is judged by what follows. */
        if (v->demand.kind == DEMAND_QUESTION && v->demand.right <= RIGHT_HEALTH)
                return false;
        /* failoverctl asks another member when its own is down, and will have that one's certificate. */
        return r->is_local || strncmp(r->path, "/v1/", strlen("/v1/")) != 0 ||
               !is_member_address(a->conf, &r->from);
}

/* "10.0.0.9 (/metrics)". Keys are named by their first directory. */
static void describe(const struct gate_request *v, char ret[static GATE_CLIENT_SIZE])
{
        const char *key = v->key.path, *path = key ? "/v2/keys" : v->request->path;
        char who[CALLER_TEXT_SIZE + ADDRESS_SIZE];

        if (v->shown.kind == CALLER_LOCAL)
                (void)caller_print(&v->shown, who);
        else
                address_print(&v->request->from, who, sizeof(who));
        words_print(ret, GATE_CLIENT_SIZE, "%s%s%s (%.64s%.*s)", who,
                    v->request->is_local ? " on " : "",
                    v->request->is_local ? v->gate->api->conf->node.name : "", path,
                    key && key[0] ? (int)strcspn(key + 1, "/") + 1 : 0, key ? key : "");
        for (char *c = ret; *c; c++)
                if (*c < ' ' || *c > '~')
                        *c = '?';
}

/* The entry with @text, or else the one that is due to be forgotten first. */
static struct gate_client *find(struct gate_clients *clients, const char *text)
{
        struct gate_client *first = clients->list;

        for (struct gate_client *c = first; c < clients->list + GATE_CLIENTS_MAX; c++) {
                if (strcmp(c->text, text) == 0)
                        return c;
                if (instant_reached(c->until, first->until))
                        first = c;
        }
        return first;
}

/* One good request does not clear a client at once: another program may use the same address and path. */
static void note(struct gate *g, struct gate_clients *clients, const char *text, bool is_affected)
{
        const usec_t delay = g->api->conf->cluster.closing_delay;
        struct gate_client *c = find(clients, text);

        if (is_affected) {
                words_print(c->text, sizeof(c->text), "%s", text);
                c->seen = clock_now();
                c->until = instant_after(c->seen, usec_longer(REMEMBERED_FOR, delay));
        } else if (strcmp(c->text, text) == 0) {
                c->until = instant_after(c->seen, delay);
        }
}

/* A local client that asks for the members goes on to the others, and would be given https URLs. */
static bool needs_plaintext(const struct gate_request *v)
{
        return !http_is_encrypted(v->request) &&
               (!v->request->is_local ||
                (v->demand.kind == DEMAND_MEMBERS && !v->shown.is_trusted));
}

void gate_watch(struct gate_request *v)
{
        struct gate *g = v->gate;
        char text[GATE_CLIENT_SIZE];
        bool is_refused;

        if (!gate_watches(v))
                return;
        is_refused = gate_objection(v, gate_closed_policy(g), &v->shown) != NULL;
        describe(v, text);
        note(g, &g->anonymous, text, is_refused);
        note(g, &g->plaintext, text, !is_refused && needs_plaintext(v));
}

static json_t *list_of(const struct gate_clients *clients)
{
        const struct instant now = clock_now();
        json_t *list = json_array();

        for (const struct gate_client *c = clients->list; c < clients->list + GATE_CLIENTS_MAX; c++)
                if (!instant_reached(c->until, now) && json_array_size(list) < NAMED_MAX)
                        (void)json_array_append_new(list, json_string(c->text));
        return list;
}

/* Whether @top, or something below it, is a key that no account may read. Its client may come only once a month. */
static bool has_orphan(const json_t *policy, const struct store_node *top)
{
        const struct store_node *stack[DEPTH_MAX], *node = top;
        size_t depth = 0;

        do {
                const struct store_view view = store_node_view(node);
                const struct key_use use = { .path = view.path, .is_recursive = view.directory };

                if (store_node_hidden(node) || policy_has_reader(policy, &use)) {
                        node = store_node_next(node);
                } else if (!view.directory || depth == DEPTH_MAX) {
                        return true;
                } else {
                        stack[depth++] = node;
                        node = store_node_first(node);
                }
                while (!node && depth > 0)
                        node = store_node_next(stack[--depth]);
        } while (depth > 0);
        return false;
}

/* Those that may not have come while we watched. */
static void add_absent_clients(struct gate *g, json_t *list)
{
        const struct conf *conf = g->api->conf;
        const struct store_node *root, *node = NULL;
        struct endpoint rpc;

        if (store_get(api_store(g->api), "/", &root) == STORE_OK)
                node = store_node_first(root);
        for (size_t n = 0; node && n < NAMED_MAX; node = store_node_next(node))
                if (has_orphan(gate_closed_policy(g), node)) {
                        (void)json_array_append_new(list,
                                                    json_sprintf("whoever uses the keys in %s",
                                                                 store_node_view(node).path));
                        n++;
                }
        if (!conf->gossip.rpc_key[0] && endpoint_parse(conf->gossip.rpc_listen, 0, &rpc) == 0 &&
            !address_is_loopback(&rpc.address) && !policy_is_enabled(gate_policy(g)))
                (void)json_array_append_new(
                        list, json_sprintf("whoever uses rpc_listen on %s", conf->node.name));
}

void gate_watch_second(struct gate *g)
{
        json_t *anonymous;

        if (!engine_watches_clients(g->api->engine))
                return;
        /* By enabling authentication, the operator has cut them off already. */
        if (g->watched_index != g->policy_index && !policy_opens_keys(gate_policy(g)))
                g->anonymous = (struct gate_clients){ 0 };
        g->watched_index = g->policy_index;
        anonymous = list_of(&g->anonymous);
        if (policy_opens_keys(gate_policy(g)))
                add_absent_clients(g, anonymous);
        /* Without the store, nothing can be said of its keys. */
        engine_closing_set_clients(g->api->engine,
                                   json_pack("{s:o, s:o, s:b}", "anonymous", anonymous, "plaintext",
                                             list_of(&g->plaintext), "complete",
                                             node_is_current(engine_node(g->api->engine))));
}
