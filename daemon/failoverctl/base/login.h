/* The token or the password with which failoverctl says who it is. */
#pragma once

#include <curl/curl.h>

#include "daemon/failoverctl/ctl.h"

/* How the two lines of an access file begin. */
#define ACCESS_ENDPOINTS "endpoints = "
#define ACCESS_TOKEN "token = "

/* Fills @c->login from options and environment; false after a complaint. */
bool ctl_login_find(struct ctl *c);
/* Takes the token from an access file, and its endpoints and CA unless options name others; false after a complaint. */
bool ctl_access_read(struct ctl *c, const char *path);
/* For a question to the endpoint number @i. */
void ctl_login_show(const struct ctl *c, size_t i, CURL *curl);
/* Another member that does not know who we are counts as silent: locks and watches wait for our own. */
void ctl_login_pass_over(struct ctl *c, struct ctl_answer *a);

/* One line of standard input, which a terminal does not show; false after a complaint. */
bool ctl_read_password(const char *prompt, char ret[static CTL_SECRET_SIZE]);

/* The first line of @path, or of standard input for "-". Returns false after a complaint. */
bool ctl_read_secret(const char *path, char ret[static CTL_SECRET_SIZE]);
