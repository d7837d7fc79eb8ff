/* The parameters and the JSON of /v2/keys, apart from requests and engine. Private to the API. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "daemon/api/base/form.h"
#include "election/base/buffer.h"
#include "election/store/store.h"

#define KEYS_TYPE "application/json"
#define KEYS_TTL_MAX_SEC UINT64_C(3153600000) /* a century; longer ones are cut to it */

enum {
        KEYS_CAUSE_SIZE = 96,
        /* bytes, and one value more, of an answer that are made at a time */
        KEYS_PIECE = 64 * 1024,
};

enum keys_method {
        KEYS_GET,
        KEYS_HEAD,
        KEYS_PUT,
        KEYS_POST,
        KEYS_DELETE,
};

/* What a request asks for. Pointers of @command point into the form. */
struct keys_request {
        struct store_key_command command; /* of a write; its path is set by others */
        struct store_listing listing;
        bool wait;
        bool stream;
        bool progress; /* the stream says, too, how far it has come */
        bool quorum;
        bool no_value; /* a successful write is answered without the node */
        uint64_t wait_index;
};

/* What etcd answers: 0 and the like are not sent. */
struct keys_error {
        unsigned code;
        const char *cause;
        size_t n_cause;
        uint64_t index;
};

/*
 * Reads the parameters in @form, in etcd's order of checks. Returns true and the request, or false
 * and the error, whose cause is written into @cause.
 */
bool keys_parse(enum keys_method method, const struct form *form, struct keys_request *ret,
                struct keys_error *ret_error, char cause[static KEYS_CAUSE_SIZE]);

/*
 * The key that the path @path behind /v2/keys names, with its parts "." and ".." resolved, into @ret
 * of @size bytes. Returns its length, or -EINVAL if it leads above the root or is beyond the limits.
 */
int keys_clean_path(const char *path, char *ret, size_t size);

/* Two clocks read at one moment: what was noted by the one is shown by the other. */
struct keys_clock {
        struct instant now;
        uint64_t wall; /* microseconds since 1970 */
};

/* Appends the answer to a read of a single key, with the line end. */
void keys_put_key(struct buffer *b, const struct store_view *v, const struct keys_clock *clock);

/* The answer to a read of a directory while it is made. */
struct keys_text {
        struct store_scan *scan;
        struct keys_clock clock; /* of its beginning */
        bool has_begun;
        bool is_first; /* the directory that was opened last has shown no child yet */
};

enum keys_progress {
        KEYS_MORE,
        KEYS_WHOLE, /* with the line end */
        KEYS_LOST, /* the store cannot show the rest */
};

/* Appends what the next @n_steps of the scan show, or some of it if it is more than KEYS_PIECE. */
enum keys_progress keys_put_some(struct buffer *b, struct keys_text *t, size_t n_steps);

/* Appends an event: the answer to a write or a watch. */
void keys_put_event(struct buffer *b, const struct store_event *e, bool no_value,
                    const struct keys_clock *clock);
void keys_put_error(struct buffer *b, const struct keys_error *e);

int keys_error_status(unsigned code);
/* 201 if the event made something new. */
int keys_event_status(const struct store_event *e);

/* A JSON string with the escapes of etcd; what is not UTF-8 becomes U+FFFD. */
void keys_put_string(struct buffer *b, const char *s, size_t n);
