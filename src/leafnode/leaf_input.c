/* Parses the input of a leafnode connection, and dispatches each operation. */
#include "leafnode/leaf_private.h"

static bool has(Slice text, Slice what) {
    return slice_find_slice(text, what) < text.len;
}

static void on_error_line(LeafConn *leaf, Slice text) {
    LEAF_LOG(leaf, LOG_ERROR, "Leafnode Error %.*s", SLICE_ARG(text));
    if (has(text, LIT("Loop detected"))) {
        leaf_handle_loop(leaf, false);
        return;
    }
    if (has(text, LIT("remote leafnode has same cluster name"))) {
        leaf->reconnect_delay_ns = LEAF_LONG_DELAY_NS;
        LEAF_LOG(leaf, LOG_ERROR,
                 "Leafnode connection dropped with same cluster name error. Delaying attempt to "
                 "reconnect for 30s");
    } else if (has(text, LIT("connection rejected since minimum version required is"))) {
        leaf->reconnect_delay_ns = LEAF_MIN_VERSION_NS;
        LEAF_LOG(leaf, LOG_ERROR,
                 "Leafnode connection dropped due to minimum version requirement. Delaying attempt "
                 "to reconnect for 5s");
    } /* whether it goes on is the other side's decision */
}

static void act(LeafConn *leaf, const LeafOp *op) {
    if (leaf->phase != LEAF_OPENED && op->verb != LEAF_INFO && op->verb != LEAF_ERROR &&
        op->verb != LEAF_PING && op->verb != LEAF_PONG) {
        leaf_close(leaf, "Protocol Violation", "Authorization Violation");
        return;
    }
    switch (op->verb) {
    case LEAF_MESSAGE:
        leaf_on_message(leaf, op);
        break;
    case LEAF_SUB:
        leaf_on_sub(leaf, op);
        break;
    case LEAF_UNSUB:
        leaf_on_unsub(leaf, op);
        break;
    case LEAF_PING:
        conn_append(&leaf->conn, LIT("PONG\r\n"));
        break;
    case LEAF_PONG:
        leaf_on_pong(leaf);
        break;
    case LEAF_ERROR:
        on_error_line(leaf, op->args);
        break;
    case LEAF_CONNECT: /* a second one says nothing new */
    case LEAF_INFO:    /* read_ops has taken it */
    case LEAF_OK:
        break;
    }
}

static void refuse_bytes(LeafConn *leaf, LeafParse parse, Slice bytes) {
    const Slice shown = slice_first(bytes, 32);
    switch (parse) {
    case LEAF_PARSE_LINE_TOO_LONG:
        leaf_close(leaf, "Maximum Control Line Exceeded", "maximum control line exceeded");
        break;
    case LEAF_PARSE_PAYLOAD_TOO_BIG:
        leaf_close(leaf, "Maximum Message Payload Exceeded", "Maximum Payload Violation");
        break;
    default:
        LEAF_LOG(leaf, LOG_ERROR, "Leafnode parser ERROR, proto='%.*s...'", SLICE_ARG(shown));
        leaf_close(leaf, "Protocol Violation",
                   parse == LEAF_PARSE_UNKNOWN_VERB ? "Unknown Protocol Operation" : NULL);
        break;
    }
}

static size_t read_ops(LeafConn *leaf, char *data, size_t len, bool may_pause) {
    Conn *conn = &leaf->conn;
    LeafParser parser = {leaf->searched,
                         leaf->leafnodes->facts->max_control_line * LEAF_CONTROL_LINE_FACTOR,
                         leaf_max_payload(leaf)};
    size_t at = 0;
    while (at < len && leaf->phase != LEAF_CLOSING) {
        LeafOp op = {0};
        size_t used;
        LeafParse parse = leaf_parse(&parser, data + at, len - at, &op, &used);
        if (__builtin_expect(parse == LEAF_PARSE_OP, 1)) {
            at += used;
            if (__builtin_expect(log_wants(LOG_TRACE_LEVEL), 0) && op.verb >= LEAF_SUB)
                leaf_log(leaf, LOG_TRACE_LEVEL, "<<- [%.*s]", SLICE_ARG(op.args));
            if (op.verb == LEAF_INFO &&
                leaf_on_info(leaf, op.args, slice_from(data + at, len - at)))
                at = len;
            act(leaf, &op);
            if ((conn_is_paused(conn) && may_pause) || conn_yields(conn))
                break;
            continue;
        }
        if (parse != LEAF_PARSE_MORE) {
            refuse_bytes(leaf, parse, slice_from(data + at, len - at));
            break;
        }
        if (used > len - at)
            conn_want(conn, used);
        break;
    }
    leaf->searched = parser.searched;
    return leaf->phase == LEAF_CLOSING ? len : at;
}

size_t leaf_on_data(Conn *conn, char *data, size_t len) {
    return read_ops(CONTAINER_OF(conn, LeafConn, conn), data, len, true);
}

void leaf_take_early(LeafConn *leaf, Slice early) {
    if (early.len == 0)
        return;
    char *bytes = mem_copy(early.ptr, early.len);
    size_t used = read_ops(leaf, bytes, early.len, false);
    if (used < early.len)
        buf_append_bytes(&leaf->conn.kept, bytes + used, early.len - used);
    mem_free(bytes);
}
