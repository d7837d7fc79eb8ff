/*
 * Everything that an agent has found wrong with its database, the most pressing first. The status's "reason"
 * has room for only one of these. A code travels as a string, so that members pass on the codes of later
 * versions and of third-party agents. docs/design/agent-protocol.md lists ours.
 */
#pragma once

#include <stdbool.h>

enum {
        FINDINGS_MAX = 8,
        /* Both are a format: members reject longer strings. */
        FINDING_CODE_SIZE = 24,
        FINDING_TEXT_SIZE = 160,
};

struct database_finding {
        char code[FINDING_CODE_SIZE];
        char text[FINDING_TEXT_SIZE];
        bool is_note; /* it explains no fault, and puts no data at risk */
};

struct database_findings {
        struct database_finding list[FINDINGS_MAX];
        unsigned n;
};

/*
 * Appends a finding, unless its code or text is empty or NULL, or the text is listed already. Long strings
 * are cut. If the list is full, its last entry becomes a warning with the code "more".
 */
void findings_add(struct database_findings *f, const char *code, bool is_note, const char *text);
