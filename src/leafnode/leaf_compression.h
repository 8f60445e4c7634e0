/* Compression of a leafnode connection. The hub names its mode in its first INFO. If both sides
 * agree to compress, the remote answers with an INFO of its own, after which each direction is an
 * S2 stream, and the hub repeats its INFO. Each side picks its own level, at any time.
 *
 * Over a WebSocket nats-server puts the frames into the S2 stream, not the stream into frames. A
 * proxy that reads frames cannot pass that on, so there compression is off unless it is configured.
 */
#pragma once

#include "compression/compression.h"

/* What our side offers on a connection. */
Compression leaf_compression_offer(const Compression *configured, bool is_websocket);
/* Gives conn a codec of compression_codec_new; rest as for conn_push_codec. */
void leaf_s2_begin(Conn *conn, ConnCodec *codec, bool is_websocket, Slice rest);
