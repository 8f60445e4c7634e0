/* Applies a transaction to a stream's state, live and in recovery. */
#include "stream/index/packed.h"
#include "stream/write/batch/stream_batch.h"
#include "stream/write/loss/stream_outcome.h"

static void store(Stream *stream, uint64_t index, Slice members, LogPosition place, Shared *owner,
                  bool is_live) {
    const Record batch = {.payload = members};
    Record member;
    LogPosition member_place;
    for (size_t at = 0; batch_next_member(&batch, place, &at, &member, &member_place);) {
        if (member.time_ns > stream->clock_ns)
            stream->clock_ns = member.time_ns;
        if (at == record_bytes(&member) && !stream_has_markers(stream))
            stream_expire(stream, member.time_ns, UINT64_MAX, is_live);
        stream_store_member(stream, &member, stream_is_file(stream) ? member_place : 0, owner,
                            is_live);
    }
    stream->parts->transaction_last = index;
}

void stream_txn_store(Stream *stream, uint64_t index, Slice members, LogPosition place,
                      Shared *owner) {
    store(stream, index, members, place, owner, true);
}

void stream_txn_replay(Stream *stream, uint64_t index, Slice members, LogPosition place,
                       Shared *owner) {
    const Record batch = {.type = RECORD_BATCH, .payload = members};
    if (index <= stream->parts->transaction_last) {
        stream_place(&stream->group, &batch, place);
        return;
    }
    if (!owner)
        owner = shared_new(1); /* never looked at: members have a place */
    else
        shared_ref(owner);
    if (stream->unseen)
        stream_settle_places(stream);
    stream_outcome_on_transaction(stream, index);
    store(stream, index, members, place, owner, false);
    shared_unref(owner);
}

void stream_txn_lost(Stream *stream, uint64_t index, Slice members, LogPosition place,
                     Shared *owner) {
    (void)owner;
    const Record batch = {.type = RECORD_BATCH, .index = index, .payload = members};
    if (index <= stream->parts->transaction_last || place < stream->group.last_place)
        return;
    stream_lost_batch(stream, &batch, place);
    stream->parts->transaction_last = index;
}

/* --- checkpoint --- */

void stream_txn_save(Stream *stream, Buf *out) {
    if (stream->parts->transaction_last)
        packed_write_u64(out, stream->parts->transaction_last);
}

Status stream_txn_load(Stream *stream, Slice bytes) {
    return packed_read_u64(&bytes, &stream->parts->transaction_last) ? OK : ERR_CORRUPT;
}
