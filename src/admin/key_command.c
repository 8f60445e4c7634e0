#include "admin/key_command.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/admin_connect.h"
#include "io/process.h"
#include "proto/base64.h"
#include "proto/bucket_grants.h"
#include "proto/sealed_box.h"
#include "proto/timefmt_period.h"

enum { EXIT_NOT_DONE = 2 };
enum { CODE_NO_JETSTREAM = 10039, CODE_NEEDS_SYSTEM = 19300 };

typedef struct KeyCommand {
    Admin admin;
    const char *name, *account, *expires, *json;
    const Arguments *arguments;
    Buf grants;
    int64_t ttl_ns;
} KeyCommand;

typedef struct Verb {
    const char *word;
    json_t *(*run)(KeyCommand *command); /* NULL: it failed, and admin.error says why */
    void (*print)(json_t *result);
} Verb;

/* Takes body. */
static json_t *call(KeyCommand *command, const char *verb, json_t *body) {
    Side *side = &command->admin.side;

    if (!body) {
        side_fail(side, "an argument is not valid UTF-8");
        return NULL;
    }
    json_t *answer = side_call(side, body, "HW.S3KEY.%s", verb);
    if (answer)
        json_object_del(answer, "type");
    else if (side->code == CODE_NEEDS_SYSTEM)
        side_fail(side, "only a user of the system account may manage S3 keys. Use --operator-dir, "
                        "or set NATS_USER and NATS_PASSWORD. A server without such a user needs: "
                        "accounts { $SYS { users: [{ user: admin, password: PASSWORD }] } }");
    else if (side->code == CODE_NO_JETSTREAM)
        side_fail(side, "stored S3 keys need cluster level 10: upgrade all servers");
    return answer;
}

/* ---- create ---- */

static json_t *buckets_of(Slice grants) {
    json_t *buckets = json_object();

    for (Slice bucket, access; bucket_grants_cut(&grants, &bucket, &access);)
        json_object_setn_new(buckets, bucket.ptr, bucket.len, json_stringn(access.ptr, access.len));
    return buckets;
}

/* Replaces the sealed secret by the secret. */
static bool open_secret(json_t *key, const uint8_t own[NKEY_BYTES]) {
    uint8_t sender[NKEY_BYTES];
    Buf box = {0}, secret = {0};
    const bool is_open =
        nkey_parse_public(slice_of_text(text_of(key, "xkey")), NKEY_CURVE, sender) == OK &&
        base64_read(&box, slice_of_text(text_of(key, "sealed_secret"))) == OK &&
        sealed_box_read(&secret, buf_slice(&box), sender, own) == OK &&
        json_object_set_new(key, "secret_key", json_string(buf_text(&secret))) == 0;

    json_object_del(key, "xkey");
    json_object_del(key, "sealed_secret");
    buf_done(&box);
    buf_done(&secret);
    return is_open;
}

static json_t *create_key(KeyCommand *command) {
    uint8_t own[NKEY_BYTES], own_public[NKEY_BYTES];
    char xkey[NKEY_TEXT_LEN + 1];

    process_random(own, sizeof own);
    sealed_box_public(own, own_public);
    nkey_write_public(NKEY_CURVE, own_public, xkey);
    const char *account = command->account ? command->account : command->admin.app_account;
    json_auto_t *key =
        call(command, "CREATE",
             json_pack("{sssssssosI}", "name", command->name, "account", account ? account : "",
                       "xkey", xkey, "buckets", buckets_of(buf_slice(&command->grants)), "ttl",
                       (json_int_t)command->ttl_ns));
    if (key && !open_secret(key, own)) {
        side_fail(&command->admin.side, "the secret cannot be decrypted: revoke the key");
        return NULL;
    }
    return json_incref(key);
}

/* Standard output can be saved as an environment file. */
static void print_created(json_t *key) {
    (void)fprintf(stderr, "Created key %s in account %s. Its secret is shown only now.\n",
                  text_of(key, "name"), text_of(key, "account"));
    printf("AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\n", text_of(key, "access_key"),
           text_of(key, "secret_key"));
}

/* ---- list ---- */

static json_t *list_keys(KeyCommand *command) {
    json_auto_t *keys = json_array();

    for (const char *after = "";;) {
        json_auto_t *page = call(command, "LIST", json_pack("{ss}", "after", after));
        if (!page)
            return NULL;
        json_array_extend(keys, json_object_get(page, "keys"));
        if (!json_is_true(json_object_get(page, "more")))
            return json_pack("{sOsO*}", "keys", keys, "warnings",
                             json_object_get(page, "warnings"));
        after = text_of(json_array_get(keys, json_array_size(keys) - 1), "name");
    }
}

static void print_buckets(json_t *buckets) {
    const char *name;
    const json_t *access;

    json_object_foreach(buckets, name, access) {
        printf(" %s:%s", name, json_string_value(access));
    }
    putchar('\n');
}

static int column_width(const json_t *keys, const char *member) {
    size_t width = strlen(member);

    for (size_t i = 0; i < json_array_size(keys); i++) {
        const size_t len = strlen(text_of(json_array_get(keys, i), member));
        width = len > width ? len : width;
    }
    return (int)width;
}

static void print_list(json_t *result) {
#define ROW "%-*s  %-20s  %-*s  %-16.16s "
    const json_t *keys = json_object_get(result, "keys");
    const int name = column_width(keys, "name"), account = column_width(keys, "account");

    printf(ROW " BUCKETS\n", name, "NAME", "ACCESS KEY", account, "ACCOUNT", "EXPIRES (UTC)");
    for (size_t i = 0; i < json_array_size(keys); i++) {
        const json_t *key = json_array_get(keys, i);
        const char *expires =
            json_is_true(json_object_get(key, "expired")) ? "expired" : text_of(key, "expires");
        printf(ROW, name, text_of(key, "name"), text_of(key, "access_key"), account,
               text_of(key, "account"), expires[0] ? expires : "never");
        print_buckets(json_object_get(key, "buckets"));
    }
#undef ROW
}

/* ---- revoke ---- */

/* The request names the access key, so a repeated one cannot hit a later key of the same name. */
static json_t *revoke_key(KeyCommand *command) {
    json_auto_t *all = list_keys(command);
    const json_t *keys = json_object_get(all, "keys");

    for (size_t i = 0; i < json_array_size(keys); i++) {
        const char *name = text_of(json_array_get(keys, i), "name");
        const char *id = text_of(json_array_get(keys, i), "access_key");
        if (strcmp(name, command->name) != 0 && strcmp(id, command->name) != 0)
            continue;
        json_auto_t *answer = call(command, "REVOKE", json_pack("{ss}", "access_key", id));
        if (!answer)
            buf_append_lit(&command->admin.error, ". The key may still work: run this again");
        return answer ? json_pack("{sssssO*sO*}", "name", name, "access_key", id, "unconfirmed",
                                  json_object_get(answer, "unconfirmed"), "warnings",
                                  json_object_get(all, "warnings"))
                      : NULL;
    }
    if (all)
        side_fail(&command->admin.side,
                  "there is no stored key \"%s\". To revoke a key of the s3 block, remove it there "
                  "and reload each server",
                  command->name);
    return NULL;
}

static void print_revoked(json_t *result) {
    const json_t *servers = json_object_get(result, "unconfirmed");

    printf("Revoked key %s (%s).\n", text_of(result, "name"), text_of(result, "access_key"));
    for (size_t i = 0; i < json_array_size(servers); i++)
        printf("Server %s has not confirmed it. If it is running, it refuses all stored keys until "
               "it has caught up.\n",
               json_string_value(json_array_get(servers, i)));
}

/* ---- the command line ---- */

static const Verb VERBS[] = {
    {"create", create_key, print_created},
    {"list", list_keys, print_list},
    {"revoke", revoke_key, print_revoked},
};

/* False: admin.error says what is wrong. */
static bool read_create_flags(KeyCommand *command) {
    Buf *why = &command->admin.error;
    const char *bucket;

    if (!flag_is_given(command->arguments, "bucket"))
        buf_append_lit(why, "a key needs a bucket, such as --bucket photos:rw");
    else if (command->expires &&
             (period_parse(slice_of_text(command->expires), &command->ttl_ns) != OK ||
              command->ttl_ns == 0))
        buf_append_lit(why, "--expires needs a time such as 90m, 12h or 30d");
    for (size_t i = 0; why->len == 0 && (bucket = flag_text_at(command->arguments, "bucket", i));
         i++) {
        const Slice grant = slice_of_text(bucket);
        const size_t colon = slice_find(grant, ':');
        (void)bucket_grants_add(&command->grants, slice_first(grant, colon),
                                slice_from_at(grant, colon + 1), why);
    }
    return why->len == 0;
}

static void print_json(const json_t *result) {
    (void)json_dumpf(result, stdout, JSON_COMPACT);
    putchar('\n');
}

static int fail(KeyCommand *command) {
    const char *why = buf_text(&command->admin.error);
    json_auto_t *result = json_pack("{ss}", "error", why);

    (void)fprintf(stderr, "holdwater key: %s\n", why);
    if (command->json)
        print_json(result);
    return EXIT_NOT_DONE;
}

static int run_verb(KeyCommand *command, const Verb *verb) {
    if (verb->run == create_key && !read_create_flags(command))
        return fail(command);
    json_auto_t *result = admin_connect(&command->admin, ADMIN_SYSTEM) ? verb->run(command) : NULL;
    if (!result)
        return fail(command);
    if (command->json)
        print_json(result);
    else
        verb->print(result);
    if (fflush(stdout) != 0 || ferror(stdout)) {
        perror("holdwater key: the request succeeded, but its result could not be written");
        return EXIT_NOT_DONE;
    }
    const json_t *warnings = json_object_get(result, "warnings");
    for (size_t i = 0; i < json_array_size(warnings); i++)
        (void)fprintf(stderr, "Warning: %s\n", json_string_value(json_array_get(warnings, i)));
    return EXIT_SUCCESS;
}

int key_command_run(const Arguments *arguments) {
    KeyCommand command = {.admin = admin_from_flags(arguments, "holdwater key"),
                          .name = arguments->words.len ? arguments->words.at[0] : NULL,
                          .account = flag_text(arguments, "account"),
                          .expires = flag_text(arguments, "expires"),
                          .json = flag_text(arguments, "json"),
                          .arguments = arguments};
    int exit_code = EXIT_NOT_DONE;

    for (size_t i = 0; i < sizeof VERBS / sizeof VERBS[0]; i++)
        if (strcmp(VERBS[i].word, arguments->command->if_word) == 0)
            exit_code = run_verb(&command, &VERBS[i]);
    admin_close(&command.admin);
    (void)nats_CloseAndWait(SIDE_CLOSE_MS);
    buf_done(&command.grants);
    return exit_code;
}
