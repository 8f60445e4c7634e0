#include "stream/write/expiry/marker_store.h"

#include "base/log.h"
#include "io/disk.h"
#include "journal/store_memory.h"
#include "store/log/log_space.h"
#include "stream/write/expiry/expiry_entry.h"
#include "stream/write/stream_parts.h"

enum {
    /* A marker takes about so much in a checkpoint, beside its subject. */
    SAVED_BYTES = 160,
    /* The markers that a checkpoint holds take at most this share of the free memory and of the
     * room. Two checkpoints are kept, and the heap has each marker several times while a third is
     * made. */
    SAVED_SHARE = 16,
};

/* The log measures its volume only after recovery. */
static uint64_t room_bytes(Stream *stream) {
    Journal *journal = stream->js->journal;
    uint64_t *start_room = &stream->parts->expiry.start_room;

    if (stream->js->api)
        return journal_health(journal) == OK ? log_room(journal_log(journal)) : 0;
    if (!*start_room && disk_free_bytes(journal_index_folder(journal, stream->group.id).store_dir,
                                        start_room, &(uint64_t){0}) != OK)
        *start_room = UINT64_MAX;
    return *start_room;
}

/* Recovery does not know the cluster's level yet. */
static uint64_t marker_saved_max(const Stream *stream) {
    return stream->js->api && jetstream_has_level(stream->js, CAPACITY_LEVEL)
               ? journal_saved_markers_max(stream->js->journal)
               : UINT64_MAX;
}

/* A marker that checkpoints hold outlasts the loss of an index file, and earlier releases can read
 * it. So it is derived only if there are many. */
static bool is_derived(Stream *stream, size_t subject_len) {
    const Journal *journal = stream->js->journal;
    const uint64_t count = stream->parts->heap_count;
    const uint64_t bytes = count * (SAVED_BYTES + subject_len) * SAVED_SHARE;

    if (!stream_is_file(stream) || count >= marker_saved_max(stream))
        return true;
    return count >= journal_markers_per_entry(journal) &&
           (bytes > journal_memory_room(journal).for_reads || bytes > room_bytes(stream));
}

static void warn_if_pinned(const Stream *stream) {
    if (stream_is_file(stream) && !marker_runs_end(stream) &&
        !jetstream_has_level(stream->js, CAPACITY_LEVEL))
        LOG_WARNING("too many markers of expired messages for the format of earlier releases",
                    "account=%.*s stream=%.*s "
                    "next=\"no data is lost; to go back to an earlier release, wait until the "
                    "markers have expired\"",
                    SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)));
}

void marker_store(Stream *stream, Slice subject, int64_t now_ns, bool is_live) {
    Buf headers = {0};
    PubHeaders ask;
    StoredMsg stored;

    if (stream_passes_by(stream, subject))
        return;
    marker_write_headers(stream, stream->config->subject_delete_marker_ttl_ns, &headers);
    pub_headers_parse(buf_slice(&headers), &ask);
    const StoreMsg marker = {.subject = subject,
                             .headers = buf_slice(&headers),
                             .ask = &ask,
                             .time_ns = now_ns,
                             .is_derived = is_derived(stream, subject.len)};
    if (marker.is_derived)
        warn_if_pinned(stream);
    expiry_count_marker(stream, subject.len);
    if (stream_store(stream, &marker, &stored) && is_live) {
        Shared *owner = marker.is_derived ? heap_msg_new(subject, marker.headers, (Slice){0})
                                          : shared_ref(stored.owner);
        heap_msg_get(owner, &stored);
        consumer_set_on_stored(stream->serving, &stored);
        shared_unref(owner);
    }
    buf_done(&headers);
}

/* False: it is not the marker that the stream would make today. */
static bool add_to_runs(Stream *stream, const StoredMsg *msg) {
    const int64_t ttl_ns = stream->config->subject_delete_marker_ttl_ns;
    Buf headers = {0};
    PubHeaders ask;

    marker_write_headers(stream, ttl_ns, &headers);
    const bool is_same = !msg->payload.len && slice_equal(buf_slice(&headers), msg->headers);
    buf_done(&headers);
    if (!is_same)
        return false;
    warn_if_pinned(stream);
    pub_headers_parse(msg->headers, &ask);
    (void)marker_runs_add(stream, msg->seq, stream_ttl_flags(&ask, msg->time_ns, &(uint32_t){0}),
                          ttl_ns);
    return true;
}

/* An earlier release may have saved more markers than the next checkpoint has memory or room for.
 */
uint64_t marker_place_loaded(Stream *stream, const StoredMsg *msg) {
    if (msg->seq >= marker_runs_end(stream) && is_derived(stream, msg->subject.len) &&
        add_to_runs(stream, msg))
        return MSG_IN_HEAP;
    stream->parts->heap_count++;
    return heap_place(heap_msg_new(msg->subject, msg->headers, msg->payload));
}
