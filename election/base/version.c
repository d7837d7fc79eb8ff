/* The one file that the compiler is told the version for; see packaging/packaging.mk. */
#include "election/base/version.h"

const char failoverd_version[] = FAILOVERD_VERSION;
const char failoverd_build[] = FAILOVERD_VERSION " (commit " FAILOVERD_COMMIT ")";
