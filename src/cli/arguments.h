/* Arguments: a command line, parsed by the table of commands.
 *
 * A flag has one or two dashes, and its value follows as the next argument or after "=". Flags and
 * words come in any order, and all that follows "--" is a word. The server's own flags follow
 * nats-server instead (config/command_line.h). */
#pragma once

#include "base/buf.h"
#include "base/vec.h"
#include "cli/commands.h"

typedef struct GivenFlag {
    const CommandFlag *flag;
    const char *value; /* "" if it takes none */
} GivenFlag;

/* Its texts are borrowed from argv. */
typedef struct Arguments {
    const Command *command; /* the form that fits best */
    bool is_selected;       /* by its if_flag or if_word */
    VEC(GivenFlag) flags;
    VEC(char *) words;
    Buf mistake; /* the first one; empty: none */
} Arguments;

/* Returns the exit code. */
typedef int CommandRun(const Arguments *arguments);

/* False: argv[1] is no command, and *out is untouched. */
bool arguments_parse(int argc, char **argv, Arguments *out);
void arguments_done(Arguments *arguments);
/* Prints the help or the mistake, or else calls run. Returns the exit code. */
int arguments_run(const Arguments *arguments, CommandRun *run);
/* For a mistake that the table cannot tell: prints it with the usage. Returns EXIT_USAGE. */
int arguments_refuse(const Arguments *arguments, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* In the following, name is that of a flag in the table, and not its alias. */

/* The last value, or NULL. */
const char *flag_text(const Arguments *arguments, const char *name);
/* The values of a repeated flag, from 0. NULL after the last. */
const char *flag_text_at(const Arguments *arguments, const char *name, size_t at);
bool flag_is_given(const Arguments *arguments, const char *name);
/* Without the flag, *out stays. False: the value is refused, as by arguments_refuse. */
bool flag_number(const Arguments *arguments, const char *name, long long least, long long most,
                 long long *out);

static inline Slice flag_slice(const Arguments *arguments, const char *name) {
    return slice_of_text(flag_text(arguments, name));
}
