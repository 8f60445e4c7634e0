/* main: command line, options, server. */
#include <stdio.h>
#include <string.h>

#include "base/slice.h"
#include "cli/help.h"
#include "command/client_command.h"
#include "command/clusterz_command.h"
#include "command/complete_command.h"
#include "command/export_command.h"
#include "command/healthcheck_command.h"
#include "command/import_command.h"
#include "command/init/init_command.h"
#include "command/signal_command.h"
#include "command/store_command.h"
#include "config/command_line.h"
#include "config/options.h"
#include "config/s3_address.h"
#include "io/process.h"
#include "server/server.h"
#include "server/server_check.h"

/* By the rows of COMMANDS. */
static CommandRun *const RUNS[] = {
#define IN_SERVER(run, ...) run,
#define IN_CLIENT(run, ...) NULL,
#include "cli/commands.def"
};

static void print(FILE *to, const Buf *text) {
    if (text->len > 0)
        (void)fwrite(text->ptr, 1, text->len, to);
    (void)fflush(to);
}

/* "nats-server: text", without doubled newlines. */
static int die(const CommandLine *line, const Buf *error) {
    Slice text = buf_slice(error);
    while (text.len > 0 && text.ptr[text.len - 1] == '\n')
        text.len--;
    (void)fprintf(stderr, "%s: %.*s\n", line->program, SLICE_ARG(text));
    return 1;
}

/* nats-server shows its whole usage and does not fail. That would scroll the reason away. */
static int complain(const CommandLine *line, Status status, const Buf *error) {
    Buf usage = {0};

    if (status != ERR_SYNTAX)
        return die(line, error);
    (void)fprintf(stderr, "%.*s\n", SLICE_ARG(buf_slice(error)));
    if (!line->is_nats_server) {
        (void)fprintf(stderr, "\"%s --help\" lists the commands and options.\n", line->program);
        return EXIT_USAGE;
    }
    command_line_write_usage(line, &usage);
    print(stdout, &usage);
    buf_done(&usage);
    return 0;
}

static void warn_of_ignored(const CommandLine *line, const Options *options) {
    Buf lines = {0};

    options_write_ignored(options, &lines);
    for (Slice rest = buf_slice(&lines), one; rest.len && slice_cut(&rest, '\n', &one);)
        (void)fprintf(stderr, "%s: warning: %.*s\n", line->program, SLICE_ARG(one));
    buf_done(&lines);
}

static int check(const CommandLine *line, const Options *options, const Buf *warnings,
                 Buf *errors) {
    if (warnings->len > 0)
        return die(line, warnings);
    print(stderr, &options->oddities);
    warn_of_ignored(line, options);
    /* nats-server calls a file valid that its start refuses, and scripts rely on that. It has no
     * S3. */
    if (options_check_s3(options, errors) != OK)
        return die(line, errors);
    if (line->is_strict && s3_address_check(options->backup.to, options->backup.endpoint)) {
        buf_append_lit(errors, "the backup block cannot work");
        return die(line, errors);
    }
    if (server_check_all(options, errors) != OK) {
        if (line->is_strict)
            return die(line, errors);
        (void)fprintf(stderr,
                      "%s: warning: a start would fail: %.*s (--strict makes this an error)\n",
                      line->program, SLICE_ARG(slice_trim(buf_slice(errors))));
    }
    (void)fprintf(stderr, "%s: configuration file %.*s is valid (%s)\n", line->program,
                  SLICE_ARG(line->config_file), options->digest);
    return 0;
}

static int load_and_run(const CommandLine *line) {
    Buf errors = {0}, warnings = {0};
    Options *options = NULL;
    int code;

    if (line->is_check && line->config_file.len == 0) {
        buf_append_lit(&errors,
                       "must specify [-c, --config] option to check configuration file syntax");
        code = die(line, &errors);
    } else if (line->is_strict && !line->is_check) {
        buf_append_lit(&errors, "--strict needs -t");
        code = die(line, &errors);
    } else if (options_load(line, NULL, &errors, &warnings, &options) != OK) {
        buf_append(&errors, buf_slice(&warnings));
        code = die(line, &errors);
    } else if (line->is_check) {
        code = check(line, options, &warnings, &errors);
    } else if (print(stderr, &warnings), print(stderr, &options->oddities),
               server_check_start(options, &errors) != OK) {
        code = die(line, &errors);
    } else {
        process_set_memory_limit((uint64_t)options->memory_limit);
        code = server_run(line, options);
        options = NULL;
    }
    options_free(options);
    buf_done(&errors);
    buf_done(&warnings);
    return code;
}

int main(int argc, char **argv) {
    Buf text = {0};
    Arguments arguments;
    CommandLine line;
    int code = 0;

    if (argc > 2 && strcmp(argv[1], "help") == 0 && command_find(argv[2])) {
        help_print(stdout, help_topic(argv[2]));
        return 0;
    }
    store_command_take_word(argc, argv);
    if (arguments_parse(argc, argv, &arguments)) {
        code = arguments.command->is_in_client
                   ? client_command_run(argv)
                   : arguments_run(&arguments, RUNS[arguments.command - COMMANDS]);
        arguments_done(&arguments);
        return code;
    }
    Status status = command_line_parse(argc, argv, &text, &line);

    if (status != OK) {
        code = complain(&line, status, &text);
    } else if (line.wants_version) {
        command_line_write_version(&line, &text);
        print(stdout, &text);
    } else if (line.wants_help || line.wants_tls_help) {
        if (line.wants_tls_help)
            options_write_tls_names(&text);
        else
            command_line_write_usage(&line, &text);
        print(stdout, &text);
    } else if (line.signal.len > 0) {
        if (signal_command_run(line.signal, &text) != OK)
            code = die(&line, &text);
    } else {
        code = load_and_run(&line);
    }
    if (code == SERVER_RESTARTS) {
        process_restart(argv);
        perror("cannot restart the server; start it again");
        code = 1;
    }
    buf_done(&text);
    command_line_done(&line);
    return code;
}
