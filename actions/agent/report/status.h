/* What the agent tells of the server, when it changes and from time to time. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "actions/agent/settings.h"
#include "election/base/endpoint.h"
#include "election/base/gtid.h"
#include "election/base/status/facts.h"

struct agent;

enum { STATUS_LISTENERS_MAX = 8 };

/* See docs/agent-protocol.md. */
struct status {
        const char *state;
        const char *role;
        bool writable, healthy, streaming, frozen, needs_rewind;
        struct database_facts facts;
        const char *disk;
        char reason[TEXT_SIZE];
        pid_t postmaster;
        uint64_t postmaster_start;
        char system_id[24];
        uint32_t timeline;
        uint64_t lsn, replayed, epoch;
        /* of databases that have them: all transactions, as the server prints them */
        char gtid[GTID_TEXT_SIZE];
        char upstream[ADDRESS_SIZE];
        unsigned version;
        struct endpoint listeners[STATUS_LISTENERS_MAX];
        size_t n_listeners;
};

/* Sends the status if it differs from the last one, or if @always. */
void status_send(struct agent *a, bool always);
/* At each health_interval: sends the status, unless a master's acks say as much. */
void status_repeat(struct agent *a);
