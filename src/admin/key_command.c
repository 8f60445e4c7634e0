#include "admin/key_command.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/admin_connect.h"
#include "admin/key_redis_url.h"
#include "admin/secret_file.h"
#include "base/mem.h"
#include "io/disk.h"
#include "io/process.h"
#include "proto/base64.h"
#include "proto/grants/bucket_grants.h"
#include "proto/grants/key_grants.h"
#include "proto/sealed_box.h"
#include "proto/timefmt_period.h"

enum { EXIT_NOT_ENFORCED = 1, EXIT_NOT_DONE = 2 };
enum { CODE_NO_JETSTREAM = 10039, CODE_NEEDS_SYSTEM = 19300, CODE_KEY_EXISTS = 19302 };
enum { SECRET_FILE_BYTES_MAX = 4096 };

typedef struct KeyCommand {
    Admin admin;
    const char *name, *json;
    const Arguments *arguments;
    json_t *request; /* what the flags say */
    SecretFile out;
} KeyCommand;

typedef struct Verb {
    const char *word;
    bool (*read_flags)(KeyCommand *command); /* may be NULL. False: admin.error says why */
    json_t *(*run)(KeyCommand *command);     /* NULL: it failed, and admin.error says why */
    void (*print)(json_t *result);
} Verb;

/* --json prints the rest of an answer. No flag takes the digest of a key's grants. */
static void drop_protocol_fields(json_t *answer) {
    const json_t *keys = json_object_get(answer, "keys");

    json_object_del(answer, "type");
    json_object_del(answer, "grants_digest");
    for (size_t i = 0; i < json_array_size(keys); i++)
        json_object_del(json_array_get(keys, i), "grants_digest");
}

/* Takes body. */
static json_t *call(KeyCommand *command, const char *verb, json_t *body) {
    Side *side = &command->admin.side;

    if (!body) {
        side_fail(side, "an argument is not valid UTF-8");
        return NULL;
    }
    json_t *answer = side_call(side, body, "HW.S3KEY.%s", verb);
    if (answer)
        drop_protocol_fields(answer);
    else if (side->code == CODE_NEEDS_SYSTEM)
        side_fail(side, "only a user of the system account may manage keys. Use --operator-dir, "
                        "or set NATS_USER and NATS_PASSWORD. A server without such a user needs: "
                        "accounts { $SYS { users: [{ user: admin, password: PASSWORD }] } }");
    else if (side->code == CODE_NO_JETSTREAM)
        side_fail(side, "stored S3 keys need cluster level 10, and key update and key rotate level "
                        "11: upgrade all servers");
    else if (side->code == CODE_KEY_EXISTS)
        side_fail(
            side,
            "a key named \"%s\" exists, and is unchanged. Choose another name, or replace its "
            "grants with `holdwater key update %s`. If its secret is lost, get a new one with "
            "`holdwater key rotate %s --keep 1h --out FILE`",
            command->name, command->name, command->name);
    else if (side->code) /* the server's reason, without the subject of the request */
        buf_consume(side->error, slice_find(buf_slice(side->error), ' ') + 1);
    return answer;
}

/* ---- flags ---- */

static void read_buckets(KeyCommand *command) {
    Buf *why = &command->admin.error, grants = {0};
    json_auto_t *buckets = json_object();
    const char *text;

    for (size_t i = 0; why->len == 0 && (text = flag_text_at(command->arguments, "bucket", i));
         i++) {
        const Slice grant = slice_of_text(text);
        const size_t colon = slice_find(grant, ':');
        if (bucket_grants_add(&grants, slice_first(grant, colon), slice_from_at(grant, colon + 1),
                              why))
            json_object_setn_new(buckets, text, colon, json_string(text + colon + 1));
    }
    if (grants.len)
        json_object_set(command->request, "buckets", buckets);
    buf_done(&grants);
}

/* An empty list is left out, as release 0.3 would refuse it. */
static void read_grants(KeyCommand *command, KeyGrantKind kind) {
    Buf *why = &command->admin.error, grants = {0};
    json_auto_t *list = json_array();
    const char *word = key_grant_word(kind), *text;

    for (size_t i = 0; why->len == 0 && (text = flag_text_at(command->arguments, word, i)); i++)
        if (key_grants_add(&grants, kind, slice_of_text(text), why) &&
            json_array_append_new(list, json_string(text)) != 0)
            buf_printf(why, "--%s is not valid UTF-8", word);
    if (grants.len)
        json_object_set(command->request, word, list);
    buf_done(&grants);
}

static bool read_period(KeyCommand *command, const char *flag, const char *member, int64_t min_ns) {
    const char *text = flag_text(command->arguments, flag);
    int64_t period_ns;

    if (!text)
        return true;
    if (period_parse(slice_of_text(text), &period_ns) != OK || period_ns < min_ns) {
        buf_printf(&command->admin.error, "--%s needs a time such as 90m, 12h or 30d", flag);
        return false;
    }
    json_object_set_new(command->request, member, json_integer(period_ns));
    return true;
}

static bool is_never(const KeyCommand *command) {
    return slice_equal_ignoring_case(flag_slice(command->arguments, "expires"), LIT("never"));
}

static bool read_rights(KeyCommand *command, bool needs_grant) {
    Buf *why = &command->admin.error;

    read_buckets(command);
    for (KeyGrantKind kind = 0; kind < KEY_GRANT_KINDS; kind++)
        read_grants(command, kind);
    if (why->len == 0 && needs_grant && json_object_size(command->request) == 0)
        buf_append_lit(
            why,
            "a key needs a bucket, stream or subject, such as --kv flags:r or --bucket photos:rw");
    return why->len == 0 && (is_never(command) || read_period(command, "expires", "ttl", 1));
}

static bool read_create_flags(KeyCommand *command) {
    return read_rights(command, true);
}

static bool read_update_flags(KeyCommand *command) {
    return read_rights(command, !flag_is_given(command->arguments, "expires"));
}

static bool read_rotate_flags(KeyCommand *command) {
    return read_period(command, "keep", "keep", 0);
}

/* ---- create ---- */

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

/* Takes fields, and sends them with those of the flags. */
static json_t *call_with_flags(KeyCommand *command, const char *verb, json_t *fields) {
    json_object_update(fields, command->request);
    return call(command, verb, fields);
}

/* This works like call_with_flags for an answer that has a new secret. */
static json_t *call_for_secret(KeyCommand *command, const char *verb, json_t *fields) {
    uint8_t own[NKEY_BYTES], own_public[NKEY_BYTES];
    char xkey[NKEY_TEXT_LEN + 1];

    process_random(own, sizeof own);
    sealed_box_public(own, own_public);
    nkey_write_public(NKEY_CURVE, own_public, xkey);
    json_object_set_new(command->request, "xkey", json_string(xkey));
    json_auto_t *key = call_with_flags(command, verb, fields);
    if (key && !open_secret(key, own)) {
        side_fail(&command->admin.side, "the secret cannot be decrypted: revoke the key");
        return NULL;
    }
    key_add_redis_url(&command->admin.side, key);
    return json_incref(key);
}

static bool is_login(const json_t *key) {
    return json_is_true(json_object_get(key, "login"));
}

static bool asks_for_login(const KeyCommand *command) {
    for (KeyGrantKind kind = 0; kind < KEY_GRANT_KINDS; kind++)
        if (json_object_get(command->request, key_grant_word(kind)))
            return true;
    return false;
}

/* Releases up to 0.5 refuse the field, or ignore it. key is the answer, or NULL. */
static bool check_databases(KeyCommand *command, const json_t *key) {
    Side *side = &command->admin.side;

    if (!json_object_get(command->request, "redis") ||
        (key ? json_object_get(key, "redis") != NULL : side->code != CODE_INVALID_JSON))
        return true;
    side_fail(side, "--redis needs cluster level 13: upgrade all servers%s",
              key ? ". The key was stored without it" : "");
    return false;
}

static json_t *create_key(KeyCommand *command) {
    const char *given = flag_text(command->arguments, "account");
    const char *account = given ? given : command->admin.app_account;
    Side *side = &command->admin.side;
    json_auto_t *key = call_for_secret(
        command, "CREATE",
        json_pack("{ssss}", "name", command->name, "account", account ? account : ""));

    if (!check_databases(command, key))
        return NULL;
    /* Release 0.3 refuses the fields, or ignores them if it is not strict. */
    if (asks_for_login(command) && (key ? !is_login(key) : side->code == CODE_INVALID_JSON)) {
        side_fail(side,
                  "--kv, --stream, --pub and --sub need cluster level 11: upgrade all servers%s",
                  key ? ". The key was created without them: revoke it" : "");
        return NULL;
    }
    return json_incref(key);
}

/* Standard output can be saved as an environment file. */
static void print_secret(const json_t *key) {
    const char *id = text_of(key, "access_key"), *secret = text_of(key, "secret_key");

    printf("AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\n", id, secret);
    if (is_login(key))
        printf("NATS_USER=%s\nNATS_PASSWORD=%s\n", id, secret);
    if (json_object_get(key, "redis_url"))
        printf("REDIS_URL=%s\n", text_of(key, "redis_url"));
}

static void print_created(json_t *key) {
    (void)fprintf(stderr, "Created key %s in account %s. Its secret is shown only now.\n",
                  text_of(key, "name"), text_of(key, "account"));
    if (!is_login(key))
        (void)fputs(
            "It works only for S3, as the cluster is below level 11 or its name is taken.\n",
            stderr);
    print_secret(key);
}

/* ---- list ---- */

static json_t *fetch_keys(KeyCommand *command) {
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

/* NULL: not known, as below level 11. Any server answers, also without a meta leader. */
static json_t *fetch_connections(KeyCommand *command) {
    const Buf before = command->admin.error;

    command->admin.error = (Buf){0};
    json_t *answer = side_probe(&command->admin.side, "$JS.API.HW.S3KEY.CONNECTIONS");
    json_object_del(answer, "type");
    buf_done(&command->admin.error);
    command->admin.error = before;
    return answer;
}

static json_t *list_keys(KeyCommand *command) {
    json_t *result = fetch_keys(command);

    if (result)
        json_object_set_new(result, "connected", fetch_connections(command));
    return result;
}

/* Appends " n2, n3". */
static void write_servers(Buf *out, const json_t *servers) {
    for (size_t i = 0; i < json_array_size(servers); i++)
        buf_printf(out, "%s %s", i ? "," : "", json_string_value(json_array_get(servers, i)));
}

/* Quoted for a shell. A grant has no spaces or control characters. */
static void print_word(const char *word) {
    const char *quote = strpbrk(word, "!\"#$&'()*;<>?[\\]^`{|}~") ? "'" : "";

    (void)fputs(quote, stdout);
    for (; *word; word++)
        printf("%s%c", *word == '\'' ? "'\\'" : "", *word);
    (void)fputs(quote, stdout);
}

/* As flags, so that they can be copied to an update. */
static void print_grants(const json_t *key) {
    json_t *buckets = json_object_get(key, "buckets");
    const char *name;
    const json_t *access;

    json_object_foreach(buckets, name, access) {
        printf(" --bucket %s:%s", name, json_string_value(access));
    }
    for (KeyGrantKind kind = 0; kind < KEY_GRANT_KINDS; kind++) {
        const json_t *list = json_object_get(key, key_grant_word(kind));
        for (size_t i = 0; i < json_array_size(list); i++) {
            printf(" --%s ", key_grant_word(kind));
            print_word(json_string_value(json_array_get(list, i)));
        }
    }
    puts(is_login(key) ? "" : " (only S3)");
}

static int column_width(const json_t *keys, const char *member) {
    size_t width = strlen(member);

    for (size_t i = 0; i < json_array_size(keys); i++) {
        const size_t len = strlen(text_of(json_array_get(keys, i), member));
        width = len > width ? len : width;
    }
    return (int)width;
}

static long long count_of(const json_t *connected, const json_t *key, const char *member) {
    const json_t *counts =
        json_object_get(json_object_get(connected, "keys"), text_of(key, "name"));
    return json_integer_value(json_object_get(counts, member));
}

static void print_older_secrets(FILE *to, const char *indent, const json_t *key) {
    const json_t *times = json_object_get(key, "older_secrets_expire");

    for (size_t i = 0; i < json_array_size(times); i++)
        (void)fprintf(to, "%sAn older secret works until %.19sZ.\n", indent,
                      json_string_value(json_array_get(times, i)));
}

static void print_list(json_t *result) {
#define ROW "%-*s  %-20s  %-*s  %-16.16s  %9s "
    const json_t *keys = json_object_get(result, "keys"),
                 *connected = json_object_get(result, "connected");
    const int name = column_width(keys, "name"), account = column_width(keys, "account");
    Buf unreached = {0};

    printf(ROW " GRANTS\n", name, "NAME", "ACCESS KEY", account, "ACCOUNT", "EXPIRES (UTC)",
           "CONNECTED");
    for (size_t i = 0; i < json_array_size(keys); i++) {
        const json_t *key = json_array_get(keys, i);
        const char *expires =
            json_is_true(json_object_get(key, "expired")) ? "expired" : text_of(key, "expires");
        char count[24];
        (void)snprintf(count, sizeof count, "%lld", count_of(connected, key, "connections"));
        printf(ROW, name, text_of(key, "name"), text_of(key, "access_key"), account,
               text_of(key, "account"), expires[0] ? expires : "never", connected ? count : "?");
        print_grants(key);
        const bool has_old = json_object_get(key, "old_secret_expires");
        if (has_old)
            printf("  Its old secret works until %.19sZ.\n", text_of(key, "old_secret_expires"));
        print_older_secrets(stdout, "  ", key);
        if (connected && (has_old || json_object_get(key, "older_secrets_expire")))
            printf("  Connections with old secrets, other than S3: %lld\n",
                   count_of(connected, key, "old_secret_connections"));
    }
    write_servers(&unreached, json_object_get(connected, "unreached"));
    if (unreached.len)
        printf("The counts lack the servers that did not answer:%s\n", buf_text(&unreached));
    buf_done(&unreached);
#undef ROW
}

/* ---- update, rotate and revoke ---- */

/* Adds to admin.error after a request has failed. */
static void explain_failure(KeyCommand *command, const char *consequence) {
    json_auto_t *connected = fetch_connections(command);
    const json_t *servers = json_object_get(connected, "unreached");

    if (json_array_size(servers))
        buf_append_lit(&command->admin.error, ". Servers that cannot be reached:");
    write_servers(&command->admin.error, servers);
    buf_printf(&command->admin.error, ". %s", consequence);
}

/* With the list's warnings. Requests name the access key, so a repeated one cannot hit a later key
 * of the same name. */
static json_t *find_key(KeyCommand *command) {
    json_auto_t *all = fetch_keys(command);
    const json_t *keys = json_object_get(all, "keys");

    for (size_t i = 0; i < json_array_size(keys); i++) {
        json_t *key = json_array_get(keys, i);
        if (strcmp(text_of(key, "name"), command->name) == 0 ||
            strcmp(text_of(key, "access_key"), command->name) == 0) {
            json_object_set(key, "warnings", json_object_get(all, "warnings"));
            return json_incref(key);
        }
    }
    if (all)
        side_fail(&command->admin.side,
                  "there is no stored key \"%s\". To revoke a key of the s3 block, remove it there "
                  "and reload each server",
                  command->name);
    else
        explain_failure(command, "The key is unchanged");
    return NULL;
}

static json_t *request_for(const json_t *key) {
    return json_pack("{ss}", "access_key", text_of(key, "access_key"));
}

static bool is_enforced(const json_t *result) {
    return !json_is_false(json_object_get(result, "enforced"));
}

static void print_unconfirmed(FILE *to, const json_t *result) {
    const json_t *servers = json_object_get(result, "unconfirmed"),
                 *removed = json_object_get(result, "removed");

    for (size_t i = 0; i < json_array_size(servers); i++)
        (void)fprintf(
            to, "Server %s has not confirmed it. If it is running, it %s until it has caught up.\n",
            json_string_value(json_array_get(servers, i)),
            is_enforced(result) ? "refuses all stored keys" : "may still accept the key as it was");
    for (size_t i = 0; i < json_array_size(removed); i++) {
        const char *name = json_string_value(json_array_get(removed, i));
        (void)fprintf(to,
                      "%s was removed while it did not answer. Once it is stopped for good, run "
                      "`holdwater give-up --lost-server %s`.\n",
                      name, name);
    }
}

/* Returns key, which may be NULL. */
static json_t *warn_if_expired(json_t *key) {
    if (json_is_true(json_object_get(key, "expired")))
        json_array_append_new(
            json_object_get(key, "warnings"),
            json_sprintf(
                "The key expired at %.19sZ, so none of its secrets works. To use it again, run "
                "`holdwater key update %s --expires 90d`, or with `--expires never`.",
                text_of(key, "expires"), text_of(key, "name")));
    return key;
}

static json_t *update_key(KeyCommand *command) {
    Side *side = &command->admin.side;
    json_auto_t *key = find_key(command);

    if (!key)
        return NULL;
    if (is_never(command))
        json_object_set_new(command->request, "never_expires", json_true());
    json_auto_t *result = call_with_flags(command, "UPDATE", request_for(key));
    if (!check_databases(command, result))
        return NULL;
    /* Release 0.4 refuses the field, or ignores it if it is not strict. */
    if (is_never(command) &&
        (result ? json_object_get(result, "expires") != NULL : side->code == CODE_INVALID_JSON)) {
        side_fail(side, "--expires never needs a meta leader of release 0.5: upgrade all servers%s",
                  result ? ". The grants were changed" : "");
        return NULL;
    }
    json_object_set(result, "before", key);
    return warn_if_expired(json_incref(result));
}

static void print_updated(json_t *key) {
    printf("Updated key %s (%s).\nBefore:", text_of(key, "name"), text_of(key, "access_key"));
    print_grants(json_object_get(key, "before"));
    printf("Now:   ");
    print_grants(key);
    if (json_object_get(key, "expires"))
        printf("It expires at %.19sZ.\n", text_of(key, "expires"));
    else if (json_object_get(json_object_get(key, "before"), "expires"))
        puts("It does not expire.");
    print_unconfirmed(stdout, key);
}

static json_t *rotate_key(KeyCommand *command) {
    json_auto_t *key = find_key(command);
    return key ? warn_if_expired(call_for_secret(command, "ROTATE", request_for(key))) : NULL;
}

static void print_rotated(json_t *key) {
    (void)fprintf(stderr, "Key %s has a new secret, which is shown only now. ",
                  text_of(key, "name"));
    if (json_is_true(json_object_get(key, "expired")))
        (void)fputs("But the key has expired.\n", stderr);
    else if (json_object_get(key, "old_secret_expires"))
        (void)fprintf(stderr, "The old one works until %.19sZ.\n",
                      text_of(key, "old_secret_expires"));
    else
        (void)fputs("The old one has ended.\n", stderr);
    print_older_secrets(stderr, "", key);
    print_unconfirmed(stderr, key);
    if (!is_enforced(key))
        (void)fputs("The rotation is done all the same: do not repeat it.\n", stderr);
    print_secret(key);
}

static json_t *revoke_key(KeyCommand *command) {
    json_auto_t *key = find_key(command);
    json_auto_t *answer = key ? call(command, "REVOKE", request_for(key)) : NULL;

    if (key && !answer)
        explain_failure(command, "The key may still work: run this again");
    if (!answer)
        return NULL;
    return json_pack("{sssssO*sO*sbsO*}", "name", text_of(key, "name"), "access_key",
                     text_of(key, "access_key"), "unconfirmed",
                     json_object_get(answer, "unconfirmed"), "removed",
                     json_object_get(answer, "removed"), "enforced", is_enforced(answer),
                     "warnings", json_object_get(key, "warnings"));
}

static void print_revoked(json_t *result) {
    printf("Revoked key %s (%s).\n", text_of(result, "name"), text_of(result, "access_key"));
    print_unconfirmed(stdout, result);
}

/* ---- set ---- */

static bool read_set_flags(KeyCommand *command) {
    return read_rights(command, true) && read_rotate_flags(command);
}

/* Adds the secret to the request, encrypted to that xkey. */
static bool seal_secret(KeyCommand *command, Slice secret, const char *to) {
    uint8_t own[NKEY_BYTES], key[NKEY_BYTES], nonce[SEALED_BOX_NONCE_BYTES];
    char xkey[NKEY_TEXT_LEN + 1];
    Buf box = {0}, text = {0};

    process_random(own, sizeof own);
    process_random(nonce, sizeof nonce);
    const bool is_sealed = nkey_parse_public(slice_of_text(to), NKEY_CURVE, key) == OK &&
                           sealed_box_write(&box, secret, nonce, key, own) == OK;
    base64_write(&text, buf_slice(&box));
    sealed_box_public(own, key);
    nkey_write_public(NKEY_CURVE, key, xkey);
    json_object_set_new(command->request, "xkey", json_string(xkey));
    json_object_set_new(command->request, "sealed_secret", json_string(buf_text(&text)));
    buf_done(&box);
    buf_done(&text);
    return is_sealed || side_fail(&command->admin.side, "the server has named no usable xkey");
}

/* The first request only gets the meta leader's xkey. So does one that meets a new leader. */
static json_t *send_secret(KeyCommand *command, Slice secret) {
    const char *given = flag_text(command->arguments, "account");
    const char *account = given ? given : command->admin.app_account;

    for (int attempt = 0; attempt < SIDE_ATTEMPTS; attempt++) {
        json_auto_t *answer = call_with_flags(
            command, "SET",
            json_pack("{ssssss}", "name", command->name, "account", account ? account : "",
                      "access_key", flag_text(command->arguments, "id")));
        if (!json_object_get(answer, "seal_to"))
            return warn_if_expired(json_incref(answer));
        if (!seal_secret(command, secret, text_of(answer, "seal_to")))
            return NULL;
    }
    side_fail(&command->admin.side, "the meta leader keeps changing, so nothing was changed");
    return NULL;
}

static json_t *set_key(KeyCommand *command) {
    const char *path = flag_text(command->arguments, "secret-file");
    char *text;
    size_t len;

    const Status status = disk_read_file(path, SECRET_FILE_BYTES_MAX, &text, &len);
    if (status != OK) { /* without the name, which may be the secret itself */
        side_fail(&command->admin.side, "cannot read --secret-file: %s", status_text(status));
        return NULL;
    }
    json_t *key = send_secret(command, slice_trim(slice_from(text, len)));
    explicit_bzero(text, len);
    mem_free(text);
    return key;
}

static void print_set(json_t *key) {
    printf("Key %s (%s) in account %s has that secret, and:", text_of(key, "name"),
           text_of(key, "access_key"), text_of(key, "account"));
    print_grants(key);
    if (json_object_get(key, "old_secret_expires"))
        printf("Its old secret works until %.19sZ.\n", text_of(key, "old_secret_expires"));
    print_older_secrets(stdout, "", key);
    print_unconfirmed(stdout, key);
}

/* ---- the command line ---- */

static const Verb VERBS[] = {
    {"create", read_create_flags, create_key, print_created},
    {"list", NULL, list_keys, print_list},
    {"update", read_update_flags, update_key, print_updated},
    {"rotate", read_rotate_flags, rotate_key, print_rotated},
    {"set", read_set_flags, set_key, print_set},
    {"revoke", NULL, revoke_key, print_revoked},
};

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

/* The file is made first, so that no secret is issued that has nowhere to go. */
static bool create_out_file(KeyCommand *command) {
    const char *path = flag_text(command->arguments, "out");

    if (!path || secret_file_create(&command->out, path))
        return true;
    if (errno == EEXIST)
        buf_printf(&command->admin.error,
                   "%s exists, and may have the only copy of a secret. Nothing was changed: give "
                   "--out another file",
                   path);
    else
        buf_printf(&command->admin.error, "cannot create %s: %s. Nothing was changed", path,
                   strerror(errno));
    return false;
}

static bool print_result(KeyCommand *command, const Verb *verb, json_t *result) {
    if (!secret_file_take_output(&command->out))
        return false;
    if (command->json)
        print_json(result);
    else
        verb->print(result);
    return fflush(stdout) == 0 && !ferror(stdout) && secret_file_finish(&command->out);
}

static int run_verb(KeyCommand *command, const Verb *verb) {
    if ((verb->read_flags && !verb->read_flags(command)) || !create_out_file(command))
        return fail(command);
    json_auto_t *result = admin_connect(&command->admin, ADMIN_SYSTEM) ? verb->run(command) : NULL;
    if (!result)
        return fail(command);
    if (!print_result(command, verb, result)) {
        perror("holdwater key: the request succeeded, but its result could not be written");
        if (json_object_get(result, "secret_key"))
            (void)fputs("For another secret, run `holdwater key rotate`.\n", stderr);
        return EXIT_NOT_DONE;
    }
    const json_t *warnings = json_object_get(result, "warnings");
    for (size_t i = 0; i < json_array_size(warnings); i++)
        (void)fprintf(stderr, "Warning: %s\n", json_string_value(json_array_get(warnings, i)));
    return is_enforced(result) ? EXIT_SUCCESS : EXIT_NOT_ENFORCED;
}

int key_command_run(const Arguments *arguments) {
    KeyCommand command = {.admin = admin_from_flags(arguments, "holdwater key"),
                          .name = arguments->words.len ? arguments->words.at[0] : NULL,
                          .request = json_object(),
                          .json = flag_text(arguments, "json"),
                          .arguments = arguments};
    int exit_code = EXIT_NOT_DONE;

    for (size_t i = 0; i < sizeof VERBS / sizeof VERBS[0]; i++)
        if (strcmp(VERBS[i].word, arguments->command->if_word) == 0)
            exit_code = run_verb(&command, &VERBS[i]);
    secret_file_close(&command.out);
    admin_close(&command.admin);
    (void)nats_CloseAndWait(SIDE_CLOSE_MS);
    json_decref(command.request);
    return exit_code;
}
