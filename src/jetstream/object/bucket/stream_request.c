#include "jetstream/object/bucket/stream_request.h"

#include "base/nuid.h"
#include "jetstream/catalog/catalog.h"
#include "jetstream/catalog/route/call_route.h"
#include "jetstream/client/requests.h"
#include "proto/bucket.h"

/* The catalog may wait 4 s for its leader, and as long for that of the stream. */
#define ANSWER_WAIT_NS ((uint64_t)10 * NS_PER_S)

/* Another server finds the same endpoints in the API's table, by the subject. */
static const ApiEndpoint ENDPOINTS[] = {
    [STREAM_CREATE] = {LIT("STREAM.CREATE"), .scope = API_CATALOG, .flags = API_HAS_CONFIG,
                       .type = LIT("stream_create_response"), .run = catalog_on_stream_create},
    [STREAM_UPDATE] = {LIT("STREAM.UPDATE"), .scope = API_CATALOG, .flags = API_HAS_CONFIG,
                       .type = LIT("stream_update_response"), .run = catalog_on_stream_update},
    [STREAM_DELETE] = {LIT("STREAM.DELETE"), .scope = API_CATALOG,
                       .type = LIT("stream_delete_response"), .run = catalog_on_stream_delete},
};

static bool send_to_catalog(BusRequest *base, const Message *message) {
    const StreamRequest *request = CONTAINER_OF(base, StreamRequest, base);
    const ApiEndpoint *endpoint = &ENDPOINTS[request->change];
    Worker *home = request->inbox.port.home;
    const Slice stream = bucket_object_stream(home->turn, request->bucket);
    const Slice subject =
        turn_printf(home, "$JS.API.%.*s.%.*s", SLICE_ARG(endpoint->verb), SLICE_ARG(stream));

    worker_fence(home); /* all workers hear of the inbox first */
    api_move(api_call_make(home->jetstream->api, request->inbox.account, endpoint, subject, stream,
                           message->reply, message->payload),
             home->all[0]);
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
    }
    inbox_close(&request->inbox);
    request->done(request, error);
}

void stream_request_send(StreamRequest *request, const ObjectAccess *access, StreamChange change,
                         Slice body) {
    static const InboxOps ops = {.done = on_done, .publish = send_to_catalog};
    Worker *home = access->js->home;
    char nuid[NUID_LEN];

    nuid_write(&home->rand, nuid, sizeof nuid);
    request->change = change;
    request->bucket = access->bucket;
    inbox_open(&request->inbox, &ops, home, access->account,
               turn_printf(home, "$JS.S3.%.*s", NUID_LEN, nuid));
    inbox_send(&request->inbox, &request->base, (Slice){0}, &(Message){.payload = body},
               ANSWER_WAIT_NS);
}

void stream_request_cancel(StreamRequest *request) {
    inbox_close(&request->inbox);
}
