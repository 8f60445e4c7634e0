/* The key of a large Redis collection only names its pages, which are other messages of its bucket
 * (redis/collection/pages.h). A mirror or source that would lack them stops before such a key. */
#include "base/log.h"
#include "proto/headers.h"
#include "proto/redis/typed_value.h"
#include "stream/source/mirror_direct.h"
#include "stream/source/source_origin.h"

enum { SHOWN_SUBJECT_BYTES_MAX = 256 };

/* A bucket numbers its own pages, so it cannot take those of a source. */
static bool copies_pages(const SourceOrigin *source) {
    const SourceConfig *config = source->config;
    const Stream *stream = source_stream(source);

    return (source->is_mirror || !stream_is_bucket(stream)) &&
           (!config->filter_subject.len || slice_equal(config->filter_subject, LIT(">"))) &&
           !config->transform_count && !stream->config->has_subject_transform &&
           config->opt_start_seq <= 1 && !config->has_opt_start_time;
}

bool source_refuses_collection(SourceOrigin *source, const Message *message) {
    Stream *stream = source_stream(source);
    const Slice key = slice_first(message->subject, SHOWN_SUBJECT_BYTES_MAX);

    if (!message->headers.len || !header_get(message->headers, REDIS_TREE_HEADER, &(Slice){0}) ||
        copies_pages(source))
        return false;
    if (!source->refusal.len)
        LOG_WARNING("mirror or source cannot copy a large Redis collection, and waits",
                    "account=%.*s stream=%.*s origin=%.*s subject=%.*s next=\"%s\"",
                    SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
                    SLICE_ARG(source->config->name), SLICE_ARG(key), SOURCE_COLLECTION_REMEDY);
    buf_clear(&source->refusal);
    buf_printf(&source->refusal,
               "%.*s is a large Redis collection, and the copy would lack its elements",
               SLICE_ARG(key));
    if (source->is_mirror)
        mirror_direct_note_lag(stream, UINT64_MAX);
    source_origin_restart(source);
    return true;
}

ApiError source_refusal_error(const SourceOrigin *source) {
    Buf text = {0};

    buf_printf(&text, "%.*s. %s", SLICE_ARG(buf_slice(&source->refusal)), SOURCE_COLLECTION_REMEDY);
    const ApiError error = api_error_with(source_home(source)->turn,
                                          source->is_mirror ? JSMirrorConsumerSetupFailedErrF
                                                            : JSSourceConsumerSetupFailedErrF,
                                          buf_slice(&text));
    buf_done(&text);
    return error;
}

Slice sources_find_refusal(const Stream *stream) {
    for (size_t i = 0; stream->sources && i < stream->sources->len; i++)
        if (stream->sources->at[i]->refusal.len)
            return buf_slice(&stream->sources->at[i]->refusal);
    return (Slice){0};
}
