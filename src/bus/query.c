/* Questions about who would receive a subject. */
#include "bus/bus_private.h"
#include "bus/service.h"

/* Asked for each message of a consumer, mostly of a subject with one subscription: that is looked
 * at at once, here and where congestion is. */
static bool has_receivers(Ref ref) {
    if (ref_kind(ref) == REF_SUB)
        return !(((const Sub *)ref_ptr(ref))->flags & SUB_GONE);
    Receivers receivers;
    uint32_t first = 0;
    return ref_next_receivers(ref, &first, &receivers);
}

bool bus_has_interest(Account *account, Slice literal) {
    ASSERT_HOME(account->bus);
    Matched matched;
    bool has_any = false;
    interest_match(&account->interest, literal, &matched);
    for (size_t i = 0; i < matched.len && !has_any; i++)
        has_any = has_receivers(matched.at[i]);
    matched_done(&matched);
    return has_any;
}

static bool begins_with_wildcard(Slice subject) {
    const Slice first = slice_first(subject, slice_find(subject, '.'));
    return slice_equal(first, LIT("*")) || slice_equal(first, LIT(">"));
}

bool bus_has_named_interest(Account *account, Slice literal) {
    ASSERT_HOME(account->bus);
    Matched matched;
    bool has_any = false;
    interest_match(&account->interest, literal, &matched);
    for (size_t i = 0; i < matched.len && !has_any; i++)
        has_any = !begins_with_wildcard(ref_subject(matched.at[i])) && has_receivers(matched.at[i]);
    matched_done(&matched);
    return has_any;
}

static bool has_other_receivers(Ref ref, const Port *port) {
    Receivers receivers;
    for (uint32_t i = 0; ref_next_receivers(ref, &i, &receivers);) {
        if (receivers.queue.len || receivers.remote_len)
            return true;
        for (uint32_t k = 0; k < receivers.own_len; k++)
            if (receivers.own[k] && receivers.own[k]->port != port)
                return true;
    }
    return false;
}

bool bus_has_other_interest(Account *account, Slice literal, const Port *port) {
    ASSERT_HOME(account->bus);
    Matched matched;
    bool has_any = false;
    interest_match(&account->interest, literal, &matched);
    for (size_t i = 0; i < matched.len && !has_any; i++)
        has_any = has_other_receivers(matched.at[i], port);
    matched_done(&matched);
    return has_any;
}

static bool is_sub_congested(const Sub *sub, Slice literal, bool goes_on) {
    if (!goes_on && sub->port->ops->kind == PORT_PEER)
        return false;
    if (port_has_slow_receiver(sub->port, literal))
        return true;
    if (sub->port->ops->is_congested)
        return sub->port->ops->is_congested(sub->port);
    return (sub->flags & SUB_IMPORT) && service_is_congested(sub, literal, false);
}

/* A group is congested when none of its members can take more, of plain subscriptions one that
 * cannot is enough. Members of a group on other workers are thought to take more. */
static bool are_congested(const Receivers *receivers, Slice literal, bool goes_on) {
    bool is_group = receivers->queue.len > 0;
    if (is_group && receivers->remote_len)
        return false;
    for (uint32_t i = 0; i < receivers->own_len; i++) {
        const Sub *sub = receivers->own[i];
        if (sub && is_sub_congested(sub, literal, goes_on) != is_group)
            return !is_group;
    }
    return is_group;
}

/* Own receivers; adds the workers of the others. */
static bool is_ref_congested(Ref ref, Slice literal, bool goes_on, WorkerSet *workers) {
    if (ref_kind(ref) == REF_SUB) {
        const Sub *sub = ref_ptr(ref);
        return !(sub->flags & SUB_GONE) && is_sub_congested(sub, literal, goes_on);
    }
    Receivers receivers;
    for (uint32_t i = 0; ref_next_receivers(ref, &i, &receivers);) {
        for (uint32_t k = 0; k < receivers.remote_len; k++)
            worker_set_add(workers, receivers.remote[k].worker);
        if (are_congested(&receivers, literal, goes_on))
            return true;
    }
    return false;
}

static bool is_any_congested(Account *account, Slice literal, bool goes_on) {
    Bus *bus = account->bus;
    ASSERT_HOME(bus);
    WorkerSet workers = {0};
    Matched matched;
    bool is_congested = false;
    interest_match(&account->interest, literal, &matched);
    for (size_t i = 0; i < matched.len && !is_congested; i++)
        is_congested = is_ref_congested(matched.at[i], literal, goes_on, &workers);
    matched_done(&matched);
    if (is_congested || worker_set_is_empty(&workers))
        return is_congested;
    for (unsigned i = 0; i <= bus->home->count; i++)
        if (worker_set_has(&workers, i) && exchange_is_congested(bus, i))
            return true;
    return congestion_is_known(account, literal, false, &workers) ||
           congestion_is_known(account, literal, true, &workers);
}

bool bus_is_congested(Account *account, Slice literal) {
    return is_any_congested(account, literal, true);
}

bool bus_has_slow_receiver_here(Account *account, Slice literal) {
    return is_any_congested(account, literal, false);
}

static bool leads_to_congested_stream(const Sub *sub, Slice literal) {
    if (sub->port->ops->has_congested_stream)
        return sub->port->ops->has_congested_stream(sub->port, literal);
    return (sub->flags & SUB_IMPORT) && service_is_congested(sub, literal, true);
}

/* Streams are plain subscribers. goes_on: the message may go to other servers and accounts. */
static bool has_congested_stream(Ref ref, Slice literal, bool goes_on, WorkerSet *workers) {
    Receivers receivers;
    for (uint32_t i = 0; ref_next_receivers(ref, &i, &receivers);) {
        for (uint32_t k = 0; k < receivers.remote_len; k++)
            worker_set_add(workers, receivers.remote[k].worker);
        for (uint32_t k = 0; k < receivers.own_len; k++) {
            const Sub *sub = receivers.own[k];
            if (sub && goes_on && leads_to_congested_stream(sub, literal))
                return true;
            if (sub && sub->port->ops->kind == PORT_STREAM &&
                is_sub_congested(sub, literal, goes_on))
                return true;
        }
    }
    return false;
}

static bool is_stream_congested(Account *account, Slice literal, bool goes_on) {
    ASSERT_HOME(account->bus);
    WorkerSet workers = {0};
    Matched matched;
    bool is_congested = false;
    interest_match(&account->interest, literal, &matched);
    for (size_t i = 0; i < matched.len && !is_congested; i++)
        is_congested = has_congested_stream(matched.at[i], literal, goes_on, &workers);
    matched_done(&matched);
    for (unsigned i = 0; i <= account->bus->home->count && !is_congested; i++)
        is_congested = worker_set_has(&workers, i) && exchange_is_behind(account->bus, i);
    return is_congested || congestion_is_known(account, literal, true, &workers);
}

bool bus_is_stream_congested(Account *account, Slice literal) {
    return is_stream_congested(account, literal, true);
}

bool bus_is_congested_here(Account *account, Slice literal) {
    return is_stream_congested(account, literal, false);
}

static Sub *plain_of_port(Ref ref, const Port *port) {
    Receivers receivers;
    uint32_t first = 0; /* plain ones come first */
    if (!ref_next_receivers(ref, &first, &receivers) || receivers.queue.len)
        return NULL;
    for (uint32_t i = 0; i < receivers.own_len; i++)
        if (receivers.own[i] && receivers.own[i]->port == port &&
            !(receivers.own[i]->flags & SUB_SHADOW))
            return receivers.own[i];
    return NULL;
}

Sub *bus_find_sub(Account *account, Port *port, Slice literal) {
    ASSERT_HOME(account->bus);
    Matched matched;
    Sub *found = NULL;
    interest_match(&account->interest, literal, &matched);
    for (size_t i = 0; i < matched.len && !found; i++)
        found = plain_of_port(matched.at[i], port);
    matched_done(&matched);
    return found;
}

typedef struct Counted {
    void (*each)(void *cookie, Sub *sub);
    void *cookie;
    size_t count;
} Counted;

static void count_one(void *cookie, Sub *sub) {
    Counted *counted = cookie;
    if (sub->flags & SUB_LINKED)
        return;
    counted->count++;
    counted->each(counted->cookie, sub);
}

void ref_each_unlinked_sub(Ref ref, void (*each)(void *cookie, Sub *sub), void *cookie) {
    ref_each_sub(ref, count_one, &(Counted){each, cookie, 0});
}

void account_each_sub(Account *account, void (*each)(void *cookie, Sub *sub), void *cookie) {
    ASSERT_HOME(account->bus);
    interest_each(&account->interest, count_one, &(Counted){each, cookie, 0});
}

bool account_each_sub_part(Account *account, uint32_t *at, void (*each)(void *cookie, Sub *sub),
                           void *cookie) {
    ASSERT_HOME(account->bus);
    return interest_each_part(&account->interest, at, count_one, &(Counted){each, cookie, 0});
}
