/* For a sequence of calls that ends at the first failure. */
#pragma once

/* Returns from the calling function if @call fails with a negative errno. _cleanup_() still runs. */
#define TRY(call)                                                                                  \
        do {                                                                                       \
                int try_ = (call);                                                                 \
                if (try_ < 0)                                                                      \
                        return try_;                                                               \
        } while (0)
