/* The certificate of the server here, for jobs. Those that return an int return 0, or fail the job. */
#pragma once

#include "actions/agent/terms.h"
#include "actions/agent/work.h"

/* Sees to it that @path has a key, and a self-signed certificate that names this member's address. */
int certificate_keep(struct work *w, const char *path);

/*
 * Whether a client can verify the certificate in @path for this member's address, by a CA in that file or in @ca_path,
 * which may be empty. If so, @ret gets that CA.
 */
bool certificate_find_authority(const struct work *w, const char *path, const char *ca_path,
                                char ret[static TERMS_AUTHORITY_SIZE]);

struct certificate_files {
        const char *certificate, *ca, *ca_key;
};

/* Has the CA sign the certificate again, with this member's address, if its name matches the shell's @pattern. */
int certificate_add_address(struct work *w, const struct certificate_files *files,
                            const char *pattern);
