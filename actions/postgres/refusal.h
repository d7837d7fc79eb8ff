/* Why a server does not let a connection of ours in. */
#pragma once

#include <libpq-fe.h>

#include "actions/postgres/own-settings.h"

enum refusal {
        REFUSAL_NONE, /* no refusal: it is down, starting, recovering or shutting down */
        REFUSAL_DATABASE, /* there is no such database, or it takes no connections */
        REFUSAL_ACCESS, /* pg_hba.conf has no line for us, or our credentials fail */
        REFUSAL_FULL, /* a limit on connections is reached */
        REFUSAL_OTHER,
};

/*
 * Reads why @conn has failed, and what was said about it. Only with PQERRORS_VERBOSE, set before the server has
 * answered, is there an SQLSTATE to go by: its words are in any language.
 */
enum refusal refusal_read(const PGconn *conn, char ret_text[static TEXT_SIZE]);
