/* A stream's logged consumers in its checkpoint.
 *
 *   u8 version (3) | varint count, then for each, in any order:
 *     text name | varint created | text config (JSON) | u8 flags | varint delivered dseq, sseq |
 *     varint floor dseq, sseq | varint initial_upto | varint consumed_sseq |
 *     varint n pending: (sseq - previous, dseq, deliveries, from version 3 on: time of delivery -
 *       previous, zigzag) |
 *     varint n that have reached max_deliver: (sseq - previous, dseq) |
 *     from version 2 on: varint n delayed: (sseq - previous, when it is due)
 *
 * text is a varint length and bytes; times are wall time in ns, 0 = not known. All deliveries of a
 * turn have one time, so that most take a byte. The state has deliveries that are not yet in the
 * log: applying them again does no harm. */
#include "base/limits.h"
#include "base/log.h"
#include "base/varint.h"
#include "stream/consumer/consumer.h"
#include "stream/consumer/consumer_put.h"
#include "stream/consumer/hosting_private.h"
#include "stream/index/packed.h"

enum { STATE_VERSION = 3, VERSION_TIMED = 3, VERSION_DELAYED = 2, VERSION_FIRST = 1 };

enum {
    FLAG_INITIAL = 1,
    FLAG_INITIAL_OVER = 2, /* nothing up to initial_upto is left */
};

static void write_text(Buf *out, Slice text) {
    varint_write(out, text.len);
    buf_append(out, text);
}

static void write_pending(Buf *out, const RestoredPending *entry, const RestoredPending *before) {
    varint_write(out, entry->sseq - before->sseq);
    varint_write(out, entry->dseq);
    varint_write(out, entry->deliveries);
    packed_write_i64(out,
                     (int64_t)((uint64_t)entry->delivered_ns - (uint64_t)before->delivered_ns));
}

/* The time of delivery says nothing about a message that is delayed. */
static void save_pending(const Consumer *consumer, int64_t wall_ns, Buf *out) {
    const Pending *pending = consumer->acks ? &consumer->acks->pending : NULL;
    RestoredPending before = {0};
    varint_write(out, consumer_pending_count(consumer));
    for (const PendingEntry *entry = pending ? pending_above(pending, 0) : NULL; entry;
         entry = pending_above(pending, entry->sseq)) {
        RestoredPending now = {entry->sseq, entry->dseq, entry->deliveries, before.delivered_ns};
        if (!(entry->flags & PENDING_DELAYED))
            now.delivered_ns = consumer_delivered_at(consumer, entry, wall_ns);
        write_pending(out, &now, &before);
        before = now;
    }
}

static void save_delayed(const Consumer *consumer, int64_t wall_ns, Buf *out) {
    const Pending *pending = consumer->acks ? &consumer->acks->pending : NULL;
    uint64_t before = 0, count = 0;
    for (const PendingEntry *entry = pending ? pending_above(pending, 0) : NULL; entry;
         entry = pending_above(pending, entry->sseq))
        count += (entry->flags & PENDING_DELAYED) != 0;
    varint_write(out, count);
    for (const PendingEntry *entry = count ? pending_above(pending, 0) : NULL; entry;
         entry = pending_above(pending, entry->sseq)) {
        if (!(entry->flags & PENDING_DELAYED))
            continue;
        varint_write(out, entry->sseq - before);
        varint_write(out, consumer_delayed_until(consumer, entry, wall_ns));
        before = entry->sseq;
    }
}

static void save_numbers(const Consumer *consumer, Buf *out) {
    const Acks *acks = consumer->acks;
    SeqPair floor = consumer_tracks_acks(consumer) ? consumer->floor : consumer->delivered;
    int64_t wall_ns = stream_delay_clock(consumer_stream(consumer));
    buf_append_char(out, consumer->is_initial ? FLAG_INITIAL : FLAG_INITIAL_OVER);
    varint_write(out, consumer->delivered.dseq);
    varint_write(out, consumer->delivered.sseq);
    varint_write(out, floor.dseq);
    varint_write(out, floor.sseq);
    varint_write(out, consumer->initial_upto);
    varint_write(out, consumer->delta ? consumer->delta->consumed_sseq : 0);
    save_pending(consumer, wall_ns, out);
    uint64_t before = 0;
    varint_write(out, acks ? acks->max_delivered.len : 0);
    for (const MaxDelivered *entry = acks ? max_delivered_above(&acks->max_delivered, 0) : NULL;
         entry; entry = max_delivered_next(&acks->max_delivered, entry)) {
        varint_write(out, entry->sseq - before);
        varint_write(out, entry->dseq);
        before = entry->sseq;
    }
    save_delayed(consumer, wall_ns, out);
}

void consumer_save_positions(const Consumer *consumer, Buf *out) {
    save_numbers(consumer, out);
}

static void consumer_save(const Consumer *consumer, Buf *out) {
    ConsumerConfig config = consumer_whole_config(consumer);
    Buf json = {0};
    consumer_config_write(&json, &config, false);
    write_text(out, consumer_name(consumer));
    varint_write(out, (uint64_t)consumer->created_ns);
    write_text(out, buf_slice(&json));
    buf_done(&json);
    save_numbers(consumer, out);
}

/* Archives have no delays: such a message seems to have been delivered later, in its future. */
static void write_restored_delays(Buf *out, const RestoredConsumer *from) {
    uint64_t before = 0, count = 0;
    for (size_t i = 0; i < from->pending_count; i++)
        count += from->pending[i].delivered_ns > from->now_ns;
    varint_write(out, count);
    for (size_t i = 0; i < from->pending_count; i++) {
        const RestoredPending *entry = &from->pending[i];
        if (entry->delivered_ns <= from->now_ns)
            continue;
        varint_write(out, entry->sseq - before);
        varint_write(out, (uint64_t)entry->delivered_ns +
                              (uint64_t)consumer_wait_of(from->config, entry->deliveries));
        before = entry->sseq;
    }
}

void consumer_restore_write(Buf *out, const RestoredConsumer *from) {
    Buf json = {0};
    consumer_config_write(&json, from->config, false);
    buf_append_char(out, STATE_VERSION);
    write_text(out, from->name);
    varint_write(out, (uint64_t)from->created_ns);
    write_text(out, buf_slice(&json));
    buf_done(&json);
    buf_append_char(out, 0);
    varint_write(out, from->delivered_dseq);
    varint_write(out, from->delivered_sseq);
    varint_write(out, from->floor_dseq);
    varint_write(out, from->floor_sseq);
    varint_write(out, 0);
    varint_write(out, from->delivered_sseq);
    varint_write(out, from->pending_count);
    for (size_t i = 0; i < from->pending_count; i++)
        write_pending(out, &from->pending[i], i ? &from->pending[i - 1] : &(RestoredPending){0});
    varint_write(out, from->given_up_count);
    for (size_t i = 0; i < from->given_up_count; i++) {
        varint_write(out, from->given_up[i] - (i ? from->given_up[i - 1] : 0));
        varint_write(out, from->floor_dseq); /* archives do not have its own */
    }
    write_restored_delays(out, from);
}

void consumer_set_save(const ConsumerSet *set, Buf *out) {
    Consumer **consumers = mem_alloc((set->all.len + 1) * sizeof *consumers);
    size_t n = 0;
    for (size_t i = 0; i < set->all.len; i++)
        if (set->all.at[i]->is_logged)
            consumers[n++] = set->all.at[i];
    consumer_sort(consumers, n);
    buf_append_char(out, STATE_VERSION);
    varint_write(out, n);
    for (size_t i = 0; i < n; i++)
        consumer_save(consumers[i], out);
    mem_free(consumers);
}

static void begin_logging(Consumer *consumer) {
    consumer->is_logged = true;
    if (consumer->ack_policy == ACK_NONE)
        consumer_need_delta(consumer);
}

bool consumer_set_log_more(ConsumerSet *set) {
    bool replay_may_differ = false;
    for (size_t i = 0; i < set->all.len; i++) {
        Consumer *consumer = set->all.at[i];
        const ConsumerConfig config = consumer_whole_config(consumer);
        consumer_log_flush(consumer); /* a copy of the set must have nothing that no entry tells */
        replay_may_differ |= consumer_pending_count(consumer) > 0;
        if (consumer->is_logged || !consumer_set_logs(set, &config))
            continue;
        begin_logging(consumer);
        replay_may_differ = true;
    }
    return replay_may_differ;
}

void consumer_enter_log(Consumer *consumer) {
    Buf state = {0};
    if (consumer->is_logged && !consumer->is_state_refused)
        return;
    consumer->is_state_refused = false;
    consumer_log_flush(consumer);
    begin_logging(consumer);
    buf_append_char(&state, STATE_VERSION);
    consumer_save(consumer, &state);
    stream_propose_consumer(consumer_stream(consumer),
                            &(ConsumerProposal){.type = RECORD_CONSUMER_RESTORE,
                                                .name = consumer_name(consumer),
                                                .payload = buf_slice(&state)});
    buf_done(&state);
}

/* A memory stream without replicas has no log. Its consumers without acks only get the delta that
 * tells the stream what they have consumed. */
void consumer_set_log_all(ConsumerSet *set) {
    for (size_t i = 0; i < set->all.len; i++) {
        Consumer *consumer = set->all.at[i];
        if (consumer->stub &&
            (consumer->stub->is_reserved || hosting_state_of(consumer) == HOST_DELETED))
            continue;
        if (consumer->stub) /* its host drops it when the entry comes */
            hosting_take_for_log(consumer);
        if (!set->stream->group.is_memory)
            consumer_enter_log(consumer);
        else if (consumer->ack_policy == ACK_NONE)
            consumer_need_delta(consumer);
    }
}

/* The consumers are written where they stay: behind the start of the stream's state and a head that
 * is guessed. They move at the end only if the true head has another length. */
typedef struct ConsumerSaving {
    Buf bytes;
    size_t head_at, head_len; /* in bytes */
    uint64_t count;
    size_t at; /* in set->all: those before it are saved */
} ConsumerSaving;

enum { USUAL_CONSUMER_BYTES = 256 };

/* The length of the packed slice, and what precedes the consumers in it. */
static void write_head(Buf *out, uint64_t count, size_t consumers_len) {
    Buf start = {0};
    buf_append_char(&start, STATE_VERSION);
    varint_write(&start, count);
    packed_write_u64(out, start.len + consumers_len);
    buf_append(out, buf_slice(&start));
    buf_done(&start);
}

void consumer_set_save_begin(ConsumerSet *set, Buf *state) {
    ASSERT(set->saving == NULL);
    ConsumerSaving *saving = set->saving = mem_alloc(sizeof *saving);
    const size_t guess = set->all.len * USUAL_CONSUMER_BYTES;
    *saving = (ConsumerSaving){.bytes = *state, .head_at = state->len};
    *state = (Buf){0};
    write_head(&saving->bytes, set->all.len, guess);
    saving->head_len = saving->bytes.len - saving->head_at;
    (void)buf_reserve(&saving->bytes, guess); /* growing may copy all that it has */
    set->save_round++;
}

void consumer_save_early(Consumer *consumer) {
    ConsumerSet *set = consumer->set;
    if (!consumer->is_logged || consumer->saved_in == set->save_round)
        return;
    consumer->saved_in = set->save_round;
    consumer_save(consumer, &set->saving->bytes);
    set->saving->count++;
}

bool consumer_set_save_one(ConsumerSet *set) {
    if (set->saving->at >= set->all.len)
        return false;
    consumer_save_early(set->all.at[set->saving->at++]);
    return true;
}

static void correct_head(ConsumerSaving *saving) {
    Buf *bytes = &saving->bytes, head = {0};
    const size_t consumers_len = bytes->len - saving->head_at - saving->head_len;
    write_head(&head, saving->count, consumers_len);
    (void)buf_reserve(bytes, head.len);
    char *at = bytes->ptr + saving->head_at;
    if (head.len != saving->head_len)
        memmove(at + head.len, at + saving->head_len, consumers_len);
    memcpy(at, head.ptr, head.len);
    bytes->len = saving->head_at + head.len + consumers_len;
    buf_done(&head);
}

void consumer_set_save_end(ConsumerSet *set, Buf *out) {
    ConsumerSaving *saving = set->saving;
    if (out) {
        ASSERT(out->ptr == NULL);
        correct_head(saving);
        *out = saving->bytes;
        saving->bytes = (Buf){0};
    }
    buf_done(&saving->bytes);
    mem_free(saving);
    set->saving = NULL;
}

static Status read_text(Slice *rest, Slice *out_text) {
    uint64_t len;
    if (varint_read(rest, &len) != OK || len > rest->len)
        return ERR_CORRUPT;
    *out_text = slice_first(*rest, len);
    *rest = slice_from_at(*rest, len);
    return OK;
}

static Status read_numbers(Slice *rest, uint64_t *numbers, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (varint_read(rest, &numbers[i]) != OK)
            return ERR_CORRUPT;
    return OK;
}

static Status load_pending(Consumer *consumer, Slice *rest, int version) {
    uint64_t count, fields[3], sseq = 0, time_ns = 0;
    int64_t later_ns = 0;
    if (varint_read(rest, &count) != OK)
        return ERR_CORRUPT;
    for (; count > 0; count--) {
        if (read_numbers(rest, fields, 3) != OK || fields[0] == 0 ||
            fields[0] > UINT64_MAX - sseq || fields[2] == 0 || fields[2] > UINT32_MAX ||
            (version >= VERSION_TIMED && !packed_read_i64(rest, &later_ns)))
            return ERR_CORRUPT;
        sseq += fields[0];
        time_ns += (uint64_t)later_ns;
        Acks *acks = consumer_need_acks(consumer);
        pending_add(&acks->pending, sseq, fields[1], (uint32_t)fields[2], time_ns);
        acks->redelivered += fields[2] > 1;
    }
    return OK;
}

static Status load_max_delivered(Consumer *consumer, Slice *rest) {
    uint64_t count, fields[2], sseq = 0;
    if (varint_read(rest, &count) != OK)
        return ERR_CORRUPT;
    for (; count > 0; count--) {
        if (read_numbers(rest, fields, 2) != OK || fields[0] == 0 || fields[0] > UINT64_MAX - sseq)
            return ERR_CORRUPT;
        sseq += fields[0];
        max_delivered_add(&consumer_need_acks(consumer)->max_delivered, sseq, fields[1]);
    }
    return OK;
}

static Status load_delayed(Consumer *consumer, Slice *rest) {
    uint64_t count, fields[2], sseq = 0;
    if (varint_read(rest, &count) != OK)
        return ERR_CORRUPT;
    for (; count > 0; count--) {
        if (read_numbers(rest, fields, 2) != OK || fields[0] == 0 || fields[0] > UINT64_MAX - sseq)
            return ERR_CORRUPT;
        sseq += fields[0];
        Acks *acks = consumer_need_acks(consumer);
        PendingEntry *entry = pending_find(&acks->pending, sseq);
        if (entry == NULL || fields[1] == 0)
            return ERR_CORRUPT;
        pending_set_due(&acks->pending, entry, fields[1]);
        entry->flags |= PENDING_DELAYED;
    }
    return OK;
}

static Status load_numbers(Consumer *consumer, Slice *rest, int version) {
    enum {
        DELIVERED_DSEQ,
        DELIVERED_SSEQ,
        FLOOR_DSEQ,
        FLOOR_SSEQ,
        INITIAL_UPTO,
        CONSUMED,
        NUMBERS
    };
    uint64_t numbers[NUMBERS];
    if (rest->len == 0)
        return ERR_CORRUPT;
    const int flags = (uint8_t)rest->ptr[0];
    consumer->is_initial = flags & FLAG_INITIAL;
    *rest = slice_from_at(*rest, 1);
    if (read_numbers(rest, numbers, NUMBERS) != OK || numbers[DELIVERED_SSEQ] == UINT64_MAX)
        return ERR_CORRUPT;
    consumer->delivered = (SeqPair){numbers[DELIVERED_DSEQ], numbers[DELIVERED_SSEQ]};
    consumer->floor = (SeqPair){numbers[FLOOR_DSEQ], numbers[FLOOR_SSEQ]};
    consumer->next_seq = consumer->delivered.sseq + 1;
    consumer->initial_upto = flags & (FLAG_INITIAL | FLAG_INITIAL_OVER) ? numbers[INITIAL_UPTO] : 0;
    if (consumer->delta)
        consumer->delta->consumed_sseq = numbers[CONSUMED];
    Status status = load_pending(consumer, rest, version);
    if (status == OK)
        status = load_max_delivered(consumer, rest);
    return status == OK && version >= VERSION_DELAYED ? load_delayed(consumer, rest) : status;
}

Status consumer_load_positions(Consumer *consumer, Slice saved) {
    ASSERT(!consumer->is_started);
    consumer_will_change(consumer);
    consumer_forget_acks(consumer);
    return load_numbers(consumer, &saved, STATE_VERSION);
}

static void note_loaded(Consumer *consumer) {
    consumer_note_lagging(consumer);
    if (consumer->filters && consumer_stream(consumer)->is_replicated) /* it may never start */
        consumer_doubt_filters(consumer);
}

/* is_restore: from an archive, where consumers that the log does not keep are too. */
static Status load_one(ConsumerSet *set, Slice *rest, int version, bool is_restore,
                       bool is_recovery) {
    Slice name, json;
    uint64_t created;
    ConsumerConfig *config;
    if (read_text(rest, &name) != OK || varint_read(rest, &created) != OK ||
        read_text(rest, &json) != OK || name.len == 0 || name.len > LIMIT_NAME_BYTES ||
        consumer_set_find(set, name))
        return ERR_CORRUPT;
    Status status = consumer_config_parse_stored(json, &config);
    if (status != OK)
        return status;
    bool is_logged = !is_restore || consumer_set_logs(set, config);
    if (!is_logged && is_recovery) {
        consumer_config_free(config);
        return OK;
    }
    Consumer *consumer =
        consumer_new(set, config, &(ConsumerCreation){name, is_logged, (int64_t)created, NULL});
    if (is_restore && consumer_set_enrolls(set, config))
        consumer_set_propose_put(set, PUT_CREATE, name, config, (int64_t)created, NULL);
    consumer_config_free(config);
    status = load_numbers(consumer, rest, version);
    if (status != OK && is_restore)
        consumer_free(consumer);
    else
        note_loaded(consumer);
    return status;
}

static bool is_known(Slice saved) {
    return saved.len && saved.ptr[0] >= VERSION_FIRST && saved.ptr[0] <= STATE_VERSION;
}

void consumer_set_apply_restore(ConsumerSet *set, const Record *record, bool is_recovery) {
    Slice rest = slice_from_at(record->payload, 1);
    Status status = ERR_VERSION;
    bool is_of_archive = record->subject.len == 0;
    if (!is_of_archive && consumer_set_find(set, record->subject))
        return; /* this set has proposed it, or a checkpoint had it */
    if (is_known(record->payload))
        status = load_one(set, &rest, record->payload.ptr[0], is_of_archive, is_recovery);
    if (status != OK)
        LOG_ERR("invalid consumer is not restored",
                "account=%.*s stream=%.*s status=%s "
                "next=\"no message is lost; create the consumer again\"",
                SLICE_ARG(account_name(set->stream->account)), SLICE_ARG(stream_name(set->stream)),
                status_text(status));
}

Status consumer_set_load(ConsumerSet *set, Slice saved) {
    uint64_t count;
    if (saved.len == 0)
        return ERR_CORRUPT;
    if (!is_known(saved))
        return ERR_VERSION;
    Slice rest = slice_from_at(saved, 1);
    if (varint_read(&rest, &count) != OK)
        return ERR_CORRUPT;
    for (; count > 0; count--) {
        Status status = load_one(set, &rest, saved.ptr[0], false, true);
        if (status != OK)
            return status;
    }
    return rest.len == 0 ? OK : ERR_CORRUPT;
}

/* Positions and acks are saved and loaded, so a copy begins as it would after a restart. */
void consumer_copy_into(ConsumerSet *copy, Consumer *original, Buf *scratch) {
    if (!original->is_started) /* else it is settled, and its deadlines are no wall times */
        consumer_settle_pending(original);
    if (!original->is_logged)
        return;
    buf_clear(scratch);
    save_numbers(original, scratch);
    Consumer *consumer = consumer_new_copy(copy, original);
    Slice rest = buf_slice(scratch);
    Status status = load_numbers(consumer, &rest, STATE_VERSION);
    ASSERT(status == OK);
    note_loaded(consumer);
}
