/* All gates of this failoverd: whether the kernel allows them, and what others do to them. */
#pragma once

#include <event2/event.h>

#include "daemon/executor/gate/names.h"
#include "system/loop.h"

struct executor;

struct gates {
        struct netlink_filter *filter; /* NULL: the kernel has none */
        struct event *changed;
        struct loop_timer turn;
        char prefix[GATE_PREFIX_SIZE];
        bool is_available;
        int sweep_error; /* a table may be left that blocks clients */
};

/* Cannot fail: without gates, the other deadlines remain. Call it before holds are adopted. */
void gates_open(struct executor *x);

/* Sets the gates of the adopted holds, and removes all that are left over. */
void gates_begin(struct executor *x);

/* After a reload. */
void gates_configure(struct executor *x);

/* Call it periodically. It follows the members and the servers' listeners, and retries. */
void gates_check(struct executor *x);

/* Updates the gates after all deadlines that are due, but before new messages are read. */
void gates_update_soon(struct executor *x);

/* The same, but after those messages. */
void gates_update_later(struct executor *x);

void gates_close(struct executor *x);

/* "failoverd --has-gates". False if the kernel cannot be asked. */
bool gates_exist(void);

/* "failoverd --remove-gates". Returns the exit status. */
int gates_remove_all(void);
