/* Records of the log, for the journal or for a person's screen. */
#include "daemon/base/journal.h"

#include <endian.h>
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/base/spool.h"
#include "daemon/base/systemd.h"
#include "system/clock.h"

#define JOURNAL_SOCKET "/run/systemd/journal/socket"

enum {
        FIELDS_MAX = 8, /* beside the message */
        FIELD_SIZE = 160,
        MESSAGE_PARTS = 4,
};

/* A record in the journal's own form: lines NAME=VALUE, but for the message, whose length is said. */
struct record {
        struct iovec parts[MESSAGE_PARTS + FIELDS_MAX];
        size_t n;
        uint64_t message_length;
        char bytes[FIELDS_MAX][FIELD_SIZE];
};

/* The mask is kept by libc for the process; syslog() itself is not used. */
void log_level_set(int priority)
{
        (void)setlogmask(LOG_UPTO(priority)); /* answers the old mask */
}

static bool is_dropped(int priority)
{
        return !(setlogmask(0) & LOG_MASK(priority));
}

/* $JOURNAL_STREAM names the device and inode of what the service manager made our stderr. */
static bool stderr_is_journal(void)
{
        const char *stream = getenv("JOURNAL_STREAM");
        uintmax_t device, inode;
        struct stat st;

        if (!stream || sscanf(stream, "%ju:%ju", &device, &inode) != 2)
                return false;
        if (fstat(STDERR_FILENO, &st) < 0)
                return false;
        return st.st_dev == device && st.st_ino == inode;
}

static void record_add(struct record *record, const char *format, ...)
        __attribute__((format(printf, 2, 3)));

static void record_add(struct record *record, const char *format, ...)
{
        char *bytes = record->bytes[record->n - MESSAGE_PARTS];
        va_list ap;
        int n;

        va_start(ap, format);
        n = vsnprintf(bytes, FIELD_SIZE, format, ap);
        va_end(ap);
        if (n <= 0)
                return;
        n = n < FIELD_SIZE ? n : FIELD_SIZE - 1;
        bytes[n] = '\n'; /* in place of the NUL */
        record->parts[record->n++] = (struct iovec){ bytes, (size_t)n + 1 };
}

static int write_to_journal(const struct log_fields *f, const char *text)
{
        struct record record = { 0 };
        char named[LOG_LINE_MAX];

        /* journalctl shows fields only on request. */
        if (f->service && snprintf(named, sizeof(named), "service %s: %s", f->service, text) > 0)
                text = named;
        record.message_length = htole64(strlen(text));
        record.parts[record.n++] = (struct iovec){ "MESSAGE\n", strlen("MESSAGE\n") };
        record.parts[record.n++] = (struct iovec){ &record.message_length, sizeof(uint64_t) };
        record.parts[record.n++] = (struct iovec){ (char *)text, strlen(text) };
        record.parts[record.n++] = (struct iovec){ "\n", 1 };
        record_add(&record, "PRIORITY=%d", f->priority);
        record_add(&record, "SYSLOG_IDENTIFIER=%s", program_invocation_short_name);
        if (f->message_id)
                record_add(&record, "MESSAGE_ID=%s", f->message_id);
        if (f->service)
                record_add(&record, "FAILOVERD_SERVICE=%s", f->service);
        if (f->epoch)
                record_add(&record, "FAILOVERD_EPOCH=%" PRIu64, f->epoch);
        if (f->role)
                record_add(&record, "FAILOVERD_ROLE=%s", f->role);
        if (f->took)
                record_add(&record, "FAILOVERD_TOOK_USEC=%" PRIu64, f->took);
        return systemd_send(JOURNAL_SOCKET, record.parts, record.n);
}

static const char *priority_word(int priority)
{
        switch (priority) {
        case LOG_EMERG:
        case LOG_ALERT:
        case LOG_CRIT:
                return "ALARM: ";
        case LOG_ERR:
                return "error: ";
        case LOG_WARNING:
                return "warning: ";
        default:
                return "";
        }
}

static void write_to_stderr(const struct log_fields *f, const char *text)
{
        char when[TIME_OF_DAY_SIZE], service[128] = "", role[80] = "", epoch[40] = "",
                                     took[48] = "";
        char line[SPOOL_LINE_MAX];
        int n;

        clock_print_time_of_day(when);
        /* What does not fit is cut off; that is all that can go wrong. */
        if (f->service)
                (void)snprintf(service, sizeof(service), "service=%s ", f->service);
        if (f->epoch)
                (void)snprintf(epoch, sizeof(epoch), "epoch=%" PRIu64 " ", f->epoch);
        if (f->role)
                (void)snprintf(role, sizeof(role), "role=%s ", f->role);
        if (f->took)
                (void)snprintf(took, sizeof(took), " (%.1f ms)", (double)f->took / 1000);
        /* One call, one write: lines of several processes do not mix. */
        n = snprintf(line, sizeof(line), "%s %.255s[%d] %s%s%s%s%s%s\n", when,
                     program_invocation_short_name, (int)getpid(), priority_word(f->priority),
                     service, epoch, role, text, took);
        if (n > 0 && n < SPOOL_LINE_MAX)
                spool_write(line, (size_t)n);
}

static void write_record(const struct log_fields *fields, const char *text)
{
        struct log_fields f = *fields;
        int r;

        if (f.priority == 0)
                f.priority = LOG_INFO;
        if (is_dropped(f.priority))
                return;
        r = stderr_is_journal() ? write_to_journal(&f, text) : -ENOENT;
        /* A journal that has no room does not read our standard error either: we would wait for it. */
        if (r < 0 && r != -EAGAIN)
                write_to_stderr(&f, text);
}

static void write_formatted(const struct log_fields *fields, int r, const char *format, va_list ap)
{
        char text[LOG_LINE_MAX];
        int n = vsnprintf(text, LOG_LINE_MAX, format, ap);

        if (n < 0)
                text[n = 0] = '\0';
        if (r < 0 && n < LOG_LINE_MAX)
                (void)snprintf(text + n, LOG_LINE_MAX - (size_t)n, ": %s", strerror(-r));
        write_record(fields, text);
}

int log_error(int r, const char *format, ...)
{
        va_list ap;

        va_start(ap, format);
        write_formatted(&(struct log_fields){ .priority = LOG_ERR }, r, format, ap);
        va_end(ap);
        return r;
}

int log_warning(int r, const char *format, ...)
{
        va_list ap;

        va_start(ap, format);
        write_formatted(&(struct log_fields){ .priority = LOG_WARNING }, r, format, ap);
        va_end(ap);
        return r;
}

void log_info(const char *format, ...)
{
        va_list ap;

        va_start(ap, format);
        write_formatted(&(struct log_fields){ .priority = LOG_INFO }, 0, format, ap);
        va_end(ap);
}

void log_debug(const char *format, ...)
{
        va_list ap;

        if (is_dropped(LOG_DEBUG))
                return;
        va_start(ap, format);
        write_formatted(&(struct log_fields){ .priority = LOG_DEBUG }, 0, format, ap);
        va_end(ap);
}

void log_event(const struct log_fields *fields, const char *format, ...)
{
        va_list ap;

        va_start(ap, format);
        write_formatted(fields, 0, format, ap);
        va_end(ap);
}
