/* What can be said to failoverd when it is started. */
#include "daemon/arguments.h"

#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "election/base/version.h"

#define CONFIG_DEFAULT "/etc/failoverd/failoverd.conf"

#define FIELD(name) offsetof(struct arguments, name)

/* clang-format off */
static const struct arguments_option options[] = {
        { "config",     'c', "FILE",   FIELD(config),        "configuration file; default: " CONFIG_DEFAULT },
        { "join",       0,   "TOKEN",  FIELD(join),          "create the data directory of a new member, get a certificate,\n"
                                                             "or both, and exit; TOKEN is what \"failoverctl member add\"\n"
                                                             "or --init-ca has printed, or - for standard input" },
        { "restore",    0,   "BACKUP", FIELD(restore),       "create the data directory of a restored cluster, and exit;\n"
                                                             "BACKUP is a file from \"failoverctl backup\"" },
        { "init-ca",    0,   NULL,     FIELD(inits_ca),      "create the cluster's CA if there is none, and a certificate for\n"
                                                             "this member; print a token for each of the others, and exit" },
        { "if-needed",  0,   NULL,     FIELD(if_needed),     "with --join or --init-ca: change nothing if that was done before" },
        { "output",     'o', "json",   FIELD(output),        "with --join or --init-ca: print the result as JSON" },
        { "replace-ca", 0,   NULL,     FIELD(replaces_ca),   "like --init-ca, but with a new CA; the old one stays trusted" },
        { "issue",      0,   "NAME",   FIELD(issue),         "write NAME.crt, NAME.key and ca.crt for a client, and exit" },
        { "days",       0,   "N",      FIELD(days),          "with --issue: days until it expires; default: 3650" },
        { "remove-gates", 0, NULL,     FIELD(removes_gates), "remove the nftables tables that a killed failoverd has left,\n"
                                                             "which can block a database's clients, and exit" },
        { "has-gates",  0,   NULL,     FIELD(finds_gates),   "exit with status 0 if there are such tables, and 1 if not" },
        { "engine",     0,   NULL,     FIELD(is_engine),     "internal: run as the unprivileged engine" },
        { "version",    0,   NULL,     FIELD(wants_version), "print the version" },
        { "help",       'h', NULL,     FIELD(wants_help),    "print this help" },
};
/* clang-format on */

enum {
        N_OPTIONS = sizeof(options) / sizeof(options[0]),
        LONG_FIRST = 256, /* what getopt returns for row 0 of the table */
        MEANING_COLUMN = 24,
};

const struct arguments_option *arguments_option_at(size_t i)
{
        return i < N_OPTIONS ? &options[i] : NULL;
}

static void print_option(const struct arguments_option *o, FILE *file)
{
        int n = fprintf(file, o->letter ? "  -%c, --%s" : "  %4c--%s", o->letter ? o->letter : ' ',
                        o->name);

        n += fprintf(file, " %s", o->value ? o->value : "");
        fprintf(file, "%*s", n < MEANING_COLUMN ? MEANING_COLUMN - n : 0, "");
        for (const char *s = o->meaning; *s; s++) {
                fputc(*s, file);
                if (*s == '\n')
                        fprintf(file, "%*s", MEANING_COLUMN, "");
        }
        fputc('\n', file);
}

static void print_usage(FILE *file)
{
        fputs("usage: failoverd [-c FILE] [--join TOKEN | --restore BACKUP | --init-ca | --replace-ca | --issue NAME]\n"
              "       failoverd --remove-gates | --has-gates\n"
              "\n"
              "Runs this machine's part of a failover cluster in the foreground.\n"
              "\n",
              file);
        for (size_t i = 0; i < N_OPTIONS; i++)
                print_option(&options[i], file);
        fputs("\nSIGTERM stops failoverd but leaves databases and virtual IPs in place until the\n"
              "lease runs out, so a restart within the TTL causes no failover.\n",
              file);
}

/* The same table as getopt wants it. */
static void make_getopt(struct option ret_long[static N_OPTIONS + 1],
                        char ret_short[static 2 * N_OPTIONS + 1])
{
        size_t n = 0;

        for (size_t i = 0; i < N_OPTIONS; i++) {
                int has = options[i].value ? required_argument : no_argument;

                ret_long[i] = (struct option){ options[i].name, has, NULL, LONG_FIRST + (int)i };
                if (options[i].letter)
                        ret_short[n++] = options[i].letter;
                if (options[i].letter && options[i].value)
                        ret_short[n++] = ':';
        }
        ret_long[N_OPTIONS] = (struct option){ 0 };
        ret_short[n] = '\0';
}

static const struct arguments_option *option_of(int code)
{
        for (size_t i = 0; i < N_OPTIONS; i++) {
                if (code == LONG_FIRST + (int)i || (code && code == options[i].letter))
                        return &options[i];
        }
        return NULL; /* getopt has complained */
}

static void take(const struct arguments_option *o, struct arguments *arguments)
{
        char *field = (char *)arguments + o->field;

        if (o->value)
                *(const char **)field = optarg;
        else
                *(bool *)field = true;
}

int arguments_count_tasks(const struct arguments *a)
{
        return !!a->join + !!a->restore + !!a->issue + a->inits_ca + a->replaces_ca +
               a->removes_gates + a->finds_gates;
}

int arguments_parse(int argc, char **argv, struct arguments *ret)
{
        struct option long_options[N_OPTIONS + 1];
        char short_options[2 * N_OPTIONS + 1];
        bool is_wrong = false;
        int code;

        *ret = (struct arguments){ .config = CONFIG_DEFAULT };
        make_getopt(long_options, short_options);
        while ((code = getopt_long(argc, argv, short_options, long_options, NULL)) >= 0) {
                const struct arguments_option *o = option_of(code);

                if (o)
                        take(o, ret);
                else
                        is_wrong = true;
        }
        if (is_wrong || optind < argc || arguments_count_tasks(ret) > 1 ||
            (ret->days && !ret->issue) || (ret->output && strcmp(ret->output, "json") != 0) ||
            ((ret->if_needed || ret->output) && !ret->join && !ret->inits_ca)) {
                print_usage(stderr);
                return EX_USAGE;
        }
        if (ret->wants_help)
                print_usage(stdout);
        else if (ret->wants_version)
                printf("failoverd %s\n", failoverd_build);
        return ret->wants_help || ret->wants_version ? EXIT_SUCCESS : -1;
}
