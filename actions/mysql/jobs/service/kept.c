/* The node may have changed since the trial, so a start that fails with the settings is repeated without them. */
#include <string.h>

#include "actions/agent/service.h"
#include "actions/mysql/jobs/service/service.h"
#include "election/base/cleanup.h"
#include "system/files.h"

/* In the state directory. */
#define KEPT "service-settings"
#define WITHHELD "service-settings.withheld"

bool kept_are(const struct work *w, const char *lines)
{
        _cleanup_(freep) char *kept = NULL;

        return strcmp(file_read(work_state_file(w, KEPT), &kept) == 0 ? kept : "", lines) == 0;
}

int kept_save(struct work *w)
{
        const char *lines = service_text(w->service_settings, SERVICE_SECTION);

        return !w->service_settings || kept_are(w, lines)
                       ? 0
                       : work_write(w, work_state_file(w, KEPT), lines);
}

json_t *kept_settings(const struct work *w)
{
        _cleanup_(freep) char *kept = NULL;
        char why[TEXT_SIZE];

        if (w->service_settings)
                return service_lines_parse(service_text(w->service_settings, SERVICE_SECTION), why);
        return file_read(work_state_file(w, KEPT), &kept) == 0 ? service_lines_parse(kept, why)
                                                               : NULL;
}

json_t *kept_for_start(struct work *w)
{
        if (kept_save(w) < 0)
                w->error[0] = '\0'; /* work_service_apply() reports it */
        return file_exists(work_state_file(w, WITHHELD)) ? NULL : kept_settings(w);
}

bool kept_withhold(const struct work *w, const char *reason)
{
        const char *mark = work_state_file(w, WITHHELD);
        json_auto_t *settings = kept_settings(w);

        if (file_exists(mark)) { /* they were not the cause */
                kept_offer_again(w);
                return false;
        }
        if (json_object_size(settings) == 0 || w->settings->start_command.n > 0 ||
            file_touch(mark) < 0)
                return false;
        work_log("warning",
                 "the server did not start, so it is tried without the settings of the service: %s",
                 reason);
        return true;
}

void kept_offer_again(const struct work *w)
{
        const char *mark = work_state_file(w, WITHHELD);

        if (file_exists(mark))
                (void)file_remove(mark); /* or the next run does it */
}
