#include "takeover/nats_live.h"

#include <stdlib.h>

#include "base/sort.h"
#include "proto/headers.h"
#include "proto/timefmt.h"

void nats_live_done(NatsLive *live) {
    vec_done(&live->removed);
    map_done(&live->rolled_up);
    buf_done(&live->batch);
    if (live->arena)
        arena_free(live->arena);
    live->arena = NULL;
}

static void roll_up(NatsLive *live, const FilestoreRecord *message) {
    Slice how;
    if (!message->headers.len || !header_get(message->headers, LIT("Nats-Rollup"), &how))
        return;
    if (!slice_equal_ignoring_case(how, LIT("sub"))) {
        live->floor_seq = message->seq;
        return;
    }
    if (!live->arena)
        live->arena = arena_new();
    uint64_t *seq = map_get(&live->rolled_up, message->subject);
    if (!seq) {
        seq = arena_alloc(live->arena, sizeof *seq);
        (void)map_put(&live->rolled_up, arena_copy(live->arena, message->subject), seq);
    }
    *seq = message->seq;
}

/* A batch is stored whole, or nobody was told that it is. */
static void note_batch(NatsLive *live, const FilestoreRecord *message) {
    Slice id, commit;
    bool is_open = message->headers.len &&
                   header_get(message->headers, LIT("Nats-Batch-Id"), &id) &&
                   !header_get(message->headers, LIT("Nats-Batch-Commit"), &commit);
    if (!is_open) {
        live->batch_seq = 0;
    } else if (!live->batch_seq || !slice_equal(buf_slice(&live->batch), id)) {
        live->batch_seq = message->seq;
        buf_clear(&live->batch);
        buf_append(&live->batch, id);
    }
}

void nats_live_note(NatsLive *live, const FilestoreRecord *record) {
    if (record->seq > live->last_seq) {
        live->last_seq = record->seq;
        live->last_ns = TIME_ZERO;
    }
    if (record->seq == live->last_seq && record->time_ns != TIME_ZERO && record->time_ns > 0)
        live->last_ns = record->time_ns;
    if (record->kind == FILESTORE_REMOVED)
        vec_push(&live->removed, record->seq);
    if (record->kind != FILESTORE_MESSAGE)
        return;
    if (!live->first_message_seq)
        live->first_message_seq = record->seq;
    live->last_message_seq = record->seq;
    if (live->rolls_up)
        roll_up(live, record);
    if (live->has_batches)
        note_batch(live, record);
}

void nats_live_close(NatsLive *live) {
    sort_vec(&live->removed, compare_u64);
    if (live->last_seq > live->last_message_seq) /* the rest of the batch came, and was removed */
        live->batch_seq = 0;
}

bool nats_live_has(const NatsLive *live, const FilestoreRecord *message) {
    if (message->seq < live->floor_seq || (live->batch_seq && message->seq >= live->batch_seq) ||
        (live->removed.len && bsearch(&message->seq, live->removed.at, live->removed.len,
                                      sizeof *live->removed.at, compare_u64)))
        return false;
    const uint64_t *rolled_up =
        live->rolled_up.len ? map_get(&live->rolled_up, message->subject) : NULL;
    return !rolled_up || message->seq >= *rolled_up;
}
