/*
 * A write with its flush on the disks of a data directory, as a commit needs it. It may hang for as long as
 * the disk does, so it runs in a child; what it finds comes as lines, for disk_write_parse().
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* What one line says. */
struct disk_report {
        bool on_log; /* about the log's separate disk, not the data directory's */
        bool over; /* the write has ended; otherwise it begins, and the rest is unset */
        int error; /* a negative errno, or 0 */
        uint64_t size; /* bytes of the disk */
        uint64_t room; /* of them, what the database may still use */
        uint64_t segment; /* bytes of a file of the log */
};

/* The child. @arg: the agent. */
int disk_write(void *arg);

/* Returns 0, or -EINVAL if @line is something else. */
int disk_write_parse(const char *line, struct disk_report *ret);
