/*
 * The transfer of a stopped master's log, as the built-in agents do it. The sender's machine often
 * dies in the middle. answers.c sees to it that only a whole transfer rules out a loss.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "tests/sim/sim.h"

enum { DEATH_PERMILLE = 150 };

/* In a third of their seeds, one node has an agent that cannot do it. */
static bool transfers(const struct sim *s, const struct machine *m)
{
        return s->plan.has_own_agents && (s->plan.seed % 5 != 2 || m->id != 2);
}

static void print_offer(const struct machine *m, size_t service, char ret[static FACT_TEXT_SIZE])
{
        const struct hands *h = &m->hands[service];

        ret[0] = '\0';
        for (size_t i = 0; i < SIM_STEPS_MAX && !h->database.running; i++)
                if (h->steps[i].running && h->steps[i].run.step == FAILOVER_STEP_SEND_TAIL)
                        (void)snprintf(ret, FACT_TEXT_SIZE, "%" PRIx64, h->steps[i].life);
}

void tail_report(const struct sim *s, const struct machine *m, size_t service,
                 struct node_database_status *ret)
{
        ret->facts.transfers_tail = transfers(s, m);
        print_offer(m, service, ret->facts.tail_secret);
}

static void kill_sender(struct sim *s, struct occurrence *o)
{
        if (!s->faults_stopped)
                fault_strike(s, o->machine, FAULT_MACHINE_CRASH);
}

void tail_begin(struct sim *s, struct machine *m, size_t service, const struct hands_step *step,
                usec_t end)
{
        if (!transfers(s, m))
                sim_fail(s, "%s is given a step that its agent does not know",
                         sim_node_name(s, m->id));
        if (step->run.step == FAILOVER_STEP_SEND_TAIL)
                hands_report(s, m, service);
        else if (!s->faults_stopped && s->heal_at != 0 && sim_chance(s, DEATH_PERMILLE))
                (void)sim_plan_at(s, sim_between(s, s->now, end), kill_sender,
                                  sim_machine(s, step->run.peer));
}

const char *tail_fetch(struct sim *s, struct machine *m, size_t service, const struct node_run *run)
{
        const struct machine *peer = sim_machine(s, run->peer);
        const struct database *from = &peer->hands[service].database;
        struct database *d = &m->hands[service].database;
        char offer[FACT_TEXT_SIZE];

        if (!d->running || d->hung || !d->frozen)
                return "no frozen standby runs here";
        if (d->timeline != from->timeline || d->edition.origin != from->edition.origin ||
            !database_has_all(s, service, from, d))
                return "the logs do not fit together";
        print_offer(peer, service, offer);
        if (!machine_is_awake(s, peer) || !hands_agent_awake(s, peer) ||
            strcmp(offer, run->secret) != 0 || network_is_cut(s, peer->id, m->id) ||
            network_is_cut(s, m->id, peer->id)) {
                if (!from->running)
                        d->lsn = sim_between(s, d->lsn, from->lsn);
                s->tally.tails_broken++;
                return "the transfer broke off";
        }
        s->tally.tails_fetched += d->lsn < from->lsn;
        d->lsn = from->lsn;
        if (s->encore.happening && s->encore.service == service) {
                s->encore.lsns[m->id] = d->lsn;
                s->encore.fetched |= node_set_of(m->id);
        }
        return NULL;
}
