#include <string.h>

#include "bus/bus.h"

#include <stddef.h>

#include "base/assert.h"
#include "base/mem.h"
#include "bus/bus_private.h"
#include "bus/denials.h"
#include "bus/shadow.h"

enum {
    /* A turn makes or removes about so many subscriptions; each costs its share of the budget. */
    SUBS_PER_TURN = 1024,
    /* A port removes so few at once, however much the turn has done. */
    SUBS_FEW = 16,
};

void bus_add_account(Bus *bus, Slice name) {
    ASSERT_HOME(bus);
    ASSERT(bus->account_count < UINT16_MAX);
    Account *account = mem_zalloc(sizeof *account);
    account->bus = bus;
    account->index = bus->account_count;
    account->name = slice_to_text(name);
    account->lane = account_lane(name);
    interest_init(&account->interest, &bus->busy);
    list_init(&account->imports.waiting);
    list_init(&account->imports.answered);
    bus->accounts = mem_realloc(bus->accounts, (account->index + 1) * sizeof *bus->accounts);
    bus->accounts[bus->account_count++] = account;
    (void)map_put(&bus->names, account_name(account), account);
}

Bus *bus_new(Worker *home, const Slice *account_names, size_t account_count) {
    ASSERT(account_count > 0 && account_count <= UINT16_MAX);
    Bus *bus = mem_zalloc(sizeof *bus);
    bus->home = home;
    for (size_t i = 0; i < account_count; i++)
        bus_add_account(bus, account_names[i]);
    exchange_init(bus);
    bus->generations.current = GENERATION_FIRST;
    list_init(&bus->generations.syncs);
    congestion_init(bus);
    watches_init(bus);
    stream_interest_init(bus);
    imports_init(bus);
    home->bus = bus;
    return bus;
}

void bus_free(Bus *bus) {
    if (bus == NULL)
        return;
    ASSERT(bus->busy.depth == 0);
    bus->home->bus = NULL;
    exchange_done(bus);
    congestion_done(bus);
    imports_done(bus);
    stream_interest_done(bus);
    task_cancel(&bus->watch_task);
    for (size_t i = 0; i < bus->account_count; i++) {
        Account *account = bus->accounts[i];
        account_set_mappings(account, NULL, 0);
        mem_free(account->trace_dest);
        interest_done(&account->interest);
        map_done(&account->watches);
        mem_free(account->name);
        mem_free(account);
    }
    busy_done(&bus->busy);
    buf_done(&bus->mapped);
    map_done(&bus->names);
    mem_free(bus->accounts);
    mem_free(bus);
}

size_t bus_account_count(const Bus *bus) {
    return bus->account_count;
}

Account *bus_account(Bus *bus, size_t index) {
    ASSERT(index < bus->account_count);
    return bus->accounts[index];
}

Account *bus_account_by_name(Bus *bus, Slice name) {
    return map_get(&bus->names, name);
}

Slice account_name(const Account *account) {
    return slice_of_text(account->name);
}

size_t account_index(const Account *account) {
    return account->index;
}

Bus *account_bus(const Account *account) {
    return account->bus;
}

/* FNV-1a: hash_slice has a seed. */
unsigned account_lane(Slice name) {
    uint32_t hash = 2166136261;
    for (size_t i = 0; i < name.len; i++)
        hash = (hash ^ (unsigned char)name.ptr[i]) * 16777619;
    return hash % CLUSTER_LANES;
}

Worker *account_home(const Account *account) {
    const Worker *here = account->bus->home;
    return here->all[account->lane % here->count];
}

/* size: of the whole, with its texts. */
static inline Sub *sub_new(Account *account, Port *port, Slice subject, Slice queue, Slice sid,
                           size_t size) {
    ASSERT_HOME(account->bus);
    ASSERT(port->home == account->bus->home);
    ASSERT(subject.len <= UINT16_MAX && queue.len <= UINT16_MAX && sid.len <= UINT16_MAX);

    Sub *sub = mem_alloc(size);
    memset(sub, 0, offsetof(Sub, text));
    sub->port = port;
    sub->account_index = (uint32_t)account->index;
    sub->subject_len = (uint16_t)subject.len;
    sub->queue_len = (uint16_t)queue.len;
    sub->sid_len = (uint16_t)sid.len;
    memcpy(sub->text, subject.ptr, subject.len);
    if (queue.len)
        memcpy(sub->text + subject.len, queue.ptr, queue.len);
    if (sid.len)
        memcpy(sub->text + subject.len + queue.len, sid.ptr, sid.len);
    return sub;
}

/* See account_unrouted. */
static bool is_unrouted(const Sub *sub) {
    return (sub->flags & SUB_LINKED) &&
           ((sub->flags & SUB_LOCAL) || sub->port->ops->kind == PORT_HUB);
}

/* Tells other workers, watches and taps that its members change. */
static inline void announce(Account *account, const Sub *sub, uint32_t before, uint32_t after) {
    int64_t delta = (int64_t)after - before;
    worker_spend(account->bus->home, WORKER_BUDGET / SUBS_PER_TURN);
    if (delta > 0 && sub->port->ops->kind == PORT_STREAM)
        watches_tell_of_stream(account);
    if (is_unrouted(sub))
        account_count_unrouted(account, sub_subject(sub), sub_queue(sub), delta);
    if (!(sub->flags & SUB_LOCAL))
        exchange_send_interest(account, sub_subject(sub), sub_queue(sub), sub_denials(sub), delta,
                               is_unrouted(sub));
    watches_tell_of(sub, before, after);
}

static bool is_touched_by_denials(const Sub *sub) {
    Shared *denials = sub->port->denials;
    return denials && denials_touch(denials, sub_subject(sub), queue_name(sub_queue(sub)));
}

static Sub *add(Account *account, Port *port, Slice subject, Slice queue, Slice sid, bool is_local,
                uint32_t members) {
    Bus *bus = account->bus;
    ASSERT(port->ops->forward == NULL || bus->busy.depth == 0); /* others would change places */

    Sub *sub = sub_new(account, port, subject, queue, sid,
                       offsetof(Sub, text) + subject.len + queue.len + sid.len);
    sub->flags = (uint8_t)((is_local ? SUB_LOCAL : 0) | (sub_is_of_server(sub) ? SUB_SERVER : 0));
    if (is_touched_by_denials(sub))
        sub->flags |= SUB_FILTERED;
    sub->max = queue_is_marked(queue) ? members : 0;
    interest_add(&account->interest, sub);
    bus->stats.subscriptions += !port->ops->gateway;
    bus->stats.inserts++;
    announce(account, sub, 0, members);
    if (account->imports.streams.len > 0)
        shadows_renew(sub);
    return sub;
}

Sub *sub_add_linked(Account *account, Port *port, Slice subject, Slice queue, unsigned flags,
                    const SubLink *link) {
    size_t link_at = sub_link_offset(subject.len + queue.len);
    Sub *sub = sub_new(account, port, subject, queue, (Slice){0}, link_at + sizeof *link);
    sub->flags = (uint8_t)flags;
    memcpy((char *)sub + link_at, link, sizeof *link);
    interest_add(&account->interest, sub);
    announce(account, sub, 0, 1);
    return sub;
}

Sub *sub_add(Account *account, Port *port, Slice subject, Slice queue, Slice sid, bool is_local) {
    return add(account, port, subject, queue, sid, is_local, 1);
}

Slice queue_with_mark(char mark, Slice name, Buf *room) {
    buf_clear(room);
    buf_append_char(room, mark);
    buf_append(room, name);
    return buf_slice(room);
}

static char mark_of(const Port *port, Slice origin) {
    if (port->ops->gateway)
        return SUB_GATEWAY_MARK;
    return port->ops->kind == PORT_PEER && origin.len == 0 ? SUB_PEER_MARK : SUB_FAR_MARK;
}

Sub *sub_add_group(Account *account, Port *port, Slice subject, Slice name, Slice origin,
                   uint32_t members) {
    ASSERT(members > 0 && name.len > 0);
    Buf room = {0};
    Slice queue = queue_with_mark(mark_of(port, origin), name, &room);
    Sub *sub = add(account, port, subject, queue, origin, false, members);
    buf_done(&room);
    return sub;
}

void sub_set_members(Sub *sub, uint32_t members) {
    ASSERT(members > 0 && queue_is_marked(sub_queue(sub)));
    Account *account = sub_account(sub);
    uint32_t before = sub_members(sub);
    if (members == before)
        return;
    ASSERT_HOME(account->bus);
    sub->max = members;
    announce(account, sub, before, members);
}

Account *sub_account(const Sub *sub) {
    return bus_account(sub->port->home->bus, sub->account_index);
}

void sub_remove(Sub *sub) {
    Account *account = sub_account(sub);
    Bus *bus = account->bus;
    ASSERT_HOME(bus);
    ASSERT(!(sub->flags & SUB_GONE));

    congestion_forget_sub(sub);
    if (sub->cookie && (sub->port->ops->kind == PORT_STREAM || sub->port->ops->kind == PORT_PEER))
        sub_set_of_stream(sub, false);
    if (sub->flags & SUB_SHADOWED)
        shadows_remove(sub);
    if (!(sub->flags & SUB_LINKED)) {
        bus->stats.subscriptions -= !sub->port->ops->gateway;
        bus->stats.removes++;
    }
    announce(account, sub, sub_members(sub), 0);
    interest_remove(&account->interest, sub);
}

void sub_remove_lost(Sub *sub) {
    Bus *bus = sub_account(sub)->bus;

    bus->is_losing = true;
    sub_remove(sub);
    bus->is_losing = false;
}

bool port_may_leave_at_once(const Port *port, size_t sub_count) {
    return sub_count <= (worker_is_spent(port->home) ? SUBS_FEW : SUBS_PER_TURN);
}

void port_begin_leaving(Port *port) {
    ASSERT_HOME(port);
    port->is_leaving = true;
    if (port->home->bus->leaving_ports++ == 0)
        exchange_send_leaving(port->home->bus, true);
}

void port_end_leaving(Port *port) {
    ASSERT_HOME(port);
    ASSERT(port->is_leaving);
    port->is_leaving = false;
    if (--port->home->bus->leaving_ports == 0)
        exchange_send_leaving(port->home->bus, false);
}

/* Other workers count subscriptions by their denials: they hear of the new ones first, so that the
 * interest is never gone. */
static void set_filtered(Sub *sub, bool is_filtered) {
    ASSERT_HOME(sub->port);
    if (is_filtered == ((sub->flags & SUB_FILTERED) != 0))
        return;
    Shared *before = sub_denials(sub);
    sub->flags ^= SUB_FILTERED;
    worker_spend(sub->port->home, 2 * WORKER_BUDGET / SUBS_PER_TURN);
    if (!(sub->flags & SUB_LOCAL)) {
        Account *account = sub_account(sub);
        Slice subject = sub_subject(sub), queue = sub_queue(sub);
        exchange_send_interest(account, subject, queue, sub_denials(sub), 1, false);
        exchange_send_interest(account, subject, queue, before, -1, false);
    }
    if (sub->flags & SUB_SHADOWED)
        shadows_renew(sub);
}

void sub_lift_denials(Sub *sub) {
    set_filtered(sub, false);
}

void sub_apply_denials(Sub *sub) {
    set_filtered(sub, is_touched_by_denials(sub));
}

void bus_stats(const Bus *bus, BusStats *out) {
    BusStats stats = bus->stats;
    for (size_t i = 0; i < bus->account_count; i++) {
        const Interest *interest = &bus->accounts[i]->interest;
        stats.cache_entries += interest->cache.entry_count + (interest->walked.stem_len > 0);
        stats.matches += interest->matches;
        stats.cache_hits += interest->cache_hits;
    }
    *out = stats;
}

void account_add_tap(Account *account, InterestTap *tap) {
    ASSERT_HOME(account->bus);
    tap->next = account->taps;
    account->taps = tap;
    watches_count(account->bus, 1);
}

void account_remove_tap(Account *account, InterestTap *tap) {
    InterestTap **at = &account->taps;
    ASSERT_HOME(account->bus);
    while (*at != tap)
        at = &(*at)->next;
    *at = tap->next;
    watches_count(account->bus, -1);
}

uint64_t account_interest(Account *account, Slice subject, Slice queue) {
    return interest_count_near(&account->interest, subject, queue) +
           (queue.len ? 0 : account_mapping_at(account, subject));
}

static void each_server_sub(Account *account, Slice subject, Slice queue,
                            void (*each)(void *cookie, Sub *sub), void *cookie) {
    Receivers receivers;
    if (!interest_receivers(&account->interest, subject, queue, &receivers))
        return;
    for (uint32_t i = 0; i < receivers.own_servers; i++)
        if (receivers.own[i])
            each(cookie, receivers.own[i]);
}

void account_each_server_sub(Account *account, Slice subject, Slice name,
                             void (*each)(void *cookie, Sub *sub), void *cookie) {
    ASSERT_HOME(account->bus);
    if (name.len == 0) {
        each_server_sub(account, subject, name, each, cookie);
        return;
    }
    Buf room = {0};
    const char marks[] = {SUB_PEER_MARK, SUB_FAR_MARK, SUB_GATEWAY_MARK};
    for (size_t i = 0; i < sizeof marks; i++)
        each_server_sub(account, subject, queue_with_mark(marks[i], name, &room), each, cookie);
    buf_done(&room);
}

typedef struct EachInterest {
    Account *account;
    void (*each)(void *cookie, Slice subject, Slice queue, uint64_t count);
    void *cookie;
} EachInterest;

static void each_count(void *cookie, Slice subject, Slice queue, uint64_t count) {
    const EachInterest *all = cookie;
    if (count == 0)
        return;
    if (queue.len == 0)
        count += account_mapping_at(all->account, subject);
    all->each(all->cookie, subject, queue, count);
}

bool account_each_interest_part(Account *account, uint32_t *at,
                                void (*each)(void *cookie, Slice subject, Slice queue,
                                             uint64_t count),
                                void *cookie) {
    ASSERT_HOME(account->bus);
    return interest_each_count_part(&account->interest, at, each_count,
                                    &(EachInterest){account, each, cookie});
}

void account_each_covering(Account *account, Slice literal,
                           void (*each_interest)(void *cookie, Slice subject, Slice queue,
                                                 uint64_t count),
                           void (*each_sub)(void *cookie, Sub *sub), void *cookie) {
    ASSERT_HOME(account->bus);
    Matched matched;
    interest_match(&account->interest, literal, &matched);
    for (size_t i = 0; i < matched.len; i++) {
        ref_each_count(matched.at[i], each_count, &(EachInterest){account, each_interest, cookie});
        ref_each_unlinked_sub(matched.at[i], each_sub, cookie);
    }
    matched_done(&matched);
}

void account_set_trace(Account *account, Slice dest, unsigned percent) {
    ASSERT_HOME(account->bus);
    mem_free(account->trace_dest);
    account->trace_dest = dest.len ? mem_alloc(dest.len) : NULL;
    account->trace_dest_len = dest.len;
    account->trace_percent = percent;
    if (dest.len)
        memcpy(account->trace_dest, dest.ptr, dest.len);
}

Slice account_trace_dest(const Account *account) {
    return slice_from(account->trace_dest, account->trace_dest_len);
}

unsigned account_trace_percent(const Account *account) {
    return account->trace_percent;
}
