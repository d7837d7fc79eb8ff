/* Tokens and passwords: how a client presents them, and what is stored in their place. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "election/base/names.h"

enum {
        SECRET_SIZE = 256, /* bytes of a password or a token, with the final NUL */
        SECRET_HASH_SIZE = 112, /* bytes of what is stored for one, likewise */
};

struct credentials {
        bool is_token;
        char name[NAME_SIZE];
        char secret[SECRET_SIZE];
};

/* Reads an Authorization header: Basic (RFC 7617), whose password may be a token, or Bearer. */
bool credentials_parse(const char *header, struct credentials *ret);

/* A token is "fod.NAME." and 256 random bits. Nobody guesses those, so secret_digest() is its hash. */
void secret_make_token(const char *name, char ret[static SECRET_SIZE]);
bool secret_is_token_of(const char *token, const char *name);
/* SHA-256, in hexadecimal. */
void secret_digest(const char *text, char ret[static SECRET_HASH_SIZE]);

/*
 * Hashes @password with the salt of the hash @like, or with a new one if that is none. Takes a tenth of a
 * second and 32 MiB: not for the event loop. Returns false if that memory is not to be had.
 */
bool secret_hash_password(const char *password, const char *like,
                          char ret[static SECRET_HASH_SIZE]);

/* In a time that does not tell where they differ. */
bool secret_equal(const char *a, const char *b);
