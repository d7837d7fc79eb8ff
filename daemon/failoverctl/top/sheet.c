/* Puts text on the screen of ncurses. */
#include <curses.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <wchar.h>

#include "daemon/failoverctl/top/top.h"
#include "election/base/charset.h"

bool sheet_start_colors(void)
{
        /* Without default colors, a light terminal would turn black. */
        return has_colors() && start_color() == OK && use_default_colors() == OK &&
               init_pair(CTL_GREEN, COLOR_GREEN, -1) == OK &&
               init_pair(CTL_YELLOW, COLOR_YELLOW, -1) == OK &&
               init_pair(CTL_RED, COLOR_RED, -1) == OK;
}

static attr_t attributes_of(const struct sheet *s, enum ctl_color color)
{
        attr_t selection = s->is_selected ? A_REVERSE : A_NORMAL;

        if (s->is_dim || color == CTL_DIM)
                return selection | A_DIM;
        if (color == CTL_BOLD)
                return selection | A_BOLD;
        if (color == CTL_PLAIN || !s->has_color || s->is_selected)
                return selection;
        return (attr_t)COLOR_PAIR(color) | (color == CTL_RED ? A_BOLD : A_NORMAL);
}

static bool has_unicode(void)
{
        return MB_CUR_MAX > 1;
}

/* Writes no further than the column @end. Returns how many of the @n bytes have fit. */
static size_t put_text(struct sheet *s, const char *text, size_t n, int end)
{
        bool is_visible = s->line >= s->first && s->line < s->first + s->n_rows;
        size_t i = 0;

        while (i < n) {
                struct character c = character_read(text + i, n - i);
                wchar_t shown = character_is_control(c.code) || c.code < ' ' ? L' '
                                                                             : (wchar_t)c.code;

                if (wcwidth(shown) < 1)
                        shown = L'?';
                if (s->column + wcwidth(shown) > (end < COLS ? end : COLS))
                        break;
                if (is_visible) /* reports an error in the last cell of the screen, but fills it */
                        (void)mvaddnwstr(s->row + s->line - s->first, s->column, &shown, 1);
                s->column += wcwidth(shown);
                i += c.n;
        }
        return i;
}

void sheet_put(struct sheet *s, enum ctl_color color, const char *format, ...)
{
        char text[CTL_CELL_SIZE];
        va_list ap;

        va_start(ap, format);
        (void)vsnprintf(text, sizeof(text), format, ap);
        va_end(ap);
        (void)attrset((int)attributes_of(s, color));
        put_text(s, text, strlen(text), COLS);
}

void sheet_cell(struct sheet *s, enum ctl_color color, int width, const char *text)
{
        int end = s->column + width;

        (void)attrset((int)attributes_of(s, color));
        if (put_text(s, text, strlen(text), end - 1) < strlen(text) && s->column == end - 1) {
                s->column--;
                put_text(s, "~", 1, end);
        }
        while (put_text(s, " ", 1, end) > 0)
                continue;
}

static void wrap(struct sheet *s, const char *text)
{
        int indent = s->column < COLS / 2 ? s->column : COLS / 2;

        while (*text) {
                size_t n = strcspn(text, " \n");

                if (s->column > indent && s->column + (int)n > COLS) {
                        s->line++;
                        s->column = indent;
                }
                n = put_text(s, text, n + (text[n] != '\0'), COLS);
                if (n == 0 && s->column <= indent)
                        break; /* the terminal is narrower than one character */
                text += n;
                if (n == 0) {
                        text += strspn(text, " \n");
                        s->line += *text != '\0';
                        s->column = indent;
                }
        }
}

void sheet_wrap(struct sheet *s, enum ctl_color color, const char *text)
{
        (void)attrset((int)attributes_of(s, color));
        wrap(s, text);
        sheet_end_line(s);
}

void sheet_banner(struct sheet *s, enum ctl_color color, const char *text)
{
        (void)attrset((int)(attributes_of(s, color) | A_REVERSE | A_BOLD));
        wrap(s, text);
        while (put_text(s, " ", 1, COLS) > 0)
                continue;
        sheet_end_line(s);
}

void sheet_end_line(struct sheet *s)
{
        s->line++;
        s->column = 0;
}

void sheet_heading(struct sheet *s, const char *title)
{
        sheet_end_line(s);
        sheet_put(s, CTL_BOLD, "%s", title);
        sheet_end_line(s);
}

void sheet_bars(struct sheet *s, const double *levels, size_t n)
{
        static const char *const blocks[] = { "▁", "▂", "▃", "▄", "▅", "▆", "▇", "█" };
        static const char *const signs[] = { "_", ".", ":", "-", "=", "+", "*", "#" };

        for (size_t i = 0; i < n; i++)
                sheet_put(s, CTL_PLAIN, "%s",
                          levels[i] < 0 ? " "
                                        : (has_unicode() ? blocks : signs)[(int)(levels[i] * 7)]);
}
