#include "catalog/bucket_change.h"

#include "catalog/catalog.h"
#include "journal/raft/replica.h"
#include "proto/bucket.h"
#include "proto/headers.h"
#include "stream/config/s3_metadata.h"
#include "stream/config/settings.h"

/* Empty: it has none. */
static Slice header_of(const ApiCall *call, Slice name) {
    Slice value;

    return call->headers.len && bucket_is_object_stream(call->stream) &&
                   header_get(call->headers, name, &value)
               ? value
               : (Slice){0};
}

static bool is_in_time(const ApiCall *call) {
    const Slice deadline = header_of(call, BUCKET_DEADLINE_HEADER);
    uint64_t term, deadline_ns;

    return deadline.len == 0 ||
           (slice_parse_u64(deadline, &deadline_ns) == OK && clock_mono_ns() < deadline_ns &&
            slice_parse_u64(header_of(call, BUCKET_TERM_HEADER), &term) == OK &&
            term == journal_term(catalog_group(call->js->catalog)));
}

/* The catalog defers a call while an entry for its stream is in flight, so current is still the
 * config when the call's own entry is applied. */
bool bucket_change_refuse_outdated(ApiCall *call, const StreamConfig *current) {
    const Slice mark = header_of(call, BUCKET_MARK_HEADER);
    const bool was_reopened =
        mark.len && current && !slice_equal(mark, s3_metadata_get(current, S3_DELETING_KEY));

    if (is_in_time(call) && !was_reopened)
        return false;
    api_reply_error(call, api_error(BUCKET_CHANGE_OUTDATED));
    return true;
}

Slice bucket_change_key(const ApiCall *call) {
    Slice key;

    return call->headers.len && header_get(call->headers, BUCKET_KEY_HEADER, &key) &&
                   (bucket_is_object_stream(call->stream) ||
                    (is_setting_key(key) && key.ptr[0] != '_'))
               ? key
               : (Slice){0};
}

bool bucket_change_is_of_mark(const ApiCall *call) {
    return slice_equal(bucket_change_key(call), S3_DELETING_KEY);
}

/* Deletions that run at the same time share a mark. A new one is never used twice. */
StreamConfig *bucket_change_config(const ApiCall *call, const StreamConfig *current,
                                   const StreamConfig *wanted) {
    const Slice key = bucket_change_key(call), value = s3_metadata_get(wanted, key);
    StreamConfig *config = stream_config_copy(current);

    if (value.len == 0 || !bucket_change_is_of_mark(call)) {
        s3_metadata_set(config, key, value);
    } else if (s3_metadata_get(current, key).len == 0) {
        Buf mark = {0};
        buf_printf(&mark, "%llu", (unsigned long long)catalog_group(call->js->catalog)->index_last);
        s3_metadata_set(config, key, buf_slice(&mark));
        buf_done(&mark);
    }
    return config;
}
