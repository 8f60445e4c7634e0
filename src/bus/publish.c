/* Publishing: matches a subject, delivers to the plain subscriptions, chooses one member of each
 * queue group, and mails the other workers. */
#include "base/mem.h"
#include "bus/bus_private.h"
#include "bus/delivery.h"
#include "bus/extensions.h"
#include "bus/forwards.h"
#include "bus/group_parts.h"
#include "bus/latency.h"
#include "bus/reroute.h"
#include "bus/service.h"
#include "bus/shadow.h"
#include "bus/trace.h"
#include "bus/unheard.h"
#include "io/wake.h"

enum { PICKS_INLINE = 8 };

/* One publish under way. */
typedef struct Fanout {
    Account *account;
    const Message *message;
    const Port *no_echo; /* whose subscriptions are left out, or NULL */
    const Port *from;
    Slice to;
    const Slice *only; /* with is_directed: the only queue groups that get the message */
    size_t only_count;
    bool is_directed;
    Forwards forwards;
    size_t receivers;
    WorkerSet workers; /* to be mailed */
    bool has_workers;
    uint32_t most_there; /* the most plain subscriptions of one subject that any of them has */
    Pick *picks;
    size_t pick_count, pick_cap;
    Pick own[PICKS_INLINE];
} Fanout;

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

/* False: sub is denied the message, or is an import that has no responder. */
static inline bool deliver_alone(Sub *sub, Slice to, const Message *message) {
    if (sub->flags & SUB_IMPORT) {
        sub->delivered++;
        return service_deliver(sub, to, message);
    }
    if (sub_is_unfiltered_shadow(sub) ? message->via & VIA_SERVICE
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

void bus_publish_to_groups(Account *account, Slice to, const Message *message, Port *from,
                           const Directions *directions) {
    Matched matched;
    interest_match(&account->interest, to, &matched);
    if (matched.len)
        (void)fan_out(account, to, message, from, directions, &matched);
}

static inline void deliver_here(Fanout *fanout, Sub *sub) {
    if (sub->port == fanout->no_echo) {
        if (fanout->message->trace)
            trace_port(fanout->message->trace, sub, fanout->message,
                       "Not delivered because of no echo");
        return;
    }
    if (!sub_may_have(sub, fanout->to, fanout->message, fanout->from)) {
        delivery_note_refusal(&fanout->forwards, sub, fanout->message);
        return;
    }
    fanout->receivers += delivery_make(&fanout->forwards, sub, fanout->to, fanout->message);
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

/* Another worker has subscriptions with these denials. If they are denied the message, it is mailed
 * only for its trace. */
static void want_filtered_of(Fanout *fanout, const WorkerCount *remote) {
    if (!message_is_denied(fanout->message, remote->denials, fanout->message->subject, (Slice){0}))
        want_plain_of(fanout, remote->worker, remote->count);
    else if (fanout->message->trace)
        add_worker(fanout, remote->worker);
}

/* Delivers to the plain subscriptions. True: the subject has queue groups too. */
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
    uint32_t count = entry->plain.len; /* those that subscribe meanwhile get nothing */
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
    fanout->receivers += delivery_make(&fanout->forwards, sub, fanout->to, fanout->message);
    return true;
}

static void pick_worker(Fanout *fanout, const Part *parts, uint64_t roll,
                        const GroupChoice *choice) {
    size_t k = 0;
    for (uint32_t there; roll >= (there = part_remote_total(&parts[k], choice)); k++)
        roll -= there;
    fanout->receivers++;
    Slice name = parts[k].name;
    if (parts[k].side != SIDE_HERE) /* with its mark, which lies in front of it */
        name = slice_from(name.ptr - 1, name.len + 1);
    add_pick(fanout, part_worker(&parts[k], roll, choice), name);
}

/* Chooses one member of a group, each with the same weight: on this worker, another server or
 * another worker. False: none may have the message. */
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

    uint64_t roll = delivery_draw(rand, own + servers + remote);
    if (roll < own) {
        Sub *member = parts_choose_member(parts, here, own, roll, &choice);
        if (member)
            return hand_to_member(fanout, member);
        roll = own + delivery_draw(rand, servers + remote);
    }
    if (sub && roll < own + servers)
        return hand_to_member(fanout, sub);
    if (remote == 0)
        return false;
    pick_worker(fanout, parts, roll - own - servers, &choice);
    return true;
}

/* Chooses one member of a group. Its parts have the same name; the nearer ones come first. */
static void deliver_group(Fanout *fanout, const Part *parts, size_t count) {
    if (fanout->is_directed) {
        size_t i = 0;
        while (i < fanout->only_count && !slice_equal(fanout->only[i], parts->name))
            i++;
        if (i == fanout->only_count)
            return;
    }
    size_t near = 0;
    while (near < count && parts[near].side < SIDE_FAR)
        near++;
    size_t far = near;
    while (far < count && parts[far].side == SIDE_FAR)
        far++;
    /* A hub does not send by way of our cluster. */
    size_t reached = fanout->message->via & VIA_HUB ? parts_count_here(parts, near) : near;
    const Exchange *exchange = &fanout->account->bus->exchange;
    if (reached > 0 && exchange->peers_with_leaving_ports > 0 &&
        deliver_side(fanout, parts, reached, exchange->peers))
        return;
    if (reached > 0 && deliver_side(fanout, parts, reached, NULL))
        return;
    if (near < far && message_reroutes(fanout->message) == 0 &&
        deliver_side(fanout, parts + near, far - near, NULL))
        return;
    if (far < count && !(fanout->message->via & (VIA_PEER | VIA_HUB)) &&
        deliver_side(fanout, parts + far, count - far, NULL))
        return;
    if (fanout->from && fanout->from->ops->kind == PORT_PEER && (near > 0 || far < count))
        bus_reroute(fanout->account, fanout->to, fanout->message, parts->name);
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
    const uint32_t units = deliveries < RECEIVERS_MANY ? 0 : (uint32_t)crowd_units(deliveries);
    const bool is_only = fanout->receivers == 1 && fanout->pick_count == 0;
    const uint32_t requester = is_only ? unheard_requester(fanout->from, fanout->message) : 0;
    for (unsigned i = 0; i <= home->count; i++)
        if (worker_set_has(&fanout->workers, i))
            exchange_send_message(fanout->account, i, to, fanout->message, fanout->picks,
                                  fanout->pick_count, units, requester);
    if (++fanout->account->bus->exchange.messages % EXCHANGE_MESSAGES_PER_POST == 0)
        worker_post_early(home);
}

/* Takes matched, which is not empty. */
static size_t fan_out(Account *account, Slice to, const Message *message, Port *from,
                      const Directions *directions, Matched *matched) {
    Bus *bus = account->bus;
    Message anew;
    /* Other workers and servers do not know the sender. This server's API checks for itself. */
    if (__builtin_expect(slice_starts_with(to, LIT("$JS.")), 0)) {
        busy_enter(bus);
        message = extensions_check_request(account, to, message);
        busy_leave(bus);
        if (!message) {
            matched_done(matched);
            return 1;
        }
    }
    /* A receiver publishes the message again, and may have changed it. */
    if (__builtin_expect(message->broadcast_id != 0, 0)) {
        anew = *message;
        anew.broadcast_id = 0;
        message = &anew;
    }

    Fanout fanout;
    fanout.account = account;
    fanout.message = message;
    fanout.no_echo = from && from->no_echo ? from : NULL;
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
    fanout.pick_cap = PICKS_INLINE;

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
        worker_spend(bus->home, crowd_units(fanout.receivers));
    return count_receivers(bus, fanout.receivers);
}
