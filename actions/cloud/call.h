/* One HTTP request, bound to the lease. */
#pragma once

#include "actions/cloud/cloud.h"

enum { CALL_HEADERS_MAX = 4 };

struct call {
        const char *method; /* NULL: GET, or POST if there is a body */
        const char *url; /* without a scheme: https, or http for the metadata */
        const char *headers[CALL_HEADERS_MAX]; /* "Name: value", or NULL */
        json_t *json; /* the body, which is taken over; or */
        const char *form;
        bool is_harmless; /* moves nothing, though it is no GET: all others need the lease */
        bool is_metadata;

        /* The answer, until the end of the round. */
        long status; /* 0: none came */
        const char *text;
        json_t *answer; /* NULL unless it is JSON or XML */
        const char *subject_token; /* keystone's header */
        const char *operation_url; /* Azure's header */
        const char *code; /* the cloud's word for an error */
};

/* Returns 0 for a status of 2xx, else an error of cloud.h. */
int call_run(struct cloud *c, struct call *call);

/* The same for a `url` below the endpoint, with the token in the last of the headers. */
int call_api(struct cloud *c, struct call *call);

/* The same for a `url` below the metadata endpoint. */
int call_metadata(struct cloud *c, struct call *call);

/* Learns the fact @name, unless it is known, from the one word that the metadata have at @path. */
int call_learn(struct cloud *c, const char *name, const char *path, const char *header);

/* Whether a call of @url, other than for metadata, goes without TLS. */
bool call_is_plain(const char *url);

/* For a query or a form. */
const char *call_escape(struct cloud *c, const char *text);
