/* How documents show an option of the table: the words for its value and its default. Private. */
#pragma once

#include "conf/options.h"

enum { REFERENCE_SIZE = 1024 }; /* bytes for either, with the final NUL */

/* "duration from 250ms to 1h" */
void reference_value(const struct conf_option *option, char ret[static REFERENCE_SIZE]);

/* "`lan`", "by profile: 500ms, 1s, 3s, 10s", "must be given" */
void reference_default(const struct conf_option *option, char ret[static REFERENCE_SIZE]);
