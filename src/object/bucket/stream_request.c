#include "object/bucket/stream_request.h"

#include "base/nuid.h"
#include "catalog/bucket_change.h"
#include "catalog/catalog.h"
#include "catalog/route/call_route.h"
#include "object/bucket/bucket_verbs.h"
#include "proto/bucket.h"
#include "proto/headers.h"
#include "proto/json_members.h"
#include "stream/client/requests.h"
#include "stream/config/s3_metadata.h"
#include "stream/index/packed.h"
#include "stream/message/stream_read.h"

/* The catalog may wait 4 s for its leader, and as long for that of the stream. */
#define ANSWER_WAIT_NS ((uint64_t)10 * NS_PER_S)
/* The rest of that wait is for the commit, and for clocks of different speeds. */
#define DEADLINE_NS ((uint64_t)6 * NS_PER_S)

/* Another server finds the same endpoints in the API's table, by the subject. */
static const ApiEndpoint ENDPOINTS[] = {
    [STREAM_CREATE] = {LIT("STREAM.CREATE"), .scope = API_CATALOG, .flags = API_HAS_CONFIG,
                       .type = LIT("stream_create_response"), .run = catalog_on_stream_create},
    [STREAM_UPDATE] = {LIT("STREAM.UPDATE"), .scope = API_CATALOG, .flags = API_HAS_CONFIG,
                       .type = LIT("stream_update_response"), .run = catalog_on_stream_update},
    [STREAM_DELETE] = {LIT("STREAM.DELETE"), .scope = API_CATALOG,
                       .type = LIT("stream_delete_response"), .run = catalog_on_stream_delete},
};

StreamChange stream_change_of_mark(bool is_marked) {
    return (StreamChange){
        .verb = STREAM_UPDATE,
        .config = is_marked ? LIT("{\"metadata\":{\"" S3_METADATA_PREFIX "deleting\":\"yes\"}}")
                            : LIT("{\"metadata\":{}}"),
        .key = S3_DELETING_KEY};
}

static void begin_headers(Buf *out, const StreamChange *change) {
    header_begin(out, (Slice){0});
    if (change->key.len)
        header_append(out, BUCKET_KEY_HEADER, change->key);
    if (change->mark.len)
        header_append(out, BUCKET_MARK_HEADER, change->mark);
}

static void call_catalog(const ObjectAccess *access, StreamVerb verb, Slice stream,
                         const Message *message) {
    JetStream *js = access->js;
    Account *account = access->account;
    const ApiEndpoint *endpoint = &ENDPOINTS[verb];
    const Slice subject =
        turn_printf(js->home, "$JS.API.%.*s.%.*s", SLICE_ARG(endpoint->verb), SLICE_ARG(stream));
    Buf content = {0};

    buf_append(&content, message->headers);
    buf_append(&content, message->payload);
    if (access->author.len) { /* for the log */
        buf_append_char(&content, '{');
        json_add_text(&content, "acc", account_name(account));
        json_add_text(&content, "user", access->author);
        json_add_text_unless_empty(&content, "host", access->ip);
        buf_append_char(&content, '}');
    }
    ApiCall *call = api_call_make(js->api, account, endpoint, subject, stream, message->reply,
                                  buf_slice(&content));
    buf_done(&content);
    author_text_parse(access->author, &call->author);
    call->headers = slice_first(call->body, message->headers.len);
    call->client = slice_from_at(call->body, message->headers.len + message->payload.len);
    call->body = slice_from(call->body.ptr + message->headers.len, message->payload.len);
    api_move(call, js->home->all[0]);
}

static bool send_to_catalog(BusRequest *base, const Message *message) {
    const StreamRequest *request = CONTAINER_OF(base, StreamRequest, base);
    const ObjectAccess *access = request->access;
    Worker *home = access->js->home;
    const Slice stream = request->change.stream.len
                             ? request->change.stream
                             : bucket_object_stream(home->turn, access->bucket);

    worker_fence(home); /* all workers hear of the inbox first */
    call_catalog(access, request->change.verb, stream, message);
    return true;
}

static void on_done(BusRequest *base) {
    StreamRequest *request = CONTAINER_OF(base, StreamRequest, base);
    Arena *turn = request->inbox.port.home->turn;
    ApiError error = api_error(JSClusterNotAvailErr);
    Answer answer;

    error.is_unsure = true;
    if (base->state == REQUEST_ANSWERED) {
        answer_parse(arena_copy(turn, base->answer), turn, &answer);
        if (answer.code || !answer.error.len)
            error = (ApiError){.code = (uint16_t)answer.code, .text = answer.error};
        /* That is also the answer when the change is committed and the stream has no leader. */
        error.is_unsure = error.code == JSClusterNotAvailErr;
    }
    inbox_close(&request->inbox);
    request->done(request, error);
}

/* deadline_ns 0: it has none. */
static void send_change(StreamRequest *request, uint64_t term, uint64_t deadline_ns) {
    static const InboxOps ops = {.done = on_done, .publish = send_to_catalog};
    Worker *home = request->access->js->home;
    char nuid[NUID_LEN];
    Buf headers = {0};

    begin_headers(&headers, &request->change);
    if (deadline_ns) {
        header_append_u64(&headers, BUCKET_TERM_HEADER, term);
        header_append_u64(&headers, BUCKET_DEADLINE_HEADER, deadline_ns);
    }
    header_end(&headers);
    nuid_write(&home->rand, nuid, sizeof nuid);
    inbox_open(&request->inbox, &ops, home, request->access->account,
               turn_printf(home, "$JS.S3.%.*s", NUID_LEN, nuid));
    inbox_send(&request->inbox, &request->base, (Slice){0},
               &(Message){.headers = buf_slice(&headers), .payload = request->change.config},
               ANSWER_WAIT_NS);
    buf_done(&headers);
}

static void on_clock(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    StreamRequest *request = CONTAINER_OF(call, StreamRequest, clock);
    Slice body = answer->body;
    uint64_t term, now_ns;

    if (result.status == OBJECT_OK && packed_read_u64(&body, &term) &&
        packed_read_u64(&body, &now_ns))
        send_change(request, term, now_ns + DEADLINE_NS);
    else
        request->done(request, api_error(JSClusterNotAvailErr));
}

void stream_request_send(StreamRequest *request, const ObjectAccess *access, StreamChange change) {
    request->access = access;
    request->change = change;
    request->clock.done = on_clock;
    if (jetstream_has_level(access->js, RECOVERY_LEVEL))
        object_call_send(&request->clock, access, &CLOCK_VERB, &(ObjectMessage){0});
    else
        send_change(request, 0, 0);
}

void stream_request_cancel(StreamRequest *request) {
    object_call_cancel(&request->clock);
    inbox_close(&request->inbox);
}

void stream_request_unmark(Stream *stream) {
    const StreamChange change = stream_change_of_mark(false);
    Buf headers = {0};

    if (!stream->js->api)
        return;
    begin_headers(&headers, &change);
    header_end(&headers);
    call_catalog(&(ObjectAccess){.js = stream->js, .account = stream->account}, change.verb,
                 stream_name(stream),
                 &(Message){.headers = buf_slice(&headers), .payload = change.config});
    buf_done(&headers);
}
