/* Whether the members of a service can give what its options of replication ask for. */
#include <string.h>

#include "conf/checks/check.h"

static int check_sites(const struct loading *l, const struct conf_service *s)
{
        const char *first = NULL;
        bool differ = false;

        for (size_t i = 0; i < s->n_members; i++) {
                const struct conf_member *m = conf_member_by_id(l->conf, s->members[i]);

                if (m->site[0] == '\0')
                        return REFUSE(
                                l, s, "sync_site",
                                "sync_site: member \"%s\" has no site; write site = \"NAME\" there",
                                m->name);
                first = first ? first : m->site;
                differ = differ || strcmp(first, m->site) != 0;
        }
        if (!differ)
                WARN(l, s, "sync_site",
                     "sync_site: all members of service \"%s\" are at one site, so no commit can "
                     "reach a second site",
                     s->name);
        return 0;
}

int check_replication(const struct loading *l, const struct conf_service *s)
{
        if (s->replication == CONF_ASYNC) {
                if (s->sync_standbys.number > 1 || s->sync_standbys.any ||
                    s->sync_site == CONF_OTHER_SITE)
                        WARN(l, s, NULL,
                             "service \"%s\": sync_standbys and sync_site apply only with "
                             "replication = sync or strict",
                             s->name);
                return 0;
        }
        if (!conf_service_can_be_synchronous(s))
                return REFUSE(
                        l, s, "replication",
                        "replication: service \"%s\" has neither a postgres nor a mysql block; write async",
                        s->name);
        /* Members may have been added that the files do not name. A first one asks for nothing. */
        if (s->sync_standbys.number >= s->n_members &&
            !(s->is_sync_by_default && s->sync_standbys.number == 1))
                WARN(l, s, "sync_standbys",
                     "sync_standbys: %u plus the master exceeds the %zu members of service "
                     "\"%s\": %s",
                     s->sync_standbys.number, s->n_members, s->name,
                     s->replication == CONF_STRICT ? "no commit is ever acknowledged"
                                                   : "commits wait for fewer standbys");
        return s->sync_site == CONF_OTHER_SITE ? check_sites(l, s) : 0;
}
