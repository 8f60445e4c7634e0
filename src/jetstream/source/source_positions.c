#include "jetstream/source/source_positions.h"

#include <string.h>

#include "base/mem.h"
#include "jetstream/index/packed.h"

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
    memcpy(position->identity, entry->identity, SOURCE_IDENTITY_LEN);
}

void source_positions_save(const SourcePositions *positions, Buf *out) {
    if (!positions->len)
        return;
    packed_write_u64(out, positions->len);
    for (size_t i = 0; i < positions->len; i++) {
        const SourcePosition *position = &positions->at[i];
        for (int k = 0; k < 8; k++)
            buf_append_char(out, (char)(position->key >> (8 * k)));
        packed_write_u64(out, position->seq);
        buf_append_bytes(out, position->identity, SOURCE_IDENTITY_LEN);
    }
}

Status source_positions_load(SourcePositions *positions, Slice bytes) {
    uint64_t count, seq;
    source_positions_done(positions);
    if (!packed_read_u64(&bytes, &count))
        return ERR_CORRUPT;
    for (; count; count--) {
        uint64_t key = 0;
        if (bytes.len < sizeof key)
            return ERR_CORRUPT;
        for (unsigned k = 0; k < 8; k++)
            key |= (uint64_t)(uint8_t)bytes.ptr[k] << (8 * k);
        bytes = slice_from_at(bytes, sizeof key);
        if (!packed_read_u64(&bytes, &seq) || bytes.len < SOURCE_IDENTITY_LEN ||
            find(positions, key))
            return ERR_CORRUPT;
        SourcePosition *position = add(positions, key);
        position->seq = seq;
        memcpy(position->identity, bytes.ptr, SOURCE_IDENTITY_LEN);
        bytes = slice_from_at(bytes, SOURCE_IDENTITY_LEN);
    }
    return bytes.len ? ERR_CORRUPT : OK;
}
