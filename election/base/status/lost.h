/* The files of a loss, which an agent writes and failoverctl reads. They differ only in their suffixes. */
#pragma once

#define LOST_DIR "lost" /* in the agent's state directory */

#define LOST_LIST ".jsonl" /* of the transactions; locked by flock() until the rows are saved */
#define LOST_SQL ".sql" /* all their rows */
#define LOST_SQL_PART ".incomplete" /* some of them, if not all could be kept */
#define LOST_ACKNOWLEDGED ".acknowledged" /* empty; failoverctl creates it */
