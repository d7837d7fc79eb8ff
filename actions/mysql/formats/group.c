/* All that the observer ever sends to a server, and how it reads the answers. */
#include "actions/mysql/formats/formats.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "election/base/charset.h"
#include "election/base/crc32c.h"

#define MEMBERS " FROM performance_schema.replication_group_members"

static const char *const names[GROUP_FACTS] = {
        [GROUP_READ_ONLY] = "read_only",
        [GROUP_OFFLINE_MODE] = "offline_mode",
        [GROUP_WSREP_ON] = "wsrep_on",
        [GROUP_WSREP_REJECTS] = "wsrep_reject_queries",
        [GROUP_WSREP_COMPONENT] = "wsrep_cluster_status",
        [GROUP_WSREP_READY] = "wsrep_ready",
        [GROUP_WSREP_STATE] = "wsrep_local_state_comment",
        [GROUP_NAME] = "group_replication_group_name",
        [GROUP_MEMBER_STATE] = "state",
        [GROUP_MEMBER_ROLE] = "role",
        [GROUP_HAS_MAJORITY] = "majority",
        [GROUP_WSREP_NODE] = "wsrep_gcomm_uuid",
        [GROUP_WSREP_HISTORY] = "wsrep_cluster_state_uuid",
        [GROUP_WSREP_VIEW] = "wsrep_cluster_conf_id",
        [GROUP_WSREP_SIZE] = "wsrep_cluster_size",
        [GROUP_MEMBERS] = "members",
};

/* SHOW is answered outside of Galera's primary component, too, and passes over names that a server does not have. */
static const char ask_variables[] =
        "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('read_only', 'offline_mode', 'wsrep_on',"
        " 'wsrep_reject_queries', 'group_replication_group_name')";
static const char ask_galera[] =
        "SHOW GLOBAL STATUS WHERE Variable_name IN"
        " ('wsrep_cluster_status', 'wsrep_ready', 'wsrep_local_state_comment', 'wsrep_gcomm_uuid',"
        " 'wsrep_cluster_state_uuid', 'wsrep_cluster_conf_id', 'wsrep_cluster_size')";
static const char ask_members[] =
        "SELECT 'state', member_state" MEMBERS " WHERE member_id = @@server_uuid"
        " UNION ALL SELECT 'role', member_role" MEMBERS " WHERE member_id = @@server_uuid"
        " UNION ALL SELECT 'members', MIN(member_id)" MEMBERS
        " UNION ALL SELECT 'majority', IF(2 * SUM(member_state <> 'UNREACHABLE') > COUNT(*), 'YES', 'NO')" MEMBERS;

static bool is(const struct group_facts *facts, enum group_fact fact, const char *value)
{
        return strcasecmp(facts->values[fact], value) == 0;
}

const char *group_question(const struct group_facts *facts, unsigned n_answered)
{
        if (n_answered == 0)
                return ask_variables;
        if (n_answered > 1)
                return NULL;
        if (is(facts, GROUP_WSREP_ON, "ON"))
                return ask_galera;
        return is(facts, GROUP_NAME, "") ? NULL : ask_members;
}

void group_note(struct group_facts *facts, const char *name, const char *value)
{
        for (size_t i = 0; name && value && i < GROUP_FACTS; i++) {
                if (strcasecmp(name, names[i]) != 0)
                        continue;
                snprintf(facts->values[i], sizeof(facts->values[i]), "%s", value);
                charset_make_plain(facts->values[i]);
        }
}

static enum group_standing outside(char *ret_reason, const char *text, const char *value)
{
        snprintf(ret_reason, TEXT_SIZE, "%s%s", text, value);
        return GROUP_OUTSIDE;
}

static enum group_standing judge_galera(const struct group_facts *facts, char *ret_reason)
{
        const char *state = facts->values[GROUP_WSREP_STATE];

        if (!is(facts, GROUP_WSREP_COMPONENT, "Primary"))
                return outside(ret_reason, "it is not in Galera's primary component", "");
        if (!is(facts, GROUP_WSREP_READY, "ON"))
                return outside(ret_reason, "Galera is not ready: its state is ", state);
        if (!is(facts, GROUP_WSREP_REJECTS, "NONE"))
                return outside(ret_reason, "wsrep_reject_queries is ",
                               facts->values[GROUP_WSREP_REJECTS]);
        if (!is(facts, GROUP_READ_ONLY, "OFF"))
                return GROUP_BYSTANDER;
        if (is(facts, GROUP_WSREP_STATE, "Synced"))
                return GROUP_WRITER;
        snprintf(ret_reason, TEXT_SIZE, "it is not synced: its state in Galera is %s", state);
        return GROUP_DONOR;
}

static enum group_standing judge_member(const struct group_facts *facts, char *ret_reason)
{
        if (is(facts, GROUP_MEMBER_STATE, ""))
                return outside(ret_reason, "Group Replication is not started", "");
        if (!is(facts, GROUP_MEMBER_STATE, "ONLINE"))
                return outside(ret_reason, "its state in the group is ",
                               facts->values[GROUP_MEMBER_STATE]);
        /* A primary that is cut off from its group still reports the role PRIMARY. */
        if (!is(facts, GROUP_HAS_MAJORITY, "YES"))
                return outside(ret_reason, "it cannot reach a majority of its group", "");
        /* One that was just elected is read-only until it has applied what the last one wrote. */
        return is(facts, GROUP_MEMBER_ROLE, "PRIMARY") && is(facts, GROUP_READ_ONLY, "OFF")
                       ? GROUP_WRITER
                       : GROUP_READER;
}

enum group_standing group_judge(const struct group_facts *facts, char ret_reason[static TEXT_SIZE])
{
        ret_reason[0] = '\0';
        if (is(facts, GROUP_OFFLINE_MODE, "ON"))
                return outside(ret_reason, "offline_mode is ON", "");
        if (is(facts, GROUP_WSREP_ON, "ON"))
                return judge_galera(facts, ret_reason);
        if (!is(facts, GROUP_NAME, ""))
                return judge_member(facts, ret_reason);
        return outside(ret_reason, "it runs neither Galera nor Group Replication", "");
}

static uint32_t add_fact(uint32_t hash, const struct group_facts *facts, unsigned fact)
{
        return crc32c(hash, facts->values[fact], strlen(facts->values[fact]) + 1);
}

/* A cluster's name or UUID would not do: a server keeps it when it is bootstrapped a second time. */
uint32_t group_id(const struct group_facts *facts)
{
        uint32_t hash = is(facts, GROUP_WSREP_SIZE, "1") ? add_fact(0, facts, GROUP_WSREP_NODE) : 0;

        for (unsigned fact = GROUP_WSREP_HISTORY; fact < GROUP_FACTS; fact++)
                hash = add_fact(hash, facts, fact);
        return hash;
}
