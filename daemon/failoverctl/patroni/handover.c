/* The facts of a handover, and their file. */
#include <stdarg.h>
#include <string.h>

#include "daemon/failoverctl/patroni/internal.h"
#include "election/base/memory.h"

#define FACTS_FILE "patroni/handover.json"

void handover_init(struct handover *h, struct ctl *c)
{
        *h = (struct handover){ .c = c,
                                .facts = json_object(),
                                .notes = json_array(),
                                .texts = json_object(),
                                .error = "" };
        if (!c->options.config)
                c->options.config = CTL_CONFIG_DEFAULT;
}

void handover_done(struct handover *h)
{
        json_decref(h->facts);
        json_decref(h->places);
        json_decref(h->notes);
        json_decref(h->texts);
}

/* Each text is kept once, so a wait that prints the same for hours takes no memory. */
const char *handover_print(struct handover *h, const char *format, ...)
{
        _cleanup_(freep) char *text = NULL;
        va_list args;

        va_start(args, format);
        text = setup_vprint(format, args);
        va_end(args);
        if (json_object_set_new_nocheck(h->texts, text, json_null()) < 0)
                memory_end(0);
        return json_object_iter_key(json_object_iter_at(h->texts, text));
}

const char *handover_text(struct handover *h, const json_t *value)
{
        if (json_is_integer(value))
                return handover_print(h, "%lld", (long long)json_integer_value(value));
        if (json_is_boolean(value))
                return json_is_true(value) ? "True" : "False"; /* as Python prints them */
        return text_at(value, "");
}

const char *handover_fact(const struct handover *h, const char *path)
{
        return text_at(h->facts, path);
}

void handover_set(struct handover *h, const char *key, json_t *value)
{
        if (value)
                json_object_set_new(h->facts, key, value);
        else
                json_object_del(h->facts, key);
}

const char *handover_path(struct handover *h, const char *name)
{
        _cleanup_(freep) char *dir = NULL;
        const char *config = h->c->options.config, *slash = strrchr(config, '/');
        const char *written = slash ? handover_print(h, "%.*s/", (int)(slash - config), config)
                                    : ".";

        dir = realpath(written, NULL);
        return dir ? handover_print(h, "%s/%s", dir, name)
                   : handover_print(h, "%s%s", written, name);
}

bool handover_load(struct handover *h)
{
        json_t *facts = json_load_file(handover_path(h, FACTS_FILE), 0, NULL);

        if (!facts)
                return false;
        json_decref(h->facts);
        h->facts = facts;
        return true;
}

enum ctl_exit handover_save(struct handover *h)
{
        _cleanup_(freep) char *text = json_dumps(h->facts, JSON_INDENT(2));

        return setup_write_file(
                h->c, &(struct setup_file){ handover_path(h, FACTS_FILE), text, NULL, 0600 });
}

enum ctl_exit handover_enter(struct handover *h, const char *phase)
{
        handover_set(h, "phase", json_string(phase));
        return handover_save(h);
}

const json_t *handover_setting(const struct handover *h, const char *path)
{
        const json_t *own = value_at(value_at(h->facts, "local"), path);

        return own ? own : value_at(value_at(h->facts, "config"), path);
}

bool handover_has_database(const struct run *r)
{
        const struct handover *h = r->userdata;

        return has_value(h->facts, "server");
}

bool handover_has_mover(const struct run *r)
{
        const struct handover *h = r->userdata;

        return has_value(h->facts, "mover");
}

bool handover_is_primary(const struct run *r)
{
        const struct handover *h = r->userdata;

        return is_at(h->facts, "primary", handover_fact(h, "name"));
}

bool handover_is_standby(const struct run *r)
{
        return handover_has_database(r) && !handover_is_primary(r);
}

enum step_state handover_retry(struct run *r)
{
        const struct handover *h = r->userdata;

        ctl_pause(USEC_PER_SEC);
        return run_wait(r, "%s", h->error);
}

enum ctl_exit handover_check(struct handover *h, bool has_succeeded)
{
        return has_succeeded ? CTL_YES : ctl_fail(h->c, CTL_NO, "%s", h->error);
}
