/* safety: prints what each kind of failure would do to a service. */
#include "daemon/failoverctl/services/services.h"

#include <string.h>
#include <time.h>

#include "daemon/failoverctl/ctl.h"
#include "daemon/problems/problems.h"

/* clang-format off */
static const struct {
        const char *name;
        const char *words;
} labels[] = {
        { "server_crash",   "The server crashes" },
        { "machine_dead",   "The machine dies" },
        { "cut_off",        "The machine is cut off" },
        { "processes_hung", "All of failoverd's processes hang" },
        { "kernel_hung",    "The kernel hangs" },
        { "machine_paused", "A hypervisor pauses the machine" },
        { "yes",            "" },
        { "partly",         ": ONLY PARTLY STOPPED" },
        { "no",             ": NOT STOPPED" },
        { "stop",           "what stops it" },
        { "wait",           "clients wait" },
        { "loss",           "can be lost" },
        { "covered",        "The old master is stopped in every failure, and another node would take over." },
        { "gaps",           "There are gaps: the old master is not always stopped, or no node would take over." },
};
/* clang-format on */

static const char *label_of(const json_t *o, const char *key)
{
        for (size_t i = 0; i < sizeof(labels) / sizeof(labels[0]); i++)
                if (strcmp(labels[i].name, text_at(o, key)) == 0)
                        return labels[i].words;
        return "";
}

static void print_failure(const struct ctl *c, const json_t *failure)
{
        const char *last = "";
        const json_t *finding;
        size_t i;

        ctl_print_colored(c, stdout, CTL_BOLD, "\n%s", label_of(failure, "failure"));
        ctl_print_colored(c, stdout, CTL_RED, "%s", label_of(failure, "stopped"));
        putchar('\n');
        json_array_foreach(json_object_get(failure, "findings"), i, finding) {
                const char *label = label_of(finding, "topic");

                printf("  %-15s%s", strcmp(label, last) == 0 ? "" : label,
                       text_at(finding, "text"));
                if (has_value(finding, "page"))
                        printf("; see %s", text_at(finding, "page"));
                putchar('\n');
                last = label;
        }
}

static void print_drill(const char *words, const json_t *drill)
{
        time_t seconds = (time_t)(integer_at(drill, "time_ms") / 1000);
        char date[32];
        struct tm tm;

        if (localtime_r(&seconds, &tm) && strftime(date, sizeof(date), "%F %R %Z", &tm))
                printf("%s: %s (%s).\n", words, date, text_at(drill, "fault"));
}

static void print_phrases(const char *before, const json_t *list, const char *after)
{
        const json_t *text;
        size_t i;

        json_array_foreach(list, i, text)
                if (json_is_string(text))
                        printf("%s%s", i == 0 ? before : ", ", json_string_value(text));
        if (json_array_size(list) > 0)
                puts(after);
}

static void print_report(const struct ctl *c, const json_t *report)
{
        const json_t *drills = json_object_get(report, "drills"), *failure, *lack;
        const json_t *passed = json_object_get(drills, "passed");
        const json_t *failed = json_object_get(drills, "failed");
        size_t i;

        if (has_value(report, "reason")) {
                printf("%s: unknown: %s\n", text_at(report, "service"), text_at(report, "reason"));
                return;
        }
        printf("%s: what if the master %s fails now? (as %s sees it)\n", text_at(report, "service"),
               text_at(report, "master"), text_at(report, "asked"));
        json_array_foreach(json_object_get(report, "failures"), i, failure)
                print_failure(c, failure);
        putchar('\n');
        json_array_foreach(json_object_get(report, "kernel_lacks"), i, lack)
                puts(text_at(lack, "text"));
        print_phrases("The network is declared trusted on ", value_at(report, "trusted_by"), ".");
        print_phrases("The cluster is not closed: ", value_at(report, "open"),
                      "; see protect/tls.md");
        json_array_foreach(json_object_get(report, "unprotected"), i, lack)
                printf("Replication from %s is not fully protected: %s.\n", text_at(lack, "node"),
                       text_at(lack, "text"));
        if (bool_at(report, "passwordless"))
                puts("Replication has no password: anyone who can connect from a member's address can copy the "
                     "database. Set passfile, or accept that with trust_members = true.");
        if (passed)
                print_drill("Last good drill", passed);
        else
                puts("No drill has passed yet; see operate/rehearse.md");
        if (integer_at(failed, "index") > integer_at(passed, "index"))
                print_drill("The last drill FAILED", failed);
        puts(label_of(report, "verdict"));
}

static enum ctl_exit tell(const struct ctl *c, const json_t *status, const json_t *service)
{
        json_auto_t *report = ctl_safety_report(status, service);
        const char *verdict = text_at(report, "verdict");

        if (has_value(status, "closing"))
                (void)json_object_update_new(report,
                                             json_pack("{s:O, s:o}", "trusted_by",
                                                       value_at(status, "closing.trusted_by"),
                                                       "open", problems_open_parts(status)));
        if (c->options.json)
                ctl_print_json(report);
        else
                print_report(c, report);
        if (strcmp(verdict, "covered") == 0)
                return CTL_YES;
        return strcmp(verdict, "gaps") == 0 ? CTL_NO : CTL_UNKNOWN;
}

enum ctl_exit ctl_safety(struct ctl *c)
{
        const json_t *status = ctl_fetch_status(c), *service;

        if (!ctl_is_good(&c->status))
                return ctl_complain(c, &c->status);
        service = ctl_service_in(status, c->options.arguments[0]);
        if (service)
                return tell(c, status, service);
        fprintf(stderr, "failoverctl: unknown service \"%s\"\n", c->options.arguments[0]);
        return CTL_USAGE;
}
