/* Endpoints of one stream: info, purge, delete of a message. */
#include "base/limits.h"
#include "catalog/alternates.h"
#include "catalog/listings.h"
#include "jetstream/api/api_private.h"
#include "jetstream/api/subjects_page.h"
#include "object/version/client_writes.h"
#include "proto/headers.h"
#include "stream/call/call.h"
#include "stream/lifecycle/stream_answer.h"
#include "stream/lifecycle/stream_lifecycle.h"
#include "stream/write/object/version_guard.h"
#include "stream/write/purge/split_purge.h"

/* STREAM.* on the stream's home. */

typedef struct InfoRequest {
    int64_t offset;
    bool deleted_details, chunks;
    Slice subjects_filter;
} InfoRequest;

static const JsonField info_rows[] = {
    JSON_ROW(InfoRequest, offset, "offset", JSON_INT, .go_type = "int"),
    JSON_ROW(InfoRequest, deleted_details, "deleted_details", JSON_BOOL),
    JSON_ROW(InfoRequest, chunks, "hw_chunks", JSON_BOOL),
    JSON_ROW(InfoRequest, subjects_filter, "subjects_filter", JSON_STRING),
};
static const JsonSchema info_schema = JSON_SCHEMA("JSApiStreamInfoRequest", info_rows);

/* stream may be NULL. */
static bool is_listing(const InfoRequest *request, const Stream *stream) {
    const StreamConfig *config = stream ? stream->config : NULL;
    return request->subjects_filter.len || request->deleted_details ||
           (config && config->subject_count + config->source_count + config->metadata_count >=
                          LISTING_CONFIG_ITEMS_MIN);
}

/* page: NULL when subjects are not asked for. */
static void answer_info(ApiCall *call, Stream *stream, const SubjectsPage *page) {
    InfoRequest request = {0};
    Slice kind;
    Buf out;

    if (json_looks_structured(call->body) &&
        !api_read_body(call, &info_schema, JSON_STRICT, &request))
        return;
    bool is_create = header_get(call->headers, LIT("Nats-Response-Type"), &kind) &&
                     slice_equal(kind, LIT("create"));
    api_begin_as(call, is_create ? LIT("stream_create_response") : call->endpoint->type, &out);
    uint64_t offset = request.offset > 0 ? (uint64_t)request.offset : 0;
    bool has_page = page && page->total;
    api_write_page(&out, has_page ? page->total : 0, has_page ? offset : 0,
                   has_page ? LIMIT_API_SUBJECTS_PER_PAGE : 0);
    StreamInfoOptions options = {
        .has_cluster = true,
        .has_domain = true,
        .alternates = alternates_of(stream, call->origin),
        .chunks = request.chunks,
        .state = {.deleted_details = request.deleted_details,
                  .subjects = page ? buf_slice(&page->list) : (Slice){0}},
    };
    stream_answer_write(&out, stream, &options, call);
    if (is_listing(&request, stream))
        listing_count(call, out.len / LISTING_BYTES_PER_COST);
    api_finish(call, &out);
}

void api_on_stream_info(ApiCall *call) {
    InfoRequest request = {0};

    if (json_looks_structured(call->body) &&
        !api_read_body(call, &info_schema, JSON_STRICT, &request))
        return;
    Stream *stream = api_call_stream(call);
    if (is_listing(&request, stream) && listing_waits(call))
        return;
    if (!stream)
        api_reply_error(call, api_error(JSStreamNotFoundErr));
    else if (request.subjects_filter.len)
        subjects_page_make(call, stream, request.subjects_filter,
                           request.offset > 0 ? (uint64_t)request.offset : 0, answer_info);
    else
        answer_info(call, stream, NULL);
}

typedef struct PurgeRequest {
    uint64_t seq, keep;
    Slice filter;
} PurgeRequest;

static const JsonField purge_rows[] = {
    JSON_ROW(PurgeRequest, seq, "seq", JSON_UINT),
    JSON_ROW(PurgeRequest, filter, "filter", JSON_STRING),
    JSON_ROW(PurgeRequest, keep, "keep", JSON_UINT),
};
static const JsonSchema purge_schema = JSON_SCHEMA("JSApiStreamPurgeRequest", purge_rows);

void api_on_stream_purge(ApiCall *call) {
    PurgeRequest request = {0};

    if (json_looks_structured(call->body) &&
        !api_read_body(call, &purge_schema, JSON_STRICT, &request))
        return;
    Stream *stream = api_call_stream(call);
    if (request.seq > 0 && request.keep > 0)
        api_reply_error(call, api_error(JSBadRequestErr));
    else if (!stream)
        api_reply_error(call, api_error(JSStreamNotFoundErr));
    else if (stream_is_versioned(stream) && !stream->config->sealed)
        client_write_purge(stream, call, request.seq || request.keep ? (Slice){0} : request.filter);
    else
        split_purge_propose(stream, request.filter, request.seq, request.keep, call);
}

typedef struct DeleteRequest {
    uint64_t seq;
    bool no_erase;
} DeleteRequest;

static const JsonField delete_rows[] = {
    JSON_ROW(DeleteRequest, seq, "seq", JSON_UINT),
    JSON_ROW(DeleteRequest, no_erase, "no_erase", JSON_BOOL),
};
static const JsonSchema delete_schema = JSON_SCHEMA("JSApiMsgDeleteRequest", delete_rows);

void api_on_stream_msg_delete(ApiCall *call) {
    DeleteRequest request = {0};

    if (!api_read_body(call, &delete_schema, JSON_STRICT, &request))
        return;
    Stream *stream = api_call_stream(call);
    if (!stream)
        api_reply_error(call, api_error(JSStreamNotFoundErr));
    else if (stream_is_versioned(stream))
        api_reply_error(call,
                        version_guard_error(stream, "message deletes; delete versions through S3"));
    else
        stream_propose_delete(stream, request.seq, !request.no_erase, call);
}
