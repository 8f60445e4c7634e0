#include "io/conn_codec.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "io/conn_rig.h"

/* Coded bytes are the plain ones with a bit flipped. '?' is answered by "<yes>", '!' ends it, '*'
 * becomes many '*', one each time. */
enum { FLIP = 0x20, STARS = 5 };

typedef struct TestCodec {
    ConnCodec codec; /* first */
    unsigned stars_left;
} TestCodec;

static int codecs;

static Status decode(ConnCodec *codec, Slice coded, Buf *plain) {
    TestCodec *test = CONTAINER_OF(codec, TestCodec, codec);
    if (codec->is_ended)
        return ERR_CLOSED;
    if (coded.len && coded.ptr[0] == '*')
        test->stars_left = STARS;
    if (test->stars_left) {
        buf_append_char(plain, '*');
        codec->is_behind = --test->stars_left > 0;
        return OK;
    }
    for (size_t i = 0; i < coded.len; i++) {
        if (coded.ptr[i] == '?')
            buf_append_lit(&codec->replies, "<yes>");
        else if (coded.ptr[i] == '!') {
            codec->is_ended = true;
            return ERR_CLOSED;
        } else
            buf_append_char(plain, (char)(coded.ptr[i] ^ FLIP));
    }
    return OK;
}

static void encode(ConnCodec *codec, Slice plain, Buf *coded) {
    (void)codec;
    for (size_t i = 0; i < plain.len; i++)
        buf_append_char(coded, (char)(plain.ptr[i] ^ FLIP));
}

static void end(ConnCodec *codec, Buf *coded) {
    (void)codec;
    buf_append_lit(coded, "<bye>");
}

static void codec_free(ConnCodec *codec) {
    codecs--;
    mem_free(codec);
}

static ConnCodec *codec_new(Slice greeting) {
    static const ConnCodecOps ops = {decode, encode, end, codec_free};
    TestCodec *codec = mem_zalloc(sizeof *codec);
    codec->codec.ops = &ops;
    buf_append(&codec->codec.replies, greeting);
    codecs++;
    return &codec->codec;
}

static Worker **all;
static Conn conn;
static int peer;
static Buf got; /* by the owner */
static bool is_closed, yields, pauses;
static ConnEnd how;

static size_t on_data(Conn *of, char *data, size_t len) {
    if (yields && len > 1 && conn_yield(of))
        len = 1;
    if (pauses) {
        conn_pause_reading(of, PAUSE_REQUEST);
        len = 1;
    }
    buf_append_bytes(&got, data, len);
    if (len && data[len - 1] == '.')
        conn_close_after_flush(of);
    return len;
}

static void on_closed(Conn *of, ConnEnd why) {
    (void)of;
    is_closed = true;
    how = why;
}

static int set_up(void **state) {
    static const ConnOps ops = {on_data, NULL, on_closed};
    (void)state;
    codecs = 0;
    is_closed = yields = pauses = false;
    if (workers_new(1, &all) != OK)
        return -1;
    peer = rig_conn_open(&conn, all[0], &ops);
    return peer < 0 ? -1 : 0;
}

static int tear_down(void **state) {
    (void)state;
    (void)close(peer);
    conn_done(&conn);
    buf_done(&got);
    workers_free(all);
    return codecs;
}

static void turns(void) {
    for (int i = 0; i < 4; i++)
        worker_turn(all[0], false);
}

static void say(const char *text) {
    assert_int_equal(send(peer, text, strlen(text), 0), strlen(text));
    turns();
}

static void read_peer(Buf *to) {
    ssize_t n;
    while ((n = recv(peer, buf_reserve(to, 65536), 65536, 0)) > 0)
        to->len += (size_t)n;
}

static void assert_peer_reads(const char *text) {
    Buf heard = {0};
    read_peer(&heard);
    assert_string_equal(buf_text(&heard), text);
    buf_done(&heard);
}

static void both_ways_go_through_the_codec(void **state) {
    (void)state;
    conn_set_codec(&conn, codec_new(LIT("<hello>")));
    conn_append(&conn, LIT("abc"));
    turns();
    assert_peer_reads("<hello>ABC");
    say("XyZ");
    assert_string_equal(buf_text(&got), "xYz");
}

static void a_reply_goes_out_by_itself(void **state) {
    (void)state;
    conn_set_codec(&conn, codec_new((Slice){0}));
    say("a?b");
    assert_peer_reads("<yes>");
    assert_string_equal(buf_text(&got), "AB");
}

static void what_the_socket_does_not_take_follows_in_order(void **state) {
    (void)state;
    Buf sent = {0}, heard = {0};
    conn_set_codec(&conn, codec_new((Slice){0}));
    for (int i = 0; i < 40; i++) {
        char part[50000];
        memset(part, 'a' + i % 26, sizeof part);
        conn_append(&conn, slice_from(part, sizeof part));
        encode(NULL, slice_from(part, sizeof part), &sent);
        worker_turn(all[0], false);
    }
    assert_true(conn.pending_bytes > 0);
    for (int i = 0; i < 1000 && heard.len < sent.len; i++) {
        read_peer(&heard);
        turns();
    }
    assert_int_equal(heard.len, sent.len);
    assert_memory_equal(heard.ptr, sent.ptr, sent.len);
    assert_int_equal(conn.pending_bytes, 0);
    buf_done(&sent);
    buf_done(&heard);
}

static void who_closes_says_the_last_words(void **state) {
    (void)state;
    conn_set_codec(&conn, codec_new((Slice){0}));
    conn_append(&conn, LIT("end"));
    say("\x0e"); /* '.' */
    assert_peer_reads("END<bye>");
    assert_true(is_closed);
}

static void a_codec_may_end_it_after_the_replies(void **state) {
    (void)state;
    conn_set_codec(&conn, codec_new((Slice){0}));
    say("Q?!ignored");
    assert_peer_reads("<yes>");
    assert_string_equal(buf_text(&got), "q");
    assert_true(is_closed);
    assert_int_equal(how, CONN_END_PEER);
}

static void a_codec_that_is_behind_is_asked_again(void **state) {
    conn_set_codec(&conn, codec_new((Slice){0}));
    assert_int_equal(send(peer, "*", 1, 0), 1);
    worker_turn(all[0], false);
    assert_true(got.len > 0 && got.len < STARS);
    conn_pause_reading(&conn, PAUSE_REQUEST);
    size_t before = got.len;
    turns();
    assert_int_equal(got.len, before);
    conn_resume_reading(&conn, PAUSE_REQUEST);
    for (int i = 0; i < STARS; i++)
        turns();
    assert_string_equal(buf_text(&got), "*****");
    say("X");
    assert_string_equal(buf_text(&got), "*****x");
}

/* Coded twice, bytes are as they were; what the upper one says goes through the lower one. */
static void the_owner_may_yield_until_the_codec_has_seen_the_end(void **state) {
    conn_set_codec(&conn, codec_new((Slice){0}));
    yields = true;
    assert_int_equal(send(peer, "ABCD", 4, 0), 4);
    worker_turn(all[0], false);
    assert_string_equal(buf_text(&got), "a");
    say("EFGH!");
    turns();
    assert_string_equal(buf_text(&got), "abcdefgh");
    assert_true(is_closed);
}

static void codecs_stand_on_each_other(void **state) {
    (void)state;
    conn_set_codec(&conn, conn_codec_stack(codec_new(LIT("UP")), codec_new(LIT("<low>"))));
    conn_append(&conn, LIT("abc"));
    turns();
    assert_peer_reads("<low>upabc");
    say("XyZ");
    assert_string_equal(buf_text(&got), "XyZ");
    conn_close_after_flush(&conn);
    turns();
    assert_peer_reads("\x1c\x42\x59\x45\x1e<bye>");
}

static void the_end_of_a_codec_waits_for_input_that_a_pause_holds_up(void **state) {
    conn_set_codec(&conn, codec_new((Slice){0}));
    pauses = true;
    say("abc!");
    for (int i = 0; i < 2; i++) {
        conn_resume_reading(&conn, PAUSE_REQUEST);
        turns();
    }
    assert_string_equal(buf_text(&got), "ABC");
    assert_true(is_closed);
    assert_int_equal(how, CONN_END_PEER);
}

static void the_end_of_a_codec_waits_for_one_above_it_that_is_behind(void **state) {
    conn_set_codec(&conn, conn_codec_stack(codec_new((Slice){0}), codec_new((Slice){0})));
    say((char[]){'*' ^ FLIP, '!', '\0'});
    turns();
    assert_string_equal(buf_text(&got), "*****");
    assert_true(is_closed);
    assert_int_equal(how, CONN_END_PEER);
}

static void a_detached_socket_lives_on(void **state) {
    (void)state;
    ConnCodec *codec = codec_new((Slice){0});
    conn_set_codec(&conn, codec);
    int fd = conn_detach(&conn, &codec);
    conn_codec_free(codec);
    turns();
    assert_true(is_closed);
    assert_int_equal(send(fd, "still here", 10, 0), 10);
    assert_peer_reads("still here");
    (void)close(fd);
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(both_ways_go_through_the_codec),
        TEST(a_reply_goes_out_by_itself),
        TEST(what_the_socket_does_not_take_follows_in_order),
        TEST(who_closes_says_the_last_words),
        TEST(a_codec_may_end_it_after_the_replies),
        TEST(a_codec_that_is_behind_is_asked_again),
        TEST(the_owner_may_yield_until_the_codec_has_seen_the_end),
        TEST(the_end_of_a_codec_waits_for_input_that_a_pause_holds_up),
        TEST(the_end_of_a_codec_waits_for_one_above_it_that_is_behind),
        TEST(codecs_stand_on_each_other),
        TEST(a_detached_socket_lives_on),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
