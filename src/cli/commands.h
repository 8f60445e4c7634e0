/* The commands of holdwater other than serving. Their table, commands.def, drives parsing,
 * dispatch, help, the man page and completion. */
#pragma once

#include <stddef.h>

enum { FLAG_GROUPS_MAX = 3, WORDS_UNLIMITED = 1 << 30, EXIT_USAGE = 2 };

/* A list of flags ends with one that has no name. */
typedef struct CommandFlag {
    const char *name;  /* without dashes */
    const char *value; /* such as "FILE", or "[FILE]" if optional; NULL: it takes none */
    const char *help;  /* NULL: it is not listed */
    const char *alias; /* a second spelling, which only a synopsis may show */
    bool is_required;
} CommandFlag;

/* Flags that several commands take. Help lists them once. */
typedef struct FlagGroup {
    const char *title;
    const CommandFlag *flags;
    const char *note; /* may be NULL */
} FlagGroup;

/* One form of a command. The forms of one name stand together in the table. */
typedef struct Command {
    const char *name;
    const char *synopsis; /* what follows the name */
    const char *summary;  /* one short line; NULL: only programs run this command */
    const char *details;  /* may be NULL */
    /* A flag or the first word selects the form. One with neither is the default. */
    const char *if_flag, *if_word;
    size_t words_min, words_max; /* arguments that are no flags, without if_word */
    const CommandFlag *flags;
    const FlagGroup *groups[FLAG_GROUPS_MAX + 1];
    /* Release 0.3 took any unique prefix of these flags. Add none: that would make a prefix
     * ambiguous. */
    const char *abbreviated;
    bool is_unparsed;  /* all arguments are words */
    bool is_in_client; /* holdwater-client runs it */
} Command;

/* Ends with a row that has no name. */
extern const Command COMMANDS[];

/* The first form of that name, or NULL. */
const Command *command_find(const char *name);
/* NULL after the last. */
const Command *command_next_form(const Command *form);
/* Counts its own flags, then those of its groups. NULL after the last. */
const CommandFlag *command_flag_at(const Command *form, size_t at);
/* The first row that takes the group, counting from `form`; or NULL. */
const Command *command_find_by_group(const Command *form, const FlagGroup *group);
