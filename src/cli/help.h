/* The table of commands as help for a terminal. */
#pragma once

#include <stdio.h>

#include "base/buf.h"
#include "cli/commands.h"

/* Rows of the table, without `end`. */
typedef struct HelpTopic {
    const Command *first, *end;
} HelpTopic;

/* All forms of a command that exists. */
HelpTopic help_topic(const char *name);
void help_print(FILE *to, HelpTopic topic);
/* Only the synopses. */
void help_print_usage(FILE *to, HelpTopic topic);
/* A line for each form of each command. */
void help_write_commands(Buf *out);
/* " --list", " create", or nothing for a default form. */
void help_write_selector(Buf *out, const Command *form);
