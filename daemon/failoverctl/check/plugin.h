/* The monitoring plugin: modes judge a member's status, and their findings become one report. */
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>

#include "election/base/buffer.h"

/* range.c: thresholds as monitoring plugins write them: [@][START:][END]. */

enum { RANGE_TEXT_SIZE = 64 };

/* Which suffixes a number may have. */
enum range_unit {
        RANGE_COUNT,
        RANGE_SECONDS, /* 500ms, 10s, 2min, 1h */
        RANGE_PERCENT, /* 10% */
};

/* All zero never alerts. */
struct range {
        bool is_set;
        bool alerts_inside; /* otherwise outside; both ends are inside */
        double start, end;
};

/* The empty text is no threshold. Returns 0 or -EINVAL. */
int range_parse(const char *text, enum range_unit unit, struct range *ret);
bool range_alerts(const struct range *r, double value);
/* Without suffixes, as performance data have it. */
void range_print(const struct range *r, char ret[static RANGE_TEXT_SIZE]);

/* The plugin itself. */

/* The numbers are the exit statuses. */
enum plugin_state {
        PLUGIN_OK,
        PLUGIN_WARNING,
        PLUGIN_CRITICAL,
        PLUGIN_UNKNOWN,
        PLUGIN_STATES,
};

struct plugin {
        const struct plugin_mode *mode;
        struct range warning, critical;
        bool has_given_range; /* -w or -c */
        const char *member; /* that was asked, or NULL */
        const json_t *status;
        json_t *problems; /* of @status, while it is judged */
        const char *service; /* that findings are about now, or NULL */
        struct buffer findings[PLUGIN_STATES]; /* one in each line */
        json_t *headline; /* of what was asked about, if the mode tells it; or NULL */
        struct buffer perfdata;
};

struct plugin_mode {
        const char *name;
        void (*judge_member)(struct plugin *p); /* or NULL */
        void (*judge_service)(struct plugin *p, const json_t *service); /* or NULL */
        enum plugin_state without_quorum; /* OK: it judges services all the same */
        enum range_unit unit;
        const char *warning, *critical; /* defaults */
};

/* One after the other from @i = 0; NULL behind the last. */
const struct plugin_mode *plugin_mode_at(size_t i);
/* The modes for which silence is critical are about availability. */
static inline bool plugin_tells_headline(const struct plugin_mode *mode)
{
        return mode->without_quorum == PLUGIN_CRITICAL;
}

/* Lets the mode judge the status, with its headlines: of the service @only, or with NULL of all. */
void plugin_judge(struct plugin *p, const char *only);

void plugin_find(struct plugin *p, enum plugin_state state, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Ends the last finding in @state with the "code" of @problem, if it has one. It may be NULL. */
void plugin_add_code(struct plugin *p, enum plugin_state state, const json_t *problem);
/* Adds @value to the performance data, and returns what the thresholds make of it. */
enum plugin_state plugin_measure(struct plugin *p, const char *label, double value);
/* Performance data to which the thresholds do not apply. */
void plugin_record(struct plugin *p, const char *label, double value, const char *unit);

const char *plugin_state_name(enum plugin_state state);
/*
 * The first line has the worst findings, as far as they fit into a notification, and the performance
 * data. Everything else follows below. Returns the worst state.
 */
enum plugin_state plugin_report(const struct plugin *p, bool as_json, FILE *file);
void plugin_done(struct plugin *p);
