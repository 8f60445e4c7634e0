/* Finds the messages that a damaged range of the log has hit. A walk takes one range from worker to
 * worker; on each, a task checks the positions of all messages, a slice each turn. One walk runs at
 * a time. */
#include "stream/write/damage.h"

#include "base/log.h"
#include "base/mem.h"
#include "journal/maintenance/scrubber.h"
#include "stream/call/advisory.h"
#include "stream/message/stream_index.h"
#include "stream/write/stream_parts.h"

enum {
    SLOTS_PER_TURN = 4096,
    BYTES_PER_SLOT = 512, /* checksumming so many costs as much as checking one slot */
    SEQS_IN_ADVISORY = 100,
    WALKS_MAX = 1000, /* that wait; the scrubber's next pass finds any further damage again */
};

typedef struct Walk {
    Mail mail; /* first */
    Link link;
    DamageWatch *watch;
    ScrubDamage damage;
    Worker *here;
    Task task;
    VEC(uint64_t) groups; /* of this worker, still to be looked at */
    uint64_t group, seq;  /* the stream that is looked at, from seq on; 0 = none */
    uint64_t hits;        /* in that stream */
    Buf seqs;             /* the first of them */
    uint64_t messages, streams;
    LogPosition frame; /* the frame that was checked last, and the result */
    bool is_frame_hit;
} Walk;

struct DamageWatch {
    JetStream *first;
    List waiting;
    Walk *under_way;
};

static void start_next(DamageWatch *watch);

static void walk_free(Walk *walk) {
    task_cancel(&walk->task);
    shared_unref(walk->damage.content);
    vec_done(&walk->groups);
    buf_done(&walk->seqs);
    mem_free(walk);
}

/* ---- on a home ---- */

static void advise(Walk *walk, Stream *stream) {
    const ScrubDamage *damage = &walk->damage;
    Buf tail = {0}, fields = {0};
    LOG_ERR("messages damaged on disk",
            "account=%.*s stream=%.*s messages=%llu segment=%llu offset=%llu "
            "next=\"other replicas repair them; without any, they are lost: restore a backup\"",
            SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
            (unsigned long long)walk->hits, (unsigned long long)damage->file.number,
            (unsigned long long)damage->offset);
    buf_append_lit(&tail, "ADVISORY.STREAM.DAMAGED.");
    buf_append(&tail, stream_name(stream));
    if (api_advisory_is_wanted(stream->js, stream->account, buf_slice(&tail))) {
        buf_append_lit(&fields, ",\"stream\":");
        json_write_string(&fields, stream_name(stream));
        buf_printf(&fields,
                   ",\"segment\":%llu,\"offset\":%llu,\"bytes\":%llu,\"messages\":%llu,"
                   "\"stream_seqs\":[%.*s]",
                   (unsigned long long)damage->file.number, (unsigned long long)damage->offset,
                   (unsigned long long)damage->bytes, (unsigned long long)walk->hits,
                   SLICE_ARG(buf_slice(&walk->seqs)));
        api_advisory(stream->js, stream->account, buf_slice(&tail), LIT("hw_stream_damaged"),
                     buf_slice(&fields));
    }
    buf_done(&tail);
    buf_done(&fields);
}

static void mark(Walk *walk, Stream *stream, const uint64_t *seqs, size_t count) {
    for (size_t i = 0; i < count; i++) {
        if (!stream_mark_damaged(stream, seqs[i]))
            continue;
        if (walk->hits++ < SEQS_IN_ADVISORY)
            buf_printf(&walk->seqs, "%s%llu", walk->seqs.len ? "," : "",
                       (unsigned long long)seqs[i]);
    }
}

static bool is_hit_at(const Walk *walk, LogPosition place, size_t bytes) {
    return log_position_segment(place) == walk->damage.file.number &&
           scrub_damage_hits(&walk->damage, place, bytes);
}

/* Checks the message's own record and its blob's. A damaged blob is marked, for all messages that
 * refer to it. */
static bool is_ref_hit(const Walk *walk, Stream *stream, uint64_t seq, const MsgSlot *slot,
                       Slice subject) {
    BlobMsg msg;
    if (!blob_msg_of(stream, seq, slot, subject, &msg))
        return true;
    if (is_hit_at(walk, msg.place, msg.bytes))
        return true;
    BlobState state = blob_state(stream->js->blobs, msg.blob);
    if (!is_hit_at(walk, state.place, state.bytes))
        return false;
    blob_mark_damaged(stream->js->blobs, msg.blob, state.place);
    return true;
}

/* Damage to a frame hits all of its records. */
static bool is_hit_in_frame(Walk *walk, LogPosition frame) {
    if (walk->frame != frame)
        walk->is_frame_hit = is_hit_at(walk, frame, 0);
    walk->frame = frame;
    return walk->is_frame_hit;
}

static bool is_hit(Walk *walk, Stream *stream, uint64_t seq, const MsgSlot *slot) {
    if (slot->place & MSG_IN_HEAP || slot->size & (MSG_DAMAGED | MSG_UNSEEN) || !slot->subject)
        return false;
    if (!(slot->place & MSG_REF) && log_position_segment(slot->place) != walk->damage.file.number)
        return false;
    if (slot->place & MSG_FRAME)
        return is_hit_in_frame(walk, log_position_of_frame(slot->place));
    Slice subject = subject_entry_text(subject_index_entry(&stream->subjects, slot->subject));
    if (slot->place & MSG_REF)
        return is_ref_hit(walk, stream, seq, slot, subject);
    return is_hit_at(walk, slot->place, stream_record_bytes(subject.len, slot->size));
}

/* The cost in slots: a record in the damaged segment may need a checksum. */
static unsigned cost_of(const Walk *walk, const MsgSlot *slot) {
    bool is_near = log_position_segment(slot->place & ~MSG_REF) == walk->damage.file.number;
    return is_near ? 1 + (slot->size & MSG_LEN_MASK) / BYTES_PER_SLOT : 1;
}

typedef struct Check {
    Walk *walk;
    Stream *stream;
    unsigned budget;
    VEC(uint64_t) hits;
} Check;

static void find_hits(void *cookie) {
    Check *check = cookie;
    MsgScan scan;
    const MsgSlot *slot;
    uint64_t seq;
    msg_scan_up(&scan, check->stream->index, check->walk->seq);
    while (check->budget && (slot = msg_scan_next_up(&scan, &seq))) {
        unsigned cost = cost_of(check->walk, slot);
        check->budget -= cost < check->budget ? cost : check->budget;
        if (is_hit(check->walk, check->stream, seq, slot))
            vec_push(&check->hits, seq);
        check->walk->seq = seq + 1;
    }
}

/* Marks the hits after the scan, as the index must not change during it. A missing index block ends
 * the turn's budget. True: the stream is done. */
static bool check_stream(Walk *walk, Stream *stream, unsigned *budget) {
    Check check = {.walk = walk, .stream = stream, .budget = *budget};
    *budget = stream_index_try(stream, find_hits, &check) ? check.budget : 0;
    mark(walk, stream, check.hits.at, check.hits.len);
    vec_done(&check.hits);
    return *budget > 0;
}

/* ---- at a start ---- */

static bool is_lost(Stream *stream, LogPosition place, size_t bytes, const LostBytes *lost,
                    size_t count) {
    Record record;
    Shared *owner;
    size_t i = 0;
    while (i < count && (place < lost[i].at || place - lost[i].at >= lost[i].bytes))
        i++;
    if (i == count)
        return false;
    /* A record inside a damaged entry may still be whole. */
    Status status =
        log_reader_read(journal_reader(stream->js->journal), place, bytes, &record, &owner);
    if (status == OK)
        shared_unref(owner);
    return status == ERR_CORRUPT;
}

static bool is_message_lost(Stream *stream, uint64_t seq, const MsgSlot *slot,
                            const LostBytes *lost, size_t count) {
    if (slot->place & MSG_IN_HEAP || slot->size & (MSG_DAMAGED | MSG_UNSEEN) || !slot->subject)
        return false;
    if (slot->place & MSG_FRAME)
        return is_lost(stream, log_position_of_frame(slot->place), 0, lost, count);
    Slice subject = stream_slot_subject(stream, slot);
    if (!(slot->place & MSG_REF))
        return is_lost(stream, slot->place, stream_record_bytes(subject.len, slot->size), lost,
                       count);
    BlobMsg msg;
    if (!blob_msg_of(stream, seq, slot, subject, &msg))
        return true;
    BlobState state = blob_state(stream->js->blobs, msg.blob);
    return is_lost(stream, msg.place, msg.bytes, lost, count) ||
           is_lost(stream, state.place, state.bytes, lost, count);
}

void damage_mark_lost(Stream *stream, const LostBytes *lost, size_t count) {
    VEC(uint64_t) hits = {0};
    MsgScan scan;
    const MsgSlot *slot;
    uint64_t seq;
    msg_scan_up(&scan, stream->index, 0);
    while ((slot = msg_scan_next_up(&scan, &seq)))
        if (is_message_lost(stream, seq, slot, lost, count))
            vec_push(&hits, seq);
    for (size_t i = 0; i < hits.len; i++)
        (void)stream_mark_damaged(stream, hits.at[i]);
    vec_done(&hits);
}

/* ---- from stream to stream ---- */

static void end_stream(Walk *walk, Stream *stream) {
    if (stream && walk->hits) {
        advise(walk, stream);
        walk->messages += walk->hits;
        walk->streams++;
    }
    walk->group = walk->hits = 0;
    buf_clear(&walk->seqs);
}

static void arrive(Worker *here, Mail *mail);

static void continue_walk(Task *task) {
    Walk *walk = CONTAINER_OF(task, Walk, task);
    Worker *here = walk->here;
    unsigned budget = SLOTS_PER_TURN;
    while (walk->group || walk->groups.len) {
        if (!walk->group) {
            walk->group = vec_pop(&walk->groups);
            walk->seq = 1;
            budget -= budget > 0;
        }
        Stream *stream = map64_get(&here->jetstream->streams, walk->group);
        bool is_done = !stream || stream->group.is_memory || stream_index_is_lost(stream) ||
                       check_stream(walk, stream, &budget);
        if (is_done)
            end_stream(walk, stream);
        if (budget == 0) {
            worker_run_next_turn(here, task);
            return;
        }
    }
    Worker *next = here->index + 1 < here->count ? here->all[here->index + 1] : here->all[0];
    walk->here = NULL;
    walk->mail.arrive = arrive;
    worker_post(here, next, &walk->mail);
}

/* The stream writes a new index file at the next checkpoint. */
static void take_index_file_damage(Walk *walk, Worker *here) {
    Stream *stream = map64_get(&here->jetstream->streams, walk->damage.file.group);
    const IndexStack *stack = stream ? subject_index_stack(&stream->subjects) : NULL;
    const uint64_t generation = walk->damage.file.number;

    if (!stack || !index_stack_has_file(stack, generation))
        return;
    stream->group.wants_index_file = true;
    if (!stream->parts->damaged_index_file || generation < stream->parts->damaged_index_file)
        stream->parts->damaged_index_file = generation;
}

static void begin_here(Walk *walk, Worker *here) {
    uint64_t group;
    void *value;
    walk->here = here;
    for (size_t at = 0; map64_next(&here->jetstream->streams, &at, &group, &value);)
        vec_push(&walk->groups, group);
    task_init(&walk->task, continue_walk);
    worker_run_next_turn(here, &walk->task);
}

/* ---- from worker to worker ---- */

static void on_home(Worker *here, Mail *mail) {
    Walk *walk = (Walk *)mail;
    if (walk->damage.file.kind == SCRUB_SEGMENT) {
        begin_here(walk, here);
        return;
    }
    take_index_file_damage(walk, here);
    walk->mail.arrive = arrive;
    worker_post(here, here->all[0], &walk->mail);
}

static void end_walk(Walk *walk) {
    DamageWatch *watch = walk->watch;
    const ScrubDamage *damage = &walk->damage;
    JournalStore *store = watch->first->store;
    bool is_segment = damage->file.kind == SCRUB_SEGMENT;
    LogPosition end = log_position_of(damage->file.number, damage->offset + damage->bytes);
    /* Checkpoints save what memory still knows: the state that came from the damaged entries, and
     * the new marks. */
    if (!is_segment || walk->messages || end > log_floor(journal_log(watch->first->journal)))
        journal_request_checkpoints(store);
    if (is_segment) {
        LOG_WARNING("streams were checked for corrupt messages",
                    "segment=%llu offset=%llu streams=%llu messages=%llu",
                    (unsigned long long)damage->file.number, (unsigned long long)damage->offset,
                    (unsigned long long)walk->streams, (unsigned long long)walk->messages);
        journal_clean_corrupt_segment(store, damage->file.number);
    }
    watch->under_way = NULL;
    walk_free(walk);
    start_next(watch);
}

static void arrive(Worker *here, Mail *mail) {
    if (here->index == 0)
        end_walk((Walk *)mail);
    else
        on_home(here, mail);
}

static void start_next(DamageWatch *watch) {
    Worker *home = watch->first->home;
    Link *link = list_pop_front(&watch->waiting);
    if (!link)
        return;
    Walk *walk = CONTAINER_OF(link, Walk, link);
    watch->under_way = walk;
    walk->mail.arrive = on_home;
    bool is_segment = walk->damage.file.kind == SCRUB_SEGMENT;
    Worker *to = is_segment ? home : jetstream_home_of(home, (uint32_t)walk->damage.file.group);
    worker_post(home, to, &walk->mail);
}

static size_t count_waiting(const DamageWatch *watch) {
    size_t n = 0;
    LIST_FOR_EACH(link, &watch->waiting) {
        n++;
    }
    return n;
}

static void on_damage(void *cookie, const ScrubDamage *damage) {
    DamageWatch *watch = cookie;
    if (count_waiting(watch) >= WALKS_MAX)
        return;
    Walk *walk = mem_zalloc(sizeof *walk);
    walk->watch = watch;
    walk->damage = *damage;
    if (damage->content)
        (void)shared_ref(damage->content);
    task_init(&walk->task, continue_walk);
    link_init(&walk->link);
    list_push_back(&watch->waiting, &walk->link);
    if (!watch->under_way)
        start_next(watch);
}

DamageWatch *damage_watch_new(JetStream *first) {
    DamageWatch *watch = mem_zalloc(sizeof *watch);
    watch->first = first;
    list_init(&watch->waiting);
    journal_on_damage(first->store, on_damage, watch);
    return watch;
}

void damage_watch_free(DamageWatch *watch) {
    if (!watch)
        return;
    if (watch->under_way)
        walk_free(watch->under_way);
    for (Link *link; (link = list_pop_front(&watch->waiting));)
        walk_free(CONTAINER_OF(link, Walk, link));
    mem_free(watch);
}
