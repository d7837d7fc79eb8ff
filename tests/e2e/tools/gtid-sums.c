/*
 * Calculates with sets of GTIDs as election/base/gtid.h does: lines of "OPERATION TAB SET TAB SET" on standard input,
 * one line of result for each on standard output.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/gtid.h"

static struct gtid_set read_set(const char *text)
{
        char error[GTID_ERROR_SIZE];
        struct gtid_set s;

        if (gtid_parse(text, &s, error) == 0)
                return s;
        fprintf(stderr, "%s\n", error);
        exit(1);
}

static void print_set(const struct gtid_set *s)
{
        char text[GTID_TEXT_SIZE];

        gtid_print(s, text, sizeof(text));
        puts(text);
}

static void calculate(const char *operation, const struct gtid_set *a, const struct gtid_set *b)
{
        struct gtid_set rest;
        uint64_t n = gtid_subtract(a, b, &rest);

        if (strcmp(operation, "subtract") == 0)
                print_set(&rest);
        else if (strcmp(operation, "contains") == 0)
                printf("%d\n", gtid_contains(a, b));
        else if (strcmp(operation, "lacks") == 0)
                printf("%" PRIu64 "\n", n); /* so many of @a are not in @b */
        else
                exit(2);
}

int main(void)
{
        char *line = NULL;
        size_t size = 0;

        while (getline(&line, &size, stdin) > 0) {
                char *rest = line, *operation = strsep(&rest, "\t\n"), *a = strsep(&rest, "\t\n"),
                     *b = strsep(&rest, "\t\n");
                struct gtid_set first, second;

                if (!a || !b) {
                        free(line);
                        return 2;
                }
                first = read_set(a);
                second = read_set(b);
                calculate(operation, &first, &second);
        }
        free(line);
        return 0;
}
