/*
 * What can make a standby differ from its master while their GTIDs agree. A table without
 * transactions is "fragile": a crash can leave rows in it that are in no binary log, and MySQL's
 * clone plugin does not copy it.
 */
#pragma once

#include "actions/mysql/jobs/base/sql.h"

enum { HAZARDS_LIST_SIZE = 100 };

/* Whether there are fragile tables, by their files. @ret is like "shop.log (MyISAM) and 3 more". */
bool hazards_find_tables(const char *data_dir, char ret[static HAZARDS_LIST_SIZE]);

/* For the operator: what is wrong and what to do, or an empty text. */
void hazards_describe_tables(const struct work *w, const struct dialect *d,
                             char ret[static TEXT_SIZE]);
int hazards_describe_accounts(struct work *w, MYSQL *m, char ret[static TEXT_SIZE]);
/* MEMORY tables have no files, so the server looks at every table: not for periodic use. */
int hazards_describe_memory(struct work *w, MYSQL *m, char ret[static TEXT_SIZE]);

/* Fails the job if the primary @there has tables that MySQL's clone plugin would leave empty. */
int hazards_check_donor(struct work *w, MYSQL *there);

/* Before a server starts: marks the data if the last one crashed with fragile tables. */
int hazards_note_crash(struct work *w);

/* Fails the job, as diverged, if the data have that mark. A clone removes it. */
int hazards_refuse_torn(struct work *w);

/* The data become the master's as they are. */
int hazards_accept_torn(struct work *w);
