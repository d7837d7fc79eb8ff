/* What the servers of other members have, by their own word. */
#pragma once

#include "actions/mysql/jobs/base/sql.h"
#include "election/base/gtid.h"

struct survey_answer {
        const struct member *member;
        bool is_standby;
        /* False, too, where the replication account may not see how the server replicates. */
        bool receives, applies;
        bool acknowledges; /* only for survey_count_links() */
        char system_id[NAME_SIZE];
        struct gtid_set origin; /* see origin_sql */
        struct gtid_set applied;
        struct gtid_set received; /* with the applied ones */
};

/* Asks one server; the member is left NULL. Returns 0, or fails the job. */
int survey_server(struct work *w, MYSQL *m, struct survey_answer *ret);

/*
 * Asks all members at once, but for this one and the one named @except. Returns how many have
 * answered. One that is silent for @limit is given up.
 */
size_t survey_members(struct work *w, const char *except, usec_t limit,
                      struct survey_answer ret[static MEMBERS_MAX]);

struct survey_links {
        unsigned n_connected; /* to their source */
        unsigned n_acknowledging; /* of those */
};

/* What the other members say of their receivers. */
struct survey_links survey_count_links(struct work *w);

/* Whether @server has written the transactions of @range itself, in whatever domain and under whatever tag. */
bool survey_is_origin(const struct survey_answer *server, const struct gtid_range *range);

/* Whether a standby has all of its master's set. If one of them is partial, their sizes decide. */
bool survey_has_reached(const struct gtid_set *standby, const struct gtid_set *master);
