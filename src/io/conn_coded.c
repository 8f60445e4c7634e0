/* A connection with a codec. Its outbox holds plain bytes. They are coded part by part, each when
 * the one before has gone to the socket, so that a slow peer costs little memory on top. */
#include "io/conn_codec.h"

#include <string.h>

#include "io/conn_private.h"

enum {
    /* Plain bytes that are coded at once: whole records of TLS, and a system call's worth. */
    PART_BYTES_MAX = 64 * 1024,
    /* An outbox piece of this size or more is encoded in place; smaller ones are gathered first. */
    PIECE_BYTES_MIN = 16 * 1024,
    /* The most that the codecs hold for the socket. A peer reaches it only when it asks for
       replies, such as WebSocket pongs, and does not read them: it is a slow consumer. */
    REPLY_BYTES_MAX = 1024 * 1024,
};

static ConnCodec *lowest(const Conn *conn) {
    ConnCodec *codec = conn->codec;
    while (codec->under)
        codec = codec->under;
    return codec;
}

bool conn_is_opening(const Conn *conn) {
    for (const ConnCodec *codec = conn->codec; codec; codec = codec->under)
        if (codec->is_opening)
            return true;
    return false;
}

static bool has_unsent_close(const Conn *conn) {
    if (conn->state != CONN_FLUSHING)
        return false;
    for (const ConnCodec *codec = conn->codec; codec; codec = codec->under)
        if (!codec->is_ended)
            return true;
    return false;
}

/* An upper codec has output, and the codec below it is ready for that. */
static bool has_replies_above(const Conn *conn) {
    for (const ConnCodec *codec = conn->codec; codec->under; codec = codec->under)
        if (codec->replies.len != 0 && !codec->under->is_opening)
            return true;
    return false;
}

void conn_set_codec(Conn *conn, ConnCodec *codec) {
    ASSERT_HOME(conn);
    ASSERT(conn->codec == NULL && conn->pending_bytes == 0);
    conn->codec = codec;
    for (ConnCodec *one = codec; one; one = one->under)
        one->conn = conn;
    if (codec->is_behind)
        conn_wake_codec(codec);
    if (conn_has_coded_output(conn))
        conn_flush_later(conn);
}

void conn_wake_codec(ConnCodec *codec) {
    Conn *conn = codec->conn;
    conn->codec->is_behind = true;
    if (conn_takes_input(conn))
        conn_read_later(conn);
}

void conn_append_uncoded(Conn *conn, Slice bytes) {
    if (conn->codec == NULL) {
        conn_append(conn, bytes);
    } else if (conn->state == CONN_OPEN) {
        buf_append(&lowest(conn)->replies, bytes);
        conn_flush_later(conn);
    }
}

ConnCodec *conn_take_codec(Conn *conn) {
    ConnCodec *codec = conn->codec;
    conn->home->loop->out.pending -= conn->coded_bytes;
    conn->coded_bytes = 0;
    conn->codec = NULL;
    return codec;
}

void conn_drop_codec(Conn *conn) {
    conn_codec_free(conn_take_codec(conn));
}

Slice conn_coded(const Conn *conn) {
    const ConnCodec *codec = lowest(conn);
    return slice_from_at(buf_slice(&codec->replies), codec->sent);
}

void conn_consume_coded(Conn *conn, size_t n) {
    ConnCodec *codec = lowest(conn);
    codec->sent += n;
    conn->coded_bytes -= n;
    conn->home->loop->out.pending -= n;
    if (codec->sent == codec->replies.len) {
        buf_done(&codec->replies);
        codec->sent = 0;
    }
}

bool conn_has_coded_output(const Conn *conn) {
    if (conn_coded(conn).len != 0 || has_replies_above(conn))
        return true;
    if (conn_is_opening(conn))
        return false;
    return conn->pending_bytes != 0 || has_unsent_close(conn);
}

/* Passes the output of each upper codec through the codec below it. */
static void encode_down(ConnCodec *codec) {
    for (; codec->under; codec = codec->under) {
        if (codec->replies.len == 0 || codec->under->is_opening)
            continue;
        codec->under->ops->encode(codec->under, buf_slice(&codec->replies), &codec->under->replies);
        buf_done(&codec->replies);
    }
}

/* The next plain bytes in a row; borrowed until the outbox changes. */
static Slice next_part(const Conn *conn, Buf *gathered) {
    struct iovec parts[OUT_PARTS_MAX];
    int count;
    (void)out_parts(conn, parts, &count);
    if (parts[0].iov_len >= PIECE_BYTES_MIN) {
        size_t len = parts[0].iov_len < PART_BYTES_MAX ? parts[0].iov_len : PART_BYTES_MAX;
        return slice_from(parts[0].iov_base, len - len % PIECE_BYTES_MIN);
    }
    buf_clear(gathered);
    for (int i = 0; i < count && gathered->len < PART_BYTES_MAX; i++) {
        size_t room = PART_BYTES_MAX - gathered->len;
        buf_append_bytes(gathered, parts[i].iov_base,
                         parts[i].iov_len < room ? parts[i].iov_len : room);
    }
    return buf_slice(gathered);
}

void conn_push_codec(Conn *conn, ConnCodec *codec, Slice early) {
    OutPool *pool = &conn->home->loop->out;
    Buf first = {0};
    if (conn->state != CONN_OPEN) {
        conn_codec_free(codec);
        return;
    }
    while (conn->pending_bytes != 0) {
        Slice part = next_part(conn, &pool->gathered);
        buf_append(&first, part);
        out_consume(pool, conn, part.len);
    }
    buf_append(&first, buf_slice(&codec->replies));
    buf_done(&codec->replies);
    codec->replies = first;
    buf_append(&codec->early, early);
    codec->under = conn->codec;
    codec->is_behind = early.len > 0 || (codec->under && codec->under->is_behind);
    conn->codec = NULL;
    conn_set_codec(conn, codec);
}

void conn_insert_codec(Conn *conn, ConnCodec *codec) {
    OutPool *pool = &conn->home->loop->out;
    ConnCodec *top = conn->codec;
    if (conn->state != CONN_OPEN) {
        conn_codec_free(codec);
        return;
    }
    while (conn->pending_bytes != 0) {
        Slice part = next_part(conn, &pool->gathered);
        top->ops->encode(top, part, &top->replies);
        out_consume(pool, conn, part.len);
    }
    codec->replies = top->replies;
    codec->sent = top->sent;
    codec->conn = conn;
    top->replies = (Buf){0};
    top->sent = 0;
    top->under = conn_codec_stack(codec, top->under);
}

/* Ends the codecs from the top down, so that each one's closing bytes pass through those below. */
static void end(ConnCodec *codec) {
    for (; codec; codec = codec->under) {
        if (!codec->is_ended)
            codec->ops->end(codec, &codec->replies);
        codec->is_ended = true;
        encode_down(codec);
    }
}

/* Drops the bytes that were written, before more are appended. */
static void drop_sent(ConnCodec *codec) {
    buf_consume(&codec->replies, codec->sent);
    codec->sent = 0;
}

void conn_encode(Conn *conn) {
    OutPool *pool = &conn->home->loop->out;
    ConnCodec *codec = conn->codec;
    if (conn_coded(conn).len < PIECE_BYTES_MIN) {
        drop_sent(lowest(conn));
        encode_down(codec);
    }
    if (!conn_is_opening(conn) && conn_coded(conn).len < PIECE_BYTES_MIN) {
        while (conn->pending_bytes != 0 && conn_coded(conn).len < PIECE_BYTES_MIN) {
            Slice part = next_part(conn, &pool->gathered);
            codec->ops->encode(codec, part, &codec->replies);
            out_consume(pool, conn, part.len);
            encode_down(codec);
        }
        if (conn->pending_bytes == 0 && has_unsent_close(conn))
            end(codec);
    }
    size_t coded = conn_coded(conn).len;
    pool->pending += coded - conn->coded_bytes;
    conn->coded_bytes = coded;
}

static Status decode_one(ConnCodec *codec, Slice coded, Buf *plain) {
    if (codec->early.len == 0)
        return codec->ops->decode(codec, coded, plain);
    buf_append(&codec->early, coded);
    Status status = codec->ops->decode(codec, buf_slice(&codec->early), plain);
    buf_done(&codec->early);
    return status;
}

/* Decodes from the lowest codec up. What a lower one gave before it failed is still decoded. */
static Status decode(ConnCodec *codec, Slice coded, Buf *plain) {
    codec->is_behind = false;
    if (codec->under == NULL)
        return decode_one(codec, coded, plain);
    Buf middle = {0};
    Status below = decode(codec->under, coded, &middle);
    Status status = decode_one(codec, buf_slice(&middle), plain);
    if (below == ERR_CLOSED && codec->is_behind)
        below = OK; /* the lower codec repeats that when this one has caught up */
    codec->is_behind = codec->is_behind || codec->under->is_behind;
    buf_done(&middle);
    return status == OK ? below : status;
}

/* The lowest codec that failed is the cause. */
static const char *failure_of(const ConnCodec *codec) {
    const char *why = "the connection ended";
    for (; codec; codec = codec->under)
        why = codec->why ? codec->why : why;
    return why;
}

static size_t reply_bytes(const ConnCodec *codec) {
    size_t bytes = 0;
    for (; codec; codec = codec->under)
        bytes += codec->replies.len;
    return bytes;
}

/* Returns false when the owner has closed the connection. */
static bool tell_of_handshake(Conn *conn, const char *why) {
    if (conn->ops->on_handshake)
        conn->ops->on_handshake(conn, why);
    return conn->state == CONN_OPEN;
}

void conn_end_with_codec(Conn *conn) {
    if (conn->state != CONN_OPEN || conn->codec == NULL || !conn->codec->has_seen_end)
        return;
    if (conn->ops->on_input_end && conn->end == CONN_END_PEER) {
        if (conn_is_paused(conn))
            conn->is_kept_due = true; /* so that the end of the pause leads here again */
        else
            conn->ops->on_input_end(conn);
    } else if (!(conn_is_paused(conn) && conn->kept.len)) {
        conn_end_after_flush(conn, conn->end);
    }
}

Status conn_act_on_coded(Conn *conn, Slice coded) {
    size_t before = conn->kept.len;
    bool was_opening = conn_is_opening(conn);
    Status status = decode(conn->codec, coded, &conn->kept);
    if (conn->kept.len - before > coded.len) /* the turn's input limit counts inflated bytes */
        conn->home->loop->input_bytes += conn->kept.len - before - coded.len;
    conn->codec->has_seen_end = status != OK;
    bool has_opened = was_opening && !conn_is_opening(conn);
    if (has_opened && !tell_of_handshake(conn, NULL))
        return OK;
    if (conn->kept.len)
        conn_offer_kept(conn);
    if (conn->state == CONN_OPEN && reply_bytes(conn->codec) > REPLY_BYTES_MAX)
        conn_close(conn, CONN_END_PENDING_BYTES);
    if (conn->state != CONN_OPEN)
        return OK;
    if (conn->codec->is_behind && conn_takes_input(conn))
        conn_read_later(conn);
    if (conn->codec->is_needless && conn_coded(conn).len == 0) {
        conn_drop_codec(conn);
        return OK;
    }
    if (conn_has_coded_output(conn))
        conn_flush_later(conn);
    if (status == OK)
        return OK;
    if (was_opening && !has_opened && !tell_of_handshake(conn, failure_of(conn->codec)))
        return OK;
    conn->codec->has_seen_end = true; /* the owner may have pushed another codec meanwhile */
    conn->end = status == ERR_CLOSED ? CONN_END_PEER : CONN_END_READ_ERROR;
    conn_end_with_codec(conn);
    return OK;
}
