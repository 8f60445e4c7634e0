/* IndexTable: writes the subjects of an index file: their texts, their hash and their entries.
 * Private to index_file/. */
#pragma once

#include "store/index_file/index_writer.h"

enum { INDEX_TABLE_AHEAD = 32 }; /* buckets are prefetched so many subjects before their turn */

typedef struct IndexTableEntry {
    IndexFileSubject subject;
    IndexFileFollows follows;
} IndexTableEntry;

typedef struct IndexTable {
    IndexFileWriter *out;
    uint32_t count, state_count;
    Buf text; /* the last one */
    VEC(uint64_t) text_index;
    IndexFileBucket *buckets;                      /* NULL: the texts have ended */
    uint64_t hashes[INDEX_TABLE_AHEAD];            /* of the last subjects */
    IndexTableEntry block[INDEX_FILE_STATE_BLOCK]; /* that is being filled */
    Buf states;                                    /* the blocks before it that are not written */
    uint64_t states_written;
    VEC(uint64_t) state_index;
} IndexTable;

/* At most count_max subjects follow, in the order of their bytes. */
void index_table_begin(IndexTable *table, IndexFileWriter *out, uint64_t count_max);
/* Each subject has a text and a state. The second returns its ordinal. */
void index_table_add_text(IndexTable *table, Slice text);
uint32_t index_table_add_state(IndexTable *table, const IndexTableEntry *entry);
/* Optional: writes and frees the hash. States that are added afterwards take no memory. */
void index_table_end_texts(IndexTable *table);
/* Writes the other sections, and frees what the table holds. */
void index_table_end(IndexTable *table);
