/* Notices that the option files have changed, without starting the server's program. */
#pragma once

#include <stdint.h>

#include "actions/agent/settings.h"

/* A checksum of the files and all that they include, continued from @crc. */
uint32_t option_files_checksum(const struct settings *s, uint32_t crc);
