/* A tool of the build: prints the man page in the file that it is given, with the table of commands
 * in place of one line. It uses only libc, so that a cross build can run it. */
#include <stdio.h>
#include <string.h>

#include "cli/commands.h"

static const char MARK[] = ".\\\" The table of commands.\n";

static void put(const char *before, const char *text, const char *after) {
    if (!text)
        return;
    (void)fputs(before, stdout);
    for (; *text; text++) {
        const char *escape = *text == '-'    ? "\\-"
                             : *text == '\'' ? "\\(aq"
                             : *text == '\\' ? "\\e"
                                             : NULL;
        (void)(escape ? fputs(escape, stdout) : putchar(*text));
    }
    (void)fputs(after, stdout);
}

static void put_flags(const CommandFlag *flag) {
    for (; flag && flag->name; flag++)
        if (flag->help) {
            put(".TP\n\\fB\\-\\-", flag->name, "\\fR");
            put(" \\fI", flag->value, "\\fR");
            put("\n\\&", flag->help, ".\n");
        }
}

static void put_form(const Command *form) {
    put(".SS holdwater ", form->name, " ");
    put("", form->synopsis, "\n");
    put("\\&", form->summary, ".\n");
    put("\\&", form->details, "\n");
    for (const FlagGroup *const *group = form->groups; *group; group++)
        put("See \\fI", (*group)->title, "\\fR.\n");
    put_flags(form->flags);
}

static void put_commands(void) {
    for (const Command *form = COMMANDS; form->name; form++)
        if (form->summary)
            put_form(form);
    for (const Command *form = COMMANDS; form->name; form++)
        for (const FlagGroup *const *group = form->groups; *group; group++)
            if (command_find_by_group(COMMANDS, *group) == form) {
                put(".SS ", (*group)->title, "\n");
                put("\\&", (*group)->note, "\n");
                put_flags((*group)->flags);
            }
}

int main(int argc, char **argv) {
    FILE *page = argc == 2 ? fopen(argv[1], "re") : NULL;
    char line[BUFSIZ];
    bool has_mark = false;

    if (!page)
        return 1;
    while (fgets(line, sizeof line, page)) {
        if (strcmp(line, MARK) == 0) {
            has_mark = true;
            put_commands();
        } else {
            (void)fputs(line, stdout);
        }
    }
    return fclose(page) != 0 || fflush(stdout) != 0 || !has_mark;
}
