/*
 * How a switchover or a forced failover ended. The stored result begins with the name of its outcome,
 * and earlier versions of failoverctl take their exit status from that, so the names are a format.
 */
#pragma once

enum outcome {
        OUTCOME_REFUSED, /* it was never begun */
        OUTCOME_OVERTAKEN, /* another node than the target became the master first */
        OUTCOME_UNDONE, /* the old master serves again */
        OUTCOME_FAILED,
        OUTCOME_DONE, /* for a switchover, this also rules out a loss */
        OUTCOMES,
};

#define OUTCOME_MAY_HAVE_LOST "commits may have been LOST; see \"failoverctl lost\""

const char *outcome_name(enum outcome outcome);

/* Reads "NAME" or "NAME: REASON". A name that this version does not know counts as a refusal. */
enum outcome outcome_parse(const char *result);
