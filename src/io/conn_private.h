/* What the files of the connection share with the loop. Private to io/. */
#pragma once

#include <stddef.h>

#include "io/conn.h"
#include "io/loop.h"

enum { CONN_CLOSED, CONN_OPEN, CONN_FLUSHING, CONN_CLOSING };

/* So much input a connection may keep without asking for memory. */
enum { CONN_SMALL_INPUT_BYTES = 16 * 1024 };

/* The worker's read buffer of LIMIT_READ_BYTES_PER_TURN, made when first needed. */
char *loop_lent(WorkerLoop *loop);

/* True when on_data may be called. */
static inline bool conn_takes_input(const Conn *conn) {
    return conn->state == CONN_OPEN && !conn_is_paused(conn);
}

/* conn_coded.c. When nothing coded is left: codes the next part of what is pending. */
void conn_encode(Conn *conn);
/* What was coded and not written yet. */
Slice conn_coded(const Conn *conn);
void conn_consume_coded(Conn *conn, size_t n);
/* True when there is something for the socket, or conn_encode would make something. */
bool conn_has_coded_output(const Conn *conn);
/* A handshake of its codec is not done. */
bool conn_is_opening(const Conn *conn);
void conn_drop_codec(Conn *conn);
ConnCodec *conn_take_codec(Conn *conn);
/* n bytes of the lent buffer: acts on what they carry. */
Status conn_act_on_coded(Conn *conn, Slice coded);
/* When its codec has seen the end, and no pause holds input up: closes after the flush. */
void conn_end_with_codec(Conn *conn);
/* Offers what is kept to the owner (conn_input.c). */
void conn_offer_kept(Conn *conn);
/* Something is still to be written to the socket (conn_output.c). */
bool conn_has_output(const Conn *conn);
/* Reading is paused while input waits. Such input outlasts the peer only if the owner has
 * on_hung_up (conn.c). */
bool conn_has_paused_input(const Conn *conn);
/* Lists it for a flush at the end of the turn (conn_output.c). */
void conn_flush_later(Conn *conn);
/* Closes when what is pending was written (conn.c). */
void conn_end_after_flush(Conn *conn, ConnEnd end);

/* What its socket would take now without its limit of unsent bytes. So much of a client's output
 * counts against neither its write deadline nor pending_max (conn_output.c). */
size_t conn_withheld_bytes(const Conn *conn);

/* conn_share.c. How much the next read may bring. 0: conn is paused now, and waits for memory. */
size_t conn_read_bytes_max(Conn *conn);
/* The message of conn->large is used, or conn ends. */
void conn_end_large_input(Conn *conn);
/* After kept has changed. */
void conn_count_unread(Conn *conn);

/* Lists it for a read in the next turn. */
void conn_read_later(Conn *conn);
/* Takes conn off its list, reads once, takes mail, acts. */
void conn_read(Conn *conn);
/* The peer said it will send no more: writes what goes at once, then closes. */
void conn_end_by_peer(Conn *conn);

/* Steps of the turn. */
/* Goes on with handshakes, which take a processor long, for HANDSHAKES_NS_PER_TURN. */
void conns_shake_hands(WorkerLoop *loop);
void conns_flush_all(WorkerLoop *loop);
/* Calls on_closed for what was closed; true when there was any. */
bool conns_finish_closing(WorkerLoop *loop);
/* Over the process-wide limit: closes the fullest here, or wakes the worker that holds most. */
void conns_relieve(WorkerLoop *loop);
