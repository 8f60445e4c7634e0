/* Conn: a TCP connection on its home worker, with or without a codec. Embedded as the first field
 * of its owner.
 *
 * Input: bytes are read into a buffer lent by the worker for the turn; the owner's on_data parses
 * in place and says how much it used. What is left over is kept by the Conn (only then does it own
 * memory) and comes again, with what arrived after it. Output: conn_reserve/conn_commit encode
 * straight into the outbox; large payloads go by reference. Sockets are flushed once, at the end of
 * the turn. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/limits.h"
#include "base/list.h"
#include "base/shared.h"
#include "io/timer.h"
#include "io/worker.h"

typedef struct Conn Conn;

typedef enum ConnEnd {
    CONN_END_PEER, /* the peer closed it */
    CONN_END_READ_ERROR,
    CONN_END_WRITE_ERROR,
    CONN_END_PENDING_BYTES,  /* outbox over pending_max */
    CONN_END_WRITE_DEADLINE, /* the peer does not take what was written */
    CONN_END_OURS,           /* conn_close, conn_close_after_flush */
} ConnEnd;

/* In nats-server's words. own_reason: why the owner has closed the connection, or NULL. */
const char *conn_end_text(ConnEnd end, const char *own_reason);

typedef struct ConnOps {
    /* data: every byte not yet used. Returns how many were used (<= len). May call conn_want. The
     * bytes may be changed in place. Not called while reading is paused or after a close. */
    size_t (*on_data)(Conn *conn, char *data, size_t len);

    /* The outbox fell below half of congested_bytes after conn_is_congested had turned true. */
    void (*on_drained)(Conn *conn);

    /* Last call, never from inside another conn_* call of the owner: the owner frees itself here.
     */
    void (*on_closed)(Conn *conn, ConnEnd end);

    /* The peer sends no more, seen while reading is paused: it may have left. NULL = no matter. */
    void (*on_hung_up)(Conn *conn);

    /* The codec's handshake is done: why NULL; or it has failed, and the connection ends with
     * CONN_END_READ_ERROR unless the owner closes it now. NULL = no matter. */
    void (*on_handshake)(Conn *conn, const char *why);

    /* Output was dropped, as the peer has closed. The connection stays open until what the peer
     * sent before has been read, which a pause may put off for long. NULL = no matter. */
    void (*on_output_dropped)(Conn *conn);

    /* The peer sends no more, and all that it sent was offered. It may still read, so closing is
     * left to the owner. Not called during a pause, and may be repeated. NULL = the connection
     * closes, and output that the socket does not take at once is dropped. */
    void (*on_input_end)(Conn *conn);
} ConnOps;

typedef struct ConnCodec ConnCodec;
typedef struct OutPiece OutPiece;     /* private */
typedef struct LargeInput LargeInput; /* private */

struct Conn {
    Worker *home;
    const ConnOps *ops;
    Watch watch;
    Buf kept;    /* input left over from the last on_data */
    size_t want; /* on_data is called again only with this many bytes (0 = any) */
    OutPiece *out_first, *out_last;
    size_t pending_bytes;       /* in the outbox */
    size_t pending_max;         /* above: closed with CONN_END_PENDING_BYTES; 0 = no limit */
    size_t congested_bytes;     /* above: conn_is_congested; 0 = never */
    uint64_t write_deadline_ns; /* 0 = none */
    uint64_t last_input_ns;     /* monotonic */
    uint64_t blocked_since_ns;  /* 0 = the socket takes data */
    Timer write_timer;
    ConnCodec *codec;      /* owned; NULL = none. See conn_codec.h */
    size_t coded_bytes;    /* private: of the codec, counted with those of all outboxes */
    size_t deadline_bytes; /* private: must be taken before write_timer is set anew */
    Link flush_link; /* private: in the worker's list to flush, of the blocked or of the closing */
    Link read_link;  /* private: in the worker's list to read again */
    LargeInput *large; /* private: of the large message that it reads or waits to read, or NULL */
    uint32_t unread_bytes; /* private: as counted in SHARE_UNREAD */
    uint8_t state;         /* private */
    uint8_t pauses;        /* ConnPause bits; 0: it is read */
    bool is_congested;
    bool retries_writes; /* any progress renews the write deadline */
    bool shares_memory;  /* its peer is one of many, so its input waits for memory_share.h */
    bool is_readable;    /* private: the socket may hold more input */
    bool is_hung_up;     /* private: the peer has shut down its side */
    bool is_kept_due;    /* private: kept was not offered to on_data yet */
    bool had_large;      /* private: the last read brought a part of a large payload */
    bool has_yielded;    /* private: new input does not make it go on earlier */
    bool is_last_flush;  /* private: what does not go at once is dropped */
    bool is_lingering;   /* private: closed by us after its last words were written */
    bool is_resetting;   /* private: by conn_reset_after_flush */
    bool is_drain_due;   /* private: on_drained is to be called */
    bool has_dropped;    /* private: on_output_dropped is to be called */
    ConnEnd end;
    int error; /* errno of CONN_END_READ_ERROR and CONN_END_WRITE_ERROR; 0 = it was none */
};

/* Input bytes above which a connection whose owner uses none of them is closed
 * (CONN_END_READ_ERROR). */
enum { CONN_KEPT_BYTES_MAX = LIMIT_PAYLOAD_BYTES + 1024 * 1024 };

/* Takes fd (non-blocking, close-on-exec is set here). ERR_IO when epoll refuses; fd is then closed.
 * Sets every field: limits are set by the owner afterwards. */
MUST_CHECK Status conn_open(Conn *conn, Worker *home, int fd, const ConnOps *ops);

/* Right after conn_open: from now on bytes go through codec, which conn owns. */
void conn_set_codec(Conn *conn, ConnCodec *codec);
/* Goes out as it is, before the codec's handshake has begun; without one, as by conn_append. */
void conn_append_uncoded(Conn *conn, Slice bytes);

/* Takes the socket out of the loop and out of conn, which ends as by conn_close(CONN_END_OURS): for
 * who hands the connection on to another worker, with its codec, if any. Nothing may be pending. */
int conn_detach(Conn *conn, ConnCodec **out_codec);
/* After conn_open of a detached socket: input that its former owner has read and not used. */
void conn_unread(Conn *conn, Slice plain);
/* From on_data: what it leaves unused now comes again in a later turn. False: it would not. */
bool conn_yield(Conn *conn);
/* From on_data, after each operation. True: that one has overdrawn the turn's budget (worker.h),
 * the connection has yielded, and on_data returns. */
static inline bool conn_yields(Conn *conn) {
    return __builtin_expect(conn->home->must_yield, 0) && conn_yield(conn);
}

/* Room for n bytes at the end of the outbox; borrowed until the next call on conn. After a close
 * the bytes go nowhere. */
char *conn_reserve(Conn *conn, size_t n);
/* n <= what was reserved. Puts conn on the flush list. */
void conn_commit(Conn *conn, size_t n);
void conn_append(Conn *conn, Slice bytes);
/* By reference (small parts are copied); part lies inside shared. Takes a reference of its own. */
void conn_append_shared(Conn *conn, Shared *shared, Slice part);

/* What the outbox has goes without a further call: in this turn, or when the socket takes it. */
static inline bool conn_is_flush_due(const Conn *conn) {
    return link_is_listed(&conn->flush_link);
}
/* The outbox is not flushed in this turn. It goes with the next output, or after the release. */
void conn_hold_output(Conn *conn);
void conn_release_output(Conn *conn);
/* The peer is still sending, and may read only after that. Its write deadline begins again. */
void conn_renew_write_deadline(Conn *conn);

/* Tells how many bytes, counted from the first unused one, the next complete thing needs, so that
 * large payloads are read straight into place. */
void conn_want(Conn *conn, size_t n);

/* From on_data: an owner of that part of the input, borrowed until on_data returns. The part must
 * not be changed afterwards. NULL: it is small, or it shares its buffer with as much other input.
 */
Shared *conn_share_input(Conn *conn, Slice part);

/* What a connection that is not read waits for. */
typedef enum ConnPause {
    PAUSE_LOGIN = 1 << 0,      /* a password check, an auth callout or its account */
    PAUSE_REQUEST = 1 << 1,    /* the end of its previous request */
    PAUSE_CONGESTION = 1 << 2, /* a receiver or stream that is behind with its messages */
    PAUSE_LEADER = 1 << 3,     /* the leader of the stream that it publishes to */
    PAUSE_OUTPUT = 1 << 4,     /* its peer, which has responses left to read */
    PAUSE_MOVE = 1 << 5,       /* its move to another worker */
    PAUSE_MEMORY = 1 << 6,     /* memory for the rest of a large message */
} ConnPause;

/* Set and clear one reason; both may be repeated. Reading resumes when no reason is left, never
 * inside the call. */
void conn_pause_reading(Conn *conn, ConnPause reason);
void conn_resume_reading(Conn *conn, ConnPause reason);
static inline bool conn_is_paused(const Conn *conn) {
    return conn->pauses != 0;
}

/* Pending output is dropped. on_closed comes later in this or the next turn. Harmless when closed
 * already. */
void conn_close(Conn *conn, ConnEnd end);
/* What is pending is written first, for write_deadline at most (5 s when there is none). No more
 * on_data; what is appended afterwards is dropped. */
void conn_close_after_flush(Conn *conn);
/* This closes on a peer that is cut off in the middle of what it sends. The peer has a moment to
 * read why, and then the connection is reset, so that its next write fails instead of going
 * nowhere. */
void conn_reset_after_flush(Conn *conn);

static inline bool conn_is_congested(const Conn *conn) {
    return conn->is_congested;
}
bool conn_is_open(const Conn *conn);
/* The peer sends no more than what was sent. */
static inline bool conn_is_hung_up(const Conn *conn) {
    return conn->is_hung_up;
}

/* "127.0.0.1" and its port. ERR_IO when the OS does not tell. out_ip has 46 bytes. */
MUST_CHECK Status conn_peer(const Conn *conn, char *out_ip, uint16_t *out_port);
/* This gives the address that the peer has reached, in the same way. */
MUST_CHECK Status conn_local(const Conn *conn, char *out_ip, uint16_t *out_port);

/* Without a loop (after workers_join): frees what conn holds and closes its socket. No on_closed.
 */
void conn_done(Conn *conn);

/* Bytes that all outboxes of this worker hold together. Any thread; from others it is approximate.
 */
size_t conn_pending_total(const Worker *worker);
/* This is the approximate sum of all workers. */
size_t conn_pending_of_process(void);

/* Any thread. The most that all outboxes of the process may hold together; above, the fullest
 * connection of the worker that holds most is closed with CONN_END_PENDING_BYTES. A quarter of the
 * memory by default; 0 is ignored. Where memory_free is known, they may exceed it while twice as
 * much is free. From a quarter of it on, they may hold no more than is free. */
void conn_set_pending_total_max(size_t bytes);
