#include "command/complete_command.h"

#include <stdio.h>

#include "config/command_line.h"

static void write_flags(Buf *out, const Command *form) {
    const CommandFlag *flag;

    for (size_t i = 0; (flag = command_flag_at(form, i)) != NULL; i++)
        if (flag->help)
            buf_printf(out, "--%s\n", flag->name);
    buf_append_lit(out, "--help\n");
}

static void write_for_command(Buf *out, const Arguments *typed, bool is_flag) {
    if (is_flag)
        write_flags(out, typed->command);
    if (typed->is_selected)
        return;
    for (const Command *form = command_find(typed->command->name); form;
         form = command_next_form(form)) {
        if (form->if_flag && is_flag)
            buf_printf(out, "--%s\n", form->if_flag);
        else if (form->if_word)
            buf_printf(out, "%s\n", form->if_word);
    }
}

/* argv: the command line before the word that is completed. */
static void write_candidates(Buf *out, int argc, char **argv, bool is_flag) {
    Arguments typed;

    if (arguments_parse(argc, argv, &typed)) {
        write_for_command(out, &typed, is_flag);
        arguments_done(&typed);
    } else if (is_flag) {
        command_line_write_flags(out);
    } else if (argc == 1) {
        for (const Command *form = COMMANDS; form->name; form++)
            if (form->summary && form == command_find(form->name))
                buf_printf(out, "%s\n", form->name);
    } else if (strcmp(argv[argc - 1], "-sl") == 0 || strcmp(argv[argc - 1], "--signal") == 0) {
        buf_append_lit(out, "ldm\nquit\nreload\nreopen\nstop\nterm\n");
    }
}

int complete_command_run(const Arguments *arguments) {
    const size_t before = arguments->words.len - 1;
    const char *word = arguments->words.at[before];
    Buf all = {0};

    write_candidates(&all, (int)before, arguments->words.at, word[0] == '-');
    for (Slice rest = buf_slice(&all), one; rest.len && slice_cut(&rest, '\n', &one);)
        if (slice_starts_with(one, slice_of_text(word)))
            (void)printf("%.*s\n", SLICE_ARG(one));
    buf_done(&all);
    return 0;
}
