/* Proves that standbys acknowledge: a commit between two samples with the same connections has used one of them. */
#include "actions/mysql/base/base.h"

void acks_note(struct acks *a, const struct acks_sample *sample)
{
        if (sample->links == 0 || sample->links != a->last.links)
                a->is_proved = false;
        else if (sample->n_acknowledged > a->last.n_acknowledged)
                a->is_proved = true;
        a->last = *sample;
}
