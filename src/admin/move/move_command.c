#include "admin/move/move_command.h"

#include <stdio.h>
#include <string.h>

#include "admin/flags.h"
#include "admin/move/move.h"

enum { MIRROR_BYTES_DEFAULT = 32 * 1024 * 1024 };

static const char usage[] =
    "usage: holdwater move --from URLS --to URLS [OPTION ...] (--all | STREAM ...)\n"
    "\n"
    "Moves streams, buckets and their consumers between running servers. The old streams keep\n"
    "their messages and lose their subjects. After an interruption, run the same command again.\n"
    "\n"
    "    --from URLS, --to URLS   nats://user:password@host:4222, separated by commas\n"
    "    --all                    Every stream of the account\n"
    "    --dry-run                Only say what would be moved, and how\n"
    "    --replicas N             Of the new streams (default: as before)\n"
    "    --clusters OLD=NEW,...   Where the streams of each old cluster go (default: that of "
    "--to)\n"
    "    --mirror-above BYTES     Larger streams are mirrored first (default: 33554432)\n"
    "    --from-creds FILE, --from-nkey FILE\n"
    "    --from-tlsca FILE, --from-tlscert FILE, --from-tlskey FILE\n"
    "                             And the same with --to-\n";

typedef struct Command {
    Side from, to;
    MoveOptions options;
    const char *replicas, *clusters, *mirror_above, *all, *dry_run, *help; /* NULL: not given */
    char **streams;
    int stream_count;
    Buf error;
} Command;

static bool read_flags(Command *command, int argc, char **argv) {
    Side *from = &command->from, *to = &command->to;
    const Flag flags[] = {
        {"from", &from->urls},
        {"to", &to->urls},
        {"from-creds", &from->creds},
        {"to-creds", &to->creds},
        {"from-nkey", &from->nkey},
        {"to-nkey", &to->nkey},
        {"from-tlsca", &from->tls_ca},
        {"to-tlsca", &to->tls_ca},
        {"from-tlscert", &from->tls_cert},
        {"to-tlscert", &to->tls_cert},
        {"from-tlskey", &from->tls_key},
        {"to-tlskey", &to->tls_key},
        {"replicas", &command->replicas},
        {"clusters", &command->clusters},
        {"mirror-above", &command->mirror_above},
        {"all", &command->all, true},
        {"dry-run", &command->dry_run, true},
        {"help", &command->help, true},
    };
    const int end = flags_read(flags, sizeof flags / sizeof flags[0], argc, argv);

    if (end < 0)
        return false;
    command->streams = argv + end;
    command->stream_count = argc - end;
    return true;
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
static const char *check_flags(Command *command) {
    if (!command->from.urls || !command->to.urls)
        return "--from and --to are needed";
    if ((command->all != NULL) == (command->stream_count > 0))
        return "either --all or names of streams are needed";
    if ((command->from.nkey && command->from.creds) || (command->to.nkey && command->to.creds))
        return "a side takes either creds or an nkey";
    if (!flag_number(command->replicas, 1, REPLICAS_MAX, &command->options.replicas))
        return "--replicas takes a number from 1 to 5";
    if (!flag_number(command->mirror_above, 0, INT64_MAX, &command->options.mirror_bytes))
        return "--mirror-above takes a number of bytes, without a unit";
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

static json_t *stream_names(Command *command) {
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

static int move_all(Command *command) {
    bool is_open = side_open(&command->from) && side_open(&command->to);
    json_auto_t *from = is_open ? side_call(&command->from, NULL, "INFO") : NULL;
    json_auto_t *to = from ? side_call(&command->to, NULL, "INFO") : NULL;
    json_auto_t *names = to != NULL ? stream_names(command) : NULL;
    int code = 0;

    if (!names) {
        (void)fprintf(stderr, "move: %s\n", buf_text(&command->error));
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
        (void)fprintf(stderr, "%s: failed: %s\n", name, buf_text(&command->error));
        code = 1;
    }
    return code;
}

int move_command_run(int argc, char **argv) {
    Command command = {
        .from = {.name = "old", .program = "holdwater move", .error = &command.error},
        .to = {.name = "new", .program = "holdwater move", .error = &command.error},
        .options = {&command.from, &command.to, .mirror_bytes = MIRROR_BYTES_DEFAULT},
    };
    bool is_read = read_flags(&command, argc - 1, argv + 1);

    if (!is_read || command.help) {
        (void)fputs(usage, is_read ? stdout : stderr);
        return is_read ? 0 : 2;
    }
    const char *mistake = check_flags(&command);
    if (mistake) {
        (void)fprintf(stderr, "move: %s\n%s", mistake, usage);
        return 2;
    }
    command.options.is_dry = command.dry_run != NULL;
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    int code = move_all(&command);
    side_close(&command.from);
    side_close(&command.to);
    (void)nats_CloseAndWait(SIDE_CLOSE_MS);
    json_decref(command.options.clusters);
    buf_done(&command.error);
    return code;
}
