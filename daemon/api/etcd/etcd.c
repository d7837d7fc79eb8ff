/* What etcd answers beside keys and members: its version and statistics. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "daemon/api/etcd/members.h"
#include "daemon/api/handlers.h"
#include "system/clock.h"

#define VERSION_BODY "{\"etcdserver\":\"3.4.23\",\"etcdcluster\":\"3.4.0\"}"

enum {
        TIME_SIZE = 64,
};

/* The version. */

void api_version(struct api *a, struct http_request *r)
{
        (void)a;
        http_reply(r, HTTP_OK, "application/json", VERSION_BODY, strlen(VERSION_BODY));
}

/* Statistics. */

static void print_time(uint64_t wall, char ret[static TIME_SIZE])
{
        time_t seconds = (time_t)(wall / USEC_PER_SEC);
        char date[40] = "";
        struct tm tm;

        if (gmtime_r(&seconds, &tm))
                (void)strftime(date, sizeof(date), "%Y-%m-%dT%H:%M:%S", &tm);
        (void)snprintf(ret, TIME_SIZE, "%s.%06uZ", date, (unsigned)(wall % USEC_PER_SEC));
}

/* A length as Go prints it: 1h2m3.5s. */
static void print_length(usec_t length, char ret[static TIME_SIZE])
{
        uint64_t minutes = length / (60 * USEC_PER_SEC);
        double seconds = (double)(length % (60 * USEC_PER_SEC)) / (double)USEC_PER_SEC;

        if (minutes >= 60)
                (void)snprintf(ret, TIME_SIZE, "%" PRIu64 "h%" PRIu64 "m%.9gs", minutes / 60,
                               minutes % 60, seconds);
        else if (minutes > 0)
                (void)snprintf(ret, TIME_SIZE, "%" PRIu64 "m%.9gs", minutes, seconds);
        else
                (void)snprintf(ret, TIME_SIZE, "%.9gs", seconds);
}

/* The printed id of a member; "" of nobody. */
static void print_id_of(const struct api *a, node_id id, char ret[static API_MEMBER_ID_SIZE])
{
        struct api_member members[MEMBERS_MAX];
        size_t n = api_members(a, members);

        ret[0] = '\0';
        for (size_t i = 0; i < n; i++) {
                if (members[i].member.id == id)
                        api_member_id_print(members[i].etcd_id, ret);
        }
}

void api_stats_self(struct api *a, struct http_request *r)
{
        const struct raft *raft = node_raft(engine_node(a->engine));
        struct raft_traffic traffic = raft_traffic(raft);
        bool leads = raft_role(raft) == RAFT_LEADER;
        char id[API_MEMBER_ID_SIZE], leader[API_MEMBER_ID_SIZE];
        char started[TIME_SIZE], since[TIME_SIZE], uptime[TIME_SIZE];
        const char *name = api_member_name(a, a->conf->self);
        uint64_t now = clock_wall();

        print_id_of(a, a->conf->self, id);
        print_id_of(a, raft_leader(raft), leader);
        print_time(a->stats.started, started);
        print_time(a->stats.leader_since, since);
        print_length(now > a->stats.leader_since ? now - a->stats.leader_since : 0, uptime);
        api_reply_json(r, HTTP_OK,
                       json_pack("{s:s, s:s, s:s, s:s, s:{s:s, s:s, s:s}, s:o, s:o}", "name",
                                 name ? name : "", "id", id, "state",
                                 leads ? "StateLeader" : "StateFollower", "startTime", started,
                                 "leaderInfo", "leader", leader, "uptime", uptime, "startTime",
                                 since, "recvAppendRequestCnt", api_json_u64(traffic.n_received),
                                 "sendAppendRequestCnt", api_json_u64(traffic.n_sent)));
}

/* By halving towards it, as precise as milliseconds are printed: no library for one root. */
static double root(double square)
{
        double low = 0, high = square > 1 ? square : 1;

        while (high - low > 1e-6 * high) {
                double middle = (low + high) / 2;

                if (middle * middle > square)
                        high = middle;
                else
                        low = middle;
        }
        return high;
}

static double msec(double usec)
{
        return usec / (double)USEC_PER_MSEC;
}

static json_t *describe_follower(const struct raft_latency *l)
{
        double variance = l->n > 0 ? l->squares / (double)l->n : 0;

        return json_pack("{s:{s:f, s:f, s:f, s:f, s:f}, s:{s:o, s:o}}", "latency", "current",
                         msec((double)l->current), "average", msec(l->average), "standardDeviation",
                         msec(variance > 0 ? root(variance) : 0), "minimum",
                         msec((double)l->shortest), "maximum", msec((double)l->longest), "counts",
                         "fail", api_json_u64(l->n_failures), "success",
                         api_json_u64(l->n_answers));
}

void api_stats_leader(struct api *a, struct http_request *r)
{
        const struct raft *raft = node_raft(engine_node(a->engine));
        struct api_member members[MEMBERS_MAX];
        size_t n = api_members(a, members);
        char id[API_MEMBER_ID_SIZE];
        json_t *followers;

        if (raft_role(raft) != RAFT_LEADER) {
                api_reply_json(r, 403, json_pack("{s:s}", "message", "not current leader"));
                return;
        }
        followers = json_object();
        for (size_t i = 0; i < n; i++) {
                node_id member = members[i].member.id;
                struct raft_latency latency = raft_peer_latency(raft, member);

                api_member_id_print(members[i].etcd_id, id);
                if (member != a->conf->self)
                        (void)json_object_set_new(followers, id, describe_follower(&latency));
        }
        print_id_of(a, a->conf->self, id);
        api_reply_json(r, HTTP_OK, json_pack("{s:s, s:o}", "leader", id, "followers", followers));
}

void api_stats_store(struct api *a, struct http_request *r)
{
        const struct store_stats s = store_stats(node_store(engine_node(a->engine)));
        const struct store_counter gets = { .success = a->stats.gets[1], .fail = a->stats.gets[0] };
        const struct {
                const char *name;
                const struct store_counter *counter;
        } rows[] = {
                { "gets", &gets },
                { "sets", &s.sets },
                { "delete", &s.deletes },
                { "update", &s.updates },
                { "create", &s.creates },
                { "compareAndSwap", &s.compare_and_swaps },
                { "compareAndDelete", &s.compare_and_deletes },
        };
        json_t *o = json_object();
        char name[64];

        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                (void)snprintf(name, sizeof(name), "%sSuccess", rows[i].name);
                (void)json_object_set_new(o, name, api_json_u64(rows[i].counter->success));
                (void)snprintf(name, sizeof(name), "%sFail", rows[i].name);
                (void)json_object_set_new(o, name, api_json_u64(rows[i].counter->fail));
        }
        (void)json_object_set_new(o, "expireCount", api_json_u64(s.expirations));
        (void)json_object_set_new(o, "watchers", api_json_u64(s.watchers));
        api_reply_json(r, HTTP_OK, o);
}
