/* Reading single messages, from the heap, the log's cache, or (later) the disk. */
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "journal/raft/replica.h"
#include "journal/retire.h"
#include "store/log/bad_sector.h"
#include "stream/message/blob_read.h"
#include "stream/message/copy_entry.h"
#include "stream/message/derived_markers.h"
#include "stream/message/frame_read.h"
#include "stream/message/messages_private.h"
#include "stream/message/stream_index.h"
#include "stream/message/stream_wait.h"

enum {
    UNREADABLE_NS = 1000 * 1000 * 1000,
    /* What the disk refuses so often, with that time between, is given up. */
    UNREADABLE_TRIES_MAX = 10,
};

#define UNASKED_NS ((uint64_t)60 * NS_PER_S)

/* A message that is kept in memory begins with this, before its subject, headers and payload. */
typedef struct HeapMsg {
    uint32_t headers_len;
    uint32_t subject_len;
} HeapMsg;

/* One read of the disk, for all who wait for it. Outlives the stream when that goes first. */
typedef struct StreamFetch {
    Link link;
    Stream *stream; /* NULL: the stream is gone */
    uint64_t seq;
    Blob *blob; /* what is read: a reference; NULL: the message's record */
    LogPosition place;
    List waits;
    Timer slow;
    Wait index; /* listed: it reads no record, but waits for an index block */
} StreamFetch;

Shared *heap_msg_new(Slice subject, Slice headers, Slice payload) {
    Shared *heap = shared_new(sizeof(HeapMsg) + subject.len + headers.len + payload.len);
    char *to = shared_bytes(heap);
    HeapMsg head = {(uint32_t)headers.len, (uint32_t)subject.len};
    const Slice parts[] = {slice_from(&head, sizeof head), subject, headers, payload};
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        if (parts[i].len)
            memcpy(to, parts[i].ptr, parts[i].len);
        to += parts[i].len;
    }
    return heap;
}

void heap_msg_get(Shared *heap, StoredMsg *out_msg) {
    Slice bytes = slice_from(shared_bytes(heap), shared_len(heap));
    HeapMsg head;
    memcpy(&head, bytes.ptr, sizeof head);
    bytes = slice_from_at(bytes, sizeof head);
    out_msg->subject = slice_first(bytes, head.subject_len);
    bytes = slice_from_at(bytes, head.subject_len);
    out_msg->headers = slice_first(bytes, head.headers_len);
    out_msg->payload = slice_from_at(bytes, head.headers_len);
    out_msg->owner = heap;
}

void stored_msg_done(StoredMsg *msg) {
    shared_unref(msg->owner);
    *msg = (StoredMsg){0};
}

int64_t stream_delay_clock(Stream *stream) {
    const int64_t clock_ns = stream_clock(stream);
    const int64_t now_ns = stream->js->awaits_clock ? jetstream_now_ns(stream->js) : clock_ns;
    return now_ns > clock_ns ? now_ns : clock_ns;
}

int64_t stream_clock(Stream *stream) {
    if (__builtin_expect(stream->js->awaits_clock, 0) && !stream->is_replicated &&
        cluster_clock_is_awaited(stream->js->clock))
        return stream->clock_ns;
    int64_t now_ns = jetstream_now_ns(stream->js);
    int64_t last_ns = stream->clock_ns > stream->applied_ns ? stream->clock_ns : stream->applied_ns;
    if (__builtin_expect(last_ns - now_ns > CLOCK_STEP_NS_MIN, 0) && stream->is_started &&
        stream->on_clock_back)
        stream->on_clock_back(stream, now_ns);
    else if (now_ns > stream->clock_ns)
        stream->clock_ns = now_ns;
    return stream->clock_ns;
}

static void tell_damaged(Stream *stream, uint64_t seq, bool is_damaged) {
    const MsgSlot *slot = msg_index_get(stream->index, seq);
    if (stream->on_damaged)
        stream->on_damaged(stream, seq, stream_slot_subject(stream, slot), is_damaged);
}

bool stream_mark_damaged(Stream *stream, uint64_t seq) {
    const MsgSlot *slot = msg_index_get(stream->index, seq);
    if (slot->size & MSG_DAMAGED)
        return false;
    msg_index_edit(stream->index, seq)->size |= MSG_DAMAGED;
    stream->state.damaged++;
    tell_damaged(stream, seq, true);
    LOG_ERR("message damaged on disk",
            "account=%.*s stream=%.*s seq=%llu place=%llx "
            "next=\"another replica repairs it; without any, it is lost: restore a backup\"",
            SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
            (unsigned long long)seq, (unsigned long long)slot->place);
    return true;
}

bool stream_is_damaged(const Stream *stream, uint64_t seq) {
    const MsgSlot *slot = stream->state.damaged ? msg_index_get(stream->index, seq) : NULL;
    return slot && slot->size & MSG_DAMAGED;
}

/* A disk may fail for a while: such a message is not damaged. */
static Unreadable *find_unreadable(Messages *messages, uint64_t seq) {
    for (unsigned i = 0; i < messages->unreadable_count; i++)
        if (messages->unreadable[i].seq == seq)
            return &messages->unreadable[i];
    return NULL;
}

/* The tries of a message that readers still ask for. */
static unsigned tries_that_count(const Unreadable *trouble) {
    return clock_mono_ns() < trouble->until_ns + UNASKED_NS ? trouble->tries : 0;
}

/* Room for one more, if need be that of the last one with the fewest tries. So the others reach
 * UNREADABLE_TRIES_MAX, however many more there are. */
static Unreadable *add_unreadable(Messages *messages, uint64_t seq) {
    unsigned at = 0;
    for (unsigned i = 1; i < messages->unreadable_count; i++)
        if (tries_that_count(&messages->unreadable[i]) <=
            tries_that_count(&messages->unreadable[at]))
            at = i;
    if (messages->unreadable_count < UNREADABLE_MAX)
        at = messages->unreadable_count++;
    messages->unreadable[at] = (Unreadable){.seq = seq};
    return &messages->unreadable[at];
}

/* A bad sector is not worth more tries if other replicas have its messages, or if it has had them.
 */
static bool is_hopeless(const Stream *stream, LogPosition sector) {
    return sector &&
           (sector == stream->messages->lost_sector || !journal_is_only_replica(&stream->group));
}

/* In the callback of a fetch. */
static void note_unreadable(Stream *stream, uint64_t seq, Status status) {
    Messages *messages = stream->messages;
    const LogPosition sector = log_reader_bad_sector(journal_reader(stream->js->journal));
    Unreadable *trouble = find_unreadable(messages, seq);
    if (trouble == NULL) {
        trouble = add_unreadable(messages, seq);
        LOG_ERR("message not read",
                "account=%.*s stream=%.*s seq=%llu why=%s "
                "next=\"%s\"",
                SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
                (unsigned long long)seq, status_text(status),
                status == ERR_IO ? "check the disk; the message counts as corrupt if this persists"
                                 : "the next read tries again");
    }
    trouble->until_ns = clock_mono_ns() + UNREADABLE_NS;
    if (status != ERR_IO ||
        (++trouble->tries < UNREADABLE_TRIES_MAX && !is_hopeless(stream, sector)))
        return;
    messages->lost_sector = sector;
    *trouble = messages->unreadable[--messages->unreadable_count];
    if (stream_mark_damaged(stream, seq))
        stream_reread_later(stream, seq);
}

static void forget_unreadable(Stream *stream, uint64_t seq) {
    Unreadable *trouble = find_unreadable(stream->messages, seq);
    if (trouble)
        *trouble = stream->messages->unreadable[--stream->messages->unreadable_count];
}

static bool is_unreadable(Stream *stream, uint64_t seq) {
    const Unreadable *trouble = find_unreadable(stream->messages, seq);
    return trouble && trouble->until_ns > clock_mono_ns();
}

static bool is_record_of(const Stream *stream, const MsgSlot *slot, const Record *record,
                         Slice subject) {
    RecordType type = slot->size & MSG_IS_COPY ? RECORD_COPY : RECORD_PUBLISH;
    return record->type == type && !record_refers(record) && record->group == stream->group.id &&
           record->headers.len + record->payload.len == (slot->size & MSG_LEN_MASK) &&
           slice_equal(record->subject, subject);
}

/* A fast path that saves looking the subject up in the index file: it takes the subject from the
 * cached record, and identifies that record by its other fields, above all its time in ns.
 * ERR_AGAIN: the fast path does not apply. */
static Status read_of_base(Stream *stream, uint64_t seq, const MsgSlot *slot, Record *out_record,
                           Shared **out_owner) {
    if (slot->size & MSG_IS_COPY || !subject_is_of_base(slot->subject))
        return ERR_AGAIN;
    Status status = stream_look_record(stream, seq, slot->place, out_record, out_owner);
    if (status != OK)
        return ERR_AGAIN;
    if (out_record->time_ns == slot->time_ns &&
        is_record_of(stream, slot, out_record, out_record->subject))
        return OK;
    shared_unref(*out_owner);
    return ERR_AGAIN;
}

static BlobPart record_part(const Stream *stream, const MsgSlot *slot) {
    return (BlobPart){.place = slot->place,
                      .bytes =
                          stream_record_bytes(stream_slot_subject(stream, slot).len, slot->size)};
}

typedef struct SlotLookup {
    Stream *stream;
    uint64_t seq;
    const MsgSlot *slot;
    Slice subject;
} SlotLookup;

static void look_up_slot(void *cookie) {
    SlotLookup *lookup = cookie;
    lookup->slot = msg_index_get_as_stored(lookup->stream->index, lookup->seq);
}

static void look_up_subject(void *cookie) {
    SlotLookup *lookup = cookie;
    if (lookup->slot->subject)
        lookup->subject = subject_index_text(&lookup->stream->subjects, lookup->slot->subject);
}

/* Most messages that are read lie on the heap. */
static inline bool try_lookup(IndexLookups *lookups, SlotLookup *lookup) {
    if (lookup->stream->index->base && lookup->seq < msg_index_base_end(lookup->stream->index))
        return stream_index_try(lookup->stream, lookups, lookup);
    lookups(lookup);
    return true;
}

/* slot may be as stored. */
static Status read_record(Stream *stream, uint64_t seq, const MsgSlot *slot, Record *out_record,
                          Shared **out_owner) {
    if (read_of_base(stream, seq, slot, out_record, out_owner) == OK)
        return OK;
    SlotLookup lookup = {stream, seq, slot};
    if (!try_lookup(look_up_subject, &lookup))
        return ERR_AGAIN;
    const Slice subject = lookup.subject;
    Status status =
        stream_peek_record(stream, seq, slot->place, stream_record_bytes(subject.len, slot->size),
                           out_record, out_owner);
    if (status != OK)
        return status;
    if (stream_unwrap(out_record, &(uint64_t){0}) &&
        is_record_of(stream, slot, out_record, subject))
        return OK;
    shared_unref(*out_owner);
    return ERR_CORRUPT;
}

void stream_mark_whole(Stream *stream, uint64_t seq) {
    msg_index_edit(stream->index, seq)->size &= ~(uint32_t)MSG_DAMAGED;
    stream->state.damaged--;
    tell_damaged(stream, seq, false);
}

void stream_wake_for_repair(Stream *stream) {
    waits_end(&stream->messages->waits[FOR_REPAIR], WAIT_READY);
}

static Status unless_repairing(const Stream *stream, Status status) {
    return status == ERR_CORRUPT && stream->is_repairing ? ERR_AGAIN : status;
}

/* The disk gives it again, or its blob has come anew. */
static void mark_healed(Stream *stream, uint64_t seq) {
    stream_mark_whole(stream, seq);
    LOG_INFO("message damaged on disk is whole again", "account=%.*s stream=%.*s seq=%llu",
             SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
             (unsigned long long)seq);
}

static Status read_ref(Stream *stream, uint64_t seq, const MsgSlot *slot, StoredMsg *out_msg,
                       BlobPart *out_missing) {
    StoredMsg stored = {.seq = seq, .time_ns = slot->time_ns};
    bool was_damaged = slot->size & MSG_DAMAGED;
    BlobMsg msg;
    Status status = ERR_CORRUPT;
    if (slot->size & MSG_UNSEEN)
        return ERR_CORRUPT;
    if (blob_msg_of(stream, seq, slot, stream_slot_subject(stream, slot), &msg))
        status = blob_msg_read(stream, &msg, &stored, out_missing);
    if (status == ERR_CORRUPT)
        (void)stream_mark_damaged(stream, seq);
    if (status)
        return status;
    if (was_damaged)
        mark_healed(stream, seq);
    *out_msg = stored;
    return OK;
}

static Status read_derived(SlotLookup *lookup, StoredMsg *out_msg) {
    const int64_t time_ns = lookup->slot->time_ns;
    if (!try_lookup(look_up_subject, lookup))
        return ERR_AGAIN;
    Shared *marker = marker_derive(lookup->stream, lookup->seq, lookup->subject);
    if (!marker)
        return ERR_CORRUPT;
    *out_msg = (StoredMsg){.seq = lookup->seq, .time_ns = time_ns};
    heap_msg_get(marker, out_msg);
    return OK;
}

Status stream_read(Stream *stream, uint64_t seq, StoredMsg *out_msg) {
    SlotLookup lookup = {stream, seq};
    if (!try_lookup(look_up_slot, &lookup))
        return ERR_AGAIN;
    const MsgSlot *slot = lookup.slot;
    if (!slot)
        return ERR_NOT_FOUND;
    if (slot_is_derived(slot))
        return read_derived(&lookup, out_msg);
    if (slot->place & MSG_IN_HEAP) {
        *out_msg = (StoredMsg){.seq = seq, .time_ns = slot->time_ns};
        heap_msg_get(shared_ref(slot_heap(slot)), out_msg);
        return OK;
    }
    /* Readers still try the blob of a message that was given up. They must get past it. */
    if (stream->messages->unreadable_count && is_unreadable(stream, seq))
        return slot->size & MSG_DAMAGED && !stream->may_be_repaired ? ERR_CORRUPT : ERR_IO;
    if (slot->place & MSG_REF && !stream_index_has_message(stream, seq))
        return ERR_AGAIN;
    if (slot->place & MSG_REF)
        return unless_repairing(stream, read_ref(stream, seq, msg_index_get(stream->index, seq),
                                                 out_msg, &(BlobPart){0}));
    if (slot->size & (MSG_DAMAGED | MSG_UNSEEN))
        return unless_repairing(stream, ERR_CORRUPT);

    Record record;
    Shared *owner;
    Status status = read_record(stream, seq, slot, &record, &owner);
    if (status == ERR_CORRUPT)
        (void)stream_mark_damaged(stream, seq);
    if (status)
        return unless_repairing(stream, status);
    *out_msg = (StoredMsg){.seq = seq,
                           .time_ns = slot->time_ns,
                           .subject = record.subject,
                           .headers = record.headers,
                           .payload = record.payload,
                           .owner = owner};
    return OK;
}

Status stream_read_damaged(Stream *stream, uint64_t seq, BlobPart *out_missing) {
    const MsgSlot *slot = msg_index_get(stream->index, seq);
    StoredMsg msg = {0};
    Record record;
    Status status;
    if (!slot || !(slot->size & MSG_DAMAGED))
        return OK;
    if (slot->size & MSG_UNSEEN || !slot->place || slot->place & MSG_IN_HEAP)
        return ERR_CORRUPT;
    if (slot->place & MSG_REF) {
        status = read_ref(stream, seq, slot, &msg, out_missing);
    } else {
        *out_missing = record_part(stream, slot);
        status = read_record(stream, seq, slot, &record, &msg.owner);
        if (status != OK)
            return status;
        /* The index only guesses the time of an entry that a start could not apply. */
        if (record.time_ns == slot->time_ns)
            mark_healed(stream, seq);
        else
            status = ERR_CORRUPT;
    }
    stored_msg_done(&msg);
    return status;
}

Status stream_subject_of(Stream *stream, uint64_t seq, Slice *out_subject) {
    const MsgSlot *slot = msg_index_get(stream->index, seq);
    if (!slot || !slot->subject)
        return ERR_NOT_FOUND;
    *out_subject = stream_slot_subject(stream, slot);
    return OK;
}

static void on_fetched(void *cookie, Status status) {
    StreamFetch *fetch = cookie;
    Stream *stream = fetch->stream;
    if (stream) {
        const MsgSlot *slot = status == OK || stream_index_is_lost(stream)
                                  ? NULL
                                  : msg_index_get(stream->index, fetch->seq);
        bool is_damaged = status == ERR_CORRUPT;
        if (fetch->blob && is_damaged)
            blob_mark_damaged(stream->js->blobs, fetch->blob, fetch->place);
        /* Its record may lie elsewhere by now. */
        if (slot && !fetch->blob && (slot->place & ~MSG_REF) != fetch->place)
            slot = NULL;
        if (slot && !(slot->place & MSG_IN_HEAP) && is_damaged)
            (void)stream_mark_damaged(stream, fetch->seq);
        if (slot && status && status != ERR_AGAIN && !is_damaged)
            note_unreadable(stream, fetch->seq, status);
        if (status == OK && stream->messages->unreadable_count)
            forget_unreadable(stream, fetch->seq);
        list_remove(&fetch->link);
        timer_cancel(stream->group.home, &fetch->slow);
        if (fetch->blob)
            blob_unref(stream->js->blobs, fetch->blob);
    }
    waits_end(&fetch->waits, WAIT_READY);
    mem_free(fetch);
}

static void on_slow(Timer *timer) {
    journal_probe_disk(&CONTAINER_OF(timer, StreamFetch, slow)->stream->group);
}

bool stream_has_slow_fetch(const Stream *stream) {
    const List *fetches = &stream->messages->fetches; /* the oldest is first */
    if (stream->messages->blocks && block_fetches_are_slow(stream))
        return true;
    return !list_is_empty(fetches) &&
           !timer_is_set(&CONTAINER_OF(fetches->next, StreamFetch, link)->slow);
}

static StreamFetch *find_fetch(Messages *messages, uint64_t seq) {
    LIST_FOR_EACH(link, &messages->fetches) {
        StreamFetch *fetch = CONTAINER_OF(link, StreamFetch, link);
        if (fetch->seq == seq)
            return fetch;
    }
    return NULL;
}

/* What of it is not in memory. False: nothing. */
static bool part_to_fetch(Stream *stream, uint64_t seq, BlobPart *out_part, Blob **out_blob) {
    const MsgSlot *slot = msg_index_get(stream->index, seq);
    StoredMsg msg;
    *out_blob = NULL;
    if (!slot || slot->place & MSG_IN_HEAP)
        return false;
    if (!(slot->place & MSG_REF)) {
        if (slot->size & (MSG_DAMAGED | MSG_UNSEEN))
            return false;
        *out_part = record_part(stream, slot);
        return true;
    }
    Status status = read_ref(stream, seq, slot, &msg, out_part);
    if (status == OK)
        stored_msg_done(&msg);
    if (status == ERR_AGAIN && out_part->is_blob)
        *out_blob = stream_blob_use(stream, seq)->blob;
    return status == ERR_AGAIN;
}

/* What stream_read and part_to_fetch look up. */
static void look_up_all(void *cookie) {
    SlotLookup *lookup = cookie;
    look_up_slot(lookup);
    if (!lookup->slot)
        return;
    look_up_subject(lookup);
    (void)stream_slot_subject(lookup->stream, msg_index_get(lookup->stream->index, lookup->seq));
}

Status stream_read_now(Stream *stream, uint64_t seq, StoredMsg *out_msg) {
    for (;;) {
        BlobPart part;
        Blob *blob;
        look_up_all(&(SlotLookup){stream, seq});
        Status status = stream_read(stream, seq, out_msg);
        if (status != ERR_AGAIN || !part_to_fetch(stream, seq, &part, &blob))
            return status;
        status = stream_fetch_record_now(stream, part.place, part.bytes);
        if (status)
            return status;
    }
}

static StreamFetch *add_fetch(Stream *stream, uint64_t seq, Wait *wait) {
    StreamFetch *fetch = mem_alloc(sizeof *fetch);
    *fetch = (StreamFetch){.stream = stream, .seq = seq};
    list_init(&fetch->waits);
    wait_add(&fetch->waits, wait);
    list_push_back(&stream->messages->fetches, &fetch->link);
    timer_init(&fetch->slow, on_slow);
    if (stream->is_replicated)
        timer_set(stream->group.home, &fetch->slow, stream->group.home->now_ns + SLOW_READ_NS);
    return fetch;
}

/* Readers give up after a few fetches, so they sleep on until the record has come too. */
static void on_index_fetched(Wait *wait, WaitEnd end) {
    StreamFetch *fetch = CONTAINER_OF(wait, StreamFetch, index);
    list_remove(&fetch->link);
    timer_cancel(fetch->stream->group.home, &fetch->slow);
    for (Link *link; end == WAIT_READY && (link = list_pop_front(&fetch->waits));)
        stream_fetch(fetch->stream, fetch->seq, CONTAINER_OF(link, Wait, link));
    waits_end(&fetch->waits, end);
    mem_free(fetch);
}

void stream_fetch(Stream *stream, uint64_t seq, Wait *wait) {
    ASSERT_HOME(&stream->group);
    Messages *messages = stream->messages;
    StreamFetch *fetch = find_fetch(messages, seq);
    if (fetch) {
        wait_add(&fetch->waits, wait);
        return;
    }
    if (!try_lookup(look_up_all, &(SlotLookup){stream, seq})) {
        fetch = add_fetch(stream, seq, wait);
        fetch->index.done = on_index_fetched;
        stream_index_wait(stream, &fetch->index);
        return;
    }
    BlobPart part;
    Blob *blob;
    /* Damage that is found here starts a repair, which must see that its own reader waits. */
    stream_wait_for_end(stream, wait);
    const bool has_part = part_to_fetch(stream, seq, &part, &blob);
    wait_cancel(wait);
    if (!has_part) {
        if (stream->may_be_repaired && stream_is_damaged(stream, seq))
            wait_add(&messages->waits[FOR_REPAIR], wait);
        else
            stream_wait_for_turn(stream, wait);
        return;
    }
    fetch = add_fetch(stream, seq, wait);
    fetch->blob = blob ? blob_ref(stream->js->blobs, blob) : NULL;
    fetch->place = part.place;
    stream_fetch_record(stream, part.place, part.bytes, on_fetched, fetch);
}

void stream_end_fetch_waits(Stream *stream, WaitEnd end) {
    LIST_FOR_EACH(link, &stream->messages->fetches) {
        waits_end(&CONTAINER_OF(link, StreamFetch, link)->waits, end);
    }
    block_fetches_end(stream, end);
}

void messages_new(Stream *stream) {
    Messages *messages = stream->messages = mem_zalloc(sizeof *messages);
    messages->stream = stream;
    list_init(&messages->fetches);
    stream_waits_init(stream);
    searches_init(stream);
    msg_queries_init(stream);
    retained_on_config(stream);
}

void messages_free(Stream *stream) {
    Messages *messages = stream->messages;
    stream_end_waits(stream, WAIT_ABANDONED);
    block_fetches_free(stream);
    LIST_FOR_EACH(link, &messages->fetches) {
        StreamFetch *fetch = CONTAINER_OF(link, StreamFetch, link);
        list_remove(&fetch->link);
        timer_cancel(stream->group.home, &fetch->slow);
        if (fetch->blob)
            blob_unref(stream->js->blobs, fetch->blob);
        fetch->blob = NULL;
        fetch->stream = NULL;
    }
    stream_reread_free(stream);
    marker_runs_cut(stream, 0);
    filter_lookup_free(messages->subject_lookup);
    mem_free(messages);
}
