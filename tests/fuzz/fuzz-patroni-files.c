/* Any bytes as a file of Patroni, keepalived or vip-manager: it is read, or refused with a reason. For libFuzzer. */
#include <stdlib.h>

#include "daemon/failoverctl/patroni/formats.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
        _cleanup_(freep) char *text = must_copy(bytes, n);
        _cleanup_(document_done) struct document yaml = { 0 }, keepalived = { 0 };
        const struct source s = { "input", text }; /* no path, so nothing is included */
        json_auto_t *variables = json_array();

        if ((yaml_read_text(&yaml, &s) < 0) != (yaml.error[0] != '\0') ||
            (keepalived_read(&keepalived, &s, "db1") < 0) != (keepalived.error[0] != '\0'))
                abort();
        variables_read_file(variables, text);
        (void)variables_read_patroni(&yaml, variables);
        variables_read_vip_manager(&yaml, variables, variables);
        return 0;
}
