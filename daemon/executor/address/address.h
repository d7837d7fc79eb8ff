/* The addresses of a service. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "conf/conf.h"
#include "daemon/executor/holding.h"
#include "system/loop.h"

struct executor;
struct gate_addresses;
struct service;

/* L11: an address is added only if this much is left before it must be gone. */
#define ADDRESS_BUDGET (20 * USEC_PER_MSEC)

struct address_slot;

struct addresses {
        struct holding holding;
        struct address_slot *list[CONF_VIPS_MAX];
        size_t n;
        struct address_slot *next[CONF_VIPS_MAX]; /* between addresses_change() and its end */
        size_t n_next;
        bool wanted;
        bool present; /* in place, and reached there: as the engine was told */
        /* why they are not present, or why they could not be; empty: nothing is in the way */
        char problem[REASON_SIZE];
        bool is_foreign_told; /* the log knows that one cannot be removed */
        bool has_saved_hook_routes; /* since failoverd has started */
        void (*look)(struct service *s); /* when one of them has a reason by itself */
};

/* Opens the sockets and reads what is there. Must precede the drop of privileges. */
int addresses_open(struct executor *x);
void addresses_close(struct executor *x);

int addresses_new(struct service *s);
void addresses_done(struct service *s);

/*
 * Puts them in place, read back and announced. Returns 0, or an error with words in @ret_error: then it is tried again
 * until addresses_remove().
 */
int addresses_add(struct service *s, char *ret_error, size_t size);

/* Takes them away. 0: proved gone. Else words in @ret_error. */
int addresses_remove(struct service *s, char *ret_error, size_t size);

/* Whether @address was added to this host outside failoverd. */
bool addresses_is_foreign(const struct service *s, const struct address *address);
/* Whether a master takes foreign addresses over in place. Who asks for that stops their program first. */
bool addresses_are_inherited(const struct service *s);

/*
 * The kernel sends a reset only from an address that is here, and only along a route. So this puts back the addresses
 * in @which, with their routes, for a second at most. The gate must stop them. Nothing is announced.
 */
void addresses_lend(struct service *s, const struct gate_addresses *which);

/* Undoes that, and must follow in the same turn of the loop. After an error the gate must stay. */
int addresses_end_loan(struct service *s);

/* Tells the neighbours that the member's own address is here, and not on a copy of this machine. */
void addresses_announce_own(struct executor *x);

/* A hook has ended: the routes that start at the addresses now will come back with them. */
void addresses_save_hook_routes(struct service *s);

/* After a suspension: they are put in place and announced again. */
void addresses_resume(struct service *s);

/* A newer hold: the kernel's lifetimes are renewed. */
void addresses_refresh(struct service *s);
/* Between holds: a lifetime is rounded down, and would end before the hold does. */
void addresses_check(struct service *s);

/* Tells the engine whether they are in place, and what is in the way of that. */
void addresses_report(struct service *s);

/* Looks at those that something has happened to, puts back what is missing, and tells the engine what has changed. */
void addresses_look(struct service *s);

/* address-leftover.c: addresses that an earlier life of this program has left on the host. */

/* Removes every address of ours but those of adopted holds. */
void addresses_clean(struct executor *x);

/* address-reload.c: another configuration for the addresses of a service. */

/*
 * Begins to go by the addresses of @next: what is new is put in place if the service is served here. The same
 * addresses are not touched. Returns 0, or an error with words in @ret_error; addresses_change_end() follows in
 * both cases.
 */
int addresses_change(struct service *s, const struct conf_service *next, char *ret_error,
                     size_t size);
/* Takes the others away if the change is taken, else what was new. */
void addresses_change_end(struct service *s, bool is_taken);

/* address-stray.c: a witness never holds a virtual IP, so one that it has is a fault. */

/* On a witness, tells the engine which services have a virtual IP on this host. */
void addresses_tell_strays(struct executor *x);

/* address-tickle.c: the connections that the previous master has left open. */

/* The engine's message "tickle", which is always answered. Entries for other addresses are skipped. */
void addresses_tickle(struct service *s, const json_t *message);

/* address-conflict.c: other hosts that have our addresses. */

/* Starts zeroed. */
struct conflicts {
        struct loop_timer timer;
        int fds[2]; /* for IPv4 and IPv6 */
        bool has_asked;
        char text[REASON_SIZE]; /* the first conflict of the last round, or "" */
};

/* An address has come to this host. */
void conflicts_look_soon(struct executor *x);
void conflicts_tell(struct executor *x);
void conflicts_done(struct conflicts *c);
