#include "store/log/blob_table.h"

#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/vec.h"
#include "io/lock.h"
#include "store/format/sha256.h"
#include "store/log/log_traces.h"

/* While one is made, streams may have been saved before a blob moved. It is needed until two newer
 * ones are there, which is known when the third begins. */
enum { BLOB_REPLACED_AGES = 3 };

/* What blobs of like content have in common; without holes. */
typedef struct FingerprintKey {
    uint8_t hash[RECORD_FINGERPRINT_BYTES];
    uint32_t account, len;
} FingerprintKey;
static_assert(sizeof(FingerprintKey) == RECORD_FINGERPRINT_BYTES + 8, "keys are compared as bytes");

struct Blob {
    FingerprintKey key;
    uint8_t id[RECORD_BLOB_ID_BYTES];
    Blob *like;             /* the next older one with the same key */
    uint64_t refs, retired; /* retired: of refs */
    LogPosition place;
    uint32_t bytes; /* of its record there */
    bool is_damaged, is_suspect, is_dense;
    bool is_dead; /* the log counts it as such: all references are retired */
};

/* The inline payloads of one key. */
typedef struct InlineCount {
    FingerprintKey key;
    uint64_t payloads;
    InlinePayload *single; /* it is not repeated so far; NULL: all were queued */
} InlineCount;

/* Records that others have taken the place of, of one log segment. */
typedef struct Replaced {
    LogPosition place; /* of one of them */
    uint64_t bytes;
    unsigned age; /* checkpoints that were begun since */
} Replaced;

struct BlobTable {
    Lock lock;
    VEC(Replaced) replaced;
    Log *log;
    Map blobs;   /* FingerprintKey -> the newest Blob, which has the key */
    Map inlines; /* FingerprintKey -> InlineCount */
    uint8_t secret[HASH_SECRET_BYTES];
    BlobTotals totals; /* of those with a place */
};

static Slice key_of(const FingerprintKey *key) {
    return slice_from(key, sizeof *key);
}

static FingerprintKey make_key(uint32_t account, const uint8_t *hash, uint32_t len) {
    FingerprintKey key = {.account = account, .len = len};
    memcpy(key.hash, hash, sizeof key.hash);
    return key;
}

BlobTable *blob_table_new(Log *log) {
    BlobTable *table = mem_zalloc(sizeof *table);
    lock_init(&table->lock);
    table->log = log;
    return table;
}

/* The prefix gives the key another purpose than whatever else is made of the store's id. */
void blob_table_set_key(BlobTable *table, const uint8_t *key) {
    uint8_t from[16 + 16] = "chunk sieve 1:";
    memcpy(from + 16, key, 16);
    for (size_t i = 0; i < HASH_SECRET_BYTES / SHA256_BYTES; i++) {
        from[15] = (uint8_t)i;
        sha256(slice_from(from, sizeof from), table->secret + i * SHA256_BYTES);
    }
}

void blob_table_free(BlobTable *table) {
    Slice key;
    void *newest;
    if (!table)
        return;
    for (size_t at = 0; map_next(&table->blobs, &at, &key, &newest);)
        for (Blob *blob = newest, *next; blob; blob = next) {
            next = blob->like;
            mem_free(blob);
        }
    map_done(&table->blobs);
    map_done_with_values(&table->inlines);
    vec_done(&table->replaced);
    lock_done(&table->lock);
    mem_free(table);
}

/* ---- by content ---- */

void blob_fingerprint(const BlobTable *table, Slice payload,
                      uint8_t out_hash[RECORD_FINGERPRINT_BYTES]) {
    hash_under_secret(table->secret, payload.ptr, payload.len, out_hash);
}

/* After references or the place changed. */
static void count_dead(const BlobTable *table, Blob *blob) {
    bool is_dead = blob->place && blob->refs == blob->retired;
    if (is_dead == blob->is_dead)
        return;
    blob->is_dead = is_dead;
    if (is_dead)
        log_add_dead(table->log, blob->place, blob->bytes);
    else
        log_revive(table->log, blob->place, blob->bytes);
}

static void add_ref(const BlobTable *table, Blob *blob) {
    blob->refs++;
    count_dead(table, blob);
}

unsigned blob_candidates(BlobTable *table, uint32_t account, const uint8_t *hash, uint32_t len,
                         Blob *out_blobs[BLOB_CANDIDATES_MAX]) {
    FingerprintKey key = make_key(account, hash, len);
    unsigned count = 0;
    lock_take(&table->lock);
    for (Blob *blob = map_get(&table->blobs, key_of(&key)); blob && count < BLOB_CANDIDATES_MAX;
         blob = blob->like) {
        if (!blob->place || blob->is_damaged)
            continue;
        add_ref(table, blob);
        out_blobs[count++] = blob;
    }
    lock_give(&table->lock);
    return count;
}

static Blob *find(const BlobTable *table, const FingerprintKey *key, const uint8_t *id) {
    Blob *blob = map_get(&table->blobs, key_of(key));
    while (blob && memcmp(blob->id, id, sizeof blob->id) != 0)
        blob = blob->like;
    return blob;
}

static Blob *add(BlobTable *table, const FingerprintKey *key, const uint8_t *id) {
    Blob *blob = mem_zalloc(sizeof *blob);
    blob->key = *key;
    memcpy(blob->id, id, sizeof blob->id);
    blob->like = map_put(&table->blobs, key_of(&blob->key), blob);
    return blob;
}

static void take_out(BlobTable *table, Blob *blob) {
    Blob *newest = map_get(&table->blobs, key_of(&blob->key));
    if (newest != blob) {
        while (newest->like != blob)
            newest = newest->like;
        newest->like = blob->like;
    } else if (blob->like) {
        (void)map_put(&table->blobs, key_of(&blob->like->key), blob->like);
    } else {
        (void)map_remove(&table->blobs, key_of(&blob->key));
    }
}

Blob *blob_add(BlobTable *table, uint32_t account, const uint8_t *hash, uint32_t len,
               uint64_t random) {
    FingerprintKey key = make_key(account, hash, len);
    uint8_t id[RECORD_BLOB_ID_BYTES];
    memcpy(id, hash, RECORD_FINGERPRINT_BYTES);
    lock_take(&table->lock);
    do {
        memcpy(id + RECORD_FINGERPRINT_BYTES, &random, sizeof random);
        random++;
    } while (find(table, &key, id));
    Blob *blob = add(table, &key, id);
    blob->refs = 1;
    lock_give(&table->lock);
    return blob;
}

/* ---- payloads that are no blobs ---- */

static void enqueue(InlinePayload *payload) {
    if (payload->count->single == payload)
        payload->count->single = NULL;
    if (!link_is_listed(&payload->link))
        list_push_back(&payload->queue->payloads, &payload->link);
    if (payload->queue->appended)
        (void)atomic_count_add(payload->queue->appended, 1);
}

static bool is_repeated(const BlobTable *table, const InlineCount *count) {
    const Blob *blob = map_get(&table->blobs, key_of(&count->key));
    while (blob && (!blob->place || blob->is_damaged || blob->is_dead))
        blob = blob->like;
    return blob || count->payloads > 1;
}

void inline_payload_add(BlobTable *table, InlinePayload *payload, uint32_t account,
                        const uint8_t *hash, uint32_t len) {
    FingerprintKey key = make_key(account, hash, len);
    link_init(&payload->link);
    lock_take(&table->lock);
    InlineCount *count = map_get(&table->inlines, key_of(&key));
    if (!count) {
        count = mem_alloc(sizeof *count);
        *count = (InlineCount){.key = key};
        (void)map_put(&table->inlines, key_of(&count->key), count);
    }
    payload->count = count;
    count->payloads++;
    if (count->single)
        enqueue(count->single);
    if (is_repeated(table, count))
        enqueue(payload);
    else
        count->single = payload;
    lock_give(&table->lock);
}

void inline_payload_remove(BlobTable *table, InlinePayload *payload) {
    InlineCount *count = payload->count;
    lock_take(&table->lock);
    list_remove(&payload->link);
    if (count->single == payload)
        count->single = NULL;
    if (--count->payloads == 0)
        mem_free(map_remove(&table->inlines, key_of(&count->key)));
    lock_give(&table->lock);
}

void inline_payload_queue(BlobTable *table, InlinePayload *payload) {
    lock_take(&table->lock);
    enqueue(payload);
    lock_give(&table->lock);
}

bool inline_payloads_are_queued(BlobTable *table, const InlineQueue *queue) {
    lock_take(&table->lock);
    bool is_empty = list_is_empty(&queue->payloads);
    lock_give(&table->lock);
    return !is_empty;
}

Status inline_payloads_take(BlobTable *table, InlineQueue *queue, uint64_t *out_seq) {
    Status status = ERR_NOT_FOUND;
    lock_take(&table->lock);
    Link *link = list_pop_front(&queue->payloads);
    if (link) {
        InlinePayload *payload = CONTAINER_OF(link, InlinePayload, link);
        status = is_repeated(table, payload->count) ? OK : ERR_AGAIN;
        if (status == OK)
            *out_seq = payload->seq;
        else
            payload->count->single = payload;
    }
    lock_give(&table->lock);
    return status;
}

const uint8_t *inline_payload_hash(const InlinePayload *payload) {
    return payload->count->key.hash;
}

uint32_t inline_payload_len(const InlinePayload *payload) {
    return payload->count->key.len;
}

/* ---- by id ---- */

Blob *blob_take(BlobTable *table, uint32_t account, const uint8_t *id, uint32_t len) {
    FingerprintKey key = make_key(account, id, len);
    lock_take(&table->lock);
    Blob *blob = find(table, &key, id);
    if (!blob)
        blob = add(table, &key, id);
    add_ref(table, blob);
    lock_give(&table->lock);
    return blob;
}

Blob *blob_find(BlobTable *table, uint32_t account, const uint8_t *id, uint32_t len) {
    FingerprintKey key = make_key(account, id, len);
    lock_take(&table->lock);
    Blob *blob = find(table, &key, id);
    lock_give(&table->lock);
    return blob;
}

void blob_set_account(BlobTable *table, Blob *blob, uint32_t account) {
    lock_take(&table->lock);
    take_out(table, blob);
    blob->key.account = account;
    blob->like = map_put(&table->blobs, key_of(&blob->key), blob);
    lock_give(&table->lock);
}

Blob *blob_ref(BlobTable *table, Blob *blob) {
    lock_take(&table->lock);
    add_ref(table, blob);
    lock_give(&table->lock);
    return blob;
}

/* Under the lock: the caller frees it. */
static void end_last(BlobTable *table, Blob *blob) {
    take_out(table, blob);
    if (blob->place) {
        table->totals.blobs--;
        table->totals.bytes -= blob->key.len;
    }
    table->totals.damaged -= blob->is_damaged;
}

static void unref(BlobTable *table, Blob *blob, bool is_retired) {
    lock_take(&table->lock);
    ASSERT(blob->refs > blob->retired || is_retired);
    blob->refs--;
    blob->retired -= is_retired;
    bool is_last = blob->refs == 0;
    if (is_last)
        end_last(table, blob);
    else
        count_dead(table, blob);
    lock_give(&table->lock);
    if (!is_last)
        return;
    if (blob->is_dead)
        log_drop_dead(table->log, blob->place, blob->bytes);
    else if (blob->place)
        log_drop_live(table->log, blob->place, blob->bytes);
    mem_free(blob);
}

void blob_unref(BlobTable *table, Blob *blob) {
    unref(table, blob, false);
}

void blob_retire(BlobTable *table, Blob *blob) {
    lock_take(&table->lock);
    ASSERT(blob->refs > blob->retired);
    blob->retired++;
    count_dead(table, blob);
    lock_give(&table->lock);
}

void blob_unref_retired(BlobTable *table, Blob *blob) {
    unref(table, blob, true);
}

static void put_at(BlobTable *table, Blob *blob, BlobSpot spot) {
    log_add_live(table->log, spot.place, spot.bytes);
    if (!blob->place) {
        const InlineCount *count = map_get(&table->inlines, key_of(&blob->key));
        if (count && count->single)
            enqueue(count->single);
        table->totals.blobs++;
        table->totals.bytes += blob->key.len;
    }
    blob->place = spot.place;
    blob->bytes = spot.bytes;
    count_dead(table, blob);
}

static void set_damaged(BlobTable *table, Blob *blob, bool is_damaged) {
    table->totals.damaged += (uint64_t)is_damaged - blob->is_damaged;
    blob->is_damaged = is_damaged;
}

static void note_replaced(BlobTable *table, BlobSpot spot) {
    log_add_dead(table->log, spot.place, spot.bytes);
    for (size_t i = table->replaced.len; i-- > 0 && table->replaced.at[i].age == 0;)
        if (log_position_segment(table->replaced.at[i].place) == log_position_segment(spot.place)) {
            table->replaced.at[i].bytes += spot.bytes;
            return;
        }
    vec_push(&table->replaced, ((Replaced){spot.place, spot.bytes, 0}));
}

/* Its record makes way for another. */
static void replace(BlobTable *table, Blob *blob) {
    if (blob->is_dead)
        log_revive(table->log, blob->place, blob->bytes);
    blob->is_dead = false;
    note_replaced(table, (BlobSpot){blob->place, blob->bytes});
}

void blob_table_age(BlobTable *table) {
    size_t kept = 0;
    if (!table)
        return;
    lock_take(&table->lock);
    for (size_t i = 0; i < table->replaced.len; i++) {
        Replaced replaced = table->replaced.at[i];
        if (++replaced.age < BLOB_REPLACED_AGES)
            table->replaced.at[kept++] = replaced;
        else
            log_drop_dead(table->log, replaced.place, replaced.bytes);
    }
    table->replaced.len = kept;
    lock_give(&table->lock);
}

void blob_offer(BlobTable *table, Blob *blob, BlobSpot spot, bool instead) {
    lock_take(&table->lock);
    BlobSpot before = {blob->place, blob->bytes};
    bool is_better = spot.place > before.place && (instead || blob->is_damaged || blob->is_suspect);
    bool is_taken = !before.place || is_better;
    if (is_taken && before.place)
        replace(table, blob);
    if (before.place && before.place != spot.place) {
        log_note_copy(table->log, is_taken ? before.place : spot.place, LOG_TRACE_BLOB);
        if (blob->refs == blob->retired + 1) /* only the caller needs it */
            log_note_late_copy(table->log, before.place, spot.place);
    }
    if (is_taken)
        put_at(table, blob, spot);
    if (is_taken || spot.place == before.place) {
        set_damaged(table, blob, false);
        blob->is_suspect = false;
    }
    lock_give(&table->lock);
}

void blob_suggest(BlobTable *table, Blob *blob, BlobSpot spot) {
    lock_take(&table->lock);
    if (!blob->place)
        put_at(table, blob, spot);
    lock_give(&table->lock);
}

void blob_mark_damaged(BlobTable *table, Blob *blob, LogPosition place) {
    lock_take(&table->lock);
    if (place && blob->place == place)
        set_damaged(table, blob, true);
    lock_give(&table->lock);
}

void blob_suspect(BlobTable *table, Blob *blob) {
    lock_take(&table->lock);
    blob->is_suspect = true;
    lock_give(&table->lock);
}

void blob_mark_whole(BlobTable *table, Blob *blob, LogPosition place) {
    lock_take(&table->lock);
    if (blob->place == place)
        blob->is_suspect = false;
    lock_give(&table->lock);
}

void blob_mark_dense(BlobTable *table, Blob *blob) {
    lock_take(&table->lock);
    blob->is_dense = true;
    lock_give(&table->lock);
}

BlobState blob_state(BlobTable *table, const Blob *blob) {
    lock_take(&table->lock);
    BlobState state = {.place = blob->place,
                       .bytes = blob->bytes,
                       .is_damaged = blob->is_damaged,
                       .is_suspect = blob->is_suspect,
                       .is_dense = blob->is_dense};
    lock_give(&table->lock);
    return state;
}

const uint8_t *blob_id(const Blob *blob) {
    return blob->id;
}

uint32_t blob_len(const Blob *blob) {
    return blob->key.len;
}

BlobTotals blob_table_totals(BlobTable *table) {
    lock_take(&table->lock);
    BlobTotals totals = table->totals;
    lock_give(&table->lock);
    return totals;
}
