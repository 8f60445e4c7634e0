#include "jetstream/api/direct_get.h"

#include <string.h>

#include "base/bytes.h"
#include "base/mem.h"
#include "catalog/route/read_route.h"
#include "catalog/route/stream_route.h"
#include "io/clock.h"
#include "jetstream/api/direct_query.h"
#include "jetstream/api/direct_share.h"
#include "jetstream/api/forward.h"
#include "jetstream/api/plain_call.h"
#include "journal/raft/replica.h"
#include "proto/headers.h"
#include "proto/json.h"
#include "stream/lifecycle/stream_assignment.h"
#include "stream/message/stream_ahead.h"
#include "stream/message/stream_wait.h"
#include "stream/source/mirror_direct.h"

static const Slice verb = LIT("DIRECT.GET."), not_reached = LIT("408 Sequence Not Reached"),
                   not_settled = LIT("408 Not Settled"), too_many = LIT("429 Too Many Waiting");

enum { FEW = 3 }; /* are not worth the looking ahead */

typedef struct DirectGet {
    ApiPort *port;
    Slice subject, reply; /* in the turn's arena, when it is queued */
    Slice name, rest;     /* in subject: the stream's name and what is behind it */
    const StreamRef *ref; /* NULL: no such stream */
    uint8_t hops;         /* servers that have passed it on; set when it is queued */
} DirectGet;

/* Plain gets of one turn (a key's value): answered together at the end of its input, so that what
 * they need comes from memory together. */
struct DirectQueue {
    Worker *home;
    Task task;
    unsigned count;
    DirectGet gets[DIRECT_QUEUE_MAX];
};

static void answer_queue(DirectQueue *queue);
static void answer(const DirectGet *get, const Message *message);

static void run_task(Task *task) {
    answer_queue(CONTAINER_OF(task, DirectQueue, task));
}

DirectQueue *direct_queue_new(Worker *home) {
    DirectQueue *queue = mem_zalloc(sizeof *queue);

    queue->home = home;
    task_init(&queue->task, run_task);
    return queue;
}

void direct_queue_free(DirectQueue *queue) {
    if (queue == NULL)
        return;
    task_cancel(&queue->task);
    mem_free(queue);
}

static DirectGet read_subject(ApiPort *port, Slice subject, Slice reply) {
    Slice names = slice_from_at(subject, API_PREFIX.len + verb.len);
    size_t dot = slice_find(names, '.');

    return (DirectGet){
        .port = port,
        .subject = subject,
        .reply = reply,
        .name = slice_first(names, dot),
        .rest = slice_from_at(names, dot + 1),
    };
}

/* Nothing but a subject is asked for, and nobody wants to know the way of the request. */
static bool is_plain(const DirectGet *get, const Message *message) {
    return message->payload.len == 0 && message->headers.len == 0 && message->reply.len != 0 &&
           message->trace == NULL && get->rest.len != 0;
}

void direct_get_on_message(ApiPort *port, const Message *message) {
    DirectQueue *queue = CONTAINER_OF(port->api, ApiPorts, api)->direct;
    DirectGet get = read_subject(port, message->subject, message->reply);

    if (!is_plain(&get, message)) {
        answer_queue(queue); /* those before it */
        get.ref = jetstream_find(port->api->js, port->account, get.name);
        answer(&get, message);
        return;
    }
    if (queue->count == 0)
        worker_run_this_turn(queue->home, &queue->task);
    DirectGet *queued = &queue->gets[queue->count++];
    *queued = read_subject(port, arena_copy(queue->home->turn, message->subject),
                           arena_copy(queue->home->turn, message->reply));
    queued->hops = forward_hops(message);
    if (queue->count == DIRECT_QUEUE_MAX)
        answer_queue(queue);
}

/* Most gets of a turn ask the stream that the one before them asked. */
static void find_streams(DirectQueue *queue) {
    for (unsigned i = 0; i < queue->count; i++) {
        DirectGet *get = &queue->gets[i];
        const DirectGet *before = i ? get - 1 : NULL;
        if (before && before->port == get->port && slice_equal(before->name, get->name))
            get->ref = before->ref;
        else
            get->ref = jetstream_find(get->port->api->js, get->port->account, get->name);
    }
}

/* A client that wrote to an origin was answered there, and may look for it here: a get of a mirror
 * waits for what has come and is on its way to the disk. */
static bool is_behind_its_origin(const Stream *stream) {
    const StreamConfig *config = stream->config;
    return (config->has_mirror || config->source_count) &&
           !stream_has_state(stream, (StateWanted){.is_settling = true});
}

/* Another server takes this follower for the leader or the read replica that it was. It may lack
 * writes that were acknowledged there. */
static bool has_changed_role(const Stream *stream) {
    return stream->assigned && !stream->is_started && jetstream_is_super_cluster(stream->js) &&
           journal_leader(&stream->group) && !stream_is_read_replica(stream);
}

/* Its successor may have acknowledged a write to the server that has passed the get on. */
static bool may_be_deposed(const Stream *stream, uint8_t hops) {
    return hops && journal_is_transferring(&stream->group);
}

/* NULL unless it lives here and may be asked. */
static Stream *stream_here(const DirectGet *get, uint8_t hops) {
    Stream *stream = get->ref ? get->ref->stream : NULL;

    if (!stream || !stream->config->allow_direct || (hops && has_changed_role(stream)))
        return NULL;
    if (get->ref->remote)
        journal_note_reader(&stream->group);
    return stream_route(stream->js, get->ref, NEED_REPLICA) == ROUTE_HERE ? stream : NULL;
}

/* Finds what can be answered at once. */
static void look_ahead(const DirectQueue *queue, StreamAhead *aheads) {
    for (unsigned i = 0; i < queue->count; i++) {
        Stream *stream = stream_here(&queue->gets[i], queue->gets[i].hops);
        const bool is_ready =
            stream && !is_behind_its_origin(stream) && !may_be_deposed(stream, queue->gets[i].hops);
        aheads[i] = (StreamAhead){
            .stream = is_ready ? stream : NULL,
            .subject = queue->gets[i].rest,
        };
    }
    for (unsigned step = 0; step < STREAM_AHEAD_STEPS; step++)
        for (unsigned i = 0; i < queue->count; i++)
            stream_ahead(&aheads[i], step);
}

static void answer_queue(DirectQueue *queue) {
    StreamAhead aheads[DIRECT_QUEUE_MAX];
    bool is_known = queue->count > FEW;

    task_cancel(&queue->task);
    find_streams(queue);
    if (is_known)
        look_ahead(queue, aheads);
    for (unsigned i = 0; i < queue->count; i++) {
        const DirectGet *get = &queue->gets[i];
        if (is_known && aheads[i].seq)
            direct_share_send(get->port->api, aheads[i].stream,
                              &(DirectPick){.seq = aheads[i].seq,
                                            .rule = PICK_LAST,
                                            .filter = get->rest,
                                            .reply = get->reply});
        else
            answer(get, &(Message){.subject = get->subject,
                                   .reply = get->reply,
                                   .from = forward_peer(get->hops)});
    }
    queue->count = 0;
}

static void run_passed(ApiCall *call) {
    plain_call_run(call, direct_get_on_message);
}

/* Only a get with one answer may be sent again (remote_reads.h). */
static const ApiEndpoint *endpoint_of(const ApiPort *port, const Message *message) {
    static const ApiEndpoint of_one = {
        .scope = API_STREAM, .flags = API_NO_JSON | API_READS, .run = run_passed};
    static const ApiEndpoint of_many = {
        .scope = API_STREAM, .flags = API_NO_JSON, .run = run_passed};

    return direct_query_is_of_many(port->port.home->turn, message->payload) ? &of_many : &of_one;
}

/* A mirror stands in for a server that has fallen silent, is not reached, or is in another cluster
 * than the client. If nobody answers, the client asks again. */
static void pass_to_server(ApiPort *port, const RemoteServer *server, Slice name,
                           const Message *message) {
    bool is_online = remote_server_is_online(server, port->port.home->now_ns);
    bool has_reported = atomic_count_get(&server->reported_ns) != 0;

    if (jetstream_is_far(port->api->js, server->number) && forward_hops(message) == 0 &&
        mirror_direct_pass_in_cluster(port->api->js, port->account, name, message))
        return;
    if (!has_reported && forward_to_server(port, server, message))
        return;
    if (!is_online && mirror_direct_pass(port->account, name, message))
        return;
    if (!plain_call_to_leader(port, endpoint_of(port, message), name, message))
        (void)forward_to_server(port, server, message);
}

static bool await_stream(ApiPort *port, const StreamRef *ref, Slice name, const Message *message) {
    const ApiEndpoint *endpoint = endpoint_of(port, message);

    switch (stream_route(port->api->js, ref, NEED_LEADER)) {
    case ROUTE_AWAIT_CATALOG:
        return ref ? plain_call_after_doubt(port, endpoint, name, message)
                   : plain_call_after_catalog(port, endpoint, message);
    case ROUTE_AWAIT_LEADER:
    case ROUTE_LEADER_CHANGED:
        return plain_call_to_leader(port, endpoint, name, message);
    default: /* there is no such stream, or it allows no direct gets */
        return false;
    }
}

/* No replica on this server can answer. */
static void pass_on(ApiPort *port, const Message *message) {
    Slice name = read_subject(port, message->subject, message->reply).name;
    const StreamRef *ref = jetstream_find(port->api->js, port->account, name);

    if (ref && ref->home != port->port.home)
        forward_to(port, ref->home, message, ref->remote ? pass_on : direct_get_on_message);
    else if (ref && ref->remote)
        pass_to_server(port, ref->remote, name, message);
    else if (!mirror_direct_pass(port->account, name, message) &&
             !await_stream(port, ref, name, message))
        api_send_no_responders(port->api, port->account, message);
}

static void write_request(const DirectPick *pick, Buf *subject, Buf *body) {
    buf_printf(body, "{\"no_hdr\":%s", pick->no_hdr ? "true" : "false");
    if (pick->rule == PICK_LAST) {
        buf_append_char(subject, '.');
        buf_append(subject, pick->filter);
    } else {
        buf_printf(body, ",\"seq\":%llu", (unsigned long long)pick->seq);
    }
    if (pick->rule == PICK_NEXT) {
        buf_append_lit(body, ",\"next_by_subj\":");
        json_write_string(body, pick->filter.len ? pick->filter : LIT(">"));
    }
    buf_append_char(body, '}');
}

bool direct_get_ask_leader(Api *api, const Stream *stream, const DirectPick *pick) {
    const StreamRef *ref = jetstream_find(api->js, stream->account, stream_name(stream));
    Buf subject = {0}, body = {0};

    if (!ref || ref->stream != stream || !ref->remote || !stream->config->allow_direct ||
        pick->as_of.upto)
        return false;
    buf_append(&subject, API_PREFIX);
    buf_append(&subject, verb);
    buf_append(&subject, stream_name(stream));
    write_request(pick, &subject, &body);
    pass_on(api_port_of(api, stream->account), &(Message){.subject = buf_slice(&subject),
                                                          .reply = pick->reply,
                                                          .payload = buf_slice(&body)});
    buf_done(&subject);
    buf_done(&body);
    return true;
}

/* The routing has chosen this replica. */
static void answer_routed(ApiPort *port, const Message *message) {
    const DirectGet get = read_subject(port, message->subject, message->reply);
    const StreamRef *ref = jetstream_find(port->api->js, port->account, get.name);

    if (ref && ref->stream && ref->stream->config->allow_direct)
        direct_get_answer(port->api, ref->stream, get.rest, message);
    else
        pass_on(port, message);
}

static void run_routed(ApiCall *call) {
    plain_call_run(call, answer_routed);
}

static bool pass_to_read_replica(const DirectGet *get, const Message *message) {
    static const ApiEndpoint of_one = {.scope = API_STREAM,
                                       .flags = API_NO_JSON | API_READS_NEARBY | API_READS,
                                       .run = run_routed};
    static const ApiEndpoint of_many = {
        .scope = API_STREAM, .flags = API_NO_JSON | API_READS_NEARBY, .run = run_routed};
    const JetStream *js = get->port->api->js;

    /* On its own server the home comes first, which answers most gets without a call. */
    if (!read_route_server(js, get->ref) && !(read_route_is_here(js, get->ref) && get->ref->stream))
        return false;
    const bool is_of_one = endpoint_of(get->port, message)->flags & API_READS;
    return plain_call_to_leader(get->port, is_of_one ? &of_one : &of_many, get->name, message);
}

static void answer(const DirectGet *get, const Message *message) {
    ApiPort *port = get->port;
    Stream *stream = stream_here(get, forward_hops(message));

    if (stream) {
        direct_get_answer(port->api, stream, get->rest, message);
        return;
    }
    if (pass_to_read_replica(get, message))
        return;
    Worker *home = get->ref ? jetstream_home_of(port->port.home, get->ref->group) : NULL;
    if (home && home != port->port.home) /* also that of a follower */
        forward_to(port, home, message, direct_get_on_message);
    else
        pass_on(port, message);
}

static void refuse_header(Api *api, Account *account, Slice reply, Slice header_name) {
    Buf *headers = &api->headers;

    buf_clear(headers);
    header_begin(headers, LIT("408 Bad Request"));
    header_append(headers, LIT("HW-Error"), header_name);
    header_end(headers);
    api_send(api, account, reply, buf_slice(headers), (Slice){0});
}

static void send_late(Api *api, Stream *stream, Slice reply, Slice status) {
    Buf *headers = &api->headers;

    buf_clear(headers);
    header_begin(headers, status);
    header_append_u64(headers, LIT("Nats-Last-Sequence"), stream->state.last_seq);
    header_end(headers);
    api_send(api, stream->account, reply, buf_slice(headers), (Slice){0});
}

/* A get that waits until its stream has applied what it wants to see. */
typedef struct DirectWait {
    StateWait wait;
    GetOptions options;
    Slice rest;
    Message message;
    char bytes[];
} DirectWait;

static void direct_ended(StateWait *wait, WaitEnd end) {
    DirectWait *waiting = CONTAINER_OF(wait, DirectWait, wait);
    Stream *stream = wait->stream;
    Api *api = stream->js->api; /* NULL: the server stops */

    /* The replica leaves, or a snapshot transfer begins. When the mail arrives, the get goes to the
     * leader. */
    if (end == WAIT_ABANDONED && api)
        forward_to(api_port_of(api, stream->account), stream->group.home, &waiting->message,
                   direct_get_on_message);
    else if (end == WAIT_ABANDONED || end == WAIT_GONE)
        direct_send_interrupted(stream, waiting->message.reply, end);
    else if (end == WAIT_READY || !get_options_must_wait(&waiting->options))
        direct_query(api, stream, waiting->rest, &waiting->message, &waiting->options);
    else
        send_late(api, stream, waiting->message.reply,
                  wait->wanted.is_settling ? not_settled : not_reached);
    mem_free(waiting);
}

/* True: direct_query is called later, or it was refused. Where options ask for no wait, it waits
 * for what was appended before, and is never refused for that. */
static bool wait_for_state(Api *api, Stream *stream, Slice rest, const Message *message,
                           const GetOptions *options) {
    bool is_asked = get_options_must_wait(options);
    const StateWanted wanted = {.seq = options->min_seq,
                                .is_settling = options->is_linearizable || !is_asked,
                                .is_linearizable = options->is_linearizable ||
                                                   may_be_deposed(stream, forward_hops(message))};
    if (stream_has_state(stream, wanted))
        return false;
    DirectWait *waiting =
        mem_zalloc(sizeof *waiting + rest.len + message->subject.len + message->reply.len +
                   message->headers.len + message->payload.len);
    char *at = waiting->bytes;
    waiting->options = *options;
    waiting->rest = bytes_keep(&at, rest);
    waiting->message.subject = bytes_keep(&at, message->subject);
    waiting->message.reply = bytes_keep(&at, message->reply);
    waiting->message.headers = bytes_keep(&at, message->headers);
    waiting->message.payload = bytes_keep(&at, message->payload);
    waiting->message.from = forward_peer(forward_hops(message));
    waiting->wait = (StateWait){.wanted = wanted, .done = direct_ended};
    int64_t wait_ns = is_asked ? options->wait_ns : (int64_t)GET_WAIT_DEFAULT_MS * NS_PER_MS;
    if (stream_wait_for_state(stream, &waiting->wait, wait_ns) == OK)
        return true;
    mem_free(waiting);
    if (is_asked)
        api_send_status(api, stream->account, message->reply, too_many);
    return is_asked;
}

void direct_get_answer(Api *api, Stream *stream, Slice rest, const Message *message) {
    GetOptions options = {0};
    Slice bad;

    if (message->reply.len == 0)
        return;
    if (!api_level_is_met(message->headers))
        api_send_status(api, stream->account, message->reply, LIT("412 Required Api Level"));
    else if (message->headers.len &&
             get_options_check(message->headers, stream->group.home->turn, &options, &bad))
        refuse_header(api, stream->account, message->reply, bad);
    else if ((!is_behind_its_origin(stream) && !get_options_must_wait(&options) &&
              !may_be_deposed(stream, forward_hops(message))) ||
             !wait_for_state(api, stream, rest, message, &options))
        direct_query(api, stream, rest, message, &options);
}
