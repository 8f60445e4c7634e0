#include "compression/compression.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "io/clock.h"

static void the_level_follows_the_round_trip_time(void **state) {
    const Compression usual = {0}, two = {COMPRESSION_S2_AUTO, {0, 5}, 2};
    assert_int_equal(compression_level(&usual, 10 * NS_PER_MS), COMPRESSION_S2_UNCOMPRESSED);
    assert_int_equal(compression_level(&usual, 11 * NS_PER_MS), COMPRESSION_S2_FAST);
    assert_int_equal(compression_level(&usual, 51 * NS_PER_MS), COMPRESSION_S2_BETTER);
    assert_int_equal(compression_level(&usual, 101 * NS_PER_MS), COMPRESSION_S2_BEST);
    assert_int_equal(compression_level(&two, 0), COMPRESSION_S2_FAST);
    assert_int_equal(compression_level(&two, 9), COMPRESSION_S2_FAST);
}

static void each_level_is_smaller_and_is_read_back_in_bounded_steps(void **state) {
    Buf text = {0};
    size_t size_before = SIZE_MAX;
    for (unsigned i = 0; text.len < 1000000; i++)
        buf_printf(&text, "LMSG orders.%u 40\r\n{\"item\":%u,\"price\":%u}\r\n", i % 7, i * i % 53,
                   i % 11);
    for (CompressionMode level = COMPRESSION_S2_UNCOMPRESSED; level <= COMPRESSION_S2_BEST;
         level++) {
        ConnCodec *codec = compression_codec_new();
        Buf coded = {0}, plain = {0};
        compression_codec_set_level(codec, level);
        codec->ops->encode(codec, buf_slice(&text), &coded);
        assert_true(coded.len < size_before);
        size_before = coded.len;
        assert_int_equal(codec->ops->decode(codec, buf_slice(&coded), &plain), OK);
        assert_in_range(plain.len, 1, (256 + 64) * 1024);
        while (codec->is_behind)
            assert_int_equal(codec->ops->decode(codec, (Slice){0}, &plain), OK);
        assert_true(slice_equal(buf_slice(&plain), buf_slice(&text)));
        conn_codec_free(codec);
        buf_done(&coded);
        buf_done(&plain);
    }
    buf_done(&text);
}

static void a_block_over_the_limit_is_refused_before_it_takes_memory(void **state) {
    const Slice streams[] = {
        LIT("\xff\6\0\0S2sTwO\0\7\0\0crc.\x80\x80\x40"), /* would become 1 MiB */
        LIT("\xff\6\0\0S2sTwO\1\0\0\x10"),               /* announces 1 MiB */
    };
    for (size_t i = 0; i < sizeof streams / sizeof streams[0]; i++) {
        ConnCodec *codec = compression_codec_new();
        Buf plain = {0};
        assert_int_equal(codec->ops->decode(codec, streams[i], &plain), ERR_SYNTAX);
        assert_int_equal(plain.cap, 0);
        conn_codec_free(codec);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_level_follows_the_round_trip_time),
        cmocka_unit_test(each_level_is_smaller_and_is_read_back_in_bounded_steps),
        cmocka_unit_test(a_block_over_the_limit_is_refused_before_it_takes_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
