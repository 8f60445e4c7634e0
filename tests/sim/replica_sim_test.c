/* Three journals in one process keep a group together, joined by a wire in memory that loses,
 * doubles and delays; a second group has one replica on each. Servers are killed with what they
 * have not synced, all lose power at once, disks fail for a while.
 *
 *     replica_sim_test [first_seed [seeds]]
 *
 * No index is ever applied with two contents; what the leader's proposer was told of is on all in
 * the end, and nothing is there twice. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/rand.h"
#include "base/vec.h"
#include "clock_sim.h"
#include "disk_sim.h"
#include "io/worker.h"
#include "journal/raft/replica.h"
#include "random_sim.h"
#include "rig/consensus_fake.h"
#include "seeds_sim.h"

enum {
    SEEDS = 200,
    SERVERS = 3,
    OWN_GROUP = 8,
    STEPS = 700,
    STEPS_TO_HEAL = 4000,
    LAST_ENTRIES = 20, /* when all works again */
    STEP_NS = 20 * 1000 * 1000,
};

typedef VEC(uint64_t) Values;

/* Its state is the list of what was appended. */
typedef struct Book {
    JournalGroup group; /* first */
    Values values;
    uint64_t notes;
    bool leads;
    bool is_up; /* it is recovered */
    bool is_in_steps;
} Book;

typedef struct Server {
    unsigned number;
    char dir[8];
    Worker **all; /* NULL: it is down */
    JournalStore *store;
    LogReport report;
    ReplicaWire wire;
    Book shared, own;
    JournalRead read;   /* one at a time */
    size_t read_acked;  /* acked_to when it was asked; SIZE_MAX: none is */
    uint64_t own_acked; /* how many its own group had when it was told last */
} Server;

typedef struct Packet {
    unsigned to;
    uint64_t due;
    ConsensusMessage message;
    ConsensusMember members[SERVERS]; /* of message */
    Buf records;
} Packet;

static struct {
    Rand rand;
    Server servers[SERVERS];
    VEC(Packet) packets;
    Values truth; /* of the shared group, in order, as first applied anywhere */
    Values acked;
    size_t acked_to; /* the last of them is that many-th of truth */
    uint64_t value, now, checkpoint_bytes;
    unsigned cut_off;      /* this server hears nobody, and nobody hears it; 0: none */
    uint32_t shared_group; /* 0: the catalog, which notes what it applies */
    uint64_t leads, lost_leads, kills, replayed, snapshots, reads;
    unsigned urgent, paced; /* servers whose first append went that way, a bit each */
    bool is_calm, is_telling;
    jmp_buf end;
    char problem[256];
} world;

[[noreturn]] static void fail_seed(const char *format, ...) {
    va_list args;
    va_start(args, format);
    (void)vsnprintf(world.problem, sizeof world.problem, format, args);
    va_end(args);
    longjmp(world.end, 1);
}

static void tell(const char *format, ...) {
    va_list args;
    if (!world.is_telling)
        return;
    va_start(args, format);
    (void)printf("%6llu ", (unsigned long long)world.now);
    (void)vprintf(format, args);
    va_end(args);
}

static bool one_in(unsigned count) {
    return rand_below(&world.rand, count) == 0;
}

/* --- groups --- */

static Server *server_of(JournalGroup *group) {
    for (unsigned i = 0; i < SERVERS; i++)
        if (group == &world.servers[i].shared.group || group == &world.servers[i].own.group)
            return &world.servers[i];
    abort();
}

static void on_apply(JournalGroup *group, const Record *record, LogPosition place, Shared *owner,
                     const ProposalContext *context) {
    Book *book = (Book *)group;
    uint64_t value;
    if (!place || !owner || record->payload.len != sizeof value)
        fail_seed("an entry without bytes or place");
    if (record->type == RECORD_MOVED) {
        if (book->is_in_steps)
            fail_seed("a note within an entry");
        book->notes++;
        return;
    }
    book->is_in_steps = book->is_up && one_in(30);
    if (book->is_in_steps) {
        journal_apply_again(group->home->journal, group);
        return;
    }
    memcpy(&value, record->payload.ptr, sizeof value);
    vec_push(&book->values, value);
    if (group->id != world.shared_group) {
        if (context)
            server_of(group)->own_acked = book->values.len;
        return;
    }
    if (book->values.len > world.truth.len)
        vec_push(&world.truth, value);
    else if (world.truth.at[book->values.len - 1] != value)
        fail_seed("server %u applied %llu as number %zu, where others have %llu",
                  server_of(group)->number, (unsigned long long)value, book->values.len,
                  (unsigned long long)world.truth.at[book->values.len - 1]);
    if (context) {
        uint64_t expected;
        memcpy(&expected, context->data.ptr, sizeof expected);
        if (context->data.len != sizeof value || expected != value)
            fail_seed("the context of another entry");
        vec_push(&world.acked, value);
        if (book->values.len > world.acked_to)
            world.acked_to = book->values.len;
    }
}

static void on_refused(JournalGroup *group, const Record *record, const ProposalContext *context,
                       Status why) {
    uint64_t value;
    memcpy(&value, context->data.ptr, sizeof value);
    if (record->payload.len != sizeof value || memcmp(&value, record->payload.ptr, sizeof value))
        fail_seed("refused with the context of another entry");
    tell("server %u: %llu refused: %s\n", server_of(group)->number, (unsigned long long)value,
         status_text(why));
}

static void on_save(JournalGroup *group, Buf *out) {
    const Book *book = (const Book *)group;
    buf_append_bytes(out, book->values.at, book->values.len * sizeof *book->values.at);
}

static Status on_load(JournalGroup *group, Slice state) {
    Book *book = (Book *)group;
    vec_clear(&book->values);
    for (size_t at = 0; at < state.len; at += 8) {
        uint64_t value;
        memcpy(&value, state.ptr + at, sizeof value);
        vec_push(&book->values, value);
    }
    return OK;
}

static void on_lead(JournalGroup *group, bool leads) {
    Book *book = (Book *)group;
    if (book->leads == leads)
        fail_seed("told twice whether it leads");
    book->leads = leads;
    world.leads += leads;
    world.lost_leads += !leads;
    tell("server %u %s\n", server_of(group)->number, leads ? "leads" : "does not lead any more");
}

static Status on_take(JournalGroup *group, Slice state) {
    world.snapshots++;
    return on_load(group, state);
}

static const GroupOps ops = {.apply = on_apply,
                             .refused = on_refused,
                             .save = on_save,
                             .give = on_save,
                             .take = on_take,
                             .load = on_load,
                             .lead = on_lead};

/* --- the wire --- */

static void on_send(void *cookie, uint32_t group, const ConsensusMessage *message,
                    const RecordSpan *records, size_t count, bool is_urgent) {
    (void)cookie;
    if (group != world.shared_group)
        fail_seed("a message of another group");
    unsigned bit = 1u << (message->to - 1);
    if (message->count && !((world.urgent | world.paced) & bit))
        *(is_urgent ? &world.urgent : &world.paced) |= bit;
    for (unsigned copy = world.is_calm || !one_in(20) ? 1 : 2; copy > 0; copy--) {
        if ((!world.is_calm && one_in(20)) || message->to == world.cut_off ||
            message->from == world.cut_off)
            continue;
        Packet packet = {.to = (unsigned)message->to - 1,
                         .due = world.now + rand_below(&world.rand, 4) + !is_urgent,
                         .message = *message};
        for (size_t i = 0; i < message->members.count; i++)
            packet.members[i] = message->members.list[i];
        for (size_t i = 0; i < count; i++)
            buf_append(&packet.records, records[i].bytes);
        vec_push(&world.packets, packet);
    }
}

static void deliver(void) {
    for (size_t i = 0; i < world.packets.len;) {
        if (world.packets.at[i].due > world.now) {
            i++;
            continue;
        }
        Packet packet = world.packets.at[i];
        vec_remove_ordered(&world.packets, i);
        const Server *server = &world.servers[packet.to];
        packet.message.members.list = packet.members;
        if (server->all)
            replica_receive(server->all[0]->journal, world.shared_group, &packet.message,
                            buf_slice(&packet.records));
        buf_done(&packet.records);
    }
}

/* --- servers --- */

static JournalGroup *find(void *cookie, uint32_t id) {
    Server *server = cookie;
    return id == world.shared_group ? &server->shared.group
           : id == OWN_GROUP        ? &server->own.group
                                    : NULL;
}

static void add_group(const Server *server, Book *book, uint32_t id) {
    *book = (Book){.group = {.home = server->all[0], .ops = &ops, .id = id}};
    link_init(&book->group.link);
    journal_add_group(server->all[0]->journal, &book->group);
}

/* Again, when the first time did not reach the disk: then nothing of it did. */
static void found(Server *server) {
    static const ConsensusMember members[SERVERS] = {{1, false}, {2, false}, {3, false}};
    const ReplicaSetup setup = {.replica = server->number,
                                .members = {members, SERVERS},
                                .stands_first = server->number == 2};
    if (journal_replicate(server->all[0]->journal, &server->shared.group, &setup) != OK)
        fail_seed("not replicated");
}

static void start(Server *server) {
    const JournalOptions options = {
        .log = {.dir = server->dir, .segment_bytes = 64 * 1024},
        .checkpoint_bytes = world.checkpoint_bytes,
        .is_cleaned = true,
    };
    JournalRecovery recovery = {.cookie = server, .find = find};
    disk_sim_fail_for(0, 0);
    if (workers_new(1, &server->all) != OK)
        fail_seed("server %u gets no worker", server->number);
    rand_init(&server->all[0]->rand, rand_u64(&world.rand));
    if (journal_store_open(&options, server->all, &server->report, &server->store) != OK)
        fail_seed("server %u does not open", server->number);
    add_group(server, &server->shared, world.shared_group);
    add_group(server, &server->own, OWN_GROUP);
    server->wire = (ReplicaWire){.cookie = server, .send = on_send};
    journal_set_wire(server->all[0]->journal, &server->wire);
    if (journal_store_recover(server->store, &recovery) != OK)
        fail_seed("server %u does not recover", server->number);
    if (server->report.damaged_records)
        fail_seed("server %u has lost something", server->number);
    log_report_done(&server->report);
    if (server->own.values.len < server->own_acked)
        fail_seed("server %u has %zu of %llu entries of its own", server->number,
                  server->own.values.len, (unsigned long long)server->own_acked);
    if (!journal_replica(&server->shared.group))
        found(server);
    server->shared.is_up = true;
    server->read_acked = SIZE_MAX;
    world.replayed += server->shared.group.index_last - server->shared.group.index_applied;
    tell("server %u starts: applied %llu, last %llu\n", server->number,
         (unsigned long long)server->shared.group.index_applied,
         (unsigned long long)server->shared.group.index_last);
}

/* In the midst of its next block, or before it: nothing of it reaches the disk from then on. */
static void kill_server(Server *server) {
    if (!server->all)
        return;
    disk_sim_fail_for(1 + rand_below(&world.rand, 3), UINT32_MAX);
    log_commit_now(journal_log(server->all[0]->journal));
    journal_store_close(server->store);
    disk_sim_fail_for(0, 0);
    workers_free(server->all);
    server->all = NULL;
    vec_done(&server->shared.values);
    vec_done(&server->own.values);
    tell("server %u is killed\n", server->number);
}

static void turn(Server *server, bool has_disk) {
    if (!server->all)
        return;
    worker_turn(server->all[0], false);
    if (has_disk)
        log_commit_now(journal_log(server->all[0]->journal));
}

/* --- what happens --- */

static void append(Server *server, Book *book) {
    uint64_t value = ++world.value;
    Slice bytes = slice_from(&value, sizeof value);
    const Record draft = {.type = RECORD_PUBLISH, .subject = LIT("x"), .payload = bytes};
    const ProposalContext context = {.data = bytes};
    journal_append(server->all[0]->journal, &book->group, &draft, &context, false);
}

static void on_read(JournalRead *read) {
    Server *server = CONTAINER_OF(read, Server, read);
    if (server->shared.values.len < server->read_acked)
        fail_seed("server %u confirmed a read with %zu of %zu entries", server->number,
                  server->shared.values.len, server->read_acked);
    server->read_acked = SIZE_MAX;
    world.reads++;
}

static void ask_to_read(Server *server) {
    if (server->read_acked != SIZE_MAX)
        return;
    server->read_acked = world.acked_to;
    server->read.ready = on_read;
    link_init(&server->read.link);
    journal_confirm(server->all[0]->journal, &server->shared.group, &server->read);
}

static void note(Server *server) {
    uint64_t value = ++world.value;
    Slice bytes = slice_from(&value, sizeof value);
    const Record draft = {.type = RECORD_MOVED, .payload = bytes};
    const ProposalContext context = {.data = bytes};
    journal_note(server->all[0]->journal, &server->shared.group, &draft, &context, true);
}

static void cut_power(void) {
    for (unsigned i = 0; i < SERVERS; i++)
        kill_server(&world.servers[i]);
    disk_sim_power_cut();
    tell("the power is cut\n");
}

static void cut_off(unsigned number) {
    world.cut_off = number;
    consensus_fake_cut_off(number);
    tell("server %u is cut off\n", number);
}

static void disturb(void) {
    if (one_in(150))
        cut_off(world.cut_off ? 0 : 1 + (unsigned)rand_below(&world.rand, SERVERS));
    Server *server = &world.servers[rand_below(&world.rand, SERVERS)];
    if (!server->all && one_in(15))
        start(server);
    else if (server->all && one_in(80)) {
        kill_server(server);
        world.kills++;
    } else if (one_in(400)) {
        cut_power();
    } else if (one_in(100)) {
        disk_sim_fail_after(1 + rand_below(&world.rand, 5));
    }
}

static void step(void) {
    world.now++;
    clock_sim_move(STEP_NS);
    for (unsigned i = 0; i < SERVERS; i++) {
        Server *server = &world.servers[i];
        if (!server->all)
            continue;
        for (uint64_t n = rand_below(&world.rand, 6); server->shared.leads && n > 0; n--)
            append(server, &server->shared);
        if (one_in(3))
            append(server, &server->own);
        if (one_in(10))
            note(server);
        if (one_in(20))
            ask_to_read(server);
    }
    deliver();
    for (unsigned i = 0; i < SERVERS; i++)
        turn(&world.servers[i], world.is_calm || !one_in(3));
}

/* --- judging --- */

static bool is_settled(void) {
    for (unsigned i = 0; i < SERVERS; i++) {
        const Book *book = &world.servers[i].shared;
        if (book->group.in_flight || book->values.len != world.truth.len)
            return false;
    }
    return true;
}

static void step_calmly(void) {
    world.now++;
    clock_sim_move(STEP_NS);
    deliver();
    for (unsigned k = 0; k < SERVERS; k++)
        turn(&world.servers[k], true);
}

static void settle(void) {
    world.is_calm = true;
    cut_off(0);
    disk_sim_fail_after(0);
    for (unsigned i = 0; i < SERVERS; i++)
        if (!world.servers[i].all)
            start(&world.servers[i]);
    const size_t wanted = world.acked.len + LAST_ENTRIES;
    unsigned appended = 0;
    for (unsigned i = 0; i < STEPS_TO_HEAL; i++) {
        step_calmly();
        for (unsigned k = 0; k < SERVERS && appended < LAST_ENTRIES; k++)
            if (world.servers[k].shared.leads) {
                append(&world.servers[k], &world.servers[k].shared);
                appended++;
            }
        if (appended < LAST_ENTRIES || !is_settled())
            continue;
        if (world.acked.len >= wanted)
            return;
        appended = 0; /* a leader that was already deposed has taken some */
    }
    fail_seed("not settled: %zu, %zu, %zu of %zu entries", world.servers[0].shared.values.len,
              world.servers[1].shared.values.len, world.servers[2].shared.values.len,
              world.truth.len);
}

/* One entry goes from a settled leader to both followers. Clients read at the given servers. */
static void replicate_one(unsigned readers) {
    enum { STEPS_TO_REPLY = 20 };
    world.urgent = world.paced = 0;
    for (unsigned k = 0; k < SERVERS; k++) {
        if (readers & 1u << k)
            journal_note_reader(&world.servers[k].shared.group);
        if (world.servers[k].shared.leads)
            append(&world.servers[k], &world.servers[k].shared);
    }
    for (unsigned i = 0; i < STEPS_TO_REPLY; i++)
        step_calmly();
}

static void judge_urgency(void) {
    enum {
        ROUNDS_TO_PIPELINE = 10
    }; /* a leader probes a follower that got a snapshot or was away */
    int needed = world.shared_group ? 1 : 2;
    for (unsigned i = 0; i < ROUNDS_TO_PIPELINE; i++)
        replicate_one(0);
    if (__builtin_popcount(world.urgent) != needed || __builtin_popcount(world.paced) != 2 - needed)
        fail_seed("entries are urgent for %x and paced for %x", world.urgent, world.paced);
    unsigned readers = world.paced;
    replicate_one(readers);
    replicate_one(readers);
    if (world.paced & readers)
        fail_seed("entries are paced for a follower with readers");
}

static int by_value(const void *a, const void *b) {
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return x < y ? -1 : x > y;
}

static void judge(void) {
    const Values *values = &world.truth;
    qsort(values->at, values->len, sizeof *values->at, by_value);
    for (size_t i = 1; i < values->len; i++)
        if (values->at[i] == values->at[i - 1])
            fail_seed("%llu is there twice", (unsigned long long)values->at[i]);
    for (size_t i = 0; i < world.acked.len; i++)
        if (!bsearch(&world.acked.at[i], values->at, values->len, sizeof *values->at, by_value))
            fail_seed("%llu was acknowledged, and is lost", (unsigned long long)world.acked.at[i]);
}

static void on_line(LogLevel level, const char *event, const char *facts) {
    (void)level;
    tell("    | %s %s\n", event, facts);
}

static void run(void) {
    for (unsigned i = 0; i < SERVERS; i++) {
        Server *server = &world.servers[i];
        server->number = i + 1;
        (void)snprintf(server->dir, sizeof server->dir, "/s%u", i + 1);
        start(server);
    }
    for (unsigned i = 0; i < STEPS; i++) {
        disturb();
        step();
    }
    settle();
    judge_urgency();
    judge();
}

static bool run_seed(uint64_t seed, bool is_telling, char *out_problem, size_t problem_size) {
    memset(&world, 0, sizeof world);
    rand_init(&world.rand, seed);
    random_sim_reset(seed);
    clock_sim_reset();
    disk_sim_reset(seed, 0);
    consensus_fake_reset();
    log_init(on_line, LOG_WARN);
    world.is_telling = is_telling;
    world.shared_group = seed % 2 ? 7 : 0;
    world.checkpoint_bytes = (seed % 3 ? 1024 : seed % 2 ? 256 : 64) * 1024;
    bool is_good = !setjmp(world.end);
    if (is_good)
        run();
    else
        (void)snprintf(out_problem, problem_size, "%s", world.problem);
    tell("%zu acknowledged, %llu leaders, %llu kills, %llu entries listed at starts, %llu "
         "filled, %llu reads\n",
         world.acked.len, (unsigned long long)world.leads, (unsigned long long)world.kills,
         (unsigned long long)world.replayed, (unsigned long long)world.snapshots,
         (unsigned long long)world.reads);
    for (unsigned i = 0; i < SERVERS; i++)
        kill_server(&world.servers[i]);
    for (size_t i = 0; i < world.packets.len; i++)
        buf_done(&world.packets.at[i].records);
    vec_done(&world.packets);
    vec_done(&world.truth);
    vec_done(&world.acked);
    disk_sim_done();
    return is_good;
}

static void replicas_have_the_same_entries(void **state) {
    (void)state;
    seeds_check(run_seed);
}

int main(int argc, char **argv) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(replicas_have_the_same_entries),
    };
    seeds_read(argc, argv, SEEDS);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
