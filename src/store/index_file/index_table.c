#include "store/index_file/index_table.h"

#include "base/assert.h"
#include "io/io_memory.h"

enum { STATE_COLUMNS = 5, TEXT_INLINE = 128, NUMBER_BYTES_MAX = 10 };

static size_t bucket_bytes(const IndexTable *table) {
    return table->out->head.bucket_count * sizeof(IndexFileBucket);
}

void index_table_begin(IndexTable *table, IndexFileWriter *out, uint64_t count_max) {
    *table = (IndexTable){.out = out};
    out->head.bucket_count = count_max / INDEX_FILE_BUCKET_FULL + 1;
    table->buckets = (void *)io_memory_new(bucket_bytes(table));
    memset(table->buckets, 0, bucket_bytes(table)); /* so that the process's size shows it */
    index_writer_begin_section(out, INDEX_FILE_TEXTS);
}

static void put_text(IndexTable *table, Slice text) {
    IndexFileWriter *out = table->out;
    char piece[2 * NUMBER_BYTES_MAX + TEXT_INLINE];
    size_t shared = 0;

    if (table->count % INDEX_FILE_TEXT_BLOCK == 0) {
        vec_push(&table->text_index,
                 index_writer_position(out) - out->head.sections[INDEX_FILE_TEXTS].at);
        buf_clear(&table->text);
    }
    while (shared < table->text.len && shared < text.len &&
           table->text.ptr[shared] == text.ptr[shared])
        shared++;
    const size_t more = text.len - shared;
    size_t len = index_file_write_number(piece, shared);
    len += index_file_write_number(piece + len, more);
    if (more <= TEXT_INLINE) {
        memcpy(piece + len, text.ptr + shared, more);
        index_writer_put(out, piece, len + more);
    } else {
        index_writer_put(out, piece, len);
        index_writer_put(out, text.ptr + shared, more);
    }
    table->text.len = shared;
    buf_append_bytes(&table->text, text.ptr + shared, more);
}

static void put_in_bucket(IndexTable *table, uint32_t ordinal) {
    const uint64_t hash = table->hashes[ordinal % INDEX_TABLE_AHEAD];
    const uint64_t count = table->out->head.bucket_count;

    ASSERT(ordinal < count * INDEX_FILE_BUCKET_IDS);
    for (uint64_t b = index_file_bucket_of(hash, count);; b = b + 1 == count ? 0 : b + 1) {
        IndexFileBucket *bucket = &table->buckets[b];
        for (unsigned i = 0; i < INDEX_FILE_BUCKET_IDS; i++)
            if (!bucket->tags[i]) {
                bucket->tags[i] = index_file_tag_of(hash);
                bucket->ids[i] = ordinal;
                return;
            }
        bucket->passed++;
    }
}

static void put_hash(IndexTable *table, uint64_t hash) {
    const uint64_t bucket = index_file_bucket_of(hash, table->out->head.bucket_count);
    __builtin_prefetch(&table->buckets[bucket], 1);
    if (table->count >= INDEX_TABLE_AHEAD)
        put_in_bucket(table, table->count - INDEX_TABLE_AHEAD);
    table->hashes[table->count % INDEX_TABLE_AHEAD] = hash;
}

static void put_states(IndexTable *table, size_t count) {
    IndexFileStatesHead head = {.first = UINT64_MAX};
    uint8_t *widths[STATE_COLUMNS] = {&head.first_width, &head.span_width, &head.count_width,
                                      &head.link_width, &head.replaces_width};
    uint64_t columns[STATE_COLUMNS][INDEX_FILE_STATE_BLOCK];

    for (size_t i = 0; i < count; i++) {
        const IndexFileSubject *subject = &table->block[i].subject;
        head.has_empty |= subject->count == 0;
        if (subject->count && subject->first < head.first)
            head.first = subject->first;
    }
    for (size_t i = 0; i < count; i++) {
        const IndexFileSubject *subject = &table->block[i].subject;
        const IndexFileFollows *follows = &table->block[i].follows;
        columns[0][i] = subject->count ? subject->first - head.first : 0;
        columns[1][i] = subject->count ? subject->last - subject->first : 0;
        columns[2][i] = subject->count - !head.has_empty;
        columns[3][i] = follows->link ? subject->last + 1 - follows->link : 0;
        columns[4][i] = (uint32_t)(follows->replaces + 1);
    }
    vec_push(&table->state_index, table->states_written + table->states.len);
    char *begin = buf_reserve(&table->states, sizeof head + sizeof columns + INDEX_FILE_SLACK);
    char *to = begin + sizeof head;
    for (size_t column = 0; column < STATE_COLUMNS; column++) {
        uint64_t all = 0;
        for (size_t i = 0; i < count; i++)
            all |= columns[column][i];
        *widths[column] = (uint8_t)index_file_width_of(all);
        to = index_file_column_put(to, columns[column], count, *widths[column]);
    }
    memcpy(begin, &head, sizeof head);
    table->states.len += (size_t)(to - begin);
}

static void write_states(IndexTable *table) {
    if (table->states.len)
        index_writer_put(table->out, table->states.ptr, table->states.len);
    table->states_written += table->states.len;
    buf_clear(&table->states);
}

void index_table_add_text(IndexTable *table, Slice text) {
    put_text(table, text);
    put_hash(table, index_file_hash(text));
    table->count++;
}

uint32_t index_table_add_state(IndexTable *table, const IndexTableEntry *entry) {
    table->block[table->state_count % INDEX_FILE_STATE_BLOCK] = *entry;
    if (++table->state_count % INDEX_FILE_STATE_BLOCK == 0) {
        put_states(table, INDEX_FILE_STATE_BLOCK);
        if (!table->buckets)
            write_states(table);
    }
    return table->state_count - 1;
}

void index_table_end_texts(IndexTable *table) {
    IndexFileWriter *out = table->out;
    const uint32_t count = table->count;

    for (uint32_t i = count > INDEX_TABLE_AHEAD ? count - INDEX_TABLE_AHEAD : 0; i < count; i++)
        put_in_bucket(table, i);
    out->head.subject_count = count;
    index_writer_end_section(out, INDEX_FILE_TEXTS);
    index_writer_put_section(out, INDEX_FILE_TEXT_INDEX, table->text_index.at,
                             table->text_index.len * sizeof(uint64_t));
    index_writer_put_section(out, INDEX_FILE_HASH, table->buckets, bucket_bytes(table));
    io_memory_free((void *)table->buckets, bucket_bytes(table));
    table->buckets = NULL;
    buf_done(&table->text);
    vec_done(&table->text_index);
    index_writer_begin_section(out, INDEX_FILE_STATES);
}

void index_table_end(IndexTable *table) {
    IndexFileWriter *out = table->out;

    ASSERT(table->state_count == table->count || out->status != OK);
    if (table->buckets)
        index_table_end_texts(table);
    if (table->state_count % INDEX_FILE_STATE_BLOCK)
        put_states(table, table->state_count % INDEX_FILE_STATE_BLOCK);
    write_states(table);
    index_writer_end_section(out, INDEX_FILE_STATES);
    index_writer_put_section(out, INDEX_FILE_STATE_INDEX, table->state_index.at,
                             table->state_index.len * sizeof(uint64_t));
    buf_done(&table->states);
    vec_done(&table->state_index);
}
