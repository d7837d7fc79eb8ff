/* Who has the data open, by the locks that a server holds on its files. */
#pragma once

#include <stdbool.h>
#include <sys/types.h>

/* Whether @pid has locked the data in @data_dir, as every server does before it reads them. */
bool locks_has_open(const char *data_dir, pid_t pid);
