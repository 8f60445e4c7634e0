#include "cli/arguments.h"

#include "base/assert.h"
#include "base/near_name.h"
#include "cli/help.h"
#include "cli/printable.h"

static const CommandFlag HELP = {"help", .alias = "h"};

/* ---- finding a flag ---- */

static bool is_spelled(const CommandFlag *flag, Slice name) {
    return slice_equal(name, slice_of_text(flag->name)) ||
           (flag->alias && slice_equal(name, slice_of_text(flag->alias)));
}

static const CommandFlag *find_exactly(const Command *form, Slice name) {
    const CommandFlag *flag;

    for (size_t i = 0; (flag = command_flag_at(form, i)) != NULL; i++)
        if (is_spelled(flag, name))
            return flag;
    return is_spelled(&HELP, name) ? &HELP : NULL;
}

static const CommandFlag *find_by_prefix(const Command *form, Slice prefix) {
    Slice found = {0};
    int count = 0;

    for (Slice rest = slice_of_text(form->abbreviated), name; slice_cut(&rest, ' ', &name);)
        if (slice_starts_with(name, prefix)) {
            found = name;
            count++;
        }
    return count == 1 ? find_exactly(form, found) : NULL;
}

/* ---- mistakes ---- */

__attribute__((format(printf, 2, 3))) static void fail(Arguments *arguments, const char *format,
                                                       ...) {
    va_list args;

    va_start(args, format);
    if (arguments->mistake.len == 0)
        buf_vprintf(&arguments->mistake, format, args);
    va_end(args);
}

static void write_unknown_flag(Buf *out, const Command *form, Slice name) {
    const Command *other = command_find(form->name);
    NearName near = near_name_of(name);
    const CommandFlag *flag;

    while (other && !find_exactly(other, name))
        other = command_next_form(other);
    if (!other) {
        for (other = command_find(form->name); other; other = command_next_form(other))
            for (size_t i = 0; (flag = command_flag_at(other, i)) != NULL; i++)
                near_name_try(&near, slice_of_text(flag->name));
        buf_printf(out, "unknown flag --%.*s", SLICE_ARG(name));
        near_name_write(&near, "--", out);
    } else if (!form->if_flag && !form->if_word) {
        buf_printf(out, "--%.*s needs", SLICE_ARG(name));
        help_write_selector(out, other);
    } else {
        buf_printf(out, "--%.*s does not go with", SLICE_ARG(name));
        help_write_selector(out, form);
    }
}

static void fail_without_form(Arguments *arguments) {
    Buf *out = &arguments->mistake;

    buf_clear(out);
    buf_append_lit(out, "give one of");
    for (const Command *form = arguments->command; form; form = command_next_form(form)) {
        help_write_selector(out, form);
        buf_append(out, command_next_form(form) ? LIT(",") : LIT(""));
    }
}

/* ---- parsing ---- */

/* next: the argument that follows, or NULL. True: that was the flag's value. */
static bool read_flag(Arguments *arguments, const char *text, const char *next) {
    const Command *form = arguments->command;
    const char *begin = text + (text[1] == '-' ? 2 : 1), *equals = strchr(begin, '=');
    const Slice name = slice_from(begin, strcspn(begin, "="));
    const CommandFlag *flag = find_exactly(form, name);
    const char *value = equals ? equals + 1 : next;

    if (!flag)
        flag = find_by_prefix(form, name);
    if (!flag) {
        if (arguments->mistake.len == 0)
            write_unknown_flag(&arguments->mistake, form, name);
        return false;
    }
    if (flag->value && flag->value[0] == '[' && !equals && (!next || next[0] == '-')) {
        vec_push(&arguments->flags, ((GivenFlag){flag, ""}));
        return false;
    }
    if (flag->value && !value)
        fail(arguments, "--%s needs a value", flag->name);
    else if (!flag->value && equals)
        fail(arguments, "--%s takes no value", flag->name);
    vec_push(&arguments->flags, ((GivenFlag){flag, flag->value && value ? value : ""}));
    return flag->value && !equals && next;
}

/* A surplus word is not quoted: it may be a URL with a password. */
static void check_complete(Arguments *arguments) {
    const Command *form = arguments->command;
    const CommandFlag *flag;

    if (arguments->words.len > form->words_max)
        fail(arguments, "too many arguments");
    if (arguments->words.len < form->words_min)
        fail(arguments, "an argument is missing");
    for (size_t i = 0; (flag = command_flag_at(form, i)) != NULL; i++)
        if (flag->is_required && !flag_is_given(arguments, flag->name))
            fail(arguments, "--%s is needed", flag->name);
}

static bool is_only_help(int argc, char **argv) {
    return argc == 3 && (strcmp(argv[2], "--help") == 0 || strcmp(argv[2], "-h") == 0);
}

/* NULL: there is none. "init --hosts --help" asks about that form, and names no host. */
static const char *value_after(int i, int argc, char **argv) {
    return i + 1 == argc || strcmp(argv[i + 1], "--help") == 0 ? NULL : argv[i + 1];
}

/* Goes on after a mistake, to learn whether this form was meant. */
static Arguments parse_as(const Command *form, int argc, char **argv) {
    Arguments read = {form};
    bool takes_flags = !form->is_unparsed || is_only_help(argc, argv);

    for (int i = 2; i < argc; i++) {
        if (!takes_flags || argv[i][0] != '-' || argv[i][1] == '\0')
            vec_push(&read.words, argv[i]);
        else if (strcmp(argv[i], "--") == 0)
            takes_flags = false;
        else
            i += read_flag(&read, argv[i], value_after(i, argc, argv));
    }
    if (form->if_word && read.words.len && strcmp(read.words.at[0], form->if_word) == 0) {
        vec_remove_ordered(&read.words, 0);
        read.is_selected = true;
    } else if (form->if_flag) {
        read.is_selected = flag_is_given(&read, form->if_flag);
    }
    if (!form->is_unparsed)
        check_complete(&read);
    return read;
}

typedef enum Fit { FIT_NONE, FIT_DEFAULT, FIT_SELECTED, FIT_SELECTED_AND_VALID } Fit;

static Fit fit_of(const Arguments *read) {
    if (read->is_selected)
        return read->mistake.len ? FIT_SELECTED : FIT_SELECTED_AND_VALID;
    return read->command->if_flag || read->command->if_word ? FIT_NONE : FIT_DEFAULT;
}

/* As "init --add-region" is, which also takes the --hosts that selects plain "init". */
static bool is_narrower(const Arguments *read, const Arguments *than) {
    return fit_of(read) == FIT_SELECTED && fit_of(than) == FIT_SELECTED && than->command->if_flag &&
           flag_is_given(read, than->command->if_flag);
}

bool arguments_parse(int argc, char **argv, Arguments *out) {
    const Command *form = argc > 1 ? command_find(argv[1]) : NULL;

    if (!form)
        return false;
    *out = parse_as(form, argc, argv);
    while ((form = command_next_form(form)) != NULL) {
        Arguments other = parse_as(form, argc, argv);
        if (fit_of(&other) > fit_of(out) || is_narrower(&other, out)) {
            arguments_done(out);
            *out = other;
        } else {
            arguments_done(&other);
        }
    }
    if (fit_of(out) == FIT_NONE)
        fail_without_form(out);
    return true;
}

void arguments_done(Arguments *arguments) {
    vec_done(&arguments->flags);
    vec_done(&arguments->words);
    buf_done(&arguments->mistake);
}

/* ---- running ---- */

static HelpTopic topic_of(const Arguments *arguments) {
    const Command *form = arguments->command;
    return arguments->is_selected ? (HelpTopic){form, form + 1} : help_topic(form->name);
}

int arguments_run(const Arguments *arguments, CommandRun *run) {
    if (flag_is_given(arguments, HELP.name)) {
        help_print(stdout, topic_of(arguments));
        return 0;
    }
    if (arguments->mistake.len)
        return arguments_refuse(arguments, "%.*s", SLICE_ARG(buf_slice(&arguments->mistake)));
    return run(arguments);
}

int arguments_refuse(const Arguments *arguments, const char *format, ...) {
    const char *name = arguments->command->name;
    Buf why = {0};
    va_list args;

    va_start(args, format);
    buf_vprintf(&why, format, args);
    va_end(args);
    print_safely(stderr, "holdwater %s: %s\n", name, buf_text(&why));
    help_print_usage(stderr, topic_of(arguments));
    (void)fprintf(stderr, "\"holdwater %s --help\" lists the options.\n", name);
    buf_done(&why);
    return EXIT_USAGE;
}

/* ---- values ---- */

/* Any row will do, since one function may run several commands. */
static bool is_in_table(const char *name) {
    for (const Command *form = COMMANDS; form->name; form++)
        if (find_exactly(form, slice_of_text(name)))
            return true;
    return false;
}

const char *flag_text_at(const Arguments *arguments, const char *name, size_t at) {
    for (size_t i = 0; i < arguments->flags.len; i++)
        if (strcmp(arguments->flags.at[i].flag->name, name) == 0 && at-- == 0)
            return arguments->flags.at[i].value;
    ASSERT(is_in_table(name));
    return NULL;
}

const char *flag_text(const Arguments *arguments, const char *name) {
    const char *last = NULL, *value;

    for (size_t i = 0; (value = flag_text_at(arguments, name, i)) != NULL; i++)
        last = value;
    return last;
}

bool flag_is_given(const Arguments *arguments, const char *name) {
    return flag_text_at(arguments, name, 0) != NULL;
}

bool flag_number(const Arguments *arguments, const char *name, long long least, long long most,
                 long long *out) {
    const Slice text = flag_slice(arguments, name);
    int64_t value;

    if (!text.ptr)
        return true;
    if (slice_parse_i64(text, &value) != OK || value < least || value > most) {
        (void)arguments_refuse(arguments, "--%s takes a number from %lld to %lld", name, least,
                               most);
        return false;
    }
    *out = value;
    return true;
}
