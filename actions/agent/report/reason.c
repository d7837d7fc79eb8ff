/* A status lists all findings. Its reason repeats the first, for members and clients that know no list. */
#include <stdio.h>

#include "actions/agent/agent.h"
#include "election/base/charset.h"

void status_find(struct status *s, const char *code, const char *text)
{
        status_find_as(s, code, s->reason[0] == '\0', text);
}

void status_find_as(struct status *s, const char *code, bool is_reason, const char *text)
{
        struct database_findings *all = &s->facts.findings, rest;

        if (!is_reason || text[0] == '\0') {
                findings_add(all, code, false, text);
                return;
        }
        snprintf(s->reason, sizeof(s->reason), "%s", text);
        rest = *all;
        all->n = 0;
        findings_add(all, code, false, text);
        for (unsigned i = 0; i < rest.n; i++)
                findings_add(all, rest.list[i].code, rest.list[i].is_note, rest.list[i].text);
}

json_t *status_findings_json(const struct status *s)
{
        json_t *list = json_array();

        for (unsigned i = 0; i < s->facts.findings.n; i++) {
                struct database_finding f = s->facts.findings.list[i];
                json_t *text = json_string(f.text);

                if (!text) { /* a server's message need not be UTF-8 */
                        charset_make_plain(f.text);
                        text = json_string(f.text);
                }
                (void)json_array_append_new(list, json_pack("{s:s, s:o, s:b}", "code", f.code,
                                                            "text", text, "note", f.is_note));
        }
        return list;
}
