/*
 * Whoever pauses the replay of a delayed standby wants data that the next WAL destroys, and PostgreSQL
 * forgets a pause when it restarts. So a paused standby gets the longest possible delay in its files.
 * That holds replay up, whoever starts the server, until the agent has paused it again.
 */
#pragma once

#include "actions/agent/work.h"

/* Brings the files into line with the pause, or after a restart the pause with the files. */
work_job work_keep_pause;

/* The text of a postgresql.auto.conf without that delay; free() it. */
char *pause_without_hold(const char *text);
