/* Finding the end of the WAL that a crashed server has left. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/rejoin/rejoin.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"

enum {
        PAGE_HEADER_MAX = 40, /* bytes, at the beginning of a segment; 24 on other pages */
};

/* The position behind the last " at " of @text: where pg_waldump has found no record any more. */
static uint64_t last_position(const char *text)
{
        uint64_t lsn = 0;

        for (const char *at = strstr(text, WORDS_OF(pg_waldump, " at ")); at;
             at = strstr(at + 1, WORDS_OF(pg_waldump, " at "))) {
                char word[LSN_SIZE];
                size_t n = strspn(at + 4, "0123456789ABCDEF/");

                if (n >= sizeof(word))
                        continue;
                snprintf(word, sizeof(word), "%.*s", (int)n, at + 4);
                (void)lsn_parse(word, &lsn); /* other words leave it as it was */
        }
        /*
         * A position just after a page header is where the next record would begin. The WAL ends before that
         * header.
         */
        return lsn % WAL_PAGE <= PAGE_HEADER_MAX ? lsn - lsn % WAL_PAGE : lsn;
}

int work_find_end(struct work *w)
{
        char from[LSN_SIZE], timeline[16], folder[PATH_SIZE];
        const char *args[] = { "-z", "-p", folder, "-t", timeline, "-s", from, NULL, NULL, NULL };
        const struct wal_span span = { w->order.details->timeline, w->order.details->lsn, WAL_END };
        _cleanup_(freep) char *output = NULL;
        struct controldata *control = &w->found->control;
        uint64_t end;

        TRY(work_look(w, w->settings->data_dir));
        if (control->segment_size > 0)
                wal_name_files(w, &span, &args[7]);
        work_path(w, "pg_wal", folder);
        lsn_print(w->order.details->lsn, from);
        snprintf(timeline, sizeof(timeline), "%" PRIu32, w->order.details->timeline);
        /* After a switch of files, as by archive_timeout, the next one may still be missing or empty. */
        if (control->segment_size > 0 && !args[7] && span.begin % control->segment_size == 0 &&
            control->checkpoint < span.begin)
                end = span.begin;
        /* It fails where the WAL ends, unless that is the end of the last file. */
        else if (work_run(w, "pg_waldump", args, NULL, &output) == 0 && args[8])
                end = lsn_of_segment(args[8], control->segment_size) + control->segment_size;
        else if (!output)
                return -EIO;
        else if (strstr(output, WORDS_OF(pg_waldump, "could not find a valid record")))
                end = w->order.details->lsn;
        else
                end = last_position(output);
        if (end < w->order.details->lsn)
                return -EIO;
        w->error[0] = '\0';
        control->recovery_end = end;
        control->recovery_end_timeline = w->order.details->timeline;
        return 0;
}
