/* Sends messages over a leafnode connection, and publishes those that arrive on it. */
#include "auth/grant.h"
#include "bus/exchange.h"
#include "bus/extensions.h"
#include "bus/generation.h"
#include "bus/trace_report.h"
#include "leafnode/leaf_private.h"
#include "proto/json.h"
#include "proto/json_members.h"

static void forward(Port *port, const Forwarding *forwarding);
static void send(LeafConn *leaf, const Forwarding *forwarding, const Message *message);
static const char *objection(Port *port, Slice to, const Message *message, const Port *from);
static bool is_congested(Port *port);
static Grant grant(Port *port, Slice pattern);
static bool may_subscribe(Port *port, Slice subject);
static bool is_unchecked(Port *port, Slice subject);
static void describe(Port *port, Buf *out);
static void identify(Port *port, Buf *out);
static Slice origin_of(const Port *port);
static uint64_t rtt_ns(Port *port);
static Author author(Port *port);

static const Rights rights = {
    .grant = grant, .may_subscribe = may_subscribe, .is_unchecked = is_unchecked};

#define OPS_OF(side)                                                                               \
    {.kind = (side),                                                                               \
     .is_congested = is_congested,                                                                 \
     .describe = describe,                                                                         \
     .identify = identify,                                                                         \
     .rights = &rights,                                                                            \
     .forward = forward,                                                                           \
     .objection = objection,                                                                       \
     .origin = origin_of,                                                                          \
     .rtt_ns = rtt_ns,                                                                             \
     .author = author}

const PortOps LEAF_PORT_OPS = OPS_OF(PORT_LEAF), LEAF_HUB_PORT_OPS = OPS_OF(PORT_HUB);

static LeafConn *leaf_of(Port *port) {
    return CONTAINER_OF(port, LeafConn, port);
}

static bool is_congested(Port *port) {
    const LeafConn *leaf = leaf_of(port);
    return leaf->phase != LEAF_CLOSING && conn_is_congested(&leaf->conn);
}

static uint64_t rtt_ns(Port *port) {
    return leaf_of(port)->rtt_ns;
}

static Author author(Port *port) {
    return author_of(AUTHOR_LEAFNODE, leaf_of(port)->name);
}

static void describe(Port *port, Buf *out) {
    const LeafConn *leaf = leaf_of(port);
    buf_printf(out, ",\"kind\":4,\"cid\":%llu,\"name\":", (unsigned long long)leaf->id);
    json_write_string(out, leaf->name);
}

static void identify(Port *port, Buf *out) {
    const LeafConn *leaf = leaf_of(port);
    buf_append_lit(out, "{\"host\":");
    json_write_string(out, slice_of_text(leaf->ip));
    buf_printf(out, ",\"id\":%llu,\"acc\":", (unsigned long long)leaf->id);
    json_write_string(out, account_name(leaf->account->account));
    buf_append_lit(out, ",\"name\":");
    json_write_string(out, leaf->name);
    buf_append_lit(out, ",\"kind\":\"Leafnode\"}");
}

/* Never empty, which stands for clients: a server without a cluster goes by its own name. */
static Slice origin_of(const Port *port) {
    const LeafConn *leaf = CONTAINER_OF(port, LeafConn, port);
    return leaf->cluster.len ? leaf->cluster : leaf->name.len ? leaf->name : LIT("_");
}

/* The other side has it: it sent it, or its cluster did; or it is its hub, to which each server of
 * our cluster passes on what its own clients send. */
static bool is_known_there(const LeafConn *leaf, const Port *from) {
    if (from == NULL || from->ops->origin == NULL)
        return false;
    Slice origin = from->ops->origin(from);
    return from == &leaf->port || (origin.len > 0 && slice_equal(origin, leaf->cluster)) ||
           (leaf->is_spoke && from->ops->kind == PORT_PEER);
}

static const char *objection(Port *port, Slice to, const Message *message, const Port *from) {
    LeafConn *leaf = leaf_of(port);
    if (leaf->phase != LEAF_OPENED)
        return "";
    if (is_known_there(leaf, from))
        return "";
    if (!permissions_may_publish(leaf->rules.send, to))
        return permissions_may_subscribe(leaf->rules.cover, to, (Slice){0})
                   ? "Not delivered because publish denied for this subject"
                   : "Not delivered because subscription denies this subject";
    if (message->trace && message->trace->is_only && !leaf->has_traces)
        return "Not delivered because remote does not support message tracing";
    return NULL;
}

/* A consumer's message is matched by one subject and shown under another: that one travels behind
 * the reply, which names the consumer. */
static Slice shown_subject(const Forwarding *forwarding) {
    const Message *message = forwarding->message;
    bool is_other = !slice_equal(forwarding->to, message->subject);
    return is_other && message->reply.len ? message->subject : (Slice){NULL, 0};
}

static void forward(Port *port, const Forwarding *forwarding) {
    LeafConn *leaf = leaf_of(port);
    if (__builtin_expect(forwarding->message->trace == NULL, 1)) {
        send(leaf, forwarding, forwarding->message);
        return;
    }
    Message traced = *forwarding->message;
    Buf headers = {0};
    trace_hop(traced.trace, port, traced.headers,
              leaf->has_traces ? NULL
                               : "Message delivered but remote does not support message tracing so "
                                 "no trace event generated from there",
              &headers);
    traced.headers = buf_slice(&headers);
    send(leaf, forwarding, &traced);
    buf_done(&headers);
}

static void send(LeafConn *leaf, const Forwarding *forwarding, const Message *message) {
    Slice headers = leaf->has_headers ? message->headers : (Slice){NULL, 0};
    const size_t size = headers.len + message->payload.len;
    if (leaf->phase != LEAF_OPENED)
        return;
    if (__builtin_expect(leaf->walk != NULL, 0) && message->reply.len)
        leaf_tell_of_inbox(leaf, message->reply);

    Message room;
    const Message *held = message->payload.len >= LEAF_SHARED_PAYLOAD_BYTES
                              ? message_with_owner(message, &room)
                              : NULL;
    const LeafMessageLine line = {
        .subject = leaf->ways ? leaf_with_way(leaf->ways, forwarding->to) : forwarding->to,
        .reply = message->reply,
        .reply_suffix = shown_subject(forwarding),
        .queues = forwarding->queues,
        .queue_count = forwarding->queue_count,
        .header_len = headers.len,
        .size = size,
    };
    char *start = conn_reserve(&leaf->conn, leaf_message_room(&line) + headers.len + 2 +
                                                (held ? 0 : message->payload.len));
    char *to = leaf_write_message(start, &line);
    if (__builtin_expect(log_wants(LOG_TRACE_LEVEL), 0))
        leaf_log(leaf, LOG_TRACE_LEVEL, "->> [%.*s]", (int)(to - start - 2), start);
    if (headers.len)
        to = mempcpy(to, headers.ptr, headers.len);
    if (held) {
        conn_commit(&leaf->conn, (size_t)(to - start));
        conn_append_shared(&leaf->conn, held->owner, held->payload);
        conn_append(&leaf->conn, LIT("\r\n"));
    } else {
        if (message->payload.len)
            to = mempcpy(to, message->payload.ptr, message->payload.len);
        *to++ = '\r';
        *to++ = '\n';
        conn_commit(&leaf->conn, (size_t)(to - start));
    }
    if (leaf->rules.responses && message->reply.len)
        responses_permit(leaf->rules.responses, message->reply, leaf->port.home->now_ns);
    leaf->out_msgs++;
    leaf->out_bytes += size;
}

/* Incoming. */

static bool is_answer(Slice subject) {
    return slice_starts_with(subject, LIT("_R_.")) || slice_starts_with(subject, LIT("$JS.ACK."));
}

static bool is_accepted(const LeafConn *leaf, Slice subject) {
    if (is_answer(subject))
        return true;
    /* The other side chooses whether this one is its spoke, so its user's rules hold anyway. */
    if (leaf->is_spoke && !permissions_may_subscribe(leaf->rules.send, subject, (Slice){0}))
        return false;
    return leaf->rules.accept == NULL || permissions_may_publish(leaf->rules.accept, subject);
}

/* Counts it. */
static bool is_permitted_response(LeafConn *leaf, Slice subject) {
    return leaf->rules.responses &&
           responses_use(leaf->rules.responses, subject, leaf->port.home->now_ns);
}

static Grant grant(Port *port, Slice pattern) {
    const LeafConn *leaf = leaf_of(port);
    /* Not GRANT_DENIED: a spoke denies the plain names of an API that it serves by its domain. */
    if (leaf->is_spoke &&
        grant_of_rules(&permissions_options(leaf->rules.send)->subscribe, pattern) < GRANT_ALLOWED)
        return GRANT_UNLISTED;
    return leaf->rules.accept
               ? grant_of_rules(&permissions_options(leaf->rules.accept)->publish, pattern)
               : GRANT_ALLOWED;
}

static bool may_subscribe(Port *port, Slice subject) {
    return permissions_may_publish(leaf_of(port)->rules.send, subject);
}

/* The other side's check is of the subject that it sent, before any mapping here. */
static bool is_unchecked(Port *port, Slice subject) {
    const LeafConn *leaf = leaf_of(port);
    if (leaf->extensions == LEAF_EXTENSIONS_ALLOWED || grant(port, leaf->arriving) == GRANT_NAMED)
        return false;
    return leaf->extensions != LEAF_EXTENSIONS_CHECKED || !slice_equal(subject, leaf->arriving);
}

/* Only a hub reports a message that it refuses: a spoke was told its permissions, a hub was not. */
static void refuse(LeafConn *leaf, Slice subject) {
    if (leaf->is_spoke)
        return;
    if (leaf->rules.responses) { /* a spoke cannot know which responses are permitted */
        LEAF_LOG(leaf, LOG_ERROR, "Publish Violation on \"%.*s\"", SLICE_ARG(subject));
        return;
    }
    leaf->reconnect_delay_ns = LEAF_LONG_DELAY_NS;
    leaf_send_violation(leaf, "Publish", subject);
    LEAF_LOG(leaf, LOG_ERROR, "Publish Violation on \"%.*s\" - Check other side configuration",
             SLICE_ARG(subject));
    leaf_close(leaf, "Protocol Violation", NULL);
}

/* $JS.ACK.<stream>.<consumer>.<3 numbers>.<time>.<pending>@<subject>: the first "@" behind eight
 * dots; names may hold others, also with domain and account before them. reply.len when there is
 * none. */
static size_t find_shown_subject(Slice reply) {
    size_t dots = 0;
    if (reply.len < 8 || !slice_starts_with(reply, LIT("$JS.ACK.")))
        return reply.len;
    for (size_t i = 0; i < reply.len; i++) {
        dots += reply.ptr[i] == '.';
        if (reply.ptr[i] == '@' && dots >= 8)
            return i;
    }
    return reply.len;
}

/* A gateway may have written in front of it, and a consumer behind it. */
static void take_reply(LeafConn *leaf, Slice reply, Message *message) {
    const Slice plain = leaf_plain_reply(reply);
    const size_t at = find_shown_subject(plain), way_len = reply.len - plain.len;
    message->reply = plain;
    if (at + 1 < plain.len) {
        message->reply = slice_first(plain, at);
        message->subject = slice_from_at(plain, at + 1);
    }
    if (way_len)
        leaf_keep_way(leaf, slice_first(reply, way_len + message->reply.len));
}

static void write_server(void *cookie, Buf *out) {
    Leafnodes *leafnodes = cookie;
    const LeafFacts *facts = leafnodes->facts;
    buf_append_char(out, '{');
    json_add_text(out, "name", facts->server_name);
    json_add_text(out, "host", facts->host);
    json_add_text(out, "id", facts->server_id);
    json_add_text_unless_empty(out, "cluster", facts->cluster);
    json_add_text_unless_empty(out, "domain", facts->domain);
    json_add_text(out, "ver", facts->version);
    json_add_bool(out, "jetstream", facts->has_jetstream);
    json_add_u64(out, "flags", facts->has_jetstream ? 7 : 0);
    json_add_u64(out, "seq", ++leafnodes->traces);
    json_add_time(out, "time", clock_wall_ns());
    buf_append_char(out, '}');
}

/* Sets the trace of a message that wants one. False: it wants to tell of itself where the other
 * side may not publish, or is only to be traced and cannot be, and goes nowhere. */
static bool begin_trace(LeafConn *leaf, const LeafOp *op, Message *message) {
    Account *account = leaf->account->account;
    TraceRequest trace_request = trace_request_of(account, op->header, false);
    if (trace_request.is_off)
        message->headers = trace_switch_off(message->headers, leaf->port.home->turn);
    if (trace_request.fault)
        LEAF_LOG(leaf, LOG_ERROR, "%s", trace_request.fault);
    if (trace_request.dest.len == 0)
        return !trace_request.is_dropped;
    if (!is_accepted(leaf, trace_request.dest)) {
        LEAF_LOG(leaf, LOG_ERROR, "Publish Violation - Subject \"%.*s\"",
                 SLICE_ARG(trace_request.dest));
        return false;
    }
    message->trace = trace_report_new(&(TracedMessage){.from = &leaf->port,
                                                       .account = account,
                                                       .subject = op->subject,
                                                       .headers = op->header,
                                                       .size = op->header.len + op->payload.len,
                                                       .write_server = write_server,
                                                       .cookie = leaf->leafnodes},
                                      &trace_request);
    return true;
}

/* What drained may be another receiver: the next message is checked again. */
static void on_stream_drained(DrainWait *wait) {
    LeafConn *leaf = CONTAINER_OF(wait, LeafConn, stream_wait);
    leaf->unchecked_messages = LEAF_MESSAGES_PER_STALL_CHECK;
    conn_resume_reading(&leaf->conn, PAUSE_CONGESTION);
}

/* A stream on a worker that is behind with its mail has not noticed its congestion yet. */
static bool is_any_worker_behind(Worker *home) {
    for (unsigned i = 0; i < home->count; i++)
        if (exchange_is_congested(home->bus, i))
            return true;
    return false;
}

/* A link that brings more than a stream can store waits for it, as a client does. */
static void stall_if_congested(LeafConn *leaf, Slice subject, size_t size) {
    leaf->unchecked_bytes += size;
    if (++leaf->unchecked_messages < LEAF_MESSAGES_PER_STALL_CHECK &&
        leaf->unchecked_bytes < LEAF_BYTES_PER_STALL_CHECK)
        return;
    if (leaf->phase != LEAF_OPENED)
        return;
    /* A link mixes publishers: a fixed stride could always hit those of other subjects. */
    leaf->unchecked_messages = rand_below(&leaf->port.home->rand, LEAF_MESSAGES_PER_STALL_CHECK);
    leaf->unchecked_bytes = 0;
    if (!bus_is_stream_congested(leaf->account->account, subject) &&
        !is_any_worker_behind(leaf->port.home))
        return;
    conn_pause_reading(&leaf->conn, PAUSE_CONGESTION);
    leaf->stream_wait.drained = on_stream_drained;
    bus_wait_for_drain(leaf->port.home->bus, &leaf->stream_wait);
}

void leaf_on_message(LeafConn *leaf, const LeafOp *op) {
    const size_t size = op->header.len + op->payload.len;
    VEC(Slice) queues = {0};
    Slice rest = op->queues, name;

    leaf->in_msgs++;
    leaf->in_bytes += size;
    if (!is_accepted(leaf, op->subject) && !is_permitted_response(leaf, op->subject)) {
        refuse(leaf, op->subject);
        return;
    }
    MessageCopy copy = {0};
    Message message = {
        .subject = op->subject,
        .headers = op->header,
        .payload = op->payload,
        .owner = conn_share_input(&leaf->conn, op->payload),
        .copy = size >= LEAF_SHARED_PAYLOAD_BYTES ? &copy : NULL,
        .from = &leaf->port,
        .sent_after_ns = leaf->sent_after_ns,
        .generation = leaf->port.ops->kind == PORT_HUB ? GENERATION_FIRST : 0,
    };
    leaf->arriving = op->subject;
    /* Answers and the messages of consumers keep the headers that they were stored with. */
    if (op->header.len && op->reply.len && !slice_starts_with(op->reply, LIT("$JS.ACK.")))
        message.headers = extensions_check_headers(&leaf->port, op->subject, op->header);
    if (op->header.len && !begin_trace(leaf, op, &message))
        return;
    while (leaf_cut_queue(&rest, &name))
        vec_push(&queues, name);
    if (op->reply.len)
        take_reply(leaf, op->reply, &message);
    (void)bus_publish_directed(leaf->account->account, op->subject, &message, &leaf->port,
                               queues.at, queues.len);
    if (message.trace)
        trace_release(message.trace);
    shared_unref(copy.owner);
    vec_done(&queues);
    stall_if_congested(leaf, op->subject, size);
}
