/* Texts for people in buffers of a fixed size. */
#pragma once

#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>

/* Like snprintf(), but a text that does not fit ends with a whole word and "...". */
void words_print(char *ret, size_t size, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
void words_vprint(char *ret, size_t size, const char *format, va_list args)
        __attribute__((format(printf, 3, 0)));

/* Whether @text ends as one that words_print() has cut. */
bool words_are_cut(const char *text);

/*
 * Marks a text that @program prints or reads, where it offers no code to decide by. Lint allows no other
 * comparison with a sentence, because ours get reworded. Check these when a new version of @program comes
 * out.
 */
#define WORDS_OF(program, text) text
