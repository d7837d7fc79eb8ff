/* The version of all programs. */
#pragma once

/* The newest heading of CHANGELOG.md. */
extern const char failoverd_version[];
