/* Sends LS+ and LS- to each connection, for the account's clients, streams and other leafnodes. It
 * keeps no record of what it sent: that follows from the bus's counts and from the interest of the
 * account's leafnode connections, which all live on this worker. Only the walk for a new connection
 * remembers the subjects that were sent ahead of it. */
#include "base/arith.h"
#include "io/chore.h"
#include "leafnode/leaf_demand.h"
#include "stream/call/account_hash.h"

/* Sending a line costs the turn's budget as much as so many deliveries. */
enum { LINE_DELIVERIES = 4 };

/* Sends all interest to a new connection. It must send no plain subject twice: nats-server would
 * count two, and pass on interest that never ends. */
typedef struct LeafWalk {
    Chore chore; /* first */
    LeafConn *leaf;
    uint32_t at;
    bool is_stepping;
    const Sub *first; /* of tell_of_server; NULL outside the call that visits subscriptions */
    Map told_ahead;   /* plain subjects that the walk skips, in arena */
    Arena *arena;
} LeafWalk;

/* JetStream takes the acks and flow control replies of all its streams with one subscription.
 * Leafnodes get interest for each stream instead, so that they keep the acks for their own streams.
 */
static const Slice stream_prefixes[] = {LIT("$JS.ACK."), LIT("$JS.FC.")};

static const StreamRef *stream_of(const LeafAccount *account, Slice subject) {
    JetStream *js = account->leafnodes->home->jetstream;
    if (js == NULL || subject.len < 8 || subject.ptr[0] != '$')
        return NULL;
    for (size_t i = 0; i < sizeof stream_prefixes / sizeof stream_prefixes[0]; i++) {
        Slice rest = slice_from_at(subject, stream_prefixes[i].len),
              ack_prefix = buf_slice(&account->ack_prefix);
        if (slice_starts_with(rest, ack_prefix))
            rest = slice_from_at(rest, ack_prefix.len);
        if (slice_starts_with(subject, stream_prefixes[i]) && slice_ends_with(rest, LIT(".>")))
            return jetstream_find(js, account->account, slice_first(rest, rest.len - 2));
    }
    return NULL;
}

static bool is_of_all_streams(Slice subject) {
    return slice_equal(subject, LIT("$JS.ACK.>")) || slice_equal(subject, LIT("$JS.FC.>"));
}

/* The local interest to send, given the bus's count: JetStream's wildcards give way to the subjects
 * of each stream. */
static uint64_t local_interest(const LeafAccount *account, Slice subject, Slice queue,
                               uint64_t counted) {
    const LeafFacts *facts = account->leafnodes->facts;
    uint64_t local = counted;
    if (queue.len || subject.ptr[0] != '$')
        return local;
    bool has_jetstream = facts->account_has_jetstream &&
                         facts->account_has_jetstream[account_index(account->account)];
    if (has_jetstream && is_of_all_streams(subject))
        local = minus_or_zero(local, 1);
    return local + (stream_of(account, subject) != NULL);
}

static bool may_tell(const LeafConn *leaf, Slice subject) {
    return leaf_is_loop_subject(subject) || leaf_rules_may_tell(&leaf->rules, subject);
}

/* False: the other side knows of this plain subject from the walk, or from a change. */
static bool is_untold(const LeafWalk *walk, Slice subject) {
    return !interest_walk_has_passed(walk->at, subject) && !map_get(&walk->told_ahead, subject);
}

/* Sends every change of a queue group's count; of a plain subject, only the first and last
 * subscriber. */
static void tell(LeafConn *leaf, Slice subject, Slice queue, uint64_t before, uint64_t after) {
    LeafWalk *walk = leaf->walk;
    if (walk && queue.len == 0 && is_untold(walk, subject)) {
        before = 0;
        if (after > 0 && !walk->is_stepping)
            (void)map_put(&walk->told_ahead, arena_copy(walk->arena, subject), walk);
    }
    if (before == after || (queue.len == 0 && (before > 0) == (after > 0)) ||
        !may_tell(leaf, subject))
        return;
    Buf line = {0};
    if (after)
        leaf_write_sub(&line, subject, queue, after);
    else
        leaf_write_unsub(&line, subject, queue);
    if (log_wants(LOG_TRACE_LEVEL))
        leaf_log(leaf, LOG_TRACE_LEVEL, "->> [%.*s]", SLICE_ARG(slice_trim(buf_slice(&line))));
    conn_append(&leaf->conn, buf_slice(&line));
    buf_done(&line);
    worker_spend(leaf->port.home, LINE_DELIVERIES);
}

static void on_changed(InterestTap *tap, Slice subject, Slice queue, uint64_t before,
                       uint64_t after) {
    LeafAccount *account = CONTAINER_OF(tap, LeafAccount, tap);
    before = local_interest(account, subject, queue, before);
    after = local_interest(account, subject, queue, after);
    LeafDemand demand;
    leaf_demand_init(&demand, account, subject, queue, NULL);
    for (size_t i = 0; i < account->leafs.len; i++) {
        LeafConn *leaf = account->leafs.at[i];
        uint64_t others = leaf_demand_heard_by(&demand, leaf);
        tell(leaf, subject, queue, before + others, after + others);
    }
    leaf_demand_done(&demand);
}

/* For servers of the cluster; leaf_tell_change handles leafnodes. */
static void on_server_changed(InterestTap *tap, const Sub *sub, uint32_t before, uint32_t after) {
    LeafAccount *account = CONTAINER_OF(tap, LeafAccount, tap);
    Slice subject = sub_subject(sub), queue = queue_name(sub_queue(sub));
    if (sub->port->ops->kind != PORT_PEER)
        return;
    uint64_t local =
        local_interest(account, subject, queue, account_interest(account->account, subject, queue));
    LeafDemand demand;
    leaf_demand_init(&demand, account, subject, queue, sub);
    for (size_t i = 0; i < account->leafs.len; i++) {
        LeafConn *leaf = account->leafs.at[i];
        if (!leaf_hears_of_peer(leaf, sub))
            continue;
        uint64_t others = local + leaf_demand_heard_by(&demand, leaf);
        tell(leaf, subject, queue, others + before, others + after);
    }
    leaf_demand_done(&demand);
}

/* A stream takes only what a hub sent after its lead began (stream_on_publish). The hub answers the
 * PING before it learns of the subscription. */
static void on_stream_comes(InterestTap *tap) {
    const LeafAccount *account = CONTAINER_OF(tap, LeafAccount, tap);
    for (size_t i = 0; i < account->leafs.len; i++)
        if (account->leafs.at[i]->is_spoke)
            leaf_ping(account->leafs.at[i]);
}

void leaf_tell_change(LeafConn *from, Slice subject, Slice queue, uint32_t before, uint32_t after) {
    LeafAccount *account = from->account;
    bool is_loop = leaf_is_loop_subject(subject);
    if (account->leafs.len == (from->is_listed ? 1 : 0)) /* there is no other */
        return;
    uint64_t local =
        local_interest(account, subject, queue, account_interest(account->account, subject, queue));
    LeafDemand demand;
    leaf_demand_init(&demand, account, subject, queue, NULL);
    for (size_t i = 0; i < account->leafs.len; i++) {
        LeafConn *leaf = account->leafs.at[i];
        if (!leaf_hears_of_leaf(leaf, from, is_loop))
            continue;
        uint64_t others = local + minus_or_zero(leaf_demand_heard_by(&demand, leaf), after);
        tell(leaf, subject, queue, others + before, others + after);
    }
    leaf_demand_done(&demand);
}

/* Everything, for a new connection. */

/* Sends the current interest in subject and queue, unless the other side has it. */
static void tell_state(LeafConn *leaf, Slice subject, Slice queue, uint64_t local) {
    LeafDemand demand;
    leaf_demand_init(&demand, leaf->account, subject, queue, NULL);
    uint64_t wanted = local + leaf_demand_heard_by(&demand, leaf);
    leaf_demand_done(&demand);
    tell(leaf, subject, queue, queue.len ? 0 : wanted, wanted);
}

static void tell_local(void *cookie, Slice subject, Slice queue, uint64_t count) {
    LeafConn *leaf = cookie;
    uint64_t local = local_interest(leaf->account, subject, queue, count);
    if (local)
        tell_state(leaf, subject, queue, local);
}

static void tell_mapping(void *cookie, Slice from, const MappingDest *dests, size_t count) {
    const LeafConn *leaf = cookie;
    tell_local(cookie, from, (Slice){0},
               account_interest(leaf->account->account, from, (Slice){0}));
}

static bool is_passed_on_of_server(const Sub *sub, const LeafConn *to) {
    if (!sub_is_of_server(sub) || sub->port->ops->kind == PORT_PEER)
        return leaf_hears_of_peer(to, sub);
    const LeafConn *from = CONTAINER_OF(sub->port, LeafConn, port);
    return from->is_listed &&
           leaf_hears_of_leaf(to, from, leaf_is_loop_subject(sub_subject(sub)) && !to->is_spoke);
}

static bool is_same_interest(const Sub *a, const Sub *b) {
    return slice_equal(sub_subject(a), sub_subject(b)) &&
           slice_equal(queue_name(sub_queue(a)), queue_name(sub_queue(b)));
}

static void note_if_first(void *cookie, Sub *sub) {
    LeafWalk *walk = cookie;
    if (walk->first == NULL && is_passed_on_of_server(sub, walk->leaf))
        walk->first = sub;
}

/* Sends interest that only leafnodes and other servers have, once, at the first such subscription.
 * The bus visits those of one subject in a row, so it looks for the first only once. */
static void tell_of_server(void *cookie, Sub *sub) {
    LeafConn *leaf = cookie;
    LeafWalk *walk = leaf->walk;
    LeafAccount *account = leaf->account;
    if (!is_passed_on_of_server(sub, leaf))
        return;
    Slice subject = sub_subject(sub), queue = queue_name(sub_queue(sub));
    if (walk->first == NULL || !is_same_interest(walk->first, sub)) {
        walk->first = NULL;
        account_each_server_sub(account->account, subject, queue, note_if_first, walk);
    }
    if (walk->first == sub &&
        local_interest(account, subject, queue,
                       account_interest(account->account, subject, queue)) == 0)
        tell_state(leaf, subject, queue, 0);
}

/* Sends a stream's ack and flow control subjects, in both formats, to one connection or all. */
static void tell_stream(LeafAccount *account, LeafConn *only, const StreamRef *ref, bool is_there) {
    LeafConn **leafs = only ? &only : account->leafs.at;
    const size_t count = only ? 1 : account->leafs.len;
    Buf subject = {0};
    for (size_t i = 0; i < 2 * (sizeof stream_prefixes / sizeof stream_prefixes[0]); i++) {
        Slice ack_prefix = i % 2 ? buf_slice(&account->ack_prefix) : (Slice){0};
        buf_clear(&subject);
        buf_printf(&subject, "%.*s%.*s%.*s.>", SLICE_ARG(stream_prefixes[i / 2]),
                   SLICE_ARG(ack_prefix), SLICE_ARG(stream_ref_name(ref)));
        Slice text = buf_slice(&subject);
        uint64_t others = account_interest(account->account, text, (Slice){0});
        LeafDemand demand;
        leaf_demand_init(&demand, account, text, (Slice){0}, NULL);
        for (size_t k = 0; k < count; k++) {
            uint64_t wanted = others + leaf_demand_heard_by(&demand, leafs[k]);
            tell(leafs[k], text, (Slice){0}, wanted + !is_there, wanted + is_there);
        }
        leaf_demand_done(&demand);
    }
    buf_done(&subject);
}

void leaf_on_stream(JetStream *js, const StreamRef *ref, bool is_there) {
    Leafnodes *leafnodes = js->home->leafnodes;
    LeafAccount *account = leafnodes->accounts[account_index(ref->account)];
    if (leaf_home_of(leafnodes, account_index(ref->account)) == leafnodes->home)
        tell_stream(account, NULL, ref, is_there);
}

static void tell_streams(LeafConn *leaf) {
    JetStream *js = leaf->leafnodes->home->jetstream;
    Slice key;
    void *ref;
    if (js == NULL)
        return;
    for (size_t i = 0; map_next(&js->directory, &i, &key, &ref);)
        if (((const StreamRef *)ref)->account == leaf->account->account)
            tell_stream(leaf->account, leaf, ref, true);
}

static bool walk_step(Chore *chore) {
    LeafWalk *walk = (LeafWalk *)chore;
    Account *account = walk->leaf->account->account;
    bool is_done = false;
    walk->is_stepping = true;
    for (unsigned i = 0; i < LEAF_PARTS_PER_TURN && !is_done; i++) {
        uint32_t next = walk->at;
        (void)account_each_interest_part(account, &(uint32_t){next}, tell_local, walk->leaf);
        is_done = account_each_sub_part(account, &next, tell_of_server, walk->leaf);
        walk->at = next;
    }
    walk->is_stepping = false;
    walk->first = NULL;
    return is_done;
}

static void walk_end(Chore *chore) {
    LeafWalk *walk = (LeafWalk *)chore;
    walk->leaf->walk = NULL;
    map_done(&walk->told_ahead);
    arena_free(walk->arena);
    mem_free(walk);
}

void leaf_tell_all(LeafConn *leaf) {
    LeafAccount *account = leaf->account;
    LeafWalk *walk = leaf->walk = mem_alloc(sizeof *walk);
    *walk = (LeafWalk){.chore = {.owner = leaf, .step = walk_step, .end = walk_end},
                       .leaf = leaf,
                       .arena = arena_new_small()};
    tell_streams(leaf);
    account_each_mapping(account->account, tell_mapping, leaf);
    if (walk_step(&walk->chore))
        walk_end(&walk->chore);
    else
        chore_begin(leaf->port.home, &walk->chore);
    tell(leaf, leaf_loop_subject(account), (Slice){0}, 0, 1);
}

void leaf_tell_of_inbox(LeafConn *leaf, Slice reply) {
    account_each_covering(leaf->account->account, reply, tell_local, tell_of_server, leaf);
    leaf->walk->first = NULL;
}

void leaf_stop_telling(LeafConn *leaf) {
    if (leaf->walk)
        chores_abandon(leaf->port.home, leaf);
}

/* Accounts. */

void leaf_account_init(LeafAccount *account, Leafnodes *leafnodes, size_t index) {
    Worker *home = leafnodes->home;
    *account = (LeafAccount){.tap = {on_changed, on_server_changed, on_stream_comes, NULL},
                             .leafnodes = leafnodes,
                             .account = bus_account(home->bus, index)};
    memcpy(account->loop, LEAF_LOOP_PREFIX.ptr, LEAF_LOOP_PREFIX.len);
    nuid_write(&home->rand, account->loop + LEAF_LOOP_PREFIX.len, NUID_LEN);
    account_prefix_write(&account->ack_prefix, leafnodes->facts->domain,
                         account_name(account->account));
}

void leaf_account_done(LeafAccount *account) {
    vec_done(&account->leafs);
    buf_done(&account->ack_prefix);
}

void leaf_account_add(LeafAccount *account, LeafConn *leaf) {
    if (account->leafs.len == 0)
        account_add_tap(account->account, &account->tap);
    vec_push(&account->leafs, leaf);
    leaf->is_listed = true;
    leaf_account_tell_count(account);
}

void leaf_account_remove(LeafAccount *account, LeafConn *leaf) {
    if (!leaf->is_listed)
        return;
    leaf->is_listed = false;
    for (size_t i = 0; i < account->leafs.len; i++)
        if (account->leafs.at[i] == leaf) {
            vec_remove_ordered(&account->leafs, i);
            break;
        }
    if (account->leafs.len == 0)
        account_remove_tap(account->account, &account->tap);
    leaf_account_tell_count(account);
}
