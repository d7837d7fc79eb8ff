/* The memory of a command that works on this machine. */
#include "daemon/failoverctl/host/host.h"

#include "election/base/memory.h"

void host_done(struct host *h)
{
        json_decref(h->texts);
        json_decref(h->trees);
        for (size_t i = 0; i < h->n_blocks; i++)
                free(h->blocks[i]);
        free((void *)h->blocks);
}

char *host_format(const char *format, va_list args)
{
        char *text;

        if (vasprintf(&text, format, args) < 0)
                memory_end(0);
        return text;
}

/* Each text is kept once, so a wait that prints the same for hours takes no memory. */
const char *host_print(struct host *h, const char *format, ...)
{
        _cleanup_(freep) char *text = NULL;
        va_list args;

        va_start(args, format);
        text = host_format(format, args);
        va_end(args);
        if (!h->texts)
                h->texts = json_object();
        if (json_object_set_new_nocheck(h->texts, text, json_null()) < 0)
                memory_end(0);
        return json_object_iter_key(json_object_iter_at(h->texts, text));
}

const char *host_text(struct host *h, const char *text)
{
        json_auto_t *valid = json_string(text);

        return valid ? host_print(h, "%s", text) : "";
}

json_t *host_keep(struct host *h, json_t *tree)
{
        if (!h->trees)
                h->trees = json_array();
        if (tree && json_array_append_new(h->trees, tree) < 0)
                memory_end(0);
        return tree;
}

void *host_alloc(struct host *h, size_t size)
{
        MUST_GROW(h->blocks, h->n_blocks, h->n_blocks_max);
        h->blocks[h->n_blocks] = must_alloc(1, size);
        return h->blocks[h->n_blocks++];
}

enum ctl_exit host_check(struct host *h, bool has_succeeded)
{
        return has_succeeded ? CTL_YES : ctl_fail(h->c, CTL_NO, "%s", h->error);
}
