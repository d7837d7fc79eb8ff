/*
 * HTTP and TLS, by libcurl. The library is loaded at the first request: the executor is the same
 * program and locks its memory, and should not pay for libcurl's thirty dependencies.
 */
#include <curl/curl.h>
#include <dlfcn.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/etcd/internal.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"

#define LIBRARY "libcurl.so.4"

enum {
        REPLY_BYTES_MAX = 4 << 20, /* the metrics are the largest reply */
        HEADER_SIZE = 4096,
        URL_SIZE = 1024,
};

struct transport {
        CURL *(*init)(void);
        void (*cleanup)(CURL *);
        CURLcode (*set)(CURL *, CURLoption, ...);
        CURLcode (*perform)(CURL *);
        CURLcode (*get)(CURL *, CURLINFO, ...);
        const char *(*strerror)(CURLcode);
        CURL *curl;
        char error[CURL_ERROR_SIZE];
};

/* ISO C has no conversion from the result of dlsym() to a pointer to a function. */
static bool find(void *library, const char *name, void *ret_function)
{
        void *symbol = dlsym(library, name);

        memcpy(ret_function, &symbol, sizeof(symbol));
        return symbol != NULL;
}

static size_t on_data(char *bytes, size_t size, size_t n, void *userdata)
{
        struct buffer *text = userdata;

        if (text->n + size * n > REPLY_BYTES_MAX)
                return 0;
        buffer_put(text, bytes, size * n);
        return size * n;
}

static bool set_file(struct transport *t, CURLoption option, const char *path)
{
        return !path[0] || t->set(t->curl, option, path) == CURLE_OK;
}

static bool configure(struct transport *t, const struct conf_etcd *conf)
{
        return t->set(t->curl, CURLOPT_NOSIGNAL, 1L) == CURLE_OK &&
               t->set(t->curl, CURLOPT_PROXY, "") == CURLE_OK &&
               t->set(t->curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) == CURLE_OK &&
               t->set(t->curl, CURLOPT_ERRORBUFFER, t->error) == CURLE_OK &&
               t->set(t->curl, CURLOPT_WRITEFUNCTION, on_data) == CURLE_OK &&
               (!conf->ca_file[0] || t->set(t->curl, CURLOPT_CAPATH, NULL) == CURLE_OK) &&
               set_file(t, CURLOPT_CAINFO, conf->ca_file) &&
               set_file(t, CURLOPT_SSLCERT, conf->cert_file) &&
               set_file(t, CURLOPT_SSLKEY, conf->key_file);
}

static struct transport *transport_new(const struct conf_etcd *conf)
{
        struct transport *t = must_alloc(1, sizeof(*t));
        void *library = dlopen(LIBRARY, RTLD_NOW); /* it stays loaded */

        if (library && find(library, "curl_easy_init", &t->init) &&
            find(library, "curl_easy_cleanup", &t->cleanup) &&
            find(library, "curl_easy_setopt", &t->set) &&
            find(library, "curl_easy_perform", &t->perform) &&
            find(library, "curl_easy_getinfo", &t->get) &&
            find(library, "curl_easy_strerror", &t->strerror))
                t->curl = t->init();
        if (t->curl && configure(t, conf))
                return t;
        etcd_transport_free(t);
        return NULL;
}

void etcd_transport_free(struct transport *t)
{
        if (t && t->curl)
                t->cleanup(t->curl);
        free(t);
}

static const char *advice_for(CURLcode code, const char *error)
{
        switch (code) {
        case CURLE_PEER_FAILED_VERIFICATION:
                return "set ca_file to the CA of etcd's certificate, and use a host name or "
                       "address that the certificate contains";
        case CURLE_SSL_CACERT_BADFILE:
        case CURLE_SSL_CERTPROBLEM:
                return "check ca_file, cert_file and key_file; the engine's user must be able to "
                       "read them";
        default:
                return strstr(error, "alert")
                               ? "set cert_file and key_file to a client certificate that etcd trusts"
                               : "check etcd, the network, and the endpoints in the etcd block";
        }
}

static CURLcode perform(struct etcd *c, const struct etcd_call *call, struct buffer *ret_text)
{
        _cleanup_(freep) char *body = call->body ? json_dumps(call->body, JSON_COMPACT) : NULL;
        char url[URL_SIZE], authorization[HEADER_SIZE];
        /* A member of etcd without a leader then fails at once, and not after seconds. */
        char has_leader[] = "Grpc-Metadata-hasleader: true";
        struct curl_slist token = { .data = authorization };
        struct curl_slist headers = { .data = has_leader,
                                      .next = c->token && c->token[0] ? &token : NULL };
        const char *endpoint = etcd_endpoint(c);
        int n_endpoint = (int)strlen(endpoint) - (endpoint[strlen(endpoint) - 1] == '/');
        struct transport *t = c->transport;

        /* What is cut off is refused by etcd. */
        (void)snprintf(url, sizeof(url), "%.*s%s", n_endpoint, endpoint, call->path);
        (void)snprintf(authorization, sizeof(authorization), "Authorization: %s",
                       c->token ? c->token : "");
        t->error[0] = '\0';
        if ((call->body && !body) || t->set(t->curl, CURLOPT_URL, url) != CURLE_OK ||
            t->set(t->curl, CURLOPT_HTTPHEADER, &headers) != CURLE_OK ||
            t->set(t->curl, CURLOPT_WRITEDATA, ret_text) != CURLE_OK ||
            t->set(t->curl, CURLOPT_TIMEOUT_MS, (long)(call->limit / USEC_PER_MSEC + 1)) !=
                    CURLE_OK ||
            (body ? t->set(t->curl, CURLOPT_POSTFIELDS, body)
                  : t->set(t->curl, CURLOPT_HTTPGET, 1L)) != CURLE_OK)
                return CURLE_OUT_OF_MEMORY;
        return t->perform(t->curl);
}

void etcd_transport_send(struct etcd *c, const struct etcd_call *call, struct etcd_reply *ret)
{
        struct transport *t;
        CURLcode code;

        *ret = (struct etcd_reply){ 0 };
        if (!c->transport)
                c->transport = transport_new(c->conf);
        t = c->transport;
        if (!t) {
                etcd_fault_set(&ret->fault, "install libcurl", "cannot load " LIBRARY);
                return;
        }
        code = perform(c, call, &ret->text);
        if (code == CURLE_OK)
                code = t->get(t->curl, CURLINFO_RESPONSE_CODE, &ret->status);
        if (code != CURLE_OK) {
                etcd_fault_set(&ret->fault, advice_for(code, t->error), "cannot reach %s: %s",
                               etcd_endpoint(c), t->error[0] ? t->error : t->strerror(code));
                return;
        }
        buffer_put_u8(&ret->text, 0);
        ret->json = json_loads((const char *)ret->text.bytes, 0, NULL);
}
