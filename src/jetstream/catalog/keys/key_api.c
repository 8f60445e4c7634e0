#include "jetstream/catalog/keys/key_api.h"

#include <string.h>

#include "base/ascii.h"
#include "base/sort.h"
#include "io/process.h"
#include "jetstream/catalog/catalog_private.h"
#include "jetstream/catalog/keys/catalog_keys.h"
#include "jetstream/catalog/keys/key_cache.h"
#include "jetstream/catalog/keys/s3_ports.h"
#include "jetstream/catalog/route/call_route.h"
#include "proto/base64.h"
#include "proto/bucket_grants.h"
#include "proto/json_members.h"
#include "proto/sealed_box.h"

enum { NAME_BYTES_MAX = 64, PAGE_BYTES = 256 * 1024 };

typedef struct KeyRequest {
    Slice name, account, xkey;
    JsonPair *buckets;
    size_t bucket_count;
    int64_t ttl_ns;
    Slice after, access_key;
} KeyRequest;

static const JsonField create_rows[] = {
    JSON_ROW(KeyRequest, name, "name", JSON_STRING),
    JSON_ROW(KeyRequest, account, "account", JSON_STRING),
    JSON_ROW(KeyRequest, xkey, "xkey", JSON_STRING),
    JSON_LIST_ROW(KeyRequest, buckets, bucket_count, "buckets", JSON_MAP),
    JSON_ROW(KeyRequest, ttl_ns, "ttl", JSON_DURATION),
};
static const JsonField list_rows[] = {JSON_ROW(KeyRequest, after, "after", JSON_STRING)};
static const JsonField revoke_rows[] = {
    JSON_ROW(KeyRequest, access_key, "access_key", JSON_STRING)};
static const JsonSchema create_schema = JSON_SCHEMA("CreateKey", create_rows),
                        list_schema = JSON_SCHEMA("ListKeys", list_rows),
                        revoke_schema = JSON_SCHEMA("RevokeKey", revoke_rows);

/* Takes call and why. */
static void refuse(ApiCall *call, unsigned code, Buf *why) {
    ApiError error = api_error(code);

    error.text = arena_copy(api_arena(call), buf_slice(why));
    buf_done(why);
    api_reply_error(call, error);
}

/* ---- the way to the meta leader ---- */

/* Not merely silent: an operator has to act. */
static bool has_older_server(const JetStream *js) {
    uint64_t number;
    void *server;

    for (size_t at = 0; map64_next(&js->servers, &at, &number, &server);) {
        const uint64_t level = atomic_count_get(&((const RemoteServer *)server)->level);
        if (level > 0 && level < RECOVERY_LEVEL)
            return true;
    }
    return jetstream_allowed_level(js->options) < RECOVERY_LEVEL;
}

/* False: call is answered. Each server checks, as a leader of an older release would not answer. */
static bool check_level(ApiCall *call) {
    Buf why = {0};

    if (jetstream_has_level(call->js, RECOVERY_LEVEL) || catalog_key_count(call->js->catalog) > 0)
        return true;
    buf_append_lit(&why, "stored S3 keys need ");
    jetstream_write_missing_level(call->js, RECOVERY_LEVEL, &why);
    refuse(call, has_older_server(call->js) ? JSClusterUnSupportFeatureErr : JSClusterNotAvailErr,
           &why);
    return false;
}

static void on_confirmed(Wait *wait, WaitEnd end) {
    ApiCall *call = CONTAINER_OF(wait, ApiCall, wait);

    call->is_lead_confirmed = true;
    if (end == WAIT_TIMED_OUT)
        api_reply_error(call, api_error(JSClusterNotAvailErr));
    else
        api_run_after_wait(wait, end);
}

/* True: this is the meta leader, its keys are current, and no change of them is in flight. False:
 * call is taken, to be refused or to run again. */
static bool may_decide(ApiCall *call) {
    Catalog *catalog = call->js->catalog;

    if (account_index(call->account) != JETSTREAM_SYSTEM_ACCOUNT) {
        api_reply_error(call, api_error(HWKeyNeedsSystemErr));
        return false;
    }
    if (!catalog) {
        api_move(call, call->home->all[0]);
        return false;
    }
    if (!check_level(call) || catalog_route(catalog, call) || catalog_defer(catalog, call))
        return false;
    if (call->is_lead_confirmed)
        return true;
    call->wait.done = on_confirmed;
    key_cache_confirm(call->js->keys, &call->wait);
    return false;
}

/* Members of a JSON object, without the secret. */
static void describe_key(const JetStream *js, const StoredKey *key, Buf *out) {
    json_add_text(out, "name", key->name);
    json_add_text(out, "access_key", key->id);
    json_add_text(out, "account", key->account);
    json_add_name(out, "buckets");
    buf_append_char(out, '{');
    for (Slice rest = key->buckets, bucket, access; bucket_grants_cut(&rest, &bucket, &access);)
        json_add_text(out, arena_copy(js->home->turn, bucket).ptr, access);
    buf_append_char(out, '}');
    json_add_time(out, "created", key->created_ns);
    if (key->expires_ns)
        json_add_time(out, "expires", key->expires_ns);
    json_add_bool(out, "expired", stored_key_is_expired(key, jetstream_now_ns(js)));
}

/* ---- create ---- */

/* Adds "xkey" and "sealed_secret" to a JSON object. False: the recipient is no usable xkey. */
static bool write_sealed_secret(const StoredKey *key, Buf *out) {
    uint8_t recipient[NKEY_BYTES], own[NKEY_BYTES], own_public[NKEY_BYTES];
    uint8_t nonce[SEALED_BOX_NONCE_BYTES];
    char xkey[NKEY_TEXT_LEN + 1];
    Buf box = {0};

    process_random(own, sizeof own);
    process_random(nonce, sizeof nonce);
    const bool is_sealed = nkey_parse_public(key->recipient, NKEY_CURVE, recipient) == OK &&
                           sealed_box_write(&box, key->secret, nonce, recipient, own) == OK;
    if (is_sealed) {
        sealed_box_public(own, own_public);
        nkey_write_public(NKEY_CURVE, own_public, xkey);
        buf_printf(out, ",\"xkey\":\"%s\",\"sealed_secret\":\"", xkey);
        base64_write(out, buf_slice(&box));
        buf_append_char(out, '"');
    }
    explicit_bzero(own, sizeof own);
    buf_done(&box);
    return is_sealed;
}

void key_api_answer_created(ApiCall *call, const StoredKey *key) {
    Buf out;

    api_begin(call, &out);
    describe_key(call->js, key, &out);
    (void)write_sealed_secret(key, &out); /* check_recipient has tried it */
    s3_ports_write_warnings(call->js->catalog, &out);
    api_finish(call, &out);
}

static bool check_recipient(const StoredKey *draft, Buf *why) {
    Buf trial = {0};
    const bool is_usable = write_sealed_secret(draft, &trial);

    buf_done(&trial);
    if (!is_usable)
        buf_append_lit(why, "xkey must be a public curve key, to which the secret is encrypted");
    return is_usable;
}

static bool check_name(Slice name, Buf *why) {
    bool is_valid = name.len > 0 && name.len <= NAME_BYTES_MAX && !stored_key_is_id(name);

    for (size_t i = 0; is_valid && i < name.len; i++) {
        const char c = ascii_lower(name.ptr[i]);
        is_valid = (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') ||
                   (i > 0 && (c == '.' || c == '-' || c == '_'));
    }
    if (!is_valid)
        buf_append_lit(why, "the name of a key has up to 64 letters, digits, \".\", \"-\" and "
                            "\"_\", begins with a letter or digit, and is not an access key");
    return is_valid;
}

/* Empty: there is none, or several. */
static Slice only_account(const JetStream *js) {
    Slice name = {0};
    size_t count = 0;

    for (size_t i = 0; i < js->account_count; i++) {
        if (js->options->account_is_enabled[i]) {
            name = account_name(bus_account(js->home->bus, i));
            count++;
        }
    }
    return count == 1 ? name : (Slice){0};
}

/* With an operator, a server knows only the accounts that its resolver has loaded so far. */
static bool choose_account(const JetStream *js, Slice *account, Buf *why) {
    const bool has_operator = nkey_is_public(account_name(js->system), NKEY_ACCOUNT);

    if (has_operator && !nkey_is_public(*account, NKEY_ACCOUNT)) {
        buf_append_lit(why, "with an operator, name the account by its public key (--account)");
        return false;
    }
    if (has_operator && !bus_account_by_name(js->home->bus, *account))
        return true;
    if (account->len == 0)
        *account = only_account(js);
    if (account->len == 0)
        buf_append_lit(why, "name the account of the buckets (--account)");
    else if (!jetstream_enabled_account(js, *account))
        buf_printf(why, "there is no account \"%.*s\" with JetStream", SLICE_ARG(*account));
    return why->len == 0;
}

static bool read_buckets(const KeyRequest *request, Arena *arena, Slice *out_grants, Buf *why) {
    Buf grants = {0};

    if (request->bucket_count == 0)
        buf_append_lit(why, "a key needs at least one bucket");
    for (size_t i = 0; i < request->bucket_count; i++)
        if (!bucket_grants_add(&grants, request->buckets[i].key, request->buckets[i].value, why))
            break;
    *out_grants = arena_copy(arena, buf_slice(&grants));
    buf_done(&grants);
    return why->len == 0;
}

static bool set_expiry(StoredKey *draft, int64_t ttl_ns, Buf *why) {
    if (ttl_ns < 0 ||
        (ttl_ns && __builtin_add_overflow(draft->created_ns, ttl_ns, &draft->expires_ns)))
        buf_append_lit(why, "the time until the key expires is out of range");
    return why->len == 0;
}

static void propose_key(ApiCall *call, const KeyRequest *request) {
    char id[STORED_KEY_ID_LEN], secret[STORED_KEY_SECRET_LEN];
    Buf why = {0};

    stored_key_generate(id, secret);
    StoredKey draft = {.id = slice_from(id, sizeof id),
                       .secret = slice_from(secret, sizeof secret),
                       .name = request->name,
                       .account = request->account,
                       .recipient = request->xkey,
                       .created_ns = jetstream_now_ns(call->js)};
    if (check_name(draft.name, &why) && choose_account(call->js, &draft.account, &why) &&
        read_buckets(request, api_arena(call), &draft.buckets, &why) &&
        set_expiry(&draft, request->ttl_ns, &why) && check_recipient(&draft, &why))
        catalog_propose_key(call->js->catalog, &draft, call);
    else
        refuse(call, HWKeyInvalidErr, &why);
}

void key_api_on_create(ApiCall *call) {
    KeyRequest request = {0};

    if (!may_decide(call) || !api_read_body(call, &create_schema, JSON_STRICT, &request))
        return;
    const Catalog *catalog = call->js->catalog;
    const StoredKey *known =
        request.name.len ? map_get(&catalog->keys.by_name, request.name) : NULL;
    if (known && slice_equal(known->recipient, request.xkey))
        key_api_answer_created(call, known);
    else if (known)
        api_reply_error(call, api_error_with(api_arena(call), HWKeyExistsF, request.name));
    else if (catalog_key_count(catalog) >= STORED_KEYS_MAX)
        api_reply_error(call, api_error_with_u64(api_arena(call), HWTooManyKeysF, STORED_KEYS_MAX));
    else
        propose_key(call, &request);
}

/* ---- list and revoke ---- */

static int by_name(const void *a, const void *b) {
    return slice_compare((*(const StoredKey *const *)a)->name,
                         (*(const StoredKey *const *)b)->name);
}

void key_api_on_list(ApiCall *call) {
    KeyRequest request = {0};
    VEC(const StoredKey *) keys = {0};
    const StoredKey *key;
    size_t shown = 0;
    Buf out;

    if (!may_decide(call) ||
        (call->body.len && !api_read_body(call, &list_schema, JSON_STRICT, &request)))
        return;
    for (size_t at = 0; (key = key_table_next(&call->js->catalog->keys, &at)) != NULL;)
        if (slice_compare(key->name, request.after) > 0)
            vec_push(&keys, key);
    sort_array(keys.at, keys.len, by_name);
    api_begin(call, &out);
    buf_append_lit(&out, ",\"keys\":[");
    for (; shown < keys.len && out.len < PAGE_BYTES; shown++) {
        buf_append(&out, shown ? LIT(",{") : LIT("{"));
        describe_key(call->js, keys.at[shown], &out);
        buf_append_char(&out, '}');
    }
    buf_append_char(&out, ']');
    json_add_bool(&out, "more", shown < keys.len);
    s3_ports_write_warnings(call->js->catalog, &out);
    vec_done(&keys);
    api_finish(call, &out);
}

/* An unknown access key is no error: the answer to an earlier attempt may have been lost. */
void key_api_on_revoke(ApiCall *call) {
    KeyRequest request = {0};
    Buf why = {0};

    if (!may_decide(call) || !api_read_body(call, &revoke_schema, JSON_STRICT, &request))
        return;
    if (stored_key_is_id(request.access_key)) {
        catalog_propose_revocation(call->js->catalog, request.access_key, call);
        return;
    }
    buf_append_lit(&why, "access_key is not the access key of a stored key");
    refuse(call, HWKeyInvalidErr, &why);
}
