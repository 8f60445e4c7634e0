#include "object/write/object_limits.h"

#include "base/nuid.h"
#include "object/object_store.h"
#include "stream/config/s3_metadata.h"
#include "stream/message/messages.h"

static bool exceeds(uint64_t amount, int64_t limit) {
    return limit > 0 && amount > (uint64_t)limit;
}

static bool has_limit(const StreamConfig *config) {
    return config->max_bytes > 0 || config->max_msgs > 0 || config->max_msgs_per_subject > 0;
}

static ObjectResult too_large(void) {
    return (ObjectResult){OBJECT_FULL, LIT("The object is larger than the bucket's limits allow.")};
}

/* As max_bytes counts it. "$O.b.C." is as much longer than "OBJ_b" as the literal below. */
static uint64_t accounted_bytes(const Stream *stream, uint64_t size, uint64_t messages) {
    const size_t subject_len = stream_name(stream).len + LIT("C.").len + NUID_LEN;
    return size + messages * stream_accounted_bytes(stream, subject_len, 0);
}

ObjectResult object_limits_check(const Stream *stream, uint64_t size, uint64_t chunks,
                                 uint64_t new_bytes, size_t description_bytes) {
    const StreamConfig *config = stream->config;
    if (exceeds(size, config->object_value_size_max) ||
        exceeds(accounted_bytes(stream, size + description_bytes, chunks + 1), config->max_bytes) ||
        exceeds(chunks + 1, config->max_msgs) || exceeds(chunks, config->max_msgs_per_subject))
        return too_large();
    if (config->discard == DISCARD_NEW && new_bytes > 0 &&
        exceeds(stream->state.bytes + new_bytes, config->max_bytes))
        return (ObjectResult){OBJECT_FULL, LIT("The bucket is full.")};
    return (ObjectResult){OBJECT_OK};
}

ObjectResult object_limits_explain_loss(const Stream *stream) {
    if (has_limit(stream->config))
        return (ObjectResult){OBJECT_FULL, LIT("The bucket is full.")};
    if (stream->config->object_value_size_max > 0)
        return too_large();
    if (stream_is_file(stream) && journal_health(stream->js->journal) == ERR_FULL)
        return (ObjectResult){OBJECT_FULL, LIT("The disk is full.")};
    return (ObjectResult){OBJECT_CONFLICT,
                          LIT("A part of the upload has expired or was purged before its end.")};
}

bool object_limits_remove_chunks(const Stream *stream) {
    return s3_metadata_limited_until_ns(stream->config) == INT64_MAX;
}

bool object_limits_may_have_ended(const Stream *stream, int64_t time_ns) {
    return time_ns <= s3_metadata_limited_until_ns(stream->config);
}

bool object_limits_have_ended(Stream *stream, const ObjectInfo *info) {
    if (!object_limits_may_have_ended(stream, info->time_ns) || info->size == 0 ||
        info->link_bucket.len)
        return false;
    SubjectState stored;
    stream_subject_state(
        stream,
        object_chunk_subject(stream->group.home->turn, object_store_token(stream), info->nuid),
        &stored);
    return stored.count < info->chunks;
}

bool object_limits_has_quota(const Stream *stream) {
    const JetStreamAccountLimits *limits =
        jetstream_limits(stream->js->options, account_index(stream->account));
    return limits->tiers || (stream_is_file(stream) ? limits->max_file : limits->max_memory) >= 0;
}
