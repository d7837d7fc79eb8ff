/* What the commands for locks and elections share. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "daemon/failoverctl/ctl.h"
#include "election/base/time.h"

/*
 * --- terminal.c: The terminal of failoverctl and the command that it runs. The command leads a
 * process group, and a terminal talks to one group only: so it is lent to the command, as a shell
 * does with its jobs.
 */

struct terminal {
        int fd; /* -1: there is none */
        bool is_lent; /* a command begins in the foreground, because we are there */
};

void terminal_open(struct terminal *ret);
void terminal_close(struct terminal *t);
/* For the command itself, before it begins: it leads its group, and ignores or blocks SIGTTOU. */
void terminal_enter(const struct terminal *t);
/*
 * The terminal has stopped @command by @number. Stops us and all that was started with us, so that the shell
 * has its turn, and lets the command go on as soon as the shell lets us.
 */
void terminal_pause(struct terminal *t, pid_t command, int number);
/*
 * The command has ended with @status, as waitpid() has it. Ctrl-C has reached only the command: those who were
 * started with us, a script perhaps, hear of it now.
 */
void terminal_take_back(struct terminal *t, int status);

/*
 * --- guard.c: The guard: a process beside failoverctl that runs a command and ends it, with all
 * that it has started, when its time is over, when it is told to, or when failoverctl is gone. It
 * has its own timer on the lease clock, so that it does not depend on failoverctl being alive or
 * awake.
 */

/* Until when the command may run, as instants of the lease clock. */
struct guard_times {
        struct instant term_at; /* SIGTERM */
        struct instant kill_at; /* SIGKILL */
        usec_t grace; /* between the two, when it is ended earlier */
};

struct guard {
        pid_t pid; /* of the guard */
        pid_t command; /* and of its command, which leads a process group; 0: not yet known */
        int socket;
        uint64_t started; /* ticks of the kernel's clock; what the command starts is not older */
        struct terminal terminal;
        int stopped; /* the signal by which the terminal has stopped the command; 0: it runs */
};

enum guard_news {
        GUARD_NOTHING,
        GUARD_ENDED, /* nothing of the command is left */
        GUARD_DIED, /* the guard itself is gone: use guard_kill() */
};

/* Starts the command, with the environment of this process. Returns 0 or a negative errno. */
int guard_start(struct guard *g, char **program, struct guard_times times);
/* Moves the deadlines; nothing is given back to a command that is already being ended. */
void guard_hold(struct guard *g, struct guard_times times);
/* Ends the command: SIGTERM, and SIGKILL after the grace or at its deadline; at once if @hard. */
void guard_end(struct guard *g, bool hard);
/* Takes a report without waiting. @ret_status is that of waitpid() if it is GUARD_ENDED. */
enum guard_news guard_read(struct guard *g, int *ret_status);
/*
 * The last hand, when the guard is gone or does not answer: kills it and all that it left. Returns
 * whether nothing is left; otherwise call it again.
 */
bool guard_kill(struct guard *g);
/* The command was stopped (@g->stopped): so are we, until both may go on. */
void guard_pause(struct guard *g);
/* The command has ended with @status. Takes the guard's own exit status and closes the socket. */
void guard_done(struct guard *g, int status);

/* What goes over the socket, one packet each; truths are whole numbers, so that nothing is padded. */
struct guard_order {
        struct guard_times times;
        unsigned end;
        unsigned hard;
};

struct guard_report {
        pid_t command;
        unsigned ended;
        int status;
        int stopped; /* as that of struct guard */
};

/* The guard's own side: never returns. */
_Noreturn void guard_run(int socket, char **program, struct guard_times times,
                         const struct terminal *terminal);
/*
 * Sends @number to all children of this process but @except that have not started before @since. Returns how
 * many there are, or a negative errno if they cannot be listed.
 */
int guard_signal_children(int number, pid_t except, uint64_t since);
/* When a child of ours has started, in ticks of the kernel's clock. */
uint64_t guard_started(pid_t child);

/*
 * --- lock.c: What locks and elections have in common: a turn that is waited for, kept, and given
 * back.
 */

struct lock_kind {
        const char *folder; /* of names that do not begin with a slash */
        const char *variable; /* of the name, in the command's environment */
        bool shows_value; /* beside the key, when there is no command */
};

/* Runs the command of the command line during a turn of the name that stands there. */
enum ctl_exit lock_run(struct ctl *c, const struct lock_kind *kind, const char *value);

/*
 * --- ticket.c: A ticket: a key with a TTL in the directory of a lock or an election. Who has the
 * oldest one, by the index at which it was made, has the turn, until the ticket is gone.
 */

enum ticket_outcome {
        TICKET_OURS,
        TICKET_GONE, /* it is certainly not there any more, or not ours */
        TICKET_UNKNOWN, /* nobody could confirm it */
        TICKET_WOKEN, /* one of the wakes of @c ended the question */
        TICKET_REFUSED, /* there can be none; a complaint was made */
};

struct ticket {
        struct ctl *c;
        char directory[CTL_KEY_MAX + 1];
        char key[CTL_KEY_MAX + 1];
        const char *value; /* not empty; borrowed */
        usec_t ttl;
        usec_t timeout; /* of each question */
        struct instant limit; /* no question lasts longer than that */
        uint64_t epoch; /* the index at which it was made; 0: there is none */
        struct instant stamp; /* read before the last accepted request for it was sent */
};

/* Who is before us, as ticket_look() found it. */
struct ticket_place {
        bool is_first;
        char before[CTL_KEY_MAX + 1]; /* the key just before ours */
        uint64_t index; /* where the store stood */
};

/*
 * @kind is the directory of relative names; the ticket gets a name of its own, which nobody else
 * has. Returns false after a complaint.
 */
bool ticket_init(struct ticket *t, struct ctl *c, const char *kind, const char *name,
                 const char *value, usec_t ttl);
/* Makes the key, or finds that an earlier attempt of ours has made it. */
enum ticket_outcome ticket_draw(struct ticket *t);
/*
 * Gives it its whole TTL again, if it is still the one of @t->epoch. Only an answer that says so
 * moves @t->stamp; the stamp is that of the very request that was answered.
 */
enum ticket_outcome ticket_renew(struct ticket *t);
/* Reads the directory, confirmed by a majority. TICKET_OURS: @ret is valid. */
enum ticket_outcome ticket_look(struct ticket *t, struct ticket_place *ret);
/* Waits for the end of the ticket before ours, or until @then. */
void ticket_wait(struct ticket *t, const struct ticket_place *place, struct instant then);
/* Removes it, if anybody answers; otherwise its TTL does. */
void ticket_leave(struct ticket *t);

/* The oldest ticket among the children of a directory; NULL if there is none. */
const json_t *ticket_oldest(const json_t *directory);
