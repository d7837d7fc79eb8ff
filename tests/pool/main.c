/*
 * How a pool of many members behaves: how soon all know of a death, what that costs each of them, and whom they
 * take for dead wrongly.
 *
 *     pool [--members N] [--deaths N] [--loss PER_MILLE] [--quiet SECONDS] [--seed N] [--verbose]
 *          [--far MSEC] [--cut]
 *
 * --far is the round trip to the third member, and nobody may be suspected for it. --cut takes away
 * the link between the first two.
 */
#include <getopt.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "tests/pool/pool.h"

struct options {
        size_t n_members;
        unsigned n_deaths;
        unsigned loss;
        unsigned quiet;
        usec_t far;
        bool cut;
        uint64_t seed;
        bool verbose;
};

static double cpu_seconds(void)
{
        return (double)clock() / CLOCKS_PER_SEC;
}

/*
 * By the protocol alone: a round of probes until it is looked at, a failed probe, the longest time to
 * refute, and as many rounds of gossip as the news needs.
 */
static double bound(const struct sim *p)
{
        double log10_n = 0;

        for (size_t n = 1; n < p->n_machines; n *= 10)
                log10_n++;
        return 2 * (double)p->times.probe_interval / 1e6 +
               6 * p->times.suspicion_mult * log10_n * (double)p->times.probe_interval / 1e6 +
               8 * log10_n * (double)p->times.gossip_interval / 1e6;
}

static bool kill_one(struct sim *p, bool silent)
{
        size_t i = 1 + random_below(&p->random, p->n_machines - 1);
        usec_t at = p->now;
        double took;

        p->victim = p->machines[i].name;
        p->n_know = 0;
        pool_kill(p, i, silent);
        for (unsigned n = 0; p->n_know < p->n_machines - 1 && n < 3000; n++)
                pool_run(p, 100 * USEC_PER_MSEC);
        took = (double)(p->all_know_at - at) / 1e6;
        printf("%s %s: %zu of %zu know after %.3f s, bound %.1f s\n", p->victim,
               silent ? "fell silent" : "was killed", p->n_know, p->n_machines - 1, took, bound(p));
        if (p->n_know < p->n_machines - 1 || took > bound(p))
                return false;
        p->victim = NULL;
        pool_start(p, i);
        pool_run(p, USEC_PER_SEC); /* it measures the round trips */
        return pool_settle(p, 60 * USEC_PER_SEC);
}

/* What it costs when nothing happens. */
static bool rest(struct sim *p, unsigned seconds)
{
        uint64_t n_bytes = p->n_bytes, n_datagrams = p->n_datagrams, n_failures = p->n_failures;
        double cpu = cpu_seconds();

        pool_run(p, seconds * USEC_PER_SEC);
        printf("%u s at rest, a member and second: %.0f bytes, %.1f datagrams, %.0f us of a core; "
               "%" PRIu64 " taken for dead\n",
               seconds, (double)(p->n_bytes - n_bytes) / seconds / (double)p->n_machines,
               (double)(p->n_datagrams - n_datagrams) / seconds / (double)p->n_machines,
               (cpu_seconds() - cpu) * 1e6 / seconds / (double)p->n_machines,
               p->n_failures - n_failures);
        return p->n_failures == n_failures;
}

/* Nobody dies of what serf tolerates: a process that stalls, a machine that only streams reach. */
static bool tolerate(struct sim *p)
{
        size_t last = p->n_machines - 1;
        uint64_t n_failures = p->n_failures;

        for (unsigned n = 0; last >= POOL_CLUSTER && n < 10; n++) {
                pool_stall(p, last, 2 * USEC_PER_SEC);
                pool_run(p, 10 * USEC_PER_SEC);
        }
        printf("%s stalled ten times for 2 s: %" PRIu64 " took it for dead\n",
               p->machines[last].name, p->n_failures - n_failures);
        for (size_t i = 1; i <= last;
             i += last > 1 ? last - 1 : 1) { /* one of the cluster, one of the others */
                p->machines[i].takes_streams_only = true;
                pool_run(p, 60 * USEC_PER_SEC);
                p->machines[i].takes_streams_only = false;
                printf("only streams reached %s for 60 s: %" PRIu64 " took somebody for dead\n",
                       p->machines[i].name, p->n_failures - n_failures);
        }
        return p->n_failures == n_failures;
}

static bool run(const struct options *o)
{
        struct sim p;
        bool ok;

        pool_init(&p, o->n_members, GOSSIP_LAN, o->seed);
        p.is_verbose = o->verbose;
        if (o->far > 0)
                p.machines[2].distance = o->far / 2;
        for (size_t i = 0; i < o->n_members; i++)
                pool_start(&p, i);
        ok = pool_settle(&p, 120 * USEC_PER_SEC);
        printf("%zu members know each other after %.1f s\n", o->n_members,
               (double)p.now / 1e6 - 100);
        p.loss = o->loss;
        if (o->cut)
                p.machines[0].cut_from = &p.machines[1];
        ok = ok && rest(&p, o->quiet);
        printf("%" PRIu64 " suspicions of a member that runs\n", p.n_suspicions);
        if (o->far > 0)
                ok = ok && p.n_suspicions == 0;
        else if (o->loss == 0)
                ok = ok && tolerate(&p);
        p.machines[0].cut_from = NULL;
        for (unsigned i = 0; ok && i < o->n_deaths; i++)
                ok = kill_one(&p, i % 2);
        if (p.n_false > 0)
                printf("%" PRIu64 " false reports of a death\n", p.n_false);
        ok = ok && p.n_false == 0;
        pool_done(&p);
        return ok;
}

int main(int argc, char **argv)
{
        static const struct option names[] = {
                { "members", required_argument, NULL, 'm' },
                { "deaths", required_argument, NULL, 'd' },
                { "loss", required_argument, NULL, 'l' },
                { "quiet", required_argument, NULL, 'q' },
                { "seed", required_argument, NULL, 's' },
                { "far", required_argument, NULL, 'f' },
                { "cut", no_argument, NULL, 'c' },
                { "verbose", no_argument, NULL, 'v' },
                { 0 },
        };
        struct options o = { .n_members = 1000, .n_deaths = 4, .quiet = 20, .seed = 1 };
        int c;

        while ((c = getopt_long(argc, argv, "", names, NULL)) != -1) {
                if (c == 'm')
                        o.n_members = strtoul(optarg, NULL, 10);
                else if (c == 'd')
                        o.n_deaths = (unsigned)strtoul(optarg, NULL, 10);
                else if (c == 'l')
                        o.loss = (unsigned)strtoul(optarg, NULL, 10);
                else if (c == 'q')
                        o.quiet = (unsigned)strtoul(optarg, NULL, 10);
                else if (c == 's')
                        o.seed = strtoull(optarg, NULL, 10);
                else if (c == 'f')
                        o.far = strtoul(optarg, NULL, 10) * USEC_PER_MSEC;
                else if (c == 'c')
                        o.cut = true;
                else if (c == 'v')
                        o.verbose = true;
                else
                        return 2;
        }
        if (o.n_members < (o.far > 0 ? 3 : 2) || o.quiet < 1)
                return 2;
        return run(&o) ? EXIT_SUCCESS : EXIT_FAILURE;
}
