/* backup --remove-history: deletes the backups of one history. */
#include <inttypes.h>

#include "backup/histories.h"
#include "backup/retention.h"
#include "check/check_command.h"
#include "cli/printable.h"
#include "cli/question.h"
#include "command/repository_private.h"
#include "io/clock.h"
#include "proto/timefmt.h"

/* The history as the chosen servers see it among their others. */
typedef struct Doomed {
    KnownHistory history; /* its key is 0 if they have no such history */
    bool has_others, is_outlived;
} Doomed;

static Doomed find_doomed(const OpenTarget *source) {
    Doomed doomed = {0};

    for (size_t i = 0; i < source->chosen_count; i++) {
        Histories related = histories_find(&source->all, &source->chosen[i]);
        const KnownHistory *history = histories_get(&related, source->command->history);
        if (history) {
            doomed.history = *history;
            doomed.has_others |= related.len > 1;
            doomed.is_outlived |= history_is_outlived(&related, history);
        }
        vec_done(&related);
    }
    return doomed;
}

/* NULL: nothing speaks against it. */
static const char *find_objection(const OpenTarget *source, const Doomed *doomed) {
    if (!doomed->has_others)
        return "has the newest backups, and the only ones of its servers";
    if (source->command->is_forced)
        return NULL;
    if (!doomed->is_outlived)
        return "has the newest backup. If it has ended, first back up the servers that go on, or "
               "add --force";
    if (open_target_has_alive(source, doomed->history.key))
        return "is alive: its last backup is too recent to tell that its servers have stopped. If "
               "they are gone for good, add --force";
    return NULL;
}

static bool ask(const OpenTarget *source, const KnownHistory *history) {
    Buf text = {0};

    buf_append_lit(&text, "history ");
    known_history_write(&text, history);
    buf_append_lit(&text, " has ended\n");
    for (size_t i = 0; i < source->chosen_count; i++) {
        const BackupNames *backups = &source->chosen[i].backups;
        const BackupName *first = NULL, *last = NULL;
        size_t count = 0;
        for (size_t k = 0; k < backups->len; k++) {
            if (backups->at[k].owner != history->key)
                continue;
            last = &backups->at[k];
            first = count++ ? first : last;
        }
        if (!first)
            continue;
        buf_printf(&text, "  %s: %zu backups, from ", source->chosen[i].folder, count);
        time_write(&text, first->time_ns / NS_PER_S * NS_PER_S);
        buf_append_lit(&text, " to ");
        time_write(&text, last->time_ns / NS_PER_S * NS_PER_S);
        buf_append_char(&text, '\n');
    }
    print_safely(stdout, "%sType \"yes\" to delete these backups: ", buf_text(&text));
    buf_done(&text);
    return terminal_read_yes();
}

static bool may_remove(const OpenTarget *source, Buf *out_error) {
    const RepositoryCommand *command = source->command;
    const Doomed doomed = find_doomed(source);

    if (!doomed.history.key) {
        buf_printf(out_error, "history %016" PRIx64 " has no backup here", command->history);
        return false;
    }
    const char *objection = find_objection(source, &doomed);
    if (objection) {
        buf_append_lit(out_error, "history ");
        known_history_write(out_error, &doomed.history);
        buf_printf(out_error, " %s", objection);
        return false;
    }
    if (command->is_forced || command->is_json || !terminal_is_attended() ||
        ask(source, &doomed.history))
        return true;
    buf_append_lit(out_error, "nothing was removed");
    return false;
}

static int remove_history(const OpenTarget *source, Buf *out) {
    uint64_t removed = 0;

    if (!may_remove(source, out))
        return STORE_NOT_DONE;
    for (size_t i = 0; i < source->chosen_count; i++)
        if (retention_remove_history(&source->chosen[i], source->command->history, &removed) != OK)
            return open_target_fail(source, out);
    buf_printf(out,
               source->command->is_json ? "{\"done\":true,\"backups_removed\":%" PRIu64 "}\n"
                                        : "%" PRIu64 " backups removed\n",
               removed);
    return STORE_WHOLE;
}

int repository_command_remove_history(const RepositoryCommand *command, Buf *out) {
    OpenTarget source;
    const int code = open_target_init(command, out, &source) == OK ? remove_history(&source, out)
                                                                   : STORE_NOT_DONE;
    open_target_done(&source);
    return code;
}
