/*
 * The list of what is known and how old it is. A piece has failed if the list of problems has one
 * of its codes, so the two lists cannot disagree.
 */
#include "daemon/problems/internal.h"

enum { CODES_MAX = 6 };

struct piece {
        const char *kind;
        const char *text; /* if it holds */
        enum problem_code codes[CODES_MAX]; /* up to PROBLEM_CODES */
};

/* clang-format off */
static const struct piece
        member       = { "member",       "this member is connected, and is not known to be silent",
                         { PROBLEM_MEMBER_UNREACHABLE, PROBLEM_MEMBER_SILENT, PROBLEM_CODES } },
        certificates = { "certificates", "the certificates of this member and its peers are valid",
                         { PROBLEM_CERTIFICATE, PROBLEM_CODES } },
        fence_device = { "fence_device", "the other members can read this member's power state from its fence device",
                         { PROBLEM_FENCE_DEVICE, PROBLEM_CODES } },
        report       = { "report",       "this node reports the state of the service",
                         { PROBLEM_NODE_SILENT, PROBLEM_CODES } },
        position     = { "position",     "this standby has received all that the master had at that time",
                         { PROBLEM_STANDBY_STALLED, PROBLEM_STANDBY_LAGS, PROBLEM_DIVERGED, PROBLEM_NOT_STREAMING, PROBLEM_DATABASE_DOWN, PROBLEM_CODES } },
        held         = { "addresses",    "the addresses of the service are on this node",
                         { PROBLEM_ADDRESS, PROBLEM_ELASTIC_IP, PROBLEM_MASTER_NOT_SERVING, PROBLEM_ADDRESSES_DIFFER, PROBLEM_CODES } },
        holdable     = { "addresses",    "no known problem keeps this node from taking the addresses",
                         { PROBLEM_ADDRESS, PROBLEM_ELASTIC_IP, PROBLEM_ADDRESS_STRAY, PROBLEM_ADDRESSES_DIFFER, PROBLEM_CODES } },
        movable      = { "elastic_ip",   "a test shows that the cloud would move the elastic IPs to this node",
                         { PROBLEM_ELASTIC_IP, PROBLEM_CODES } },
        checks       = { "checks",       "all checks pass on this node",
                         { PROBLEM_CHECK_FAILING, PROBLEM_CHECK_WARNING, PROBLEM_CHECK_IGNORED, PROBLEM_CODES } },
        hooks        = { "hooks",        "no hook has failed on this node",
                         { PROBLEM_HOOK_FAILED, PROBLEM_HOOK_UNUSABLE, PROBLEM_CODES } };
/* clang-format on */

struct entry {
        const char *kind, *state, *text;
        json_int_t age_ms; /* negative: there is none */
};

static void add(const struct subject *s, const struct entry *e)
{
        (void)json_array_append_new(
                s->list,
                json_pack("{s:s, s:s?, s:s, s:s, s:o?, s:s}", "kind", e->kind, "service",
                          s->service, "node", s->node, "state", e->state, "age_ms",
                          e->age_ms < 0 ? NULL : json_integer(e->age_ms), "text", e->text));
}

static void add_unproved(const struct subject *s, const char *kind, const char *why)
{
        add(s, &(struct entry){ kind, "unproved", why, -1 });
}

static const json_t *find_problem(const struct subject *s, const json_t *problems,
                                  const struct piece *p)
{
        const json_t *problem;
        size_t i;

        json_array_foreach(problems, i, problem) {
                if (!is_at(problem, "node", s->node) ||
                    !is_at(problem, "service", s->service ? s->service : ""))
                        continue;
                for (const enum problem_code *code = p->codes; *code != PROBLEM_CODES; code++)
                        if (problem_is(problem, *code))
                                return problem;
        }
        return NULL;
}

static void add_piece(const struct subject *s, const json_t *problems, const struct piece *p,
                      json_int_t age_ms)
{
        const json_t *problem = find_problem(s, problems, p);

        add(s, &(struct entry){ p->kind, problem ? "failed" : "passed",
                                problem ? text_at(problem, "text") : p->text, age_ms });
}

static void add_proofs(const struct subject *s, const json_t *service, const json_t *node)
{
        for (enum proof_kind kind = 0; kind < PROOF_KINDS; kind++) {
                const char *name = proof_kind_names[kind];
                const json_t *proof = proof_at(node, kind);
                bool is_missing = is_at(proof, "state", "denied") ||
                                  (proof_is_old(proof) && !is_at(proof, "state", "failed"));

                if (!proof_is_due(s, service, kind))
                        continue;
                if (proof)
                        add(s,
                            &(struct entry){ name, is_missing ? "missing" : text_at(proof, "state"),
                                             text_at(proof, "text"), integer_at(proof, "age_ms") });
                else
                        add_unproved(s, name, proof_why_absent(service));
        }
}

static void add_database(const struct subject *s, const json_t *problems, const json_t *service,
                         const json_t *node)
{
        if (!bool_at(service, "database") && !bool_at(service, "observed")) {
                if (s->is_master && !json_object_get(node, "checks"))
                        add_unproved(s, checks.kind,
                                     "no check tests what answers at the addresses");
                return;
        }
        add_proofs(s, service, node);
        if (s->is_master)
                return;
        if (json_is_number(json_object_get(node, "lag_ms")))
                add_piece(s, problems, &position,
                          integer_at(node, "lag_ms") + integer_at(node, "age_ms"));
        else
                add_unproved(s, position.kind,
                             "this standby's position cannot be compared with the master's");
}

static bool has_addresses(const json_t *service)
{
        return json_array_size(json_object_get(service, "vips")) > 0 ||
               json_array_size(json_object_get(service, "elastic_ips")) > 0;
}

static void add_elastic(const struct subject *s, const json_t *problems, const json_t *elastic,
                        json_int_t age_ms)
{
        if (bool_at(elastic, "proved") || find_problem(s, problems, &movable))
                add_piece(s, problems, &movable, age_ms);
        else if (elastic)
                add_unproved(s, movable.kind,
                             "this node has not tested its permissions in the cloud");
}

/* If no member can test it, as behind a firewall, there is no such piece. */
static void add_reach(const struct subject *s, const json_t *reach)
{
        const char *state = is_at(reach, "state", "disputed") || is_at(reach, "state", "unknown")
                                    ? "failed"
                                    : text_at(reach, "state");

        if (reach)
                add(s, &(struct entry){ "reach", state, text_at(reach, "text"), -1 });
}

static void add_node(const struct subject *s, const json_t *problems, const json_t *service,
                     const json_t *node)
{
        const json_t *its_checks = json_object_get(node, "checks");
        json_int_t age_ms = bool_at(node, "known") ? integer_at(node, "age_ms") : -1;

        if (problems_node_is_silent(service, node)) {
                add(s, &(struct entry){ report.kind, "missing",
                                        "there is no recent report from this node", age_ms });
                return;
        }
        add_piece(s, problems, &report, age_ms);
        add_database(s, problems, service, node);
        if (has_addresses(service))
                add_piece(s, problems, s->is_master ? &held : &holdable, age_ms);
        add_reach(s, json_object_get(node, "reach"));
        add_elastic(s, problems, json_object_get(node, "elastic_ip"), age_ms);
        if (is_at(its_checks, "state", "undecided") && !has_text(its_checks, "problem"))
                add(s, &(struct entry){ checks.kind, "pending", "", age_ms });
        else if (its_checks && !is_at(its_checks, "state", "unchecked"))
                add_piece(s, problems, &checks, age_ms);
        add_piece(s, problems, &hooks, age_ms);
}

static void add_service(json_t *list, const json_t *problems, const json_t *service)
{
        const json_t *node;
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node) {
                const struct subject s = { .list = list,
                                           .service = text_at(service, "name"),
                                           .node = text_at(node, "node"),
                                           .is_master = is_at(service, "holder",
                                                              text_at(node, "node")) };

                add_node(&s, problems, service, node);
        }
}

static void add_fence_device(const struct subject *s, const json_t *problems, const json_t *fence)
{
        const char *state = text_at(fence, "state");
        const json_t *test, *problem = find_problem(s, problems, &fence_device);
        json_int_t age_ms = -1;
        size_t i;

        json_array_foreach(json_object_get(fence, "tests"), i, test)
                if (integer_at(test, "age_ms") > age_ms)
                        age_ms = integer_at(test, "age_ms");
        if (strcmp(state, "unproved") == 0)
                add_unproved(s, fence_device.kind, "no other member has tested this fence device");
        else if (strcmp(state, "pending") == 0)
                add(s, &(struct entry){ fence_device.kind, state, "", age_ms });
        else if (fence)
                add(s, &(struct entry){ fence_device.kind, state,
                                        problem ? text_at(problem, "text") : fence_device.text,
                                        age_ms });
}

json_t *problems_evidence(const json_t *status, const json_t *problems)
{
        struct subject s = { .list = json_array(), .node = text_at(status, "node") };
        const json_t *entry;
        size_t i;

        if (integer_at(status, "tls.expires") > 0 || find_problem(&s, problems, &certificates))
                add_piece(&s, problems, &certificates, 0);
        json_array_foreach(json_object_get(status, "members"), i, entry) {
                s.node = text_at(entry, "name");
                add_piece(&s, problems, &member, 0);
                add_fence_device(&s, problems, json_object_get(entry, "fence"));
        }
        if (!bool_at(status, "raft.current"))
                return s.list;
        json_array_foreach(json_object_get(status, "services"), i, entry)
                add_service(s.list, problems, entry);
        return s.list;
}
