/*
 * The terminal of failoverctl and the command that it runs. The command leads a process group, and a
 * terminal talks to one group only: so it is lent to the command, as a shell does with its jobs.
 */
#pragma once

#include <stdbool.h>
#include <sys/types.h>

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
