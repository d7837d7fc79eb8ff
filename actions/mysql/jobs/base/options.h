/* What a server would be started with: its option files, read by its own program. */
#pragma once

#include "actions/mysql/base/dialect.h"

enum { LAYOUT_OPTIONS = 3 };

/* An option with which a server cannot be a member. */
struct refused_option {
        const char *name, *why;
};

struct options {
        const struct dialect *dialect;
        bool has_log; /* the binary log */
        bool has_server_id; /* one of its own */
        bool runs_events;
        bool waits_for_standbys; /* with each commit */
        const char *missing; /* a line that the option files need; or NULL */
        char flaw[TEXT_SIZE]; /* an error that the program prints and goes on; or empty */
        /* that are not so; NULL at the end */
        const struct advised_option *advised[ADVISED_OPTIONS_MAX + 1];
        char listen[TEXT_SIZE]; /* addresses, separated by commas; empty: all */
        struct member admin; /* where a full server still lets somebody in; port 0: nowhere */
        char log_base[PATH_SIZE]; /* the path of the binary log, without a number */
        char log_index[PATH_SIZE], relay_index[PATH_SIZE]; /* list the files of a log; or empty */
        char error_log[PATH_SIZE]; /* empty: standard error */
        char parallel_mode[NAME_SIZE]; /* of MariaDB's applier */
        const struct refused_option *refused; /* the first one that is set; or NULL */
        /* as arguments: what a data directory is made with, for good */
        char layout[LAYOUT_OPTIONS][PATH_SIZE];
        unsigned version; /* of the program: 101119 */
        char unclonable[TEXT_SIZE]; /* why a clone would lack data or keys; or empty */
};

/* Returns 0, or fails the job with what the program complained about. */
int options_read(struct work *w, struct options *ret);

/*
 * Fails the job if a server needs something for good that its option files do not have: whoever starts it next is to get
 * one that is closed, and that can be followed.
 */
int options_check(struct work *w);

/* All options of the files as arguments, in their order; @ret is allocated or NULL. Returns 0, or fails the job. */
int options_list(struct work *w, char **ret);

/*
 * @ret is an option of the files that keeps changes from the standbys, or NULL. Returns 0, or fails
 * the job.
 */
int options_find_filter(struct work *w, const char **ret);

/* Whether @path is below the data directory, so that a clone replaces it. */
bool options_is_in_data(const struct work *w, const char *path);

/* Fails the job if dialect.validate finds a mistake. It knows no plugin that a statement has installed. */
int options_validate(struct work *w, const struct dialect *d);

/* What the program here is, which a server that does not run cannot be asked. Returns 0, or fails the job. */
int options_find_dialect(struct work *w, const struct dialect **ret);
