/*
 * Processes, as /proc shows them. A number alone may belong to another process a moment later; with
 * the start it is unique until the next boot. Nothing here waits for a disk.
 */
#pragma once

#include <dirent.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* The next process of @proc, an opened "/proc"; 0 behind the last. */
pid_t proc_next(DIR *proc);

/* Start of process @pid in clock ticks since boot; 0 if it is gone, or has ended and is not waited for. */
uint64_t proc_start(pid_t pid);

/* Both proc_start() and proc_is_stopped(), from one reading. */
uint64_t proc_look(pid_t pid, bool *ret_stopped);

/* Who has started it; 0 likewise. */
pid_t proc_parent(pid_t pid);

/* Whether it waits for something in a way that a signal would end. */
bool proc_is_asleep(pid_t pid);

/* Whether it runs, or waits only for a processor. */
bool proc_is_runnable(pid_t pid);

/* Whether it is stopped by a signal or a tracer. */
bool proc_is_stopped(pid_t pid);

/*
 * Whether it was killed and has not ended yet: a system call keeps it, and it will never return from that to its
 * program.
 */
bool proc_is_doomed(pid_t pid);

/* The command line, with its blanks at the end cut; servers write what they do there. */
void proc_title(pid_t pid, char *ret, size_t size);

/* A figure that grows with what @pid does: one for each 10 ms of processor time, 10 KiB written or 240 KiB read. */
uint64_t proc_work(pid_t pid);

/* Whether it waits in a way that no signal ends. */
bool proc_awaits_disk(pid_t pid);

/* How often @pid has gone to sleep by itself; 0 if that cannot be seen. */
uint64_t proc_naps(pid_t pid);

/* Reads a small file of /proc/PID, with a NUL behind it. Returns its length, or a negative errno. */
ssize_t proc_read(pid_t pid, const char *name, char *ret, size_t size);

/* The target of a link of /proc/PID, "exe" or "cwd"; empty if it cannot be read. */
void proc_read_link(pid_t pid, const char *name, char *ret, size_t size);
