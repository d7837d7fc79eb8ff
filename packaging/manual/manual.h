/*
 * Manual pages and completion, made when failoverd is built: each page is a template beside this file, in which
 * the tables of commands and options take the place of names between two "@". Like tests, this may look into
 * every room; nothing of it is installed.
 */
#pragma once

#include <stdio.h>

/* Writes markdown of one paragraph as text for man(7): `code` in bold, links as the files that are installed. */
void troff_text(FILE *file, const char *markdown);

/* Writes a usage such as "SERVICE [--to NODE]": what is typed as it stands in bold, what it stands for in italics. */
void troff_usage(FILE *file, const char *usage);

/* What the templates name. */
void manual_daemon_options(FILE *file);
void manual_ctl_options(FILE *file);
void manual_ctl_commands(FILE *file);
void manual_conf_options(FILE *file);
void manual_tables(FILE *file);
void completion_daemon_options(FILE *file);
void completion_daemon_values(FILE *file);
void completion_ctl_options(FILE *file);
void completion_ctl_arguments(FILE *file);
void completion_ctl_names(FILE *file);
void completion_ctl_values(FILE *file);
