/* Metrics with the names and meanings of Patroni's, for boards and rules that were made for it. */
#include <math.h>
#include <stdlib.h>
#include <unistd.h>

#include "daemon/api/monitoring/health.h"
#include "daemon/api/monitoring/metrics.h"
#include "election/base/version.h"
#include "system/clock.h"

static double from_agent(const struct series *s, const char *key)
{
        return series_read(engine_agent_status(s->api->engine, s->index), key);
}

static bool is_running(const struct series *s)
{
        return series_read(s->object, "database=running") == 1;
}

static bool is_primary(const struct series *s)
{
        return series_read(s->service, "held_here") == 1 &&
               series_read(s->object, "may_write") == 1;
}

static bool is_replica(const struct series *s)
{
        return is_running(s) && series_read(s->object, "role=standby") == 1;
}

static void put_primary(const struct series *s)
{
        series_put(s, is_primary(s));
}

static void put_standby_leader(const struct series *s)
{
        series_put(s, series_read(s->service, "held_here") == 1 &&
                              series_read(s->service, "standby_cluster") == 1);
}

static void put_replica(const struct series *s)
{
        series_put(s, is_replica(s));
}

static bool is_awaited(const struct series *s, bool by_quorum)
{
        struct node_service_view view;

        node_service_view(engine_node(s->api->engine), s->index, clock_now(), &view);
        return is_replica(s) && series_read(s->object, "synchronous") == 1 &&
               health_is_by_quorum(s->api->conf->services[s->index], &view.sync) == by_quorum;
}

static void put_synchronous(const struct series *s)
{
        series_put(s, is_awaited(s, false));
}

static void put_quorum(const struct series *s)
{
        series_put(s, is_awaited(s, true));
}

static void put_replayed_time(const struct series *s)
{
        double usec = from_agent(s, "replayed_time_usec");

        series_put(s, is_replica(s) && !isnan(usec) ? usec / USEC_PER_SEC : 0);
}

static void put_replay_paused(const struct series *s)
{
        series_put(s, is_replica(s) && from_agent(s, "replay_paused") == 1);
}

static void put_reads_archive(const struct series *s)
{
        series_put(s, is_replica(s) && from_agent(s, "reads_archive") == 1);
}

static void put_pending_restart(const struct series *s)
{
        series_put(s, series_read(s->object, "pending_restart?") == 1);
}

static void put_state(const struct series *s)
{
        static const struct {
                const char *key;
                int number;
        } states[] = {
                { "database=running", 5 }, { "database=starting", 6 }, { "database=stopping", 11 },
                { "database=down", 12 },   { "database=absent", 12 },  { "database=crashed", 14 },
        };
        int number = -1;

        for (size_t i = 0; i < sizeof(states) / sizeof(states[0]); i++)
                if (series_read(s->object, states[i].key) == 1)
                        number = states[i].number;
        series_put(s, number);
}

static void put_location(const struct series *s)
{
        series_put(s, is_primary(s) ? from_agent(s, "lsn") : 0);
}

static void put_received(const struct series *s)
{
        series_put(s, is_replica(s) ? from_agent(s, "lsn") : 0);
}

static void put_replayed(const struct series *s)
{
        series_put(s, is_replica(s) ? from_agent(s, "replayed") : 0);
}

static void put_version(const struct series *s)
{
        series_put(s, is_running(s) ? from_agent(s, "version") : 0);
}

/* Two digits for each part: 1.2.3 is 10203. */
static void put_own_version(const struct series *s)
{
        const char *part = failoverd_version;
        unsigned long number = 0;

        for (unsigned i = 0; i < 3; i++) {
                char *end;

                number = number * 100 + strtoul(part, &end, 10);
                part = *end == '.' ? end + 1 : "";
        }
        series_put(s, (double)number);
}

/* The agent says it in clock ticks since the boot. */
static void put_start_time(const struct series *s)
{
        double since_boot = from_agent(s, "postmaster_start") / (double)sysconf(_SC_CLK_TCK);

        series_put(s, is_running(s)
                              ? round((double)clock_wall_at_boot() / USEC_PER_SEC + since_boot)
                              : 0);
}

static void put_unlocked(const struct series *s)
{
        series_put(s, 1 - series_read(s->service, "holder?"));
}

static void put_paused(const struct series *s)
{
        series_put(s, series_read(s->service, "paused"));
}

static void put_last_seen(const struct series *s)
{
        series_put(s, (double)s->api->stats.leader_seen / USEC_PER_SEC);
}

static void put_zero(const struct series *s)
{
        series_put(s, 0);
}

/* clang-format off */
const struct metric metrics_patroni[] = {
        { "patroni_version", OF_POSTGRES, NULL, put_own_version,
          "The version of failoverd as a number." },
        { "patroni_postmaster_start_time", OF_POSTGRES, NULL, put_start_time,
          "When the running server started, in seconds since 1970, or 0." },
        { "patroni_postgres_running", OF_POSTGRES, "database=running", NULL,
          "1 if PostgreSQL runs." },
        { "patroni_postgres_streaming", OF_POSTGRES, "streaming", NULL,
          "1 if PostgreSQL streams from another server." },
        { "patroni_postgres_timeline", OF_POSTGRES, "timeline", NULL,
          "The timeline of this node's database." },
        { "patroni_postgres_server_version", OF_POSTGRES, NULL, put_version,
          "The version of the running server as a number, or 0." },
        { "patroni_primary", OF_POSTGRES, NULL, put_primary,
          "1 if this node holds the lease and accepts writes." },
        { "patroni_master", OF_POSTGRES, NULL, put_primary,
          "The older name of patroni_primary." },
        { "patroni_replica", OF_POSTGRES, NULL, put_replica,
          "1 if PostgreSQL runs as a standby." },
        { "patroni_sync_standby", OF_POSTGRES, NULL, put_synchronous,
          "1 if every commit waits for this standby." },
        { "patroni_quorum_standby", OF_POSTGRES, NULL, put_quorum,
          "1 if this standby is one of those that can acknowledge a commit, under ANY N." },
        { "patroni_xlog_location", OF_POSTGRES, NULL, put_location,
          "The primary's position in the WAL; 0 elsewhere." },
        { "patroni_xlog_received_location", OF_POSTGRES, NULL, put_received,
          "How far a standby has received the WAL; 0 elsewhere." },
        { "patroni_xlog_replayed_location", OF_POSTGRES, NULL, put_replayed,
          "How far a standby has replayed the WAL; 0 elsewhere." },
        { "patroni_xlog_replayed_timestamp", OF_POSTGRES, NULL, put_replayed_time,
          "When the last transaction that a standby has replayed was committed, in seconds since 1970, or 0." },
        { "patroni_xlog_paused", OF_POSTGRES, NULL, put_replay_paused,
          "1 if replay is paused." },
        { "patroni_postgres_in_archive_recovery", OF_POSTGRES, NULL, put_reads_archive,
          "1 if a standby has a restore_command and does not stream." },
        { "patroni_postgres_state", OF_POSTGRES, NULL, put_state,
          "5 running, 6 starting, 11 stopping, 12 stopped, 14 crashed, or -1." },
        { "patroni_pending_restart", OF_POSTGRES, NULL, put_pending_restart,
          "1 if a changed setting waits for a restart." },
        { "patroni_cluster_unlocked", OF_POSTGRES, NULL, put_unlocked,
          "1 if no node holds the lease." },
        { "patroni_is_paused", OF_POSTGRES, NULL, put_paused,
          "1 if the service is paused." },
        { "patroni_dcs_last_seen", OF_POSTGRES, NULL, put_last_seen,
          "When this member last knew a leader of the cluster, in seconds since 1970." },
        { "patroni_standby_leader", OF_POSTGRES, NULL, put_standby_leader,
          "1 if this node leads a standby cluster." },
        { "patroni_failsafe_mode_is_active", OF_POSTGRES, NULL, put_zero,
          "Always 0, even while a master serves without etcd." },
        { 0 },
};
/* clang-format on */
