#include "stream/source/source_positions.h"

#include <string.h>

#include "base/bytes.h"
#include "base/mem.h"
#include "stream/index/packed.h"

void source_positions_done(SourcePositions *positions) {
    mem_free(positions->at);
    map64_done(&positions->by_key);
    *positions = (SourcePositions){0};
}

static SourcePosition *find(const SourcePositions *positions, uint64_t key) {
    uintptr_t place = (uintptr_t)map64_get(&positions->by_key, key);
    return place ? &positions->at[place - 1] : NULL;
}

static void note_index(SourcePositions *positions, size_t index) {
    (void)map64_put(&positions->by_key, positions->at[index].key, (void *)(uintptr_t)(index + 1));
}

const SourcePosition *source_positions_find(const SourcePositions *positions, uint64_t key) {
    return find(positions, key);
}

static SourcePosition *add(SourcePositions *positions, uint64_t key) {
    if (positions->len == positions->cap) {
        positions->cap = positions->cap ? positions->cap * 2 : 4;
        positions->at = mem_realloc(positions->at, positions->cap * sizeof *positions->at);
    }
    positions->at[positions->len] = (SourcePosition){.key = key};
    note_index(positions, positions->len);
    return &positions->at[positions->len++];
}

void source_positions_add(SourcePositions *positions, uint64_t key) {
    (void)add(positions, key);
}

void source_positions_remove(SourcePositions *positions, size_t index) {
    (void)map64_remove(&positions->by_key, positions->at[index].key);
    positions->len--;
    memmove(positions->at + index, positions->at + index + 1,
            (positions->len - index) * sizeof *positions->at);
    for (; index < positions->len; index++)
        note_index(positions, index);
}

void source_positions_set(SourcePositions *positions, const SourceEntry *entry) {
    SourcePosition *position = find(positions, entry->key);
    if (!position && positions->len == SOURCE_POSITIONS_MAX)
        source_positions_remove(positions, 0);
    if (!position)
        position = add(positions, entry->key);
    position->seq = entry->seq;
    position->time_ns = entry->time_ns;
    memcpy(position->identity, entry->identity, SOURCE_IDENTITY_LEN);
}

static uint64_t time_key(const SourcePosition *position) {
    return position->key ^ UINT64_C(1) << 63;
}

/* Release 0.1 may have evicted a position and kept its time. No key may be saved twice. */
static bool saves_time(const SourcePositions *positions, const SourcePosition *position) {
    return position->time_ns && !find(positions, time_key(position));
}

void source_positions_save(const SourcePositions *positions, Buf *out) {
    size_t rows = positions->len;
    if (!rows)
        return;
    for (size_t i = 0; i < positions->len; i++)
        rows += saves_time(positions, &positions->at[i]);
    packed_write_u64(out, rows);
    for (size_t i = 0; i < positions->len; i++) {
        const SourcePosition *position = &positions->at[i];
        bytes_append_u64(out, position->key);
        packed_write_u64(out, position->seq);
        buf_append_bytes(out, position->identity, SOURCE_IDENTITY_LEN);
        if (!saves_time(positions, position))
            continue;
        bytes_append_u64(out, time_key(position));
        packed_write_u64(out, position->seq ^ bytes_get_u64(position->identity));
        bytes_append_u64(out, (uint64_t)position->time_ns);
    }
}

Status source_positions_load(SourcePositions *positions, Slice bytes) {
    SourcePosition *last = NULL;
    uint64_t count, seq;
    source_positions_done(positions);
    if (!packed_read_u64(&bytes, &count))
        return ERR_CORRUPT;
    for (; count; count--) {
        if (bytes.len < sizeof(uint64_t))
            return ERR_CORRUPT;
        const uint64_t key = bytes_get_u64(bytes.ptr);
        bytes = slice_from_at(bytes, sizeof key);
        if (!packed_read_u64(&bytes, &seq) || bytes.len < SOURCE_IDENTITY_LEN ||
            find(positions, key))
            return ERR_CORRUPT;
        if (!last || key != time_key(last)) {
            last = add(positions, key);
            last->seq = seq;
            memcpy(last->identity, bytes.ptr, SOURCE_IDENTITY_LEN);
        } else if (seq == (last->seq ^ bytes_get_u64(last->identity))) {
            /* Otherwise release 0.1 has moved the position since. */
            last->time_ns = (int64_t)bytes_get_u64(bytes.ptr);
        }
        bytes = slice_from_at(bytes, SOURCE_IDENTITY_LEN);
    }
    return bytes.len ? ERR_CORRUPT : OK;
}
