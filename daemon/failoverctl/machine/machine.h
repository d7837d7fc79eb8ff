/* Whether this machine is fit for its configuration: what "config check" looks at besides the files. */
#pragma once

#include <net/if.h>
#include <stdbool.h>
#include <stddef.h>

#include "daemon/failoverctl/ctl.h"

enum machine_verdict {
        MACHINE_GOOD,
        MACHINE_WRONG,
        MACHINE_UNKNOWN, /* it could not be looked at */
};

struct machine_finding {
        enum machine_verdict verdict;
        char text[512];
};

/* Zero-initialise; release with machine_done(). */
struct machine {
        const struct conf *conf;
        struct machine_finding *list;
        size_t n;
        size_t n_max;
        bool is_tls_unusable; /* a failoverd that starts now would be cut off */
};

void machine_done(struct machine *m);

void machine_find(struct machine *m, enum machine_verdict verdict, const char *format, ...)
        __attribute__((format(printf, 3, 4)));

/* Looks at all of it. */
void machine_look(struct machine *m);

/* The parts. machine-net.c, machine-ports.c, machine-postgres.c, machine-tls.c */
void machine_look_at_addresses(struct machine *m);
void machine_look_at_names(struct machine *m);
void machine_look_at_ports(struct machine *m);
void machine_look_at_tls(struct machine *m);
void machine_look_at_database(struct machine *m, const struct conf_service *s);

/* The interface that would get @v; false if there is none. */
bool machine_find_interface(const struct conf_vip *v, char ret[static IFNAMSIZ]);

/* machine-rivals.c. Only root can ask the neighbours; others find nothing. */

enum { MACHINE_MAC_SIZE = 18 };

bool machine_finds_rival(const struct conf_vip *v, char ret_mac[static MACHINE_MAC_SIZE]);
/* Asks the members of @c whether a host that answers may be the master. */
void machine_look_for_rivals(struct machine *m, struct ctl *c, const struct conf_service *s);

/* The file system of @dir, or of the folder in which it would be made, must have @wanted bytes free. */
void machine_look_at_room(struct machine *m, const char *dir, uint64_t wanted);
