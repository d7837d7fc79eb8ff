/* Prometheus's text format, version 0.0.4. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "election/base/buffer.h"
#include "election/base/time.h"

#define EXPOSITION_CONTENT_TYPE "text/plain; version=0.0.4; charset=utf-8"

enum { HISTOGRAM_BUCKETS = 12 };

/* Of durations. All zero is empty. */
struct histogram {
        uint64_t n_within[HISTOGRAM_BUCKETS];
        uint64_t n;
        usec_t sum;
};
void histogram_observe(struct histogram *h, usec_t took);

/* A list that grows on the stack: each label names the one before it. */
struct label {
        const struct label *before;
        const char *name;
        const char *value;
};

struct exposition {
        struct buffer *text;
        const char *name; /* of the metric that is being written */
        const char *help; /* NULL once it is written */
};

/*
 * The samples that follow are of this metric: a counter if @name ends in "_total". A metric
 * without samples leaves no trace.
 */
void exposition_begin(struct exposition *x, const char *name, const char *help);
/* NAN is no sample. */
void exposition_put(struct exposition *x, const struct label *labels, double value);
void exposition_put_histogram(struct exposition *x, const struct label *labels,
                              const struct histogram *h);
