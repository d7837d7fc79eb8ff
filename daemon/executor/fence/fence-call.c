/* The input of failoverd-fence: the options, an empty line, and the secrets. */
#include "daemon/executor/fence/fence-call.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "election/base/words.h"
#include "system/io.h"

enum { SECRETS_MAX = 16 * 1024 };

bool fence_is_usable_here(const struct conf *conf, const struct conf_fence *f)
{
        for (size_t i = 0; strcmp(f->name, conf->node.name) != 0 && i < conf->n_services; i++)
                if (conf->services[i]->fencing != CONF_FENCING_OFF &&
                    conf_service_has_member(conf->services[i], conf->self))
                        return true;
        return false;
}

static bool put_secrets(const char *path, struct buffer *ret, char ret_why[static FENCE_TEXT_SIZE])
{
        _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
        struct stat st = { 0 };
        int r = fd < 0 || fstat(fd, &st) < 0 ? -errno : read_all(fd, SECRETS_MAX, ret);

        if (r < 0)
                words_print(ret_why, FENCE_TEXT_SIZE, "cannot read %s: %s", path, strerror(-r));
        else if (st.st_mode & S_IROTH)
                words_print(ret_why, FENCE_TEXT_SIZE, "all users can read %s; run: chmod 600 %s",
                            path, path);
        return r >= 0 && !(st.st_mode & S_IROTH);
}

bool fence_call_input(const struct conf_fence *f, struct buffer *ret,
                      char ret_why[static FENCE_TEXT_SIZE])
{
        for (char *const *option = f->options; *option; option++) {
                buffer_put_text(ret, *option);
                buffer_put_u8(ret, '\n');
        }
        buffer_put_u8(ret, '\n');
        return f->secrets_file[0] == '\0' || put_secrets(f->secrets_file, ret, ret_why);
}
