/* Parses what a client sends, and acts on each operation. */
#include "base/log.h"
#include "front/client/client_private.h"

/* False when nothing more is to be read now. */
static bool act(Client *client, const NatsOp *op) {
    switch (op->verb) {
    case NATS_PUB:
    case NATS_HPUB:
        client_publish(client, op);
        break;
    case NATS_PING:
        client_on_ping(client);
        break;
    case NATS_PONG:
        client_on_pong(client);
        break;
    case NATS_SUB:
        client_subscribe(client, op);
        break;
    case NATS_UNSUB:
        client_unsubscribe(client, op);
        break;
    case NATS_CONNECT:
        client_connect(client, op->args);
        break;
    case NATS_INFO:
    case NATS_OK:
        break;
    case NATS_ERR:
        CLIENT_LOG(client, LOG_ERROR, "Client Error %.*s", SLICE_ARG(op->args));
        client_close(client, CLOSE_PARSE_ERROR, NULL);
        break;
    }
    return client_is_open(client) && !conn_is_paused(&client->conn) && !conn_yields(&client->conn);
}

/* Secrets may follow a CONNECT, and the brace of one that is garbled or comes after the error. */
static Slice part_for_log(Slice bytes) {
    const Slice connect = LIT("CONNECT");
    bool is_connect = slice_equal_ignoring_case(slice_first(bytes, connect.len), connect);
    Slice start = slice_first(bytes, is_connect ? connect.len : 32);
    return slice_first(start, slice_find(start, '{'));
}

static void refuse_bytes(Client *client, NatsParse parse, const NatsOp *op, Slice bytes) {
    const Slice shown = part_for_log(bytes);
    switch (parse) {
    case NATS_PARSE_LINE_TOO_LONG:
        CLIENT_LOG(client, LOG_ERROR, "maximum control line exceeded");
        client_close(client, CLOSE_MAX_CONTROL_LINE, "maximum control line exceeded");
        break;
    case NATS_PARSE_PAYLOAD_TOO_BIG:
        CLIENT_LOG(client, LOG_ERROR, "maximum payload exceeded: %llu",
                   (unsigned long long)client->payload_max);
        client_trace_too_big(client, op);
        client_close(client, CLOSE_MAX_PAYLOAD, "Maximum Payload Violation");
        break;
    case NATS_PARSE_UNKNOWN_VERB:
        CLIENT_LOG(client, LOG_ERROR, "client parser ERROR, proto='%.*s...'", SLICE_ARG(shown));
        client_close(client, CLOSE_PROTOCOL_VIOLATION, "Unknown Protocol Operation");
        break;
    default:
        CLIENT_LOG(client, LOG_ERROR, "client argument ERROR, proto='%.*s...'", SLICE_ARG(shown));
        client_close(client, CLOSE_PROTOCOL_VIOLATION, NULL);
        break;
    }
}

/* Before authentication nothing but CONNECT counts, except for clients that need none. */
static bool may_begin_with(Client *client, char first) {
    if (first == 'C' || first == 'c')
        return true;
    return client_connect_anonymously(client);
}

size_t client_on_data(Conn *conn, char *data, size_t len) {
    Client *client = CONTAINER_OF(conn, Client, conn);
    NatsParser parser = {client->searched, client->clients->options->max_control_line,
                         client->payload_max};
    const bool is_traced = log_wants(LOG_TRACE_LEVEL);
    size_t at = 0;

    client->last_ns = conn->home->now_ns;
    if (!client_is_open(client) || client_is_waiting(client))
        return 0;
    if (client->dialect)
        return client->dialect->ops->on_data(client, slice_from(data, len));
    if (__builtin_expect(client->awaits_proxy_header, 0)) {
        at = client_read_proxy_header(client, slice_from(data, len));
        if (client->awaits_proxy_header)
            return at;
    }
    while (at < len) {
        NatsOp op;
        size_t used;
        if (__builtin_expect(!client->user, 0)) {
            if (!may_begin_with(client, data[at]))
                return client_is_waiting(client) ? at : len;
            parser.payload_max = client->payload_max;
        }
        NatsParse parse = nats_parse(&parser, data + at, len - at, &op, &used);
        if (__builtin_expect(parse == NATS_PARSE_OP, 1)) {
            at += used;
            if (__builtin_expect(is_traced, 0))
                client_trace_in(client, &op);
            if (!act(client, &op))
                break;
            parser.payload_max = client->payload_max; /* CONNECT may have changed it */
            continue;
        }
        if (parse != NATS_PARSE_MORE) {
            refuse_bytes(client, parse, &op, slice_from(data + at, len - at));
            return len;
        }
        if (used > len - at)
            conn_want(conn, used);
        break;
    }
    client->searched = parser.searched;
    return client_is_open(client) ? at : len;
}
