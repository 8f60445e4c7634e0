#include "stream/write/purge/split_purge.h"

#include <string.h>

#include "base/mem.h"
#include "io/clock.h"
#include "proto/subject.h"
#include "stream/message/stream_index.h"
#include "stream/message/stream_wait.h"
#include "stream/write/purge/purge_memo.h"
#include "stream/write/purge/purge_walk.h"
#include "stream/write/stream_parts.h"

/* A part takes about 10 ms to apply. */
enum {
    PART_MESSAGES = 4096,
    /* Then a page of messages changes each subject once, or not at all (page_drop.c). */
    FEW_SUBJECTS = 1024,
    PART_MESSAGES_OF_FEW = 256 * 1024,
    STEP_WORK = 64 * 1024, /* of filtering pages, in one turn */
};

#define SETTLE_NS ((int64_t)60 * NS_PER_S)

typedef enum Phase {
    PHASE_COUNT, /* whether one part is enough */
    PHASE_KEEP,  /* lowers the end over the messages that stay */
    PHASE_PLAN,  /* raises `at` over the messages of the next part */
    PHASE_PROPOSE,
} Phase;

struct SplitPurge {
    SplitPurge *next;
    Stream *stream;
    ApiCall *call;
    StateWait settled;
    Wait wait;
    Phase phase;
    int64_t began_ns, led_ns;
    uint64_t at,
        end;       /* the parts so far cover the sequences below at; all parts, those below end */
    uint64_t keep; /* of the messages below end */
    uint64_t planned, purged;
    PurgeMemo *memo; /* during a step; NULL without a filter */
    Slice filter;
    char text[];
};

static uint64_t part_messages(const Stream *stream) {
    return stream->state.num_subjects <= FEW_SUBJECTS ? PART_MESSAGES_OF_FEW : PART_MESSAGES;
}

/* ---- small purges ---- */

typedef struct Count {
    Stream *stream;
    Slice filter;
    uint64_t messages;
    bool is_small;
} Count;

static bool add_subject(void *cookie, SubjectId id, SubjectEntry *entry) {
    Count *count = cookie;
    count->messages += entry->count;
    return count->messages <= part_messages(count->stream);
}

static void count_matches(void *cookie) {
    Count *count = cookie;
    SubjectIndex *subjects = &count->stream->subjects;
    SubjectCursor cursor = subject_cursor_at(subjects, 0);

    count->messages = 0;
    count->is_small = subject_index_scan_some(subjects, count->filter, &cursor,
                                              &(uint64_t){PURGE_COUNTED_SUBJECTS}, add_subject,
                                              count) == SCAN_WHOLE;
}

/* Earlier releases would count all subjects for each part. */
static bool is_one_entry(Stream *stream, Slice filter, uint64_t below_seq, uint64_t keep) {
    const StreamState *state = &stream->state;
    const uint64_t max = part_messages(stream);
    Count count = {.stream = stream, .filter = filter};

    if (state->messages <= max + keep || !jetstream_has_level(stream->js, INTEGRITY_LEVEL))
        return true;
    if (!stream_all_filter(filter))
        return !subject_has_wildcard(filter) || !subject_is_valid(filter) ||
               (stream_index_try(stream, count_matches, &count) && count.is_small);
    return !keep && (!below_seq || below_seq > state->last_seq ||
                     state->messages - msg_index_count_from(stream->index, below_seq) <= max);
}

/* ---- steps, by the rules of index_try.h ---- */

/* Leaves the messages that the filter covers, below the end. */
static void narrow(const SplitPurge *purge, MsgBits *bits, PageWork *budget) {
    --*budget;
    if (purge->memo)
        page_filter_apply(purge->memo->pages, bits, budget);
    while (msg_bits_count(bits) && msg_bits_last(bits) >= purge->end)
        msg_bits_clear(bits, msg_bits_last(bits));
}

static void pass_kept(SplitPurge *purge) {
    const MsgIndex *index = purge->stream->index;
    MsgBits bits;

    for (PageWork budget = STEP_WORK; purge->keep && budget > 0; budget -= MSG_PAGE_SLOTS) {
        const uint64_t last = msg_index_prev(index, purge->end - 1),
                       page_start = last - last % MSG_PAGE_SLOTS;
        if (!last || !msg_index_bits_from(index, page_start, &bits)) {
            purge->end = 1;
            purge->keep = 0;
            break;
        }
        narrow(purge, &bits, &budget);
        for (; purge->keep && msg_bits_count(&bits); purge->keep--) {
            purge->end = msg_bits_last(&bits);
            msg_bits_clear(&bits, purge->end);
        }
        if (purge->keep)
            purge->end = page_start ? page_start : 1;
    }
    if (!purge->keep)
        purge->phase = PHASE_PLAN;
}

/* Each replica filters the same pages while it applies the part, so the budget ends a part too. */
static void plan_part(SplitPurge *purge) {
    MsgBits bits;

    for (PageWork budget = STEP_WORK;
         budget > 0 && purge->at < purge->end && purge->planned < part_messages(purge->stream);) {
        uint64_t next = purge->end;
        if (msg_index_bits_from(purge->stream->index, purge->at, &bits)) {
            next = msg_bits_last(&bits) + 1;
            narrow(purge, &bits, &budget);
            purge->planned += msg_bits_count(&bits);
        }
        purge->at = next < purge->end ? next : purge->end;
    }
    if (purge->planned || purge->at == purge->end)
        purge->phase = PHASE_PROPOSE;
}

static void take_step(void *cookie) {
    SplitPurge *purge = cookie;

    if (purge->phase == PHASE_COUNT) {
        Count count = {.stream = purge->stream, .filter = purge->filter};
        if (purge->memo)
            count_matches(&count);
        purge->at = count.is_small ? purge->end : 0;
        purge->phase = count.is_small ? PHASE_PROPOSE : PHASE_KEEP;
    } else if (purge->phase == PHASE_KEEP) {
        pass_kept(purge);
    } else {
        plan_part(purge);
    }
}

/* ---- the whole ---- */

static void finish(SplitPurge *purge, ApiError error) {
    SplitPurge **link = &purge->stream->parts->split_purges;

    while (*link != purge)
        link = &(*link)->next;
    *link = purge->next;
    if (purge->stream->js->api)
        stream_end_purge(purge->stream,
                         &(Record){.time_ns = purge->began_ns, .subject = purge->filter},
                         purge->call, error, purge->purged);
    else /* the server stops */
        api_drop(purge->call);
    mem_free(purge);
}

static ApiError check(const SplitPurge *purge, WaitEnd end) {
    const Stream *stream = purge->stream;

    if (end == WAIT_GONE)
        return api_error(JSStreamNotFoundErr);
    if (end != WAIT_READY || !stream->is_started || stream->led_ns != purge->led_ns)
        return api_error(JSClusterNotAvailErr);
    return stream_check_purge(stream);
}

static void go_on(Wait *wait, WaitEnd end) {
    SplitPurge *purge = CONTAINER_OF(wait, SplitPurge, wait);
    Stream *stream = purge->stream;
    const ApiError error = check(purge, end);

    if (api_failed(error)) {
        finish(purge, error);
        return;
    }
    purge->memo = stream_all_filter(purge->filter) ? NULL : purge_memo_take(stream, purge->filter);
    const bool has_blocks = stream_index_try(stream, take_step, purge);
    if (purge->memo)
        purge_memo_keep(purge->memo);
    if (!has_blocks)
        stream_index_wait(stream, wait);
    else if (purge->phase != PHASE_PROPOSE)
        stream_wait_for_turn(stream, wait);
    else
        stream_propose_purge(stream, purge->filter, purge->at, purge->keep, purge->call);
}

/* The entries before the request are applied, and none behind it. */
static void on_settled(StateWait *wait, WaitEnd end) {
    SplitPurge *purge = CONTAINER_OF(wait, SplitPurge, settled);
    const uint64_t next_seq = purge->stream->state.last_seq + 1;

    if (!purge->end || purge->end > next_seq)
        purge->end = next_seq;
    if (end == WAIT_READY)
        stream_wait_for_turn(purge->stream, &purge->wait);
    else
        finish(purge, check(purge, end));
}

void split_purge_propose(Stream *stream, Slice filter, uint64_t below_seq, uint64_t keep,
                         ApiCall *call) {
    /* stream_propose_purge takes a sequence beyond INT64_MAX for "all". */
    if (stream->state.last_seq > INT64_MAX / 2 || keep >= stream->state.messages ||
        is_one_entry(stream, filter, below_seq, keep)) {
        stream_propose_purge(stream, filter, below_seq, keep, call);
        return;
    }
    SplitPurge *purge = mem_alloc(sizeof *purge + filter.len);
    *purge = (SplitPurge){.next = stream->parts->split_purges,
                          .stream = stream,
                          .call = call,
                          .settled = {{.is_settling = true, .counts_held = true}, on_settled},
                          .wait.done = go_on,
                          .began_ns = stream_clock(stream),
                          .led_ns = stream->led_ns,
                          .end = below_seq,
                          .keep = keep,
                          .filter = slice_from(purge->text, filter.len)};
    if (filter.len)
        memcpy(purge->text, filter.ptr, filter.len);
    stream->parts->split_purges = purge;
    if (stream_has_state(stream, purge->settled.wanted))
        on_settled(&purge->settled, WAIT_READY);
    else if (stream_wait_for_state(stream, &purge->settled, SETTLE_NS) != OK)
        finish(purge, api_error(HWTooManyWaitingErr));
}

SplitPurge *split_purge_of(const Stream *stream, const ApiCall *call) {
    SplitPurge *purge = stream->parts->split_purges;

    while (purge && purge->call != call)
        purge = purge->next;
    return purge;
}

void split_purge_on_part(SplitPurge *purge, ApiError error, uint64_t purged) {
    purge->purged += purged;
    if (api_failed(error) || purge->at == purge->end) {
        finish(purge, error);
        return;
    }
    purge->planned = 0;
    purge->phase = PHASE_PLAN;
    stream_wait_for_turn(purge->stream, &purge->wait);
}
