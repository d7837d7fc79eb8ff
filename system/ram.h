/* How much memory this process and its children may use, by the machine and by their control groups. */
#pragma once

#include <stdint.h>

/* Bytes. Both are UINT64_MAX if the kernel does not tell. */
struct ram {
        uint64_t total;
        uint64_t available; /* without swapping; cached files count as available */
};

/* @root is "", or a folder that stands in for "/". */
struct ram ram_measure(const char *root);
