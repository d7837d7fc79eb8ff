/* Where credentials come from: options, the environment, a file beside the configuration. */
#include "daemon/failoverctl/base/login.h"

#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "election/base/charset.h"
#include "system/files.h"

#define BLANKS " \t\r\n"

static bool take_password(const char *text, size_t n, char ret[static CTL_SECRET_SIZE])
{
        if (n == 0 || n >= CTL_SECRET_SIZE) {
                fprintf(stderr, "failoverctl: a password must have 1 to %d bytes\n",
                        CTL_SECRET_SIZE - 1);
                return false;
        }
        (void)snprintf(ret, CTL_SECRET_SIZE, "%.*s", (int)n, text);
        return true;
}

bool ctl_read_secret(const char *path, char ret[static CTL_SECRET_SIZE])
{
        _cleanup_(freep) char *text = NULL;
        int r;

        if (strcmp(path, "-") == 0)
                return ctl_read_password("Secret: ", ret);
        r = file_read_plain(path, &text);
        if (r < 0)
                fprintf(stderr, "failoverctl: --secret-file: cannot read %s: %s\n", path,
                        file_strerror(r));
        return r >= 0 && take_password(text, strcspn(text, "\r\n"), ret);
}

bool ctl_read_password(const char *prompt, char ret[static CTL_SECRET_SIZE])
{
        char room[2 * CTL_SECRET_SIZE];
        const char *line = isatty(STDIN_FILENO) ? getpass(prompt)
                                                : fgets(room, sizeof(room), stdin);

        if (!line)
                line = "";
        if (strncmp(line, CHARSET_BOM, strlen(CHARSET_BOM)) == 0)
                line += strlen(CHARSET_BOM);
        return take_password(line, strcspn(line, "\r\n"), ret);
}

static bool take_user(const char *text, struct ctl_login *ret)
{
        size_t n = strcspn(text, ":");

        if (n == 0 || n >= sizeof(ret->user)) {
                fputs("failoverctl: the user must have the form NAME or NAME:PASSWORD\n", stderr);
                return false;
        }
        (void)snprintf(ret->user, sizeof(ret->user), "%.*s", (int)n, text);
        return text[n] ? take_password(text + n + 1, strlen(text + n + 1), ret->secret)
                       : ctl_read_password("Password: ", ret->secret);
}

static bool take_token(const char *text, const char *source, struct ctl_login *ret)
{
        const char *token = text + strspn(text, BLANKS);
        size_t n = strcspn(token, BLANKS);

        if (strncmp(token, "fod.", 4) != 0 || n >= sizeof(ret->secret) ||
            token[n + strspn(token + n, BLANKS)]) {
                fprintf(stderr,
                        "failoverctl: %s: expected one token, as \"failoverctl auth token add\" prints it\n",
                        source);
                return false;
        }
        (void)snprintf(ret->secret, sizeof(ret->secret), "%.*s", (int)n, token);
        return true;
}

static bool read_token(const char *path, struct ctl_login *ret)
{
        _cleanup_(freep) char *text = NULL;
        int r = file_read_plain(path, &text);

        if (r < 0)
                fprintf(stderr, "failoverctl: cannot read a token from %s: %s\n", path,
                        file_strerror(r));
        return r >= 0 && take_token(text, path, ret);
}

/* Other members cannot see that we are root. A bad file must not stop an order to this machine. */
static void find_token_for_others(struct ctl *c)
{
        const char *config = c->options.config;
        char path[PATH_MAX];

        (void)snprintf(path, sizeof(path), "%.*sfailoverctl.token",
                       (int)(basename(config) - config), config);
        c->login.is_for_others = access(path, R_OK) == 0 && read_token(path, &c->login);
}

bool ctl_login_find(struct ctl *c)
{
        const char *token = getenv("FAILOVERCTL_TOKEN"), *user = getenv("FAILOVERCTL_USER");
        const char *access_file = c->options.access ? c->options.access
                                                    : getenv("FAILOVERCTL_ACCESS");

        if (access_file && access_file[0] && !ctl_access_read(c, access_file))
                return false;
        if (c->options.user && c->options.token_file) {
                fputs("failoverctl: --user and --token-file cannot be combined\n", stderr);
                return false;
        }
        if (c->options.user)
                return take_user(c->options.user, &c->login);
        if (c->options.token_file)
                return read_token(c->options.token_file, &c->login);
        if (c->login.secret[0])
                return true;
        if (token && token[0])
                return take_token(token, "FAILOVERCTL_TOKEN", &c->login);
        if (user && user[0])
                return take_user(user, &c->login);
        if (!c->options.endpoint)
                find_token_for_others(c);
        return true;
}

void ctl_login_show(const struct ctl *c, size_t i, CURL *curl)
{
        if (!c->login.secret[0] || (c->login.is_for_others && i == 0))
                return;
        /* A token passes as the password of any name. Without memory the request is refused. */
        (void)curl_easy_setopt(curl, CURLOPT_USERNAME, c->login.user[0] ? c->login.user : "token");
        (void)curl_easy_setopt(curl, CURLOPT_PASSWORD, c->login.secret);
}

void ctl_login_pass_over(struct ctl *c, struct ctl_answer *a)
{
        size_t i = a->endpoint;

        if (a->status != 401 || i == 0 || c->options.endpoint || c->login.secret[0] ||
            text_at(a->body, "cause")[0] == '/')
                return;
        if (!c->login.was_missed)
                fprintf(stderr,
                        "failoverctl: %s asks for credentials; put a token into the file "
                        "failoverctl.token, in the same directory as %s\n",
                        c->endpoints[i].name, c->options.config);
        c->login.was_missed = true;
        ctl_answer_done(a);
        a->endpoint = i;
        a->lacks_login = true;
        (void)snprintf(a->problem, sizeof(a->problem), "%s: no credentials", c->endpoints[i].name);
}
