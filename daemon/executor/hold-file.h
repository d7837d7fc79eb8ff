/*
 * run_dir/SERVICE.hold: what a successor of this boot must know to go on with a hold where an earlier executor was.
 */
#pragma once

struct service;

enum hold_file {
        HOLD_FILE_NONE, /* no file, or one of another boot, or of no use */
        HOLD_FILE_LIVE, /* read into the service: its time is not over */
        HOLD_FILE_OVER, /* read into the service: its time is over */
};

/* Reads the hold of @s, and all that is held. */
enum hold_file hold_file_read(struct service *s);

/* Writes both, as a whole or not at all: who finds an older file lets go earlier. What fails is logged. */
void hold_file_write(struct service *s);

void hold_file_remove(struct service *s);

/* Leaves the file to a successor. */
void hold_file_close(struct service *s);
