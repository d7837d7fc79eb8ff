/*
 * TLS of one member, by OpenSSL: its certificates as the files have them now, whom it trusts, and
 * sessions. A session only turns bytes into other bytes; sockets, queues and time limits stay with
 * those who have them without TLS, too.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/buffer.h"
#include "election/base/endpoint.h"

enum {
        TLS_FIRST_BYTE = 0x16, /* of each connection: a record of the handshake (RFC 8446, 5.1) */
        TLS_HANDSHAKE_MAX = 32 * 1024, /* bytes that the other side may send in a handshake */
        TLS_DAY_SEC = 24 * 60 * 60,
        TLS_HOSTS_MAX = 11, /* by which a certificate may name one member */
        TLS_SERIAL_SIZE = 65, /* bytes of a printed serial number, with the final NUL */
        TLS_PROBLEM_SIZE = 512, /* the same of a sentence */
};

struct conf;
struct tls;
struct tls_session;

/* Reads the files that @conf names, which must outlive it. The journal says what is wrong. */
struct tls *tls_new(const struct conf *conf);
void tls_free(struct tls *t);

/* For a port that is no member's: it does not trust the cluster's CA. Ready after tls_show(). */
struct tls *tls_new_public(const struct conf *conf);

struct tls_files {
        const char *cert, *key;
        const char *ca; /* from which each client needs a certificate; "": none is asked for */
};

/* Makes such a @t show this certificate. After a failure, it goes on as before. */
int tls_show(struct tls *t, const struct tls_files *files, char problem[static TLS_PROBLEM_SIZE]);

/*
 * These three follow the configuration and the files. Files that do not fit together replace nothing.
 * Only tls_look() can wait for a file system, and it may run on another thread.
 */
void tls_look_begin(struct tls *t);
void tls_look(struct tls *t);
void tls_look_end(struct tls *t);

/* Follows the date; about once a second, and after each look. */
void tls_refresh(struct tls *t);

/*
 * Whether a member that starts now, as the user of this process, could use the files that @conf
 * names. Returns 0 and a warning or "", 1 and a condition that only the other members can
 * verify, or a negative errno and why not. Changes nothing.
 */
int tls_examine(const struct conf *conf, char ret[static TLS_PROBLEM_SIZE]);

struct tls_hosts {
        char list[TLS_HOSTS_MAX][HOST_SIZE];
        size_t n;
};

/* The host names for which the certificate of the member @name may be issued. Reads our own. */
void tls_member_hosts(const struct conf *conf, const char *name, struct tls_hosts *ret);

/* For these three, NULL is a member without TLS. */

/* Whether it is on, and has certificates. */
bool tls_is_ready(const struct tls *t);
bool tls_is_required_of_peers(const struct tls *t);
/* Grows when certificates, trust or the configuration change. */
uint64_t tls_generation(const struct tls *t);

/* Reads a serial number as tools print it into the form that is used here. False if it is none. */
bool tls_serial_parse(const char *text, char ret[static TLS_SERIAL_SIZE]);
/* That of the certificate which the member @name has last shown here, if any. */
bool tls_last_serial(const struct conf *conf, const char *name, char ret[static TLS_SERIAL_SIZE]);
/* Refuses the certificate with @serial for good, also in sessions that are open. */
void tls_revoke(struct tls *t, const char *serial);

enum tls_refusal {
        TLS_REFUSED_MISSING, /* no certificate */
        TLS_REFUSED_FOREIGN, /* not of our CA */
        TLS_REFUSED_EXPIRED, /* or not valid yet */
        TLS_REFUSED_REVOKED,
        TLS_REFUSED_WRONG, /* for another name, or another purpose */
        TLS_REFUSED_CLEAR, /* no TLS where it is required */
        TLS_REFUSED_PROTOCOL, /* damaged, replayed, or of an old version */
        TLS_REFUSED_LIMIT, /* too many handshakes, or one that is too slow or too large */
        TLS_REFUSED_TOKEN,
        TLS_REFUSALS,
};

const char *tls_refusal_name(enum tls_refusal refusal);
/* Counts a refusal and tells the journal, a few times a minute at most for each kind. */
void tls_refuse(struct tls *t, enum tls_refusal refusal, const struct address *who,
                const char *why);

enum tls_side {
        TLS_TO_MEMBER,
        TLS_FROM_MEMBER,
        TLS_FROM_CLIENT, /* who needs no certificate */
};

/* The other end of a connection. */
struct tls_party {
        enum tls_side side;
        struct address address;
        const char *name; /* that its certificate claims; NULL: there is none */
};

/* As tls_refuse(), for a connection rather than a request. The listener hears of each. */
void tls_refuse_connection(struct tls *t, enum tls_refusal refusal, const struct tls_party *who,
                           const char *why);

typedef void tls_listener(void *userdata, const struct tls_party *who, const char *why);
/* @listener, or NULL for none, is called in the middle of sessions, and must leave them alone. */
void tls_on_refusal(struct tls *t, tls_listener *listener, void *userdata);

/* Of a certificate and the CAs above it, in seconds since 1970. */
struct tls_dates {
        int64_t expires; /* the first of them */
        int64_t warning_from; /* one of them is in the last part of its life, */
        int64_t warning_about; /* which ends then */
};

struct tls_status {
        char serial[TLS_SERIAL_SIZE]; /* of our certificate; "": there is none */
        struct tls_dates dates;
        char expiry[TLS_PROBLEM_SIZE]; /* see tls_expiry_is_near(); or "" */
        int64_t expiry_at; /* the date in it; that may be of a database's certificate */
        char ca_fingerprint[TLS_SERIAL_SIZE]; /* of the first CA in the file, or "" */
        char problem[TLS_PROBLEM_SIZE]; /* why the files are not used, or "" */
        bool is_revoked;
        uint64_t n_handshakes; /* that succeeded */
        uint64_t n_refused[TLS_REFUSALS];
};

const struct tls_status *tls_status(const struct tls *t);

/* Whether it is time to warn that the certificate of @member expires, and in which words. */
bool tls_expiry_is_near(const char *member, const struct tls_dates *dates,
                        char ret[static TLS_PROBLEM_SIZE]);

/* The same for the certificates in the file @path. False too if they cannot be read. */
bool tls_file_expiry_is_near(const char *member, const char *path,
                             char ret[static TLS_PROBLEM_SIZE]);

/* A session with the machine at @other. @t is ready, and outlives it. */
struct tls_session *tls_session_new(struct tls *t, enum tls_side side, const struct address *other);
void tls_session_free(struct tls_session *s);

/* What comes of received bytes. */
struct tls_output {
        struct buffer plain; /* what the other side says */
        struct buffer wire; /* to be sent to it, also after a failure */
};
void tls_output_done(struct tls_output *o);

/*
 * Takes all @n bytes, and replaces what @output holds. Who connects begins with no bytes. Returns
 * 0; -ESHUTDOWN if the other side has said all; or -EPROTO, which is counted and told.
 */
int tls_session_receive(struct tls_session *s, const void *bytes, size_t n,
                        struct tls_output *output);
/* Replaces what @wire holds by @bytes, encrypted. Returns 0 or -EPROTO. */
int tls_session_send(struct tls_session *s, const void *bytes, size_t n, struct buffer *wire);
/* The same for the word that we have said all. */
void tls_session_end(struct tls_session *s, struct buffer *wire);

/* Whether the handshake has succeeded. */
bool tls_session_is_open(const struct tls_session *s);
/* Whether it may go on: it has not failed, and the other side's certificate is still trusted. */
bool tls_session_check(struct tls_session *s);
/*
 * Whether a member has called with a certificate that is revoked, but otherwise valid. That counts as
 * refused, and fails tls_session_check(). Until then the session can tell it that it was removed.
 */
bool tls_session_is_revoked(const struct tls_session *s);
/* Whether the other side of an open session is the member @name. If not, the session has failed. */
bool tls_session_check_member(struct tls_session *s, const char *name);
/* Why it has failed. */
const char *tls_session_problem(const struct tls_session *s);

/* Common name and serial number in the other side's certificate; NULL without one. */
const char *tls_session_name(const struct tls_session *s);
const char *tls_session_serial(const struct tls_session *s);
/* The member whose certificate that is, or NULL. Valid until the configuration changes. */
const char *tls_session_member(const struct tls_session *s);
const struct tls_dates *tls_session_dates(const struct tls_session *s);

/* Shows knowledge of @secret to one who has it too, and nothing of it to others. Needs no certificates. */
uint64_t tls_seal(uint64_t secret, uint64_t challenge);
