/* The core's local state, as a file beside the log. A thread writes it, because the disk may hang. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/base/worker.h"
#include "daemon/engine/internal.h"
#include "election/base/memory.h"
#include "system/files.h"

enum { LOCAL_STATE_PATH_SIZE = sizeof(((struct engine *)NULL)->dir) + sizeof("/memo") };

struct local_state_job {
        struct job job;
        char path[LOCAL_STATE_PATH_SIZE];
        int result;
        char text[];
};

static void path_of(const struct engine *e, char ret[static LOCAL_STATE_PATH_SIZE])
{
        (void)snprintf(ret, LOCAL_STATE_PATH_SIZE, "%s/memo", e->dir);
}

int engine_memo_read(struct engine *e, char **ret)
{
        char path[LOCAL_STATE_PATH_SIZE];
        int r;

        path_of(e, path);
        r = file_read(path, ret);
        return r < 0 && r != -ENOENT ? log_error(r, "cannot read %s", path) : 0;
}

/* Removing the file needs no space. */
static void run_write(struct job *job)
{
        struct local_state_job *j = (struct local_state_job *)job;

        j->result = j->text[0] ? file_write(j->path, j->text, 0600) : file_remove(j->path);
}

static void tell(struct engine *e, int result)
{
        if (result < 0 && result != e->memo.result)
                (void)log_warning(result, "cannot write %s/memo", e->dir);
        e->memo.result = result;
        engine_feed(e, &(struct node_event){ .type = NODE_MEMO_STORED, .ok = result == 0 });
}

static void on_written(struct job *job, void *userdata)
{
        tell(userdata, ((struct local_state_job *)job)->result);
}

void engine_memo_write(struct engine *e, const char *text)
{
        struct local_state_job *j = must_alloc(1, sizeof(*j) + strlen(text) + 1);

        j->job = (struct job){ run_write, on_written };
        path_of(e, j->path);
        memcpy(j->text, text, strlen(text) + 1);
        if (!e->memo.worker)
                e->memo.worker = worker_new(e->base, e);
        e->memo.has_lost_job = !worker_add(e->memo.worker, &j->job);
        if (e->memo.has_lost_job)
                engine_come_later(e);
}

void engine_memo_later(struct engine *e)
{
        if (!e->memo.has_lost_job)
                return;
        e->memo.has_lost_job = false;
        tell(e, -EAGAIN);
}
