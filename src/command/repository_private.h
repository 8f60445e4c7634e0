/* What the commands on a repository share. */
#pragma once

#include "backup/repository.h"
#include "command/repository_command.h"

/* An open target. */
typedef struct OpenTarget {
    const RepositoryCommand *command;
    Arena *arena;
    Target *target;
    Repositories all;
    Repository *chosen; /* those that the command is about */
    size_t chosen_count;
    bool is_one_server; /* the command names it */
    Buf missing;        /* a line for each server without a backup */
} OpenTarget;

/* Lists it. open_target_done is due in any case. */
MUST_CHECK Status open_target_init(const RepositoryCommand *command, Buf *out_error,
                                   OpenTarget *source);
void open_target_done(OpenTarget *source);
/* Narrows source->chosen to one cluster: that of the configuration's server, or the only one. */
MUST_CHECK Status open_target_choose_cluster(OpenTarget *source, Buf *out_error);
/* Sets source->missing. */
MUST_CHECK Status open_target_find_missing(OpenTarget *source, Buf *out_error);
/* Judges that history among those of its own servers: other clusters may share the target. */
bool open_target_has_alive(const OpenTarget *source, uint64_t history);
/* Replaces out with the target's error. Returns STORE_NOT_DONE. */
int open_target_fail(const OpenTarget *source, Buf *out);
Slice open_target_server(const OpenTarget *source, const Repository *repository);

/* Each line with that label, or as the JSON member `name`. */
void report_lines(Buf *out, bool is_json, const char *name, const char *label, const Buf *lines);
void report_history_key(Buf *out, const char *member, uint64_t key);
