#include "stream/message/stream_index.h"

#include "base/hash.h"
#include "base/mem.h"
#include "io/clock.h"
#include "journal/index_read.h"
#include "stream/index/subject_chain.h"
#include "stream/message/messages_private.h"
#include "stream/message/stream_wait.h"

enum {
    FETCHES_MAX = 1024,    /* of a stream; further tries wait for the newest one */
    ENTRY_WAITS_MAX = 256, /* in a row; then the entry is applied, and its worker reads */
};

/* One block, for all who wait for it. */
typedef struct BlockFetch {
    Link link;
    Stream *stream;
    uint64_t key;
    IndexRead *read;
    List waits;
    Timer slow;
} BlockFetch;

typedef struct BlockFetches {
    Stream *stream;
    List all; /* the oldest first */
    Map64 by_key;
    BlockFetch *missed; /* by the last try that failed */
    Wait entry;
    unsigned entry_waits;
} BlockFetches;

/* ---- fetches ---- */

static void on_entry_ready(Wait *wait, WaitEnd end) {
    (void)end;
    journal_wake(&CONTAINER_OF(wait, BlockFetches, entry)->stream->group);
}

static BlockFetches *fetches_of(Stream *stream) {
    BlockFetches *fetches = stream->messages->blocks;

    if (!fetches) {
        fetches = stream->messages->blocks = mem_alloc(sizeof *fetches);
        *fetches = (BlockFetches){.stream = stream, .entry.done = on_entry_ready};
        list_init(&fetches->all);
    }
    return fetches;
}

static void end_fetch(BlockFetch *fetch, WaitEnd end) {
    BlockFetches *fetches = fetch->stream->messages->blocks;

    list_remove(&fetch->link);
    (void)map64_remove(&fetches->by_key, fetch->key);
    if (fetches->missed == fetch)
        fetches->missed = NULL;
    timer_cancel(fetch->stream->group.home, &fetch->slow);
    waits_end(&fetch->waits, end);
    mem_free(fetch);
}

/* The archive of a retired replica holds up all checkpoints, so that one cannot stop. */
bool stream_index_check_loss(Stream *stream) {
    const IndexStack *stack = subject_index_stack(&stream->subjects);

    if (!stack || stream->group.is_retired || !index_stack_has_lost_file(stack))
        return false;
    if (!stream_index_is_lost(stream))
        stream->on_index_lost(stream);
    return true;
}

/* Stopping the stream ends all its fetches. */
static void on_read(void *cookie) {
    BlockFetch *fetch = cookie;

    if (!stream_index_check_loss(fetch->stream))
        end_fetch(fetch, WAIT_READY);
}

static void on_slow(Timer *timer) {
    journal_probe_disk(&CONTAINER_OF(timer, BlockFetch, slow)->stream->group);
}

/* If two blocks have the same key, the second one is fetched at its next try. */
static BlockFetch *fetch_block(Stream *stream, IndexBlock block) {
    BlockFetches *fetches = fetches_of(stream);
    const uint64_t key = hash_u64((uintptr_t)block.file) + block.number;
    BlockFetch *fetch = map64_get(&fetches->by_key, key);

    if (fetch)
        return fetch;
    if (fetches->by_key.len == FETCHES_MAX)
        return CONTAINER_OF(fetches->all.prev, BlockFetch, link);
    fetch = mem_alloc(sizeof *fetch);
    *fetch = (BlockFetch){.stream = stream, .key = key};
    list_init(&fetch->waits);
    list_push_back(&fetches->all, &fetch->link);
    map64_put(&fetches->by_key, key, fetch);
    timer_init(&fetch->slow, on_slow);
    if (stream->is_replicated)
        timer_set(stream->group.home, &fetch->slow, clock_mono_ns() + SLOW_READ_NS);
    fetch->read = index_read_begin(stream->js->journal, block, on_read, fetch);
    return fetch;
}

static BlockFetch *oldest_fetch(const Stream *stream) {
    const BlockFetches *fetches = stream->messages->blocks;
    return fetches && !list_is_empty(&fetches->all)
               ? CONTAINER_OF(fetches->all.next, BlockFetch, link)
               : NULL;
}

bool block_fetches_are_slow(const Stream *stream) {
    const BlockFetch *fetch = oldest_fetch(stream);
    return fetch && !timer_is_set(&fetch->slow);
}

void block_fetches_end(Stream *stream, WaitEnd end) {
    for (BlockFetch *fetch; (fetch = oldest_fetch(stream));) {
        index_read_cancel(fetch->read);
        end_fetch(fetch, end);
    }
}

void block_fetches_free(Stream *stream) {
    if (!stream->messages->blocks)
        return;
    block_fetches_end(stream, WAIT_ABANDONED);
    map64_done(&stream->messages->blocks->by_key);
    mem_free(stream->messages->blocks);
}

/* ---- waits ---- */

void stream_index_wait(Stream *stream, Wait *wait) {
    if (stream_index_is_lost(stream)) {
        stream_wait_for_end(stream, wait);
        return;
    }
    ASSERT(fetches_of(stream)->missed);
    wait_add(&fetches_of(stream)->missed->waits, wait);
}

void stream_index_wait_for_step(Stream *stream, Wait *wait) {
    const BlockFetches *fetches = stream->messages->blocks;

    if (stream_index_is_lost(stream) || (fetches && fetches->missed))
        stream_index_wait(stream, wait);
    else
        stream_wait_for_turn(stream, wait);
}

bool stream_index_may_apply(Stream *stream, bool has_blocks) {
    if (has_blocks && !stream->messages->blocks)
        return true;
    BlockFetches *fetches = fetches_of(stream);
    if (has_blocks || (++fetches->entry_waits > ENTRY_WAITS_MAX && !stream_index_is_lost(stream))) {
        fetches->entry_waits = 0;
        return true;
    }
    if (!stream->group.awaits_disk)
        stream_index_wait(stream, &fetches->entry);
    stream->group.awaits_disk = true;
    return false;
}

/* ---- tries ---- */

/* Without an API the server starts or stops, and its pools may take no jobs. */
static bool can_fetch(const Stream *stream) {
    return stream->js->api && journal_offload(stream->js->journal) && !stream->group.is_retired;
}

bool stream_index_try(Stream *stream, IndexLookups *lookups, void *cookie) {
    IndexBlock missing;

    if (!stream->index->base || !can_fetch(stream)) {
        lookups(cookie);
        return true;
    }
    if (index_try(lookups, cookie, &missing))
        return true;
    if (!stream_index_is_lost(stream))
        fetches_of(stream)->missed = fetch_block(stream, missing);
    return false;
}

typedef struct Wanted {
    Stream *stream;
    uint64_t seq;
    Slice subject;
    unsigned oldest;
} Wanted;

static void look_up_message(void *cookie) {
    const Wanted *wanted = cookie;
    const MsgSlot *slot = msg_index_get(wanted->stream->index, wanted->seq);

    if (slot)
        (void)stream_slot_subject(wanted->stream, slot);
}

bool stream_index_has_message(Stream *stream, uint64_t seq) {
    return seq >= msg_index_base_end(stream->index) ||
           stream_index_try(stream, look_up_message, &(Wanted){stream, seq});
}

/* One message's columns lie in about the same blocks as its whole page, and a few subjects share a
 * block. */
bool stream_index_has_next(Stream *stream, uint64_t seq, uint64_t *last_page) {
    const uint64_t page = seq / MSG_PAGE_SLOTS + 1;

    if (page == *last_page && stream->state.num_subjects <= MSG_PAGE_SLOTS)
        return true;
    *last_page = page;
    return stream_index_has_message(stream, seq);
}

static void look_up_subject(void *cookie) {
    const Wanted *wanted = cookie;
    Stream *stream = wanted->stream;
    const MsgIndex *index = stream->index;
    const SubjectEntry *entry = subject_index_live(&stream->subjects, wanted->subject);

    if (!entry)
        return;
    const uint64_t end = msg_index_base_end(index), last = entry->last;
    uint64_t seq = entry->first;
    if (wanted->oldest && seq == stream->state.first_seq)
        (void)msg_index_get(index, msg_index_next(index, seq + 1));
    for (unsigned n = 0; n < wanted->oldest && seq && seq < end && seq < last; n++)
        seq = subject_chain_next(index, seq, msg_index_get(index, seq));
    if (last < end)
        (void)msg_index_get(index, last);
}

bool stream_index_has_subject(Stream *stream, Slice subject, unsigned oldest) {
    return !stream->index->base ||
           stream_index_try(stream, look_up_subject, &(Wanted){stream, 0, subject, oldest});
}
