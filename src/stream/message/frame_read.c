#include "stream/message/frame_read.h"

#include <string.h>

#include "base/mem.h"
#include "stream/message/stream_read.h"

enum {
    FRAME_CACHE_LEN = 64,
    FRAME_CACHE_BYTES = 4 * 1024 * 1024, /* of records */
    BLOB_KEPT_MAX = FRAME_CACHE_BYTES / 4,
};

typedef struct CachedFrame {
    LogPosition place;
    Frame frame; /* of a packed blob: its payload, no records */
} CachedFrame;

struct FrameCache {
    CachedFrame at[FRAME_CACHE_LEN]; /* most recently used first */
    size_t len, bytes;
};

static FrameCache *frame_cache_new(void) {
    return mem_zalloc(sizeof(FrameCache));
}

static void drop_last(FrameCache *cache) {
    Frame *frame = &cache->at[--cache->len].frame;
    cache->bytes -= shared_len(frame->raw);
    frame_done(frame);
}

void frame_cache_free(FrameCache *cache) {
    while (cache && cache->len)
        drop_last(cache);
    mem_free(cache);
}

static const Frame *find(FrameCache *cache, LogPosition place) {
    for (size_t i = 0; i < cache->len; i++) {
        if (cache->at[i].place != place)
            continue;
        CachedFrame found = cache->at[i];
        memmove(cache->at + 1, cache->at, i * sizeof *cache->at);
        cache->at[0] = found;
        return &cache->at[0].frame;
    }
    return NULL;
}

/* Takes frame. */
static const Frame *add(FrameCache *cache, LogPosition place, Frame frame) {
    size_t bytes = shared_len(frame.raw);
    while (cache->len &&
           (cache->len == FRAME_CACHE_LEN || cache->bytes + bytes > FRAME_CACHE_BYTES))
        drop_last(cache);
    memmove(cache->at + 1, cache->at, cache->len++ * sizeof *cache->at);
    cache->at[0] = (CachedFrame){place, frame};
    cache->bytes += bytes;
    return &cache->at[0].frame;
}

static FrameCache *cache_of(const Stream *stream) {
    JetStream *js = stream->js;
    if (!js->frames)
        js->frames = frame_cache_new();
    return js->frames;
}

Shared *stream_kept_blob(Stream *stream, LogPosition place) {
    const Frame *frame = find(cache_of(stream), place);
    return frame && !frame->count ? shared_ref(frame->raw) : NULL;
}

void stream_keep_blob(Stream *stream, LogPosition place, Shared *payload) {
    if (shared_len(payload) <= BLOB_KEPT_MAX)
        (void)add(cache_of(stream), place, (Frame){.raw = shared_ref(payload)});
}

static LogReader *reader_of(const Stream *stream) {
    return journal_reader(stream->js->journal);
}

static Status peek_frame(Stream *stream, LogPosition place, const Frame **out_frame) {
    FrameCache *cache = cache_of(stream);
    Record entry;
    Shared *owner;
    Frame frame;
    *out_frame = find(cache, place);
    if (*out_frame)
        return OK;
    Status status = log_reader_peek(reader_of(stream), place, 0, &entry, &owner);
    if (status != OK)
        return status;
    status = entry.group == stream->group.id ? frame_open(&entry, &frame) : ERR_CORRUPT;
    shared_unref(owner);
    if (status == OK)
        *out_frame = add(cache, place, frame);
    return status;
}

/* bytes 0: not known. */
static Status read_member(const Frame *frame, uint64_t seq, size_t bytes, Record *out_record,
                          Shared **out_owner) {
    const FrameRecord *at = frame_find(frame, seq);
    if (!at || (bytes && at->bytes != bytes) || !frame_record(frame, at, out_record))
        return ERR_CORRUPT;
    *out_owner = shared_ref(frame->raw);
    return OK;
}

Status stream_peek_record(Stream *stream, uint64_t seq, LogPosition place, size_t bytes,
                          Record *out_record, Shared **out_owner) {
    const Frame *frame;
    if (!(place & LOG_POSITION_FRAME))
        return log_reader_peek(reader_of(stream), place, bytes, out_record, out_owner);
    Status status = peek_frame(stream, log_position_of_frame(place), &frame);
    return status == OK ? read_member(frame, seq, bytes, out_record, out_owner) : status;
}

Status stream_look_record(Stream *stream, uint64_t seq, LogPosition place, Record *out_record,
                          Shared **out_owner) {
    if (place & LOG_POSITION_FRAME)
        return stream_peek_record(stream, seq, place, 0, out_record, out_owner);
    return log_reader_look(reader_of(stream), place, out_record, out_owner);
}

void stream_fetch_record(Stream *stream, LogPosition place, size_t bytes,
                         void (*done)(void *cookie, Status status), void *cookie) {
    if (place & LOG_POSITION_FRAME)
        log_reader_fetch(reader_of(stream), log_position_of_frame(place), 0, done, cookie);
    else
        log_reader_fetch(reader_of(stream), place, bytes, done, cookie);
}

Status stream_fetch_record_now(Stream *stream, LogPosition place, size_t bytes) {
    Record record;
    Shared *owner;
    bool is_framed = place & LOG_POSITION_FRAME;
    Status status =
        log_reader_read(reader_of(stream), is_framed ? log_position_of_frame(place) : place,
                        is_framed ? 0 : bytes, &record, &owner);
    if (status == OK)
        shared_unref(owner);
    return status;
}
