/* Handles of the client library, which may be the copy in failoverd's Debian package. */
#include "actions/mysql/base/base.h"

#include <dlfcn.h>
#include <mysqld_error.h>
#include <string.h>

#include "election/base/words.h"
#include "system/files.h"

MYSQL *client_new(void)
{
        MYSQL *m = mysql_init(NULL);
        char plugins[PATH_SIZE];
        Dl_info library;

        if (!m || !dladdr(mysql_get_client_info(), &library))
                return m;
        /* The copy would look in the system's folder for the plugin by which MySQL checks passwords. */
        words_print(plugins, sizeof(plugins), "%.*sclient-plugins",
                    (int)(basename(library.dli_fname) - library.dli_fname), library.dli_fname);
        if (file_exists(plugins))
                (void)mysql_options(m, MYSQL_PLUGIN_DIR,
                                    plugins); /* on failure, the login's error names the plugin */
        return m;
}

/* MySQL hides that an account is missing by giving it a random plugin, and 8.4 has this one turned off. */
const char *client_error(MYSQL *m)
{
        if (mysql_errno(m) == ER_PLUGIN_IS_NOT_LOADED &&
            strstr(mysql_error(m), "mysql_native_password"))
                return "Access denied: failoverd's account is missing, or uses a plugin that is turned off";
        return mysql_error(m);
}
