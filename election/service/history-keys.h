/*
 * Events of the history other than changes of master, as keys below STORE_SYSTEM_DIRECTORY. This is a format; to
 * members that do not know it they are keys like any other.
 *
 *      events/SERVICE/KIND/ID  NODE WALL TOOK TEXT     times in microseconds; details in a second line, if any
 *
 * SERVICE is "_cluster" for what belongs to no service. ID follows from the value: an event that is written twice is
 * there once.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "election/base/names.h"
#include "election/base/time.h"

enum {
        HISTORY_KIND_MAX = 100, /* events that are kept of one kind and service: the newest */
        HISTORY_TEXT_SIZE = 512, /* with the final NUL, as all of these */
        HISTORY_DETAILS_SIZE = 8192,
        HISTORY_PATH_SIZE = 256,
};

#define HISTORY_TTL (USEC_PER_SEC * 3600 * 24 * 30)

struct history_event {
        const char *service; /* NULL: of the cluster */
        const char *kind; /* a valid name, and never one from outside: each has its own limit */
        const char *node; /* whom it is about; NULL: this node */
        uint64_t wall; /* when it happened or began, in microseconds since 1970; 0: now */
        usec_t took; /* 0: it has no length */
        const char *text; /* for people; may be any bytes, and is cut to one line that fits */
        const char *details; /* for programs: a JSON object, or NULL; left out if it does not fit */
};

/* The directory with the kinds of @service, or of the cluster if that is NULL. */
void history_directory(const char *service, char ret[static HISTORY_PATH_SIZE]);

/* The value of the key of @event, whose node and time are set; to be freed. */
char *history_event_print(const struct history_event *event);

/* Cuts @value into the strings of @ret, but for service and kind. False if it is no event. */
bool history_event_parse(char *value, struct history_event *ret);
