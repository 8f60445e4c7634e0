#include "stream/write/loss/index_rebuild.h"

#include <stdlib.h>

#include "base/log.h"
#include "base/sort.h"
#include "io/disk.h"
#include "journal/store_memory.h"
#include "store/format/path.h"
#include "store/index_file/index_parity.h"
#include "store/index_file/index_positions.h"
#include "stream/index/msg_base.h"
#include "stream/message/derived_markers.h"
#include "stream/write/stream_parts.h"

/* Times journal_inline_max: a quarter of the messages that may come between two checkpoints. */
enum { HEAP_FACTOR = 32 };

/* The next checkpoints remove what stays. */
static void remove_file(IndexFolder folder, uint64_t generation) {
    CLEANUP(path_free) char *path = index_folder_path(folder, generation);
    CLEANUP(path_free) char *parity = index_parity_path(folder, generation);

    if (disk_remove(path) != OK || disk_remove(parity) != OK)
        LOG_DEBUG("index file or its parity not removed", "path=%s", path);
}

/* Several small files take more than one large one, and each has its parity. */
static bool has_room_beside(IndexFolder folder, const IndexFileList *old) {
    uint64_t old_bytes = 0, bytes, free_bytes, total;

    for (size_t i = 0; i < old->len; i++) {
        CLEANUP(path_free) char *path = index_folder_path(folder, old->at[i]);
        old_bytes += path_file_bytes(path, &bytes) == OK ? bytes : 0;
    }
    return disk_free_bytes(folder.dir, &free_bytes, &total) != OK || free_bytes / 2 >= old_bytes;
}

static void ignore_position(void *cookie, uint64_t seq, LogPosition place) {
}

/* Only the positions of the old files are needed, also by the next start after a crash. */
static void make_room(IndexFolder folder, const IndexFileList *old) {
    for (size_t i = 0; i < old->len; i++) {
        CLEANUP(path_free) char *positions = index_positions_path(folder, old->at[i]);
        if (index_file_read_copied_places(positions, ignore_position, NULL) == 0)
            remove_file(folder, old->at[i]);
    }
}

IndexRebuild index_rebuild_begin(Stream *stream, const IndexFileList *old) {
    const IndexFolder folder = journal_index_folder(stream->js->journal, stream->group.id);

    /* Derived markers are in no positions file, and the kept checkpoints still need them. */
    if (!marker_runs_end(stream) && !has_room_beside(folder, old) &&
        disk_sync_dir(folder.store_dir) == OK)
        make_room(folder, old);
    return (IndexRebuild){.stream = stream,
                          .log = journal_begin_rebuild(stream->js->journal, &stream->group),
                          .last_time_ns = stream->created_ns};
}

/* If that fails, the messages stay on the heap until the next attempt. */
static void write_below(Stream *stream, uint64_t cut) {
    const IndexFolder folder = journal_index_folder(stream->js->journal, stream->group.id);
    const MsgBase *base = stream->index->base;
    const IndexFileList before = base ? base->stack->layout.files : (IndexFileList){0};

    stream_build_now(stream, stream->group.rebuilt_end++, cut);
    for (size_t i = 0; i < before.len; i++) /* the checkpoint still needs the earlier ones */
        if (before.at[i] >= stream->group.rebuilt_from &&
            !index_stack_has_file(stream->index->base->stack, before.at[i]))
            remove_file(folder, before.at[i]);
}

static void write_file(IndexRebuild *rebuild) {
    rebuild->in_heap = 0;
    write_below(rebuild->stream, rebuild->last_seq / MSG_PAGE_SLOTS * MSG_PAGE_SLOTS);
}

void index_rebuild_relieve_heap(JournalGroup *group) {
    Stream *stream = (Stream *)group;
    const uint64_t cut = (stream->state.last_seq + 1) / MSG_PAGE_SLOTS * MSG_PAGE_SLOTS;

    /* Removals alone may have brought many subjects onto the heap. */
    if (!stream->unseen && cut && cut >= msg_index_base_end(stream->index) &&
        stream_build_has_many_changes(stream, cut) &&
        journal_begin_index_file(stream->js->journal, group))
        write_below(stream, cut);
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

static void count_added(IndexRebuild *rebuild, uint64_t seq) {
    rebuild->last_seq = seq;
    if (++rebuild->in_heap / HEAP_FACTOR >= journal_inline_max(rebuild->stream->js->journal))
        write_file(rebuild);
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
    count_added(rebuild, seq);
}

static int compare_with_page(const void *number, const void *page) {
    return compare_u64(number, &((const IndexFilePage *)page)->number);
}

static bool find_message(const IndexFile *file, uint64_t seq, IndexFileMessage *out_message) {
    const uint64_t number = seq / INDEX_FILE_PAGE_SLOTS;
    const unsigned i = seq % INDEX_FILE_PAGE_SLOTS;
    size_t count;
    const IndexFilePage *pages = index_file_pages(file, &count);
    const IndexFilePage *page =
        count ? bsearch(&number, pages, count, sizeof *pages, compare_with_page) : NULL;

    if (!page || !index_file_bit(page->has, i))
        return false;
    index_file_message(file, page, i, out_message);
    return true;
}

bool index_rebuild_add_marker(IndexRebuild *rebuild, const IndexFile *file, uint64_t seq) {
    Stream *stream = rebuild->stream;
    IndexFileMessage marker;
    Buf subject = {0};

    if (!find_message(file, seq, &marker) || marker.subject == INDEX_FILE_NO_SUBJECT)
        return false;
    index_file_subject_text(file, marker.subject, &subject);
    const SubjectId id = subject_index_add(&stream->subjects, buf_slice(&subject));
    MsgSlot *slot = msg_index_add(stream->index, seq);
    slot->place = MSG_IN_HEAP;
    slot->time_ns = rebuild->last_time_ns = marker.time_ns;
    slot->size = marker.size;
    slot->is_tombstone = marker.is_marked;
    stream_link(stream, id, seq, slot);
    stream_count_live(stream, buf_slice(&subject), marker.size, 1);
    stream->parts->expiry.ttl_live += (marker.size & MSG_HAS_TTL) != 0;
    buf_done(&subject);
    count_added(rebuild, seq);
    return true;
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
