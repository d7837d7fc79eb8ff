/*
 * Reads from Patroni's port, and changes through patronictl, which writes to the store itself: that needs none of the
 * API's passwords, and works while Patroni is stopped.
 */
#include <curl/curl.h>
#include <netdb.h>
#include <strings.h>
#include <sys/socket.h>

#include "daemon/failoverctl/patroni/internal.h"
#include "election/base/words.h"
#include "netlink/diversion.h"
#include "system/files.h"

enum {
        TIMEOUT_MSEC = 10000,
        CONNECT_MSEC = 4000,
        BODY_MAX = 1024 * 1024,
        PORT_USUAL = 8008,
        EDITS_MAX = 3
};

struct transfer {
        struct buffer body;
        char stage[NAME_SIZE], epoch[NAME_SIZE];
};

static size_t on_body(char *bytes, size_t size, size_t n, void *userdata)
{
        struct transfer *t = userdata;

        if (t->body.n + size * n > BODY_MAX)
                return 0;
        buffer_put(&t->body, bytes, size * n);
        return size * n;
}

static void take_header(const char *line, size_t n, const char *opening, char ret[static NAME_SIZE])
{
        const size_t n_opening = strlen(opening), n_end = strlen("\r\n");

        if (n >= n_opening + n_end && strncasecmp(line, opening, n_opening) == 0)
                words_print(ret, NAME_SIZE, "%.*s", (int)(n - n_opening - n_end), line + n_opening);
}

static size_t on_header(char *bytes, size_t size, size_t n, void *userdata)
{
        struct transfer *t = userdata;

        take_header(bytes, size * n, STAND_IN_HEADER ": ", t->stage);
        take_header(bytes, size * n, "X-Failoverd-Epoch: ", t->epoch);
        return size * n;
}

static int bypass_stand_in(void *userdata, curl_socket_t fd, curlsocktype purpose)
{
        const unsigned mark = DIVERSION_BYPASS_MARK;

        (void)userdata;
        (void)purpose;
        /* It fails only for who is not root, and so has no stand-in. */
        (void)setsockopt(fd, SOL_SOCKET, SO_MARK, &mark, sizeof(mark));
        return CURL_SOCKOPT_OK;
}

static const char *file_of(struct handover *h, const char *section, const char *key)
{
        const char *path = text_at(value_at(h->local, section), key);

        if (!path[0])
                return NULL;
        return path[0] == '/' ? path : host_print(h->host, "%s/%s", h->process.cwd, path);
}

bool rest_verifies_clients(const struct handover *h)
{
        return has_text(h->local, "restapi.certfile") &&
               is_at(h->local, "restapi.verify_client", "required");
}

/* The certificate is not verified: it seldom names the address, and nothing secret is sent. */
static void use_tls(struct handover *h, CURL *curl)
{
        const char *section = file_of(h, "ctl", "certfile") ? "ctl" : "restapi";

        (void)curl_easy_setopt(curl, CURLOPT_SSL_VERIFYPEER, 0L);
        (void)curl_easy_setopt(curl, CURLOPT_SSL_VERIFYHOST, 0L);
        if (!rest_verifies_clients(h))
                return;
        (void)curl_easy_setopt(curl, CURLOPT_SSLCERT, file_of(h, section, "certfile"));
        (void)curl_easy_setopt(curl, CURLOPT_SSLKEY, file_of(h, section, "keyfile"));
}

/* libcurl's options fail only for want of memory, which the transfer reports. */
static json_t *ask(struct handover *h, const char *url, bool is_here)
{
        struct transfer t = { .stage = "" };
        CURL *curl = curl_easy_init();
        const char *type = NULL;
        long status = 0;
        CURLcode result;
        json_t *answer;

        (void)curl_easy_setopt(curl, CURLOPT_URL, url);
        (void)curl_easy_setopt(curl, CURLOPT_NOPROXY, "*");
        (void)curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)TIMEOUT_MSEC);
        (void)curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS, (long)(is_here ? 0 : CONNECT_MSEC));
        (void)curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_body);
        (void)curl_easy_setopt(curl, CURLOPT_WRITEDATA, &t);
        (void)curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, on_header);
        (void)curl_easy_setopt(curl, CURLOPT_HEADERDATA, &t);
        if (is_here)
                (void)curl_easy_setopt(curl, CURLOPT_SOCKOPTFUNCTION, bypass_stand_in);
        use_tls(h, curl);
        /* Python closes a connection without telling TLS, which is an error to OpenSSL 3 after a whole answer. */
        result = curl_easy_perform(curl);
        if (result != CURLE_OK)
                h->host->error = host_print(h->host, "%s: %s", url, curl_easy_strerror(result));
        (void)curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
        (void)curl_easy_getinfo(curl, CURLINFO_CONTENT_TYPE, &type);
        buffer_put_u8(&t.body, '\0');
        answer = json_pack("{s:i, s:o*, s:o*, s:o*, s:o*}", "status", (int)status, "body",
                           json_string((const char *)t.body.bytes), "type", json_string(type),
                           "json", json_loads((const char *)t.body.bytes, 0, NULL), "stage",
                           json_string(t.stage));
        if (t.epoch[0])
                json_object_set_new(answer, "epoch", json_integer(strtoll(t.epoch, NULL, 10)));
        curl_easy_cleanup(curl);
        buffer_done(&t.body);
        return answer;
}

bool rest_find_endpoint(struct handover *h, struct endpoint *ret)
{
        const char *listen = text_at(h->local, "restapi.listen");
        const struct addrinfo hints = { .ai_family = AF_INET, .ai_socktype = SOCK_STREAM };
        struct contact contact;
        struct addrinfo *found;

        if (listen[0] == '*' || listen[0] == ':')
                listen = host_print(h->host, "0.0.0.0%s", listen + (listen[0] == '*'));
        if (contact_parse(listen, PORT_USUAL, &contact) < 0)
                return false;
        if (contact.host[0]) {
                if (getaddrinfo(contact.host, NULL, &hints, &found) != 0)
                        return false;
                contact.endpoint.address = (struct address){
                        .family = AF_INET,
                        .v4 = ((struct sockaddr_in *)(void *)found->ai_addr)->sin_addr
                };
                freeaddrinfo(found);
        }
        *ret = contact.endpoint;
        return true;
}

json_t *rest_ask_here(struct handover *h, const char *path)
{
        char text[ADDRESS_SIZE];
        struct endpoint at;

        if (!rest_find_endpoint(h, &at)) {
                h->host->error = "restapi.listen must be ADDRESS:PORT";
                return json_pack("{s:i}", "status", 0);
        }
        if (at.address.family == AF_INET && at.address.v4.s_addr == htonl(INADDR_ANY))
                at.address.v4.s_addr = htonl(INADDR_LOOPBACK);
        endpoint_print(&at, text, sizeof(text));
        return ask(h,
                   host_print(h->host, "%s://%s%s",
                              file_of(h, "restapi", "certfile") ? "https" : "http", text, path),
                   true);
}

struct rest_state rest_ask_state(struct handover *h, const char *path)
{
        json_auto_t *answer = rest_ask_here(h, path);

        return (struct rest_state){ .status = integer_at(answer, "status"),
                                    .is_json = has_value(answer, "json"),
                                    .is_patronis = has_value(answer, "json.patroni.version") &&
                                                   !has_value(answer, "epoch"),
                                    .is_paused = bool_at(answer, "json.pause"),
                                    .is_sync_standby = bool_at(answer, "json.sync_standby"),
                                    .epoch = integer_at(answer, "epoch") };
}

json_t *rest_ask_member(struct handover *h, const char *name)
{
        const struct patroni_member *m = handover_member(h, name);
        const char *url = m ? m->api_url : "";

        return strncmp(url, "http", strlen("http")) == 0 ? ask(h, url, false) : NULL;
}

const char *rest_ask_stage(struct run *r, const char *name)
{
        struct handover *h = r->userdata;
        json_auto_t *answer = rest_ask_member(h, name);

        return host_print(h->host, "%s", text_at(answer, "stage"));
}

static const char *add_exports(struct handover *h, const char *script, const json_t *variables)
{
        const json_t *variable;
        size_t i;

        json_array_foreach(variables, i, variable) {
                script = host_print(h->host, "%sexport '", script);
                for (const char *s = text_at(variable, ""); *s;
                     s += strcspn(s, "'"), s += *s != '\0')
                        script = host_print(h->host, "%s%.*s%s", script, (int)strcspn(s, "'"), s,
                                            strchr(s, '\'') ? "'\\''" : "");
                script = host_print(h->host, "%s'\n", script);
        }
        return script;
}

/* The variables may hold passwords, so they come on the input, and not on the command line. */
const char *rest_run_as_patroni(struct handover *h, const json_t *more, const char *const *words,
                                const char *input)
{
        const char *argv[CTL_ARGUMENTS_MAX] = { "-C", h->process.cwd, "sh", "-s" };
        const char *exports = add_exports(h, add_exports(h, "", h->process.variables), more);

        for (size_t n = 4; *words; words++)
                argv[n++] = *words;
        return host_run(h->host, h->process.user, argv,
                        host_print(h->host, "%sexec \"$@\" <<'END'\n%s\nEND\n", exports, input));
}

const char *rest_patronictl(struct handover *h, const char *const *words, const char *input)
{
        const char *program = h->process.program, *slash = strrchr(program, '/');
        const char *beside = host_print(h->host, "%.*spatronictl",
                                        slash ? (int)(slash + 1 - program) : 0, program);
        const char *argv[CTL_ARGUMENTS_MAX] = { file_exists(beside) ? beside : "patronictl" };
        size_t n = 1;

        if (h->process.file[0]) {
                argv[n++] = "-c";
                argv[n++] = h->process.file;
        }
        for (; *words; words++)
                argv[n++] = *words;
        argv[n] = handover_text(h, value_at(h->local, "scope"));
        return rest_run_as_patroni(h, NULL, argv, input ? input : "");
}

/* It fails if another node has written in the meantime. */
bool rest_try_edit(struct handover *h, json_t *patch)
{
        static const char *const words[] = { "edit-config", "--force", "--quiet",
                                             "--apply",     "-",       NULL };
        _cleanup_(freep) char *text = json_dumps(patch, 0);

        json_decref(patch);
        for (unsigned i = 0; i < EDITS_MAX; i++)
                if (rest_patronictl(h, words, text))
                        return true;
        return false;
}

enum ctl_exit rest_edit_config(struct handover *h, json_t *patch)
{
        return host_check(h->host, rest_try_edit(h, patch));
}
