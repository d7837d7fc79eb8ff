/* Orders and refused attempts, for the journal and the history. */
#pragma once

#include "daemon/access/policy.h"
#include "daemon/api/internal.h"
#include "daemon/tls/tls.h"

enum {
        AUDIT_TEXT_SIZE = 240,
        AUDIT_REFUSALS_MAX = 100, /* that are recorded in a minute; the others are counted */
        AUDIT_REFUSALS_EACH_MAX = 20, /* of them, from one address */
};

/* The refusals of one kind in the minute that the first of them has begun. */
struct audit_minute {
        struct instant end;
        json_t *by_address; /* how many; NULL: there were none */
        uint64_t n_recorded, n_left_out;
};

struct audit {
        struct engine *engine;
        uint64_t n_orders, n_refused; /* since the start */

        /* Apart: a member with a bad certificate tries all the time, and must not hide wrong passwords. */
        struct audit_minute access, tls;
};

struct audit_entry {
        struct caller who;
        struct address from;
        char service[NAME_SIZE]; /* empty: the cluster */
        bool is_gossip; /* such orders may be many, and must not push others out of the history */
        char what[AUDIT_TEXT_SIZE];

        /* Only for the commands in commands.c. */
        const char *command;
        char node[NAME_SIZE]; /* whom it is about, or empty */
        char words[AUDIT_TEXT_SIZE];
        uint64_t index; /* of the log, when it came */
};

/* Says in @e what @r asks for, without its secrets. Its parameters are read if @is_order. */
void audit_describe(const struct api *a, const struct http_request *r, bool is_order,
                    struct audit_entry *e);
/* Completes @e, which has its "what", if that is a command that the history shows to everybody. */
void audit_name_command(const struct api *a, struct audit_entry *e);
/* Whether an answer says that the order has changed something. */
bool audit_took_effect(int status, const void *body, size_t n);
/* The result of an order by its answer; @status 0: the client has gone before. Returns @ret. */
const char *audit_result(int status, const void *body, size_t n, char ret[static AUDIT_TEXT_SIZE]);

void audit_order(struct audit *a, const struct audit_entry *e, const char *result);
void audit_refusal(struct audit *a, const struct audit_entry *e, const char *why);

/* What TLS has refused, for the history alone: it counts them and tells the journal by itself. */
void audit_tls_request(struct audit *a, const struct audit_entry *e, const char *why);
void audit_tls_connection(void *audit, const struct tls_party *who, const char *why);

void audit_second(struct audit *a);
void audit_done(struct audit *a);
