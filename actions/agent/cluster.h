/* The processes of one server: those that run its program in the data directory. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

enum {
        CLUSTER_PROCESSES_MAX =
                4096, /* what one scan returns; a kill is repeated until none is left */
};

/* How the processes of a server are told from all others. */
struct cluster_signs {
        const char *const *programs; /* the names of its program, NULL at the end */
        /* whether @pid is a child of a server, such as a backend; NULL if the server has none */
        bool (*is_child)(pid_t pid);
        /*
         * Whether it has the files in @data_dir open; for a server whose working directory nobody may see, because a
         * service manager gave it capabilities. NULL: there are no such.
         */
        bool (*has_open)(const char *data_dir, pid_t pid);
        /* whether @pid only writes logs and ends by itself, so that nobody waits for it; or NULL */
        bool (*is_harmless)(pid_t pid);
};

enum cluster_owner {
        CLUSTER_NOBODY, /* no such process, a zombie, or one that has nothing to do with us */
        CLUSTER_OURS, /* runs the server in @data_dir as our user */
        CLUSTER_FOREIGN, /* runs the server as another user */
};

/* Whether @path, as /proc/PID/exe shows it, is the server's program, replaced since or not. */
bool cluster_is_program(const struct cluster_signs *signs, const char *path);

/* Whose process @pid is. @data_dir is a real path, without symbolic links. */
enum cluster_owner cluster_process_owner(const struct cluster_signs *signs, const char *data_dir,
                                         pid_t pid);

/* Whether @pid is our user's, and certainly no server in @data_dir; with NULL, no server at all. */
bool cluster_process_is_other(const struct cluster_signs *signs, const char *data_dir, pid_t pid);

/*
 * The processes of the cluster in @data_dir (a real path) that are ours, not dead, and not harmless. A child of an
 * agent that is about to become a server counts. Returns how many are in @ret of CLUSTER_PROCESSES_MAX, or a
 * negative errno.
 */
int cluster_processes(const struct cluster_signs *signs, const char *data_dir, pid_t *ret);

/* Whether children of a server are left, but no main process. */
bool cluster_is_orphaned(const struct cluster_signs *signs, const char *data_dir);

/* A process that @parent has started, for example its restore_command; 0 if there is none. */
pid_t cluster_process_command(pid_t parent);
