/* StoreSpace: applies the SpaceBudget to a store. It tells the log its limits, drives the cleaner
 * while room is tight, and decides whether publishes pass, wait or are refused.
 *
 * Room is what the log can still write: the volume's free space, and the unused part of its own
 * segments. The SpaceBudget has the levels of room and the step, their unit. The forecast is the
 * part of them that coming checkpoints need (forecast.h). A full store refuses publishes.
 *
 * Any worker lowers or raises the levels when its forecast moves. all[0] alone looks at a tight
 * store, every SPACE_POLL_MS while something happens, and decides:
 *
 * - Publishes wait below the level `publish` plus a headroom. Each second of waiting halves the
 *   headroom, and half of what a round gains rebuilds it, up to the level `wanted`.
 * - The store is full when the room is below `publish` and the cleaner expects no more, or when
 *   publishes have waited for 30 s. It accepts them again a quarter of a step above `publish`.
 * - While the volume has no free space, and for 10 s more unless space is given back, the log is
 *   contended. Publishes then also wait while it makes the spares that it lacks, and it joins no
 *   files for a block. Otherwise a block that fits only into the spares, the head and the free
 *   space together has those files truncated, or waits for spares that are being removed.
 * - A checkpoint that finds no space gets a part of a spare or of the head, if it can fit at all.
 *   These loans become rarer while another program takes each of them (log_lend.c). */
#pragma once

#include "journal/forecast.h"
#include "journal/journal.h"
#include "journal/space_budget.h"
#include "store/index_file/index_stack_write.h"

/* On the group's home: new messages should wait, until cleaning has made room, a checkpoint has
 * freed memory, or followers have taken the bytes in flight. Nobody announces the end: ask again
 * after SPACE_POLL_MS. */
bool journal_delays_messages(const Journal *journal, const JournalGroup *group,
                             uint64_t in_flight_bytes);
enum { SPACE_POLL_MS = 5 };
/* Any worker. Whether a full store has room for a few writes that lead to removals. They stop a
 * step below publishes. With is_freeing they stop a step later, and still leave the forecast. */
bool journal_has_room_when_full(const Journal *journal, bool is_freeing);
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

/* Set-up, before the log starts. loaded_bytes: of the checkpoint that recovery has read. */
void store_space_start(StoreSpace *space, uint64_t loaded_bytes);
/* On all[0], at each submit step. */
void store_space_consider(StoreSpace *space);
/* On all[0]: the facts of the budget. */
void store_space_note_segments(StoreSpace *space, uint64_t live, uint64_t largest);
void store_space_note_checkpoint(StoreSpace *space, uint64_t bytes);
/* On all[0]. Its merges have written what they claimed. One that found no space gets a loan from
 * the log. */
void store_space_end_checkpoint(StoreSpace *space, Status status, uint64_t bytes);
/* On all[0]: a round of cleaning is to write so much; it will give so much more than it took. */
void store_space_begin_round(StoreSpace *space, uint64_t bytes);
void store_space_end_round(StoreSpace *space, uint64_t gain);

/* On each worker, at its submit step. */
void store_space_end_turn(Journal *journal);
/* This gives the cause of a refusal as journal_shown_health would name it. */
Status store_space_shown_cause(const Journal *journal, Status why);

/* The rest is for any thread. */
SpaceBudget store_space_budget(const StoreSpace *space);
/* Room is tight, and all[0] has not noticed. */
bool store_space_is_unwatched(const StoreSpace *space);
/* Publishes are refused. */
bool store_space_is_full(const StoreSpace *space);
/* Publishes wait for the cleaner or a checkpoint. In a full store that concerns delete markers. */
bool store_space_delays(const StoreSpace *space);
/* What checkpoints would free in index files and in their own files. */
uint64_t store_space_stale_bytes(const StoreSpace *space);
/* Publishes are refused, or wait. */
bool store_space_is_low(const StoreSpace *space);
/* is_small: as in journal_append. */
bool store_space_admits(const StoreSpace *space, const Record *draft, bool is_small);
/* What a round of cleaning may write beside publishers, and without the room of the forecast. */
uint64_t store_space_for_moves(const StoreSpace *space);
