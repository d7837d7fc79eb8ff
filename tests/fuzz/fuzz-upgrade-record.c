/*
 * Any text as the record of a major upgrade: what is accepted is within the limits, and is written
 * as something that reads the same. For libFuzzer.
 */
#include <stdlib.h>
#include <string.h>

#include "election/service/keys.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
        char text[SERVICE_KEY_VALUE_SIZE] = "", again[SERVICE_KEY_VALUE_SIZE];
        struct upgrade_record r;

        if (n == 0 || n >= sizeof(text))
                return 0;
        memcpy(text, bytes, n);
        if (!service_upgrade_parse(text, &r))
                return 0;
        if (r.master > MEMBERS_MAX || r.stage >= UPGRADE_STAGES || upgrade_in_force(&r) == 0)
                abort();
        r.text[0] = '\0'; /* it may have been cut */
        service_upgrade_print(&r, text);
        if (!service_upgrade_parse(text, &r))
                abort();
        service_upgrade_print(&r, again);
        if (strcmp(text, again) != 0)
                abort();
        return 0;
}
