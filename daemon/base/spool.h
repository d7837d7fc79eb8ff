/*
 * Standard error behind a thread. It may be a file on a disk that hangs, or a pipe that nobody
 * reads, and a process that keeps deadlines must not wait for it.
 */
#pragma once

#include <stddef.h>

enum { SPOOL_LINE_MAX = 4096 };

/*
 * Starts the thread, which ends with the process. Call it once, after dropping privileges. Without
 * the thread, and in a forked child, spool_write() writes by itself.
 */
void spool_start(void);

/*
 * Writes one line, and normally returns when that is done. If standard error does not keep up, the
 * line waits in a queue of a few hundred lines, or is dropped if the queue is full.
 */
void spool_write(const char *line, size_t n);
