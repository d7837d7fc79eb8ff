/* The parts of the gossip's transport. */
#pragma once

#include <event2/event.h>
#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/buffer.h"
#include "election/base/endpoint.h"
#include "election/base/time.h"
#include "election/gossip/gossip.h"

/*
 * --- contacts.c: Where machines are that somebody names: as /etc/hosts has it, or else the name
 * servers of this machine. The loop never waits for them.
 */

enum { CONTACTS_MAX = 64 }; /* endpoints of one search; what is more is left out */

struct event_base;
struct contacts;

/* All that was found for search @number, and in words what is unknown; empty if there is nothing. */
typedef void contacts_found(void *userdata, uint64_t number, const struct endpoint *list, size_t n,
                            const char *problem);

struct contacts *contacts_new(struct event_base *base, contacts_found *found, void *userdata);
/* At the end of the process: of a search that goes on nobody is told, and libevent loses a few bytes. */
void contacts_free(struct contacts *p);

/* Begins a search. It ends within the call if there is no name in @list, and in 20 seconds at most else. */
void contacts_find(struct contacts *p, uint64_t number, const struct contact *list, size_t n);

/*
 * --- seal.c: The encryption of gossip: AES-GCM with keys that all members share. The first key
 * seals, any one opens, so that keys can be changed while all goes on.
 */

enum {
        SEAL_BYTES = 29, /* that it adds: version, nonce and tag */
        SEAL_KEY_TEXT_SIZE = 48, /* bytes of a key as text, with the final NUL */
};

struct seal_key {
        uint8_t bytes[GOSSIP_KEY_MAX];
        size_t n; /* 16, 24 or 32 */
};

/* Without keys nothing is sealed. */
struct seal_keyring {
        struct seal_key keys[GOSSIP_KEYS_MAX]; /* the first one seals */
        size_t n;
};

/* Reads a key as base64; false if it has another length than a key. */
bool seal_key_parse(struct raw text, struct seal_key *ret);
void seal_key_print(const struct seal_key *key, char ret[static SEAL_KEY_TEXT_SIZE]);

/* Whether the key with that text is one of them. */
bool seal_has_key(const struct seal_keyring *keys, struct raw text);

/* Appends the sealed @text. @label is vouched for, not contained. Returns 0 or -EIO. */
int seal_put(const struct seal_keyring *keys, struct raw text, struct raw label, struct buffer *b);

/* Appends what @sealed holds. Returns 0, or -EBADMSG if no key fits or it was changed. */
int seal_open(const struct seal_keyring *keys, struct raw sealed, struct raw label,
              struct buffer *b);

/*
 * Carries out an order for the keyring. Returns NULL, or why it cannot be done, as serf says it.
 */
const char *seal_order(struct seal_keyring *keys, enum gossip_key_order order, struct raw key);

/* The keys as a list of texts. After a failure, @keys is of no use. */
json_t *seal_keys_json(const struct seal_keyring *keys);
bool seal_keys_parse(const json_t *list, struct seal_keyring *keys);

/*
 * The keyring in a file: a list of keys as JSON, as serf has it. Reading returns 0, -ENOENT if there
 * is none, -EINVAL if it is damaged; writing replaces it as a whole.
 */
int seal_read_file(const char *path, struct seal_keyring *ret);
int seal_write_file(const char *path, const struct seal_keyring *keys);

/*
 * --- envelope.c: What is around gossip on the wire and not its core's business: the label that
 * tells pools apart, and the seal.
 */

struct envelope {
        struct seal_keyring keys;
        struct raw label; /* empty: none; borrowed */
};

/* Bytes that it adds to a datagram. */
size_t envelope_bytes(const struct envelope *e);

/* Appends the datagram that carries @text. Returns 0 or -EIO. */
int envelope_put_datagram(const struct envelope *e, struct raw text, struct buffer *b);
/* Appends what @datagram carries. Returns 0, or -EBADMSG if it is not for us. */
int envelope_open_datagram(const struct envelope *e, struct raw datagram, struct buffer *b);

/* The same for a stream. Only whoever connects says the label. */
int envelope_put_stream(const struct envelope *e, struct raw text, bool is_first, struct buffer *b);

/* How far a stream has been read. Zero-initialise. */
struct envelope_stream {
        size_t n_label; /* bytes of it that were taken */
        struct gossip_frame frame;
};

/*
 * Looks whether @bytes of a stream hold a whole message, and appends what it says to @text. Returns 1
 * if so, 0 if more must come, or -EBADMSG: then @ret_refusal is what the other side should be told,
 * or NULL.
 */
int envelope_open_stream(const struct envelope *e, struct envelope_stream *state, struct raw bytes,
                         bool is_first, struct buffer *text, const char **ret_refusal);

/*
 * --- memory.c: What this node remembers of its pool over a restart: where members were, and the
 * clocks, so that old events stay old. A text file in the words of serf's snapshots.
 */

struct gossip_memory {
        struct endpoint members[GOSSIP_SEEDS_MAX];
        size_t n;
        struct gossip_clocks clocks;
};

/* Nothing is remembered if there is no such file; what is not understood in it is left out. */
void gossip_memory_read(const char *path, struct gossip_memory *ret);
/* Appends the content of the file to @b. */
void gossip_memory_print(const struct gossip *g, struct buffer *b);
/* Replaces the file as a whole, and may block. Returns 0 or a negative errno. */
int gossip_memory_write(const char *path, const uint8_t *bytes, size_t n);

/*
 * --- socket.c: The datagrams of gossip. What a machine refuses comes back as an error with the
 * address that it was for: the first sign of a process that died.
 */

struct gossip_socket;

struct gossip_socket_events {
        /* @bytes are valid during the call. */
        void (*received)(void *userdata, const struct endpoint *from, struct raw bytes);
        /* Nobody listens at @peer, as its machine says. */
        void (*refused)(void *userdata, const struct endpoint *peer);
};

/* Listens at @at. @events must live as long as it. */
struct gossip_socket *gossip_socket_new(struct event_base *base, const struct endpoint *at,
                                        const struct gossip_socket_events *events, void *userdata);
void gossip_socket_free(struct gossip_socket *s);

/* Sends now, or not at all: gossip is said again. */
void gossip_socket_send(struct gossip_socket *s, const struct endpoint *to, struct raw bytes);

/*
 * --- streams.c: The connections of gossip: each carries one question and at most one answer. There
 * is a limit to how many there are, how long they take and how much they say.
 */

enum {
        GOSSIP_STREAMS_MAX = 128, /* that others have to us at a time */
        GOSSIP_STREAMS_BYTES_MAX = 4 * GOSSIP_STREAM_MAX, /* of messages that are not whole yet */
};

struct gossip_streams;

struct gossip_streams_events {
        /* Somebody else asks; gossip_streams_reply() with @stream follows. */
        void (*requested)(void *userdata, uint64_t stream, const struct endpoint *from,
                          struct raw text);
        /* The answer on a connection of ours, or why there is none. */
        void (*replied)(void *userdata, uint64_t stream, struct raw text, const char *problem);
        /* Nobody listens at @peer. */
        void (*refused)(void *userdata, const struct endpoint *peer);
        /* @peer says what we cannot understand: it has another key or label, or none. */
        void (*foreign)(void *userdata, const struct endpoint *peer);
};

struct gossip_streams_config {
        struct endpoint at; /* where we listen, and from whose address we connect */
        const struct envelope *envelope; /* may change */
        usec_t timeout; /* of one connection */
};

/* @events must live as long as it. */
struct gossip_streams *gossip_streams_new(struct event_base *base,
                                          const struct gossip_streams_config *config,
                                          const struct gossip_streams_events *events,
                                          void *userdata);
void gossip_streams_free(struct gossip_streams *s);

/* Asks @peer on a connection that our core calls @stream. */
void gossip_streams_ask(struct gossip_streams *s, uint64_t stream, const struct endpoint *peer,
                        struct raw text);
/* Answers with @text and ends the connection; without a text it only ends it. */
void gossip_streams_reply(struct gossip_streams *s, uint64_t stream, struct raw text);
