/* Serves the status page. Its files are in web/, and the assembler copies them into the program. */
#include <string.h>

#include "daemon/api/handlers.h"

#define POLICY                                                                                     \
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "                \
        "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "        \
        "require-trusted-types-for 'script'; trusted-types 'none'"

#define TYPE_html "text/html; charset=utf-8"
#define TYPE_css "text/css; charset=utf-8"
#define TYPE_js "text/javascript; charset=utf-8"
#define TYPE_svg "image/svg+xml"

/* clang-format off */
#define FILES(X) \
        X(index, html) X(style, css) X(icon, svg) \
        X(api, js)     X(arrows, js)   X(banner, js)   X(dom, js)     X(feed, js)     X(format, js) \
        X(history, js) X(lag, js)      X(login, js)    X(main, js)    X(marks, js)    X(members, js) \
        X(orders, js)  X(overview, js) X(problems, js) X(service, js) X(topology, js) X(widgets, js) \
        X(activities, js)

#define EMBED(name, type) \
        extern const char page_##name[] __attribute__((visibility("hidden"))); \
        __asm__(".pushsection .rodata\n" \
                "page_" #name ": .incbin \"daemon/api/page/web/" #name "." #type "\"\n" \
                ".byte 0\n" \
                ".popsection");
#define ROW(name, type) { "/ui/" #name "." #type, TYPE_##type, page_##name },

FILES(EMBED)

static const struct file {
        const char *path, *type, *text;
} files[] = { { "/ui/", TYPE_html, page_index }, FILES(ROW) };
/* clang-format on */

static void send_file(struct http_request *r, const struct file *f)
{
        http_header(r, "Content-Security-Policy", POLICY);
        http_header(r, "X-Content-Type-Options", "nosniff");
        http_header(r, "Cache-Control", "no-cache");
        http_reply(r, HTTP_OK, f->type, f->text, strlen(f->text));
}

void api_page(struct api *a, struct http_request *r)
{
        (void)a;
        if (strcmp(r->path, "/ui") == 0) {
                /* Relative, like all paths of the page, so that a proxy can add a prefix. */
                http_header(r, "Location", "ui/");
                api_reply_text(r, 301, "The status page is at /ui/\n");
                return;
        }
        for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
                if (strcmp(r->path, files[i].path) == 0) {
                        send_file(r, &files[i]);
                        return;
                }
        }
        api_reply_unknown_path(r);
}
