#include "front/s3/s3_admission.h"

#include "base/arith.h"
#include "front/s3/s3_connection_private.h"
#include "front/s3/s3_service.h"
#include "io/atomic_count.h"
#include "journal/store_memory.h"
#include "object/object_memory.h"
#include "object/write/chunk_writer.h"
#include "stream/write/usage.h"
#include "tls/tls_codec.h"

/* Estimates for what cannot be measured. A transfer has more in flight only out of other pools. */
enum {
    CONNECTION_BYTES = 3 * 1024,
    TLS_BYTES = 48 * 1024,
    TLS_HANDSHAKE_BYTES = 128 * 1024,
    REQUEST_BYTES = 48 * 1024, /* beside its arena */
    TRANSFER_BYTES = 3 * OBJECT_NARROW_BYTES,
    COPY_BYTES = 2 * TRANSFER_BYTES,
    LISTING_BYTES = 3 * 512 * 1024, /* a page of the longest keys */
    DESCRIBED_PART_BYTES = 256,
    WAITING_BYTES_MIN = 2 * 1024 * 1024, /* for each worker */
};

/* How many eighths of a pool may be in use with the request. Large transfers last long, and leave
 * room for the requests that do not. */
typedef enum Share { SHARE_UPLOAD = 6, SHARE_DOWNLOAD = 7, SHARE_ALL = 8 } Share;

/* These count for the whole server: all connections, and those that are admitted without a
 * login. */
static AtomicCount connections, anonymous_requests;

/* ---- counting ---- */

static S3Waiting *waiting_of(const S3Connection *connection) {
    S3Service *service = connection->service;
    return connection->usage.has_login ? &service->waiting : &service->waiting_anonymous;
}

static void recount(ObjectPool pool, size_t before, size_t now) {
    if (now > before)
        object_memory_take(pool, now - before);
    else
        object_memory_give(pool, before - now);
}

static bool is_anonymous_request(const S3Usage *usage) {
    return !usage->has_login && (usage->state == USAGE_ADMITTED || usage->state == USAGE_SENDING);
}

static void set_bytes(S3Connection *connection, size_t bytes) {
    S3Usage *usage = &connection->usage;
    if (usage->state == USAGE_WAITING)
        waiting_of(connection)->bytes += bytes - usage->bytes;
    else
        recount(POOL_REQUESTS, usage->bytes, bytes);
    if (is_anonymous_request(usage))
        recount(POOL_ANONYMOUS_REQUESTS, usage->bytes, bytes);
    usage->bytes = bytes;
}

void s3_usage_enter(S3Connection *connection, S3UsageState state, bool has_login) {
    S3Usage *usage = &connection->usage;
    set_bytes(connection, 0);
    if (usage->state == USAGE_NONE)
        atomic_count_add(&connections, 1);
    else if (usage->state == USAGE_WAITING)
        list_remove(&usage->link);
    else if (is_anonymous_request(usage))
        atomic_count_sub(&anonymous_requests, 1);

    *usage = (S3Usage){.state = state,
                       .has_login = has_login,
                       .shared_bytes = state == USAGE_SENDING ? usage->shared_bytes : 0};
    link_init(&usage->link);
    if (state == USAGE_NONE)
        atomic_count_sub(&connections, 1);
    else if (state == USAGE_WAITING)
        list_push_back(&waiting_of(connection)->connections, &usage->link);
    else if (is_anonymous_request(usage))
        atomic_count_add(&anonymous_requests, 1);
}

/* Output counts twice, so that it stays below the limit on the output of all connections. */
static size_t measure(S3Connection *connection, size_t input_bytes) {
    const S3Parser *parser = &CONTAINER_OF(connection, Connection, base)->parser;
    const Conn *conn = &connection->conn;
    const S3Usage *usage = &connection->usage;
    const size_t output_bytes = most(2 * conn->pending_bytes, usage->shared_bytes);
    size_t bytes = CONNECTION_BYTES + s3_parser_size(parser) +
                   most(usage->reserved_bytes, input_bytes + output_bytes);
    if (conn->codec)
        bytes += conn->codec->is_opening ? TLS_HANDSHAKE_BYTES : TLS_BYTES;
    if (connection->request) {
        const Exchange *exchange = exchange_of(connection->request);
        bytes += REQUEST_BYTES + arena_size(connection->request->arena) + exchange->headers.cap +
                 exchange->lasting_headers.cap + exchange->error_xml.cap;
    }
    return bytes;
}

/* ---- waiting connections ---- */

static void give_way(S3Connection *connection) {
    if (connection->request && exchange_is_open(exchange_of(connection->request))) {
        s3_slow_down(connection->request);
        s3_usage_enter(connection, USAGE_WAITING, connection->usage.has_login);
    } else {
        object_overload_report(OVERLOAD_CONNECTION);
        s3_connection_close(connection);
        s3_usage_enter(connection, USAGE_NONE, false);
    }
}

/* The kind that holds more gives way, so each is sure of half the room. */
static void make_room(S3Service *service) {
    S3Waiting *known = &service->waiting, *anonymous = &service->waiting_anonymous;
    const size_t room =
        most(object_memory_size(POOL_CONNECTIONS) / (service->home->count + 1), WAITING_BYTES_MIN);
    while (known->bytes + anonymous->bytes > room) {
        const S3Waiting *fuller = known->bytes > anonymous->bytes ? known : anonymous;
        give_way(CONTAINER_OF(fuller->connections.next, S3Connection, usage.link));
    }
}

void s3_usage_update(S3Connection *connection, size_t input_bytes) {
    if (connection->usage.state == USAGE_NONE)
        return;
    set_bytes(connection, measure(connection, input_bytes));
    if (connection->usage.state == USAGE_WAITING)
        make_room(connection->service);
}

static bool is_within_half(const S3Connection *connection, const AtomicCount *count) {
    const uint64_t max = s3_service_connections_max(connection->service);
    return atomic_count_get(count) <= max - max / 2;
}

bool s3_usage_may_stay(const S3Connection *connection) {
    return connection->usage.has_login || is_within_half(connection, &connections);
}

/* ---- requests ---- */

void s3_slow_down(S3Request *request) {
    object_overload_report(request->connection->usage.has_login ? OVERLOAD_REQUEST
                                                                : OVERLOAD_ANONYMOUS_REQUEST);
    s3_fail(request, S3_SlowDown, "The server has no room for more requests now. Try again.");
}

static bool is_within(ObjectPool pool, Share share) {
    return object_memory_taken(pool) <= object_memory_size(pool) / SHARE_ALL * share;
}

/* It counts first and looks then, so two workers cannot both take the last room. */
static bool try_reserve(S3Connection *connection, size_t bytes, Share share) {
    connection->usage.reserved_bytes = bytes;
    set_bytes(connection, measure(connection, 0));
    return is_within(POOL_REQUESTS, share) &&
           (connection->usage.has_login || is_within(POOL_ANONYMOUS_REQUESTS, share));
}

static bool refuse(S3Request *request) {
    s3_slow_down(request);
    s3_usage_enter(request->connection, USAGE_WAITING, request->connection->usage.has_login);
    return false;
}

static bool raise_reservation(S3Request *request, size_t bytes, Share share) {
    const S3Usage *usage = &request->connection->usage;
    if (usage->state != USAGE_ADMITTED)
        return false; /* it was refused before */
    return bytes <= usage->reserved_bytes || try_reserve(request->connection, bytes, share) ||
           refuse(request);
}

bool s3_reserve(S3Request *request, size_t bytes) {
    return raise_reservation(request, bytes, SHARE_ALL);
}

bool s3_reserve_download(S3Request *request, const ObjectInfo *info, uint64_t length) {
    const bool is_large = length > OBJECT_NARROW_BYTES;
    return raise_reservation(
        request, info->part_count * DESCRIBED_PART_BYTES + (is_large ? TRANSFER_BYTES : 2 * length),
        is_large ? SHARE_DOWNLOAD : SHARE_ALL);
}

/* By what the head tells. A download learns its size with its first bytes. */
static bool reserve_for_head(S3Request *request) {
    S3Connection *connection = request->connection;
    const S3Parser *parser = &connection_of(request)->parser;
    const uint64_t length = exchange_of(request)->body_bytes + parser->payload_left;

    if (request->operation &&
        slice_starts_with(slice_of_text(request->operation->name), LIT("List")))
        return try_reserve(connection, LISTING_BYTES, SHARE_ALL);
    if (request->method == S3_GET)
        return try_reserve(connection,
                           request->access.is_anonymous ? OBJECT_ANONYMOUS_OPEN_BYTES
                                                        : OBJECT_NARROW_BYTES,
                           SHARE_ALL);
    if (s3_header(request, LIT("x-amz-copy-source")))
        return try_reserve(connection, COPY_BYTES, SHARE_UPLOAD);
    if (request->method == S3_POST && s3_parameter(request, LIT("uploadId")))
        return try_reserve(connection, COPY_BYTES, SHARE_ALL); /* a Complete may copy parts */
    if (parser->state == PARSER_CHUNKED || length > OBJECT_NARROW_BYTES)
        return try_reserve(connection, TRANSFER_BYTES, SHARE_UPLOAD);
    return try_reserve(connection, length ? OBJECT_CHUNK_BYTES + 2 * length : 0, SHARE_ALL);
}

/* Once the server's memory is scarce, requests share only what it has left. */
static void note_other_memory(const JetStream *js) {
    const MemoryRoom room = journal_memory_room(js->journal);
    object_memory_note_others(room.for_reads ? usage_of_server(js, STORAGE_MEMORY) : room.need);
}

bool s3_admit(S3Request *request, bool has_login) {
    S3Connection *connection = request->connection;
    if (connection->usage.state == USAGE_ADMITTED)
        return true;
    s3_usage_enter(connection, USAGE_ADMITTED, has_login);
    if (request->home->jetstream)
        note_other_memory(request->home->jetstream);
    const bool has_room = has_login ? is_within(POOL_CALLS, SHARE_ALL)
                                    : is_within(POOL_CALLS, SHARE_UPLOAD) &&
                                          is_within_half(connection, &anonymous_requests);
    return (has_room && reserve_for_head(request)) || refuse(request);
}
