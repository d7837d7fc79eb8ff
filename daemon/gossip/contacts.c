/* Names of hosts as endpoints, by libevent's resolver. */
#include "daemon/gossip/internal.h"

#include <event2/dns.h>
#include <event2/event.h>
#include <event2/util.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "daemon/base/sockaddr.h"
#include "election/base/memory.h"
#include "system/loop.h"

/* One name of a search. */
struct question {
        struct search *search;
        struct contact contact;
};

/* Each search reads /etc/resolv.conf and /etc/hosts anew: they change, and searches are rare. */
struct search {
        struct contacts *contacts;
        uint64_t number;
        struct evdns_base *dns; /* NULL: there was no name in it */
        struct loop_timer over;
        struct question *questions;
        size_t n_open; /* names that are looked up, and one while the search begins */
        struct endpoint list[CONTACTS_MAX];
        size_t n;
        char problem[HOST_SIZE + 80];
        struct search *prev, *next;
};

struct contacts {
        struct event_base *base;
        contacts_found *found;
        void *userdata;
        struct search *searches;
};

static void search_free(struct search *s)
{
        DL_DELETE(s->contacts->searches, s);
        if (s->dns)
                evdns_base_free(s->dns, 0);
        loop_timer_done(&s->over);
        free(s->questions);
        free(s);
}

/* The resolver is not released from within one of its answers. */
static void on_over(void *userdata)
{
        struct search *s = userdata;

        s->contacts->found(s->contacts->userdata, s->number, s->list, s->n, s->problem);
        search_free(s);
}

static void closed(struct search *s)
{
        if (--s->n_open > 0)
                return;
        if (s->dns)
                loop_timer_trigger(&s->over);
        else
                on_over(s);
}

static void add(struct search *s, const struct endpoint *e)
{
        if (s->n < CONTACTS_MAX)
                s->list[s->n++] = *e;
}

static void on_answer(int error, struct evutil_addrinfo *answer, void *userdata)
{
        struct question *q = userdata;
        struct search *s = q->search;

        if (error)
                (void)snprintf(s->problem, sizeof(s->problem), "cannot resolve %s: %s",
                               q->contact.host, evutil_gai_strerror(error));
        for (const struct evutil_addrinfo *a = answer; a; a = a->ai_next) {
                struct sockaddr_storage address = { 0 };
                struct endpoint e;

                memcpy(&address, a->ai_addr, a->ai_addrlen);
                e = sockaddr_get(&address);
                e.port = q->contact.endpoint.port;
                add(s, &e);
        }
        if (answer)
                evutil_freeaddrinfo(answer);
        closed(s);
}

static void make_resolver(struct search *s)
{
        s->dns = evdns_base_new(s->contacts->base, EVDNS_BASE_DISABLE_WHEN_INACTIVE);
        loop_timer_init(&s->over, s->contacts->base, on_over, s);
        if (!s->dns)
                abort();
        /* Without that file there is still /etc/hosts. */
        (void)evdns_base_resolv_conf_parse(s->dns, DNS_OPTIONS_ALL, "/etc/resolv.conf");
        (void)evdns_base_set_option(s->dns, "timeout:", "2");
        (void)evdns_base_set_option(s->dns, "attempts:", "2");
}

static void look_up(struct search *s, struct question *q)
{
        const struct evutil_addrinfo hints = { .ai_socktype = SOCK_STREAM };

        if (!s->dns)
                make_resolver(s);
        s->n_open++;
        (void)evdns_getaddrinfo(s->dns, q->contact.host, NULL, &hints, on_answer, q);
}

void contacts_find(struct contacts *p, uint64_t number, const struct contact *list, size_t n)
{
        struct search *s = must_alloc(1, sizeof(*s));

        *s = (struct search){ .contacts = p, .number = number, .n_open = 1 };
        s->questions = must_alloc(n, sizeof(*s->questions));
        DL_APPEND(p->searches, s);
        for (size_t i = 0; i < n; i++) {
                s->questions[i] = (struct question){ s, list[i] };
                if (list[i].host[0])
                        look_up(s, &s->questions[i]);
                else
                        add(s, &list[i].endpoint);
        }
        closed(s);
}

struct contacts *contacts_new(struct event_base *base, contacts_found *found, void *userdata)
{
        struct contacts *p = must_alloc(1, sizeof(*p));

        *p = (struct contacts){ .base = base, .found = found, .userdata = userdata };
        return p;
}

void contacts_free(struct contacts *p)
{
        struct search *s, *next;

        if (!p)
                return;
        DL_FOREACH_SAFE(p->searches, s, next)
                search_free(s);
        free(p);
}
