/* Who is connected to the server here. */
#pragma once

#include "actions/mysql/jobs/base/sql.h"

/* Ends all connections but those of replication and of this agent. */
int clients_end(struct work *w, MYSQL *m);

/* The same, but a statement that would leave a table damaged comes to its end first. */
int clients_end_softly(struct work *w, MYSQL *m);

/* Also those of the agent's account, which an administrator may use as well; all but @m. */
int clients_end_all(struct work *w, MYSQL *m);

/* The same, but for that of the health check. */
int clients_end_for_promotion(struct work *w, MYSQL *m);

/* Runs @statement of a promotion. If a lock holds it up, as that of a backup does, the clients are ended. */
int clients_overrule(struct work *w, MYSQL *m, const char *statement);

/* Ends those of the standbys, which come back within a second. */
int clients_end_standbys(struct work *w, MYSQL *m);

/* Ends those whose numbers are the answer to @question. */
int clients_end_listed(struct work *w, MYSQL *m, const char *question);
