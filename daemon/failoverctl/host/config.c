/* Writes a configuration, tries it, installs it, and edits it. */
#include <errno.h>
#include <sys/mman.h>

#include "daemon/executor/member-list.h"
#include "daemon/failoverctl/host/host.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/io.h"

void setup_text_done(struct setup_text *t)
{
        buffer_done(&t->lines);
}

void setup_text_line(struct setup_text *t, const char *format, ...)
{
        _cleanup_(freep) char *line = NULL;
        va_list args;
        size_t n;

        va_start(args, format);
        line = host_format(format, args);
        va_end(args);
        n = strlen(line);
        if (line[0] == '}' && t->depth > 0)
                t->depth--;
        for (unsigned i = 0; n > 0 && i < t->depth; i++)
                buffer_put_text(&t->lines, "        ");
        buffer_put_text(&t->lines, line);
        buffer_put_u8(&t->lines, '\n');
        if (n > 0 && line[n - 1] == '{' && line[0] != '#')
                t->depth++;
}

void setup_text_option(struct setup_text *t, const char *name, const char *value)
{
        _cleanup_(buffer_done) struct buffer quoted = { 0 };

        if (!value[0])
                return;
        for (; *value; value++) {
                if (strchr("\\\"$", *value))
                        buffer_put_u8(&quoted, '\\');
                buffer_put(&quoted, value, 1);
        }
        buffer_put_u8(&quoted, '\0');
        setup_text_line(t, "%s = \"%s\"", name, (const char *)quoted.bytes);
}

const char *setup_text_get(struct setup_text *t)
{
        buffer_put_u8(&t->lines, '\0');
        t->lines.n--;
        return (const char *)t->lines.bytes;
}

enum ctl_exit setup_config_try(struct ctl *c, const char *text)
{
        _cleanup_(closep) int fd = memfd_create("failoverd.conf", MFD_CLOEXEC);
        _cleanup_(conf_freep) struct conf *conf = NULL;
        char path[sizeof("/proc/self/fd/") + 12];
        const struct conf_candidate candidate = { .file = path, .place = c->options.config };
        struct conf_complaint complaint = { 0 };
        int r = fd < 0 ? -errno : write_all(fd, text, strlen(text));

        if (r < 0)
                return ctl_fail(c, CTL_NO, "cannot try the configuration: %s", strerror(-r));
        words_print(path, sizeof(path), "/proc/self/fd/%d", fd);
        r = conf_load_with(c->options.config, &candidate, &conf, &complaint);
        if (r < 0 && strcmp(complaint.file, path) != 0)
                return ctl_fail(c, CTL_USAGE, "%s:%u: %s", complaint.file, complaint.line,
                                complaint.text);
        if (r < 0 || member_names_resolve(conf, NAMES_FOR_DAEMON, NULL, &complaint) < 0)
                return ctl_fail(c, CTL_USAGE, "that gives no valid configuration: %s",
                                complaint.text);
        conf_free(c->conf);
        c->conf = TAKE_PTR(conf);
        ctl_use_members(c);
        return CTL_YES;
}

enum ctl_exit setup_config_install(struct ctl *c, const char *text)
{
        const char *path = c->options.config;
        _cleanup_(freep) char *present = NULL;

        if (file_read(path, &present) == -ENOENT)
                return host_write_file(c, &(struct host_file){ path, text, NULL, 0644 });
        if (present && strcmp(present, text) == 0)
                return CTL_YES;
        return ctl_fail(c, CTL_REFUSED, "%s exists, and is never replaced; move it away first",
                        path);
}

const struct config_member *config_find_member(const struct config_member *list, const char *name)
{
        while (list && !streq(list->name, name))
                list = list->next;
        return list;
}

void config_put_members(struct setup_text *t, const struct config_member *list)
{
        for (const struct config_member *m = list; m; m = m->next)
                setup_text_line(t, "member \"%s\" { address = \"%s\"%s }", m->name, m->address,
                                m->witness ? "  role = witness" : "");
}

enum ctl_exit config_edit(struct host *h, const struct config_edit *edit)
{
        const char *path = h->c->options.config, *at;
        _cleanup_(freep) char *text = NULL;
        int r;

        if (file_read(path, &text) < 0)
                return ctl_fail(h->c, CTL_NO, "cannot read %s", path);
        at = strstr(text, edit->before);
        if (!at || (edit->unless && strstr(text, edit->unless)))
                return CTL_YES;
        r = file_write(path,
                       host_print(h, "%.*s%s%s", (int)(at - text), text, edit->after,
                                  at + strlen(edit->before)),
                       0644);
        return r < 0 ? ctl_fail(h->c, CTL_NO, "cannot write %s: %s", path, strerror(-r)) : CTL_YES;
}
