/* What libFuzzer's targets share. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n);

static inline void require(bool truth)
{
        if (!truth)
                abort();
}
