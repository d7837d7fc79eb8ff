/* Which proofs apply to the server now, and how the status lists them. */
#include "actions/agent/agent.h"
#include "system/clock.h"

bool proof_is_relevant(const struct agent *a, enum proof_kind kind)
{
        enum role role = a->database->role(a);
        struct member upstream;

        if (a->watch.state != WATCH_ALIVE || a->watch.foreign || role == ROLE_UNKNOWN)
                return false;
        if (kind == PROOF_STANDBYS && role != ROLE_PRIMARY) /* it may have to follow another one */
                return a->settings.n_members > 2 && a->database->find_upstream(a, &upstream) &&
                       !upstream.is_upstream;
        return proof_applies(kind, role == ROLE_PRIMARY);
}

void proof_forget(struct agent *a, enum proof_kind kind)
{
        a->proofs.list[kind] = (struct proof){ .state = PROOF_PENDING };
        a->proofs.at[kind] = clock_now();
        a->proofs.failing_since[kind] = INSTANT_NEVER;
}

usec_t proof_time_for_standbys(const struct agent *a)
{
        return a->settings.n_members > 2 ? (a->settings.n_members - 2) * PROOF_LIMIT : 0;
}

void proofs_doubt(struct agent *a)
{
        for (enum proof_kind kind = 0; kind < PROOF_KINDS; kind++)
                if (a->proofs.doubted[kind].usec == INSTANT_NEVER.usec)
                        a->proofs.doubted[kind] = clock_now();
}

bool proof_is_shut_out(const struct agent *a, enum proof_kind kind)
{
        const struct proof *p = &a->proofs.list[kind];

        return (kind == PROOF_CREDENTIALS || kind == PROOF_STANDBYS) && p->state == PROOF_FAILED &&
               p->is_unanswered;
}

static struct instant next_result(const struct agent *a, enum proof_kind kind)
{
        struct instant at = a->proofs.at[kind], doubted = a->proofs.doubted[kind];

        if (kind == PROOF_COMMIT)
                return instant_after(at, PROOF_COMMIT_INTERVAL);
        if (proof_is_shut_out(a, kind))
                return instant_after(at, PROOF_QUIET_INTERVAL);
        if (kind == PROOF_REPLAY || kind == PROOF_RECEIVER ||
            a->proofs.list[kind].state != PROOF_PASSED)
                return instant_after(at, PROOF_INTERVAL);
        at = instant_after(at, PROOF_CALM_INTERVAL);
        return doubted.usec == INSTANT_NEVER.usec
                       ? at
                       : instant_earlier(at, instant_after(doubted, PROOF_INTERVAL));
}

static json_t *proof_json(const struct agent *a, enum proof_kind kind)
{
        const struct proof *p = &a->proofs.list[kind];
        usec_t slack = PROOF_SLACK + 2 * a->health.tick.interval;

        if (kind == PROOF_STANDBYS)
                slack += proof_time_for_standbys(a);
        return json_pack("{s:s, s:I, s:I, s:s, s:s*, s:o*}", "state", proof_state_names[p->state],
                         "at", (json_int_t)a->proofs.at[kind].usec, "until",
                         (json_int_t)instant_after(next_result(a, kind), slack).usec, "text",
                         p->text, "waits_for",
                         p->wait != COMMIT_WAIT_NONE ? commit_wait_names[p->wait] : NULL,
                         "server_full", p->is_server_full ? json_true() : NULL);
}

static bool is_offered(const struct agent *a, enum proof_kind kind)
{
        return kind <= PROOF_PROMOTION || (a->database->more_proofs & 1U << kind);
}

json_t *proofs_json(struct agent *a)
{
        json_t *all = json_object();

        for (enum proof_kind kind = 0; kind < PROOF_KINDS; kind++) {
                if (!is_offered(a, kind))
                        continue;
                if (!proof_is_relevant(a, kind) || a->proofs.list[kind].state == PROOF_NOT_OFFERED)
                        proof_forget(a, kind);
                (void)json_object_set_new(all, proof_kind_names[kind],
                                          proof_json(a, kind)); /* or it is not offered */
        }
        return all;
}
