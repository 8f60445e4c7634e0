/* Watches of the interest in one exact subject. Owners are told by a task of the same turn, so that
 * nothing of theirs runs in the middle of a subscription's coming or going. */
#include "base/assert.h"
#include "bus/bus_private.h"
#include "io/wake.h"

static void tell_due(Task *task) {
    Bus *bus = CONTAINER_OF(task, Bus, watch_task);
    for (Link *link; (link = list_pop_front(&bus->due_watches));) {
        InterestWatch *watch = CONTAINER_OF(link, InterestWatch, due);
        bool is_wanted = watch->count > 0;
        bool has_newcomer = is_wanted && watch->has_newcomer;
        watch->has_newcomer = false;
        if (is_wanted == watch->was_wanted && !has_newcomer)
            continue;
        watch->was_wanted = is_wanted;
        watch->changed(watch);
    }
}

void watches_init(Bus *bus) {
    list_init(&bus->due_watches);
    task_init(&bus->watch_task, tell_due);
    watches_count(bus, 0);
}

void watches_count(Bus *bus, int delta) {
    bus->watches_and_taps += (size_t)delta;
    if (bus->watches_and_taps <= 1)
        worker_sleep_through(bus->home, WAKE_INTEREST, bus->watches_and_taps == 0);
}

bool account_is_losing(const Account *account) {
    return account->bus->is_losing;
}

uint64_t account_lost_ns(const Account *account) {
    return account->lost_ns;
}

static void tell_watches(Account *account, Slice subject, Slice queue, int64_t delta) {
    Bus *bus = account->bus;
    if (bus->is_losing)
        account->lost_ns = bus->home->now_ns;
    if (account->watches.len == 0)
        return;
    queue = queue_name(queue);
    for (InterestWatch *watch = map_get(&account->watches, subject); watch; watch = watch->next) {
        if (!slice_equal(watch->queue, queue))
            continue;
        uint64_t before = watch->count;
        watch->count = delta < 0 && before < (uint64_t)-delta ? 0 : before + (uint64_t)delta;
        if (bus->is_losing)
            watch->lost++;
        else if (delta > 0 && watch->lost)
            watch->lost--;
        watch->has_newcomer |= delta > 0 && watch->tells_of_newcomers;
        if (((before == 0) == (watch->count == 0) && !watch->has_newcomer) ||
            link_is_listed(&watch->due))
            continue;
        if (list_is_empty(&bus->due_watches))
            worker_run_this_turn(bus->home, &bus->watch_task);
        list_push_back(&bus->due_watches, &watch->due);
    }
}

/* An own one that goes is still counted, any other change is in place. */
static void tell_taps(Account *account, Slice subject, Slice queue, int64_t delta, bool is_own) {
    uint64_t now = account_interest(account, subject, queue);
    bool is_going = delta < 0 && is_own;
    uint64_t size = (uint64_t)(delta < 0 ? -delta : delta);
    uint64_t before = delta > 0 ? (now > size ? now - size : 0) : is_going ? now : now + size;
    uint64_t after = is_going ? (now > size ? now - size : 0) : now;
    for (InterestTap *tap = account->taps; tap; tap = tap->next)
        tap->changed(tap, subject, queue, before, after);
}

static void tell_taps_of_server(const Account *account, const Sub *sub, uint32_t before,
                                uint32_t after) {
    for (InterestTap *tap = account->taps; tap; tap = tap->next)
        if (tap->server_changed)
            tap->server_changed(tap, sub, before, after);
}

void watches_tell_of(const Sub *sub, uint32_t before, uint32_t after) {
    Account *account = sub_account(sub);
    int64_t delta = (int64_t)after - before;
    if (account->taps && (sub->flags & SUB_SERVER))
        tell_taps_of_server(account, sub, before, after);
    else if (account->taps)
        tell_taps(account, sub_subject(sub), sub_queue(sub), delta, true);
    tell_watches(account, sub_subject(sub), sub_queue(sub), delta);
}

void watches_tell_of_worker(Account *account, Slice subject, Slice queue, int64_t delta) {
    if (account->taps)
        tell_taps(account, subject, queue, delta, false);
    tell_watches(account, subject, queue, delta);
}

void watches_tell_of_stream(Account *account) {
    if (account_home(account) != account->bus->home) {
        exchange_send_stream_comes(account);
        return;
    }
    for (InterestTap *tap = account->taps; tap; tap = tap->next)
        if (tap->stream_comes)
            tap->stream_comes(tap);
}

void interest_watch_add(Account *account, InterestWatch *watch) {
    ASSERT_HOME(account->bus);
    watches_count(account->bus, 1);
    watch->account = account;
    watch->lost = 0;
    watch->count = interest_count(&account->interest, watch->subject, watch->queue);
    if (watch->queue.len) {
        Buf room = {0};
        const char marks[] = {SUB_PEER_MARK, SUB_FAR_MARK, SUB_GATEWAY_MARK};
        for (size_t i = 0; i < sizeof marks; i++)
            watch->count += interest_count(&account->interest, watch->subject,
                                           queue_with_mark(marks[i], watch->queue, &room));
        buf_done(&room);
    }
    watch->was_wanted = watch->count > 0;
    watch->has_newcomer = false;
    link_init(&watch->due);
    watch->previous = watch->next = NULL;
    InterestWatch *first = map_get(&account->watches, watch->subject);
    if (first) {
        watch->previous = first;
        watch->next = first->next;
        if (watch->next)
            watch->next->previous = watch;
        first->next = watch;
        return;
    }
    (void)map_put(&account->watches, watch->subject, watch);
}

void interest_watch_remove(Account *account, InterestWatch *watch) {
    ASSERT_HOME(account->bus);
    ASSERT(watch->account == account);
    watches_count(account->bus, -1);
    list_remove(&watch->due);
    if (watch->next)
        watch->next->previous = watch->previous;
    if (watch->previous) {
        watch->previous->next = watch->next;
    } else {
        ASSERT(map_remove(&account->watches, watch->subject) == watch);
        if (watch->next)
            (void)map_put(&account->watches, watch->next->subject, watch->next);
    }
    watch->previous = watch->next = NULL;
    watch->account = NULL;
}
