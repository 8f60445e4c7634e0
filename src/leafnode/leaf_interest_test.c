/* What many leafnodes of one account hear of each other. The test plays the other servers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "leafnode/leaf_private.h"

/* Interest 0 and 1 are plain subjects, the others queue groups. */
enum { SERVERS = 100, INTERESTS = 4, PLAIN = 2 };

typedef struct Other {
    int fd;
    Slice cluster;
    bool is_hub, is_isolated;
    unsigned wants[INTERESTS], knows[INTERESTS];
    size_t lines; /* that it was told */
    Buf input;
} Other;

static Worker **all;
static const bool shares_jetstream[2];
static const LeafFacts facts = {.account_count = 2,
                                .ping_max = 1000,
                                .account_shares_jetstream = shares_jetstream,
                                .system_account = 1,
                                .max_control_line = 4096,
                                .max_pending = 1 << 24,
                                .ping_interval_ns = (uint64_t)3600 * NS_PER_S};
static Other others[SERVERS];
static size_t count;
static uint64_t last_id;
static Rand chance;

static void connect_as(Other *other, Slice cluster, bool is_hub, bool is_isolated) {
    int ends[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    *other = (Other){ends[1], cluster, is_hub, is_isolated};
    LeafAdmission *admission = mem_alloc(sizeof *admission);
    *admission = (LeafAdmission){.arena = arena_new_small(),
                                 .fd = ends[0],
                                 .id = ++last_id,
                                 .cluster = cluster,
                                 .is_spoke = is_hub,
                                 .is_isolated = is_isolated,
                                 .compression.mode = COMPRESSION_OFF,
                                 .user_limits = leaf_user_limits(NULL)};
    assert_int_equal(
        leaf_rules_make(&facts, 0, (Slice){0}, &(LeafRuleParts){0}, NULL, &admission->rules), OK);
    leaf_open_admitted(all[0]->leafnodes, admission);
}

static void leave(Other *other) {
    (void)close(other->fd);
    buf_done(&other->input);
}

/* "LS+ s.1", "LS+ s.2 q 7" or "LS- s.2 q". */
static void hear(Other *other, Slice line) {
    other->lines++;
    if (!slice_starts_with(slice_from_at(line, 4), LIT("s.")))
        return;
    const unsigned i = (unsigned)(line.ptr[6] - '0');
    const bool is_wanted = line.ptr[2] == '+';
    if (i < PLAIN)
        assert_int_not_equal(other->knows[i], is_wanted);
    other->knows[i] =
        is_wanted && i >= PLAIN ? (unsigned)strtoul(line.ptr + 10, NULL, 10) : is_wanted;
}

static void turn(void) {
    worker_turn(all[0], false);
    for (Other *other = others; other < others + count; other++) {
        Buf *input = &other->input;
        for (ssize_t n; (n = recv(other->fd, buf_reserve(input, 4096), 4096, 0)) > 0;)
            input->len += (size_t)n;
        Slice rest = buf_slice(input), line;
        while (slice_find(rest, '\n') < rest.len && slice_cut(&rest, '\n', &line))
            hear(other, line);
        buf_consume(input, input->len - rest.len);
    }
}

static void say(const Other *other, Buf *lines) {
    assert_int_equal(send(other->fd, lines->ptr, lines->len, 0), lines->len);
    buf_done(lines);
}

static int set_up(void **state) {
    static const Slice names[] = {LIT("$G"), LIT("$SYS")};
    assert_int_equal(workers_new(1, &all), OK);
    (void)bus_new(all[0], names, 2);
    all[0]->leafnodes = leafnodes_new(all[0], &facts);
    all[0]->leafnodes->is_ending = true; /* there is no main worker to tell */
    rand_init(&chance, 1);
    return 0;
}

static int tear_down(void **state) {
    while (count > 0)
        leave(&others[--count]);
    leafnodes_free(all[0]->leafnodes);
    bus_free(all[0]->bus);
    workers_free(all);
    return 0;
}

static void connect_by_chance(Other *other) {
    static const Slice clusters[] = {LIT(""), LIT("east"), LIT("west")};
    const Slice cluster = clusters[rand_below(&chance, 3)];
    const bool is_hub = rand_below(&chance, 3) == 0;
    connect_as(other, cluster, is_hub, rand_below(&chance, 5) == 0);
}

static void change_by_chance(Other *other) {
    const unsigned i = (unsigned)rand_below(&chance, INTERESTS);
    Buf line = {0};
    other->wants[i] = rand_below(&chance, 3) ? 0 : 1 + (unsigned)rand_below(&chance, 5);
    buf_printf(&line, "LS%c s.%u%s", other->wants[i] ? '+' : '-', i, i < PLAIN ? "" : " q");
    if (i >= PLAIN && other->wants[i])
        buf_printf(&line, " %u", other->wants[i]);
    buf_append_lit(&line, "\r\n");
    say(other, &line);
}

static unsigned wanted_by_others(const Other *to, unsigned i) {
    unsigned sum = 0;
    for (const Other *from = others; from < others + count && !to->is_isolated; from++)
        if (from != to && !(to->cluster.len && slice_equal(from->cluster, to->cluster)) &&
            !(from->is_hub && to->is_hub))
            sum += from->wants[i];
    return i < PLAIN ? sum > 0 : sum;
}

static void each_knows_what_the_others_want_as_far_as_it_may(void **state) {
    while (count < 6)
        connect_by_chance(&others[count++]);
    for (unsigned step = 0; step < 1000; step++) {
        Other *other = &others[rand_below(&chance, count)];
        if (step % 10 == 0) {
            leave(other);
            connect_by_chance(other);
        } else {
            change_by_chance(other);
        }
        for (unsigned i = 0; i < 4; i++)
            turn();
        for (other = others; other < others + count; other++)
            for (unsigned i = 0; i < INTERESTS; i++)
                assert_int_equal(other->knows[i], wanted_by_others(other, i));
    }
}

static void a_turn_tells_many_leafnodes_only_a_part_of_many_subscriptions(void **state) {
    enum { SUBS = 1000 };
    const Other *last = &others[SERVERS - 1];
    Buf lines = {0};
    while (count < SERVERS)
        connect_as(&others[count++], LIT(""), false, false);
    for (unsigned i = 0; i < 10; i++)
        turn();
    for (unsigned i = 0; i < SUBS; i++)
        buf_printf(&lines, "LS+ t.%u\r\n", i);
    say(&others[0], &lines);
    for (size_t i = 0, end = last->lines + SUBS; last->lines < end; i++) {
        const size_t before = last->lines;
        turn();
        assert_in_range(last->lines - before, 0, SUBS / 3);
        assert_true(i < SUBS);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(each_knows_what_the_others_want_as_far_as_it_may),
        TEST(a_turn_tells_many_leafnodes_only_a_part_of_many_subscriptions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
