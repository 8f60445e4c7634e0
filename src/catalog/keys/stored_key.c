#include "catalog/keys/stored_key.h"

#include <string.h>

#include "base/bytes.h"
#include "base/mem.h"
#include "base/vec.h"
#include "io/process.h"
#include "proto/json.h"

static const Slice ID_PREFIX = LIT("HWK");
static const Slice ID_DIGITS = LIT("ABCDEFGHIJKLMNOPQRSTUVWXYZ234567");
/* No character needs quoting in a shell or a URL. A secret has 200 random bits. */
static const Slice SECRET_DIGITS = LIT("abcdefghijklmnopqrstuvwxyz234567");

static const JsonField key_rows[] = {
    JSON_ROW(StoredKey, id, "id", JSON_STRING),
    JSON_ROW(StoredKey, secret, "secret", JSON_STRING),
    JSON_ROW(StoredKey, name, "name", JSON_STRING),
    JSON_ROW(StoredKey, account, "account", JSON_STRING),
    JSON_ROW(StoredKey, buckets, "buckets", JSON_STRING),
    JSON_ROW(StoredKey, recipient, "xkey", JSON_STRING),
    JSON_ROW(StoredKey, created_ns, "created", JSON_INT),
    JSON_ROW(StoredKey, expires_ns, "expires", JSON_INT),
    JSON_ROW(StoredKey, is_login, "login", JSON_BOOL, .flags = JSON_OMIT_EMPTY),
    JSON_ROW(StoredKey, grants, "grants", JSON_STRING, .flags = JSON_OMIT_EMPTY),
    JSON_ROW(StoredKey, old_secret, "old_secret", JSON_STRING, .flags = JSON_OMIT_EMPTY),
    JSON_ROW(StoredKey, old_expires_ns, "old_expires", JSON_INT, .flags = JSON_OMIT_EMPTY),
    JSON_ROW(StoredKey, older_secrets, "older_secrets", JSON_STRING, .flags = JSON_OMIT_EMPTY),
};
static const JsonSchema key_schema = JSON_SCHEMA("StoredKey", key_rows);

bool stored_key_is_id(Slice id) {
    if (id.len != STORED_KEY_ID_LEN || !slice_starts_with(id, ID_PREFIX))
        return false;
    for (size_t i = 0; i < id.len; i++)
        if (slice_find(ID_DIGITS, id.ptr[i]) == ID_DIGITS.len)
            return false;
    return true;
}

static void write_random(char *out, size_t len, Slice digits) {
    process_random(out, len);
    for (size_t i = 0; i < len; i++)
        out[i] = digits.ptr[(unsigned char)out[i] % digits.len];
}

void stored_key_generate(char out_id[STORED_KEY_ID_LEN], char out_secret[STORED_KEY_SECRET_LEN]) {
    write_random(bytes_put(out_id, ID_PREFIX), STORED_KEY_ID_LEN - ID_PREFIX.len, ID_DIGITS);
    write_random(out_secret, STORED_KEY_SECRET_LEN, SECRET_DIGITS);
}

OldSecrets stored_key_old_secrets(const StoredKey *key, int64_t now_ns) {
    OldSecrets old = {0};
    Slice rest = key->older_secrets, entry, text;
    uint64_t expires_ns;

    if (key->old_secret.len && now_ns < key->old_expires_ns)
        old.at[old.len++] = (OldSecret){key->old_secret, key->old_expires_ns};
    while (rest.len && old.len < STORED_KEY_OLD_SECRETS_MAX && slice_cut(&rest, ' ', &entry))
        if (slice_cut(&entry, ':', &text) && text.len &&
            slice_parse_u64(entry, &expires_ns) == OK && now_ns < (int64_t)expires_ns)
            old.at[old.len++] = (OldSecret){text, (int64_t)expires_ns};
    return old;
}

void old_secrets_write(Buf *out, const OldSecrets *secrets) {
    for (size_t i = 0; i < secrets->len; i++)
        buf_printf(out, "%s%.*s:%lld", i ? " " : "", SLICE_ARG(secrets->at[i].text),
                   (long long)secrets->at[i].expires_ns);
}

void stored_key_write(Buf *out, const StoredKey *key) {
    json_write(out, &key_schema, key);
}

static const StoredKey *share(StoredKey draft) {
    Slice *const texts[] = {&draft.id,      &draft.secret,     &draft.name,
                            &draft.account, &draft.buckets,    &draft.recipient,
                            &draft.grants,  &draft.old_secret, &draft.older_secrets};
    enum { TEXTS = sizeof texts / sizeof texts[0] };
    size_t len = sizeof draft;

    for (size_t i = 0; i < TEXTS; i++)
        len += texts[i]->len;
    StoredKey *key = mem_alloc(len);
    char *at = (char *)(key + 1);
    for (size_t i = 0; i < TEXTS; i++)
        *texts[i] = bytes_keep(&at, *texts[i]);
    *key = draft;
    key->owner = shared_adopt((char *)key, len);
    return key;
}

Status stored_key_parse(Slice json, const StoredKey **out_key) {
    Arena *arena = arena_new_small();
    StoredKey draft = {0};
    const bool is_valid = json_read(json, &key_schema, JSON_LOOSE, arena, &draft, NULL) == OK &&
                          stored_key_is_id(draft.id) && draft.secret.len && draft.name.len &&
                          draft.account.len && draft.buckets.len;

    if (is_valid)
        *out_key = share(draft);
    arena_free(arena);
    return is_valid ? OK : ERR_CORRUPT;
}

const StoredKey *stored_key_ref(const StoredKey *key) {
    if (key)
        (void)shared_ref(key->owner);
    return key;
}

void stored_key_unref(const StoredKey *key) {
    if (key)
        shared_unref(key->owner);
}

/* ---- the table ---- */

const StoredKey *key_table_next(const KeyTable *table, size_t *at) {
    Slice id;
    void *key;
    return map_next(&table->by_id, at, &id, &key) ? key : NULL;
}

void key_table_done(KeyTable *table) {
    const StoredKey *key;

    for (size_t at = 0; (key = key_table_next(table, &at)) != NULL;)
        stored_key_unref(key);
    map_done(&table->by_id);
    map_done(&table->by_name);
    *table = (KeyTable){0};
}

void key_table_remove(KeyTable *table, Slice id) {
    const StoredKey *key = map_remove(&table->by_id, id);

    if (key)
        (void)map_remove(&table->by_name, key->name);
    stored_key_unref(key);
}

void key_table_put(KeyTable *table, const StoredKey *key) {
    void *value = (void *)(uintptr_t)stored_key_ref(key);
    const StoredKey *namesake = map_get(&table->by_name, key->name);

    if (namesake)
        key_table_remove(table, namesake->id);
    key_table_remove(table, key->id);
    (void)map_put(&table->by_id, key->id, value);
    (void)map_put(&table->by_name, key->name, value);
}

bool key_table_has_account(const KeyTable *table, Slice account) {
    const StoredKey *key;

    for (size_t at = 0; (key = key_table_next(table, &at)) != NULL;)
        if (slice_equal(key->account, account))
            return true;
    return false;
}

bool key_table_needs_level_11(const KeyTable *table) {
    const StoredKey *key;

    for (size_t at = 0; (key = key_table_next(table, &at)) != NULL;)
        if (stored_key_needs_level_11(key))
            return true;
    return false;
}

void key_table_transfer(KeyTable *table, Slice from, Slice to) {
    VEC(const StoredKey *) changed = {0};
    const StoredKey *key;

    for (size_t at = 0; (key = key_table_next(table, &at)) != NULL;) {
        if (!slice_equal(key->account, from))
            continue;
        StoredKey draft = *key;
        draft.account = to;
        vec_push(&changed, share(draft));
    }
    for (size_t i = 0; i < changed.len; i++) {
        key_table_put(table, changed.at[i]);
        stored_key_unref(changed.at[i]);
    }
    vec_done(&changed);
}

static Status put_json(KeyTable *table, Slice json) {
    const StoredKey *key;
    const Status status = stored_key_parse(json, &key);

    if (status == OK) {
        key_table_put(table, key);
        stored_key_unref(key);
    }
    return status;
}

Status key_table_apply(KeyTable *table, const Record *record) {
    if (record->payload.len)
        return put_json(table, record->payload);
    key_table_remove(table, record->subject);
    return OK;
}

void key_table_save(const KeyTable *table, Buf *out) {
    const StoredKey *key;

    bytes_append_u32(out, (uint32_t)table->by_id.len);
    for (size_t at = 0; (key = key_table_next(table, &at)) != NULL;) {
        bytes_append_u32(out, 0);
        const size_t start = out->len;
        stored_key_write(out, key);
        bytes_put_u32(out->ptr + start - sizeof(uint32_t), (uint32_t)(out->len - start));
    }
}

Status key_table_load(KeyTable *table, Slice *from) {
    uint32_t count, len;

    if (!bytes_cut_u32(from, &count))
        return ERR_CORRUPT;
    for (; count > 0; count--) {
        if (!bytes_cut_u32(from, &len) || len > from->len ||
            put_json(table, slice_first(*from, len)) != OK)
            return ERR_CORRUPT;
        *from = slice_from_at(*from, len);
    }
    return OK;
}
