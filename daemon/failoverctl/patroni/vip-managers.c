/*
 * The programs that move Patroni's virtual IP. vip-manager follows Patroni's keys, and must be replaced. keepalived is
 * replaced if all that it does is to follow the primary; any other goes on as before, by the same port.
 */
#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/failoverctl/patroni/internal.h"
#include "election/base/try.h"
#include "election/base/words.h"
#include "netlink/netlink.h"
#include "system/files.h"

#define KEEPALIVED_FILE "/etc/keepalived/keepalived.conf"
#define ASKS_FOR_PRIMARY "*@(/primary|/master|/leader|/read-write|pg_is_in_recovery)*"
#define NEEDS_PATRONI                                                                              \
        "*@(patronictl|etcdctl|:+([0-9])/@(config|history)|@(pgrep|pidof|killall|systemctl)*([!\n/])patroni)*"
/* In an instance. failoverd has all of these, or needs none. */
#define PLAIN_KEYWORDS                                                                                           \
        "@(state|interface|virtual_router_id|priority|advert_int|authentication|unicast_*|mcast_src_ip|version|" \
        "nopreempt|preempt*|garp_*|track_script|track_interface|virtual_ipaddress?(_excluded)|debug|dont_track_primary)"

/* Until it has read its key, it removes the address. If it is slower than this, clients wait for a moment. */
#define VIP_MANAGER_REACTION (2 * USEC_PER_SEC) /* to the end of the placeholder */
#define VIP_MANAGER_START (5 * USEC_PER_SEC)

enum { REACTION_SECONDS = 4, REACTION_SECONDS_MAX = 120 };
enum { HOLD_SECONDS = 30 * 24 * 3600 }; /* old kernels tell our addresses by a limited lifetime */

static bool matches(const char *pattern, const char *text)
{
        return fnmatch(pattern, text, FNM_EXTMATCH) == 0;
}

static const char *option_of(const struct host_process *process, const char *pattern,
                             const char *otherwise)
{
        const json_t *arguments = process ? process->arguments : NULL, *word;
        size_t i;

        json_array_foreach(arguments, i, word) {
                const char *text = text_at(word, "");
                char name[NAME_SIZE];

                words_print(name, sizeof(name), "%.*s", (int)strcspn(text, "="), text);
                if (matches(pattern, name))
                        return strchr(text, '=') ? strchr(text, '=') + 1
                                                 : text_at(json_array_get(arguments, i + 1), "");
        }
        return otherwise;
}

void vip_managers_append(struct handover *h, struct moved_address **list, struct moved_address vip)
{
        struct moved_address *copy = HOST_COPY(h->host, struct moved_address, &vip);

        LL_APPEND(*list, copy);
}

const struct moved_address *vip_managers_find(const struct moved_address *list, const char *address)
{
        while (list && !streq(list->address, address))
                list = list->next;
        return list;
}

static void take_vip_manager(struct handover *h, const char *kind,
                             const struct host_process *process, struct moved_address *vips)
{
        if (h->mover.kind[0])
                REFUSE(h, kind, "%s moves an address of this cluster too; stop one of them",
                       h->mover.kind);
        if (process && !process->unit[0])
                REFUSE(h, kind,
                       "it must run as a systemd unit, so that it can be stopped for good");
        if (process)
                h->mover.process = *process;
        h->mover.kind = kind;
        h->mover.vips = vips;
}

/* --- keepalived */

static const json_t *find_statement(const json_t *block, const char *keyword)
{
        return find_by(block, "words.0", keyword);
}

static const char *word_after(const json_t *statement, const char *keyword)
{
        const json_t *words = value_at(statement, "words"), *word;
        size_t i;

        json_array_foreach(words, i, word)
                if (is_at(word, "", keyword))
                        return text_at(json_array_get(words, i + 1), "");
        return "";
}

static void put_without_comments(struct buffer *b, const char *path)
{
        _cleanup_(freep) char *content = NULL;
        struct stat st;

        if (stat(path, &st) < 0 || !S_ISREG(st.st_mode) || file_read(path, &content) < 0)
                return;
        for (char *rest = content, *line; (line = strsep(&rest, "\n"));) {
                buffer_put_text(b, "\n");
                buffer_put_text(b, line[strspn(line, " \t")] == '#' ? "" : line);
        }
}

/* The command of a vrrp_script, and the files that it names. */
static const char *script_text(struct handover *h, const json_t *script)
{
        const json_t *words = value_at(find_statement(value_at(script, "block"), "script"),
                                       "words"),
                     *word;
        _cleanup_(buffer_done) struct buffer files = { 0 };
        const char *command = "";
        size_t i;

        json_array_foreach(words, i, word)
                command = host_print(h->host, "%s %s", command, text_at(word, ""));
        for (const char *path = command; (path = strstr(path, " /")); path++)
                put_without_comments(
                        &files, host_print(h->host, "%.*s", (int)strcspn(path + 1, " "), path + 1));
        buffer_put_u8(&files, '\0');
        return host_print(h->host, "%s%s", command, (const char *)files.bytes);
}

/* What the scripts and processes that @instance tracks have in them. */
static const char *tracked_text(struct handover *h, const json_t *file, const json_t *instance)
{
        const json_t *body = value_at(instance, "block"), *statement;
        const char *text = "";
        size_t i;

        json_array_foreach(file, i, statement) {
                const char *name = text_at(statement, "words.1");
                const json_t *block = value_at(statement, "block");

                if (is_at(statement, "words.0", "vrrp_script") &&
                    find_statement(value_at(find_statement(body, "track_script"), "block"), name))
                        text = host_print(h->host, "%s\n%s", text, script_text(h, statement));
                if (is_at(statement, "words.0", "vrrp_track_process") &&
                    find_statement(value_at(find_statement(body, "track_process"), "block"), name))
                        text = host_print(h->host, "%s\npgrep %s", text,
                                          text_at(find_statement(block, "process"), "words.1"));
        }
        return text;
}

/* Returns a statement that failoverd has no equivalent for, or NULL. */
static const json_t *add_addresses(struct handover *h, const json_t *instance,
                                   struct moved_address **vips)
{
        const json_t *body = value_at(instance, "block"), *statement, *line;
        size_t i, k;

        json_array_foreach(body, i, statement) {
                if (!matches(PLAIN_KEYWORDS, text_at(statement, "words.0")))
                        return statement;
                if (!matches("virtual_ipaddress*", text_at(statement, "words.0")))
                        continue;
                json_array_foreach(value_at(statement, "block"), k, line) {
                        const char *text = text_at(line, "words.0"), *slash = strchr(text, '/');
                        const char *address = host_print(h->host, "%.*s", (int)strcspn(text, "/"),
                                                         text);
                        const char *device = word_after(line, "dev");
                        struct address parsed;

                        if (address_parse(address, &parsed) < 0 || parsed.family != AF_INET)
                                return line;
                        if (!device[0])
                                device = text_at(find_statement(body, "interface"), "words.1");
                        vip_managers_append(
                                h, vips,
                                (struct moved_address){
                                        NULL, address, host_text(h->host, device),
                                        host_text(h->host, word_after(line, "label")),
                                        slash ? (int)strtol(slash + 1, NULL, 10) : 32 });
                }
        }
        return NULL;
}

/* A script counts as failed after "fall" runs, and VRRP then needs some seconds more. */
static void note_reaction(struct handover *h, const json_t *file)
{
        const json_t *script;
        size_t i;

        json_array_foreach(file, i, script) {
                const json_t *block = value_at(script, "block");
                int64_t interval = document_number(
                        value_at(find_statement(block, "interval"), "words.1"), 1);
                int64_t fall = document_number(value_at(find_statement(block, "fall"), "words.1"),
                                               1);
                double seconds = (double)interval * (double)fall + REACTION_SECONDS;

                if (is_at(script, "words.0", "vrrp_script") && seconds > (double)h->reaction)
                        h->reaction = seconds < REACTION_SECONDS_MAX ? (int64_t)seconds
                                                                     : REACTION_SECONDS_MAX;
        }
}

static void judge_keepalived(struct handover *h, const json_t *file,
                             const struct host_process *process)
{
        const json_t *statement, *obstacle = NULL, *first = NULL, *dependent = NULL;
        struct moved_address *vips = NULL;
        size_t i;

        json_array_foreach(file, i, statement) {
                bool is_instance = is_at(statement, "words.0", "vrrp_instance");
                const char *tracked = is_instance ? tracked_text(h, file, statement) : "";

                if (matches(NEEDS_PATRONI, tracked))
                        dependent = statement;
                if (matches(ASKS_FOR_PRIMARY, tracked) ||
                    matches("*patronictl*[Ll]eader*", tracked)) {
                        first = first ? first : statement;
                        obstacle = obstacle ? obstacle : add_addresses(h, statement, &vips);
                } else if (is_instance ||
                           matches("virtual_server*", text_at(statement, "words.0"))) {
                        obstacle = obstacle ? obstacle : statement;
                }
        }
        if (first && !obstacle && vips) {
                take_vip_manager(h, "keepalived", process, vips);
                note_add(
                        h, (struct note){ NOTE_CHANGED, "keepalived", text_at(first, "place") },
                        "it is stopped, and its address follows the lease; its priorities, scripts and VRRP settings are dropped");
                return;
        }
        note_reaction(h, file);
        if (dependent) {
                note_add(
                        h, (struct note){ NOTE_RISK, "keepalived", text_at(dependent, "place") },
                        "this instance needs Patroni's process, keys or settings; let its script ask a health check instead");
        } else if (obstacle) {
                note_add(
                        h, (struct note){ NOTE_CHANGED, "keepalived", text_at(obstacle, "place") },
                        first ? "it goes on, and keeps its addresses, because failoverd does not take over \"%s\"; its checks will reach failoverd"
                              : "it goes on, and keeps its addresses: no script that can be read here makes this %s follow the primary",
                        text_at(obstacle, "words.0"));
        }
}

static void read_keepalived(struct handover *h, const struct source *s,
                            const struct host_process *process)
{
        _cleanup_(document_done) struct document d = { 0 };
        char host[HOST_SIZE] = "";

        (void)gethostname(host, sizeof(host) - 1); /* or no line is for this host */
        host[strcspn(host, ".")] = '\0';
        if (keepalived_read(&d, s, option_of(process, "@(-i|--config-id)", host)) < 0)
                REFUSE(h, "keepalived", "%s", d.error);
        else
                judge_keepalived(h, d.tree, process);
}

/* --- vip-manager */

static void judge_vip_manager(struct handover *h, const struct document *d,
                              const struct host_process *process)
{
        const char *key = text_at(d->tree, "trigger-key"), *address = text_at(d->tree, "ip");
        const char *scope = handover_text(h, value_at(h->local, "scope"));
        const char *type = text_at(d->tree, "manager-type");
        bool asks_port = is_at(d->tree, "dcs-type", "patroni");
        bool follows = !key[0] || (asks_port ? matches(ASKS_FOR_PRIMARY, key)
                                             : strstr(host_print(h->host, "/%s", key),
                                                      host_print(h->host, "/%s/", scope)) != NULL);
        struct note note = { NOTE_CHANGED, "vip-manager", text_at(d->places, "ip") };
        struct moved_address *vips = NULL;
        struct address parsed;
        bool is_plain = (!type[0] || strcmp(type, "basic") == 0) &&
                        address_parse(address, &parsed) == 0 && parsed.family == AF_INET;

        if (!follows || (asks_port && !is_plain)) {
                if (asks_port && h->reaction < REACTION_SECONDS)
                        h->reaction = REACTION_SECONDS;
                note_add(h, note, "it goes on, and keeps %s, by \"%s\"", address, key);
                return;
        }
        if (!is_plain) {
                note.kind = NOTE_REFUSED;
                note_add(
                        h, note,
                        "only an IPv4 address of manager-type basic is taken over, and ip is \"%s\"; with dcs-type patroni, vip-manager can stay",
                        address);
                return;
        }
        vip_managers_append(
                h, &vips,
                (struct moved_address){ NULL, host_text(h->host, address),
                                        host_text(h->host, text_at(d->tree, "interface")), "",
                                        document_number(value_at(d->tree, "netmask"), 32) });
        take_vip_manager(h, "vip-manager", process, vips);
        note_add(h, (struct note){ NOTE_CHANGED, "vip-manager", NULL },
                 "it is stopped, and %s follows the lease", address);
}

/* @s is NULL if it has no file. */
static void read_vip_manager(struct handover *h, const struct source *s,
                             const struct host_process *process)
{
        _cleanup_(document_done) struct document d = { 0 };
        json_auto_t *variables = process ? json_deep_copy(process->variables) : json_array();

        if (s && matches("?(*\n)*([ \t])VIP_IP=*", s->text)) {
                variables_read_file(variables, s->text);
        } else if (s && yaml_read_text(&d, s) < 0) {
                REFUSE(h, "vip-manager", "%s", d.error);
                return;
        }
        variables_read_vip_manager(&d, variables, process ? process->arguments : NULL);
        judge_vip_manager(h, &d, process);
}

/* --- Finding them */

static const char *config_by_variable(const struct host_process *process)
{
        const json_t *variable;
        size_t i;

        json_array_foreach(process->variables, i, variable)
                if (matches("VIP_CONFIG=*", text_at(variable, "")))
                        return strchr(text_at(variable, ""), '=') + 1;
        return "";
}

static void read_file(struct handover *h, const char *path, const struct host_process *process)
{
        _cleanup_(freep) char *text = NULL;
        int r;

        if (process && path[0] != '/')
                path = host_print(h->host, "%s/%s", process->cwd, path);
        r = file_read_plain(path, &text);
        if (r < 0)
                REFUSE(h, path, "%s", file_strerror(r));
        else if (process ? strstr(process->program, "keepalived") != NULL
                         : matches("*@(vrrp_|global_defs|virtual_server)*", text))
                read_keepalived(h,
                                &(struct source){ host_print(h->host, "%s%s",
                                                             strchr(path, '/') ? "" : "./", path),
                                                  text },
                                process);
        else
                read_vip_manager(h, &(struct source){ path, text }, process);
}

void vip_managers_survey(struct handover *h, const char *const *files, size_t n_files)
{
        const struct host_process *process =
                n_files == 0 ? host_find_processes(h->host, "@(keepalived|vip-manager)",
                                                   HANDOVER_VARIABLES)
                             : NULL;

        for (size_t i = 0; i < n_files; i++)
                read_file(h, files[i], NULL);
        for (; process; process = process->next) {
                const char *file = strstr(process->program, "keepalived")
                                           ? option_of(process, "@(-f|--use-file)", KEEPALIVED_FILE)
                                           : option_of(process, "-?(-)config",
                                                       config_by_variable(process));

                if (file[0])
                        read_file(h, file, process);
                else
                        read_vip_manager(h, NULL, process);
        }
}

/* --- The addresses */

/* Its VIP manager removes the address with its own prefix when it starts, so this has another one. */
static struct vip placeholder_of(const struct moved_address *address)
{
        struct vip vip = { .prefix_len = address->prefix == 31 ? 30 : 31 };

        (void)address_parse(address->address, &vip.address); /* it was checked */
        words_print(vip.interface, sizeof(vip.interface), "%s", address->interface);
        return vip;
}

static int look_at(const struct moved_address *address, struct vip_state *ret)
{
        _cleanup_(netlink_freep) struct netlink *nl = NULL;
        const struct vip vip = placeholder_of(address);

        TRY(netlink_new(&nl));
        return netlink_vip_get(nl, &vip, ret);
}

bool vip_managers_is_here(const struct moved_address *vip)
{
        struct vip_state state;

        return look_at(vip, &state) == 0 && (state.present || state.stray || state.foreign);
}

static int hold(struct netlink *nl, const struct moved_address *address)
{
        const struct vip vip = placeholder_of(address);

        return netlink_vip_take(nl, &vip, HOLD_SECONDS);
}

/* vip-manager 1 takes the placeholder for its own, but could remove only what has its prefix. */
static int release(struct netlink *nl, const struct moved_address *address)
{
        const struct vip vip = placeholder_of(address);
        struct vip_state state;
        int r;

        TRY(netlink_vip_get(nl, &vip, &state));
        if (!state.foreign) {
                struct vip theirs = vip;

                theirs.prefix_len = (unsigned)address->prefix;
                return netlink_vip_disown(nl, &theirs, theirs.prefix_len);
        }
        /* keepalived takes this for the loss of its own copy, and gives that up for one election. */
        TRY(netlink_vip_bridge(nl, &vip, true));
        r = netlink_vip_remove(nl, &vip);
        return r == -EEXIST ? 0 : r; /* the VIP manager's stays */
}

static int end_bridge(struct netlink *nl, const struct moved_address *address)
{
        const struct vip vip = placeholder_of(address);

        return netlink_vip_bridge(nl, &vip, false);
}

static int drop(struct netlink *nl, const struct moved_address *address)
{
        const struct vip vip = placeholder_of(address);

        TRY(netlink_vip_remove_all(nl, &vip));
        return end_bridge(nl, address);
}

static enum ctl_exit change_all(struct handover *h,
                                int (*change)(struct netlink *nl,
                                              const struct moved_address *address))
{
        _cleanup_(netlink_freep) struct netlink *nl = NULL;
        int r = netlink_new(&nl);

        for (const struct moved_address *address = h->mover.vips; address; address = address->next)
                r = r < 0 ? r : change(nl, address);
        return r < 0 ? ctl_fail(h->c, CTL_NO, "cannot change the virtual IP: %s", strerror(-r))
                     : CTL_YES;
}

enum ctl_exit vip_managers_hold(struct run *r)
{
        return change_all(r->userdata, hold);
}

enum ctl_exit vip_managers_release(struct run *r)
{
        return change_all(r->userdata, release);
}

enum step_state vip_managers_look_for_release(struct run *r)
{
        const struct handover *h = r->userdata;
        bool has_settled = streq(h->mover.kind, "vip-manager") &&
                           run_waited(r) > VIP_MANAGER_START &&
                           unit_is_active(h->mover.process.unit);
        bool is_held = false;

        for (const struct moved_address *address = h->mover.vips; address;
             address = address->next) {
                struct vip_state state;

                if (look_at(address, &state) < 0 || (!state.foreign && !has_settled))
                        return run_wait(r, "%s has not added %s yet", h->mover.kind,
                                        address->address);
                is_held |= state.present || !state.foreign;
        }
        return is_held ? STEP_READY : STEP_DONE;
}

enum step_state vip_managers_look_for_calm(struct run *r)
{
        const struct handover *h = r->userdata;

        if (r->has_acted)
                return STEP_DONE;
        for (const struct moved_address *address = h->mover.vips; address; address = address->next)
                if (!vip_managers_is_here(address))
                        return run_wait(r, "%s has not added %s again yet", h->mover.kind,
                                        address->address);
        return run_waited(r) >= VIP_MANAGER_REACTION ? STEP_READY : STEP_WAITS;
}

enum ctl_exit vip_managers_end_bridge(struct run *r)
{
        return change_all(r->userdata, end_bridge);
}

enum ctl_exit vip_managers_drop(struct run *r)
{
        return change_all(r->userdata, drop);
}
