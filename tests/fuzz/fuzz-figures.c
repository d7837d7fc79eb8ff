/* Any text as a plugin's output with its performance data, and as etcd's metrics. */
#include <math.h>
#include <string.h>

#include "daemon/checks/internal.h"
#include "daemon/etcd/internal.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "tests/fuzz/fuzz.h"

static bool fits_json(const char *text)
{
        json_auto_t *string = json_string(text);

        return string && !strchr(text, '\n');
}

static void read_plugin(const char *text, size_t n)
{
        struct result r = result_of_plugin(
                &(struct plugin_end){ .output = text, .n_output = n, .reason = "" });
        struct perfdata p;

        require(fits_json(r.text));
        perfdata_parse(text, &p);
        for (const struct perfdata_value *v = p.values; v < p.values + p.n; v++) {
                require(v->label[0] && fits_json(v->label) && fits_json(v->unit) &&
                        isfinite(v->number));
                for (const struct perfdata_value *earlier = p.values; earlier < v; earlier++)
                        require(strcmp(earlier->label, v->label) != 0);
        }
}

/* These two stand in for the connection, which answers with the text that it gets as its endpoint. */
int etcd_connection_ask(struct etcd_connection *c, const struct etcd_request *r,
                        struct etcd_trouble *ret_trouble)
{
        (void)ret_trouble;
        c->body.bytes = must_copy(r->endpoint, strlen(r->endpoint));
        return 0;
}

void etcd_connection_done(struct etcd_connection *c)
{
        free(c->body.bytes);
}

static void read_metrics(const char *text)
{
        json_auto_t *found = etcd_measure(NULL, text, NULL);
        json_int_t size, quota;

        require(!found || (json_unpack(found, "{s:I, s:I}", "size", &size, "quota", &quota) == 0 &&
                           size >= 0 && quota >= 0));
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
        _cleanup_(freep) char *text = must_copy(bytes, n);

        read_plugin(text, n);
        read_metrics(text);
        return 0;
}
