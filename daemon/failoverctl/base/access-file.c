/*
 * Reads an access file, which has all that failoverctl needs on another machine: endpoints, a token and the CA.
 * Readers of PEM skip other lines, so the file itself is given to libcurl as the CA's.
 */
#include <string.h>

#include "daemon/failoverctl/base/login.h"
#include "election/base/words.h"
#include "system/files.h"

/* False if no line of @text begins with @key, or if the rest of that line is empty or too long. */
static bool find_line(const char *text, const char *key, char *ret, size_t size)
{
        for (const char *line = text; *line; line += strspn(line, "\r\n")) {
                size_t n = strcspn(line, "\r\n"), n_key = strlen(key);

                if (strncmp(line, key, n_key) == 0) {
                        while (n > n_key && strchr(" \t", line[n - 1]))
                                n--;
                        (void)snprintf(ret, size, "%.*s", (int)(n - n_key),
                                       line + n_key); /* see below */
                        return n > n_key && n - n_key < size;
                }
                line += n;
        }
        return false;
}

bool ctl_access_read(struct ctl *c, const char *path)
{
        _cleanup_(freep) char *text = NULL;
        struct ctl_login *l = &c->login;
        int r = file_read_plain(path, &text);

        if (r < 0) {
                fprintf(stderr, "failoverctl: cannot read %s: %s\n", path, file_strerror(r));
                return false;
        }
        if (!find_line(text, ACCESS_ENDPOINTS, l->endpoints, sizeof(l->endpoints)) ||
            !find_line(text, ACCESS_TOKEN, l->secret, sizeof(l->secret))) {
                fprintf(stderr,
                        "failoverctl: %s: expected the lines \"" ACCESS_ENDPOINTS
                        "...\" and \"" ACCESS_TOKEN
                        "...\", as \"failoverctl auth issue\" writes them\n",
                        path);
                return false;
        }
        if (!c->options.endpoint && !c->options.host)
                c->options.endpoint = l->endpoints;
        if (!c->options.cacert && strstr(text, WORDS_OF(openssl, "-----BEGIN CERTIFICATE-----")))
                c->options.cacert = path;
        return true;
}
