#include "leafnode/leaf_compression.h"

#include "base/assert.h"
#include "base/mem.h"
#include "io/clock.h"
#include "proto/s2.h"

enum {
    PLAIN_BYTES_PER_CALL = 256 * 1024,
    COMPRESSED_BYTES_MIN = 64, /* less does not shrink */
};

static const Slice NAMES[] = {
    [LEAF_S2_AUTO] = LIT("s2_auto"),
    [LEAF_COMPRESSION_UNSUPPORTED] = LIT("not supported"),
    [LEAF_COMPRESSION_OFF] = LIT("off"),
    [LEAF_COMPRESSION_ACCEPT] = LIT("accept"),
    [LEAF_S2_UNCOMPRESSED] = LIT("s2_uncompressed"),
    [LEAF_S2_FAST] = LIT("s2_fast"),
    [LEAF_S2_BETTER] = LIT("s2_better"),
    [LEAF_S2_BEST] = LIT("s2_best"),
};

Slice leaf_compression_name(LeafCompressionMode mode) {
    return NAMES[mode];
}

LeafCompression leaf_compression_offer(const LeafCompression *configured, bool is_websocket) {
    return is_websocket && !configured->is_configured ? (LeafCompression){LEAF_COMPRESSION_OFF}
                                                      : *configured;
}

static LeafCompressionMode agree(LeafCompressionMode ours, LeafCompressionMode theirs) {
    if (ours == LEAF_COMPRESSION_UNSUPPORTED)
        return ours;
    if (theirs == LEAF_COMPRESSION_UNSUPPORTED || theirs == LEAF_COMPRESSION_OFF)
        return theirs;
    if (ours != LEAF_COMPRESSION_ACCEPT)
        return ours;
    if (theirs == LEAF_COMPRESSION_ACCEPT)
        return LEAF_COMPRESSION_OFF;
    return theirs == LEAF_S2_AUTO ? LEAF_S2_FAST : theirs;
}

Status leaf_compression_agree(LeafCompressionMode ours, Slice theirs,
                              LeafCompressionMode *out_mode) {
    if (theirs.len == 0)
        theirs = NAMES[LEAF_COMPRESSION_UNSUPPORTED];
    for (size_t i = 0; i < sizeof NAMES / sizeof NAMES[0]; i++)
        if (slice_equal(theirs, NAMES[i])) {
            *out_mode = agree(ours, (LeafCompressionMode)i);
            return OK;
        }
    return ERR_UNSUPPORTED;
}

LeafCompressionMode leaf_compression_level(const LeafCompression *agreed, uint64_t rtt_ns) {
    static const LeafCompression usual = {
        LEAF_S2_AUTO, {10 * NS_PER_MS, 50 * NS_PER_MS, 100 * NS_PER_MS}, 3};
    const LeafCompression *steps = agreed->threshold_count ? agreed : &usual;
    size_t level = 0;
    if (agreed->mode != LEAF_S2_AUTO)
        return agreed->mode;
    /* Three thresholds part all four levels; of fewer, the last one's level is the highest. */
    size_t highest = steps->threshold_count >= 3 ? 3 : steps->threshold_count - 1;
    while (level < highest &&
           (steps->thresholds_ns[level] == 0 || rtt_ns > (uint64_t)steps->thresholds_ns[level]))
        level++;
    return (LeafCompressionMode)(LEAF_S2_UNCOMPRESSED + level);
}

bool leaf_compression_equal(const LeafCompression *a, const LeafCompression *b) {
    return a->mode == b->mode && a->is_configured == b->is_configured &&
           memcmp(a->thresholds_ns, b->thresholds_ns, sizeof a->thresholds_ns) == 0;
}

/* ---- the codec ---- */

typedef struct S2Codec {
    ConnCodec codec; /* first */
    S2Reader reader;
    S2Level level;
    bool has_written;
} S2Codec;

static S2Codec *of(ConnCodec *codec) {
    return CONTAINER_OF(codec, S2Codec, codec);
}

static Status decode(ConnCodec *codec, Slice coded, Buf *plain) {
    S2Reader *reader = &of(codec)->reader;
    const size_t enough = plain->len + PLAIN_BYTES_PER_CALL;
    Status status = OK;
    reader->block_max =
        codec->message_max < S2_BLOCK_BYTES_MAX ? codec->message_max : S2_BLOCK_BYTES_MAX;
    if (coded.len)
        s2_reader_feed(reader, coded);
    while (status == OK && plain->len < enough)
        status = s2_reader_read(reader, plain);
    codec->is_behind = status == OK;
    if (status != ERR_CORRUPT)
        return OK;
    codec->why = "s2: a block is damaged or too large";
    return ERR_SYNTAX;
}

static void encode(ConnCodec *codec, Slice plain, Buf *coded) {
    S2Codec *s2 = of(codec);
    if (!s2->has_written)
        s2_write_magic(coded);
    s2->has_written = true;
    for (; plain.len; plain = slice_from_at(plain, S2_WRITE_BYTES_MAX))
        s2_write_chunk_at(coded, slice_first(plain, S2_WRITE_BYTES_MAX),
                          plain.len < COMPRESSED_BYTES_MIN ? S2_STORED : s2->level);
}

static void codec_free(ConnCodec *codec) {
    s2_reader_done(&of(codec)->reader);
    mem_free(of(codec));
}

static const ConnCodecOps OPS = {decode, encode, NULL, codec_free};

ConnCodec *leaf_s2_codec_new(void) {
    S2Codec *s2 = mem_zalloc(sizeof *s2);
    s2->codec.ops = &OPS;
    s2->codec.is_ended = true; /* a stream has no last words */
    s2->codec.message_max = S2_WRITE_BYTES_MAX;
    return &s2->codec;
}

void leaf_s2_begin(Conn *conn, ConnCodec *codec, bool is_websocket, Slice rest) {
    if (is_websocket)
        conn_insert_codec(conn, codec);
    else
        conn_push_codec(conn, codec, rest);
}

void leaf_s2_codec_set_level(ConnCodec *codec, LeafCompressionMode level) {
    static const S2Level levels[LEAF_S2_LEVELS] = {S2_STORED, S2_FAST, S2_BETTER, S2_BEST};
    if (codec->ops != &OPS)
        codec = codec->under;
    ASSERT(codec->ops == &OPS);
    ASSERT(level >= LEAF_S2_UNCOMPRESSED);
    of(codec)->level = levels[level - LEAF_S2_UNCOMPRESSED];
}
