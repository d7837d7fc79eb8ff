/* The bounded list of a database's findings. */
#include "election/base/status/findings.h"

#include <stdio.h>
#include <string.h>

#include "election/base/words.h"

void findings_add(struct database_findings *f, const char *code, bool is_note, const char *text)
{
        struct database_finding one = { .is_note = is_note };

        if (!code || !text || code[0] == '\0' || text[0] == '\0')
                return;
        (void)snprintf(one.code, sizeof(one.code), "%s", code);
        words_print(one.text, sizeof(one.text), "%s", text);
        for (unsigned i = 0; i < f->n; i++)
                if (strcmp(f->list[i].text, one.text) == 0)
                        return;
        if (f->n < FINDINGS_MAX)
                f->list[f->n++] = one;
        else
                f->list[FINDINGS_MAX - 1] = (struct database_finding){
                        .code = "more",
                        .text = "it has more findings, which will show when these are corrected"
                };
}
