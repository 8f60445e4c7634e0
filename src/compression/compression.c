#include "compression/compression.h"

#include "base/assert.h"
#include "base/mem.h"
#include "io/clock.h"
#include "proto/s2.h"

enum {
    PLAIN_BYTES_PER_CALL = 256 * 1024,
    COMPRESSED_BYTES_MIN = 64, /* less does not shrink */
};

static const Slice NAMES[] = {
    [COMPRESSION_S2_AUTO] = LIT("s2_auto"),
    [COMPRESSION_UNSUPPORTED] = LIT("not supported"),
    [COMPRESSION_OFF] = LIT("off"),
    [COMPRESSION_ACCEPT] = LIT("accept"),
    [COMPRESSION_S2_UNCOMPRESSED] = LIT("s2_uncompressed"),
    [COMPRESSION_S2_FAST] = LIT("s2_fast"),
    [COMPRESSION_S2_BETTER] = LIT("s2_better"),
    [COMPRESSION_S2_BEST] = LIT("s2_best"),
};

Slice compression_name(CompressionMode mode) {
    return NAMES[mode];
}

static CompressionMode agree(CompressionMode ours, CompressionMode theirs) {
    if (ours == COMPRESSION_UNSUPPORTED)
        return ours;
    if (theirs == COMPRESSION_UNSUPPORTED || theirs == COMPRESSION_OFF)
        return theirs;
    if (ours != COMPRESSION_ACCEPT)
        return ours;
    if (theirs == COMPRESSION_ACCEPT)
        return COMPRESSION_OFF;
    return theirs == COMPRESSION_S2_AUTO ? COMPRESSION_S2_FAST : theirs;
}

Status compression_agree(CompressionMode ours, Slice theirs, CompressionMode *out_mode) {
    if (theirs.len == 0)
        theirs = NAMES[COMPRESSION_UNSUPPORTED];
    for (size_t i = 0; i < sizeof NAMES / sizeof NAMES[0]; i++)
        if (slice_equal(theirs, NAMES[i])) {
            *out_mode = agree(ours, (CompressionMode)i);
            return OK;
        }
    return ERR_UNSUPPORTED;
}

CompressionMode compression_level(const Compression *agreed, uint64_t rtt_ns) {
    static const Compression usual = {
        COMPRESSION_S2_AUTO, {10 * NS_PER_MS, 50 * NS_PER_MS, 100 * NS_PER_MS}, 3};
    const Compression *steps = agreed->threshold_count ? agreed : &usual;
    size_t level = 0;
    if (agreed->mode != COMPRESSION_S2_AUTO)
        return agreed->mode;
    /* Three thresholds part all four levels; of fewer, the last one's level is the highest. */
    size_t highest = steps->threshold_count >= 3 ? 3 : steps->threshold_count - 1;
    while (level < highest &&
           (steps->thresholds_ns[level] == 0 || rtt_ns > (uint64_t)steps->thresholds_ns[level]))
        level++;
    return (CompressionMode)(COMPRESSION_S2_UNCOMPRESSED + level);
}

bool compression_equal(const Compression *a, const Compression *b) {
    return a->mode == b->mode && a->is_configured == b->is_configured &&
           memcmp(a->thresholds_ns, b->thresholds_ns, sizeof a->thresholds_ns) == 0;
}

bool compression_can_stay(CompressionMode agreed, CompressionMode before, CompressionMode now) {
    if (now == before)
        return true;
    if (compression_is_on(agreed))
        return compression_is_on(now);
    const bool other_declines =
        compression_is_on(before) || (agreed == COMPRESSION_UNSUPPORTED && before != agreed);
    return other_declines || now == COMPRESSION_OFF || now == COMPRESSION_UNSUPPORTED;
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

ConnCodec *compression_codec_new(void) {
    S2Codec *s2 = mem_zalloc(sizeof *s2);
    s2->codec.ops = &OPS;
    s2->codec.is_ended = true; /* a stream has no last words */
    s2->codec.message_max = S2_WRITE_BYTES_MAX;
    return &s2->codec;
}

void compression_codec_set_level(ConnCodec *codec, CompressionMode level) {
    static const S2Level levels[COMPRESSION_S2_LEVELS] = {S2_STORED, S2_FAST, S2_BETTER, S2_BEST};
    if (codec->ops != &OPS)
        codec = codec->under;
    ASSERT(codec->ops == &OPS);
    ASSERT(level >= COMPRESSION_S2_UNCOMPRESSED);
    of(codec)->level = levels[level - COMPRESSION_S2_UNCOMPRESSED];
}
