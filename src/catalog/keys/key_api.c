#include "catalog/keys/key_api.h"

#include <stdckdint.h>
#include <string.h>

#include "base/ascii.h"
#include "base/hash.h"
#include "base/sort.h"
#include "catalog/catalog_private.h"
#include "catalog/keys/catalog_keys.h"
#include "catalog/keys/key_cache.h"
#include "catalog/keys/key_users.h"
#include "catalog/keys/key_warnings.h"
#include "catalog/keys/revocation.h"
#include "catalog/route/call_route.h"
#include "io/process.h"
#include "proto/base64.h"
#include "proto/grants/bucket_grants.h"
#include "proto/grants/key_grants.h"
#include "proto/json_members.h"
#include "proto/sealed_box.h"
#include "proto/timefmt.h"
#include "stream/client/requests.h"

enum { NAME_BYTES_MAX = 64, PAGE_BYTES = 256 * 1024 };
enum { GIVEN_SECRET_BYTES_MIN = 16, GIVEN_SECRET_BYTES_MAX = 128 };

typedef struct KeyRequest {
    Slice name, account, xkey;
    JsonPair *buckets;
    size_t bucket_count;
    Slice *grants[KEY_GRANT_KINDS];
    size_t grant_counts[KEY_GRANT_KINDS];
    int64_t ttl_ns, keep_ns;
    bool never_expires;
    Slice after, access_key, grants_digest, sealed_secret;
} KeyRequest;

#define GRANT_ROW(kind, word)                                                                      \
    JSON_LIST_ROW(KeyRequest, grants[kind], grant_counts[kind], word, JSON_STRINGS)
#define RIGHTS_ROWS                                                                                \
    JSON_LIST_ROW(KeyRequest, buckets, bucket_count, "buckets", JSON_MAP),                         \
        GRANT_ROW(KEY_GRANT_KV, "kv"), GRANT_ROW(KEY_GRANT_STREAM, "stream"),                      \
        GRANT_ROW(KEY_GRANT_PUB, "pub"), GRANT_ROW(KEY_GRANT_SUB, "sub"),                          \
        GRANT_ROW(KEY_GRANT_REDIS, "redis"), JSON_ROW(KeyRequest, ttl_ns, "ttl", JSON_DURATION)

static const JsonField create_rows[] = {
    JSON_ROW(KeyRequest, name, "name", JSON_STRING),
    JSON_ROW(KeyRequest, account, "account", JSON_STRING),
    JSON_ROW(KeyRequest, xkey, "xkey", JSON_STRING),
    RIGHTS_ROWS,
};
static const JsonField update_rows[] = {
    JSON_ROW(KeyRequest, access_key, "access_key", JSON_STRING),
    JSON_ROW(KeyRequest, never_expires, "never_expires", JSON_BOOL),
    JSON_ROW(KeyRequest, grants_digest, "grants_digest", JSON_STRING),
    RIGHTS_ROWS,
};
static const JsonField rotate_rows[] = {
    JSON_ROW(KeyRequest, access_key, "access_key", JSON_STRING),
    JSON_ROW(KeyRequest, xkey, "xkey", JSON_STRING),
    JSON_ROW(KeyRequest, keep_ns, "keep", JSON_DURATION),
};
static const JsonField set_rows[] = {
    JSON_ROW(KeyRequest, name, "name", JSON_STRING),
    JSON_ROW(KeyRequest, account, "account", JSON_STRING),
    JSON_ROW(KeyRequest, access_key, "access_key", JSON_STRING),
    JSON_ROW(KeyRequest, xkey, "xkey", JSON_STRING),
    JSON_ROW(KeyRequest, sealed_secret, "sealed_secret", JSON_STRING),
    JSON_ROW(KeyRequest, keep_ns, "keep", JSON_DURATION),
    RIGHTS_ROWS,
};
static const JsonField list_rows[] = {JSON_ROW(KeyRequest, after, "after", JSON_STRING)};
static const JsonField revoke_rows[] = {
    JSON_ROW(KeyRequest, access_key, "access_key", JSON_STRING)};
static const JsonSchema create_schema = JSON_SCHEMA("CreateKey", create_rows),
                        update_schema = JSON_SCHEMA("UpdateKey", update_rows),
                        rotate_schema = JSON_SCHEMA("RotateKey", rotate_rows),
                        set_schema = JSON_SCHEMA("SetKey", set_rows),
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
static bool has_older_server(const JetStream *js, unsigned needed) {
    uint64_t number;
    void *server;

    for (size_t at = 0; map64_next(&js->servers, &at, &number, &server);) {
        const uint64_t level = atomic_count_get(&((const RemoteServer *)server)->level);
        if (level > 0 && level < needed)
            return true;
    }
    return jetstream_allowed_level(js->options) < needed;
}

/* False: call is answered. Each server checks, as a leader of an older release would not answer. */
static bool check_level(ApiCall *call, unsigned level, const char *what) {
    Buf why = {0};

    if (jetstream_has_level(call->js, level))
        return true;
    buf_printf(&why, "%s ", what);
    jetstream_write_missing_level(call->js, level, &why);
    refuse(call,
           has_older_server(call->js, level) ? JSClusterUnSupportFeatureErr : JSClusterNotAvailErr,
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

/* False: call is taken, to be refused or to run again on the catalog's worker. */
static bool is_accepted(ApiCall *call) {
    if (account_index(call->account) != JETSTREAM_SYSTEM_ACCOUNT) {
        api_reply_error(call, api_error(HWKeyNeedsSystemErr));
        return false;
    }
    if (!call->js->catalog) {
        api_move(call, call->home->all[0]);
        return false;
    }
    return catalog_key_count(call->js->catalog) > 0 ||
           check_level(call, RECOVERY_LEVEL, "stored S3 keys need");
}

/* True: this is the meta leader, its keys are current, and no change of them is in flight. False:
 * call is taken, to be refused or to run again. */
static bool may_decide(ApiCall *call) {
    if (catalog_route(call->js->catalog, call) || catalog_defer(call->js->catalog, call))
        return false;
    if (call->is_lead_confirmed)
        return true;
    call->wait.done = on_confirmed;
    key_cache_confirm(call->js->keys, &call->wait);
    return false;
}

static void describe_grants(Slice grants, KeyGrantKind kind, Buf *out) {
    VEC(Slice) texts = {0};

    for (KeyGrant grant; key_grants_cut(&grants, &grant);)
        if (grant.kind == kind)
            vec_push(&texts, grant.text);
    if (texts.len)
        json_add_list(out, key_grant_word(kind), texts.at, texts.len);
    vec_done(&texts);
}

static void describe_old_secrets(const StoredKey *key, int64_t now_ns, Buf *out) {
    const OldSecrets old = stored_key_old_secrets(key, now_ns);
    const size_t first_older = now_ns < key->old_expires_ns;

    if (first_older)
        json_add_time(out, "old_secret_expires", key->old_expires_ns);
    if (old.len <= first_older)
        return;
    json_add_name(out, "older_secrets_expire");
    for (size_t i = first_older; i < old.len; i++) {
        buf_append(out, i == first_older ? LIT("[\"") : LIT(",\""));
        time_write(out, old.at[i].expires_ns);
        buf_append_char(out, '"');
    }
    buf_append_char(out, ']');
}

/* The result lies in the turn's arena. */
static Slice digest_of_grants(const JetStream *js, const StoredKey *key) {
    return turn_printf(js->home, "%016llx%016llx",
                       (unsigned long long)hash_checksum(key->buckets.ptr, key->buckets.len),
                       (unsigned long long)hash_checksum(key->grants.ptr, key->grants.len));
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
    for (KeyGrantKind kind = 0; kind < KEY_GRANT_KINDS; kind++)
        describe_grants(key->grants, kind, out);
    json_add_text(out, "grants_digest", digest_of_grants(js, key));
    json_add_true_if(out, "login", key->is_login);
    describe_old_secrets(key, jetstream_now_ns(js), out);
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

void key_api_answer(ApiCall *call, const StoredKey *key) {
    const bool is_rotation = call->endpoint->run == key_api_on_rotate;
    Buf out;

    api_begin(call, &out);
    describe_key(call->js, key, &out);
    if (is_rotation || call->endpoint->run == key_api_on_create)
        (void)write_sealed_secret(key, &out); /* check_recipient has tried it */
    key_warnings_write(call->js->catalog, is_rotation ? NULL : key, &out);
    if (call->endpoint->run == key_api_on_create)
        api_finish(call, &out);
    else
        revocation_finish(call, out, key->created_ns);
}

void key_api_answer_revocation(ApiCall *call, int64_t created_ns) {
    Buf out;

    api_begin_success(call, &out);
    revocation_finish(call, out, created_ns);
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

/* Policies and histories know a login only by its name. */
static bool check_name_is_free(const JetStream *js, Slice name, Buf *why) {
    if (nkey_is_public(name, NKEY_USER) || key_users_have(js, name))
        buf_printf(why, "\"%.*s\" is the name of a user or of a configured key: choose another",
                   SLICE_ARG(name));
    return why->len == 0;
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

static size_t count_grants(const KeyRequest *request) {
    size_t count = 0;

    for (KeyGrantKind kind = 0; kind < KEY_GRANT_KINDS; kind++)
        count += request->grant_counts[kind];
    return count;
}

static bool set_grants(const ApiCall *call, const KeyRequest *request, StoredKey *draft, Buf *why) {
    Buf buckets = {0}, grants = {0};

    if (request->bucket_count + count_grants(request) == 0)
        buf_append_lit(why, "a key needs at least one bucket, stream or subject");
    for (size_t i = 0; i < request->bucket_count && why->len == 0; i++)
        (void)bucket_grants_add(&buckets, request->buckets[i].key, request->buckets[i].value, why);
    for (KeyGrantKind kind = 0; kind < KEY_GRANT_KINDS; kind++)
        for (size_t i = 0; i < request->grant_counts[kind] && why->len == 0; i++)
            (void)key_grants_add(&grants, kind, request->grants[kind][i], why);
    draft->buckets =
        buckets.len ? arena_copy(api_arena(call), buf_slice(&buckets)) : BUCKET_GRANTS_NONE;
    draft->grants = arena_copy(api_arena(call), buf_slice(&grants));
    draft->is_login = jetstream_has_level(call->js, INTEGRITY_LEVEL);
    buf_done(&buckets);
    buf_done(&grants);
    return why->len == 0;
}

/* With ttl_ns 0, *expires_ns stays as it is. */
static bool set_expiry(int64_t now_ns, int64_t ttl_ns, int64_t *expires_ns, Buf *why) {
    if (ttl_ns < 0 || (ttl_ns && ckd_add(expires_ns, now_ns, ttl_ns)))
        buf_append_lit(why, "the time until the key expires is out of range");
    return why->len == 0;
}

/* False means that call is answered. */
static bool check_level_of_grants(ApiCall *call, const KeyRequest *request) {
    if (request->grant_counts[KEY_GRANT_REDIS])
        return check_level(call, CAPACITY_LEVEL, "--redis needs");
    return count_grants(request) == 0 ||
           check_level(call, INTEGRITY_LEVEL, "--kv, --stream, --pub and --sub need");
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
    /* Release 0.3 gave the names of users to keys for S3. Such a key does not become a login. */
    const bool is_only_for_s3 = count_grants(request) == 0 && key_users_have(call->js, draft.name);
    if (check_name(draft.name, &why) &&
        (is_only_for_s3 || check_name_is_free(call->js, draft.name, &why)) &&
        choose_account(call->js, &draft.account, &why) && set_grants(call, request, &draft, &why) &&
        set_expiry(draft.created_ns, request->ttl_ns, &draft.expires_ns, &why) &&
        check_recipient(&draft, &why)) {
        draft.is_login = draft.is_login && !is_only_for_s3;
        catalog_propose_key(call->js->catalog, &draft, call);
    } else {
        refuse(call, HWKeyInvalidErr, &why);
    }
}

void key_api_on_create(ApiCall *call) {
    KeyRequest request = {0};

    if (!is_accepted(call) || !api_read_body(call, &create_schema, JSON_STRICT, &request) ||
        !check_level_of_grants(call, &request) || !may_decide(call))
        return;
    const Catalog *catalog = call->js->catalog;
    const StoredKey *known =
        request.name.len ? map_get(&catalog->keys.by_name, request.name) : NULL;
    if (known && slice_equal(known->recipient, request.xkey))
        key_api_answer(call, known);
    else if (known)
        api_reply_error(call, api_error_with(api_arena(call), HWKeyExistsF, request.name));
    else if (catalog_key_count(catalog) >= STORED_KEYS_MAX)
        api_reply_error(call, api_error_with_u64(api_arena(call), HWTooManyKeysF, STORED_KEYS_MAX));
    else
        propose_key(call, &request);
}

/* ---- update and rotate ---- */

/* The key that the request names. NULL: call is taken. */
static const StoredKey *begin_change(ApiCall *call, const JsonSchema *schema, KeyRequest *request) {
    Buf why = {0};

    if (!is_accepted(call) ||
        !check_level(call, INTEGRITY_LEVEL, "key update and key rotate need") ||
        !may_decide(call) || !api_read_body(call, schema, JSON_STRICT, request))
        return NULL;
    const StoredKey *key = stored_key_is_id(request->access_key)
                               ? map_get(&call->js->catalog->keys.by_id, request->access_key)
                               : NULL;
    if (!key) {
        buf_append_lit(&why, "no stored key has that access_key");
        refuse(call, HWKeyInvalidErr, &why);
    }
    return key;
}

/* A request that is repeated finds the grants that it has set itself. draft is NULL if it sets
 * none. */
static bool check_digest(const JetStream *js, const StoredKey *key, const StoredKey *draft,
                         Slice expected, Buf *why) {
    const Slice digest = digest_of_grants(js, key);

    if (expected.len && !slice_equal(expected, digest) &&
        !(draft && slice_equal(digest, digest_of_grants(js, draft))))
        buf_append_lit(why,
                       "somebody has changed the key's grants meanwhile, so nothing was saved");
    return why->len == 0;
}

void key_api_on_update(ApiCall *call) {
    KeyRequest request = {0};
    const StoredKey *key = begin_change(call, &update_schema, &request);
    Buf why = {0};

    if (!key || !check_level_of_grants(call, &request))
        return;
    StoredKey draft = *key;
    const bool keeps_grants = (request.ttl_ns || request.never_expires) &&
                              request.bucket_count + count_grants(&request) == 0;
    if (request.never_expires)
        draft.expires_ns = 0;
    if (request.never_expires && request.ttl_ns)
        buf_append_lit(&why, "give either ttl or never_expires");
    if (why.len == 0 && (keeps_grants || set_grants(call, &request, &draft, &why)) &&
        check_digest(call->js, key, keeps_grants ? NULL : &draft, request.grants_digest, &why) &&
        (draft.is_login == key->is_login || check_name_is_free(call->js, key->name, &why)) &&
        set_expiry(jetstream_now_ns(call->js), request.ttl_ns, &draft.expires_ns, &why))
        catalog_propose_key(call->js->catalog, &draft, call);
    else
        refuse(call, HWKeyInvalidErr, &why);
}

/* Nobody knows which secrets are deployed: the output of the last rotation may have been lost. So
 * each keeps its time. False: call is taken. */
static bool keep_older_secrets(ApiCall *call, const StoredKey *key, Slice *out_older) {
    const OldSecrets old = stored_key_old_secrets(key, jetstream_now_ns(call->js));
    Buf text = {0};

    if (old.len &&
        !check_level(call, LIMITS_LEVEL,
                     "a rotation while an old secret still works, unless --keep 0 ends it, needs"))
        return false;
    if (old.len == STORED_KEY_OLD_SECRETS_MAX) {
        buf_printf(
            &text,
            "%d old secrets of the key still work: wait for one to end, or end all with --keep 0",
            STORED_KEY_OLD_SECRETS_MAX);
        refuse(call, HWKeyInvalidErr, &text);
        return false;
    }
    old_secrets_write(&text, &old);
    *out_older = arena_copy(api_arena(call), buf_slice(&text));
    buf_done(&text);
    return true;
}

/* The draft is a copy of key. False: call is taken. */
static bool change_secret(ApiCall *call, const StoredKey *key, const KeyRequest *request,
                          Slice secret, StoredKey *draft) {
    Buf why = {0};

    draft->secret = secret;
    draft->recipient = request->xkey;
    draft->old_secret = request->keep_ns ? key->secret : (Slice){0};
    draft->old_expires_ns = 0;
    draft->older_secrets = (Slice){0};
    if (request->keep_ns && !keep_older_secrets(call, key, &draft->older_secrets))
        return false;
    if (set_expiry(jetstream_now_ns(call->js), request->keep_ns, &draft->old_expires_ns, &why))
        return true;
    refuse(call, HWKeyInvalidErr, &why);
    return false;
}

void key_api_on_rotate(ApiCall *call) {
    KeyRequest request = {0};
    const StoredKey *key = begin_change(call, &rotate_schema, &request);
    char unused_id[STORED_KEY_ID_LEN], secret[STORED_KEY_SECRET_LEN];
    Buf why = {0};

    if (!key)
        return;
    if (slice_equal(key->recipient, request.xkey)) {
        key_api_answer(call, key);
        return;
    }
    stored_key_generate(unused_id, secret);
    StoredKey draft = *key;
    if (!change_secret(call, key, &request, slice_from(secret, sizeof secret), &draft))
        return;
    if (check_recipient(&draft, &why))
        catalog_propose_key(call->js->catalog, &draft, call);
    else
        refuse(call, HWKeyInvalidErr, &why);
}

/* ---- set ---- */

/* False: call is answered with the xkey to which the secret has to be encrypted. */
static bool open_given_secret(ApiCall *call, const KeyRequest *request, Slice *out_secret) {
    Catalog *catalog = call->js->catalog;
    uint8_t key[NKEY_BYTES];
    char xkey[NKEY_TEXT_LEN + 1];
    Buf box = {0}, secret = {0}, out;

    if (!catalog->has_seal_key)
        process_random(catalog->seal_key, sizeof catalog->seal_key);
    catalog->has_seal_key = true;
    const bool is_open = nkey_parse_public(request->xkey, NKEY_CURVE, key) == OK &&
                         base64_read(&box, request->sealed_secret) == OK &&
                         sealed_box_read(&secret, buf_slice(&box), key, catalog->seal_key) == OK;
    if (is_open)
        *out_secret = arena_copy(api_arena(call), buf_slice(&secret));
    buf_done(&box);
    buf_done(&secret);
    if (is_open)
        return true;
    sealed_box_public(catalog->seal_key, key);
    nkey_write_public(NKEY_CURVE, key, xkey);
    api_begin(call, &out);
    json_add_text(&out, "seal_to", slice_of_text(xkey));
    api_finish(call, &out);
    return false;
}

/* StoredKey.older_secrets has spaces and colons as separators. */
static bool check_given_secret(Slice secret, Buf *why) {
    bool is_valid = secret.len >= GIVEN_SECRET_BYTES_MIN && secret.len <= GIVEN_SECRET_BYTES_MAX;

    for (size_t i = 0; is_valid && i < secret.len; i++)
        is_valid = secret.ptr[i] > ' ' && secret.ptr[i] <= '~' && secret.ptr[i] != ':';
    if (!is_valid)
        buf_printf(why,
                   "a secret has %d to %d printable ASCII characters, without spaces or colons",
                   GIVEN_SECRET_BYTES_MIN, GIVEN_SECRET_BYTES_MAX);
    return is_valid;
}

/* known is the key with the draft's name, or NULL. A key keeps its id and its account. */
static bool check_identity(const Catalog *catalog, const StoredKey *known,
                           const KeyRequest *request, Buf *why) {
    const StoredKey *holder = stored_key_is_id(request->access_key)
                                  ? map_get(&catalog->keys.by_id, request->access_key)
                                  : NULL;

    if (!stored_key_is_id(request->access_key))
        buf_append_lit(why, "an id is HWK and 17 more characters of A to Z and 2 to 7");
    else if (known && known != holder)
        buf_printf(why, "the key has the id %.*s: give that one, or revoke the key first",
                   SLICE_ARG(known->id));
    else if (holder && holder != known)
        buf_printf(why, "the key %.*s has that id", SLICE_ARG(holder->name));
    else if (known && request->account.len && !slice_equal(request->account, known->account))
        buf_printf(why, "the key is in account %.*s: revoke it first", SLICE_ARG(known->account));
    return why->len == 0;
}

void key_api_on_set(ApiCall *call) {
    KeyRequest request = {0};
    Buf why = {0};
    Slice secret;

    if (!is_accepted(call) || !check_level(call, CAPACITY_LEVEL, "key set needs") ||
        !may_decide(call) || !api_read_body(call, &set_schema, JSON_STRICT, &request) ||
        !open_given_secret(call, &request, &secret))
        return;
    Catalog *catalog = call->js->catalog;
    const int64_t now_ns = jetstream_now_ns(call->js);
    const StoredKey *known =
        request.name.len ? map_get(&catalog->keys.by_name, request.name) : NULL;
    StoredKey draft = known ? *known
                            : (StoredKey){.id = request.access_key,
                                          .secret = secret,
                                          .name = request.name,
                                          .account = request.account,
                                          .recipient = request.xkey,
                                          .created_ns = now_ns};
    if (!check_name(draft.name, &why) || !check_name_is_free(call->js, draft.name, &why) ||
        !check_identity(catalog, known, &request, &why) || !check_given_secret(secret, &why) ||
        !choose_account(call->js, &draft.account, &why) ||
        !set_grants(call, &request, &draft, &why) ||
        !set_expiry(now_ns, request.ttl_ns, &draft.expires_ns, &why))
        refuse(call, HWKeyInvalidErr, &why);
    else if (!known && catalog_key_count(catalog) >= STORED_KEYS_MAX)
        api_reply_error(call, api_error_with_u64(api_arena(call), HWTooManyKeysF, STORED_KEYS_MAX));
    else if (!known || slice_equal(known->secret, secret) ||
             change_secret(call, known, &request, secret, &draft))
        catalog_propose_key(catalog, &draft, call);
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

    if (!is_accepted(call) || !may_decide(call) ||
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
    key_warnings_write(call->js->catalog, NULL, &out);
    vec_done(&keys);
    api_finish(call, &out);
}

void key_api_on_connections(ApiCall *call) {
    if (is_accepted(call) && check_level(call, INTEGRITY_LEVEL, "counts of connections need"))
        key_users_answer(call);
}

/* An unknown access key is no error: the answer to an earlier attempt may have been lost. */
void key_api_on_revoke(ApiCall *call) {
    KeyRequest request = {0};
    Buf why = {0};

    if (!is_accepted(call) || !may_decide(call) ||
        !api_read_body(call, &revoke_schema, JSON_STRICT, &request))
        return;
    if (stored_key_is_id(request.access_key)) {
        catalog_propose_revocation(call->js->catalog, request.access_key, call);
        return;
    }
    buf_append_lit(&why, "access_key is not the access key of a stored key");
    refuse(call, HWKeyInvalidErr, &why);
}
