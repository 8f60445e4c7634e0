/* Compression of a connection between two servers: a leafnode's, or a lane of a cluster. Each side
 * names its mode in the handshake. If they agree to compress, each direction is an S2 stream from
 * then on. Each side picks its own level, at any time. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "io/conn_codec.h"

/* In the order of the levels from COMPRESSION_S2_UNCOMPRESSED on. */
typedef enum CompressionMode {
    COMPRESSION_S2_AUTO,     /* the level follows the round trip time */
    COMPRESSION_UNSUPPORTED, /* like a server that does not know of compression */
    COMPRESSION_OFF,
    COMPRESSION_ACCEPT, /* as the other side wants */
    COMPRESSION_S2_UNCOMPRESSED,
    COMPRESSION_S2_FAST,
    COMPRESSION_S2_BETTER,
    COMPRESSION_S2_BEST,
} CompressionMode;
enum { COMPRESSION_S2_LEVELS = 4 };

typedef struct Compression {
    CompressionMode mode;
    int64_t
        thresholds_ns[COMPRESSION_S2_LEVELS]; /* the longest round trip of each level; 0 skips it */
    size_t threshold_count;                   /* 0 = 10 ms, 50 ms, 100 ms */
    bool is_configured;
} Compression;

/* As handshakes and monitoring have it: "s2_fast". */
Slice compression_name(CompressionMode mode);
/* The mode of our side, given the name of the other's. ERR_UNSUPPORTED: it has no such name. */
MUST_CHECK Status compression_agree(CompressionMode ours, Slice theirs, CompressionMode *out_mode);
static inline bool compression_is_on(CompressionMode agreed) {
    return agreed == COMPRESSION_S2_AUTO || agreed >= COMPRESSION_S2_UNCOMPRESSED;
}
/* The agreed mode, with COMPRESSION_S2_AUTO resolved to a level. */
CompressionMode compression_level(const Compression *agreed, uint64_t rtt_ns);
bool compression_equal(const Compression *a, const Compression *b);
/* A reload changes our mode from before to now. False: compression may have to begin or end, so the
 * connection needs a new handshake. */
bool compression_can_stay(CompressionMode agreed, CompressionMode before, CompressionMode now);

/* It ends the connection at a block that is damaged or would be larger than its message_max, 64 KiB
 * until the owner allows more. One call decodes 256 KiB and one block at most. */
ConnCodec *compression_codec_new(void);
/* The level is that of codec, or of the one beneath it. It begins at
 * COMPRESSION_S2_UNCOMPRESSED. */
void compression_codec_set_level(ConnCodec *codec, CompressionMode level);
