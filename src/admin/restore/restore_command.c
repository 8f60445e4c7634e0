#include "admin/restore/restore_command.h"

#include <stdlib.h>
#include <string.h>

#include "admin/admin_connect.h"
#include "admin/restore/copy_choice.h"
#include "admin/restore/copy_preview.h"
#include "admin/restore/local_time.h"
#include "admin/restore/removal_report.h"
#include "admin/restore/stream_restore.h"
#include "cli/printable.h"
#include "io/clock.h"
#include "proto/bucket.h"
#include "proto/timefmt.h"

enum { CODE_NO_PEERS = 10005, CODE_NOT_CLUSTERED = 10074 };

/* The clocks of the servers and of this machine may differ by so much. */
enum { CLOCK_SKEW_S_MAX = 60 };

#define NAME_EXISTS "a stream of that name exists"

typedef struct RestoreCommand {
    Admin admin;
    const char *target, *stream, *account, *as, *json;
    const Arguments *arguments;
    Buf at; /* in UTC; empty: none is given */
    int64_t at_ns;
    bool wants_deleted, is_dry_run;
    StreamRename rename;
    CopyChoice choice;
    BackupReader reader;
    StreamRestore restore;
    KeyRestore keys; /* instead, for a live key-value bucket */
    json_t *login;   /* what the server says of it; may be NULL */
} RestoreCommand;

static const char *read_time(RestoreCommand *command, const char *text) {
    const Status status = text ? local_time_parse(slice_of_text(text), &command->at_ns) : OK;

    if (status == ERR_RANGE)
        return "the time of --at did not occur in this machine's zone. Give it with its offset, as "
               "in 2026-12-01T10:00:00+01:00";
    if (status != OK)
        return "--at takes a time such as 2026-12-01T09:00:00Z, or a local one such as "
               "'2026-12-01 10:00:00'";
    if (text)
        time_write(&command->at, command->at_ns);
    return NULL;
}

/* A key-value bucket that turns out to exist then gets its absent keys back. */
static bool may_put_keys(const RestoreCommand *command) {
    return bucket_is_kv_stream(slice_of_text(command->stream)) && !command->as &&
           !flag_is_given(command->arguments, "replicas");
}

/* These flags are those of both forms. Returns the mistake, or NULL. */
static const char *read_common_flags(RestoreCommand *command, const Arguments *arguments) {
    const bool has_folder = command->admin.operator_dir || getenv("HOLDWATER_OPERATOR_DIR") ||
                            getenv("HOLDWATER_OWN_SERVER");

    command->admin.side.urls = flag_text(arguments, "to");
    command->target = arguments->words.len ? arguments->words.at[0] : NULL;
    command->account = flag_text(arguments, "account");
    command->json = flag_text(arguments, "json");
    if (flag_is_given(arguments, "config") ? command->target != NULL
                                           : !command->target && !has_folder)
        return "give either TARGET or -c FILE";
    return read_time(command, flag_text(arguments, "at"));
}

/* Returns the mistake, or NULL. */
static const char *read_flags(RestoreCommand *command, const Arguments *arguments) {
    command->stream = command->keys.stream = flag_text(arguments, "stream");
    command->as = flag_text(arguments, "as");
    command->keys.keys = flag_text(arguments, "keys");
    command->keys.is_forced = flag_is_given(arguments, "force");
    command->keys.is_json = flag_is_given(arguments, "json");
    command->wants_deleted = command->keys.only_absent = flag_is_given(arguments, "deleted");
    command->is_dry_run = command->keys.is_dry_run = flag_is_given(arguments, "dry-run");
    if (command->keys.keys && (command->as || flag_is_given(arguments, "replicas")))
        return "--keys writes to the live bucket, so it takes neither --as nor --replicas";
    if (command->keys.is_forced && !command->keys.keys && !may_put_keys(command))
        return "--force is for putting keys back into a live key-value bucket";
    return read_common_flags(command, arguments);
}

/* Empty: not known, as the user may not ask. */
static const char *account_of_login(const RestoreCommand *command) {
    return text_of(json_object_get(command->login, "data"), "account");
}

/* One account's data goes to another only if the command line names both. */
static bool choose_account(RestoreCommand *command) {
    Side *to = &command->admin.side;
    natsMsg *reply = NULL;

    if (natsConnection_RequestString(&reply, to->connection, "$SYS.REQ.USER.INFO", "",
                                     SIDE_ANSWER_MS) == NATS_OK)
        command->login = side_read(to, "USER.INFO", reply);
    natsMsg_Destroy(reply);
    const char *own = account_of_login(command), *of_folder = command->admin.app_account;
    if (!command->account)
        command->account = own[0] ? own : of_folder;
    if (!command->account)
        return side_fail(to, "the server does not tell the account of this login: add --account");
    if (of_folder && to->user && strcmp(command->account, of_folder) != 0)
        return side_fail(to,
                         "the operator's folder has a login for account %s, not for %s. Add --to "
                         "with a user of the account that is to get the stream",
                         of_folder, command->account);
    return true;
}

static void print_warnings(const RestoreCommand *command, const char *member) {
    const json_t *lines = json_object_get(command->reader.head, member);

    for (size_t i = 0; i < json_array_size(lines) && !command->json; i++)
        print_safely(stderr, "warning: %s\n", json_string_value(json_array_get(lines, i)));
}

/* ---- the point in time ---- */

static const char *time_given(RestoreCommand *command) {
    return command->at.len ? buf_text(&command->at) : NULL;
}

static const char *time_chosen(const RestoreCommand *command) {
    return text_of(command->reader.head, "time");
}

/* Returns is_open. */
static bool show(RestoreCommand *command, bool is_open) {
    const CopyChoice *choice = &command->choice;

    copy_choice_finish(&command->choice);
    print_warnings(command, "problems");
    print_warnings(command, "warnings");
    if (!is_open || command->json)
        return is_open;
    if (choice->passed)
        (void)printf("Nothing can be brought back from before the last %s.\n",
                     choice->passed > 1 ? "removals" : "removal");
    copy_preview_print(command->stream, command->reader.head, choice->search);
    return true;
}

/* A local time with a Z added may be hours ahead, and the newest backup has the mistake. */
static bool check_future(RestoreCommand *command) {
    const int64_t now_ns = clock_wall_ns();
    Buf text = {0};

    if (!command->at.len || command->at_ns <= now_ns + (int64_t)CLOCK_SKEW_S_MAX * NS_PER_S)
        return true;
    local_time_write(&text, command->at_ns, now_ns);
    side_fail(&command->admin.side,
              "--at is in the future: %s. A Z means UTC: leave it out for local time",
              buf_text(&text));
    buf_done(&text);
    return false;
}

/* Puts the reason for a search before the reason of its failure. */
static bool fail_after(RestoreCommand *command, const char *reason) {
    char *why = slice_to_text(buf_slice(&command->admin.error));

    side_fail(&command->admin.side, "%s, and %s", reason, why);
    mem_free(why);
    return false;
}

/* The stream was empty at the time asked for. Only the operator may choose another. */
static bool propose_earlier(RestoreCommand *command) {
    Buf reason = {0};

    buf_printf(&reason, "it had no %s at %s", copy_preview_noun(command->stream),
               time_given(command));
    if (show(command, copy_choice_before_removal(&command->choice, time_given(command))))
        side_fail(&command->admin.side,
                  "%s. For the point before the removal, run the command again with --at %s",
                  buf_text(&reason), time_chosen(command));
    else
        fail_after(command, buf_text(&reason));
    buf_done(&reason);
    return false;
}

static bool open_whole(RestoreCommand *command) {
    CopyChoice *choice = &command->choice;

    if (command->wants_deleted && !command->at.len)
        return show(command, copy_choice_before_removal(choice, NULL));
    const CopyState state =
        command->at.len ? copy_choice_at(choice, time_given(command)) : copy_choice_last(choice);
    if (state != COPY_USELESS)
        return show(command, state == COPY_USEFUL);
    if (command->at.len)
        return propose_earlier(command);
    return show(command, copy_choice_before_removal(choice, NULL)) ||
           fail_after(command, "it is empty in the newest backup (--allow-empty restores that)");
}

/* A restore never overwrites a stream, so this only shows what a copy would have. */
static bool propose_copy(RestoreCommand *command) {
    Side *to = &command->admin.side;

    if (command->rename.is_needed || command->at.len)
        return side_fail(to, NAME_EXISTS ". Choose another name with --as, put a bucket's keys "
                                         "back with --keys, or delete the stream first");
    if (!show(command, copy_choice_before_removal(&command->choice, NULL)))
        return fail_after(command, NAME_EXISTS " (--as restores a copy beside it)");
    return side_fail(to,
                     NAME_EXISTS ". For a copy beside it, add: --at %s --as NAME\nOr delete the "
                                 "stream if it has nothing that you need, and add only that --at",
                     time_chosen(command));
}

/* ---- keys ---- */

/* --force must not go on to an earlier removal when a run is repeated. */
static bool put_keys(RestoreCommand *command) {
    CopyChoice *choice = &command->choice;
    KeyRestore *keys = choice->keys = &command->keys;
    bool is_as_asked = true;

    if (!key_restore_prepare(keys))
        return false;
    if (command->at.len || !keys->only_absent) {
        const CopyState state = copy_choice_at(choice, time_given(command));
        if (state != COPY_USELESS || command->at.len || keys->changes.has_later_write)
            return show(command, state != COPY_FAILED) && key_restore_run(keys);
        keys->only_absent = true;
        is_as_asked = false;
    }
    if (!show(command, copy_choice_before_removal(choice, NULL)))
        return fail_after(command, is_as_asked ? "the bucket exists"
                                               : "no key differs from the newest backup");
    if (keys->is_forced && (!is_as_asked || choice->passed))
        return side_fail(keys->to,
                         "%s leaves nothing to put back. For the keys of an earlier time, add: "
                         "--deleted --at %s",
                         is_as_asked ? "the last removal" : "the newest backup",
                         time_chosen(command));
    return key_restore_run(keys);
}

/* ---- a whole stream ---- */

/* A policy names its bucket, and users of its account. Elsewhere those names mean others. */
static void drop_foreign_policy(const RestoreCommand *command) {
    json_t *metadata = json_object_get(json_object_get(command->reader.head, "config"), "metadata");
    const char *account = account_of_login(command);

    if ((command->rename.is_needed || (account[0] && strcmp(account, command->account) != 0)) &&
        json_object_del(metadata, "_holdwater.s3.policy") == 0)
        (void)fputs(
            "warning: under another name or account, the bucket is restored without its policy\n",
            stderr);
}

/* A copy is made to get objects back, perhaps those that a wrong rule has removed. */
static void drop_rules_of_copy(const RestoreCommand *command) {
    json_t *metadata = json_object_get(json_object_get(command->reader.head, "config"), "metadata");

    if (command->rename.is_needed && json_object_del(metadata, "_holdwater.s3.lifecycle") == 0)
        (void)fputs(
            "warning: under another name, the bucket is restored without its lifecycle rules\n",
            stderr);
}

/* They would remove the restored objects again within seconds. */
static void disable_rules(const RestoreCommand *command) {
    json_t *metadata = json_object_get(json_object_get(command->reader.head, "config"), "metadata");
    json_auto_t *lifecycle = json_loads(text_of(metadata, "_holdwater.s3.lifecycle"), 0, NULL);
    const json_t *rules = json_object_get(lifecycle, "rules");

    if (json_array_size(rules) == 0)
        return;
    for (size_t i = 0; i < json_array_size(rules); i++)
        json_object_set_new(json_array_get(rules, i), "disabled", json_true());
    char *text = json_dumps(lifecycle, JSON_COMPACT);
    json_object_set_new(metadata, "_holdwater.s3.lifecycle", json_string(text));
    free(text);
    (void)fputs(
        "warning: the bucket's lifecycle rules are disabled: check them, and enable them again\n",
        stderr);
}

static bool connect_and_choose(RestoreCommand *command) {
    if (!check_future(command) || !admin_connect(&command->admin, ADMIN_APP) ||
        !choose_account(command))
        return false;
    command->choice = (CopyChoice){&command->admin.side, &command->reader, command->arguments,
                                   command->stream, command->account};
    return true;
}

static bool run(RestoreCommand *command) {
    Side *to = &command->admin.side;

    to->error = &command->admin.error;
    if (!stream_rename_init(&command->rename, command->stream,
                            command->as ? command->as : command->stream))
        return side_fail(to, "the name is not valid: use letters, digits, - and _");
    if (!connect_and_choose(command))
        return false;
    if (command->keys.keys)
        return put_keys(command);
    if (succeeded(side_call(to, NULL, "STREAM.INFO.%s", command->rename.name.ptr))) {
        if (!may_put_keys(command) || (command->at.len && !command->wants_deleted))
            return propose_copy(command);
        command->keys.keys = ">";
        command->keys.only_absent = true;
        return put_keys(command);
    }
    if (to->code != CODE_NO_STREAM || !open_whole(command))
        return false;
    if (command->is_dry_run)
        return true;
    drop_foreign_policy(command);
    drop_rules_of_copy(command);
    if (command->at.len || command->choice.search)
        disable_rules(command);
    if (stream_restore_run(&command->restore))
        return true;
    if (to->code == CODE_NO_PEERS || to->code == CODE_NOT_CLUSTERED)
        buf_append_lit(to->error, ". --replicas sets another number, and drops the placement");
    return false;
}

static bool is_object_bucket(const RestoreCommand *command) {
    return bucket_is_object_stream(slice_of_text(command->stream));
}

/* error: NULL after a success. */
static void print_json(const RestoreCommand *command, const char *error) {
    const StreamRestore *restore = &command->restore;
    json_auto_t *report = json_pack("{sbss*}", "done", restore->exists, "error", error);

    if (restore->exists)
        json_object_update_new(report, json_pack("{sssIsIsIsI}", "stream", command->rename.name.ptr,
                                                 "messages", restore->messages, "removed",
                                                 restore->removed, "consumers", restore->consumers,
                                                 "replicas", restore->replicas));
    if (restore->exists && is_object_bucket(command))
        json_object_set_new(report, "objects", json_integer(restore->objects));
    if (restore->next_seq)
        json_object_set_new(report, "next_seq", json_integer(restore->next_seq));
    if (restore->exists && restore->reuses_sequences)
        json_object_set_new(report, "reuses_sequences", json_true());
    json_object_update_missing(report, command->reader.head);
    (void)json_dumpf(report, stdout, JSON_COMPACT);
    (void)putchar('\n');
}

static void print_text(const RestoreCommand *command, const char *error) {
    const StreamRestore *restore = &command->restore;
    const json_t *head = command->reader.head;
    const char *name = command->rename.name.ptr, *account = account_of_login(command);

    if (error) {
        print_safely(stderr, "holdwater: restore: %s %s: %s\n", name,
                     restore->exists ? "is created, but not verified" : "is not restored", error);
        return;
    }
    if (command->is_dry_run)
        return;
    print_safely(stdout,
                 "%s%s%s: restored as of %s from the backup of %s: %lld messages, %lld consumers, "
                 "%lld replicas\n",
                 account, account[0] ? " > " : "", name, text_of(head, "time"),
                 text_of(head, "server"), restore->messages, restore->consumers, restore->replicas);
    if (is_object_bucket(command))
        (void)printf("Objects in the bucket: %lld\n", restore->objects);
    if (restore->removed)
        (void)printf("%lld of these messages have since expired or been consumed\n",
                     restore->removed);
    if (restore->next_seq)
        (void)printf("New writes get sequences from %lld on. Restart its watchers: they may still "
                     "have values from after that time\n",
                     restore->next_seq);
    else if (restore->reuses_sequences)
        print_safely(stdout,
                     "%s reuses the sequences of lost writes. Reset the clients that keep one\n",
                     name);
}

static int finish(RestoreCommand *command, const char *error) {
    const json_t *head = command->reader.head;
    const bool has_problems = json_array_size(json_object_get(head, "problems")) > 0;

    if (command->keys.keys) { /* their copy is whole, but a search may have missed a removal */
        const int code = key_restore_finish(&command->keys, error);
        return code == RESTORED && json_object_get(command->choice.search, "unsure") ? INCOMPLETE
                                                                                     : code;
    }
    (command->json ? print_json : print_text)(command, error);
    if (error && !command->restore.exists)
        return NOT_RESTORED;
    return error || has_problems ? INCOMPLETE : RESTORED;
}

static void command_done(RestoreCommand *command) {
    copy_choice_done(&command->choice);
    buf_done(&command->at);
    backup_reader_close(&command->reader);
    stream_rename_done(&command->rename);
    json_decref(command->login);
    admin_close(&command->admin);
    (void)nats_CloseAndWait(SIDE_CLOSE_MS);
}

int restore_command_run(const Arguments *arguments) {
    RestoreCommand command = {.admin = admin_from_flags(arguments, "holdwater restore"),
                              .arguments = arguments,
                              .restore = {&command.admin.side, &command.reader, &command.rename},
                              .keys = {&command.admin.side, &command.reader, arguments}};
    const char *mistake = read_flags(&command, arguments);

    if (mistake)
        return arguments_refuse(arguments, "%s", mistake);
    if (!flag_number(arguments, "replicas", 1, REPLICAS_MAX, &command.restore.replicas)) {
        buf_done(&command.at);
        return EXIT_USAGE;
    }
    const char *error = run(&command) ? NULL : buf_text(&command.admin.error);
    const int code = finish(&command, error);
    command_done(&command);
    return code;
}

/* ---- the removals of all streams ---- */

/* What the search has found becomes the reader's head. */
static bool list_removals(RestoreCommand *command) {
    Side *to = &command->admin.side;

    to->error = &command->admin.error;
    if (!connect_and_choose(command))
        return false;
    const json_t *found = command->reader.head =
        copy_choice_list(&command->choice, time_given(command));
    if (!found)
        return false;
    print_warnings(command, "problems");
    if (!json_object_get(found, "end"))
        return side_fail(to, json_object_get(found, "unsure") ? "no backup can be read"
                                                              : "the target has no backup");
    return command->json || removal_report_print(to, command->account, found);
}

int restore_list_run(const Arguments *arguments) {
    RestoreCommand command = {.admin = admin_from_flags(arguments, "holdwater restore"),
                              .arguments = arguments};
    const char *mistake = read_common_flags(&command, arguments);

    if (mistake)
        return arguments_refuse(arguments, "%s", mistake);
    const char *error = list_removals(&command) ? NULL : buf_text(&command.admin.error);
    const bool has_problems = json_array_size(json_object_get(command.reader.head, "problems")) > 0;
    if (command.json) {
        json_auto_t *report = json_pack("{ss*}", "error", error);
        json_object_update_missing(report, command.reader.head);
        (void)json_dumpf(report, stdout, JSON_COMPACT);
        (void)putchar('\n');
    } else if (error) {
        print_safely(stderr, "holdwater: restore: %s\n", error);
    }
    const int code = error ? NOT_RESTORED : has_problems ? INCOMPLETE : RESTORED;
    command_done(&command);
    return code;
}
