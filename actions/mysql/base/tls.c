/* The library's defaults have changed with its versions, so every option is set. */
#include "actions/mysql/base/base.h"

#include <errmsg.h>
#include <stdlib.h>

enum { SECURE_TRANSPORT_REQUIRED = 3159 };

static bool set_path(MYSQL *m, enum mysql_option option, const char *path)
{
        return path[0] == '\0' || mysql_options(m, option, path) == 0;
}

bool tls_apply(MYSQL *m, const struct tls_files *files, enum tls_mode mode)
{
        const my_bool is_on = (my_bool)(mode != TLS_DISABLE),
                      verifies = (my_bool)(mode == TLS_VERIFY);

        if (mysql_options(m, MYSQL_OPT_SSL_ENFORCE, &is_on) != 0 ||
            mysql_options(m, MYSQL_OPT_SSL_VERIFY_SERVER_CERT, &verifies) != 0)
                return false;
        if (!is_on)
                return true;
        /* Without a CA, each login would parse all those of the system. */
        return setenv("SSL_CERT_FILE", "/dev/null", 1) == 0 &&
               set_path(m, MYSQL_OPT_SSL_CA, verifies ? files->rootcert : "") &&
               set_path(m, MYSQL_OPT_SSL_CERT, files->cert) &&
               set_path(m, MYSQL_OPT_SSL_KEY, files->key);
}

bool tls_is_error(unsigned error)
{
        return error == CR_SSL_CONNECTION_ERROR || error == SECURE_TRANSPORT_REQUIRED;
}
