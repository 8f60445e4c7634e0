/* ConnCodec: what stands between a connection's socket and its owner: frames of WebSocket, records
 * of TLS. The owner reads and writes plain bytes as if the codec were not there. One may stand on
 * another: then that one's plain bytes are this one's coded ones. All of it on the connection's
 * home. */
#pragma once

#include "base/buf.h"
#include "base/slice.h"
#include "base/status.h"

typedef struct ConnCodec ConnCodec;
typedef struct Conn Conn;

typedef struct ConnCodecOps {
    /* Takes all of coded; appends to plain what the owner shall see, and to codec->replies what is
     * to be written. When a little becomes much, or takes long, it sets codec->is_behind after a
     * part and is called again, with nothing, in a later turn. ERR_CLOSED, ERR_SYNTAX: the
     * connection ends when plain was acted upon and replies were written; is_ended when the last
     * words are among these. */
    Status (*decode)(ConnCodec *codec, Slice coded, Buf *plain);
    /* Appends. */
    void (*encode)(ConnCodec *codec, Slice plain, Buf *coded);
    /* The last words of a connection that ends, unless is_ended. */
    void (*end)(ConnCodec *codec, Buf *coded);
    void (*free)(ConnCodec *codec);
} ConnCodecOps;

/* First field of what it is. */
struct ConnCodec {
    const ConnCodecOps *ops;
    ConnCodec *under; /* owned; NULL: the socket. See conn_codec_stack */
    Conn *conn;       /* that has it, or had it last */
    Buf early;        /* private: coded bytes that came before conn_push_codec */
    Buf replies;      /* written before anything else */
    size_t sent;      /* private: of replies, which begin with what was coded before */
    bool is_behind;
    bool has_seen_end;  /* private: the connection ends when what was decoded has been offered */
    bool is_opening;    /* a handshake goes on: what the owner writes waits for its end */
    bool is_ended;      /* its last words were said */
    bool is_needless;   /* the other side speaks plainly: the codec may go */
    const char *why;    /* it failed; borrowed until codec is freed */
    size_t message_max; /* plain bytes that one compressed message may become; the owner's to set */
    /* For the last words of a WebSocket, the owner's to set; 0 = a normal end. */
    unsigned close_code;
    const char *close_reason; /* static */
    /* The address that a proxy in front of a WebSocket names; only for the log. NULL = none. */
    const char *forwarded_for;
};

/* No connection may have taken the codec. It may be NULL. */
static inline void conn_codec_free(ConnCodec *codec) {
    for (ConnCodec *under; codec; codec = under) {
        under = codec->under;
        buf_done(&codec->replies);
        buf_done(&codec->early);
        codec->ops->free(codec);
    }
}

/* over goes on what under, which may be NULL, makes plain; returns over, which owns under. */
static inline ConnCodec *conn_codec_stack(ConnCodec *over, ConnCodec *under) {
    over->under = under;
    return over;
}

/* In mid-stream: conn takes codec, on top of those that it has. What the owner wrote so far goes
 * out without it. early: input that the owner got already and leaves to the codec; on_data then
 * counts it as used. */
void conn_push_codec(Conn *conn, ConnCodec *codec, Slice early);

/* This puts codec beneath the top one of those that conn has. The codec has nothing to say yet. */
void conn_insert_codec(Conn *conn, ConnCodec *codec);

/* A codec that waited for something other than input can go on: decode is called, with nothing. */
void conn_wake_codec(ConnCodec *codec);
