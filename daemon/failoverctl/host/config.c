/* Writes a configuration, tries it, installs it, and edits it. */
#include <errno.h>
#include <glob.h>
#include <sys/mman.h>
#include <sys/stat.h>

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

const struct field config_file_fields[] = { FIELD(struct config_file, path),
                                            FIELD(struct config_file, text),
                                            FIELD(struct config_file, owner),
                                            FIELD(struct config_file, mode),
                                            { 0 } };

/* Takes @conf, which is NULL if there is a @complaint. */
static enum ctl_exit use(struct ctl *c, struct conf *conf, struct conf_complaint *complaint)
{
        if (!conf || member_names_resolve(conf, NAMES_FOR_DAEMON, NULL, complaint) < 0) {
                conf_free(conf);
                return ctl_fail(c, CTL_USAGE, "that gives no valid configuration: %s",
                                complaint->text);
        }
        conf_free(c->conf);
        c->conf = conf;
        ctl_use_members(c);
        return CTL_YES;
}

enum ctl_exit config_try_file(struct ctl *c, const struct config_file *file)
{
        _cleanup_(closep) int fd = memfd_create("failoverd.conf", MFD_CLOEXEC);
        char path[sizeof("/proc/self/fd/") + 12];
        const struct conf_candidate candidate = { .file = path, .place = file->path };
        struct conf_complaint complaint = { 0 };
        struct conf *conf = NULL;
        int r = fd < 0 ? -errno : write_all(fd, file->text, strlen(file->text));

        if (r < 0)
                return ctl_fail(c, CTL_NO, "cannot try the configuration: %s", strerror(-r));
        words_print(path, sizeof(path), "/proc/self/fd/%d", fd);
        r = conf_load_with(c->options.config, &candidate, &conf, &complaint);
        if (r < 0 && strcmp(complaint.file, path) != 0)
                return ctl_fail(c, CTL_USAGE, "%s:%u: %s", complaint.file, complaint.line,
                                complaint.text);
        return use(c, conf, &complaint);
}

enum ctl_exit setup_config_try(struct ctl *c, const char *text)
{
        return config_try_file(c, &(struct config_file){ .path = c->options.config, .text = text });
}

enum ctl_exit config_write_below(struct host *h, const char *root, const struct config_file *files,
                                 const char **ret)
{
        *ret = host_print(h, "%s%s", root, files->path);
        for (const struct config_file *f = files; f; f = f->next)
                CTL_TRY(host_write_file(h->c,
                                        &(struct host_file){ host_print(h, "%s%s", root, f->path),
                                                             f->text, NULL, 0600 }));
        return CTL_YES;
}

static enum ctl_exit try_below(struct host *h, const char *root, const struct config_file *files)
{
        struct conf_complaint complaint = { 0 };
        struct conf *conf = NULL;
        const char *path;

        CTL_TRY(config_write_below(h, root, files, &path));
        (void)conf_load(path, &conf, &complaint); /* or it stays NULL */
        return use(h->c, conf, &complaint);
}

enum ctl_exit config_try_files(struct host *h, const struct config_file *files)
{
        char root[] = "/tmp/failoverctl.XXXXXX";
        enum ctl_exit exit_status;

        if (!mkdtemp(root))
                return ctl_fail(h->c, CTL_NO, "cannot try the configuration: %s", strerror(errno));
        exit_status = try_below(h, root, files);
        (void)dir_remove(root); /* only root can read it */
        return exit_status;
}

enum ctl_exit config_install_file(struct ctl *c, const struct config_file *file)
{
        _cleanup_(freep) char *present = NULL;

        if (file_read(file->path, &present) == -ENOENT)
                return host_write_file(c, &(struct host_file){ file->path, file->text,
                                                               file->owner[0] ? file->owner : NULL,
                                                               (unsigned)file->mode });
        if (present && strcmp(present, file->text) == 0)
                return CTL_YES;
        return ctl_fail(c, CTL_REFUSED, "%s exists, and is never replaced; move it away first",
                        file->path);
}

enum ctl_exit setup_config_install(struct ctl *c, const char *text)
{
        return config_install_file(
                c, &(struct config_file){ NULL, c->options.config, text, "", 0644 });
}

static enum ctl_exit read_file(struct host *h, const char *path, struct config_file **list)
{
        _cleanup_(freep) char *text = NULL;
        struct config_file *file = host_alloc(h, sizeof(*file));
        struct stat st;
        int r = stat(path, &st) < 0 ? -errno : file_read_plain(path, &text);

        if (r < 0 || !text)
                return ctl_fail(h->c, CTL_NO, "cannot read %s: %s", path, file_strerror(r));
        *file = (struct config_file){ NULL, host_text(h, path), host_text(h, text), "",
                                      st.st_mode & 0644 };
        if (!streq(file->text, text) || !file->path[0])
                return ctl_fail(h->c, CTL_NO, "%s is not in UTF-8; convert it", path);
        LL_APPEND(*list, file);
        return CTL_YES;
}

enum ctl_exit config_read_files(struct host *h, struct config_file **ret)
{
        const char *path = h->c->options.config;
        struct config_file *list = NULL;
        enum ctl_exit exit_status = read_file(h, path, &list);
        glob_t found = { 0 };

        (void)glob(host_print(h, "%.*sconf.d/*.conf", (int)(basename(path) - path), path), 0, NULL,
                   &found); /* or there is none */
        for (size_t i = 0; exit_status == CTL_YES && i < found.gl_pathc; i++)
                exit_status = read_file(h, found.gl_pathv[i], &list);
        globfree(&found);
        *ret = list;
        return exit_status;
}

struct wanted {
        const char *name, *text;
};

static void take_setting(const struct conf_setting *setting, void *userdata)
{
        struct wanted *w = userdata;

        if (streq(setting->name, w->name))
                w->text = setting->text;
}

const char *config_setting(const struct conf_database *database, const char *name)
{
        struct wanted w = { name, "" };

        conf_each_setting(database, take_setting, &w);
        return w.text;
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
        return config_edit_file(h, h->c->options.config, edit);
}

enum ctl_exit config_edit_file(struct host *h, const char *path, const struct config_edit *edit)
{
        const char *at;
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
