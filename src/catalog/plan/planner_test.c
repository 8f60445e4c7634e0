/* Random clusters, by seed. The test judges each move by its own counts, not by placement.h. */
#include "catalog/plan/planner.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/rand.h"
#include "catalog/plan/balance_plan.h"
#include "io/clock.h"
#include "stream/config/assignment_check.h"

#define GB(n)         ((uint64_t)(n) << 30)
#define HEAL_AFTER_NS ((uint64_t)100 * NS_PER_S)
#define REQUIRE(fact) require(fact, #fact)

enum { SERVERS_MAX = 10, STREAMS_MAX = 30000, SEEDS = 1000, ROUNDS_MAX = 200 };

static const Slice zones[] = {LIT("az:1"), LIT("az:2"), LIT("az:3"), LIT("az:4")};
static const Slice disks[] = {LIT("ssd"), LIT("hdd")}, east = LIT("east"), west = LIT("west");

static uint64_t seed;
static Rand dice;
static Planner planner;
static PlanServer servers[SERVERS_MAX];
static Slice tags[SERVERS_MAX][2]; /* zone, disk */
static PlanStream streams[STREAMS_MAX];
static Assignment assignments[STREAMS_MAX];
static uint32_t stream_count;
static size_t moves_by_reason[MOVE_BALANCE + 1], described;

static void require(bool holds, const char *text) {
    if (!holds)
        fail_msg("seed %llu: %s", (unsigned long long)seed, text);
}

static unsigned pick(size_t below) {
    return (unsigned)rand_below(&dice, below);
}

/* ---- a cluster ---- */

static void begin(void) {
    rand_init(&dice, seed);
    planner = (Planner){servers, .keeps_read_replicas = true, .own_cluster = east,
                        .heal_after_ns = HEAL_AFTER_NS, .now_ns = 1};
    stream_count = 0;
}

static void add_server(Slice cluster, uint64_t max_bytes) {
    const size_t at = planner.count++;

    tags[at][0] = zones[pick(4)];
    tags[at][1] = disks[pick(4) == 0];
    servers[at] = (PlanServer){(uint32_t)at + 1,
                               .cluster = cluster,
                               .tags = tags[at],
                               .tag_count = 2,
                               .is_online = true,
                               .has_reported = true,
                               .room.limit = {max_bytes, max_bytes}};
}

static void assign(uint32_t id, const Assignment *next) {
    planner_note(&planner, &streams[id], next);
    assignments[id] = *next;
}

static void add_stream(PlanStream stream) {
    const PlacementGoal goal = {stream.replicas, .need = NEED_LIMIT};
    uint32_t chosen[STREAM_REPLICAS_MAX];
    Assignment first = assignments[stream_count] = (Assignment){0};

    stream.assignment = &assignments[stream_count];
    stream.is_led = true;
    streams[stream_count] = stream;
    if (placement_choose(&planner, &stream, &goal, chosen, NULL) == OK &&
        assignment_want(&first, chosen, goal.count))
        assign(stream_count++, &first);
}

static void end_change(uint32_t id) {
    Assignment next = assignments[id];

    assignment_advance(&next, UINT32_MAX, true);
    assign(id, &next);
}

/* From 1 MiB to 2 GiB, most of them small. */
static uint64_t any_size(void) {
    return (uint64_t)(1024 + pick(1024)) << (10 + pick(11));
}

/* ---- the judge ---- */

typedef struct Copies {
    unsigned voters, online, read, zones, untagged;
} Copies;

/* Only the wanted replicas on members count. */
static Copies copies_of(const PlanStream *stream, const Assignment *assignment) {
    Copies copies = {0};
    unsigned zone_bits = 0;

    for (size_t i = 0; i < assignment->count; i++) {
        const PlanServer *server = &servers[replica_server(assignment->replicas[i]) - 1];
        if (assignment->marks[i] & MARK_LEAVING || server->use == USE_ENDED)
            continue;
        REQUIRE(slice_equal(server->cluster, assignment_is_read(assignment, i) ? west : east));
        copies.read += assignment_is_read(assignment, i);
        if (assignment_is_read(assignment, i))
            continue;
        copies.voters++;
        copies.online += server->is_online;
        copies.untagged += stream->tag_count && !slice_equal(server->tags[1], stream->tags[0]);
        zone_bits |= 1u << (server->tags[0].ptr[3] - '0');
    }
    copies.zones = (unsigned)__builtin_popcount(zone_bits);
    return copies;
}

static void judge_replacement(const PlanStream *stream, const Move *move, Copies before) {
    const PlanServer *from = &servers[move->from - 1], *to = &servers[move->to - 1];

    REQUIRE(stream->is_led);
    REQUIRE(assignment_changes_voters(stream->assignment) || 2 * before.online > before.voters);
    REQUIRE(to->is_online && to->use == USE_NORMAL && !to->is_unfit);
    const uint64_t limit = to->room.limit[stream->storage];
    const bool may_fill = move->reason == MOVE_EVACUATE;
    REQUIRE(assignment_find(stream->assignment, move->to) >= 0 ||
            (may_fill && !plan_stream_size(stream)) ||
            to->load.taken[stream->storage] + plan_stream_size(stream) <=
                (may_fill ? limit : limit - limit / 10));
    REQUIRE(move->reason != MOVE_HEAL ||
            (planner.heal_after_ns && from->missed_ns >= HEAL_AFTER_NS));
    REQUIRE(move->reason != MOVE_EVACUATE || from->use == USE_EVACUATED);
}

static void take(uint32_t id, const Move *move) {
    const PlanStream *stream = &streams[id];
    const Assignment *old = stream->assignment, *next = &move->next;
    const Copies before = copies_of(stream, old), after = copies_of(stream, next);

    REQUIRE(assignment_check(old, next) == NULL);
    REQUIRE(next->count >= old->count && next->rescue == RESCUE_NONE);
    for (size_t i = 0; i < next->count; i++) {
        REQUIRE(!(next->marks[i] & MARK_LOST));
        REQUIRE(i < old->count || servers[replica_server(next->replicas[i]) - 1].use == USE_NORMAL);
    }
    REQUIRE(after.voters >= before.voters && after.voters <= stream->replicas);
    REQUIRE(after.online >= before.online && after.read >= before.read && after.read <= 1);
    REQUIRE(after.untagged <= before.untagged);
    REQUIRE(!planner.unique_tag.len || after.voters - after.zones <= before.voters - before.zones);
    if (move->reason != MOVE_REPAIR)
        judge_replacement(stream, move, before);
    moves_by_reason[move->reason]++;
    assign(id, next);
}

/* Returns how many moves it has begun. */
static size_t run_round(void) {
    size_t moves = 0;

    for (size_t i = 0; i < planner.count; i++)
        servers[i].incoming_bytes = servers[i].incoming = 0;
    for (uint32_t id = 0; id < stream_count; id++) {
        const Move move = planner_next_move(&planner, &streams[id], AIM_UPKEEP);
        REQUIRE(move.reason <= MOVE_REPAIR || planner_has_upkeep(&planner));
        if (move.reason && planner_may_start(&planner, &streams[id], &move)) {
            take(id, &move);
            moves++;
        }
    }
    return moves;
}

static void run_until_rest(void) {
    int rounds = 0;
    do {
        REQUIRE(++rounds < ROUNDS_MAX);
        for (uint32_t id = 0; id < stream_count; id++)
            end_change(id);
    } while (run_round());
}

static bool describe(BalancePlan *plan, uint32_t id, PlanStream *out) {
    described++;
    *out = streams[id];
    return true;
}

/* Plans on a copy, and then makes the moves. Returns their weight. */
static uint64_t balance(void) {
    PlanServer copies[SERVERS_MAX];
    BalancePlan plan = {planner, describe};
    uint64_t moved = 0;

    plan.planner.servers = memcpy(copies, servers, sizeof copies);
    for (size_t i = 0; i < planner.count; i++)
        copies[i].load = (ServerLoad){0};
    for (uint32_t id = 0; id < stream_count; id++)
        balance_plan_add(&plan, id);
    for (described = 0; !balance_plan_step(&plan); described = 0)
        REQUIRE(described <= BALANCE_STEP_STREAMS);
    for (size_t i = 0; i < plan.moves.len; i++) {
        const PlannedMove one = plan.moves.at[i];
        const Move move =
            planner_replace(&planner, &streams[one.stream], one.reason, one.from, one.to);
        take(one.stream, &move);
        end_change(one.stream);
        moved += plan_stream_weight(&streams[one.stream]);
    }
    balance_plan_done(&plan);
    return moved;
}

/* ---- tests ---- */

static void set_offline(PlanServer *server, uint64_t missed_ns) {
    server->is_online = missed_ns == 0;
    server->missed_ns = missed_ns;
}

static void disturb(void) {
    PlanServer *server = &servers[pick(planner.count)];
    const unsigned what = pick(12);

    if (what < 4)
        set_offline(server, pick(2) * (HEAL_AFTER_NS - (pick(3) == 0)));
    else if (what < 6 && server->use != USE_ENDED)
        server->use = (ServerUse[]){USE_NORMAL, USE_EVACUATED, USE_EVACUATED, USE_ENDED}[pick(4)];
    else if (what == 6)
        server->is_unfit = !server->is_unfit;
    else if (what == 7)
        tags[server - servers][1] = disks[pick(2)];
    else if (what == 8)
        planner.unique_tag = LIT("az:");
    else if (planner.count < SERVERS_MAX)
        add_server(planner.has_clusters && pick(2) ? west : east, GB(2 + pick(20)));
    for (uint32_t id = 0; id < stream_count; id++) {
        streams[id].is_led = pick(10);
        if (pick(2))
            end_change(id);
    }
}

static void no_move_does_harm_and_the_moves_end(void **state) {
    for (seed = 1; seed <= SEEDS; seed++) {
        begin();
        planner.has_clusters = pick(2);
        planner.heal_after_ns = pick(8) ? HEAL_AFTER_NS : 0;
        for (unsigned left = 3 + pick(3); left > 0; left--)
            add_server(east, GB(2 + pick(20)));
        for (unsigned left = 1 + pick(40); left > 0; left--)
            add_stream((PlanStream){.replicas = pick(2) ? 3 : 1 + pick(5),
                                    .storage = pick(8) ? STORAGE_FILE : STORAGE_MEMORY,
                                    .bytes = pick(4) ? any_size() : 0,
                                    .reserved = pick(6) ? 0 : any_size(),
                                    .tags = disks,
                                    .tag_count = pick(4) == 0,
                                    .read_clusters = {{west}, pick(2)}});
        for (unsigned left = pick(20); left > 0; left--) {
            disturb();
            (void)run_round();
        }
        int balances = 0;
        do { /* a balance can make room for the upkeep */
            REQUIRE(++balances < 6);
            run_until_rest();
        } while (balance());
    }
    for (MoveReason reason = MOVE_REPAIR; reason <= MOVE_BALANCE; reason++)
        assert_true(moves_by_reason[reason] > SEEDS / 10);
}

static void grow_from_three(size_t count, unsigned stream_total, uint64_t (*size)(void)) {
    begin();
    while (planner.count < 3)
        add_server(east, GB(stream_total));
    while (stream_total--)
        add_stream((PlanStream){.replicas = 3, .bytes = size()});
    while (planner.count < count)
        add_server(east, servers[0].room.limit[STORAGE_FILE]);
}

static uint64_t no_size(void) {
    return 0;
}

static uint64_t one_gigabyte(void) {
    return GB(1) - REPLICA_OVERHEAD_BYTES;
}

static void dead_and_evacuated_servers_get_empty_a_little_at_a_time(void **state) {
    grow_from_three(6, 30, one_gigabyte);
    set_offline(&servers[0], HEAL_AFTER_NS);
    servers[1].use = USE_EVACUATED;
    assert_int_equal(run_round(), 6);
    run_until_rest();
    assert_int_equal(servers[0].load.replicas + servers[1].load.replicas, 0);
    assert_false(planner_has_upkeep(&planner));
}

static void healing_leaves_a_tenth_free(void **state) {
    grow_from_three(4, 30, one_gigabyte);
    set_offline(&servers[0], HEAL_AFTER_NS);
    run_until_rest();
    assert_int_equal(servers[3].load.replicas, 27);
}

/* As the servers report it when all copies are complete. */
static void measure_volumes(uint64_t size, double per_byte) {
    for (PlanServer *server = servers; server < servers + planner.count; server++) {
        server->room.stored[STORAGE_FILE] = server->load.bytes[STORAGE_FILE];
        server->room.volume_used = (uint64_t)((double)server->load.bytes[STORAGE_FILE] * per_byte);
        server->room.volume_size = size;
    }
}

static void copies_fit_the_volume(void **state) {
    static const struct {
        ServerUse use; /* of the first server; USE_NORMAL: it is dead */
        double per_byte;
        uint32_t replicas;
    } cases[] = {
        {USE_NORMAL, 1, 9},     {USE_NORMAL, 2, 4},       {USE_NORMAL, 0.5, 9},
        {USE_EVACUATED, 1, 10}, {USE_EVACUATED, 0.5, 20}, {USE_ENDED, 1, 10},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        grow_from_three(4, 30, one_gigabyte);
        measure_volumes(GB(10), cases[i].per_byte);
        servers[0].use = cases[i].use;
        set_offline(&servers[0], cases[i].use == USE_NORMAL ? HEAL_AFTER_NS : 0);
        run_until_rest();
        assert_int_equal(servers[3].load.replicas, cases[i].replicas);
    }
}

static void a_balance_leaves_a_tenth_of_the_volume_free(void **state) {
    grow_from_three(4, 30, one_gigabyte);
    measure_volumes(GB(100), 1);
    servers[3].room.volume_size = GB(10);
    (void)balance();
    assert_int_equal(servers[3].load.replicas, 9);
}

static void new_streams_avoid_a_volume_that_is_nearly_full(void **state) {
    grow_from_three(4, 1, no_size);
    measure_volumes(GB(1), 1);
    servers[3].room.volume_used = GB(1) - GB(1) / 20;
    for (int i = 0; i < 4; i++)
        add_stream((PlanStream){.replicas = 3});
    assert_int_equal(servers[3].load.replicas, 0);
    add_stream((PlanStream){.replicas = 4});
    assert_int_equal(servers[3].load.replicas, 1);
}

static void healing_counts_reservations(void **state) {
    begin();
    while (planner.count < 4)
        add_server(east, GB(40));
    for (int i = 0; i < 4; i++)
        add_stream((PlanStream){.replicas = 3, .bytes = GB(3)});
    for (int i = 0; i < 4; i++)
        add_stream((PlanStream){.replicas = 3, .reserved = GB(8)});
    set_offline(&servers[3], HEAL_AFTER_NS);
    run_until_rest();
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(servers[i].load.taken[STORAGE_FILE], GB(36));
}

static void a_removal_fills_only_the_server_that_takes_its_place(void **state) {
    begin();
    while (planner.count < 4)
        add_server(east, GB(18));
    for (int i = 0; i < 20; i++)
        add_stream((PlanStream){.replicas = 3, .bytes = GB(1)});
    servers[3].use = USE_ENDED;
    run_until_rest();
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(servers[i].load.bytes[STORAGE_FILE], GB(16));
    add_server(east, GB(10));
    run_until_rest();
    assert_int_equal(servers[4].load.bytes[STORAGE_FILE], GB(12));
}

static void the_time_in_which_both_were_down_does_not_count(void **state) {
    grow_from_three(4, 1, no_size);
    set_offline(&servers[0], 3 * HEAL_AFTER_NS);
    servers[3].away_ns = 5 * HEAL_AFTER_NS;
    servers[3].back_ns = HEAL_AFTER_NS - 1;
    assert_int_equal(run_round(), 0);
    servers[3].away_ns = 2 * HEAL_AFTER_NS;
    assert_int_equal(run_round(), 1);
}

static void a_failed_disk_is_healed_and_is_no_part_of_a_majority(void **state) {
    grow_from_three(4, 1, no_size);
    servers[0].has_failed_disk = servers[1].has_failed_disk = true;
    servers[0].missed_ns = HEAL_AFTER_NS;
    assert_int_equal(run_round(), 0);
    servers[1].has_failed_disk = false;
    run_until_rest();
    assert_int_equal(servers[0].load.replicas, 0);
}

static void read_replicas_spread_when_servers_arrive(void **state) {
    begin();
    planner.has_clusters = true;
    add_server(east, GB(1));
    for (int i = 0; i < 9; i++)
        add_stream((PlanStream){.replicas = 1, .read_clusters = {{west}, 1}});
    for (int i = 0; i < 3; i++) {
        add_server(west, GB(1));
        run_until_rest();
    }
    for (size_t i = 1; i < planner.count; i++)
        assert_int_equal(servers[i].load.read_replicas, 3);

    add_server(west, GB(1));
    planner.keeps_read_replicas = false;
    assert_int_equal(run_round() + balance(), 0);
    planner.keeps_read_replicas = true;
    for (uint32_t id = 0; id < stream_count; id++)
        assignments[id].evacuated = (uint32_t)planner.count;
    assert_int_equal(run_round(), 0);
}

/* Necessary is what the new servers lack of the average. The old ones were full. */
static void require_good_balance(void) {
    const uint64_t full = servers[0].load.weight[STORAGE_FILE];
    const uint64_t necessary = 3 * full / planner.count * (planner.count - 3);

    REQUIRE(balance() <= necessary + necessary / 5);
    for (size_t i = 0; i < planner.count; i++)
        for (size_t k = 0; k < planner.count; k++)
            REQUIRE(servers[i].load.weight[STORAGE_FILE] <=
                    servers[k].load.weight[STORAGE_FILE] + full / 10);
    REQUIRE(balance() == 0);
}

static void a_balance_evens_out_and_moves_little_more_than_it_must(void **state) {
    for (seed = 1; seed <= SEEDS; seed++) {
        grow_from_three(4 + seed % 6, 100, seed % 7 ? any_size : no_size);
        require_good_balance();
    }
    grow_from_three(5, STREAMS_MAX, any_size);
    require_good_balance();
}

static void leaders_even_out_among_servers_that_may_lead(void **state) {
    grow_from_three(3, 1, no_size);
    servers[1].leads = 16;
    servers[2].leads = 14;
    servers[0].is_unfit = true;
    assert_int_equal(planner_next_leader(&planner, assignments, 2), 3);
    assert_int_equal(planner_next_leader(&planner, assignments, 3), 0);
    servers[0].is_unfit = false;
    servers[0].is_far = servers[2].is_far = true;
    assert_int_equal(planner_next_leader(&planner, assignments, 2), 0);
    servers[0].is_far = servers[2].is_far = false;
    for (uint32_t from = 2, to; from <= 3; from++)
        for (; (to = planner_next_leader(&planner, assignments, from)) != 0;
             servers[to - 1].leads++)
            servers[from - 1].leads--;
    for (size_t i = 0; i < planner.count; i++)
        assert_int_equal(servers[i].leads, 10);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_move_does_harm_and_the_moves_end),
        cmocka_unit_test(dead_and_evacuated_servers_get_empty_a_little_at_a_time),
        cmocka_unit_test(healing_leaves_a_tenth_free),
        cmocka_unit_test(copies_fit_the_volume),
        cmocka_unit_test(a_balance_leaves_a_tenth_of_the_volume_free),
        cmocka_unit_test(new_streams_avoid_a_volume_that_is_nearly_full),
        cmocka_unit_test(healing_counts_reservations),
        cmocka_unit_test(a_removal_fills_only_the_server_that_takes_its_place),
        cmocka_unit_test(the_time_in_which_both_were_down_does_not_count),
        cmocka_unit_test(a_failed_disk_is_healed_and_is_no_part_of_a_majority),
        cmocka_unit_test(read_replicas_spread_when_servers_arrive),
        cmocka_unit_test(a_balance_evens_out_and_moves_little_more_than_it_must),
        cmocka_unit_test(leaders_even_out_among_servers_that_may_lead),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
