/*
 * Each call has a connection of its own: one that was kept would not survive the move of this machine's public address,
 * and one that is given up must take all that it has not delivered with it.
 */
#include "actions/cloud/cloud.h"
#include "actions/cloud/provider.h"
#include "election/base/buffer.h"
#include "election/base/cleanup.h"
#include "election/base/compat.h"
#include "election/base/memory.h"
#include "election/base/version.h"
#include "system/clock.h"
#include "system/thread.h"

#define TURN_MAX (100 * USEC_PER_MSEC) /* timers of the event loop are served that often */

enum {
        ANSWER_MAX = 16 * 1024 * 1024,
        CLOCK_TOLERANCE_SEC = 60,
};

struct transfer {
        struct cloud *cloud;
        struct call *call;
        bool writes;
        bool is_resolving;
        int veto; /* why it was not sent */
        CURL *easy;
        struct curl_slist *headers;
        struct buffer received_headers;
        struct buffer received;
        char error[CURL_ERROR_SIZE];
};

#define SET(option, value) (curl_easy_setopt(t->easy, CURLOPT_##option, value) == CURLE_OK)

static void *end_lookup(void *easy)
{
        char *multi = NULL;

        (void)curl_easy_getinfo(easy, CURLINFO_PRIVATE, &multi); /* none of these can fail */
        (void)curl_multi_remove_handle(multi, easy);
        curl_easy_cleanup(easy);
        (void)curl_multi_cleanup(multi);
        return NULL;
}

/* Whoever ends a transfer waits for its name lookup, so a thread gets both handles. */
static void abandon_lookup(struct transfer *t)
{
        (void)(SET(PRIVATE, t->cloud->curl) && SET(ERRORBUFFER, NULL) && SET(HTTPHEADER, NULL) &&
               SET(NOPROGRESS, 1L)); /* these only store a value */
        thread_run_detached(end_lookup, TAKE_PTR(t->easy));
        t->cloud->curl = curl_multi_init();
        if (!t->cloud->curl)
                memory_end(0);
}

static void transfer_done(struct transfer *t)
{
        if (t->is_resolving)
                abandon_lookup(t);
        (void)curl_multi_remove_handle(t->cloud->curl, t->easy); /* fails if it was not added */
        curl_easy_cleanup(t->easy);
        curl_slist_free_all(t->headers);
        buffer_done(&t->received_headers);
        buffer_done(&t->received);
}

static size_t on_bytes(char *bytes, size_t size, size_t n, void *userdata)
{
        struct buffer *received = userdata;

        if (received->n + size * n > ANSWER_MAX)
                return 0;
        buffer_put(received, bytes, size * n);
        return n;
}

/* Only the last answer counts: that of a proxy, or one with a status of 1xx, may come first. */
static size_t on_header(char *line, size_t size, size_t n, void *userdata)
{
        if (n > strlen("HTTP/") && strncmp(line, "HTTP/", strlen("HTTP/")) == 0)
                buffer_clear(userdata);
        return on_bytes(line, size, n, userdata);
}

static int on_lookup(void *resolver, void *reserved, void *userdata)
{
        struct transfer *t = userdata;

        (void)resolver, (void)reserved;
        t->is_resolving = true;
        return 0;
}

/* After an ordinary close the kernel goes on sending for minutes, and delivers the request when a partition heals. */
static int on_socket(void *userdata, curl_socket_t fd, curlsocktype purpose)
{
        struct transfer *t = userdata;
        const struct linger discard = { .l_onoff = 1 };

        (void)purpose;
        t->is_resolving = false;
        if (!t->call->is_metadata &&
            setsockopt(fd, SOL_SOCKET, SO_LINGER, &discard, sizeof(discard)) < 0)
                return CURL_SOCKOPT_ERROR;
        return CURL_SOCKOPT_OK;
}

/* Names, TCP and TLS have taken their time: this is the last moment before the request leaves. */
static int on_connected(void *userdata, char *peer, char *own, int peer_port, int own_port)
{
        struct transfer *t = userdata;

        (void)peer, (void)own, (void)peer_port, (void)own_port;
        t->veto = cloud_check(t->cloud, t->writes);
        return t->veto < 0; /* 1 aborts */
}

static bool has_reached(const struct transfer *t, CURLINFO stage)
{
        curl_off_t usec = 0;

        return curl_easy_getinfo(t->easy, stage, &usec) == CURLE_OK && usec > 0;
}

/* Before 7.80, libcurl has no call for that moment. But it calls this between any two of its steps. */
static int on_progress(void *userdata, curl_off_t to_get, curl_off_t got, curl_off_t to_send,
                       curl_off_t sent)
{
        struct transfer *t = userdata;

        (void)to_get, (void)got, (void)to_send, (void)sent;
        if (t->veto == 0 && has_reached(t, CURLINFO_CONNECT_TIME_T) &&
            !has_reached(t, CURLINFO_PRETRANSFER_TIME_T))
                t->veto = cloud_check(t->cloud, t->writes);
        return t->veto < 0;
}

static void add_header(struct transfer *t, const char *header)
{
        if (!header)
                return;
        t->headers = curl_slist_append(t->headers, header);
        if (!t->headers)
                memory_end(0);
}

static bool set_request(struct transfer *t)
{
        const struct call *call = t->call;
        _cleanup_(freep) char *json = json_dumps(call->json, JSON_COMPACT);
        const char *body = json ? json : call->form;

        add_header(t, "Expect:");
        add_header(t, json ? "Content-Type: application/json" : NULL);
        for (size_t i = 0; i < CALL_HEADERS_MAX; i++)
                add_header(t, call->headers[i]);
        return SET(URL, call->url) && SET(CUSTOMREQUEST, call->method) &&
               SET(HTTPHEADER, t->headers) &&
               SET(USERAGENT, cloud_text(t->cloud, "failoverd/%s", failoverd_version)) &&
               (!body || SET(COPYPOSTFIELDS, body));
}

static bool set_connection(struct transfer *t)
{
        const struct settings *s = &t->cloud->settings;

        /* Left to itself, libcurl takes http for a URL without a scheme. Only metadata services need that. */
        return SET(DEFAULT_PROTOCOL, t->call->is_metadata ? "http" : "https") &&
               SET(COMPAT_PROTOCOLS, (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS)) &&
               SET(HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) &&
               SET(PROXY, t->call->is_metadata ? "" : credential(t->cloud, "HTTPS_PROXY")) &&
               SET(NOPROXY, credential(t->cloud, "NO_PROXY")) && SET(FORBID_REUSE, 1L) &&
               SET(NOSIGNAL, 1L) &&
               /* It shares this among the addresses of a name. perform() gives up first. */
               SET(CONNECTTIMEOUT_MS, (long)((s->timeout + TURN_MAX) / USEC_PER_MSEC)) &&
               (!s->ca_file[0] || (SET(CAINFO, s->ca_file) && SET(CAPATH, NULL)));
}

static bool set_callbacks(struct transfer *t)
{
        return SET(WRITEFUNCTION, on_bytes) && SET(WRITEDATA, &t->received) &&
               SET(HEADERFUNCTION, on_header) && SET(HEADERDATA, &t->received_headers) &&
               SET(RESOLVER_START_FUNCTION, on_lookup) && SET(RESOLVER_START_DATA, t) &&
               SET(SOCKOPTFUNCTION, on_socket) && SET(SOCKOPTDATA, t) &&
               ((SET(COMPAT_PREREQFUNCTION, on_connected) && SET(COMPAT_PREREQDATA, t)) ||
                (SET(XFERINFOFUNCTION, on_progress) && SET(XFERINFODATA, t) &&
                 SET(NOPROGRESS, 0L))) &&
               SET(ERRORBUFFER, t->error);
}

static bool wait_for_news(struct cloud *c, struct instant late)
{
        struct curl_waitfd link = { .fd = c->link_fd, .events = CURL_WAIT_POLLIN };
        usec_t left = instant_until(instant_earlier(late, cloud_deadline(c)), clock_now());
        int msec = (int)((left < TURN_MAX ? left : TURN_MAX) / USEC_PER_MSEC);

        return curl_multi_poll(c->curl, &link, c->link_fd >= 0, msec, NULL) == CURLM_OK &&
               event_base_loop(c->base, EVLOOP_NONBLOCK) >= 0;
}

/* The timeout is not left to libcurl, which would wait for a name lookup before it reports it. */
static int perform(struct transfer *t)
{
        struct cloud *c = t->cloud;
        struct instant late = instant_after(clock_now(), c->settings.timeout);
        const CURLMsg *end;
        int n;

        while (!(end = curl_multi_info_read(c->curl, &n))) {
                if (!wait_for_news(c, late))
                        return cloud_say(c, -EAGAIN, "cannot wait for an answer");
                TRY(cloud_check(c, false));
                if (instant_reached(late, clock_now()))
                        return cloud_say(c, -EAGAIN,
                                         "no answer: %s timed out after %u milliseconds",
                                         t->is_resolving ? "Resolving" : "Operation",
                                         (unsigned)(c->settings.timeout / USEC_PER_MSEC));
                if (curl_multi_perform(c->curl, &n) != CURLM_OK)
                        return cloud_say(c, -EAGAIN, "libcurl has failed");
        }
        t->is_resolving = false;
        if (t->veto < 0)
                return t->veto;
        if (end->data.result == CURLE_SSL_CACERT_BADFILE)
                return cloud_say(c, -EAGAIN, "cannot load the CAs; %s: %s",
                                 c->settings.ca_file[0] ? "check ca_file"
                                                        : "install ca-certificates",
                                 t->error);
        if (end->data.result != CURLE_OK)
                return cloud_say(c, -EAGAIN, "no answer: %s",
                                 either(t->error, curl_easy_strerror(end->data.result)));
        return cloud_check(c, false);
}

static const char *header_of(const struct transfer *t, const char *name)
{
        const char *start = cloud_text(t->cloud, "\n%s:", name);
        const char *value = strcasestr((const char *)t->received_headers.bytes, start);
        size_t n;

        if (!value)
                return "";
        value += strlen(start);
        value += strspn(value, " \t");
        n = strcspn(value, "\r\n");
        while (n > 0 && strchr(" \t", value[n - 1]))
                n--;
        return cloud_text(t->cloud, "%.*s", (int)n, value);
}

static void read_answer(struct transfer *t)
{
        struct cloud *c = t->cloud;
        struct call *call = t->call;
        time_t date = call->is_metadata ? -1 : curl_getdate(header_of(t, "Date"), NULL);
        curl_off_t seconds = 0;

        (void)curl_easy_getinfo(t->easy, CURLINFO_RESPONSE_CODE, &call->status); /* or it stays 0 */
        if (curl_easy_getinfo(t->easy, CURLINFO_RETRY_AFTER, &seconds) == CURLE_OK && seconds > 0)
                c->retry_after = (usec_t)seconds * USEC_PER_SEC;
        if (date > 0 && llabs(date - cloud_seconds(c)) > CLOCK_TOLERANCE_SEC)
                c->clock_offset_sec += date - cloud_seconds(c);
        buffer_put_u8(&t->received, 0);
        call->text = cloud_text(c, "%s", (const char *)t->received.bytes);
        call->answer = cloud_keep(c, call->text[0] == '<'
                                             ? document_of_xml(call->text, strlen(call->text))
                                             : json_loads(call->text, 0, NULL));
        call->subject_token = header_of(t, "X-Subject-Token");
        call->operation_url = header_of(t, "Azure-AsyncOperation");
}

bool call_is_plain(const char *url)
{
        return strncasecmp(url, "http:/", 6) == 0;
}

/* Without the user and the password that a URL may have. */
static const char *origin_of(struct cloud *c, const char *url)
{
        const char *host = strchr(url, '/'), *at_sign;

        host += strspn(host, "/");
        at_sign = memrchr(host, '@', strcspn(host, "/"));
        if (at_sign)
                host = at_sign + 1;
        return cloud_text(c, "http://%.*s", (int)strcspn(host, "/"), host);
}

int call_run(struct cloud *c, struct call *call)
{
        _cleanup_(transfer_done) struct transfer t = {
                .cloud = c,
                .call = call,
                .writes = (call->method || call->json || call->form) && !call->is_harmless,
                .easy = curl_easy_init(),
        };

        call->json = cloud_keep(c, call->json);
        call->text = call->code = "";
        c->n_calls += !call->is_metadata;
        if (!call->is_metadata && !c->plain_url && call_is_plain(call->url))
                c->plain_url = origin_of(c, call->url);
        if (!t.easy || !set_request(&t) || !set_connection(&t) || !set_callbacks(&t) ||
            curl_multi_add_handle(c->curl, t.easy) != CURLM_OK)
                return cloud_say(c, -EAGAIN, "libcurl cannot make the request");
        TRY(perform(&t));
        buffer_put_u8(&t.received_headers, 0);
        read_answer(&t);
        return call->status / 100 == 2 ? 0 : errors_judge(c, call);
}

int call_api(struct cloud *c, struct call *call)
{
        call->url = cloud_text(c, "%s%s", c->settings.endpoint, call->url);
        call->headers[CALL_HEADERS_MAX - 1] = cloud_text(c, "Authorization: Bearer %s",
                                                         cloud_fact(c, "token"));
        return call_run(c, call);
}

int call_metadata(struct cloud *c, struct call *call)
{
        int r;

        call->url = cloud_text(c, "%s%s", c->settings.metadata_endpoint, call->url);
        call->is_metadata = call->is_harmless = true;
        r = call_run(c, call);
        return r < 0 ? cloud_say(c, r, "metadata: %s", c->why) : 0;
}

int call_learn(struct cloud *c, const char *name, const char *path, const char *header)
{
        struct call call = { .url = path, .headers = { header } };
        size_t n;

        if (cloud_fact(c, name)[0])
                return 0;
        TRY(call_metadata(c, &call));
        n = strcspn(call.text, " <{\r\n");
        if (n == 0 || call.text[n + strspn(call.text + n, "\r\n")] != '\0')
                return provider_misses(c, name);
        cloud_learn(c, name, cloud_text(c, "%.*s", (int)n, call.text));
        return 0;
}

const char *call_escape(struct cloud *c, const char *text)
{
        char *escaped = curl_easy_escape(NULL, text, 0);

        if (!escaped)
                memory_end(0);
        text = cloud_text(c, "%s", escaped);
        curl_free(escaped);
        return text;
}
