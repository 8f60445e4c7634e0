/* Moving blobs. A blob is an entry of its own, behind which all that refer to it find it. For a
 * stream with compression it is packed (blob_entry.h), by a thread of offload: it may be large. */
#include "base/mem.h"
#include "stream/compact/stream_move_private.h"
#include "stream/message/blob_entry.h"

/* Outlives the move when that ends first. */
typedef struct BlobPacking {
    OffloadJob job;   /* first */
    StreamMove *move; /* NULL: it ended */
    Candidate one;
    Record plain, packed; /* packed borrows from packer */
    Shared *owner;        /* of plain */
    BlobPacker packer;
    bool is_smaller;
} BlobPacking;

static void append(StreamMove *self, const Record *blob) {
    Record draft = *blob;
    draft.flags |= RECORD_BLOB_INSTEAD;
    draft.time_ns = stream_clock(self->stream);
    self->move->records++;
    stream_move_append(self, &draft);
}

/* NULL: it is not needed any more, or was moved for another message. */
static Blob *find(const StreamMove *self, const Candidate *one) {
    const Stream *stream = self->stream;
    const BlobUse *use = stream_blob_use(stream, one->seq);
    return use && blob_state(stream->js->blobs, use->blob).place == one->place ? use->blob : NULL;
}

/* ---- packing ---- */

static void pack_run(OffloadJob *job) {
    BlobPacking *packing = (BlobPacking *)job;
    packing->is_smaller = blob_packer_make(&packing->packer, &packing->plain, &packing->packed);
}

static void append_packed(StreamMove *self, const BlobPacking *packing) {
    GroupMove *move = self->move;
    Blob *blob = find(self, &packing->one);
    if (!blob)
        return;
    if (packing->is_smaller) {
        move->packed_bytes += record_bytes(&packing->plain);
        move->frame_bytes += record_bytes(&packing->packed);
        self->frames++;
        self->failures = 0;
        append(self, &packing->packed);
        return;
    }
    self->failures++;
    blob_mark_dense(self->stream->js->blobs, blob);
    if (move->kind == MOVE_OUT)
        append(self, &packing->plain);
}

static void packing_free(BlobPacking *packing) {
    shared_unref(packing->owner);
    blob_packer_done(&packing->packer);
    mem_free(packing);
}

static void pack_done(Worker *here, OffloadJob *job) {
    BlobPacking *packing = (BlobPacking *)job;
    StreamMove *self = packing->move;
    if (!self) {
        packing_free(packing);
        return;
    }
    self->packing = NULL;
    self->packed = packing;
    worker_run_next_turn(here, &self->task);
}

/* Takes hold. */
static void pack(StreamMove *self, const Candidate *one, const Record *plain, Shared *owner) {
    Worker *home = self->stream->group.home;
    Offload *offload = journal_offload(self->stream->js->journal);
    BlobPacking *packing = mem_zalloc(sizeof *packing);
    packing->job = (OffloadJob){.run = pack_run, .done = pack_done, .home = home};
    packing->move = self;
    packing->one = *one;
    packing->plain = *plain;
    packing->owner = owner;
    self->packing = packing;
    if (offload) {
        offload_submit(offload, &packing->job);
        return;
    }
    pack_run(&packing->job);
    pack_done(home, &packing->job);
}

void stream_move_leave_blob(StreamMove *self) {
    if (self->packing)
        self->packing->move = NULL;
    if (self->packed)
        packing_free(self->packed);
    self->packing = self->packed = NULL;
}

/* ---- reading ---- */

bool stream_move_blob(StreamMove *self, const Candidate *one) {
    Stream *stream = self->stream;
    if (self->packed) {
        append_packed(self, self->packed);
        stream_move_leave_blob(self);
        return true;
    }
    const Blob *blob = find(self, one);
    Record record;
    RecordBlob entry;
    Shared *owner;
    if (!blob)
        return true;
    BlobState state = blob_state(stream->js->blobs, blob);
    Status status = log_reader_peek(journal_reader(stream->js->journal), one->place, state.bytes,
                                    &record, &owner);
    if (status == ERR_AGAIN) {
        stream_move_fetch(self, one, state.bytes);
        return false;
    }
    if (status != OK)
        return true;
    bool is_it = blob_is_in(blob, &record, &entry);
    if (is_it && stream->config->compression_s2 && !entry.is_packed && !state.is_dense) {
        pack(self, one, &record, owner);
        return false;
    }
    if (is_it)
        append(self, &record);
    shared_unref(owner);
    return true;
}
