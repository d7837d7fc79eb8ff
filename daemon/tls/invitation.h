/* The part of a join token by which a machine gets its certificate. */
#pragma once

#include "election/base/endpoint.h"
#include "election/base/names.h"

enum {
        TLS_INVITATION_HOURS = 24,
        TLS_FINGERPRINT_SIZE = 65, /* bytes of SHA-256 in hexadecimal digits, with the final NUL */
        TLS_SECRET_SIZE = 33, /* the same of 128 random bits */
};

struct tls_invitation {
        char name[NAME_SIZE]; /* of the member that is invited; "": nobody is */
        struct endpoint issuer; /* the API of who invites */
        char fingerprint
                [TLS_FINGERPRINT_SIZE]; /* of its certificate: nobody else hears the secret */
        char secret[TLS_SECRET_SIZE];
};
