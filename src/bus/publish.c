/* From one message to all who want it. */
#include "base/assert.h"
#include "base/mem.h"
#include "bus/bus_private.h"
#include "bus/denials.h"
#include "bus/forwards.h"
#include "bus/group_parts.h"
#include "bus/latency.h"
#include "bus/reroute.h"
#include "bus/service.h"
#include "bus/shadow.h"
#include "bus/trace.h"
#include "io/crowd.h"

enum { PICKS_AT_HAND = 8, RECEIVERS_MANY = 6 };

/* One publish under way. */
typedef struct Fanout {
    Account *account;
    const Message *message;
    const Port *no_echo; /* whose subscriptions are left out, or NULL */
    const Port *from;
    Slice to;
    const Slice *only; /* queues: no other may choose */
    size_t only_count;
    bool is_directed; /* only counts */
    Forwards forwards;
    size_t receivers;
    WorkerSet workers; /* to be mailed */
    bool has_workers;
    uint32_t most_there; /* plain subscriptions of one subject on one of them */
    Pick *picks;
    size_t pick_count, pick_cap;
    Pick own[PICKS_AT_HAND];
} Fanout;

/* The queues that a message from another server names. */
typedef struct Directions {
    const Slice *queues;
    size_t count;
    const Port *avoided; /* a server that is not chosen, or NULL */
} Directions;

static size_t fan_out(Account *account, Slice to, const Message *message, Port *from,
                      const Directions *directions, Matched *matched);

static inline size_t count_receivers(Bus *bus, size_t receivers) {
    bus->stats.fanout_count++;
    bus->stats.fanout_sum += receivers;
    if (receivers > bus->stats.fanout_max)
        bus->stats.fanout_max = receivers;
    return receivers;
}

/* The one subscription of this worker that gets the message without a fan-out, or NULL. */
static inline Sub *only_receiver(const Matched *matched, const Message *message, const Port *from) {
    if (matched->len != 1 || ref_kind(matched->own[0]) != REF_SUB || message->trace ||
        message->broadcast_id)
        return NULL;
    Sub *sub = ref_ptr(matched->own[0]);
    if ((sub->flags & SUB_SHADOW) && sub_is_of_server(sub))
        return NULL; /* a leafnode's port takes only what a fan-out forwards */
    return sub->queue_len || (sub->flags & (SUB_GONE | SUB_SERVER)) ||
                   (sub->port == from && from->no_echo)
               ? NULL
               : sub;
}

/* It is denied only what has crossed a service import. */
static inline bool is_unfiltered_shadow(const Sub *sub) {
    return (sub->flags & SUB_SHADOW) && !(sub_link(sub)->original->flags & SUB_FILTERED);
}

/* False: sub is denied the message, or is an import with nobody behind it. */
static inline bool deliver_alone(Sub *sub, Slice to, const Message *message) {
    if (sub->flags & SUB_IMPORT) {
        sub->delivered++;
        return service_deliver(sub, to, message);
    }
    if (is_unfiltered_shadow(sub) ? message->via & VIA_SERVICE
                                  : !sub_may_have(sub, to, message, NULL))
        return false;
    sub->delivered++;
    if (sub->flags & SUB_SHADOW)
        shadow_deliver(sub, to, message);
    else
        sub->port->ops->deliver(sub->port, sub, message);
    return true;
}

static inline __attribute__((always_inline)) size_t route(Account *account, Slice to,
                                                          const Message *message, Port *from,
                                                          const Directions *directions) {
    Matched matched;
    interest_match(&account->interest, to, &matched);
    Sub *sub = only_receiver(&matched, message, from);
    if (sub == NULL)
        return matched.len ? fan_out(account, to, message, from, directions, &matched) : 0;
    Bus *bus = account->bus;
    busy_enter(bus);
    const size_t receivers = deliver_alone(sub, to, message);
    busy_leave(bus);
    return count_receivers(bus, receivers);
}

size_t bus_publish(Account *account, Slice to, const Message *message, Port *from) {
    ASSERT_HOME(account->bus);
    if (__builtin_expect(account->tracked_imports > 0, 0))
        latency_note_responder(account, to, from);
    return route(account, to, message, from, NULL);
}

size_t bus_publish_directed(Account *account, Slice to, const Message *message, Port *from,
                            const Slice *queues, size_t queue_count) {
    Directions directions = {queues, queue_count};
    ASSERT_HOME(account->bus);
    PortKind kind = from->ops->kind;
    Message arrived = *message;
    arrived.via = kind == PORT_PEER ? VIA_PEER : kind == PORT_HUB ? VIA_HUB : 0;
    if (account->bus->imports.count > 0)
        arrived.origin = port_origin_hash(from);
    if (account->tracked_imports > 0 && kind != PORT_PEER)
        latency_note_responder(account, to, from);
    Slice mapped = kind == PORT_PEER ? to : account_map_subject(account, to);
    const bool is_mapped = mapped.ptr != to.ptr;
    if (is_mapped)
        arrived.subject = mapped;
    if (is_mapped && message->trace)
        trace_mapping(message->trace, mapped);
    return route(account, mapped, &arrived, from, is_mapped && !queue_count ? NULL : &directions);
}

/* False: no member was chosen. */
static bool publish_to_groups(Account *account, Slice to, const Message *message, Port *from,
                              const Directions *directions) {
    Matched matched;
    interest_match(&account->interest, to, &matched);
    return matched.len && fan_out(account, to, message, from, directions, &matched) > 0;
}

void bus_publish_rerouted(Account *account, Slice to, const Message *message, Port *from,
                          const Slice *queues, size_t queue_count, unsigned reroutes) {
    ASSERT_HOME(account->bus);
    Message arrived = *message;
    arrived.via = VIA_PEER | reroutes * VIA_REROUTE;
    (void)publish_to_groups(account, to, &arrived, from, &(Directions){queues, queue_count});
}

/* No member of the group that was chosen here can have the message. sender: the server that it came
 * from, or NULL. If that has rerouted it, it may have no member either, and is chosen last. */
static __attribute__((noinline)) void reroute(Account *account, Slice to, const Message *message,
                                              Slice queue, const Port *sender) {
    if (message->trace || message_reroutes(message) >= REROUTES_MAX)
        return;
    Message again = *message;
    again.from = NULL;
    again.via += VIA_REROUTE;
    if (!(again.via & VIA_SERVICE)) /* else each server has imported it for its own members */
        again.via &= ~(uint32_t)VIA_PEER;
    if (sender && message_reroutes(message) > 0 &&
        publish_to_groups(account, to, &again, NULL, &(Directions){&queue, 1, sender}))
        return;
    (void)publish_to_groups(account, to, &again, NULL, &(Directions){&queue, 1});
}

const Message *message_with_owner(const Message *message, Message *room) {
    MessageCopy *copy = message->copy;
    if (message->owner || copy == NULL)
        return message->owner ? message : NULL;
    Slice headers = message->headers, payload = message->payload;
    if (copy->owner == NULL) {
        copy->owner = shared_try_new(headers.len + payload.len);
        if (copy->owner == NULL)
            return NULL;
        copy->headers = headers.ptr;
        copy->payload = payload.ptr;
        if (headers.len)
            memcpy(shared_bytes(copy->owner), headers.ptr, headers.len);
        memcpy(shared_bytes(copy->owner) + headers.len, payload.ptr, payload.len);
    } else if (copy->headers != headers.ptr || copy->payload != payload.ptr ||
               shared_len(copy->owner) != headers.len + payload.len) {
        return NULL; /* somebody changed it on the way */
    }
    const char *bytes = shared_bytes(copy->owner);
    *room = *message;
    room->headers = slice_from(bytes, headers.len);
    room->payload = slice_from(bytes + headers.len, payload.len);
    room->owner = copy->owner;
    return room;
}

/* To another server or another account. */
static __attribute__((noinline)) bool pass_on(Forwards *forwards, Sub *sub, Slice to,
                                              const Message *message) {
    sub->delivered++;
    if (sub->flags & SUB_IMPORT)
        return service_deliver(sub, to, message);
    if (sub_is_of_server(sub))
        forwards_add(forwards, sub);
    else
        shadow_deliver(sub, to, message);
    return true;
}

/* Delivery. The port may remove its subscriptions in it, this one too. False: sub is an import
 * with nobody behind it. */
static inline bool hand_over(Forwards *forwards, Sub *sub, Slice to, const Message *message) {
    Port *port = sub->port;
    if (__builtin_expect(sub->flags & (SUB_SERVER | SUB_LINKED), 0))
        return pass_on(forwards, sub, to, message);
    if (__builtin_expect(message->trace != NULL, 0) &&
        !trace_port(message->trace, sub, message, NULL))
        return true;
    sub->delivered++;
    port->ops->deliver(port, sub, message);
    return true;
}

/* Before the deliveries to the plain subscriptions of one subject. Returns the message, or *room
 * made from it when it goes to many. */
static inline const Message *deliveries_begin(uint32_t receivers, const Message *message, Bus *bus,
                                              Message *room) {
    if (receivers < RECEIVERS_MANY)
        return message;
    if (receivers > CROWD_SHARE)
        crowd_begin(bus->home, receivers);
    *room = *message;
    room->broadcast_id = ++bus->last_broadcast_id;
    return room;
}

static inline void deliveries_end(uint32_t receivers, Bus *bus) {
    if (receivers > CROWD_SHARE)
        crowd_end(bus->home);
}

/* Members of queue groups are judged by what the message was published to, the others by what they
 * see: it differs for messages of consumers. */
bool sub_is_denied(const Sub *sub, Slice to, const Message *message) {
    Slice queue = queue_name(sub_queue(sub));
    return (sub->flags & SUB_FILTERED) &&
           message_is_denied(message, sub_denials(sub), queue.len ? to : message->subject, queue);
}

bool sub_may_have_filtered(const Sub *sub, Slice to, const Message *message, const Port *from) {
    if (sub_is_of_server(sub))
        return forward_objection(sub, to, message, from) == NULL;
    if (is_unfiltered_shadow(sub))
        return !(message->via & VIA_SERVICE);
    if (!sub_is_denied(sub, to, message))
        return true;
    if (message->trace && !(sub->flags & SUB_SHADOW))
        trace_port(message->trace, sub, message,
                   "Not delivered because subscription denies this subject");
    return false;
}

/* Another server that must not have a message is told of in its trace, once. */
static inline void note_refusal(Forwards *forwards, Sub *sub, const Message *message) {
    if (__builtin_expect(message->trace != NULL, 0) && (sub->flags & SUB_SERVER))
        forwards_add(forwards, sub);
}

static inline void deliver_here(Fanout *fanout, Sub *sub) {
    if (sub->port == fanout->no_echo) {
        if (fanout->message->trace)
            trace_port(fanout->message->trace, sub, fanout->message,
                       "Not delivered because of no echo");
        return;
    }
    if (!sub_may_have(sub, fanout->to, fanout->message, fanout->from)) {
        note_refusal(&fanout->forwards, sub, fanout->message);
        return;
    }
    fanout->receivers += hand_over(&fanout->forwards, sub, fanout->to, fanout->message);
}

static inline void add_worker(Fanout *fanout, unsigned worker) {
    worker_set_add(&fanout->workers, worker);
    fanout->has_workers = true;
}

static void want_plain_of(Fanout *fanout, unsigned worker, uint32_t count) {
    if (count > fanout->most_there)
        fanout->most_there = count;
    if (!worker_set_has(&fanout->workers, worker))
        fanout->receivers++;
    add_worker(fanout, worker);
}

/* Those with these denials. A worker where none may have it hears of it when it is traced. */
static void want_filtered_of(Fanout *fanout, const WorkerCount *remote) {
    if (!message_is_denied(fanout->message, remote->denials, fanout->message->subject, (Slice){0}))
        want_plain_of(fanout, remote->worker, remote->count);
    else if (fanout->message->trace)
        add_worker(fanout, remote->worker);
}

/* To the plain ones; true when there are queue groups. */
static bool deliver_plain(Fanout *fanout, Ref ref) {
    if (ref_kind(ref) == REF_SUB) {
        Sub *sub = ref_ptr(ref);
        if (sub->queue_len)
            return true;
        if (!(sub->flags & SUB_GONE))
            deliver_here(fanout, sub);
        return false;
    }
    if (ref_kind(ref) == REF_REMOTE) {
        const Remote *remote = ref_ptr(ref);
        if (remote->queue_len == 0)
            want_plain_of(fanout, remote->worker, remote->count);
        return remote->queue_len != 0;
    }
    SubjectInterest *entry = ref_ptr(ref);
    for (uint32_t i = 0; i < entry->remote.len; i++) {
        const WorkerCount *remote = &entry->remote.at[i];
        if (__builtin_expect(remote->denials == NULL, 1))
            want_plain_of(fanout, remote->worker, remote->count);
        else
            want_filtered_of(fanout, remote);
    }
    uint32_t count = entry->plain.len; /* later ones are too late */
    const Message *message = fanout->message;
    Message room;
    fanout->message = deliveries_begin(count, message, fanout->account->bus, &room);
    for (uint32_t i = 0; i < count; i++)
        if (entry->plain.at[i])
            deliver_here(fanout, entry->plain.at[i]);
    deliveries_end(count, fanout->account->bus);
    fanout->message = message;
    return entry->group_count != 0;
}

static void add_pick(Fanout *fanout, unsigned worker, Slice queue) {
    if (fanout->pick_count == fanout->pick_cap) {
        Pick *picks = mem_alloc(2 * fanout->pick_cap * sizeof *picks);
        memcpy(picks, fanout->picks, fanout->pick_count * sizeof *picks);
        if (fanout->picks != fanout->own)
            mem_free(fanout->picks);
        fanout->picks = picks;
        fanout->pick_cap *= 2;
    }
    fanout->picks[fanout->pick_count++] = (Pick){worker, queue};
    add_worker(fanout, worker);
}

static bool hand_to_member(Fanout *fanout, Sub *sub) {
    fanout->receivers += hand_over(&fanout->forwards, sub, fanout->to, fanout->message);
    return true;
}

static void pick_worker(Fanout *fanout, const Part *parts, uint64_t die,
                        const GroupChoice *choice) {
    size_t k = 0;
    for (uint32_t there; die >= (there = part_remote_total(&parts[k], choice)); k++)
        die -= there;
    fanout->receivers++;
    Slice name = parts[k].name;
    if (parts[k].side != SIDE_HERE) /* with its mark, which lies in front of it */
        name = slice_from(name.ptr - 1, name.len + 1);
    add_pick(fanout, part_worker(&parts[k], die, choice), name);
}

static uint64_t draw(Rand *rand, uint64_t total) {
    return total > 1 ? rand_below(rand, total) : 0;
}

/* One member of one group, all of the same weight: of this worker, of other servers, of other
 * workers. False: none may have it. */
static bool deliver_side(Fanout *fanout, const Part *parts, size_t count, const Peer *avoided) {
    Rand *rand = &fanout->account->bus->home->rand;
    const GroupChoice choice = {.to = fanout->to,
                                .message = fanout->message,
                                .from = fanout->from,
                                .no_echo = fanout->no_echo,
                                .flags_not = SUB_GONE,
                                .avoided = avoided};
    const size_t here = parts_count_here(parts, count);
    uint64_t own = parts_len(parts, here), servers = 0, remote = 0;
    Sub *sub = here < count ? parts_choose_server(parts, count, &choice, rand, &servers) : NULL;
    for (size_t i = 0; i < count; i++)
        remote += part_remote_total(&parts[i], &choice);

    uint64_t die = draw(rand, own + servers + remote);
    if (die < own) {
        Sub *member = parts_choose_member(parts, here, own, die, &choice);
        if (member)
            return hand_to_member(fanout, member);
        die = own + draw(rand, servers + remote);
    }
    if (sub && die < own + servers)
        return hand_to_member(fanout, sub);
    if (remote == 0)
        return false;
    pick_worker(fanout, parts, die - own - servers, &choice);
    return true;
}

/* One member of one group: parts of one name, the nearer ones first. */
static void deliver_group(Fanout *fanout, const Part *parts, size_t count) {
    if (fanout->is_directed) {
        size_t i = 0;
        while (i < fanout->only_count && !slice_equal(fanout->only[i], parts->name))
            i++;
        if (i == fanout->only_count)
            return;
    }
    size_t near = 0;
    while (near < count && parts[near].side != SIDE_FAR)
        near++;
    /* A hub does not send by way of our cluster. */
    size_t reached = fanout->message->via & VIA_HUB ? parts_count_here(parts, near) : near;
    const Exchange *exchange = &fanout->account->bus->exchange;
    if (reached > 0 && exchange->peers_with_leaving_ports > 0 &&
        deliver_side(fanout, parts, reached, exchange->peers))
        return;
    if (reached > 0 && deliver_side(fanout, parts, reached, NULL))
        return;
    if (near < count && message_reroutes(fanout->message) == 0 &&
        deliver_side(fanout, parts + near, count - near, NULL))
        return;
    if (fanout->from && fanout->from->ops->kind == PORT_PEER && near > 0)
        reroute(fanout->account, fanout->to, fanout->message, parts->name, fanout->from);
}

static void deliver_groups(Fanout *fanout, const Matched *matched, size_t refs_with_groups) {
    Parts parts;
    parts_gather(&parts, matched, (Slice){0});
    bool may_repeat = refs_with_groups > 1 || parts.has_servers; /* else the names differ */
    if (may_repeat)
        parts_sort(&parts);
    for (size_t i = 0, next; i < parts.len; i = next) {
        next = i + 1;
        while (may_repeat && next < parts.len && part_is_same_group(&parts.at[i], &parts.at[next]))
            next++;
        deliver_group(fanout, &parts.at[i], next - i);
    }
    parts_done(&parts);
}

static void mail_workers(Fanout *fanout, Slice to) {
    Worker *home = fanout->account->bus->home;
    const uint32_t deliveries = fanout->most_there + (uint32_t)fanout->pick_count;
    for (unsigned i = 0; i <= home->count; i++)
        if (worker_set_has(&fanout->workers, i))
            exchange_send_message(fanout->account, i, to, fanout->message, fanout->picks,
                                  fanout->pick_count, deliveries < RECEIVERS_MANY ? 0 : deliveries);
    if (++fanout->account->bus->exchange.messages % EXCHANGE_MESSAGES_PER_POST == 0)
        worker_fence(home);
}

/* Takes matched, which is not empty. */
static size_t fan_out(Account *account, Slice to, const Message *message, Port *from,
                      const Directions *directions, Matched *matched) {
    Bus *bus = account->bus;
    Message anew;
    if (__builtin_expect(message->broadcast_id != 0,
                         0)) { /* by one of those who got it, maybe changed */
        anew = *message;
        anew.broadcast_id = 0;
        message = &anew;
    }

    Fanout fanout;
    fanout.account = account;
    fanout.message = message;
    fanout.no_echo = from && from->no_echo ? from : directions ? directions->avoided : NULL;
    fanout.from = from;
    fanout.to = to;
    fanout.is_directed = directions != NULL;
    fanout.only = directions ? directions->queues : NULL;
    fanout.only_count = directions ? directions->count : 0;
    forwards_init(&fanout.forwards);
    fanout.receivers = 0;
    fanout.workers = (WorkerSet){0};
    fanout.has_workers = false;
    fanout.most_there = 0;
    fanout.picks = fanout.own;
    fanout.pick_count = 0;
    fanout.pick_cap = PICKS_AT_HAND;

    busy_enter(bus);
    const bool is_rerouted = message_reroutes(message) > 0;
    size_t refs_with_groups = is_rerouted ? matched->len : 0;
    for (size_t i = 0; !is_rerouted && i < matched->len; i++)
        refs_with_groups += deliver_plain(&fanout, matched->at[i]);
    if (refs_with_groups)
        deliver_groups(&fanout, matched, refs_with_groups);
    if (fanout.has_workers)
        mail_workers(&fanout, to);
    if (__builtin_expect(fanout.forwards.len > 0, 0))
        forwards_send(&fanout.forwards, to, message, from);
    if (fanout.picks != fanout.own)
        mem_free(fanout.picks);
    busy_leave(bus);
    matched_done(matched);
    if (fanout.receivers >= RECEIVERS_MANY) /* the limit on input bytes bounds the others */
        worker_spend(bus->home, fanout.receivers);
    return count_receivers(bus, fanout.receivers);
}

/* What other workers sent: delivered, and sent on only when it is rerouted. */

typedef struct Arrival {
    Account *account;
    unsigned from;
    Slice to;
    const Message *message;
    Forwards forwards;
} Arrival;

static void deliver_arrived(Arrival *arrival, Sub *sub) {
    if (!sub_may_have(sub, arrival->to, arrival->message, NULL)) {
        note_refusal(&arrival->forwards, sub, arrival->message);
        return;
    }
    (void)hand_over(&arrival->forwards, sub, arrival->to, arrival->message);
    if (sub->flags & SUB_GONE)
        return;
    Port *port = sub->port;
    if (port->ops->has_congested_stream && port->ops->has_congested_stream(port, arrival->to)) {
        congestion_report(arrival->account, arrival->from, arrival->to, sub, true);
    } else if (port->ops->is_congested && port->ops->is_congested(port)) {
        congestion_report(arrival->account, arrival->from, arrival->to, sub,
                          port->ops->kind == PORT_STREAM);
    } else if ((sub->flags & SUB_IMPORT) && service_is_congested(sub, arrival->to, false)) {
        Bus *bus = arrival->account->bus;
        congestion_report(arrival->account, arrival->from, arrival->to, sub, false);
        bus_wait_for_drain(bus, &bus->imports.drain);
    }
}

static void deliver_arrived_plain(Arrival *arrival, Ref ref) {
    if (ref_kind(ref) == REF_SUB) {
        Sub *sub = ref_ptr(ref);
        if (sub->queue_len == 0 && !(sub->flags & (SUB_GONE | SUB_LOCAL)))
            deliver_arrived(arrival, sub);
        return;
    }
    if (ref_kind(ref) == REF_REMOTE)
        return;
    SubjectInterest *entry = ref_ptr(ref);
    uint32_t count = entry->plain.len;
    const Message *message = arrival->message;
    Message room;
    arrival->message = deliveries_begin(count, message, arrival->account->bus, &room);
    for (uint32_t i = 0; i < count; i++) {
        Sub *sub = entry->plain.at[i];
        if (sub && !(sub->flags & SUB_LOCAL))
            deliver_arrived(arrival, sub);
    }
    deliveries_end(count, arrival->account->bus);
    arrival->message = message;
}

static void deliver_arrived_pick(Arrival *arrival, const Matched *matched, Slice queue) {
    const GroupChoice choice = {
        .to = arrival->to, .message = arrival->message, .flags_not = SUB_GONE | SUB_LOCAL};
    Rand *rand = &arrival->account->bus->home->rand;
    Parts parts;
    parts_gather(&parts, matched, queue);
    uint64_t total = parts_len(parts.at, parts.len);
    Sub *sub = parts.has_servers
                   ? parts_choose_server(parts.at, parts.len, &choice, rand, &total)
                   : parts_choose_member(parts.at, parts.len, total, draw(rand, total), &choice);
    if (sub)
        deliver_arrived(arrival, sub);
    else
        reroute(arrival->account, arrival->to, arrival->message, queue_name(queue), NULL);
    parts_done(&parts);
}

void bus_deliver_from(Account *account, unsigned from, Slice to, const Message *message,
                      Slice packed_picks) {
    Bus *bus = account->bus;
    Arrival arrival;
    Matched matched;
    Slice queue;

    arrival.account = account;
    arrival.from = from;
    arrival.to = to;
    arrival.message = message;
    forwards_init(&arrival.forwards);
    interest_match(&account->interest, to, &matched);
    busy_enter(bus);
    for (size_t i = 0; message_reroutes(message) == 0 && i < matched.len; i++)
        deliver_arrived_plain(&arrival, matched.at[i]);
    while (exchange_cut_pick(&packed_picks, &queue))
        deliver_arrived_pick(&arrival, &matched, queue);
    if (__builtin_expect(arrival.forwards.len > 0, 0))
        forwards_send(&arrival.forwards, to, message, NULL);
    busy_leave(bus);
    matched_done(&matched);
}
