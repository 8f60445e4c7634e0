/* Encodes messages into a client's outbox. */
#include "base/log.h"
#include "front/client/client_private.h"
#include "front/client/key/key_deliver.h"
#include "front/client/key/key_login.h"
#include "stream/call/restriction.h"

void client_count_out(Client *client, size_t size) {
    Clients *clients = client->clients;
    client->out_msgs++;
    client->out_bytes += size;
    client->last_ns = clients->home->now_ns;
    clients->stats.out_msgs++;
    clients->stats.out_bytes += size;
    if (client->conn.is_congested && !client->is_congested_counted) {
        client->is_congested_counted = true;
        clients->congested++;
    }
}

/* A client that does not know "no responders" takes any answer to an ack for its confirmation, and
 * so does the Rust client. They get none, and time out. */
static bool would_misread(const Client *client, const Message *message) {
    return restriction_is_refused_ack(message->headers) &&
           (!client->wants_no_responders || slice_equal(client_lang(client), LIT("rust")));
}

static void deliver(Port *port, Sub *sub, const Message *message);
static bool is_congested(Port *port);
static void on_unheard(Port *port, Slice subject, Slice reply);

const PortOps CLIENT_PORT_OPS = {
    .kind = PORT_CLIENT,
    .deliver = deliver,
    .is_congested = is_congested,
    .describe = client_describe,
    .identify = client_identify,
    .author = client_author,
    .rtt_ns = client_rtt_ns,
    .jwt = client_jwt,
    .presence = client_presence,
    .rights = &CLIENT_RIGHTS,
    .on_unheard = on_unheard,
    .may_receive = client_may_receive,
};

static Client *client_of(Port *port) {
    return CONTAINER_OF(port, Client, port);
}

static bool is_congested(Port *port) {
    return conn_is_congested(&client_of(port)->conn);
}

static inline char *put(char *to, Slice text) {
    memcpy(to, text.ptr, text.len);
    return to + text.len;
}

/* This works like put for text that is mostly short, with two moves that overlap instead of a
 * call. */
static inline char *put_short(char *to, Slice text) {
    const char *from = text.ptr;
    size_t n = text.len;
    if (n > 16)
        return put(to, text);
    if (n >= 8) {
        uint64_t first, last;
        memcpy(&first, from, 8);
        memcpy(&last, from + n - 8, 8);
        memcpy(to, &first, 8);
        memcpy(to + n - 8, &last, 8);
    } else if (n >= 4) {
        uint32_t first, last;
        memcpy(&first, from, 4);
        memcpy(&last, from + n - 4, 4);
        memcpy(to, &first, 4);
        memcpy(to + n - 4, &last, 4);
    } else if (n) {
        char middle = from[n / 2], last = from[n - 1];
        to[0] = from[0];
        to[n / 2] = middle;
        to[n - 1] = last;
    }
    return to + n;
}

static inline char *put_u64(char *to, uint64_t value) {
    if (value >= 1000)
        return to + u64_to_decimal(value, to);
    /* Below 1000 these products are exact, and shorter than what the compiler makes of a division.
     */
    const unsigned small = (unsigned)value, tens = small * 205 >> 11, hundreds = small * 41 >> 12;
    if (hundreds)
        *to++ = (char)('0' + hundreds);
    if (tens)
        *to++ = (char)('0' + tens - 10 * hundreds);
    *to++ = (char)('0' + small - 10 * tens);
    return to;
}

/* "MSG subject sid [reply] size" or "HMSG subject sid [reply] header-size size", without its line
 * end. Room for both numbers and the rest: LINE_EXTRA bytes beyond the texts. */
enum { LINE_EXTRA = 5 + 1 + 1 + 1 + 20 + 1 + 20 + 2 };

static inline char *put_line(char *to, Slice subject, Slice sid, Slice reply, size_t header_len,
                             size_t size) {
    if (header_len) {
        memcpy(to, "HMSG ", 5);
        to += 5;
    } else {
        memcpy(to, "MSG ", 4);
        to += 4;
    }
    to = put_short(to, subject);
    *to++ = ' ';
    to = put_short(to, sid);
    *to++ = ' ';
    if (reply.len) {
        to = put_short(to, reply);
        *to++ = ' ';
    }
    if (header_len) {
        to = put_u64(to, header_len);
        *to++ = ' ';
    }
    return put_u64(to, size);
}

static void trace(const Client *client, Slice line, Slice headers, Slice payload) {
    client_trace_out(client, line);
    client_trace_payload(client, "->>", headers, payload);
}

/* Only its grants let a stored key ack, or write to a bucket. Nor does it get a permit for what
 * they allow: by a request to itself it could keep a subject that an update takes away. */
static bool may_answer(const Client *client, const Sub *sub, Slice reply) {
    if (reply.len == 0 || sub->cookie == SUB_OF_USER)
        return reply.len > 0;
    return reply.ptr[0] != '$' &&
           (slice_starts_with(reply, KEY_INBOX_PREFIX) ||
            !permissions_may_publish(client->user->key->rights->subjects, reply));
}

static void after_delivery(Client *client, Sub *sub, const Message *message) {
    if (client->responses && may_answer(client, sub, message->reply))
        responses_permit_via(client->responses, message->reply,
                             sub->cookie == SUB_OF_KEY ? sub_subject(sub) : (Slice){0},
                             client->clients->home->now_ns);
    if (sub->max && sub->delivered >= sub->max)
        client_remove_sub(client, sub);
}

/* With the line end of the line. */
static inline char *put_head(char *to, const Client *client, const Message *message, Slice sid,
                             Slice headers) {
    const size_t size = headers.len + message->payload.len;
    char *end = put_line(to, message->subject, sid, message->reply, headers.len, size);
    if (__builtin_expect(log_wants(LOG_TRACE_LEVEL), 0))
        trace(client, slice_from(to, (size_t)(end - to)), headers, message->payload);
    *end++ = '\r';
    *end++ = '\n';
    return headers.len ? put(end, headers) : end;
}

static inline char *put_message(char *to, const Client *client, const Message *message, Slice sid,
                                Slice headers) {
    to = put_head(to, client, message, sid, headers);
    if (message->payload.len)
        to = put(to, message->payload);
    *to++ = '\r';
    *to++ = '\n';
    return to;
}

/* Encoded for the first of those with the same sid; the others get the same text. False: conn is to
 * have one of its own. */
static bool deliver_with_others(Client *client, const Message *message, Slice sid, Slice headers,
                                size_t room) {
    const unsigned lane = sid.len ? (unsigned char)sid.ptr[sid.len - 1] % BROADCAST_LANES : 0;
    SharedEncoding *said = &client->clients->said[lane];
    if (headers.len != message->headers.len || log_wants(LOG_TRACE_LEVEL))
        return false;
    if (said->broadcast_id != message->broadcast_id) {
        if (room > BROADCAST_BYTES_MAX)
            return false;
        Worker *home = client->clients->home;
        char *start = broadcast_reserve(home, lane, room);
        size_t len = (size_t)(put_message(start, client, message, sid, headers) - start);
        said->broadcast_id = message->broadcast_id;
        said->text = broadcast_commit(home, lane, len);
        /* MSG subject sid, or HMSG subject sid */
        size_t sid_at = (headers.len ? 5 : 4) + message->subject.len + 1;
        said->sid = slice_from(start + sid_at, sid.len);
    } else if (!slice_equal(said->sid, sid)) {
        return false;
    }
    conn_append_broadcast(&client->conn, lane, said->text);
    return true;
}

/* The payload stays where it is. */
static void deliver_held(Client *client, const Message *message, Slice sid, Slice headers,
                         size_t room) {
    char *start = conn_reserve(&client->conn, room);
    char *end = put_head(start, client, message, sid, headers);
    conn_commit(&client->conn, (size_t)(end - start));
    conn_append_shared(&client->conn, message->owner, message->payload);
    conn_append(&client->conn, LIT("\r\n"));
}

static inline void deliver_copy(Client *client, const Message *message, Slice sid, Slice headers,
                                size_t room) {
    char *start = conn_reserve(&client->conn, room);
    char *end = put_message(start, client, message, sid, headers);
    conn_commit(&client->conn, (size_t)(end - start));
}

static void deliver(Port *port, Sub *sub, const Message *message) {
    Client *client = client_of(port);

    if (__builtin_expect(!client_is_open(client), 0))
        return;
    if (__builtin_expect(sub->cookie != SUB_OF_USER, 0)) {
        message = key_deliver_view(client->user->key, message, sub->cookie == SUB_OF_MOVED_INBOX,
                                   port->home->turn);
        if (!message || would_misread(client, message))
            return;
    }

    Slice headers = client->has_headers ? message->headers : (Slice){NULL, 0};
    const size_t size = headers.len + message->payload.len;
    Message with_hold;
    const Message *held = message->payload.len >= CLIENT_SHARED_PAYLOAD_BYTES
                              ? message_with_owner(message, &with_hold)
                              : NULL;
    Slice sid = sub_sid(sub);
    size_t room =
        message->subject.len + sid.len + message->reply.len + LINE_EXTRA + headers.len + 2;
    if (held)
        deliver_held(client, held, sid, headers, room);
    else if (message->broadcast_id == 0 ||
             !deliver_with_others(client, message, sid, headers, room + message->payload.len))
        deliver_copy(client, message, sid, headers, room + message->payload.len);
    client_count_out(client, size);
    after_delivery(client, sub, message);
}

void client_send_no_responders(Client *client, Slice subject, Slice reply) {
    Sub *sub = bus_find_sub(client->account, &client->port, reply);
    if (!sub || !client_is_open(client))
        return;
    if (sub->cookie == SUB_OF_MOVED_INBOX)
        reply = key_rights_restore_inbox(client->user->key->rights, reply, client->port.home->turn);
    const Slice begin = LIT("NATS/1.0 503\r\nNats-Subject: ");
    const size_t header_len = begin.len + subject.len + 4;
    Slice sid = sub_sid(sub);
    char *start = conn_reserve(&client->conn, reply.len + sid.len + LINE_EXTRA + header_len + 4);
    char *to = put_line(start, reply, sid, (Slice){NULL, 0}, header_len, header_len);
    if (log_wants(LOG_TRACE_LEVEL))
        client_trace_out(client, slice_from(start, (size_t)(to - start)));
    to = put(to, LIT("\r\n"));
    to = put(to, begin);
    to = put(to, subject);
    to = put(to, LIT("\r\n\r\n\r\n"));
    conn_commit(&client->conn, (size_t)(to - start));
}

/* It cannot wait for the next leader of a stream: later publishes may have passed it. */
static void on_unheard(Port *port, Slice subject, Slice reply) {
    Client *client = client_of(port);
    if (client->wants_no_responders && client_is_open(client))
        client_send_no_responders(client, subject, reply);
}
