/* What the files of the guided set-up share. */
#pragma once

#include "daemon/executor/privileges.h"
#include "daemon/failoverctl/setup/setup.h"
#include "daemon/tls/tls.h"

#define SETUP_DAEMON_UNIT "failoverd.service"

/* Like TRY(), for exit statuses. */
#define SETUP_TRY(call)                                                                            \
        do {                                                                                       \
                enum ctl_exit tried_ = (call);                                                     \
                if (tried_ != CTL_YES)                                                             \
                        return tried_;                                                             \
        } while (0)

/* --- host.c */

/* Takes on the rights of @user to files, or with NULL those of root again. */
void setup_act_as(const struct user *user);
int setup_make_parent(const char *path);
/* A new string; free() it. */
char *setup_print(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* --- trust.c */

typedef int setup_work(const struct conf *conf, void *userdata,
                       char problem[static TLS_PROBLEM_SIZE]);
/* Runs @work with the rights of the engine's user, who then has its data directory. */
enum ctl_exit setup_as_engine(struct ctl *c, setup_work *work, void *userdata);
