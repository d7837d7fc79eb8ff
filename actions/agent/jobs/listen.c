/* Lists of addresses, as in listen_addresses and bind_address. */
#include "actions/agent/jobs/listen.h"

#include <netdb.h>
#include <string.h>

#include "system/binding.h"
#include "system/clock.h"

#define ALLOW_LIMIT (2 * USEC_PER_SEC) /* for the executor */

/* Returns the first entry of @list and moves that on; NULL at the end. */
static const char *take_entry(const char **list)
{
        const char *entry = *list + strspn(*list, ", \t\"");
        size_t n = strcspn(entry, ", \t\"");

        *list = entry + n;
        return n > 0 ? work_text("%.*s", (int)n, entry) : NULL;
}

static const char *join(const char *a, const char *b)
{
        return work_text("%s%s%s", a, a[0] && b[0] ? "," : "", b);
}

static bool is_address(const char *text, const struct address *a)
{
        struct address parsed;

        return address_parse(text, &parsed) == 0 && address_equal(&parsed, a);
}

static bool resolves_to(const char *name, const struct address *a)
{
        const struct addrinfo hints = { .ai_family = a->family, .ai_socktype = SOCK_STREAM };
        struct addrinfo *found;
        char text[NI_MAXHOST];
        bool does = false;

        if (getaddrinfo(name, NULL, &hints, &found) != 0)
                return false;
        for (const struct addrinfo *i = found; i; i = i->ai_next)
                does |= getnameinfo(i->ai_addr, i->ai_addrlen, text, sizeof(text), NULL, 0,
                                    NI_NUMERICHOST) == 0 &&
                        is_address(text, a);
        freeaddrinfo(found);
        return does;
}

static bool covers(const char *list, const struct address *a, bool resolves)
{
        const struct address any = { .family = a->family };

        for (const char *entry; (entry = take_entry(&list));)
                if (strcmp(entry, "*") == 0 || is_address(entry, &any) || is_address(entry, a) ||
                    ((resolves || strcmp(entry, "localhost") == 0) && resolves_to(entry, a)))
                        return true;
        return false;
}

static bool names(const char *list, const struct address *a)
{
        for (const char *entry; (entry = take_entry(&list));)
                if (is_address(entry, a))
                        return true;
        return false;
}

const char *listen_find_lacking(const struct work *w, const char *list, bool resolves)
{
        const struct member *self = settings_self(w->settings);
        const char *needed = join(self ? self->address : "", w->settings->service_addresses);
        const char *lacking = "";
        struct address a;

        for (const char *entry; (entry = take_entry(&needed));)
                if (address_parse(entry, &a) == 0 && !covers(join(lacking, list), &a, resolves))
                        lacking = join(lacking, entry);
        return lacking;
}

static bool is_of_other_member(const struct settings *s, const char *entry)
{
        const struct member *self = settings_self(s);
        struct address a;

        if (!self || address_parse(entry, &a) < 0 || address_is_loopback(&a) ||
            is_address(self->address, &a))
                return false;
        for (size_t i = 0; i < s->n_members; i++)
                if (is_address(s->members[i].address, &a))
                        return true;
        return false;
}

const char *listen_complete(const struct work *w, const char *list, bool resolves)
{
        const char *lacking = listen_find_lacking(w, list, resolves), *kept = "";

        if (lacking[0] == '\0')
                return work_text("%s", list); /* another spelling would ask for a restart */
        for (const char *entry; (entry = take_entry(&list));)
                if (!is_of_other_member(w->settings, entry))
                        kept = join(kept, entry);
        return join(kept, lacking);
}

int listen_allow(struct work *w, const char *list)
{
        const struct instant late = instant_after(clock_now(), ALLOW_LIMIT);
        const char *needed = w->settings->service_addresses;
        struct address a;

        for (const char *entry; (entry = take_entry(&needed));) {
                if (address_parse(entry, &a) < 0 || !names(list, &a) ||
                    binding_allows_nonlocal(a.family))
                        continue;
                work_tell_executor(
                        json_pack("{s:s, s:b}", "type", "bind", "ipv6", a.family == AF_INET6));
                while (!binding_allows_nonlocal(a.family))
                        if (instant_reached(late, clock_now()) || !work_wait(w))
                                return work_fail(
                                        w,
                                        "the server cannot listen on %s before it has that address; "
                                        "set net.ipv%d.ip_nonlocal_bind = 1 with sysctl",
                                        entry, a.family == AF_INET ? 4 : 6);
        }
        return 0;
}
