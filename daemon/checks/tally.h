/* From results to a colour, by rise and fall; and from colours to the verdict on a node. Pure. */
#pragma once

#include "conf/conf.h"
#include "daemon/checks/result.h"
#include "election/failover/failover.h"

/* All zero but @conf before the first result. */
struct tally {
        const struct conf_check *conf;
        bool has_result;
        struct result last;
        bool is_green, is_red; /* neither: the votes have not decided yet */
        unsigned n_good, n_bad; /* in a row, as far as they are needed */
        unsigned n_warnings; /* likewise, of those that count as good */
};

/* With @is_excused a bad result does not vote. */
void tally_add(struct tally *t, const struct result *result, bool is_excused);
enum failover_color tally_color(const struct tally *t);

/* What @n checks say together. */
struct failover_checks tally_sum(const struct tally *const *list, size_t n);
