/* What our accounts may do in the database, and no more. */
#pragma once

/* Names as GRANT takes them and as information_schema shows them, separated by ", ". */
struct right {
        const char *names;
        const char *on;
        /* versions that have it: from the first on, and before the second; 0: all */
        unsigned since, until;
};

/* Of one family of servers; NULL at the end of its lists. */
struct rights {
        const char *client; /* the program that takes the statements */
        const char *const *preparation; /* statements before the accounts; or NULL */
        /* how an account is that a user of the operating system has, and nobody else */
        const char *by_socket;
        const char *password_options; /* exempt an account from expiry and from rules on reuse */
        const struct right *agent; /* of the user who owns the server, through its socket */
        /* what the agent needs besides to run events on the master; NULL: nothing */
        const char *scheduler;
        const struct right *members; /* of replication_user, from each member's address */
        /* what that one needs besides to see how a server is, also a full one */
        const struct right *monitor;
        /* what the agent needs besides for that; NULL: there is none */
        const struct right *flashback;
};

extern const struct rights rights_mariadb, rights_mysql;

/* The first one from @right on that servers of @version have; NULL behind the last. */
const struct right *right_for(const struct right *right, unsigned version);
