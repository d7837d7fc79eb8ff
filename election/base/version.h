/* The version of all programs. */
#pragma once

/* The newest heading of CHANGELOG.md. */
extern const char failoverd_version[];

/* The same with the commit of the sources, for --version. */
extern const char failoverd_build[];
