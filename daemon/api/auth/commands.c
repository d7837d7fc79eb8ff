/*
 * The commands that explain what a cluster did next, in an operator's words. The history shows
 * their audit records as ordinary lines, and finds in them who has ordered a change of master.
 */
#include <fnmatch.h>
#include <string.h>

#include "daemon/api/auth/audit.h"
#include "daemon/api/etcd/members.h"
#include "election/base/words.h"

#define SERVICE "POST /v1/services/*/"

enum subject {
        NOBODY,
        HERE, /* the member that was asked, unless the request names another */
        NAMED, /* by a parameter */
        IN_PATH, /* by its id */
};

/* The first row that matches the record's "what" counts. The names are an interface. */
/* clang-format off */
static const struct command {
        const char *pattern, *name;
        enum subject subject;
        const char *before, *after; /* its name */
} commands[] = {
        { SERVICE "switchover* at=*",      "switchover",  NOBODY,  "a switchover was scheduled", "" },
        { SERVICE "switchover*",           "switchover",  NOBODY,  "a switchover was requested", "" },
        { SERVICE "failover*",             "failover",    NAMED,   "a failover to ", " was requested" },
        { SERVICE "cancel*",               "cancel",      NOBODY,  "a cancellation was requested", "" },
        { SERVICE "pause* master=*",       "pause",       NOBODY,  "the service was paused, and its master kept", "" },
        { SERVICE "pause*",                "pause",       NOBODY,  "the service was paused", "" },
        { SERVICE "resume* master=off*",   "resume",      NOBODY,  "the service was resumed, and its master declared off", "" },
        { SERVICE "resume*",               "resume",      NOBODY,  "the service was resumed", "" },
        { SERVICE "restart*",              "restart",     HERE,    "a restart of the database on ", " was requested" },
        { SERVICE "clone*",                "clone",       HERE,    "", " began to clone the master" },
        { SERVICE "bootstrap* method=recover*", "restore", HERE,   "the recovery of a backup on ", " was requested" },
        { SERVICE "bootstrap* method=adopt-recovered*", "restore", HERE, "the database was restored from a backup on ", "" },
        { SERVICE "bootstrap*",            "bootstrap",   HERE,    "a bootstrap on ", " was requested" },
        { SERVICE "promote*",              "promote",     NOBODY,  "the standby cluster's promotion was requested", "" },
        { SERVICE "remove*",               "remove",      NOBODY,  "the service was removed", "" },
        { SERVICE "upgrade*",              "upgrade",     NOBODY,  "a major upgrade was requested", "" },
        { SERVICE "survey* action=\"remove\"*", "upgrade-cleanup", NOBODY, "the removal of the old version's files was requested", "" },
        { SERVICE "settings/apply*",       "settings",    NOBODY,  "the database's settings were changed", "" },
        { "POST /v1/config/apply*",        "config",      NOBODY,  "the configuration was changed", "" },
        { "POST /v1/tls/revoke*",          "revoke",      NOBODY,  "a certificate was revoked", "" },
        { "POST /v1/drain* shutdown=true*", "shutdown",   HERE,    "the machine ", " was shut down or rebooted" },
        { "POST /v1/drain* stop=true*",    "stop",        HERE,    "failoverd was stopped on ", "" },
        { "POST /v1/drain*",               "drain",       HERE,    "a drain of ", " was requested" },
        { "POST /v1/maintenance/begin*",   "maintenance", HERE,    "", " went into maintenance" },
        { "POST /v1/maintenance/end*",     "maintenance", HERE,    "", " came out of maintenance" },
        { "POST /v1/secede*",              "member",      HERE,    "", " went on as the only member" },
        { "POST /v1/members/*/promote*",   "member",      IN_PATH, "", " was made a voting member" },
        { "POST /v2/members*",             "member",      NAMED,   "", " was added to the cluster" },
        { "PUT /v2/members/*",             "member",      IN_PATH, "", " was given a new address" },
        { "DELETE /v2/members/*",          "member",      IN_PATH, "", " was removed from the cluster" },
};
/* clang-format on */

/* Now, because a member that is being removed has no name when the answer is sent. */
static void name_by_id(const struct api *a, struct audit_entry *e)
{
        struct api_member members[MEMBERS_MAX];
        char id[API_MEMBER_ID_SIZE];

        for (size_t i = api_members(a, members); i-- > 0;) {
                api_member_id_print(members[i].etcd_id, id);
                if (strstr(e->what, id))
                        memcpy(e->node, members[i].member.name, sizeof(e->node));
        }
}

void audit_name_command(const struct api *a, struct audit_entry *e)
{
        const struct command *c = commands,
                             *end = commands + sizeof(commands) / sizeof(commands[0]);

        while (c < end && fnmatch(c->pattern, e->what, 0) != 0)
                c++;
        if (c == end)
                return;
        if (c->subject == IN_PATH)
                name_by_id(a, e);
        if (c->subject == HERE && !e->node[0])
                words_print(e->node, sizeof(e->node), "%s", a->conf->node.name);
        e->command = c->name;
        e->index = store_applied(node_store(engine_node(a->engine)));
        words_print(e->words, sizeof(e->words), "%s%s%s", c->before,
                    c->subject == NOBODY ? ""
                    : e->node[0]         ? e->node
                                         : "a member",
                    c->after);
}
