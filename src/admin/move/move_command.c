#include "admin/move/move_command.h"

#include <stdio.h>
#include <string.h>

#include "admin/move/move.h"
#include "cli/printable.h"

enum { MIRROR_BYTES_DEFAULT = 32 * 1024 * 1024 };

typedef struct MoveCommand {
    Side from, to;
    MoveOptions options;
    const char *clusters, *all; /* NULL: not given */
    char **streams;
    int stream_count;
    Buf error;
} MoveCommand;

static bool read_flags(MoveCommand *command, const Arguments *arguments) {
    command->from.urls = flag_text(arguments, "from");
    command->to.urls = flag_text(arguments, "to");
    side_read_login_flags(&command->from, arguments, "from-");
    side_read_login_flags(&command->to, arguments, "to-");
    command->clusters = flag_text(arguments, "clusters");
    command->all = flag_text(arguments, "all");
    command->streams = arguments->words.at;
    command->stream_count = (int)arguments->words.len;
    command->options.is_dry = flag_is_given(arguments, "dry-run");
    return flag_number(arguments, "replicas", 1, REPLICAS_MAX, &command->options.replicas) &&
           flag_number(arguments, "mirror-above", 0, INT64_MAX, &command->options.mirror_bytes);
}

/* "a=b,c=d" as an object. NULL: it is malformed, or names an old cluster twice. */
static json_t *parse_clusters(const char *text) {
    json_auto_t *clusters = json_object();
    Slice rest = slice_of_text(text), pair;

    while (slice_cut(&rest, ',', &pair)) {
        const size_t at = slice_find(pair, '='), count = json_object_size(clusters);
        if (at == 0 || at + 1 >= pair.len ||
            json_object_setn_new(clusters, pair.ptr, at,
                                 json_stringn(pair.ptr + at + 1, pair.len - at - 1)) != 0 ||
            json_object_size(clusters) == count)
            return NULL;
    }
    return json_object_size(clusters) ? json_incref(clusters) : NULL;
}

/* NULL: nothing is wrong. */
static const char *check_flags(MoveCommand *command) {
    if ((command->all != NULL) == (command->stream_count > 0))
        return "either --all or names of streams are needed";
    if ((command->from.nkey && command->from.creds) || (command->to.nkey && command->to.creds))
        return "a side takes either creds or an nkey";
    for (int i = 0; i < command->stream_count; i++) {
        const char *name = command->streams[i];
        if (!name[0] || strpbrk(name, " \t\r\n.*>") || !succeeded(json_string(name)))
            return "names of streams are UTF-8, without blanks, dots and wildcards";
    }
    command->options.clusters = command->clusters ? parse_clusters(command->clusters) : NULL;
    if (command->clusters && !command->options.clusters)
        return "--clusters takes pairs such as old-east=east,old-west=west, one for each old "
               "cluster";
    return NULL;
}

static json_t *stream_names(MoveCommand *command) {
    if (command->all)
        return side_list(&command->from, "streams", "STREAM.NAMES", "");
    json_t *names = json_array();
    for (int i = 0; i < command->stream_count; i++)
        json_array_append_new(names, json_string(command->streams[i]));
    return names;
}

/* Mirrors and streams with sources go last, so that they find their origins. */
static json_t *in_order(Side *from, const json_t *names) {
    json_t *plain = json_array();
    json_auto_t *derived = json_array();

    for (size_t i = 0; i < json_array_size(names); i++) {
        json_t *name = json_array_get(names, i);
        if (!json_is_string(name))
            continue;
        json_auto_t *info = side_call(from, NULL, "STREAM.INFO.%s", json_string_value(name));
        json_array_append(config_is_derived(json_object_get(info, "config")) ? derived : plain,
                          name);
    }
    json_array_extend(plain, derived);
    return plain;
}

/* From the infos of the account on both sides, which options borrows from. */
static void find_abilities(MoveOptions *options, const json_t *from, const json_t *to) {
    const char *domain = text_of(from, "domain");

    options->can_pause = number_of(json_object_get(from, "api"), "level") >= 1;
    if (!options->can_pause)
        (void)puts("The old side cannot pause consumers: those that run there may get messages "
                   "that the new side delivers again.");
    if (domain[0] && strcmp(domain, text_of(to, "domain")) != 0 &&
        side_reaches(options->to, domain))
        options->old_domain = domain;
    else
        (void)puts("The new side reaches no JetStream domain of the old one: each stream takes no "
                   "writes while all of it is copied.");
}

static int move_all(MoveCommand *command) {
    bool is_open = side_open(&command->from) && side_open(&command->to);
    json_auto_t *from = is_open ? side_call(&command->from, NULL, "INFO") : NULL;
    json_auto_t *to = from ? side_call(&command->to, NULL, "INFO") : NULL;
    json_auto_t *names = to != NULL ? stream_names(command) : NULL;
    int code = 0;

    if (!names) {
        print_safely(stderr, "move: %s\n", buf_text(&command->error));
        return 2;
    }
    find_abilities(&command->options, from, to);
    json_auto_t *ordered = in_order(&command->from, names);
    if (json_array_size(ordered) == 0)
        (void)puts("The account has no streams on the old side.");
    for (size_t i = 0; i < json_array_size(ordered); i++) {
        const char *name = json_string_value(json_array_get(ordered, i));
        if (move_stream(&command->options, name))
            continue;
        print_safely(stderr, "%s: failed: %s\n", name, buf_text(&command->error));
        code = 1;
    }
    return code;
}

int move_command_run(const Arguments *arguments) {
    MoveCommand command = {
        .from = {.name = "old", .program = "holdwater move", .error = &command.error},
        .to = {.name = "new", .program = "holdwater move", .error = &command.error},
        .options = {&command.from, &command.to, .mirror_bytes = MIRROR_BYTES_DEFAULT},
    };

    if (!read_flags(&command, arguments))
        return EXIT_USAGE;
    const char *mistake = check_flags(&command);
    if (mistake)
        return arguments_refuse(arguments, "%s", mistake);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    int code = move_all(&command);
    side_close(&command.from);
    side_close(&command.to);
    (void)nats_CloseAndWait(SIDE_CLOSE_MS);
    json_decref(command.options.clusters);
    buf_done(&command.error);
    return code;
}
