/* lost: the sums that the history has, and each transaction where its list is on this machine. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/failoverctl/ctl.h"
#include "election/base/charset.h"
#include "system/clock.h"

/* NULL if it is not here. It belongs to the database's user, and we may be root: only a plain file will do. */
static FILE *open_list(const struct ctl *c, const json_t *event)
{
        FILE *list = NULL;
        struct stat st;
        int fd;

        if (!c->conf || strcmp(c->conf->node.name, text_at(event, "node")) != 0)
                return NULL;
        fd = open(text_at(event, "details.list"), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
        if (fd < 0)
                return NULL;
        if (fstat(fd, &st) == 0 && S_ISREG(st.st_mode))
                list = fdopen(fd, "r");
        if (!list)
                close(fd);
        return list;
}

/* NULL at the end. */
static json_t *next_transaction(FILE *list)
{
        json_t *line = json_loadf(list, JSON_DISABLE_EOF_CHECK, NULL), *tables, *transaction = NULL;
        char at[WALL_TEXT_SIZE];
        json_int_t wall;
        const char *id;

        if (json_unpack(line, "{s:s, s:I, s:o}", "id", &id, "time", &wall, "tables", &tables) == 0)
                transaction = json_pack("{s:s, s:s, s:O}", "id", id, "at",
                                        clock_print_wall((uint64_t)wall, at), "tables", tables);
        json_decref(line);
        return transaction;
}

/* Any user of the database can name a table. */
static void print_harmless(const char *text)
{
        for (size_t i = 0, n = strlen(text); i < n;) {
                struct character c = character_read(text + i, n - i);

                printf("%.*s", (int)c.n, character_is_control(c.code) ? "?" : text + i);
                i += c.n;
        }
}

static void print_tables(const json_t *object, const char *separator)
{
        const char *table, *before = "";
        json_t *rows;

        json_object_foreach(json_object_get(object, "tables"), table, rows) {
                json_int_t n = json_integer_value(rows);

                printf("%s", before);
                print_harmless(table);
                if (n > 0)
                        printf(" (%lld row%s)", n, n == 1 ? "" : "s");
                before = separator;
        }
        putchar('\n');
}

static void print_field(const char *label, const char *text)
{
        if (text[0] == '\0')
                return;
        printf("  %-10s ", label);
        print_harmless(text);
        putchar('\n');
}

static void print_loss(const struct ctl *c, const json_t *event, FILE *list)
{
        const json_t *details = json_object_get(event, "details");

        ctl_print_colored(c, stdout, CTL_BOLD, "%s", text_at(event, "node"));
        printf(": %s\n", text_at(event, "text"));
        print_field("found", text_at(event, "at"));
        if (json_object_size(json_object_get(details, "tables")) > 0) {
                printf("  tables     ");
                print_tables(details, "\n             ");
        }
        print_field("evidence", text_at(details, "evidence"));
        print_field("read with", text_at(details, "read_with"));
        print_field("list", text_at(details, "list"));
        if (!list && json_object_get(details, "list"))
                printf("  The list cannot be read here; run this command as root on %s.\n",
                       text_at(event, "node"));
        for (json_t *t; list && (t = next_transaction(list)); json_decref(t)) {
                printf("    %s  ", text_at(t, "at"));
                print_harmless(text_at(t, "id"));
                printf("  ");
                print_tables(t, ", ");
        }
}

static json_t *read_list(FILE *list)
{
        json_t *transactions = json_array(), *t;

        while ((t = next_transaction(list)))
                (void)json_array_append_new(transactions, t);
        return transactions;
}

static void show_losses(const struct ctl *c, const json_t *body)
{
        json_t *losses = json_array(), *event;
        json_t *answer = json_pack("{s:s, s:o}", "service", text_at(body, "service"), "lost",
                                   losses);
        size_t i;

        json_array_foreach(json_object_get(body, "events"), i, event) {
                FILE *list;

                if (!is_at(event, "kind", "lost"))
                        continue;
                (void)json_array_append(losses, event);
                list = open_list(c, event);
                if (!c->options.json)
                        print_loss(c, event, list);
                else if (list)
                        (void)json_object_set_new(event, "transactions", read_list(list));
                if (list)
                        (void)fclose(list); /* read only */
        }
        if (c->options.json)
                ctl_print_json(answer);
        else if (json_array_size(losses) == 0)
                puts("no lost transactions on record; those of a former master are not known "
                     "until it returns");
        json_decref(answer);
}

enum ctl_exit ctl_lost(struct ctl *c)
{
        return ctl_show_history(c, show_losses);
}
