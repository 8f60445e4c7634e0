#include "proto/filestore_index.h"

#include "base/bytes.h"
#include "base/sort.h"
#include "proto/archive_private.h"

enum {
    INDEX_MAGIC = 11,
    INDEX_VERSION_TTLS = 2,
    INDEX_VERSION_SCHEDULES = 3,
    INDEX_VERSION_LAST_BLOCKS = 4,
    SET_MAGIC = 22,
    SET_HEAD_BYTES = 10,
    WORD_BITS = 64,
};

/* What is left of the bytes; a failure sticks. */
typedef struct Input {
    Slice rest;
    Status status;
} Input;

static uint64_t cut(Input *input) {
    uint64_t value = 0;
    if (input->status == OK)
        input->status = archive_cut_uvarint(&input->rest, &value);
    return value;
}

static int64_t cut_signed(Input *input) {
    int64_t value = 0;
    if (input->status == OK)
        input->status = archive_cut_varint(&input->rest, &value);
    return value;
}

static Slice cut_bytes(Input *input, uint64_t len) {
    if (input->status == OK && len > input->rest.len)
        input->status = ERR_CORRUPT;
    if (input->status != OK)
        return (Slice){0};
    Slice bytes = slice_first(input->rest, (size_t)len);
    input->rest = slice_from_at(input->rest, (size_t)len);
    return bytes;
}

static unsigned set_words(Slice set) {
    return set.ptr[1] == 1 ? 64 : 32;
}

static size_t node_bytes(unsigned words) {
    return (words + 1) * sizeof(uint64_t) + sizeof(uint16_t);
}

static Slice cut_set(Input *input) {
    Slice head = input->rest;
    if (input->status == OK && (head.len < SET_HEAD_BYTES || head.ptr[0] != SET_MAGIC ||
                                head.ptr[1] < 1 || head.ptr[1] > 2))
        input->status = ERR_CORRUPT;
    if (input->status != OK)
        return (Slice){0};
    uint64_t nodes = bytes_get_u32(head.ptr + 2);
    return cut_bytes(input, SET_HEAD_BYTES + nodes * node_bytes(set_words(head)));
}

static void skip_subjects(Input *input, unsigned version) {
    for (uint64_t count = cut(input); count && input->status == OK; count--) {
        uint64_t len = cut(input);
        if (len == 0)
            continue;
        (void)cut_bytes(input, len);
        uint64_t messages = cut(input);
        (void)cut(input);
        if (messages > 1 || version >= INDEX_VERSION_LAST_BLOCKS)
            (void)cut(input);
    }
}

static void read_blocks(Input *input, unsigned version, FilestoreIndex *index) {
    for (uint64_t count = cut(input); count && input->status == OK; count--) {
        FilestoreBlock block = {.number = (uint32_t)cut(input)};
        (void)cut(input);
        block.first_seq = cut(input);
        (void)cut_signed(input);
        block.last_seq = cut(input);
        (void)cut_signed(input);
        uint64_t deleted = cut(input);
        if (version >= INDEX_VERSION_TTLS)
            (void)cut(input);
        if (version >= INDEX_VERSION_SCHEDULES)
            (void)cut(input);
        if (deleted)
            block.deleted = cut_set(input);
        if (input->status == OK)
            vec_push(&index->blocks, block);
    }
}

void filestore_index_done(FilestoreIndex *index) {
    vec_done(&index->blocks);
}

Status filestore_index_parse(Slice bytes, FilestoreIndex *out_index) {
    FilestoreIndex index = {0};
    if (bytes.len < 2 || bytes.ptr[0] != INDEX_MAGIC)
        return ERR_CORRUPT;
    unsigned version = (uint8_t)bytes.ptr[1];
    if (version == 0 || version > INDEX_VERSION_LAST_BLOCKS)
        return ERR_VERSION;
    Input input = {.rest = slice_from_at(bytes, 2)};
    index.messages = cut(&input);
    (void)cut(&input);
    index.first_seq = cut(&input);
    (void)cut_signed(&input);
    index.last_seq = cut(&input);
    index.last_ns = cut_signed(&input);
    skip_subjects(&input, version);
    read_blocks(&input, version, &index);
    index.last_block = (uint32_t)cut(&input);
    Slice sum = cut_bytes(&input, FILESTORE_SUM_BYTES);
    if (input.status != OK) {
        filestore_index_done(&index);
        return ERR_CORRUPT;
    }
    index.last_sum = bytes_get_u64(sum.ptr);
    *out_index = index;
    return OK;
}

/* ---- sets ---- */

static int by_first(const void *a, const void *b) {
    uint64_t left = bytes_get_u64(*(const char *const *)a),
             right = bytes_get_u64(*(const char *const *)b);
    return (left > right) - (left < right);
}

void filestore_set_done(FilestoreSet *set) {
    vec_done(&set->nodes);
}

void filestore_set_load(FilestoreSet *set, Slice bytes) {
    vec_clear(&set->nodes);
    if (bytes.len < SET_HEAD_BYTES)
        return;
    set->words = set_words(bytes);
    size_t step = node_bytes(set->words);
    for (size_t at = SET_HEAD_BYTES; at + step <= bytes.len; at += step)
        vec_push(&set->nodes, bytes.ptr + at);
    sort_vec(&set->nodes, by_first);
}

bool filestore_set_has(const FilestoreSet *set, uint64_t seq) {
    size_t from = 0, to = set->nodes.len; /* the last node that begins at seq or before is in it */
    while (to - from > 1) {
        size_t middle = from + (to - from) / 2;
        if (bytes_get_u64(set->nodes.at[middle]) <= seq)
            from = middle;
        else
            to = middle;
    }
    if (from == to)
        return false;
    const char *node = set->nodes.at[from];
    uint64_t first = bytes_get_u64(node), bit = seq - first;
    if (seq < first || bit >= (uint64_t)set->words * WORD_BITS)
        return false;
    uint64_t word = bytes_get_u64(node + sizeof first + bit / WORD_BITS * sizeof word);
    return word >> (bit % WORD_BITS) & 1;
}
