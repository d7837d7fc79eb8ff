/* The administrator's settings. "postgres -C" cannot tell them where ours override them. */
#pragma once

/*
 * The text of @path, a postgresql.conf, with each included file in its place, except WORK_REPLICATION_CONF.
 * A file that cannot be read counts as empty. free() the result.
 */
char *includes_read(const char *path);
