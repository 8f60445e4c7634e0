/* StoreSpace: applies the SpaceBudget to a store. It tells the log its limits, drives the cleaner
 * while room is tight, and decides whether publishes pass, wait or are refused. */
#pragma once

#include "journal/journal.h"
#include "journal/space_budget.h"
#include "store/index_file/index_stack_write.h"

/* On the group's home: new messages should wait, until cleaning has made room, a checkpoint has
 * freed memory, or followers have taken the bytes in flight. Nobody announces the end: ask again
 * after SPACE_POLL_MS. */
bool journal_delays_messages(const Journal *journal, const JournalGroup *group,
                             uint64_t in_flight_bytes);
enum { SPACE_POLL_MS = 5 };
/* A message was stored, which the next index file will have. new_subject_bytes: the length of its
 * subject, or 0 if that file has the subject already. */
void journal_count_index(Journal *journal, uint64_t new_subject_bytes);
/* What a merge of index files may take of the checkpoint that is being made. Any worker. */
IndexRoom journal_index_room(const Journal *journal);

/* journal_health for clients and operators: a log that has failed for lack of space is full. */
Status journal_shown_health(const Journal *journal);
/* What frees space. The marker of a deleted key can be as large as the value was. */
#define STORE_DELETE_REMEDY                                                                        \
    "delete data. `nats stream report` shows the largest streams, and `nats stream purge STREAM "  \
    "--keep N` removes old messages. Purge a key-value bucket as its stream KV_<name>, since "     \
    "deleting small keys frees nothing. In an object bucket, delete objects instead"
#define STORE_SPACE_REMEDY "enlarge the volume, or " STORE_DELETE_REMEDY

/* --- for journal/ --- */

typedef struct StoreSpace StoreSpace;

StoreSpace *store_space_new(JournalStore *store);
void store_space_free(StoreSpace *space);

/* On all[0]: before the log starts, and at each submit step. */
void store_space_plan(StoreSpace *space);
void store_space_consider(StoreSpace *space);
/* On all[0]: the facts of the budget. */
void store_space_note_segments(StoreSpace *space, uint64_t live, uint64_t largest);
void store_space_note_checkpoint(StoreSpace *space, uint64_t bytes, uint64_t merge_bytes,
                                 uint64_t owed_bytes);
/* On all[0]. At the end, its merges have written what they claimed. */
void store_space_begin_checkpoint(StoreSpace *space);
void store_space_end_checkpoint(StoreSpace *space, Status status);
/* On all[0]: a round of cleaning is to write so much; it will give so much more than it took. */
void store_space_begin_round(StoreSpace *space, uint64_t bytes);
void store_space_end_round(StoreSpace *space, uint64_t gain);

/* On each worker, at its submit step. */
void store_space_end_turn(Journal *journal);

/* The rest is for any thread. */
SpaceBudget store_space_budget(const StoreSpace *space);
/* Room is tight, and all[0] has not noticed. */
bool store_space_is_unwatched(const StoreSpace *space);
/* Publishes are refused. */
bool store_space_is_full(const StoreSpace *space);
/* Publishes wait for the cleaner or a checkpoint. In a full store that concerns delete markers. */
bool store_space_delays(const StoreSpace *space);
/* An index file was put off, and the next checkpoint would have room for its merge. */
bool store_space_fits_merge(const StoreSpace *space);
/* Publishes are refused, or wait. */
bool store_space_is_low(const StoreSpace *space);
/* is_small: as in journal_append. */
bool store_space_admits(const StoreSpace *space, const Record *draft, bool is_small);
/* What a round of cleaning may write beside publishers, and without the room for merges. */
uint64_t store_space_for_moves(const StoreSpace *space);
