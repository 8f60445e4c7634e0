#include "jetstream/api/direct_query.h"

#include <string.h>

#include "base/mem.h"
#include "jetstream/api/direct_batch.h"
#include "jetstream/api/direct_share.h"
#include "proto/headers.h"
#include "proto/subject.h"
#include "stream/message/msg_query.h"
#include "stream/message/retained.h"
#include "stream/write/expired.h"

static const Slice not_found = LIT("404 Message Not Found"), no_results = LIT("404 No Results"),
                   empty_request = LIT("408 Empty Request"), bad_request = LIT("408 Bad Request"),
                   malformed = LIT("408 Malformed Request"), too_many = LIT("413 Too Many Results"),
                   point_not_reached = LIT("408 Point Not Reached"),
                   not_retained = LIT("410 Not Retained");

/* multi_last: the last message of each subject. */
static void get_multi(Api *api, Stream *stream, const MsgQuery *request, Slice reply) {
    const Filters filters = request->multi;
    uint64_t last = stream->state.last_seq, upto = msg_query_upto(request, stream), *seqs = NULL,
             from = msg_query_start(request, stream);

    if (request->up_to_seq && request->has_up_to_time) {
        api_send_status(api, stream->account, reply, bad_request);
        return;
    }
    size_t count =
        upto == 0 || upto > last || filters.count == 0
            ? 0
            : stream_few_last_per_subject(stream, &filters, upto, from, MULTI_LAST_MAX, &seqs);
    size_t skip = 0;
    while (skip < count && seqs[skip] < from)
        skip++;
    if (count == 0)
        direct_send_absent(api, stream, reply, no_results);
    else if (count - skip > MULTI_LAST_MAX)
        api_send_status(api, stream->account, reply, too_many);
    else {
        DirectBatch batch = {
            .seqs = seqs + skip,
            .seq_count = count - skip,
            .pending = count - skip,
            .up_to = upto,
            .is_multi = true,
            .batch = request->batch,
            .max_bytes = request->max_bytes,
        };
        direct_batch_start(api, stream, &batch, reply);
    }
    mem_free(seqs);
}

static void get_batch(Api *api, Stream *stream, const MsgQuery *request, Slice reply) {
    Filters filters = {&request->next_by_subj, request->next_by_subj.len > 0};
    uint64_t first =
        stream_next(stream, &filters, stream_skip_aged(stream, msg_query_start(request, stream)));

    if (first == 0) {
        direct_send_absent(api, stream, reply, not_found);
        return;
    }
    DirectBatch batch = {
        .filter = request->next_by_subj,
        .next = first,
        .pending = stream_count(stream, &filters, first),
        .batch = request->batch,
        .max_bytes = request->max_bytes,
        .no_hdr = request->no_hdr,
    };
    direct_batch_start(api, stream, &batch, reply);
}

/* Which selectors go together. */
static Slice check_request(const MsgQuery *request) {
    bool has_seq = request->seq > 0, has_time = request->has_start_time;
    bool has_last = request->last_by_subj.len > 0, has_next = request->next_by_subj.len > 0;
    bool has_multi = request->multi_last_count > 0;

    if (!has_seq && !has_time && !has_last && !has_next && !has_multi)
        return empty_request;
    if (has_seq && has_time)
        return bad_request;
    if (has_last && (has_seq || has_time || has_next || has_multi || request->batch > 0))
        return bad_request;
    if (has_next && has_multi)
        return bad_request;
    return (Slice){0};
}

static void send_not_modified(Api *api, Stream *stream, Slice reply, uint64_t seq) {
    Buf *headers = &api->headers;
    Slice subject;

    buf_clear(headers);
    header_begin(headers, LIT("304 Not Modified"));
    header_append(headers, LIT("Nats-Stream"), stream_name(stream));
    if (stream_subject_of(stream, seq, &subject) == OK)
        header_append(headers, LIT("Nats-Subject"), subject);
    header_append_u64(headers, LIT("Nats-Sequence"), seq);
    header_end(headers);
    api_send(api, stream->account, reply, buf_slice(headers), (Slice){0});
}

/* The single message, unless the client has it. */
static void get_one(Api *api, Stream *stream, const DirectPick *pick, const GetOptions *options) {
    if (pick->seq && options->has_if_not_seq && options->if_not_seq == pick->seq &&
        stream_is_expired(stream, pick->seq) == EXPIRED_NO)
        send_not_modified(api, stream, pick->reply, pick->seq);
    else
        direct_share_send(api, stream, pick);
}

static void get_present(Api *api, Stream *stream, const MsgQuery *request, Slice reply,
                        const GetOptions *options) {
    DirectPick pick = {
        .seq = msg_query_find(request, stream), .no_hdr = request->no_hdr, .reply = reply};
    if (request->last_by_subj.len) {
        pick.rule = PICK_LAST;
        pick.filter = request->last_by_subj;
    } else if (request->next_by_subj.len || request->has_start_time) {
        pick.rule = PICK_NEXT;
        pick.filter = request->next_by_subj;
    }
    get_one(api, stream, &pick, options);
}

/* False: the point is not reached yet. */
static bool find_point(Stream *stream, const GetOptions *options, uint64_t *out_upto) {
    uint64_t upto = options->as_of_seq;

    if (options->has_as_of_time) {
        if (options->as_of_ns >= stream_clock(stream))
            return false;
        upto = stream_seq_at_time(stream, options->as_of_ns + 1) - 1;
    }
    if (upto > stream->state.last_seq)
        return false;
    *out_upto = upto;
    return true;
}

static void send_point(Api *api, Stream *stream, Slice reply, Slice status, AsOf as_of) {
    Buf *headers = &api->headers;

    buf_clear(headers);
    header_begin(headers, status);
    direct_write_as_of(headers, as_of);
    header_end(headers);
    api_send(api, stream->account, reply, buf_slice(headers), (Slice){0});
}

/* The newest message of a subject as of a point of the past. */
static void get_past(Api *api, Stream *stream, Slice subject, bool no_hdr, Slice reply,
                     const GetOptions *options) {
    AsOf as_of = {0};
    SubjectState state = {0};

    if (!subject_is_literal(subject)) {
        api_send_status(api, stream->account, reply, bad_request);
        return;
    }
    if (!find_point(stream, options, &as_of.upto)) {
        api_send_status(api, stream->account, reply, point_not_reached);
        return;
    }
    Filters filters = {&subject, 1};
    uint64_t seq = as_of.upto ? stream_last(stream, &filters, as_of.upto) : 0;
    stream_subject_state(stream, subject, &state);
    as_of.is_exact = retained_is_exact(stream, seq, as_of.upto, state.count);
    if (seq)
        get_one(api, stream,
                &(DirectPick){.seq = seq, .no_hdr = no_hdr, .as_of = as_of, .reply = reply},
                options);
    else
        send_point(api, stream, reply, as_of.is_exact ? not_found : not_retained, as_of);
}

static bool is_past(const GetOptions *options) {
    return options->has_as_of_seq || options->has_as_of_time;
}

static void get_checked(Api *api, Stream *stream, const MsgQuery *request, Slice reply,
                        const GetOptions *options) {
    if (request->multi_last_count)
        get_multi(api, stream, request, reply);
    else if (request->batch != 0)
        get_batch(api, stream, request, reply);
    else if (is_past(options) && !request->last_by_subj.len)
        api_send_status(api, stream->account, reply, bad_request);
    else if (is_past(options))
        get_past(api, stream, request->last_by_subj, request->no_hdr, reply, options);
    else
        get_present(api, stream, request, reply, options);
}

/* A get that waits for a search. */
typedef struct LongGet {
    Api *api;
    GetOptions options;
    size_t reply_len;
    char reply[];
} LongGet;

static void on_searched(void *cookie, Stream *stream, const MsgQuery *request, WaitEnd end) {
    LongGet *get = cookie;
    Slice reply = slice_from(get->reply, get->reply_len);

    if (end == WAIT_READY)
        get_checked(get->api, stream, request, reply, &get->options);
    else
        direct_send_interrupted(stream, reply, end);
    mem_free(get);
}

static bool is_of_many(const MsgQuery *request) {
    return request->multi_last_count || request->batch != 0;
}

bool direct_query_is_of_many(Arena *arena, Slice body) {
    MsgQuery request = {0};
    return body.len &&
           json_read(body, &MSG_QUERY_SCHEMA, JSON_LOOSE, arena, &request, NULL) == OK &&
           is_of_many(&request);
}

static void get_by_request(Api *api, Stream *stream, const MsgQuery *request, Slice reply,
                           const GetOptions *options) {
    Slice refusal = check_request(request);

    if (refusal.len == 0 && is_of_many(request) && get_options_are_of_one_message(options))
        refusal = bad_request;
    if (refusal.len) {
        api_send_status(api, stream->account, reply, refusal);
    } else if (msg_query_may_be_long(request, stream)) {
        LongGet *get = mem_alloc(sizeof *get + reply.len);
        *get = (LongGet){api, *options, reply.len};
        memcpy(get->reply, reply.ptr, reply.len);
        msg_query_search(request, stream, on_searched, get);
    } else {
        get_checked(api, stream, request, reply, options);
    }
}

/* `nats stream view` pages through a work queue or an interest stream by adding 1 to the sequence
 * that it asked for last, whatever the answer was. So its count goes on behind a jump. */
static uint64_t seq_for_pager(const Stream *stream, const MsgQuery *request) {
    const Jump *jump = jumps_over(&stream->jumps, request->seq);

    if (!jump || stream->config->retention == RETENTION_LIMITS || !request->next_by_subj.len ||
        is_of_many(request) || stream->state.first_seq > jump->from)
        return request->seq;
    return jumps_advance(&stream->jumps, jump->from, request->seq - jump->from);
}

void direct_query(Api *api, Stream *stream, Slice rest, const Message *message,
                  const GetOptions *options) {
    MsgQuery request = {0};

    if (rest.len == 0 && message->payload.len == 0) {
        api_send_status(api, stream->account, message->reply, empty_request);
        return;
    }
    if (message->payload.len && json_read(message->payload, &MSG_QUERY_SCHEMA, JSON_LOOSE,
                                          api->js->home->turn, &request, NULL) != OK) {
        api_send_status(api, stream->account, message->reply, malformed);
        return;
    }
    if (rest.len == 0) {
        request.seq = seq_for_pager(stream, &request);
        get_by_request(api, stream, &request, message->reply, options);
        return;
    }
    if (request.seq || request.last_by_subj.len || request.next_by_subj.len || request.batch ||
        request.has_start_time || request.multi_last_count || request.up_to_seq ||
        request.has_up_to_time) {
        api_send_status(api, stream->account, message->reply, bad_request);
        return;
    }
    request.last_by_subj = rest;
    get_by_request(api, stream, &request, message->reply, options);
}
