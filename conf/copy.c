/* One node's file, made fit for another node. */
#include <string.h>

#include "conf/text.h"
#include "election/base/memory.h"

/* What describes one machine. Each has a default that suits the next one. */
static bool is_personal(const struct conf_option *o)
{
        static const char *const options[][2] = {
                { "node", "address" },
                { "gossip", "advertise" },
                { "elastic_ip", "instance" },
                { "elastic_ip", "private_address" },
                { "service", "priority" },
                { "service", "may_be_promoted" },
                { "service", "may_be_synchronous" },
        };

        for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++)
                if (o == conf_option_find(options[i][0], options[i][1]))
                        return true;
        return false;
}

char *conf_copy_for(const char *text, const char *node)
{
        _cleanup_(conf_text_done) struct conf_text t = { 0 };
        _cleanup_(buffer_done) struct buffer copy = { 0 };
        size_t at = 0;

        buffer_put_text(&t.bytes, text);
        conf_text_scan(&t);
        for (size_t i = t.n; i-- > 0;)
                if (t.list[i].option && is_personal(t.list[i].option))
                        conf_text_remove(&t, &t.list[i]);
        for (const struct statement *s = t.list; s < t.list + t.n; s++) {
                if (s->option || s->section != conf_section_find("node"))
                        continue;
                buffer_put(&copy, t.bytes.bytes + at, s->begin - at);
                buffer_put_text(&copy, "node \"");
                buffer_put_text(&copy, node);
                buffer_put_text(&copy, "\" {");
                at = s->inside;
        }
        if (at < t.bytes.n)
                buffer_put(&copy, t.bytes.bytes + at, t.bytes.n - at);
        buffer_put_u8(&copy, '\0');
        return must_copy(copy.bytes, copy.n);
}
