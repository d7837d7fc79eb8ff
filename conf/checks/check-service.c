/* The times of a service: renewals that fail must fit into the lease, behind the chain of election/base/chain.h. */
#include <string.h>

#include "conf/checks/check.h"
#include "conf/options.h"
#include "election/base/chain.h"

/* The chain of deadlines: attempts to renew that must fit, and that should. */
enum { ATTEMPTS_MIN = 2, ATTEMPTS_ADVISED = 3 };

/* What is set aside for the answer to a renewal: 50 ms for a TTL of 1 s, 200 ms for 10 s. */
#define ALLOWANCE_MIN (50 * USEC_PER_MSEC)
#define ALLOWANCE_MAX (200 * USEC_PER_MSEC)
#define ALLOWANCE_PART_OF_TTL 30

/* The kernel counts lifetimes of addresses in whole seconds, and took up to 1.1 s for one. */
#define VIP_TTL_ADVISED (2 * USEC_PER_SEC)

/* A standby counts as stalled when its position has stood still for 8 s. */

#define TTL_MIN_WITHOUT_GATE (500 * USEC_PER_MSEC)

/* Rule S6: as OUTAGE_TIMEOUTS in election/node-outage.c. */
enum { OUTAGE_TIMEOUTS = 3 };

/* The proportions of the profile "fast", for a TTL that has no room for a shutdown. */
enum { SOFT_PART_OF_TTL = 5, HARD_PART_OF_TTL = 20 };

#define TTL_STEP (10 * USEC_PER_MSEC) /* advice about a TTL is rounded up to that */

static usec_t allowance_of(usec_t ttl)
{
        usec_t allowance = ttl / ALLOWANCE_PART_OF_TTL;

        if (allowance < ALLOWANCE_MIN)
                return ALLOWANCE_MIN;
        return allowance > ALLOWANCE_MAX ? ALLOWANCE_MAX : allowance;
}

/* How long after a renewal was sent another one is of use: later its answer would be too late. */
static usec_t room_of(usec_t ttl, const struct conf_service *s)
{
        struct lease_chain chain = lease_chain_of(ttl, s->demote_soft, s->demote_hard);
        usec_t allowance = allowance_of(ttl);

        return chain.demote > allowance ? chain.demote - allowance : 0;
}

/* With the gate, the lease needs only the time to cut the clients off. */
void complete_demotion(const struct loading *l, struct conf_service *s)
{
        if (conf_watchdog_guards(l->conf, s)) {
                complete_watched_release(l, s);
                return;
        }
        if (s->gate == CONF_GATE_OFF || places_find(l->places, s, "demote_soft") ||
            places_find(l->places, s, "demote_hard") ||
            room_of(s->ttl, s) >= ATTEMPTS_MIN * s->renew)
                return;
        s->demote_soft = s->ttl / SOFT_PART_OF_TTL;
        s->demote_hard = s->ttl / HARD_PART_OF_TTL;
}

/*
 * The shortest TTL that leaves room, or 0 if none does that a given renew fits; the room grows with
 * the TTL.
 */
static usec_t shortest_ttl(const struct conf_service *s, bool renew_is_given)
{
        const struct conf_option *option = conf_option_find("service", "ttl");

        for (usec_t ttl = s->ttl / TTL_STEP * TTL_STEP; ttl <= option->max; ttl += TTL_STEP) {
                usec_t renew = renew_is_given ? s->renew : ttl / 10;

                if (renew < ttl / 10)
                        return 0;
                if (room_of(ttl, s) >= ATTEMPTS_MIN * renew)
                        return ttl;
        }
        return 0;
}

static int refuse_chain(const struct loading *l, const struct conf_service *s)
{
        struct lease_chain chain = lease_chain_of(s->ttl, s->demote_soft, s->demote_hard);
        usec_t allowance = allowance_of(s->ttl), needed = allowance + ATTEMPTS_MIN * s->renew;
        usec_t ttl = shortest_ttl(s, places_find(l->places, s, "renew"));
        char demotion[DURATION_SIZE + 64] = "";
        char longer[DURATION_SIZE + 64] = "";

        if (chain.end > needed)
                (void)snprintf(demotion, sizeof(demotion),
                               "lower demote_soft and demote_hard to at most %s together",
                               duration(chain.end - needed).s);
        if (ttl > 0)
                (void)snprintf(longer, sizeof(longer), "%sset ttl to at least %s",
                               demotion[0] ? ", or " : "", duration(ttl).s);
        return REFUSE(
                l, s, "ttl",
                "ttl: %s is too short for service \"%s\": its release must end %s after a renewal "
                "(safety margin %s); with demote_soft = %s and demote_hard = %s it begins after "
                "%s, which leaves no time for an answer (%s) and two attempts at renew = %s; %s%s",
                duration(s->ttl).s, s->name, duration(chain.end).s, duration(chain.guard).s,
                duration(s->demote_soft).s, duration(s->demote_hard).s, duration(chain.demote).s,
                duration(allowance).s, duration(s->renew).s, demotion, longer);
}

static int refuse_watched_chain(const struct loading *l, const struct conf_service *s)
{
        const struct conf_watchdog *w = &l->conf->watchdog;

        return REFUSE(
                l, s, "ttl",
                "ttl: %s is too short for the watchdog: with timeout = %s and lateness = %s, the "
                "release of service \"%s\" takes the last %s of the lease, which leaves no time "
                "for two renewals; set ttl to at least %s%s",
                duration(s->ttl).s, duration(w->timeout).s, duration(w->lateness).s, s->name,
                duration(s->demote_soft + s->demote_hard).s, duration(shortest_ttl(s, false)).s,
                places_find(l->places, s, "renew") ? ", and remove renew" : "");
}

static int check_renew(const struct loading *l, const struct conf_service *s)
{
        if (s->renew >= s->ttl / 10 && s->renew <= s->ttl / 5)
                return 0;
        return REFUSE(l, s, "renew",
                      "renew: %s is not between a tenth and a fifth of ttl = %s; write %s to %s",
                      duration(s->renew).s, duration(s->ttl).s, duration(s->ttl / 10).s,
                      duration(s->ttl / 5).s);
}

/* The chain of election/base/chain.h must have room for renewals that fail. */
static int check_chain(const struct loading *l, const struct conf_service *s)
{
        struct lease_chain chain = lease_chain_of(s->ttl, s->demote_soft, s->demote_hard);
        usec_t attempts = room_of(s->ttl, s) / s->renew;

        if (s->ttl < TTL_MIN_WITHOUT_GATE && s->gate == CONF_GATE_OFF)
                return REFUSE(l, s, "ttl",
                              "ttl: %s needs the gate; set gate = on, or set ttl to at least %s",
                              duration(s->ttl).s, duration(TTL_MIN_WITHOUT_GATE).s);
        if (attempts < ATTEMPTS_MIN)
                return conf_watchdog_guards(l->conf, s) ? refuse_watched_chain(l, s)
                                                        : refuse_chain(l, s);
        if (attempts < ATTEMPTS_ADVISED)
                WARN(l, s, "ttl",
                     "ttl: %s allows only %u renewal attempts before service \"%s\" is "
                     "released after %s; %u are advised, so that two may fail",
                     duration(s->ttl).s, (unsigned)attempts, s->name, duration(chain.demote).s,
                     ATTEMPTS_ADVISED);
        return 0;
}

static void warn_of_kernel_lifetime(const struct loading *l, const struct conf_service *s)
{
        if (s->n_vips > 0 && s->ttl < VIP_TTL_ADVISED && s->gate == CONF_GATE_OFF)
                WARN(l, s->vips[0], NULL,
                     "vip: if every process of failoverd is killed, the kernel may keep the "
                     "address for up to 1100ms, which is longer than ttl = %s allows; set ttl to "
                     "at least 2s, or set gate = on",
                     duration(s->ttl).s);
}

static void warn_of_rewind(const struct loading *l, const struct conf_database *d)
{
        unsigned rejoin;

        if (!d || strcmp(d->kind, "mysql") != 0)
                return;
        rejoin = ((const struct conf_mysql *)d)->rejoin; /* @d is its first member */
        if (rejoin == CONF_REJOIN_REWIND || rejoin == (CONF_REJOIN_REWIND | CONF_REJOIN_CLONE))
                WARN(l, d, "rejoin",
                     "rejoin: MariaDB and MySQL have no rewind, so this means %s; "
                     "MariaDB can undo transactions with flashback",
                     rejoin == CONF_REJOIN_REWIND ? "manual" : "clone");
}

/* Only a master that can be suspended gains from the wait of rule S6. */
static void warn_of_short_outages(const struct loading *l, const struct conf_service *s)
{
        const struct conf_cluster *c = &l->conf->cluster;
        usec_t outage = OUTAGE_TIMEOUTS * c->election_timeout;
        usec_t fitting = s->ttl / OUTAGE_TIMEOUTS / USEC_PER_MSEC * USEC_PER_MSEC;
        bool is_given = places_find(l->places, c, "election_timeout");

        if (s->ttl >= outage || c->n_members == 1 || s->gate == CONF_GATE_OFF ||
            s->suspend_timeout == 0 || !conf_service_can_be_gated(s))
                return;
        WARN(l, s, "ttl",
             "ttl: %s is too short for election_timeout = %s: the cluster waits for the master of "
             "service \"%s\" only after an outage of more than %s, so a shorter one can cause a "
             "failover; %s election_timeout to at most %s, or set ttl to at least %s",
             duration(s->ttl).s, duration(c->election_timeout).s, s->name, duration(outage).s,
             is_given ? "lower" : "set profile = fast, which lowers", duration(fitting).s,
             duration(outage).s);
}

static int check_reads_from(const struct loading *l, const struct conf_service *s)
{
        const struct conf_service *source = conf_service_by_name(l->conf, s->reads_from);

        if (s->reads_from[0] == '\0')
                return 0;
        if (s->database || s->observer)
                return REFUSE(
                        l, s, "reads_from",
                        "reads_from: service \"%s\" has a database itself; give the address for readers a service of its own",
                        s->name);
        if (!source || !source->database)
                return REFUSE(
                        l, s, "reads_from",
                        "reads_from: \"%.63s\" is not a service with a postgres, mysql or agent block; write the name of one",
                        s->reads_from);
        return 0;
}

int check_service(const struct loading *l, const void *block)
{
        const struct conf_service *s = block;
        int r;

        r = check_renew(l, s);
        if (r == 0 && conf_watchdog_guards(l->conf, s))
                r = check_watched_release(l, s);
        if (r == 0)
                r = check_chain(l, s);
        if (r == 0)
                r = check_replication(l, s);
        if (r == 0)
                r = check_reads_from(l, s);
        if (r < 0)
                return r;
        warn_of_rewind(l, s->database);
        warn_of_kernel_lifetime(l, s);
        warn_of_short_outages(l, s);
        if (!s->database && !s->observer && s->n_vips == 0 && s->n_elastic_ips == 0)
                WARN(l, s, NULL,
                     "service \"%s\" has no database, agent or virtual IP, so it does nothing",
                     s->name);
        return 0;
}
