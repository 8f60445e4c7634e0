#include "admin/restore/key_changes.h"

#include <stdckdint.h>
#include <string.h>

#include "admin/bucket/key_headers.h"
#include "admin/bucket/key_walk.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/sort.h"
#include "io/clock.h"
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
                      .type = key_collection_type(headers),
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

/* Never 0. An expiry does not count, as a key that differs only by that has lost nothing. */
static void *contents_hash(const KeyValue *value) {
    const uint64_t facts[] = {hash_checksum(value->digest, sizeof value->digest), value->type_hash,
                              value->tree_revision};
    return (void *)(uintptr_t)(hash_checksum(facts, sizeof facts) | 1);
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
        buf_append_lit(&change->reason,
                       "it is a large collection, which cannot be put back in place");
    }
}

/* ---- the live bucket ---- */

static KeyValue value_of_entry(const KeyEntry *entry) {
    if (entry->is_damaged)
        return (KeyValue){.exists = true, .type = COLLECTION_TYPES}; /* no value has that digest */
    return entry->is_marker ? (KeyValue){0}
                            : value_of(entry->revision, entry->headers, entry->value);
}

static bool add_live(void *cookie, const KeyEntry *entry) {
    KeyChanges *changes = cookie;
    const KeyValue value = value_of_entry(entry);

    if (entry->is_garbled)
        return side_fail(changes->to,
                         "the name of %.*s is not UTF-8, which servers before 0.7.0 "
                         "cannot list. Upgrade all servers, or give narrower --keys",
                         SLICE_ARG(entry->subject));
    if (entry->revision > changes->last_revision)
        changes->last_revision = entry->revision;
    if (changes->only_absent && !entry->is_marker) {
        map64_put(&changes->present, hash_slice(entry->subject), contents_hash(&value));
        return true;
    }
    KeyChange *change = change_of(changes, entry->subject);
    change->revision = entry->revision;
    change->live = value;
    decide(change, false);
    return true;
}

static bool read_live(KeyChanges *changes) {
    return key_walk_all(&(KeyWalk){.side = changes->to,
                                   .stream = changes->stream,
                                   .filter = slice_of_text(changes->filter),
                                   .wants_values = true,
                                   .wants_markers = true,
                                   .visit = add_live,
                                   .cookie = changes});
}

typedef struct Lookup {
    Slice subject;
    KeyValue value;
} Lookup;

static bool take_value(void *cookie, const KeyEntry *entry) {
    Lookup *lookup = cookie;

    if (slice_equal(entry->subject, lookup->subject))
        lookup->value = value_of_entry(entry);
    return true;
}

bool key_changes_is_restored(const KeyChanges *changes, const KeyChange *change, bool *out_is) {
    Lookup live = {slice_of_text(change->subject)};
    KeyWalk walk = {.side = changes->to,
                    .stream = changes->stream,
                    .filter = slice_of_text(changes->filter),
                    .from = live.subject,
                    .wants_values = true,
                    .wants_markers = true,
                    .limit = 1,
                    .visit = take_value,
                    .cookie = &live};
    const bool is_read = key_walk_page(&walk);

    key_walk_done(&walk);
    if (is_read)
        *out_is = are_equal(&live.value, &change->old);
    return is_read;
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

static bool has_expired(const BackupEntry *message, int64_t expires_ns, int64_t max_age_ns) {
    const int64_t now_ns = clock_wall_ns();

    return (expires_ns && expires_ns <= now_ns) ||
           (max_age_ns > 0 && expires_ns != INT64_MAX && now_ns - message->time_ns >= max_age_ns);
}

/* For a key that keeps its live value. A later message of the key replaces this one. */
static void compare_present(KeyChanges *changes, const BackupEntry *message, bool is_over) {
    const KeyValue old = value_of(message->seq, message->headers, message->payload);
    const bool differs =
        old.exists && !old.is_lease && !is_over &&
        contents_hash(&old) != map64_get(&changes->present, hash_slice(message->name));
    KeyChange *change =
        differs ? change_of(changes, message->name) : map_get(&changes->all, message->name);

    if (!change)
        return;
    change->old = old;
    change->action = differs ? KEY_PUT : KEY_SAME;
}

/* A later message of the key replaces this one. */
static void set_old(KeyChange *change, const BackupEntry *message, int64_t expires_ns,
                    bool is_over) {
    change->old = value_of(message->seq, message->headers, message->payload);
    change->expires_ns = expires_ns;
    decide(change, is_over);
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
        if (!entry.seq || !subject_matches(slice_of_text(changes->filter), entry.name))
            continue;
        const int64_t expires_ns = expiry_of(&entry, json_object_get(state, "hw_expires"));
        const bool is_over = has_expired(&entry, expires_ns, max_age_ns);
        if (map64_get(&changes->present, hash_slice(entry.name))) {
            compare_present(changes, &entry, is_over);
            continue;
        }
        KeyChange *change = change_of(changes, entry.name);
        kept -= change->headers.len + change->payload.len;
        set_old(change, &entry, expires_ns, is_over);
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

void key_changes_sort(KeyChanges *changes) {
    sort_vec(&changes->differing, by_key);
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
        else if (map64_get(&changes->present, hash_slice(subject)))
            vec_push(&changes->rewritten, change);
        else
            vec_push(&changes->differing, change);
    }
    changes->same += changes->present.len - changes->rewritten.len;
    key_changes_sort(changes);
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
    vec_done(&changes->rewritten);
    *changes = (KeyChanges){changes->to, changes->stream, changes->filter};
}
