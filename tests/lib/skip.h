/* Skipping a cmocka test with a reason, which tests/unit/conftest.py reports. */
#pragma once

#define skip_because(reason)                                                                       \
        do {                                                                                       \
                print_message("skipped: %s\n", reason);                                            \
                skip();                                                                            \
        } while (0)
