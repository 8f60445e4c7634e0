/* A stream as a replica that installs a snapshot (journal/raft/snapshot.h). The state behind its
 * messages is that of a checkpoint (stream_save.c), without the messages and without what only this
 * store knows. */
#include "base/hash.h"
#include "journal/offline.h"
#include "stream/archive/snapshot.h"
#include "stream/consumer/hosting.h"
#include "stream/lifecycle/stream_group_ops.h"
#include "stream/source/source.h"
#include "stream/write/handoff.h"
#include "stream/write/object/object_state.h"
#include "stream/write/replica/stream_repair.h"
#include "stream/write/replica/stream_snapshot.h"
#include "stream/write/stream_group.h"

/* Leaves the messages and the config. */
static Status reset(Stream *stream) {
    hosting_release(stream);
    Status status = stream->is_started ? ERR_BUSY : stream_snapshot_reset(stream);
    if (status != OK)
        return status;
    journal_end_offline(stream->js->journal, &stream->group);
    hosting_renew_consumers(stream);
    object_states_stop(stream);
    sources_free(stream->sources);
    stream->sources = NULL;
    sources_configure(stream);
    return OK;
}

static Status begin(JournalGroup *group, uint64_t position) {
    Stream *stream = (Stream *)group;
    Status status = reset(stream);
    if (status != OK)
        return status;
    stream_end_waits(stream, WAIT_ABANDONED); /* readers must not see it in between */
    snapshot_end_all(stream, LIT("500 stream is being filled"));
    if (position == 0)
        stream_drop_all(stream, 1);
    return OK;
}

Status stream_take(JournalGroup *group, Slice state) {
    Stream *stream = (Stream *)group;
    Status status = reset(stream);
    if (status != OK)
        return status;
    const StreamState own = stream->state;
    status = stream_load_given(stream, state);
    if (status != OK) {
        stream->state = own; /* its messages may be the last copy */
        (void)reset(stream);
        return status;
    }
    stream_snapshot_settle(stream);
    if (stream->config->compression_s2)
        journal_ask_pack(stream->js->journal, true);
    return OK;
}

static uint64_t position(const JournalGroup *group) {
    return ((const Stream *)group)->state.last_seq;
}

/* A part of a snapshot may always be dropped. A new replica knows no voters until the end. */
static Status check(JournalGroup *group) {
    Stream *stream = (Stream *)group;
    stream_settle_places(stream);
    return group->snapshot_index || stream_repair_may_want_snapshot(stream)
               ? stream_repair_check(stream)
               : OK;
}

static uint64_t digest(const JournalGroup *group) {
    const Stream *stream = (const Stream *)group;
    const StreamState *state = &stream->state;
    const uint64_t facts[] = {state->first_seq, state->last_seq,     state->messages,
                              state->bytes,     state->num_subjects, (uint64_t)state->last_time_ns};
    return state->damaged || stream->unseen ? 0 : hash_checksum(facts, sizeof facts) | 1;
}

static void on_told(JournalGroup *group, uint64_t from, const Record *record) {
    if (record->type == HANDOFF_RECORD)
        handoff_on_told((Stream *)group, from, record->payload);
    else
        stream_repair_on_told(group, from, record);
}

const ReplicaSnapshotOps stream_snapshot_ops = {
    .open = stream_snapshot_open,
    .read = stream_snapshot_read,
    .close = stream_snapshot_close,
    .position = position,
    .check = check,
    .fits = stream_snapshot_fits,
    .begin = begin,
    .write = stream_snapshot_write,
    .digest = digest,
    .told = on_told,
};
