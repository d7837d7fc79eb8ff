/*
 * A start that fails. The service manager tries again after 100 ms, which brings a master back within its
 * lease, and would do so for ever where only a person can help. So the first failure ends the program at
 * once, for whoever has given the order to hear of it, and the same one again has a pause before its end.
 */
#pragma once

#include "conf/conf.h"

/*
 * The configuration at @path was refused with @complaint. Returns 0 if it is corrected
 * during the pause, and -EINVAL when it is time to end.
 */
int refusal_wait(const char *path, const struct conf_complaint *complaint);

/* The configuration is good: the next refusal is a first one. */
void refusal_forget(void);

/* Before the end of a start that has failed for another reason: a short pause, always. */
void refusal_pause(void);
