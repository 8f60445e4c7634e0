/* One end of a link, whose other end is written by hand. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "cluster/cluster_private.h"
#include "io/wake_rig.h"

enum { TYPE = FRAME_BUS_FIRST, ROUNDS = 300 };

typedef struct Rig {
    Worker **all;
    ClusterFacts facts;
    PeerLink *link; /* NULL: down */
    int peer;
    Buf seen; /* "up ", "20:4:", then the body, "down " */
    bool was_owned;
} Rig;

static void on_up(void *cookie, PeerLink *link) {
    Rig *rig = cookie;
    rig->link = link;
    buf_append_lit(&rig->seen, "up ");
}

static void on_frame(void *cookie, PeerLink *link, FrameType type, Slice body, Shared *owner) {
    Rig *rig = cookie;
    assert_ptr_equal(link, rig->link);
    buf_printf(&rig->seen, "%u:%zu:", type, body.len);
    buf_append(&rig->seen, slice_first(body, 16));
    buf_append_char(&rig->seen, ' ');
    rig->was_owned = owner != NULL;
    if (slice_equal(body, LIT("yield")))
        worker_spend(rig->all[0], WORKER_BUDGET);
    if (owner)
        assert_true(shared_holds(owner, body));
}

static void on_down(void *cookie, PeerLink *link) {
    Rig *rig = cookie;
    assert_ptr_equal(link, rig->link);
    rig->link = NULL;
    buf_append_lit(&rig->seen, "down ");
}

static uint64_t next_id(void *cookie) {
    return 1;
}

static void on_members(void *cookie) {
}

static void turn(Rig *rig) {
    worker_turn(rig->all[0], false);
    worker_turn(rig->all[1], false);
}

static void open_rig(Rig *rig, Slice early) {
    int ends[2];
    *rig = (Rig){.facts = {.server_id = LIT("A"),
                           .server_name = LIT("a"),
                           .max_pending = 1 << 20,
                           .next_id = next_id,
                           .on_members = on_members}};
    assert_int_equal(workers_new(1, &rig->all), OK);
    for (unsigned i = 0; i < 2; i++)
        rig->all[i]->cluster = cluster_new(rig->all[i], &rig->facts);
    const LinkHandler handler = {rig, on_up, on_frame, NULL, on_down};
    cluster_handle(rig->all[0]->cluster, TYPE, TYPE + 1, &handler);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    rig->peer = ends[1];
    Arena *arena = arena_new_small();
    LinkSetup *setup = arena_zalloc(arena, sizeof *setup);
    *setup = (LinkSetup){.arena = arena,
                         .fd = ends[0],
                         .session = 1,
                         .lane = 3,
                         .peer_id = LIT("B"),
                         .peer_name = LIT("b"),
                         .ip = LIT("127.0.0.1"),
                         .ping_interval_ns = NS_PER_S,
                         .ping_max = 2,
                         .agreed = COMPRESSION_OFF,
                         .handshake = LIT("hello"),
                         .early = arena_copy(arena, early)};
    link_open(rig->all[0]->cluster, setup);
}

static void close_rig(Rig *rig) {
    turn(rig);
    turn(rig);
    (void)close(rig->peer);
    for (unsigned i = 0; i < 2; i++)
        cluster_free(rig->all[i]->cluster);
    workers_free(rig->all);
    buf_done(&rig->seen);
}

static void append_frame(Buf *out, uint32_t len, unsigned type, Slice body) {
    buf_append_bytes(out, &len, sizeof len);
    buf_append_char(out, (char)type);
    buf_append(out, body);
}

static void feed(Rig *rig, Slice bytes) {
    size_t at = 0;
    for (int idle = 0; at < bytes.len && idle < 100;) {
        ssize_t n = send(rig->peer, bytes.ptr + at, bytes.len - at, MSG_NOSIGNAL);
        at += n > 0 ? (size_t)n : 0;
        idle = n > 0 ? 0 : idle + 1;
        turn(rig);
    }
    for (int i = 0; i < 3; i++)
        turn(rig);
}

static void frames_arrive_whole_and_in_order(void **state) {
    Rig rig;
    Buf bytes = {0}, early = {0};
    append_frame(&early, 3, TYPE, LIT("one"));
    append_frame(&early, 3, TYPE, LIT("tw")); /* the rest of it comes later */
    open_rig(&rig, buf_slice(&early));
    buf_append_lit(&bytes, "o");
    append_frame(&bytes, 0, TYPE + 1, (Slice){0});
    for (size_t i = 0; i < bytes.len; i++)
        feed(&rig, slice_from(bytes.ptr + i, 1));
    assert_string_equal(buf_text(&rig.seen), "up 32:3:one 32:3:two 33:0: ");
    assert_false(rig.was_owned);

    buf_clear(&rig.seen);
    buf_clear(&bytes);
    char *large = mem_zalloc(3 << 20);
    append_frame(&bytes, 3 << 20, TYPE, slice_from(large, 3 << 20));
    append_frame(&bytes, 1, TYPE, LIT("z"));
    feed(&rig, buf_slice(&bytes));
    assert_true(slice_starts_with(buf_slice(&rig.seen), LIT("32:3145728:")));
    assert_true(slice_ends_with(buf_slice(&rig.seen), LIT("32:1:z ")));
    mem_free(large);
    buf_done(&bytes);
    buf_done(&early);
    close_rig(&rig);
}

static void frames_behind_a_yield_come_in_a_later_turn(void **state) {
    Rig rig;
    Buf early = {0};
    append_frame(&early, 5, TYPE, LIT("yield"));
    append_frame(&early, 5, TYPE, LIT("yield"));
    append_frame(&early, 1, TYPE, LIT("z"));
    open_rig(&rig, buf_slice(&early));
    assert_string_equal(buf_text(&rig.seen), "up 32:5:yield ");
    turn(&rig);
    assert_string_equal(buf_text(&rig.seen), "up 32:5:yield 32:5:yield ");
    turn(&rig);
    assert_string_equal(buf_text(&rig.seen), "up 32:5:yield 32:5:yield 32:1:z ");
    buf_done(&early);
    close_rig(&rig);
}

static void what_is_sent_comes_behind_the_handshake(void **state) {
    static const char want[] = "hello\5\0\0\0\x20"
                               "ab"
                               "cde"
                               "\2\0\0\0\x21xy";
    Rig rig;
    char got[64];
    open_rig(&rig, (Slice){0});
    link_send(rig.link, TYPE, (const Slice[]){LIT("ab"), LIT("cde")}, 2, NULL);
    memcpy(link_reserve(rig.link, TYPE + 1, 40), "xy", 2);
    link_commit(rig.link, 2);
    turn(&rig);
    assert_int_equal(recv(rig.peer, got, sizeof got, 0), sizeof want - 1);
    assert_memory_equal(got, want, sizeof want - 1);
    close_rig(&rig);
}

/* One frame of six bytes in a turn at that time. Returns the bytes that have arrived. */
static ssize_t send_paced_at(Rig *rig, uint64_t now_ns) {
    char got[64];
    rig->all[0]->now_ns = now_ns;
    link_send_paced(rig->link, TYPE, &LIT("p"), 1, NULL);
    turn(rig);
    return recv(rig->peer, got, sizeof got, 0);
}

static void on_mail(Worker *here, Mail *mail) {
}

static bool does_paced_frame_wake(const Rig *rig) {
    Mail mail = {.arrive = on_mail};
    wake_rig_sleep(rig->all[0]);
    (void)wake_rig_was_woken(rig->all[0]);
    worker_post_for(rig->all[1], rig->all[0], &mail, WAKE_PACED_FRAME);
    worker_post_early(rig->all[1]);
    worker_turn(rig->all[0], false);
    return wake_rig_was_woken(rig->all[0]);
}

static void frames_that_can_wait_are_held_only_under_load(void **state) {
    /* So far ahead that the timer of held frames is never due by itself. */
    uint64_t now_ns = clock_mono_ns() + (uint64_t)24 * 3600 * NS_PER_S;
    Rig rig;
    char got[64];
    open_rig(&rig, (Slice){0});
    timer_cancel(rig.all[0], &rig.link->timer); /* no pings */
    assert_true(send_paced_at(&rig, now_ns) > 0);
    for (int i = 0; i < 1000; i++)
        assert_int_equal(send_paced_at(&rig, now_ns += 10 * NS_PER_MS), 6);
    assert_true(does_paced_frame_wake(&rig));
    int at_once = 0;
    while (at_once < 1000 && send_paced_at(&rig, ++now_ns) > 0)
        at_once++;
    assert_in_range(at_once, 100, 999);
    assert_false(does_paced_frame_wake(&rig)); /* the timer will */

    link_send(rig.link, TYPE, &LIT("u"), 1, NULL);
    assert_int_equal(send_paced_at(&rig, ++now_ns), 18); /* the urgent one takes both along */
    assert_int_equal(send_paced_at(&rig, ++now_ns), -1);
    timer_set(rig.all[0], &rig.all[0]->cluster->pace.timer, 0);
    turn(&rig);
    assert_int_equal(recv(rig.peer, got, sizeof got, 0), 6);
    assert_true(does_paced_frame_wake(&rig));
    close_rig(&rig);
}

static void a_bad_frame_ends_the_link(void **state) {
    static const struct {
        uint32_t len;
        unsigned type;
    } cases[] = {{3, 0}, {3, FRAME_TYPES}, {3, 255}, {3, FRAME_LOG_FIRST}, {UINT32_MAX, TYPE}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Rig rig;
        Buf bytes = {0};
        open_rig(&rig, (Slice){0});
        append_frame(&bytes, cases[i].len, cases[i].type, LIT("abc"));
        append_frame(&bytes, 3, TYPE, LIT("abc"));
        feed(&rig, buf_slice(&bytes));
        assert_string_equal(buf_text(&rig.seen), "up down ");
        buf_done(&bytes);
        close_rig(&rig);
    }
}

static void any_bytes_do_no_harm(void **state) {
    Rand rand;
    rand_init(&rand, 1);
    for (unsigned round = 0; round < ROUNDS; round++) {
        Rig rig;
        Buf bytes = {0};
        open_rig(&rig, (Slice){0});
        for (size_t i = 0; i < 200; i++)
            buf_append_char(&bytes, (char)(rand_below(&rand, 3) ? 0 : rand_below(&rand, 40)));
        feed(&rig, buf_slice(&bytes));
        buf_done(&bytes);
        close_rig(&rig);
    }
}

static void passwords_are_proven_not_sent(void **state) {
    Buf proof = {0};
    hello_prove(&proof, LIT("secret"), LIT("nonce"), LIT("A"));
    assert_true(hello_is_proof(buf_slice(&proof), LIT("secret"), LIT("nonce"), LIT("A")));
    assert_false(hello_is_proof(buf_slice(&proof), LIT("Secret"), LIT("nonce"), LIT("A")));
    assert_false(hello_is_proof(buf_slice(&proof), LIT("secret"), LIT("other"), LIT("A")));
    assert_false(hello_is_proof(buf_slice(&proof), LIT("secret"), LIT("nonce"), LIT("B")));
    assert_false(hello_is_proof((Slice){0}, LIT("secret"), LIT("nonce"), LIT("A")));
    buf_done(&proof);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(frames_arrive_whole_and_in_order),
        cmocka_unit_test(frames_behind_a_yield_come_in_a_later_turn),
        cmocka_unit_test(what_is_sent_comes_behind_the_handshake),
        cmocka_unit_test(frames_that_can_wait_are_held_only_under_load),
        cmocka_unit_test(a_bad_frame_ends_the_link),
        cmocka_unit_test(any_bytes_do_no_harm),
        cmocka_unit_test(passwords_are_proven_not_sent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
