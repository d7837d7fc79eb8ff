/* What a round has at hand: settings, time, memory and words. */
#include "actions/cloud/cloud.h"

#include <stdarg.h>

#include "actions/cloud/provider.h"
#include "election/base/charset.h"
#include "election/base/memory.h"
#include "system/clock.h"
#include "system/timer.h"

static const char *base_url(json_t *config, const char *key, const char *fallback)
{
        const char *url = either(text_at(config, key), fallback ? fallback : "");
        size_t n = strlen(url);

        while (n > 0 && url[n - 1] == '/')
                n--;
        put(config, key, json_stringn(url, n));
        return text_at(config, key);
}

int cloud_configure(struct cloud *c, json_t *hello)
{
        json_t *config = at(hello, "config");
        const struct provider *provider = provider_find(text_at(config, "provider"));

        if (!provider)
                return cloud_say(c, -EACCES, "unknown provider \"%s\"",
                                 text_at(config, "provider"));
        c->hello = json_incref(hello);
        c->settings = (struct settings){
                .service = text_at(hello, "service"),
                .node = text_at(hello, "node"),
                .environment = at(hello, "environment"),
                .address = text_at(config, "address"),
                .instance = text_at(config, "instance"),
                .private_address = text_at(config, "private_address"),
                .public_ip_id = text_at(config, "public_ip_id"),
                .region = text_at(config, "region"),
                .credentials = text_at(config, "credentials"),
                .endpoint = base_url(config, "endpoint", provider->endpoint),
                .metadata_endpoint = base_url(config, "metadata_endpoint", NULL),
                .ca_file = text_at(config, "ca_file"),
                .route_tables = at(config, "route_tables"),
                .command = at(config, "command"),
                .port = (uint16_t)number_at(config, "probe_port"),
                .release = json_is_true(at(config, "release")),
                .timeout = number_at(config, "timeout_usec"),
        };
        c->pace = (struct pace){ .interval = number_at(config, "interval_usec"),
                                 .budget = number_at(config, "budget_usec"),
                                 .random = { clock_now().usec } };
        if (address_parse(c->settings.address, &c->settings.parsed_address) < 0 ||
            !c->pace.interval || !c->pace.budget || !c->settings.timeout)
                return cloud_say(c, -EACCES, "address, interval, budget or timeout is missing");
        cloud_learn(c, "instance", c->settings.instance);
        c->provider = provider;
        return 0;
}

void cloud_begin_round(struct cloud *c)
{
        struct instant now = clock_now();

        (void)json_array_clear(c->kept); /* it is an array */
        c->epoch = lease_state_epoch(&c->lease_state, now);
        c->round_ends_at = instant_after(now, c->pace.budget);
        c->has_written = c->is_proving = false;
        c->is_turned_down = c->has_put_back = false;
        c->untested = c->plain_url = NULL;
        c->seen = NULL;
        c->retry_after = 0;
        c->why[0] = '\0';
}

struct instant cloud_deadline(const struct cloud *c)
{
        /* A hand-over waits for a change that is under way, but not for a question. */
        if (c->lease_state.is_leaving && !c->has_written && (c->is_proving || !c->settings.release))
                return INSTANT_NEVER;
        return instant_earlier(c->round_ends_at,
                               lease_state_deadline(&c->lease_state, c->epoch, clock_now()));
}

int cloud_check(struct cloud *c, bool writes)
{
        struct instant now = clock_now();

        if (instant_reached(c->round_ends_at, now))
                return cloud_say(c, -EAGAIN, "the cloud did not finish within the budget");
        if (instant_reached(cloud_deadline(c), now))
                return cloud_say(c, -ECANCELED, "the lease has changed");
        if (writes && !lease_state_allows_write(&c->lease_state, c->epoch, now))
                return cloud_say(c, -ECANCELED, "the lease expires too soon to move the address");
        c->has_written |= writes;
        return 0;
}

void cloud_turn(struct cloud *c, struct instant until)
{
        timer_arm(c->wake, until);
        if (event_base_loop(c->base, EVLOOP_ONCE) < 0)
                c->lease_state.is_orphan = true; /* nobody can be heard any more */
}

int cloud_pause(struct cloud *c, unsigned attempt)
{
        struct instant until = instant_after(clock_now(), pace_poll(&c->pace, attempt));
        int r;

        while ((r = cloud_check(c, false)) == 0 && !instant_reached(until, clock_now()))
                cloud_turn(c, instant_earlier(until, cloud_deadline(c)));
        return r;
}

__attribute__((format(printf, 1, 0))) static char *print(const char *format, va_list ap)
{
        char *text;

        if (vasprintf(&text, format, ap) < 0)
                memory_end(0);
        return text;
}

int cloud_say(struct cloud *c, int r, const char *format, ...)
{
        va_list ap;
        char *text;

        va_start(ap, format);
        text = print(format, ap);
        va_end(ap);
        credentials_hide(c->credentials, text);
        credentials_hide(c->facts, text);
        charset_make_plain(text);
        (void)snprintf(c->why, sizeof(c->why), "%s", text); /* may be cut */
        free(text);
        return r;
}

json_t *cloud_keep(struct cloud *c, json_t *value)
{
        append(c->kept, value);
        return value;
}

const char *cloud_text(struct cloud *c, const char *format, ...)
{
        _cleanup_(freep) char *text = NULL;
        va_list ap;

        va_start(ap, format);
        text = print(format, ap);
        va_end(ap);
        return json_string_value(cloud_keep(c, json_string_nocheck(text)));
}

void cloud_learn(struct cloud *c, const char *name, const char *value)
{
        put(c->facts, name, json_string(value));
}

const char *cloud_fact(const struct cloud *c, const char *name)
{
        return text_at(c->facts, name);
}

const char *cloud_prefix(struct cloud *c)
{
        return cloud_text(c, "%s/%zu", c->settings.address,
                          8 * address_size(&c->settings.parsed_address));
}
