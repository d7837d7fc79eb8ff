/* What the distribution's unit gives its server, and failoverd's unit would not. */
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "actions/agent/jobs/advice.h"
#include "election/base/cleanup.h"

static const char *show(struct work *w, const char *unit, const char *property)
{
        _cleanup_(freep) char *value = NULL;

        if (work_show_unit(w, unit, property, &value) == 0)
                return work_text("%s", value);
        w->error[0] = '\0';
        return "";
}

static uint64_t number_of(const char *limit)
{
        return strcmp(limit, "infinity") == 0 ? UINT64_MAX : strtoull(limit, NULL, 10);
}

static void look_at_limit(struct work *w, const char *unit, const char *name)
{
        const char *soft = work_text("%sSoft", name);
        const char *theirs = show(w, unit, soft), *ours = show(w, "failoverd", soft);

        if (ours[0] == '\0' || number_of(theirs) <= number_of(ours))
                return;
        advice_find(VERDICT_WARNING,
                    work_text("printf '[Service]\\n%s=%s\\n' | install -Dm644 /dev/stdin "
                              "/etc/systemd/system/failoverd.service.d/%s.conf && "
                              "systemctl daemon-reload && systemctl try-restart failoverd",
                              name, theirs, name),
                    "the unit %s has %s=%s, but a server that failoverd starts gets only %s", unit,
                    name, theirs, ours);
}

static void look_at_extras(struct work *w, const char *unit)
{
        static const struct {
                const char *name, *usual; /* a pattern for what packages have */
                const char *remedy;
        } extras[] = {
                { "RuntimeDirectory", "mysqld",
                  ": create the folder with a file in /etc/tmpfiles.d" },
                { "SupplementaryGroups", "", ": add its user to the group" },
                { "OOMScoreAdjust", "[-0]*", "" },
                { "Nice", "0", "" },
                { "CPUAffinity", "", "" },
                { "CPUQuotaPerSecUSec", "infinity", "" },
                { "MemoryHigh", "infinity", "" },
                { "MemoryMax", "infinity", "" },
        };

        for (size_t i = 0; i < sizeof(extras) / sizeof(extras[0]); i++) {
                const char *value = show(w, unit, extras[i].name);

                if (value[0] != '\0' && fnmatch(extras[i].usual, value, 0) != 0)
                        advice_find(
                                VERDICT_WARNING, NULL,
                                "the unit %s has %s=%s, which a server that failoverd starts does not get%s",
                                unit, extras[i].name, value, extras[i].remedy);
        }
}

void advice_look_at_unit(struct work *w)
{
        static const char *const limits[] = { "LimitNOFILE", "LimitNPROC", "LimitSTACK",
                                              "LimitCORE" };
        const char *unit = work_unit_of_server(w);

        if (!unit)
                return;
        look_at_extras(w, unit);
        for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++)
                look_at_limit(w, unit, limits[i]);
}
