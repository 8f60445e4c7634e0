#include "consensus_world.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "consensus_restart.h"

enum { STEPS_PER_TICK = 4, PERCENT = 100 };

ConsensusWorld world;

unsigned chance(unsigned below) {
    return (unsigned)rand_below(&world.rand, below);
}

void world_fail(const char *format, ...) {
    va_list args;
    if (world.problem[0])
        return;
    va_start(args, format);
    int len =
        snprintf(world.problem, sizeof world.problem, "step %llu: ", (unsigned long long)world.now);
    (void)vsnprintf(world.problem + len, sizeof world.problem - (size_t)len, format, args);
    va_end(args);
}

void world_tell(const char *format, ...) {
    va_list args;
    if (!world.is_telling)
        return;
    va_start(args, format);
    (void)printf("%6llu ", (unsigned long long)world.now);
    (void)vprintf(format, args);
    (void)printf("\n");
    va_end(args);
}

bool world_is_good(void) {
    return !world.problem[0];
}

/* ---- servers ---- */

static void found(ConsensusHost *host, const GroupState *setup) {
    host->setup = *setup;
    host->disk.saved.state = *setup;
    host->disk.saved.facts = (Facts){.term = setup->term, .commit = setup->index};
    host->disk.saved.floor = host->disk.durable;
    if (!host_start(host))
        world_fail("replica %llu does not start", (unsigned long long)host->replica);
}

static ConsensusHost *give_home(unsigned server) {
    ConsensusHost *host = &world.hosts[server];
    ASSERT(!host->replica && world.replicas + 1 < REPLICAS_MAX);
    host->replica = ++world.replicas;
    world.home[host->replica] = server;
    return host;
}

void world_begin(uint64_t seed, unsigned servers, unsigned founders) {
    bool is_telling = world.is_telling;
    memset(&world, 0, sizeof world);
    world.is_telling = is_telling;
    world.seed = seed;
    rand_init(&world.rand, seed);
    world.server_count = servers;
    world.delay = 1;
    GroupState setup = {.index = CONSENSUS_BOOTSTRAP_INDEX, .term = CONSENSUS_BOOTSTRAP_TERM};
    for (unsigned i = 0; i < servers; i++)
        world.hosts[i].server = i;
    for (unsigned i = 0; i < founders; i++)
        setup.members[setup.member_count++].replica = give_home(i)->replica;
    for (unsigned i = 0; i < founders; i++)
        found(&world.hosts[i], &setup);
}

static void free_packet(Packet *packet) {
    mem_free(packet->entries);
    mem_free(packet->contents);
    mem_free(packet);
}

void world_drop_packets(void) {
    while (world.packets.len)
        free_packet(vec_pop(&world.packets));
}

void world_end(void) {
    for (unsigned i = 0; i < world.server_count; i++)
        host_done(&world.hosts[i]);
    world_drop_packets();
    vec_done(&world.packets);
    vec_done(&world.truths);
    vec_done(&world.leaders);
    for (size_t i = 0; i < world.terms.len; i++)
        vec_done(&world.terms.at[i]);
    vec_done(&world.terms);
}

ConsensusHost *world_add_replica(unsigned server) {
    ConsensusHost *host = give_home(server);
    found(host, &(GroupState){0});
    return host;
}

void world_remove_replica(ConsensusHost *host) {
    world_tell("%llu: removed", (unsigned long long)host->replica);
    unsigned server = host->server;
    host_done(host);
    memset(host, 0, sizeof *host);
    host->server = server;
}

void world_wipe(ConsensusHost *host) {
    uint64_t replica = host->replica;
    GroupState setup = host->setup;
    world_remove_replica(host);
    host->replica = replica;
    found(host, &setup);
}

void world_found_anew(ConsensusHost *host) {
    GroupState setup = host->state;
    uint64_t term = host->term;
    world_remove_replica(host);
    setup.members[0] = (ConsensusMember){.replica = give_home(host->server)->replica};
    setup.member_count = 1;
    found(host, &setup);
    host_crash(host, 0);
    host->disk.saved.facts.term = term; /* of any vote that was given */
    if (!host_start(host))
        world_fail("replica %llu does not start", (unsigned long long)host->replica);
}

ConsensusHost *world_host_of(uint64_t replica) {
    ConsensusHost *host = &world.hosts[world.home[replica]];
    return host->replica == replica ? host : NULL;
}

ConsensusHost *world_leader(void) {
    ConsensusHost *leader = NULL;
    for (unsigned i = 0; i < world.server_count; i++) {
        ConsensusHost *host = &world.hosts[i];
        if (host->is_up && host->serves && (!leader || host->term > leader->term))
            leader = host;
    }
    return leader;
}

/* ---- links ---- */

static Packet *packet_of(ConsensusHost *host, const ConsensusMessage *message) {
    Packet *packet = mem_zalloc(sizeof *packet);
    packet->message = *message;
    ASSERT(message->members.count <= MEMBERS_MAX);
    for (size_t i = 0; i < message->members.count; i++)
        packet->members[i] = message->members.list[i];
    packet->message.members.list = packet->members;
    if (!message->count)
        return packet;
    packet->entries = mem_alloc(message->count * sizeof *packet->entries);
    packet->contents = mem_alloc(message->count * sizeof *packet->contents);
    packet->message.entries = packet->entries;
    for (size_t i = 0; i < message->count; i++) {
        size_t at = message->index + i - host->written_after;
        ASSERT(message->index >= host->written_after && at < host->written.len);
        const LogItem *item = &host->written.at[at];
        world_on_entry(host, item);
        packet->entries[i] = item->entry;
        packet->contents[i] = item->content;
    }
    return packet;
}

void world_send(ConsensusHost *host, const ConsensusMessage *message) {
    unsigned copies = 1 + (chance(PERCENT) < world.doubling);
    if (chance(PERCENT) < world.loss || (world.drops_appends && message->type == CONSENSUS_APPEND))
        return;
    for (unsigned i = 0; i < copies; i++) {
        Packet *packet = packet_of(host, message);
        packet->due = world.now + 1 + chance(world.delay);
        vec_push(&world.packets, packet);
    }
}

void world_cut(unsigned from, unsigned to, bool is_cut) {
    world.is_cut[from][to] = is_cut;
}

void world_lull(void) {
    const ConsensusHost *leader = world_leader();
    ConsensusView view, other;
    if (!leader)
        return;
    consensus_view(leader->engine, &view);
    if (!view.is_quiescent || leader->state.index < view.last)
        return;
    for (unsigned i = 0; i < world.server_count; i++) {
        ConsensusHost *host = &world.hosts[i];
        if (!host->is_up || world.is_cut[leader->server][i])
            continue;
        consensus_view(host->engine, &other);
        host->is_asleep |= other.is_quiescent && other.term == view.term && other.last == view.last;
    }
}

/* A state is fetched from any replica that has it, which may have applied more since. */
static bool install_snapshot(ConsensusHost *host, Packet *packet) {
    for (unsigned i = 0; i < world.server_count; i++) {
        const ConsensusHost *other = &world.hosts[(host->server + 1 + i) % world.server_count];
        if (!other->is_up || other == host || other->state.index < packet->message.index ||
            !group_state_member(&other->state, host->replica))
            continue;
        host->received_state = other->state;
        if (careless == SNAPSHOT_KEEPS_INDEX)
            return true;
        ConsensusState state = group_state_seen(&host->received_state);
        packet->message.index = state.index;
        packet->message.index_term = state.term;
        packet->message.members = state.members;
        return true;
    }
    return false;
}

static void deliver(Packet *packet) {
    ConsensusHost *host = world_host_of(packet->message.to);
    ConsensusMessageType type = packet->message.type;
    if (!host || !host->is_up || world.is_cut[world.home[packet->message.from]][host->server])
        return;
    if (careless != SLEEP_ON || packet->message.count)
        host->is_asleep = false;
    if (type == CONSENSUS_SNAPSHOT && !install_snapshot(host, packet))
        return;
    if (packet->message.count || type == CONSENSUS_SNAPSHOT)
        host_pump(host);
    host_receive(host, packet);
    if (packet->message.count || type == CONSENSUS_SNAPSHOT)
        host_pump(host);
}

static void deliver_all(void) {
    size_t kept = 0, count = world.packets.len;
    for (size_t i = 0; i < count; i++) {
        Packet *packet = world.packets.at[i];
        const ConsensusHost *host = world_host_of(packet->message.to);
        if (packet->due > world.now || (host && host->paused_until > world.now)) {
            world.packets.at[kept++] = packet;
            continue;
        }
        deliver(packet);
        free_packet(packet);
    }
    /* What was sent meanwhile lies behind. */
    size_t sent = world.packets.len - count;
    memmove(world.packets.at + kept, world.packets.at + count, sent * sizeof *world.packets.at);
    world.packets.len = kept + sent;
}

void world_step(void) {
    world.now++;
    deliver_all();
    for (unsigned i = 0; i < world.server_count && world_is_good(); i++) {
        ConsensusHost *host = &world.hosts[i];
        if (!host->is_up || host->paused_until > world.now)
            continue;
        if ((world.now + i) % STEPS_PER_TICK == 0 && !host->is_asleep && !world.is_still) {
            restart_on_tick(host);
            host_expect(host, "tick", consensus_tick(host->engine));
        }
        host_turn(host);
    }
}

/* ---- invariants ---- */

void world_on_leader(const ConsensusHost *host) {
    while (world.leaders.len <= host->term)
        vec_push(&world.leaders, 0);
    uint64_t *leader = &world.leaders.at[host->term];
    if (*leader && *leader != host->replica)
        world_fail("two leaders in term %llu: %llu and %llu", (unsigned long long)host->term,
                   (unsigned long long)*leader, (unsigned long long)host->replica);
    *leader = host->replica;
}

void world_on_entry(const ConsensusHost *host, const LogItem *item) {
    while (world.terms.len <= item->entry.term)
        vec_push(&world.terms, (Term){0});
    Term *term = &world.terms.at[item->entry.term];
    size_t at = item->index - CONSENSUS_BOOTSTRAP_INDEX;
    while (term->len <= at)
        vec_push(term, 0);
    if (term->at[at] && term->at[at] != item->content + 1)
        world_fail("replica %llu has another entry %llu of term %llu",
                   (unsigned long long)host->replica, (unsigned long long)item->index,
                   (unsigned long long)item->entry.term);
    term->at[at] = item->content + 1;
}

void world_on_serving(const ConsensusHost *host) {
    /* One that was replaced, and has not heard of it, can commit nothing. */
    bool is_newest = world.leaders.len == host->term + 1;
    if (is_newest && host->state.index < world.acknowledged)
        world_fail("replica %llu leads without entry %llu, which was acknowledged",
                   (unsigned long long)host->replica, (unsigned long long)world.acknowledged);
}

void world_on_applied(const ConsensusHost *host, uint64_t content) {
    const GroupState *state = &host->state;
    size_t at = state->index - CONSENSUS_BOOTSTRAP_INDEX - 1;
    if (at == world.truths.len)
        vec_push(&world.truths, ((Truth){state->term, content, state->digest}));
    const Truth *truth = &world.truths.at[at];
    if (at >= world.truths.len || truth->term != state->term || truth->content != content ||
        truth->digest != state->digest)
        world_fail("replica %llu applies another entry %llu", (unsigned long long)host->replica,
                   (unsigned long long)state->index);
}

void world_on_acknowledged(const ConsensusHost *host, uint64_t index) {
    (void)host;
    if (index > world.acknowledged)
        world.acknowledged = index;
}

void world_on_read(const ConsensusHost *host, const Read *read) {
    world.reads++;
    if (host->state.index < read->acknowledged)
        world_fail("replica %llu reads entry %llu, though %llu was acknowledged before",
                   (unsigned long long)host->replica, (unsigned long long)host->state.index,
                   (unsigned long long)read->acknowledged);
}
