#include "bus/stream_interest.h"

#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "bus/bus_private.h"

enum { GAP_ENDS_PER_TURN = 1024 };

/* A subject that a stream subscribes to. Without any such subscription it is a gap. */
typedef struct StreamSubject {
    Link gap; /* in Bus.gaps */
    Account *account;
    uint64_t gap_until_ns;
    uint32_t own, of_peers;
    uint16_t len;
    char text[];
} StreamSubject;

/* The gaps of one account, as subjects that can be matched. Nothing is delivered by it. */
typedef struct GapIndex {
    Interest interest;
    Busy busy;
    size_t count;
} GapIndex;

static Slice text_of(const StreamSubject *subject) {
    return slice_from(subject->text, subject->len);
}

static StreamSubject *oldest_gap(const Bus *bus) {
    return list_is_empty(&bus->gaps) ? NULL : CONTAINER_OF(bus->gaps.next, StreamSubject, gap);
}

static void gap_index_free(Account *account) {
    if (!account->gap_index)
        return;
    interest_done(&account->gap_index->interest);
    busy_done(&account->gap_index->busy);
    mem_free(account->gap_index);
    account->gap_index = NULL;
}

static void begin_gap(StreamSubject *subject) {
    Account *account = subject->account;
    Bus *bus = account->bus;

    if (!account->gap_index) {
        account->gap_index = mem_zalloc(sizeof *account->gap_index);
        interest_init(&account->gap_index->interest, &account->gap_index->busy);
    }
    interest_change_remote(&account->gap_index->interest, text_of(subject), (Slice){0}, 0, NULL, 1);
    account->gap_index->count++;
    subject->gap_until_ns = bus->home->now_ns + STREAM_GAP_NS;
    list_push_back(&bus->gaps, &subject->gap);
    if (!timer_is_set(&bus->gap_timer))
        timer_set(bus->home, &bus->gap_timer, subject->gap_until_ns);
}

static void end_gap(StreamSubject *subject) {
    GapIndex *index = subject->account->gap_index;

    list_remove(&subject->gap);
    interest_change_remote(&index->interest, text_of(subject), (Slice){0}, 0, NULL, -1);
    if (--index->count == 0)
        gap_index_free(subject->account);
}

static void forget_gap(StreamSubject *subject) {
    end_gap(subject);
    mem_free(map_remove(&subject->account->stream_subjects, text_of(subject)));
}

static void on_gap_timer(Timer *timer) {
    Bus *bus = CONTAINER_OF(timer, Bus, gap_timer);
    const uint64_t now_ns = bus->home->now_ns;
    StreamSubject *subject;

    for (unsigned ended = 0; (subject = oldest_gap(bus)) != NULL; ended++) {
        if (subject->gap_until_ns > now_ns || ended == GAP_ENDS_PER_TURN) {
            timer_set(bus->home, timer,
                      subject->gap_until_ns > now_ns ? subject->gap_until_ns : now_ns + 1);
            return;
        }
        forget_gap(subject);
    }
}

static StreamSubject *need_subject(Account *account, Slice text) {
    StreamSubject *subject = map_get(&account->stream_subjects, text);
    if (subject)
        return subject;
    subject = mem_alloc(sizeof *subject + text.len);
    *subject = (StreamSubject){.account = account, .len = (uint16_t)text.len};
    link_init(&subject->gap);
    memcpy(subject->text, text.ptr, text.len);
    (void)map_put(&account->stream_subjects, text_of(subject), subject);
    return subject;
}

void stream_interest_count(Account *account, Slice text, bool is_of_peer, bool comes) {
    StreamSubject *subject = need_subject(account, text);
    uint32_t *count = is_of_peer ? &subject->of_peers : &subject->own;

    ASSERT(comes || *count > 0);
    if (link_is_listed(&subject->gap))
        end_gap(subject);
    *count = comes ? *count + 1 : *count - 1;
    if (!subject->own && !subject->of_peers)
        begin_gap(subject);
    if (!is_of_peer && subject->own == (comes ? 1 : 0) && account->stream_tap)
        account->stream_tap->changed(account->stream_tap, text, comes);
}

void sub_set_of_stream(Sub *sub, bool is_of_stream) {
    ASSERT_HOME(sub->port);
    if (sub->cookie == is_of_stream)
        return;
    Account *account = sub_account(sub);
    sub->cookie = is_of_stream;
    exchange_send_stream_interest(account, sub_subject(sub), sub_is_of_server(sub), is_of_stream);
    stream_interest_count(account, sub_subject(sub), sub_is_of_server(sub), is_of_stream);
}

bool stream_interest_is_own(const Account *account, Slice text) {
    const StreamSubject *subject = map_get(&account->stream_subjects, text);
    return subject && subject->own;
}

void account_set_stream_tap(Account *account, StreamTap *tap) {
    account->stream_tap = tap;
}

bool stream_interest_has_gaps(const Account *account) {
    return !list_is_empty(&account->bus->gaps);
}

/* The first subject of interest that covers literal, and is a gap or else a stream's. */
static StreamSubject *find_covering(Account *account, Interest *interest, Slice literal,
                                    bool is_gap) {
    StreamSubject *found = NULL;
    Matched matched;

    interest_match(interest, literal, &matched);
    for (size_t i = 0; i < matched.len && !found; i++) {
        StreamSubject *subject = map_get(&account->stream_subjects, ref_subject(matched.at[i]));
        if (subject && link_is_listed(&subject->gap) == is_gap)
            found = subject;
    }
    matched_done(&matched);
    return found;
}

static StreamSubject *find_gap(Account *account, Slice literal) {
    GapIndex *index = account->gap_index;
    return index ? find_covering(account, &index->interest, literal, true) : NULL;
}

bool stream_interest_is_missing(Account *account, Slice literal) {
    ASSERT_HOME(account->bus);
    return find_gap(account, literal) &&
           !find_covering(account, &account->interest, literal, false);
}

void stream_interest_end_gaps(Account *account, Slice literal) {
    ASSERT_HOME(account->bus);
    for (StreamSubject *subject; (subject = find_gap(account, literal)) != NULL;)
        forget_gap(subject);
}

void stream_interest_init(Bus *bus) {
    list_init(&bus->gaps);
    timer_init(&bus->gap_timer, on_gap_timer);
}

void stream_interest_done(Bus *bus) {
    timer_cancel(bus->home, &bus->gap_timer);
    for (size_t i = 0; i < bus->account_count; i++) {
        gap_index_free(bus->accounts[i]);
        map_done_with_values(&bus->accounts[i]->stream_subjects);
    }
}
