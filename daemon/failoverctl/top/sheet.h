/* Text that is written line by line, of which a part of the terminal shows some lines. */
#pragma once

#include "daemon/failoverctl/ctl.h"

struct sheet {
        int row, n_rows; /* the part of the terminal */
        int first; /* the line in its first row */
        int line, column; /* where the next text goes */
        bool has_color;
        bool is_dim; /* what is written may be outdated */
        bool is_selected;
};

/* Defines the colors, after initscr(). Returns whether the terminal has any. */
bool sheet_start_colors(void);

/* Text is cut at the end of the line, and its control characters become blanks. */
void sheet_put(struct sheet *s, enum ctl_color color, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Cuts or pads @text to @width columns, the last of which is blank. */
void sheet_cell(struct sheet *s, enum ctl_color color, int width, const char *text);
/* Continues below the present column if @text is too long, and ends the line. */
void sheet_wrap(struct sheet *s, enum ctl_color color, const char *text);
void sheet_end_line(struct sheet *s);
/* An empty line and a title. */
void sheet_heading(struct sheet *s, const char *title);
/* A bar for each of the @n levels from 0 to 1, and a blank for a negative one. */
void sheet_bars(struct sheet *s, const double *levels, size_t n);
