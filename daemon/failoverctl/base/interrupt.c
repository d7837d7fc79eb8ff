/* What Ctrl-C prints. The program then dies of the signal, as its caller expects. */
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "daemon/failoverctl/ctl.h"
#include "election/base/words.h"

/* The only state outside struct ctl, because a handler gets no argument. Signals are blocked while it changes. */
static char last_words[2048];

static void on_signal(int number)
{
        (void)!write(STDERR_FILENO, last_words, strlen(last_words)); /* nobody else could be told */
        (void)signal(number, SIG_DFL);
        (void)raise(number);
}

static void listen_for(int number)
{
        /* A job in the background, or under nohup, has been told to ignore it. */
        if (signal(number, on_signal) == SIG_IGN)
                (void)signal(number, SIG_IGN);
}

void ctl_on_interrupt(const char *format, ...)
{
        char text[sizeof(last_words)];
        sigset_t both, before;
        va_list ap;

        va_start(ap, format);
        words_vprint(text, sizeof(text), format, ap);
        va_end(ap);
        /* These calls fail only for a signal that does not exist. */
        (void)sigemptyset(&both);
        (void)sigaddset(&both, SIGINT);
        (void)sigaddset(&both, SIGTERM);
        (void)sigprocmask(SIG_BLOCK, &both, &before);
        words_print(last_words, sizeof(last_words),
                    text[0] ? "\nfailoverctl: interrupted; %s\n" : "%s", text);
        listen_for(SIGINT);
        listen_for(SIGTERM);
        (void)sigprocmask(SIG_SETMASK, &before, NULL);
}
