/* The versions of PostgreSQL that are supported, and how they differ. */
#include "actions/postgres/version.h"

#include <stddef.h>

/* clang-format off */
static const struct version_facts table[] = {
        /*      rewind  no          dbname  archive  transaction  terminate  crash_sync
                config  checkpoint          library  timeout      waits                  */
        { 13,   false,  false,      false,  false,   false,       false,     "" },
        { 14,   false,  false,      false,  false,   false,       true,      "recovery_init_sync_method = syncfs" },
        { 15,   true,   false,      false,  true,    false,       true,      "recovery_init_sync_method = syncfs" },
        { 16,   true,   true,       false,  true,    false,       true,      "recovery_init_sync_method = syncfs" },
        { 17,   true,   true,       true,   true,    true,        true,      "recovery_init_sync_method = syncfs" },
        { 18,   true,   true,       true,   true,    true,        true,      "recovery_init_sync_method = syncfs" },
};
/* clang-format on */

const struct version_facts *version_facts(unsigned major)
{
        for (size_t i = sizeof(table) / sizeof(table[0]); i > 0; i--)
                if (table[i - 1].major <= major)
                        return &table[i - 1];
        return NULL;
}

const char *version_session_options(const struct version_facts *facts)
{
        return facts->transaction_timeout ? " -c transaction_timeout=0" : "";
}
