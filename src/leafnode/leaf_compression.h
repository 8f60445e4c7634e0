/* Compression of a leafnode connection. The hub names its mode in its first INFO. If both sides
 * agree to compress, the remote answers with an INFO of its own, after which each direction is an
 * S2 stream, and the hub repeats its INFO. Each side picks its own level, at any time.
 *
 * Over a WebSocket nats-server puts the frames into the S2 stream, not the stream into frames. A
 * proxy that reads frames cannot pass that on, so there compression is off unless it is configured.
 */
#pragma once

#include "io/conn_codec.h"
#include "leafnode/leaf_options.h"

/* As INFO and monitoring have it: "s2_fast". */
Slice leaf_compression_name(LeafCompressionMode mode);
/* What our side offers on a connection. */
LeafCompression leaf_compression_offer(const LeafCompression *configured, bool is_websocket);
/* The mode of our side, given the name of the other's. ERR_UNSUPPORTED: it has no such name. */
MUST_CHECK Status leaf_compression_agree(LeafCompressionMode ours, Slice theirs,
                                         LeafCompressionMode *out_mode);
static inline bool leaf_compression_is_on(LeafCompressionMode agreed) {
    return agreed == LEAF_S2_AUTO || agreed >= LEAF_S2_UNCOMPRESSED;
}
/* The agreed mode, with LEAF_S2_AUTO resolved to a level. */
LeafCompressionMode leaf_compression_level(const LeafCompression *agreed, uint64_t rtt_ns);
bool leaf_compression_equal(const LeafCompression *a, const LeafCompression *b);

/* It ends the connection at a block that is damaged or would be larger than its message_max, 64 KiB
 * until the owner allows more. One call decodes 256 KiB and one block at most. */
ConnCodec *leaf_s2_codec_new(void);
/* Gives conn such a codec; rest as for conn_push_codec. */
void leaf_s2_begin(Conn *conn, ConnCodec *codec, bool is_websocket, Slice rest);
/* Of codec, or the one beneath it. It begins at LEAF_S2_UNCOMPRESSED. */
void leaf_s2_codec_set_level(ConnCodec *codec, LeafCompressionMode level);
