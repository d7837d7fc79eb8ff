/*
 * Sends a signal to the failoverctl that has this library preloaded, at one of its changes: a POST, or a write of a
 * procedure's file. Each step is recorded before it acts, so these moments bracket all steps.
 *
 *      SHIM_INTERRUPT="before 3 9"     SIGKILL just before the third change; or "after"
 *
 * It prints a line that begins with "shim:" first. Children are left alone.
 */
#include <curl/curl.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static struct {
        char side[8];
        long number, signal, n_begun;
        pid_t pid;
} plan;

__attribute__((constructor)) static void read_plan(void)
{
        const char *text = getenv("SHIM_INTERRUPT");
        size_t n = text ? strcspn(text, " ") : 0;
        char *rest;

        if (n == 0 || n >= sizeof(plan.side))
                return;
        memcpy(plan.side, text, n);
        plan.number = strtol(text + n, &rest, 10);
        plan.signal = strtol(rest, NULL, 10);
        plan.pid = getpid();
        (void)unsetenv("LD_PRELOAD"); /* the name is valid */
}

static void pass(const char *side, const char *change)
{
        if (!change || getpid() != plan.pid)
                return;
        plan.n_begun += strcmp(side, "before") == 0;
        if (plan.n_begun != plan.number || strcmp(side, plan.side) != 0)
                return;
        dprintf(STDERR_FILENO, "shim: %s %s\n", side, change);
        (void)raise((int)plan.signal); /* the test notices if it is not sent */
}

/* --- Requests */

/* The URL of a POST, or NULL. Renewals do not count: the slower the machine, the more there are. */
static const char *post_of(CURL *curl)
{
        CURLcode (*get)(CURL *, CURLINFO, ...);
        const char *method = NULL, *url = NULL;

        *(void **)&get = dlsym(RTLD_NEXT, "curl_easy_getinfo");
        if (get(curl, CURLINFO_EFFECTIVE_METHOD, &method) != CURLE_OK ||
            strcmp(method, "POST") != 0 || get(curl, CURLINFO_EFFECTIVE_URL, &url) != CURLE_OK)
                return NULL;
        return strstr(url, "/survey/renew") ? NULL : url;
}

CURLMcode curl_multi_add_handle(CURLM *multi, CURL *curl)
{
        CURLMcode (*add)(CURLM *, CURL *);

        *(void **)&add = dlsym(RTLD_NEXT, "curl_multi_add_handle");
        pass("before", post_of(curl));
        return add(multi, curl);
}

CURLMcode curl_multi_remove_handle(CURLM *multi, CURL *curl)
{
        CURLMcode (*take)(CURLM *, CURL *);

        *(void **)&take = dlsym(RTLD_NEXT, "curl_multi_remove_handle");
        pass("after", post_of(curl));
        return take(multi, curl);
}

/* --- Files */

static const char *record_at(const char *path)
{
        const char *suffix = strrchr(path, '.');

        return suffix && strcmp(suffix, ".procedure") == 0 ? path : NULL;
}

int rename(const char *from, const char *to)
{
        int r;

        pass("before", record_at(to));
        r = renameat(AT_FDCWD, from, AT_FDCWD, to);
        pass("after", record_at(to));
        return r;
}

int unlink(const char *path)
{
        int r;

        pass("before", record_at(path));
        r = unlinkat(AT_FDCWD, path, 0);
        pass("after", record_at(path));
        return r;
}
