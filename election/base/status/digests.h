/* Checksums of the options that all members of a service must agree on. Members compare them; nothing decides by them. */
#pragma once

#include <stdint.h>

enum { OPTION_DIGESTS_MAX = 32 };

/* conf/agreement.c says which option has which place. 0: the member has not sent that one. */
struct option_digests {
        uint32_t list[OPTION_DIGESTS_MAX];
};
