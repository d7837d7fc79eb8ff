/* Prometheus's text format, version 0.0.4. */
#include "daemon/api/monitoring/exposition.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

enum { NUMBER_SIZE = 32 };

/* Seconds: from setting an address to copying a database. */
static const double bounds[HISTOGRAM_BUCKETS] = { 0.01, 0.05, 0.1, 0.25, 0.5, 1,
                                                  2.5,  5,    10,  30,   120, 600 };

void histogram_observe(struct histogram *h, usec_t took)
{
        for (size_t i = 0; i < HISTOGRAM_BUCKETS; i++)
                h->n_within[i] += (double)took / USEC_PER_SEC <= bounds[i];
        h->n++;
        h->sum += took;
}

void exposition_begin(struct exposition *x, const char *name, const char *help)
{
        x->name = name;
        x->help = help;
}

static void put_head(struct exposition *x, const char *type)
{
        const char *parts[] = { "# HELP ", x->name, " ",  x->help, "\n# TYPE ",
                                x->name,   " ",     type, "\n" };

        if (!x->help)
                return;
        for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++)
                buffer_put_text(x->text, parts[i]);
        x->help = NULL;
}

static void put_labels(struct buffer *text, const struct label *l)
{
        if (l->before) {
                put_labels(text, l->before);
                buffer_put_text(text, ",");
        }
        buffer_put_text(text, l->name);
        buffer_put_text(text, "=\"");
        for (const char *s = l->value; *s; s++) {
                if (strchr("\\\"\n", *s))
                        buffer_put_text(text, "\\");
                buffer_put(text, *s == '\n' ? "n" : s, 1);
        }
        buffer_put_text(text, "\"");
}

static void put_sample(struct exposition *x, const char *suffix, const struct label *labels,
                       double value)
{
        char rest[NUMBER_SIZE];

        (void)snprintf(rest, sizeof(rest), "} %.15g\n", value);
        buffer_put_text(x->text, x->name);
        buffer_put_text(x->text, suffix);
        buffer_put_text(x->text, "{");
        put_labels(x->text, labels);
        buffer_put_text(x->text, rest);
}

void exposition_put(struct exposition *x, const struct label *labels, double value)
{
        const char *suffix = strrchr(x->name, '_');

        if (isnan(value))
                return;
        put_head(x, suffix && strcmp(suffix, "_total") == 0 ? "counter" : "gauge");
        put_sample(x, "", labels, value);
}

void exposition_put_histogram(struct exposition *x, const struct label *labels,
                              const struct histogram *h)
{
        char bound[NUMBER_SIZE];

        put_head(x, "histogram");
        for (size_t i = 0; i < HISTOGRAM_BUCKETS; i++) {
                (void)snprintf(bound, sizeof(bound), "%g", bounds[i]);
                put_sample(x, "_bucket", &(struct label){ labels, "le", bound },
                           (double)h->n_within[i]);
        }
        put_sample(x, "_bucket", &(struct label){ labels, "le", "+Inf" }, (double)h->n);
        put_sample(x, "_sum", labels, (double)h->sum / USEC_PER_SEC);
        put_sample(x, "_count", labels, (double)h->n);
}
