#include "admin/restore/copy_choice.h"

#include <string.h>

#include "admin/restore/copy_preview.h"
#include "admin/restore/lost_keys.h"

/* Each try fetches a whole backup. Then the operator gets the time to go on from. */
enum { TRIES_MAX = 4 };

/* These go on to export-stream as they are. */
static const char *const passed_flags[] = {
    "--config",  "--from",    "--key-file",         "--work-dir",     "--endpoint",
    "--history", "--ca-file", "--credentials-file", "--operator-dir", "--s3-region"};
enum { PASSED_FLAGS = sizeof passed_flags / sizeof passed_flags[0] };

typedef VEC(const char *) Words;

static void add_flag(Words *words, const char *flag, const char *value) {
    if (!value)
        return;
    vec_push(words, flag);
    vec_push(words, value);
}

static Words words_begin(const CopyChoice *choice, const char *at) {
    Words words = {0};

    add_flag(&words, "holdwater", "export-stream");
    add_flag(&words, "--stream", choice->stream);
    add_flag(&words, "--account", choice->account);
    add_flag(&words, "--at", at);
    for (size_t i = 0; i < PASSED_FLAGS; i++)
        add_flag(&words, passed_flags[i],
                 flag_text(choice->arguments, passed_flags[i] + strlen("--")));
    return words;
}

/* Takes words. */
static bool start(const CopyChoice *choice, Words *words, BackupReader *reader) {
    add_flag(words, "--", choice->arguments->words.len ? choice->arguments->words.at[0] : NULL);
    vec_push(words, NULL);
    const bool is_open = backup_reader_open(reader, words->at);
    vec_done(words);
    return is_open;
}

static bool fail_as_told(const CopyChoice *choice, const json_t *head) {
    const char *error = text_of(head, "error");
    return side_fail(choice->to, "%s", error[0] ? error : "the backup was not read");
}

static void add_new_lines(json_t *lines, const json_t *more) {
    for (size_t i = 0; i < json_array_size(more); i++) {
        size_t at = 0;
        while (at < json_array_size(lines) &&
               !json_equal(json_array_get(lines, at), json_array_get(more, i)))
            at++;
        if (at == json_array_size(lines))
            json_array_append(lines, json_array_get(more, i));
    }
}

static void keep_problems(CopyChoice *choice, const json_t *head) {
    if (!choice->problems)
        choice->problems = json_array();
    add_new_lines(choice->problems, json_object_get(head, "problems"));
}

/* Takes words. NULL: the side's error is set. */
static json_t *run_search(CopyChoice *choice, Words *words) {
    BackupReader reader = {0};

    vec_push(words, "--removals");
    add_flag(words, "--filter", choice->keys ? buf_text(&choice->keys->filter) : NULL);
    (void)start(choice, words, &reader); /* no archive follows the head */
    json_t *found = json_object_get(reader.head, "removals") ? json_incref(reader.head) : NULL;
    if (!found)
        fail_as_told(choice, reader.head);
    backup_reader_close(&reader);
    return found;
}

/* ---- one copy ---- */

/* An empty queue still has its consumers. Of a memory stream with one replica, no backup has more
 * than the config. */
static bool is_worth_having_empty(const CopyChoice *choice) {
    const json_t *head = choice->reader->head, *config = json_object_get(head, "config");

    return flag_is_given(choice->arguments, "allow-empty") ||
           (strcmp(text_of(config, "retention"), "limits") != 0 && number_of(head, "consumers")) ||
           (!copy_preview_is_bucket(choice->stream) &&
            strcmp(text_of(config, "storage"), "memory") == 0 &&
            number_of(config, "num_replicas") <= 1);
}

static CopyState judge_whole(const CopyChoice *choice) {
    const json_t *head = choice->reader->head, *contents = json_object_get(head, "contents");
    const char *noun = copy_preview_noun(choice->stream);

    if (number_of(contents, "count") || number_of(contents, "versions") ||
        is_worth_having_empty(choice))
        return COPY_USEFUL;
    if (number_of(contents, "expired"))
        side_fail(choice->to,
                  "the %s that it had at %s have all expired. --allow-empty restores it without "
                  "them",
                  noun, text_of(head, "time"));
    else if (json_object_get(head, "incomplete") || json_object_get(head, "requested_time"))
        side_fail(choice->to,
                  "the backups have no whole copy of that time, and the one of %s has no %s",
                  text_of(head, "time"), noun);
    else
        return COPY_USELESS;
    return COPY_FAILED;
}

/* Such a copy does not say that the keys were absent, so it must not delete live ones. */
static CopyState judge_left_out(const CopyChoice *choice) {
    if (!choice->keys)
        return COPY_USEFUL;
    side_fail(choice->to,
              "the backups have no keys of it as of %s, since its backups were off. For a time at "
              "which they were on, add --at",
              text_of(choice->reader->head, "time"));
    return COPY_FAILED;
}

static bool find_lost_keys(CopyChoice *choice) {
    KeyChanges *changes = &choice->keys->changes;

    if (changes->rewritten.len == 0)
        return true;
    Words words = words_begin(choice, NULL);
    add_flag(&words, "--since", text_of(choice->reader->head, "time"));
    backup_reader_await_end(choice->reader); /* the search needs the room of its store */
    json_auto_t *found = run_search(choice, &words);
    if (found)
        lost_keys_find(changes, found);
    return found != NULL;
}

static CopyState open_copy(CopyChoice *choice, const char *at) {
    Words words = words_begin(choice, at);

    backup_reader_close(choice->reader);
    if (!start(choice, &words, choice->reader)) {
        fail_as_told(choice, choice->reader->head);
        return COPY_FAILED;
    }
    if (json_object_get(choice->reader->head, "left_out"))
        return judge_left_out(choice);
    if (!choice->keys)
        return judge_whole(choice);
    if (!key_restore_compare(choice->keys) || !find_lost_keys(choice))
        return COPY_FAILED;
    return key_restore_is_useful(choice->keys) ? COPY_USEFUL : COPY_USELESS;
}

CopyState copy_choice_at(CopyChoice *choice, const char *at) {
    json_decref(choice->search);
    choice->search = NULL;
    return open_copy(choice, at);
}

/* ---- removals ---- */

/* NULL: the side's error is set. */
static json_t *search(CopyChoice *choice, const char *until, bool if_deleted) {
    Words words = words_begin(choice, until);

    if (if_deleted)
        vec_push(&words, "--if-deleted");
    return run_search(choice, &words);
}

json_t *copy_choice_list(CopyChoice *choice, const char *until) {
    return search(choice, until, false);
}

static const json_t *latest_of(const json_t *found) {
    return json_array_get(json_object_get(found, "removals"), 0);
}

static void write_similar(Buf *out, const json_t *found) {
    if (json_object_get(found, "unknown") && json_object_get(found, "similar"))
        buf_printf(out, "\nThey have a bucket of that name. For that, give --stream %s",
                   text_of(found, "similar"));
}

static void write_none_found(Buf *out, const CopyChoice *choice, const json_t *found) {
    if (json_object_get(found, "unsure")) {
        buf_append_lit(out, "the backups are damaged or incomplete, so they do not tell when it "
                            "was removed. Give a time with --at");
        write_similar(out, found);
        return;
    }
    if (!json_object_get(found, "end")) {
        buf_append_lit(out, "the target has no backup");
        return;
    }
    if (json_object_get(found, "unknown") && !choice->passed) {
        buf_printf(out, "the backups have no stream %s in account %s, up to ", choice->stream,
                   choice->account);
        copy_preview_write_time(out, text_of(found, "end"));
        write_similar(out, found);
        buf_append_lit(out, "\n`holdwater restore --deleted` lists what was removed. For a newer "
                            "stream, run `holdwater backup --cluster` first");
        return;
    }
    buf_printf(out, "the backups show no deletion, purge or delete%s\n  from ",
               choice->passed ? " that can still be undone" : "");
    copy_preview_write_time(out, text_of(found, "begin"));
    buf_append_lit(out, "\n  to ");
    copy_preview_write_time(out, text_of(found, "end"));
    buf_append_lit(out, "\nIf it came later, run `holdwater backup --cluster` and try again. For "
                        "overwritten or expired data, give a time with --at");
}

/* Takes found, which may be NULL. */
static bool go_before(CopyChoice *choice, json_t *found) {
    Buf *error = choice->to->error;

    while (found) {
        const char *point = text_of(latest_of(found), "point");
        keep_problems(choice, found);
        if (!point[0]) {
            buf_clear(error);
            write_none_found(error, choice, found);
            break;
        }
        if (choice->passed == TRIES_MAX) {
            side_fail(choice->to,
                      "its last %d removals leave nothing to bring back. For the one before them, "
                      "add --at %s",
                      TRIES_MAX, point);
            break;
        }
        const CopyState state = copy_choice_at(choice, point);
        if (state == COPY_USEFUL) {
            choice->search = found;
            return true;
        }
        if (state == COPY_FAILED && !json_object_get(choice->reader->head, "absent"))
            break;
        keep_problems(choice, choice->reader->head);
        choice->passed++;
        json_t *earlier = search(choice, point, false);
        if (earlier)
            json_object_set(earlier, "end", json_object_get(found, "end"));
        json_decref(found);
        found = earlier;
    }
    json_decref(found);
    return false;
}

bool copy_choice_before_removal(CopyChoice *choice, const char *until) {
    keep_problems(choice, choice->reader->head);
    backup_reader_close(choice->reader); /* the search needs the room of its store */
    return go_before(choice, search(choice, until, false));
}

CopyState copy_choice_last(CopyChoice *choice) {
    json_auto_t *found = search(choice, NULL, true);

    if (!found)
        return COPY_FAILED;
    if (json_is_true(json_object_get(latest_of(found), "stream_deleted")))
        return go_before(choice, json_incref(found)) ? COPY_USEFUL : COPY_FAILED;
    const CopyState state = copy_choice_at(choice, NULL);
    if (!json_object_get(found, "exists") && json_object_get(found, "end")) {
        keep_problems(choice, found);
        if (state == COPY_FAILED && !latest_of(found)) {
            buf_append_lit(choice->to->error, "\nAnd ");
            write_none_found(choice->to->error, choice, found);
        }
    }
    return state;
}

void copy_choice_finish(CopyChoice *choice) {
    BackupReader *reader = choice->reader;

    if (!reader->head)
        reader->head = json_object();
    keep_problems(choice, reader->head);
    json_object_set(reader->head, "problems", choice->problems);
    if (choice->search)
        json_object_set(reader->head, "removals", json_object_get(choice->search, "removals"));
}

void copy_choice_done(CopyChoice *choice) {
    json_decref(choice->search);
    json_decref(choice->problems);
}
