/* The functions of write/ that lifecycle/ calls to start, change, save and free a stream. */
#pragma once

#include "stream/write/stream_propose.h"
#include "stream/write/stream_write.h"

typedef struct GroupFreeze GroupFreeze;

/* ---- stream_parts.c ---- */

void stream_parts_new(Stream *stream);
/* A new config is in place. */
void stream_parts_configure(Stream *stream);
/* Sets timers for what is due first. Cheap when nothing changed. */
void stream_arm(Stream *stream);
/* None fires until stream_arm finds the stream served. */
void stream_stop_schedules(Stream *stream);
/* An entry was applied or refused: publishers that wait go on when few are left. */
void stream_end_congestion(Stream *stream);
/* It does nothing by itself any more, nor answers what is under way. */
void stream_parts_abandon(Stream *stream);
/* The stream goes: it is not started any more; what waits or is under way ends; all is freed. */
void stream_parts_stop(Stream *stream);
void stream_parts_leave(Stream *stream);
void stream_parts_free(Stream *stream);

/* ---- entries ---- */

/* What a schedule makes (RECORD_FIRED). */
void stream_apply_fired(Stream *stream, const Entry *entry);
void stream_apply_batch(Stream *stream, const Entry *entry);
void stream_apply_delete(Stream *stream, const Record *record, ApiCall *call);
/* False: it is to be applied again, as there is more to remove (never unless is_live). */
bool stream_apply_purge(Stream *stream, const Record *record, ApiCall *call, bool is_live);
/* This server has lost the leadership. If the record is a purge that it has begun to apply, that is
 * committed: the stream takes call, answers it at the end of the purge, and returns true. */
bool stream_keep_purge_call(Stream *stream, const Record *record, ApiCall *call);
/* config_retry.c: proposes a config; its entry was refused, or applied. */
void stream_append_config(Stream *stream, Slice json, ApiCall *call);
void stream_retry_config(Stream *stream, Slice json);
void stream_config_completed(Stream *stream);
/* Puts all consumers into the log, if they decide under that config which messages stay. */
void stream_log_consumers_for(Stream *stream, const StreamConfig *config);
/* One is in flight, or will be proposed again. */
bool stream_awaits_config(const Stream *stream);
/* The newest one in flight has the hash of config. */
bool stream_has_proposed_config(const Stream *stream, const StreamConfig *config);
/* stream_lost.c, GroupOps.lost. */
void stream_lost(JournalGroup *group, const Record *record, LogPosition place);
/* A damaged message of which nothing is known takes the next sequence. */
void stream_add_lost(Stream *stream);
/* Such messages take all sequences up to that one, which is logged. */
void stream_lose_upto(Stream *stream, uint64_t last_seq);
/* A part of the transaction that has batch->index in the catalog. */
void stream_lost_batch(Stream *stream, const Record *batch, LogPosition place);

/* ---- checkpoints ---- */

/* How messages are saved. from: those below it are in index files, of which the newest has that
 * generation (0: there is none). is_frozen: that one is being made, and stream_state_add_layout
 * follows. */
typedef struct MessagesForm {
    uint64_t generation, from;
    Slice layout; /* index_layout.h */
    bool is_frozen;
} MessagesForm;
/* As it stands, on its index files or without any. */
MessagesForm stream_form_now(const Stream *stream);
/* Completes a state that was saved before its index file was written. */
void stream_state_add_layout(Buf *state, const IndexStack *stack);

/* As GroupOps.index_files. */
IndexFileList stream_state_index_files(Slice state);

/* stream_state.c: all but the consumers and what features keep. Without a form only the number of
 * messages is saved: a snapshot brings them. */
void stream_state_save(Stream *stream, const MessagesForm *form, Buf *out);
typedef struct StateHead {
    uint64_t version;
    StreamConfig *config; /* owned */
    Slice last_msg_id, layout;
    bool is_of_snapshot;
} StateHead;
MUST_CHECK Status stream_state_load_head(Stream *stream, Slice *from, StateHead *out_head);
/* With the config in place. */
MUST_CHECK Status stream_state_load_messages(Stream *stream, const StateHead *head, Slice *from);

/* Writes the whole state while an index file is built (stream_build.h): as of now, but for the
 * consumers, who are saved in steps (consumer_set_save_one); then the end makes one of it. */
typedef struct StateSaver {
    void (*begin)(Stream *stream, const MessagesForm *form, Buf *out, Buf *out_tail);
    void (*end)(Stream *stream, Buf *out, const Buf *tail);
} StateSaver;
/* As GroupOps.freeze. */
bool stream_build_begin(Stream *stream, GroupFreeze *freeze, const StateSaver *saver);

void stream_dues_save(Stream *stream, Buf *out);
MUST_CHECK Status stream_dues_load(Stream *stream, Slice bytes);
void stream_txn_save(Stream *stream, Buf *out);
MUST_CHECK Status stream_txn_load(Stream *stream, Slice bytes);
/* Records that are not needed any more get older. */
void stream_age_drops(Stream *stream);

/* stream_places.c: GroupOps.place. */
void stream_place(JournalGroup *group, const Record *record, LogPosition place);
/* For JournalGroup.last_place. O(messages) while some are unseen, else O(1). */
LogPosition stream_last_place(const Stream *stream);
/* The last record of the checkpoint came, or will never come. */
void stream_settle_places(Stream *stream);

/* All that is live or waits for checkpoints: for a stream that is deleted. */
void stream_drop_log_bytes(Stream *stream);
