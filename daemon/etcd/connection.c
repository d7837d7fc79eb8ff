/*
 * HTTP by libcurl. It is loaded on first use: the executor is the same program, and the library
 * would bring thirty others into that privileged process, on every machine and at every start.
 */
#include "daemon/etcd/internal.h"

#include <curl/curl.h>
#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "election/base/charset.h"
#include "election/base/compat.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/thread.h"

#define LIBRARY "libcurl.so.4"

enum {
        ANSWER_MAX = 64 * 1024 * 1024,
        HEADER_SIZE = 4096, /* a token can be a JWT */
        TIMEOUTS_MAX = 10, /* for a whole request, however steadily its answer trickles in */
};

static struct {
        bool is_loaded;
        CURLcode (*global_init)(long flags);
        CURL *(*init)(void);
        CURLcode (*set)(CURL *curl, CURLoption option, ...);
        CURLcode (*get)(CURL *curl, CURLINFO info, ...);
        void (*cleanup)(CURL *curl);
        const char *(*strerror)(CURLcode code);
        CURLM *(*multi_init)(void);
        CURLMcode (*add)(CURLM *multi, CURL *curl);
        CURLMcode (*perform)(CURLM *multi, int *n_running);
        CURLMcode (*poll)(CURLM *multi, struct curl_waitfd *more, unsigned n_more, int msec,
                          int *n_ready);
        CURLMsg *(*read)(CURLM *multi, int *n_left);
        CURLMcode (*remove)(CURLM *multi, CURL *curl);
        CURLMcode (*multi_cleanup)(CURLM *multi);
} library;

static bool find(void *handle, const char *name, void *ret_function)
{
        void *symbol = dlsym(handle, name);

        memcpy(ret_function, (const void *)&symbol, sizeof(symbol));
        return symbol != NULL;
}

static void load(void)
{
        void *handle = dlopen(LIBRARY, RTLD_NOW);

        library.is_loaded = handle &&
                            find(handle, "curl_global_init", (void *)&library.global_init) &&
                            find(handle, "curl_easy_init", (void *)&library.init) &&
                            find(handle, "curl_easy_setopt", (void *)&library.set) &&
                            find(handle, "curl_easy_getinfo", (void *)&library.get) &&
                            find(handle, "curl_easy_cleanup", (void *)&library.cleanup) &&
                            find(handle, "curl_easy_strerror", (void *)&library.strerror) &&
                            find(handle, "curl_multi_init", (void *)&library.multi_init) &&
                            find(handle, "curl_multi_add_handle", (void *)&library.add) &&
                            find(handle, "curl_multi_perform", (void *)&library.perform) &&
                            find(handle, "curl_multi_poll", (void *)&library.poll) &&
                            find(handle, "curl_multi_info_read", (void *)&library.read) &&
                            find(handle, "curl_multi_remove_handle", (void *)&library.remove) &&
                            find(handle, "curl_multi_cleanup", (void *)&library.multi_cleanup) &&
                            library.global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK;
}

void etcd_trouble_set(struct etcd_trouble *t, const char *advice, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        words_vprint(t->text, sizeof(t->text), format, args);
        va_end(args);
        charset_make_plain(t->text); /* it may quote whoever has answered */
        words_print(t->advice, sizeof(t->advice), "%s", advice);
}

static size_t on_bytes(char *bytes, size_t size, size_t n, void *userdata)
{
        struct etcd_connection *c = userdata;

        if (c->body.n + size * n > ANSWER_MAX)
                return 0;
        buffer_put(&c->body, bytes, size * n);
        return n;
}

static int on_lookup(void *resolver, void *reserved, void *userdata)
{
        struct etcd_connection *c = userdata;

        (void)resolver;
        (void)reserved;
        c->is_resolving = true;
        return 0;
}

/* libcurl also comes here when it repeats a request because the old connection has gone. */
static int on_socket(void *userdata, curl_socket_t fd, curlsocktype purpose)
{
        struct etcd_connection *c = userdata;

        (void)fd;
        (void)purpose;
        c->is_resolving = false;
        c->has_connected = true;
        return c->may_connect ? CURL_SOCKOPT_OK : CURL_SOCKOPT_ERROR;
}

#define SET(option, value) (library.set(c->curl, CURLOPT_##option, value) == CURLE_OK)

static bool set_up(struct etcd_connection *c)
{
        const struct conf_etcd *conf = c->conf;

        c->curl = library.init();
        c->multi = library.multi_init();
        if (!c->curl || !c->multi)
                return false;
        /* A libcurl that refuses these has neither the cache nor the limit. */
        (void)SET(COMPAT_CA_CACHE_TIMEOUT, 0L);
        (void)SET(COMPAT_MAXLIFETIME_CONN, 0L); /* a day by default, from libcurl 8.17 on */
        return SET(COMPAT_PROTOCOLS, (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS)) &&
               SET(HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) && SET(PROXY, "") &&
               SET(NOSIGNAL, 1L) && SET(WRITEFUNCTION, on_bytes) && SET(WRITEDATA, c) &&
               SET(SOCKOPTFUNCTION, on_socket) && SET(SOCKOPTDATA, c) &&
               SET(RESOLVER_START_FUNCTION, on_lookup) && SET(RESOLVER_START_DATA, c) &&
               SET(SSL_SESSIONID_CACHE, 0L) && /* a resumed session keeps its old certificate */
               (!conf->ca_file[0] || (SET(CAINFO, conf->ca_file) && SET(CAPATH, NULL))) &&
               (!conf->cert_file[0] ||
                (SET(SSLCERT, conf->cert_file) && SET(SSLKEY, conf->key_file)));
}

static usec_t time_until(const struct etcd_connection *c, CURLINFO stage)
{
        curl_off_t usec = 0;

        (void)library.get(c->curl, stage, &usec); /* or it stays 0 */
        return (usec_t)usec;
}

/* TCP's handshake takes one round trip. A transfer on a kept connection has none. */
static void measure_round_trip(struct etcd_connection *c)
{
        usec_t resolved = time_until(c, CURLINFO_NAMELOOKUP_TIME_T);
        usec_t connected = time_until(c, CURLINFO_CONNECT_TIME_T);
        long n_connects = 0;

        (void)library.get(c->curl, CURLINFO_NUM_CONNECTS, &n_connects); /* or it stays 0 */
        if (n_connects > 0 && connected > resolved)
                c->round_trip = connected - resolved;
}

static CURLcode time_out(const struct etcd_connection *c, usec_t silence,
                         char error[static CURL_ERROR_SIZE])
{
        words_print(error, CURL_ERROR_SIZE, "%s timed out after %u milliseconds",
                    c->is_resolving ? "Resolving" : "Operation",
                    (unsigned)(silence / USEC_PER_MSEC));
        return CURLE_OPERATION_TIMEDOUT;
}

/*
 * The timeout is for silence: a new connection with TLS takes three or four round trips, and a large
 * answer takes more. TCP needs about two round trips to replace a lost packet.
 */
static CURLcode transfer(struct etcd_connection *c, usec_t timeout,
                         char error[static CURL_ERROR_SIZE])
{
        usec_t silence = timeout + MIN(2 * c->round_trip, timeout);
        struct instant late = INSTANT_FOREVER;
        struct instant end = instant_after(clock_now(), TIMEOUTS_MAX * timeout);
        int n_running, n_ready = 1, n_left;

        while (library.perform(c->multi, &n_running) == CURLM_OK) {
                const CURLMsg *done = library.read(c->multi, &n_left);
                struct instant now = clock_now();
                int msec;

                if (done)
                        return done->data.result;
                if (instant_reached(end, now))
                        return time_out(c, TIMEOUTS_MAX * timeout, error);
                if (n_ready > 0)
                        late = instant_earlier(end, instant_after(now, silence));
                if (instant_reached(late, now))
                        return time_out(c, silence, error);
                msec = (int)(instant_until(late, now) / USEC_PER_MSEC) + 1;
                if (library.poll(c->multi, NULL, 0, msec, &n_ready) != CURLM_OK)
                        break;
        }
        return CURLE_FAILED_INIT;
}

static void *end_lookup(void *curl)
{
        char *multi = NULL;

        (void)library.get(curl, CURLINFO_PRIVATE, &multi); /* none of these can fail */
        (void)library.remove(multi, curl);
        library.cleanup(curl);
        (void)library.multi_cleanup(multi);
        return NULL;
}

/*
 * Whoever ends a transfer waits for its name lookup, so a thread gets both handles. For the same reason,
 * no timeout is left to libcurl.
 */
static void abandon_lookup(struct etcd_connection *c)
{
        (void)SET(PRIVATE, c->multi); /* only stores it */
        thread_run_detached(end_lookup, c->curl);
        if (!set_up(c))
                memory_end(0); /* it has worked before */
}

static CURLcode perform(struct etcd_connection *c, const struct etcd_request *r,
                        char error[static CURL_ERROR_SIZE])
{
        char url[CONF_VALUE_MAX + ETCD_KEY_SIZE], token[HEADER_SIZE];
        /* Without the first, a member of etcd that has no quorum keeps us waiting. */
        char leader[] = "Grpc-Metadata-hasleader: true", expect[] = "Expect:";
        struct curl_slist headers[] = { { leader, &headers[1] },
                                        { expect, r->token ? &headers[2] : NULL },
                                        { token, NULL } };
        struct curl_slist detour = { c->detour, NULL };
        CURLcode code = CURLE_FAILED_INIT;

        (void)snprintf(url, sizeof(url), "%s%s", r->endpoint, r->path);
        (void)snprintf(token, sizeof(token), "Authorization: %s", r->token ? r->token : "");
        if (SET(URL, url) && SET(HTTPHEADER, headers) && SET(ERRORBUFFER, error) &&
            SET(CONNECT_TO, c->detour[0] ? &detour : NULL) &&
            (r->body ? SET(POSTFIELDS, r->body) : SET(HTTPGET, 1L)) &&
            library.add(c->multi, c->curl) == CURLM_OK) {
                code = transfer(c, r->timeout, error);
                measure_round_trip(c);
        }
        (void)SET(CONNECT_TO, NULL);
        (void)SET(HTTPHEADER, NULL);
        (void)SET(ERRORBUFFER, NULL);
        if (c->is_resolving && code == CURLE_OPERATION_TIMEDOUT)
                abandon_lookup(c);
        else
                (void)library.remove(c->multi, c->curl); /* fails if it was not added */
        c->is_resolving = false;
        return code;
}

static bool is_unresolved(CURLcode code, const char *error)
{
        return code == CURLE_COULDNT_RESOLVE_HOST || strstr(error, "Resolving timed out");
}

/* TLS still checks the name. Another detour would end a connection that must be kept. */
static void set_detour(struct etcd_connection *c, const struct address *address)
{
        char text[ADDRESS_SIZE];

        if ((!c->may_connect && c->status != 0) || address->family == AF_UNSPEC)
                return;
        address_print(address, text, sizeof(text));
        words_print(c->detour, sizeof(c->detour),
                    address->family == AF_INET6 ? "::[%s]:" : "::%s:", text);
}

static const char *advice_for(const struct etcd_connection *c, const struct etcd_request *r,
                              CURLcode code, const char *error)
{
        bool is_plain = strncmp(r->endpoint, "http:", strlen("http:")) == 0;

        if (is_unresolved(code, error))
                return "check this machine's DNS, or put etcd's names into /etc/hosts";
        switch (code) {
        case CURLE_PEER_FAILED_VERIFICATION:
                return "set ca_file to the CA of etcd's certificate, and use a name or address that "
                       "the certificate has";
        case CURLE_SSL_CACERT_BADFILE:
        case CURLE_SSL_CERTPROBLEM:
                return "check ca_file, cert_file and key_file; failoverd's user must be able to read "
                       "them";
        case CURLE_GOT_NOTHING:
        case CURLE_RECV_ERROR:
        case CURLE_SEND_ERROR:
        case CURLE_SSL_CONNECT_ERROR:
        case CURLE_UNSUPPORTED_PROTOCOL:
                if (is_plain)
                        return "check that etcd runs, and whether it expects https://";
                return c->conf->cert_file[0]
                               ? "check that cert_file has not expired, and that etcd uses TLS there and trusts its CA"
                               : "check that etcd uses TLS there; if it wants a client "
                                 "certificate, set cert_file and key_file";
        default:
                return "check that etcd runs and has a quorum, and that this machine can reach it";
        }
}

int etcd_connection_ask(struct etcd_connection *c, const struct etcd_request *r,
                        struct etcd_trouble *ret_trouble)
{
        static pthread_once_t once = PTHREAD_ONCE_INIT;
        char error[CURL_ERROR_SIZE] = "";
        CURLcode code;

        (void)pthread_once(&once, load); /* cannot fail */
        if (!library.is_loaded || (!c->curl && !set_up(c))) {
                etcd_connection_done(c);
                etcd_trouble_set(ret_trouble,
                                 "install libcurl 7.76 or later, and restart failoverd",
                                 "cannot use " LIBRARY);
                return -EIO;
        }
        buffer_clear(&c->body);
        set_detour(c, &r->address);
        code = perform(c, r, error);
        buffer_put_u8(&c->body, 0);
        if (code == CURLE_OK &&
            library.get(c->curl, CURLINFO_RESPONSE_CODE, &c->status) == CURLE_OK)
                return 0;
        if (c->has_connected && !c->may_connect) {
                etcd_trouble_set(
                        ret_trouble,
                        "this is normal when etcd restarts; a proxy must keep connections open",
                        "%s has closed the connection", r->endpoint);
                return -ENOTCONN;
        }
        etcd_trouble_set(ret_trouble, advice_for(c, r, code, error), "no answer from %s: %s",
                         r->endpoint, error[0] ? error : library.strerror(code));
        return -EIO;
}

void etcd_connection_done(struct etcd_connection *c)
{
        if (c->curl)
                library.cleanup(c->curl);
        if (c->multi)
                (void)library.multi_cleanup(c->multi); /* has no transfer left */
        c->curl = c->multi = NULL;
        c->round_trip = 0;
        c->status = 0;
        c->detour[0] = '\0';
        buffer_done(&c->body);
}
