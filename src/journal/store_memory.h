/* StoreMemory: applies the MemoryBudget to a store. It measures the process while there is work,
 * asks for checkpoints, shrinks the caches, and decides whether publishes pass, wait or are
 * refused. A store without JournalOptions.measure_memory always has ample memory. */
#pragma once

#include "journal/journal.h"
#include "journal/memory_budget.h"

/* On the journal's home, or in recovery. */
MemoryState journal_memory_state(const Journal *journal);
/* A group that is saved by checkpoints has added so many messages to its index on the heap. */
void journal_count_stored(Journal *journal, uint64_t messages);
/* Its state in the next checkpoint has grown by a text of that length. */
void journal_count_state(Journal *journal, uint64_t bytes);
/* The worker has taken much memory in another way, so the end of its turn measures if that is due.
 */
void journal_note_memory_taken(Journal *journal);
/* A group with more changes writes an index file: journal_inline_max, or fewer if memory is short.
 */
uint64_t journal_heap_changes_max(const Journal *journal, bool has_index_file);
/* The group's messages are refused for lack of memory, here or on its other replicas. */
bool journal_lacks_memory(const Journal *journal, const JournalGroup *group);
/* The need has reached the level `last`, where even what a full server admits comes to an end.
 * This does not rely on the free memory in partly used pages. */
bool journal_is_out_of_memory(const Journal *journal);
/* For GroupOps.forget_expired on a follower, which frees nothing without an entry: its leader is
 * asked for one. bytes: what a snapshot in place of that entry would free; 0 if it is unknown. */
void journal_report_expired(JournalGroup *group, uint64_t bytes);

/* As of the last measurement. Without JournalOptions.measure_memory, the limit is UINT64_MAX. */
typedef struct MemoryRoom {
    uint64_t limit, need;
    uint64_t for_reads; /* up to the level `slow` */
    uint64_t for_merge; /* up to the level `last` */
} MemoryRoom;
MemoryRoom journal_memory_room(const Journal *journal);
/* This measures anew first, if the last measurement is not recent. */
MemoryRoom journal_measure_memory(Journal *journal);

/* --- for journal/ --- */

typedef struct StoreMemory StoreMemory;

StoreMemory *store_memory_new(JournalStore *store, const JournalOptions *options);
void store_memory_free(StoreMemory *memory);

/* At each submit step of each worker. */
void store_memory_end_turn(Journal *journal);
/* In recovery, after some entries: the groups write index files if memory is short. */
void store_memory_relieve_start(StoreMemory *memory);

/* On all[0]. True: the checkpoint would end the process, so it must not begin yet. */
bool store_memory_postpones_checkpoint(StoreMemory *memory);
/* A checkpoint begins; one of its groups has written a state of that size; it has ended, even by
 * failing. state_bytes: what the next one will take, about. */
void store_memory_begin_checkpoint(StoreMemory *memory);
void store_memory_note_state(StoreMemory *memory, uint64_t bytes);
void store_memory_end_checkpoint(StoreMemory *memory, uint64_t state_bytes);

/* The rest is for any thread. */
/* The checkpoint has just freed its states, so the need must count those of the next one. */
void store_memory_note_freed(StoreMemory *memory, uint64_t state_bytes);
MemoryState store_memory_state(const StoreMemory *memory);
MemoryBudget store_memory_budget(const StoreMemory *memory);
/* With so many bytes of its messages in flight, a group lets further ones wait. UINT64_MAX: never.
 */
uint64_t store_memory_window(const StoreMemory *memory);
/* A follower takes no more messages. is_needed: the others are no majority without it. */
bool store_memory_stops_follower(const StoreMemory *memory, bool is_needed);
