/*
 * The guard of a script: the process that leads its group, and does nothing but wait. As long as the
 * executor lives, that one ends the group when its time is over; when it is gone, however it ended,
 * the guard does.
 */
#pragma once

/* The program that starts handlers becomes a guard by: CHILD_GUARD_OPTION GRACE_MSEC PROGRAM [ARGUMENT]... */
#define CHILD_GUARD_OPTION "--guard"

/*
 * The first thing in the main() of such a program. Returns if these are not the arguments of a guard. Else
 * this process, which leads a group and has a pipe as its standard output, runs the program as its child,
 * and ends as that does; or, when nobody reads the pipe any more, with the whole group, which gets
 * SIGTERM, and SIGKILL after the grace.
 */
void child_guard_main(int argc, char **argv);
