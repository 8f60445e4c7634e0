#include "cli/help.h"

enum { LINE_COLUMNS = 96, TEXT_COLUMN = 2, HELP_COLUMN = 29 };

HelpTopic help_topic(const char *name) {
    const Command *first = command_find(name), *last = first;

    while (command_next_form(last))
        last++;
    return (HelpTopic){first, last + 1};
}

/* Continues a line that has reached `column`, and ends the last one. */
static void print_wrapped(FILE *to, int column, int indent, const char *text) {
    for (Slice rest = slice_of_text(text), word; slice_cut(&rest, ' ', &word);) {
        if (column + 1 + (int)word.len > LINE_COLUMNS) {
            (void)fputc('\n', to);
            column = 0;
        }
        column +=
            fprintf(to, "%*s%.*s", column < indent ? indent - column : 1, "", SLICE_ARG(word));
    }
    if (text)
        (void)fputc('\n', to);
}

static void print_flags(FILE *to, const CommandFlag *flag) {
    for (; flag && flag->name; flag++)
        if (flag->help)
            print_wrapped(to,
                          fprintf(to, "    --%s %s", flag->name, flag->value ? flag->value : ""),
                          HELP_COLUMN, flag->help);
}

static void print_synopsis(FILE *to, const char *label, const Command *form) {
    (void)fprintf(to, "%6s holdwater %s%s%s", label, form->name, form->synopsis[0] ? " " : "",
                  form->synopsis);
}

static void print_form(FILE *to, const Command *form) {
    print_synopsis(to, "usage:", form);
    for (const FlagGroup *const *group = form->groups; *group; group++)
        (void)fprintf(to, " [%s]", (*group)->title);
    (void)fprintf(to, "\n  %s.\n",
                  form->summary ? form->summary : "Other programs run this command");
    print_wrapped(to, 0, TEXT_COLUMN, form->details);
    print_flags(to, form->flags);
}

void help_print(FILE *to, HelpTopic topic) {
    for (const Command *form = topic.first; form < topic.end; form++) {
        (void)fputs(form == topic.first ? "" : "\n", to);
        print_form(to, form);
    }
    for (const Command *form = topic.first; form < topic.end; form++)
        for (const FlagGroup *const *group = form->groups; *group; group++)
            if (command_find_by_group(topic.first, *group) == form) {
                (void)fprintf(to, "\n%s:\n", (*group)->title);
                print_flags(to, (*group)->flags);
                print_wrapped(to, 0, TEXT_COLUMN, (*group)->note);
            }
}

void help_print_usage(FILE *to, HelpTopic topic) {
    for (const Command *form = topic.first; form < topic.end; form++) {
        print_synopsis(to, form == topic.first ? "usage:" : "", form);
        (void)fputc('\n', to);
    }
}

void help_write_commands(Buf *out) {
    for (const Command *form = COMMANDS; form->name; form++) {
        const size_t begin = out->len;
        if (!form->summary)
            continue;
        buf_printf(out, "    %s", form->name);
        help_write_selector(out, form);
        buf_printf(out, "%*s %s\n", HELP_COLUMN - (int)(out->len - begin), "", form->summary);
    }
}

void help_write_selector(Buf *out, const Command *form) {
    if (form->if_flag)
        buf_printf(out, " --%s", form->if_flag);
    else if (form->if_word)
        buf_printf(out, " %s", form->if_word);
}
