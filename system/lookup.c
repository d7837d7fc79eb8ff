/* Nobody joins the thread. Of it and its owner, the last to leave frees the lookup. */
#include "system/lookup.h"

#include <netdb.h>
#include <poll.h>
#include <stdatomic.h>
#include <string.h>

#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/thread.h"

enum { LOOK_MSEC = 2 };

struct lookup {
        char host[HOST_SIZE];
        struct lookup_answer answer; /* the thread's, until it has left */
        atomic_bool has_one_left;
};

void lookup_free(struct lookup *l)
{
        if (l && atomic_exchange(&l->has_one_left, true))
                free(l);
}

bool lookup_has(const struct lookup_answer *a, const struct address *address)
{
        for (size_t i = 0; i < a->n; i++)
                if (address_equal(&a->list[i], address))
                        return true;
        return false;
}

static void add(struct lookup_answer *a, const struct addrinfo *found)
{
        struct address address = { .family = found->ai_family };
        const void *at = found->ai_addr;

        if (address.family == AF_INET)
                address.v4 = ((const struct sockaddr_in *)at)->sin_addr;
        else
                address.v6 = ((const struct sockaddr_in6 *)at)->sin6_addr;
        if (a->n < LOOKUP_ADDRESSES_MAX && !address_flaw(&address) && !lookup_has(a, &address) &&
            !(address.family == AF_INET6 && IN6_IS_ADDR_LINKLOCAL(&address.v6)))
                a->list[a->n++] = address;
}

static int compare(const void *x, const void *y)
{
        const struct address *a = x, *b = y;

        return a->family != b->family ? a->family - b->family
                                      : memcmp(&a->v6, &b->v6, address_size(a));
}

static void *ask(void *userdata)
{
        struct lookup *l = userdata;
        struct addrinfo *list = NULL;
        int r = getaddrinfo(l->host, NULL, &(struct addrinfo){ .ai_socktype = SOCK_STREAM }, &list);

        l->answer.error = r == 0 ? "it has no usable address" : gai_strerror(r);
        if (r == 0) {
                for (const struct addrinfo *found = list; found; found = found->ai_next)
                        add(&l->answer, found);
                freeaddrinfo(list);
        }
        qsort(l->answer.list, l->answer.n, sizeof(l->answer.list[0]), compare);
        lookup_free(l);
        return NULL;
}

struct lookup *lookup_new(const char *host)
{
        struct lookup *l = must_alloc(1, sizeof(*l));
        pthread_t thread;

        words_print(l->host, sizeof(l->host), "%s", host);
        l->answer.error = "cannot start a thread";
        if (thread_start(ask, l, &thread) < 0)
                l->has_one_left = true;
        else
                (void)pthread_detach(thread); /* it is ours */
        return l;
}

bool lookup_wait(struct lookup *l, usec_t timeout, struct lookup_answer *ret)
{
        for (usec_t waited = 0; !l->has_one_left; waited += LOOK_MSEC * USEC_PER_MSEC) {
                if (waited >= timeout) {
                        *ret = (struct lookup_answer){ .error = "the name server does not answer" };
                        return false;
                }
                (void)poll(NULL, 0, LOOK_MSEC); /* shorter is as good */
        }
        *ret = l->answer;
        return true;
}

bool lookup_drop_loopback(struct lookup_answer *a)
{
        size_t n = a->n;

        a->n = 0;
        for (size_t i = 0; i < n; i++)
                if (!address_is_loopback(&a->list[i]))
                        a->list[a->n++] = a->list[i];
        if (n == 0 || a->n > 0)
                return false;
        a->error = "it has only a loopback address here; see /etc/hosts";
        return true;
}
