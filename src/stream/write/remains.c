#include "stream/write/remains.h"

#include "base/mem.h"
#include "io/chore.h"
#include "stream/write/stream_parts.h"

enum { MESSAGES_PER_STEP = 4096 };

typedef struct Remains {
    Chore chore; /* first */
    Link link;   /* in StreamParts.remains */
    JetStream *js;
    Stream *stream;     /* NULL: it is gone */
    StreamBuild *build; /* a reference, as it owns a part of the indexes; NULL: none does */
    MsgIndex index;
    SubjectIndex subjects;
    uint64_t at;  /* sequence of the next one */
    bool is_over; /* by its last step */
} Remains;

static void give_back(const Remains *remains, const MsgSlot *slot) {
    size_t len = slot->subject ? subject_index_entry(&remains->subjects, slot->subject)->len : 0;
    uint64_t bytes = stream_live_bytes(len, slot->place, slot->size);
    if (remains->stream)
        stream_note_drop(remains->stream, slot->place & ~MSG_REF, bytes);
    else
        log_drop_live(journal_log(remains->js->journal), slot->place & ~MSG_REF, bytes);
}

/* True when nothing is left. */
static bool take_some(Remains *remains, uint64_t max, bool has_log) {
    MsgScan scan;
    uint64_t seq;
    const MsgSlot *slot;
    msg_scan_up(&scan, &remains->index, remains->at);
    for (; max && (slot = msg_scan_next_up(&scan, &seq)); max--) {
        if (slot->place & MSG_IN_HEAP)
            shared_unref(slot_heap(slot));
        else if (has_log && !(slot->size & MSG_UNSEEN))
            give_back(remains, slot);
        remains->at = seq + 1;
    }
    return max > 0;
}

static bool step(Chore *chore) {
    Remains *remains = (Remains *)chore;
    remains->is_over = take_some(remains, MESSAGES_PER_STEP, true);
    return remains->is_over;
}

/* Before the last step only when JetStream closes, which has no offload threads any more. */
static void end(Chore *chore) {
    Remains *remains = (Remains *)chore;
    JetStream *js = remains->js;
    (void)take_some(remains, UINT64_MAX, false);
    list_remove(&remains->link);
    msg_index_done(&remains->index);
    subject_index_done(&remains->subjects);
    if (remains->build)
        stream_build_unref(remains->build, js->home,
                           remains->is_over ? journal_offload(js->journal) : NULL);
    mem_free(remains);
}

void remains_new(Stream *stream) {
    StreamBuild *build = stream->parts->build;
    Remains *remains = mem_alloc(sizeof *remains);
    *remains = (Remains){.chore = {.owner = stream->js, .step = step, .end = end},
                         .js = stream->js,
                         .stream = stream,
                         .build = build ? stream_build_ref(build) : NULL,
                         .index = *stream->index,
                         .subjects = stream->subjects,
                         .at = msg_index_base_end(stream->index)};
    if (remains->index.aside)
        remains->index.aside->subjects = &remains->subjects;
    *stream->index = (MsgIndex){0};
    stream->subjects = (SubjectIndex){0};
    list_push_back(&stream->parts->remains, &remains->link);
    chore_begin(stream->group.home, &remains->chore);
}

void remains_orphan(Stream *stream) {
    for (Link *link; (link = list_pop_front(&stream->parts->remains));)
        CONTAINER_OF(link, Remains, link)->stream = NULL;
}
