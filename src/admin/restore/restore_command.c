#include "admin/restore/restore_command.h"

#include <stdlib.h>
#include <string.h>

#include "admin/admin_connect.h"
#include "admin/restore/key_restore.h"
#include "admin/restore/stream_restore.h"
#include "cli/printable.h"
#include "proto/bucket.h"

enum { CODE_NO_PEERS = 10005, CODE_NOT_CLUSTERED = 10074 };

/* These go on to export-stream as they are. */
static const char *const passed_flags[] = {"--config",    "--at",          "--from",
                                           "--key-file",  "--work-dir",    "--endpoint",
                                           "--s3-region", "--ca-file",     "--credentials-file",
                                           "--history",   "--operator-dir"};
enum { PASSED_FLAGS = sizeof passed_flags / sizeof passed_flags[0] };

typedef struct RestoreCommand {
    Admin admin;
    const char *target, *stream, *account, *as, *json;
    const Arguments *arguments;
    StreamRename rename;
    BackupReader reader;
    StreamRestore restore;
    KeyRestore keys; /* instead, with --keys */
    json_t *login;   /* what the server says of it; may be NULL */
} RestoreCommand;

/* Returns the mistake, or NULL. */
static const char *read_flags(RestoreCommand *command, const Arguments *arguments) {
    command->admin.side.urls = flag_text(arguments, "to");
    command->target = arguments->words.len ? arguments->words.at[0] : NULL;
    command->stream = command->keys.stream = flag_text(arguments, "stream");
    command->account = flag_text(arguments, "account");
    command->as = flag_text(arguments, "as");
    command->json = flag_text(arguments, "json");
    command->keys.keys = flag_text(arguments, "keys");
    command->keys.is_forced = flag_is_given(arguments, "force");
    command->keys.is_json = command->json != NULL;
    const bool has_folder = command->admin.operator_dir || getenv("HOLDWATER_OPERATOR_DIR");
    if (flag_is_given(arguments, "config") ? command->target != NULL
                                           : !command->target && !has_folder)
        return "give either TARGET or -c FILE";
    if (command->keys.keys && (command->as || flag_is_given(arguments, "replicas")))
        return "--keys writes to the live bucket, so it takes neither --as nor --replicas";
    return command->keys.is_forced && !command->keys.keys ? "--force needs --keys" : NULL;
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

/* The server would refuse it too, but only after the backups are fetched. */
static bool is_name_free(RestoreCommand *command) {
    Side *to = &command->admin.side;
    if (succeeded(side_call(to, NULL, "STREAM.INFO.%s", command->rename.name.ptr)))
        return side_fail(to, "a stream of that name exists. Choose another name with --as, put a "
                             "bucket's keys back with --keys, or delete the stream first");
    return to->code == CODE_NO_STREAM;
}

static void print_warnings(const RestoreCommand *command, const char *member) {
    const json_t *lines = json_object_get(command->reader.head, member);

    for (size_t i = 0; i < json_array_size(lines) && !command->json; i++)
        print_safely(stderr, "warning: %s\n", json_string_value(json_array_get(lines, i)));
}

static bool open_backup(RestoreCommand *command) {
    enum { FIXED = 6 };
    const char *words[FIXED + 2 * PASSED_FLAGS + 3] = {
        "holdwater", "export-stream", "--stream", command->stream, "--account", command->account};
    size_t count = FIXED;

    for (size_t i = 0; i < PASSED_FLAGS; i++) {
        const char *value = flag_text(command->arguments, passed_flags[i] + strlen("--"));
        if (!value)
            continue;
        words[count++] = passed_flags[i];
        words[count++] = value;
    }
    words[count++] = "--";
    words[count] = command->target;
    const bool is_open = backup_reader_open(&command->reader, words);
    print_warnings(command, "problems");
    print_warnings(command, "warnings");
    if (is_open)
        return true;
    const char *error = text_of(command->reader.head, "error");
    return side_fail(&command->admin.side, "%s", error[0] ? error : "the backup was not read");
}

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

static bool run(RestoreCommand *command) {
    Side *to = &command->admin.side;

    to->error = &command->admin.error;
    if (!stream_rename_init(&command->rename, command->stream,
                            command->as ? command->as : command->stream))
        return side_fail(to, "the name is not valid: use letters, digits, - and _");
    if (!admin_connect(&command->admin, ADMIN_APP) || !choose_account(command))
        return false;
    if (command->keys.keys)
        return key_restore_prepare(&command->keys) && open_backup(command) &&
               key_restore_run(&command->keys);
    if (!is_name_free(command) || !open_backup(command))
        return false;
    drop_foreign_policy(command);
    drop_rules_of_copy(command);
    if (flag_is_given(command->arguments, "at"))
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
    print_safely(stdout,
                 "%s%s%s: restored as of %s from the backup of %s: %lld messages, %lld consumers, "
                 "%lld replicas\n",
                 account, account[0] ? " > " : "", name, text_of(head, "time"),
                 text_of(head, "server"), restore->messages, restore->consumers, restore->replicas);
    if (is_object_bucket(command) && restore->objects)
        (void)printf("Objects in the bucket: %lld\n", restore->objects);
    else if (is_object_bucket(command))
        (void)puts("The bucket had no objects at that time. To get deleted ones back, restore it "
                   "again with --as and an earlier --at");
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

static int finish(const RestoreCommand *command, const char *error) {
    const bool has_problems =
        json_array_size(json_object_get(command->reader.head, "problems")) > 0;

    (command->json ? print_json : print_text)(command, error);
    return !command->restore.exists ? NOT_RESTORED : error || has_problems ? INCOMPLETE : RESTORED;
}

int restore_command_run(const Arguments *arguments) {
    RestoreCommand command = {.admin = admin_from_flags(arguments, "holdwater restore"),
                              .arguments = arguments,
                              .restore = {&command.admin.side, &command.reader, &command.rename},
                              .keys = {&command.admin.side, &command.reader}};
    const char *mistake = read_flags(&command, arguments);

    if (mistake)
        return arguments_refuse(arguments, "%s", mistake);
    if (!flag_number(arguments, "replicas", 1, REPLICAS_MAX, &command.restore.replicas))
        return EXIT_USAGE;
    const char *error = run(&command) ? NULL : buf_text(&command.admin.error);
    const int code =
        command.keys.keys ? key_restore_finish(&command.keys, error) : finish(&command, error);
    backup_reader_close(&command.reader);
    stream_rename_done(&command.rename);
    json_decref(command.login);
    admin_close(&command.admin);
    (void)nats_CloseAndWait(SIDE_CLOSE_MS);
    return code;
}
