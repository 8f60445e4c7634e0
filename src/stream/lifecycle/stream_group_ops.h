/* A stream as a group of the journal. Private to lifecycle/ and tests. */
#pragma once

#include "stream/lifecycle/stream_lifecycle.h"

extern const GroupOps stream_group_ops;

/* A config is in place of the old one, which the caller gives to sources_release_config. */
MUST_CHECK StreamConfig *stream_take_config(Stream *stream, StreamConfig *config);

/* stream_save.c */
void stream_save(JournalGroup *group, Buf *out);
bool stream_freeze(JournalGroup *group, GroupFreeze *freeze);
MUST_CHECK Status stream_load(JournalGroup *group, Slice state);
void stream_give(JournalGroup *group, Buf *out);
MUST_CHECK Status stream_load_given(Stream *stream, Slice state);

/* stream_replica.c */
extern const struct ReplicaSnapshotOps stream_snapshot_ops;
MUST_CHECK Status stream_take(JournalGroup *group, Slice state);
