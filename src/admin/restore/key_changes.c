#include "admin/restore/key_changes.h"

#include <stdckdint.h>
#include <string.h>

#include "admin/bucket/key_headers.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/sort.h"
#include "io/clock.h"
#include "proto/base64.h"
#include "proto/bucket.h"
#include "proto/headers.h"
#include "proto/subject.h"
#include "proto/timefmt.h"

/* This bounds the old values in memory. With more, the command fails before it writes. */
enum { KEPT_BYTES_MAX = 1024 * 1024 * 1024 };

static bool has_header(Slice headers, Slice name) {
    return headers.len && header_get(headers, name, &(Slice){0});
}

static KeyValue value_of(uint64_t seq, Slice headers, Slice payload) {
    Slice operation = {0};

    if (headers.len)
        (void)header_get(headers, LIT(KV_OPERATION), &operation);
    if (slice_equal(operation, LIT(KV_DELETE)) || slice_equal(operation, LIT(KV_PURGE)) ||
        has_header(headers, LIT("Nats-Marker-Reason")))
        return (KeyValue){0};
    KeyValue value = {.exists = true,
                      .is_lease = has_header(headers, LIT("HW-Lease")),
                      .type_hash = hash_slice(key_header(headers, TYPE_HEADER)),
                      .tree_revision = key_tree_type(headers).len ? seq : 0,
                      .bytes = payload.len};
    value.expires_ms = key_expires_ms(headers);
    (void)bytes_put(value.start, slice_first(payload, sizeof value.start));
    (void)SHA256((const unsigned char *)payload.ptr, payload.len, value.digest);
    return value;
}

static bool are_equal(const KeyValue *a, const KeyValue *b) {
    return a->exists == b->exists && a->expires_ms == b->expires_ms &&
           a->type_hash == b->type_hash && a->tree_revision == b->tree_revision &&
           memcmp(a->digest, b->digest, sizeof a->digest) == 0;
}

static KeyChange *change_of(KeyChanges *changes, Slice subject) {
    KeyChange *change = map_get(&changes->all, subject);

    if (change)
        return change;
    change = mem_zalloc(sizeof *change + subject.len + 1);
    (void)bytes_put(change->subject, subject);
    map_put(&changes->all, slice_from(change->subject, subject.len), change);
    return change;
}

static void decide(KeyChange *change, bool has_old_expired) {
    buf_clear(&change->reason);
    change->result = KEY_NOT_SENT;
    if (are_equal(&change->live, &change->old)) {
        change->action = KEY_SAME;
        return;
    }
    if (change->live.is_lease || change->old.is_lease)
        buf_append_lit(&change->reason, "it is or was a lease");
    else if (change->old.exists && has_old_expired)
        buf_append_lit(&change->reason, "the old value has expired");
    change->action = change->reason.len ? KEY_SKIP : change->old.exists ? KEY_PUT : KEY_DELETE;
    if (change->action == KEY_PUT && change->old.tree_revision) {
        change->result = KEY_REFUSED;
        buf_append_lit(&change->reason, "it is a large collection. To get it back, restore the "
                                        "whole bucket beside this one with --as");
    }
}

/* ---- the live bucket ---- */

static bool decode(Side *to, const json_t *message, const char *member, KeyValue *out_value) {
    Buf headers = {0}, payload = {0};
    const bool is_good = base64_read(&headers, slice_of_text(text_of(message, "hdrs"))) == OK &&
                         base64_read(&payload, slice_of_text(text_of(message, member))) == OK;

    if (is_good)
        *out_value =
            value_of((uint64_t)number_of(message, "seq"), buf_slice(&headers), buf_slice(&payload));
    buf_done(&headers);
    buf_done(&payload);
    return is_good || side_fail(to, "a value of the bucket is not understood");
}

static bool add_live(KeyChanges *changes, const json_t *entry) {
    const Slice subject = slice_of_text(text_of(entry, "key"));
    const uint64_t revision = (uint64_t)number_of(entry, "seq");
    const bool is_deleted = json_is_true(json_object_get(entry, "deleted"));

    if (revision > changes->last_revision)
        changes->last_revision = revision;
    if (changes->only_absent && !is_deleted) {
        map64_put(&changes->present, hash_slice(subject), changes);
        return true;
    }
    KeyChange *change = change_of(changes, subject);
    change->revision = revision;
    if (is_deleted)
        return true;
    if (json_object_get(entry, "damaged"))
        change->live = (KeyValue){.exists = true}; /* no value has that digest */
    else if (!decode(changes->to, entry, "value", &change->live))
        return false;
    decide(change, false);
    return true;
}

static bool read_live(KeyChanges *changes) {
    json_auto_t *request =
        json_pack("{sssbsb}", "filter", changes->filter,
                  changes->only_absent ? "revisions" : "values", true, "deleted", true);

    if (!request)
        return side_fail(changes->to, "--keys is not UTF-8");
    for (;;) {
        json_auto_t *page =
            side_call(changes->to, json_incref(request), "HW.KEYS.%s", changes->stream);
        const json_t *keys = json_object_get(page, "keys");
        json_t *last = json_object_get(page, "last");
        if (!page)
            return false;
        for (size_t i = 0; i < json_array_size(keys); i++)
            if (!add_live(changes, json_array_get(keys, i)))
                return false;
        if (!json_is_true(json_object_get(page, "more")))
            return true;
        if (!last || json_equal(last, json_object_get(request, "after")))
            return side_fail(changes->to, "the list of keys does not advance");
        json_object_set(request, "after", last);
    }
}

bool key_changes_is_restored(const KeyChanges *changes, const KeyChange *change, bool *out_is) {
    json_auto_t *answer = side_call(changes->to, json_pack("{ss}", "last_by_subj", change->subject),
                                    "STREAM.MSG.GET.%s", changes->stream);
    KeyValue live = {0};

    if (answer ? !decode(changes->to, json_object_get(answer, "message"), "data", &live)
               : changes->to->code != CODE_NO_MESSAGE)
        return false;
    *out_is = are_equal(&live, &change->old);
    return true;
}

/* ---- the backup ---- */

/* As KeyChange.expires_ns. touched: "hw_expires" of the archive. */
static int64_t expiry_of(const BackupEntry *message, const json_t *touched) {
    char seq[24];
    Slice ttl;
    int64_t ttl_ns, ttl_s, end_ns;

    seq[u64_to_decimal(message->seq, seq)] = '\0';
    if (json_object_get(touched, seq))
        return number_of(touched, seq);
    if (!message->headers.len || !header_get(message->headers, LIT("Nats-TTL"), &ttl))
        return 0;
    const bool is_finite = slice_parse_i64(ttl, &ttl_s) == OK ? !ckd_mul(&ttl_ns, ttl_s, NS_PER_S)
                                                              : duration_parse(ttl, &ttl_ns) == OK;
    if (!is_finite || ckd_add(&end_ns, message->time_ns, ttl_ns))
        return INT64_MAX;
    return ttl_ns ? end_ns : 0;
}

/* A later message of the key replaces this one. */
static void set_old(KeyChange *change, const BackupEntry *message, const json_t *touched,
                    int64_t max_age_ns) {
    const int64_t now_ns = clock_wall_ns(), expires_ns = expiry_of(message, touched);
    const bool is_too_old =
        max_age_ns > 0 && expires_ns != INT64_MAX && now_ns - message->time_ns >= max_age_ns;

    change->old = value_of(message->seq, message->headers, message->payload);
    change->expires_ns = expires_ns;
    decide(change, is_too_old || (expires_ns && expires_ns <= now_ns));
    buf_done(&change->headers);
    buf_done(&change->payload);
    if (change->action != KEY_PUT)
        return;
    buf_append(&change->headers, message->headers);
    buf_append(&change->payload, message->payload);
}

static bool read_old(KeyChanges *changes, BackupReader *reader) {
    const int64_t max_age_ns = number_of(json_object_get(reader->head, "config"), "max_age");
    BackupEntry entry;
    size_t kept = 0;
    json_auto_t *state =
        backup_reader_next(reader, &entry)
            ? json_loadb(entry.payload.ptr, entry.payload.len, JSON_ALLOW_NUL, NULL)
            : NULL;

    changes->has_later_write = changes->last_revision > (uint64_t)number_of(state, "last_seq");
    while (state && backup_reader_next(reader, &entry)) {
        if (!entry.seq && !entry.name.len)
            return true;
        if (!entry.seq || !subject_matches(slice_of_text(changes->filter), entry.name) ||
            (changes->only_absent && map64_get(&changes->present, hash_slice(entry.name))))
            continue;
        KeyChange *change = change_of(changes, entry.name);
        kept -= change->headers.len + change->payload.len;
        set_old(change, &entry, json_object_get(state, "hw_expires"), max_age_ns);
        kept += change->headers.len + change->payload.len;
        if (kept > KEPT_BYTES_MAX)
            return side_fail(changes->to, "the old values take more than 1 GiB. Restore them in "
                                          "parts, with narrower --keys");
    }
    return side_fail(changes->to, "the backup was not read to its end");
}

/* ---- both ---- */

static int by_key(const void *a, const void *b) {
    return strcmp((*(KeyChange *const *)a)->subject, (*(KeyChange *const *)b)->subject);
}

bool key_changes_find(KeyChanges *changes, BackupReader *reader) {
    Slice subject;
    void *value;

    if (!read_live(changes) || !read_old(changes, reader))
        return false;
    for (size_t at = 0; map_next(&changes->all, &at, &subject, &value);) {
        KeyChange *change = value;
        if (change->action == KEY_SAME)
            changes->same += change->live.exists;
        else
            vec_push(&changes->differing, change);
    }
    changes->same += changes->present.len;
    sort_vec(&changes->differing, by_key);
    return true;
}

void key_changes_done(KeyChanges *changes) {
    Slice subject;
    void *value;

    for (size_t at = 0; map_next(&changes->all, &at, &subject, &value);) {
        KeyChange *change = value;
        buf_done(&change->headers);
        buf_done(&change->payload);
        buf_done(&change->reason);
    }
    map_done_with_values(&changes->all);
    map64_done(&changes->present);
    vec_done(&changes->differing);
    *changes = (KeyChanges){changes->to, changes->stream, changes->filter};
}
