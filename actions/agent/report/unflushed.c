/* The file has the sentence, and exists only while there is one. */
#include "actions/agent/report/unflushed.h"

#include <string.h>
#include <unistd.h>

#include "actions/agent/agent.h"
#include "election/base/charset.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/files.h"

#define NOTE "unflushed"
#define ACCOUNT_TIME (30 * USEC_PER_SEC) /* for a new primary's change to reach the history */

static void print_path(const struct agent *a, char ret[static PATH_SIZE + sizeof(NOTE)])
{
        words_print(ret, PATH_SIZE + sizeof(NOTE), "%s/" NOTE, a->settings.state_dir);
}

void unflushed_load(struct agent *a)
{
        _cleanup_(freep) char *text = NULL;
        char path[PATH_SIZE + sizeof(NOTE)];

        print_path(a, path);
        if (file_read(path, &text) < 0)
                return;
        words_print(a->unflushed.setting, sizeof(a->unflushed.setting), "%s", text);
        charset_make_plain(a->unflushed.setting);
}

void unflushed_note_end(struct agent *a, bool is_clean)
{
        char path[PATH_SIZE + sizeof(NOTE)];

        if (is_clean && a->unflushed.is_current) {
                print_path(a, path);
                (void)unlink(path); /* if it stays, the next agent doubts too much */
                a->unflushed.setting[0] = '\0';
        }
        a->unflushed.is_current = false;
}

const char *unflushed_recall(const struct work *w)
{
        _cleanup_(freep) char *text = NULL;

        return file_read(work_state_file(w, NOTE), &text) == 0 ? work_text("%s", text) : NULL;
}

void unflushed_forget(const struct work *w)
{
        (void)file_remove(work_state_file(w, NOTE)); /* the next mastership tries again */
}

static int examine(struct work *w)
{
        const char *kept = unflushed_recall(w);
        char setting[TEXT_SIZE] = "";

        TRY(w->database->find_unflushed(w, setting));
        if (setting[0] == '\0')
                return kept ? work_remove(w, work_state_file(w, NOTE)) : 0;
        words_print(w->unflushed, sizeof(w->unflushed),
                    "commits could be acknowledged before they were on disk, with %s", setting);
        charset_make_plain(w->unflushed);
        if (kept && strcmp(kept, w->unflushed) == 0)
                return 0;
        return work_write(w, work_state_file(w, NOTE), w->unflushed);
}

/* What was found counts even if the file could not be written. */
static void on_examined(struct agent *a, struct task *t, const struct work_result *result)
{
        (void)t;
        if (!result->ok && result->unflushed[0] == '\0')
                return;
        memcpy(a->unflushed.setting, result->unflushed, sizeof(a->unflushed.setting));
        a->unflushed.is_current = result->unflushed[0] != '\0';
        status_send(a, false);
}

/* The rest of a promotion may fail, and the next one must still find the note of the crash. */
static bool may_replace_note(const struct agent *a)
{
        return a->unflushed.setting[0] == '\0' || a->unflushed.is_current ||
               a->commits.opened.usec == INSTANT_NEVER.usec ||
               instant_reached(instant_after(a->commits.opened, ACCOUNT_TIME), clock_now());
}

/* changes_probe hurries it when a setting changes. */
const struct task_kind unflushed_task = {
        .job = examine,
        .interval = PROOF_INTERVAL,
        .calm_interval = PROOF_CALM_INTERVAL,
        .limit = PROOF_LIMIT,
        .borrows = true,
        .is_due = may_replace_note,
        .on_done = on_examined,
};
