/* What a member of a Galera cluster or of Group Replication says about itself, and what that means for clients. */
#pragma once

#include <stdbool.h>

#include "actions/agent/settings.h"

enum group_fact {
        GROUP_READ_ONLY,
        GROUP_OFFLINE_MODE,
        GROUP_WSREP_ON,
        GROUP_WSREP_REJECTS,
        GROUP_WSREP_COMPONENT,
        GROUP_WSREP_READY,
        GROUP_WSREP_STATE,
        GROUP_NAME,
        GROUP_MEMBER_STATE,
        GROUP_MEMBER_ROLE,
        GROUP_HAS_MAJORITY,
        GROUP_FACTS,
};

/* In the server's words; empty where it has said nothing. */
struct group_facts {
        char values[GROUP_FACTS][NAME_SIZE];
};

enum group_standing {
        GROUP_OUTSIDE, /* no part of a cluster that works */
        GROUP_READER, /* its cluster would make it a primary */
        GROUP_BYSTANDER, /* read-only, and stays so */
        GROUP_DONOR, /* accepts writes, but may be behind or hold them up: better than nobody */
        GROUP_WRITER,
};

/* The statement to send when @n_answered have given @facts; NULL if all is known. Its rows are a name and a value. */
const char *group_question(const struct group_facts *facts, unsigned n_answered);

/* Takes one such row. Either may be NULL. */
void group_note(struct group_facts *facts, const char *name, const char *value);

/* @ret_reason is what is wrong, or empty. */
enum group_standing group_judge(const struct group_facts *facts, char ret_reason[static TEXT_SIZE]);
