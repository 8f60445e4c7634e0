#include "jetstream/stream/loss/index_rebuild.h"

#include "io/disk.h"
#include "jetstream/index/msg_base.h"
#include "jetstream/stream/stream_parts.h"
#include "store/format/path.h"

/* Times journal_inline_max: a quarter of the messages that may come between two checkpoints. */
enum { HEAP_FACTOR = 32 };

IndexRebuild index_rebuild_begin(Stream *stream) {
    return (IndexRebuild){.stream = stream,
                          .log = journal_begin_rebuild(stream->js->journal, &stream->group),
                          .last_time_ns = stream->created_ns};
}

/* If that fails, as on a full disk, the messages stay on the heap until the next attempt. */
static void write_file(IndexRebuild *rebuild) {
    Stream *stream = rebuild->stream;
    const IndexFolder folder = journal_index_folder(stream->js->journal, stream->group.id);
    const MsgBase *base = stream->index->base;
    const IndexFileList before = base ? base->stack->layout.files : (IndexFileList){0};

    rebuild->in_heap = 0;
    stream_build_now(stream, stream->group.rebuilt_end++,
                     rebuild->last_seq / MSG_PAGE_SLOTS * MSG_PAGE_SLOTS);
    for (size_t i = 0; i < before.len; i++) {
        CLEANUP(path_free) char *path = index_folder_path(folder, before.at[i]);
        if (!index_stack_has_file(stream->index->base->stack, before.at[i]) &&
            disk_remove(path) != OK)
            return; /* the next checkpoint removes the merged files */
    }
}

static Status read_record(IndexRebuild *rebuild, uint64_t seq, LogPosition place, Record *out) {
    if (!(place & MSG_FRAME))
        return place ? log_lookup_read(rebuild->log, place & ~MSG_REF, out) : ERR_CORRUPT;
    if (rebuild->frame_at != log_position_of_frame(place)) {
        Record entry;
        frame_done(&rebuild->frame);
        rebuild->frame = (Frame){0};
        rebuild->frame_at = log_position_of_frame(place);
        Status status = log_lookup_read(rebuild->log, rebuild->frame_at, &entry);
        if (status == OK)
            status = entry.type == RECORD_FRAME ? frame_open(&entry, &rebuild->frame) : ERR_CORRUPT;
        if (status != OK)
            return status;
    }
    const FrameRecord *at = rebuild->frame.count ? frame_find(&rebuild->frame, seq) : NULL;
    return at && frame_record(&rebuild->frame, at, out) ? OK : ERR_CORRUPT;
}

static void add_lost(IndexRebuild *rebuild, uint64_t seq, LogPosition place) {
    Stream *stream = rebuild->stream;
    MsgSlot *slot = msg_index_add(stream->index, seq);

    slot->place = place;
    slot->size = MSG_DAMAGED | MSG_UNSEEN;
    slot->time_ns = rebuild->last_time_ns;
    stream_count_live(stream, (Slice){0}, slot->size, 1);
    stream->state.damaged++;
    if (rebuild->lost++ == 0)
        rebuild->first_lost = seq;
}

void index_rebuild_add(IndexRebuild *rebuild, uint64_t seq, LogPosition place) {
    Stream *stream = rebuild->stream;
    Record record;

    if (rebuild->status != OK)
        return;
    const Status status = read_record(rebuild, seq, place, &record);
    if (status != OK && status != ERR_CORRUPT) {
        rebuild->status = status;
        return;
    }
    if (status == OK && stream_load_record(stream, seq, place, &record))
        rebuild->last_time_ns = msg_index_get(stream->index, seq)->time_ns;
    else
        add_lost(rebuild, seq, place);
    rebuild->last_seq = seq;
    if (++rebuild->in_heap / HEAP_FACTOR >= journal_inline_max(stream->js->journal))
        write_file(rebuild);
}

Status index_rebuild_end(IndexRebuild *rebuild) {
    frame_done(&rebuild->frame);
    if (rebuild->status != OK)
        return rebuild->status;
    /* Further streams may be rebuilt before the first checkpoint. */
    if (rebuild->in_heap > MSG_PAGE_SLOTS &&
        rebuild->in_heap > journal_inline_max(rebuild->stream->js->journal))
        write_file(rebuild);
    stream_log_unreadable(rebuild->stream, rebuild->lost, rebuild->first_lost);
    return OK;
}
