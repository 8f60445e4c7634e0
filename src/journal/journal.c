#include "journal/journal.h"

#include <string.h>

#include "base/mem.h"
#include "journal/group_share.h"
#include "journal/journal_private.h"
#include "journal/maintenance/index_watch.h"
#include "journal/raft/replica_private.h"

enum { SCRATCH_BYTES = 16 * 1024, HAND_OVER_BYTES = 64 * 1024, LARGE_BYTES = 32 * 1024 };
/* A full batch leaves room for a usual note of outcomes, which then needs no larger buffer. */
enum { NOTE_BYTES = 128 };

/* Before each context's data, which is padded to 8 bytes. */
typedef struct ProposalHead {
    JournalGroup *group; /* NULL: it left */
    void *pointer;
    uint32_t data_len;
    uint8_t kind, why; /* why: of a refusal */
} ProposalHead;

static void on_turn(TurnHook *hook);
static void on_more(Task *task);
static void hand_over(Journal *journal, BatchKind kind);
static void on_written(JournalBatch *batch);
static void recycle(JournalBatch *batch);

void journal_init(Journal *journal, JournalStore *store, Worker *home, uint64_t cache_bytes) {
    *journal = (Journal){.home = home, .store = store, .deliver_upto = JOURNAL_ENTRIES_PER_TURN};
    journal->batch_bytes_max = log_segment_bytes(store->log) / 2;
    if (journal->batch_bytes_max > JOURNAL_BATCH_BYTES_MAX)
        journal->batch_bytes_max = JOURNAL_BATCH_BYTES_MAX;
    list_init(&journal->groups);
    list_init(&journal->pauses);
    list_init(&journal->backlogs);
    list_init(&journal->index_reads);
    list_init(&journal->in_flight);
    list_init(&journal->ready);
    list_init(&journal->unused);
    list_init(&journal->replicas);
    list_init(&journal->replicas_gone);
    list_init(&journal->due);
    list_init(&journal->queued_fetches);
    list_init(&journal->ticks.awake);
    list_init(&journal->ticks.queued);
    journal->ticks.window = REPLICA_WINDOW;
    list_init(&journal->writing);
    journal_snapshots_init(journal);
    journal->forecasts = forecasts_new();
    journal->reader = log_reader_new(store->log, home, cache_bytes);
    task_init(&journal->more, on_more);
    journal->hook.run = on_turn;
    worker_add_hook(home, &journal->hook);
    home->journal = journal;
}

static void batch_free(JournalBatch *batch) {
    shared_unref(batch->log.bytes);
    buf_done(&batch->contexts);
    mem_free(batch);
}

static void free_batches(List *list) {
    for (Link *link; (link = list_pop_front(list)) != NULL;)
        batch_free(CONTAINER_OF(link, JournalBatch, link));
}

void journal_done(Journal *journal) {
    for (int kind = 0; kind < BATCH_KINDS; kind++) {
        if (journal->open[kind])
            batch_free(journal->open[kind]);
        shared_unref(journal->scratch[kind]);
    }
    journal_free_backlogs(journal);
    journal_free_index_reads(journal);
    replicas_done(journal);
    journal_snapshots_done(journal);
    free_batches(&journal->in_flight);
    free_batches(&journal->ready);
    free_batches(&journal->unused);
    outcomes_done(&journal->outcomes);
    map64_done(&journal->offline);
    forecasts_free(journal->forecasts);
    log_reader_free(journal->reader);
    list_remove(&journal->hook.link);
    if (journal->home->journal == journal)
        journal->home->journal = NULL;
}

LogReader *journal_reader(Journal *journal) {
    return journal->reader;
}

Log *journal_log(Journal *journal) {
    return journal->store->log;
}

Status journal_health(const Journal *journal) {
    const Log *log = journal->store->log;
    if (log_is_failed(log))
        return ERR_IO;
    return store_space_is_full(journal->store->space) ? ERR_FULL : OK;
}

void journal_add_group(Journal *journal, JournalGroup *group) {
    ASSERT_HOME(journal);
    ASSERT(group->home == journal->home);
    list_push_back(&journal->groups, &group->link);
}

/* --- appending --- */

/* Sizes a batch by the previous one, so that a busy worker's batches need not grow. */
static size_t first_bytes(const Journal *journal, BatchKind kind) {
    size_t like_last = journal->len_last[kind] + journal->len_last[kind] / 8;
    if (like_last > JOURNAL_BATCH_BYTES_MAX)
        return JOURNAL_BATCH_BYTES_MAX;
    return like_last > SCRATCH_BYTES ? like_last : SCRATCH_BYTES;
}

static JournalBatch *open_batch(Journal *journal, BatchKind kind) {
    Link *link = list_pop_front(&journal->unused);
    JournalBatch *batch;
    if (link) {
        batch = CONTAINER_OF(link, JournalBatch, link);
    } else {
        batch = mem_zalloc(sizeof *batch);
        link_init(&batch->link);
    }
    batch->journal = journal;
    batch->kind = kind;
    batch->log.home = journal->home;
    batch->log.source = &journal->source;
    batch->log.refusals_seen = journal->refusals_seen;
    if (journal->scratch[kind] == NULL)
        journal->scratch[kind] = shared_new(first_bytes(journal, kind));
    batch->log.bytes = journal->scratch[kind];
    journal->scratch[kind] = NULL;
    journal->open[kind] = batch;
    return batch;
}

/* More large records usually follow the first, so the batch then grows to its maximum at once.
 * Untouched pages cost no memory. Only a note can follow a record beyond that maximum, and a
 * doubled block would get pages of its own from the system each time. */
static void grow(JournalBatch *batch, size_t more) {
    size_t cap = shared_len(batch->log.bytes) * 2;
    if (more >= LARGE_BYTES && cap < JOURNAL_BATCH_BYTES_MAX && batch->kind == BATCH_LOG)
        cap = JOURNAL_BATCH_BYTES_MAX;
    if (more > JOURNAL_BATCH_BYTES_MAX)
        cap = batch->log.len + more + NOTE_BYTES;
    while (cap < batch->log.len + more)
        cap *= 2;
    Shared *grown = shared_new(cap);
    memcpy(shared_bytes(grown), shared_bytes(batch->log.bytes), batch->log.len);
    shared_unref(batch->log.bytes);
    batch->log.bytes = grown;
}

static char *reserve(Journal *journal, BatchKind kind, size_t bytes) {
    size_t max = kind == BATCH_LOG ? journal->batch_bytes_max : JOURNAL_MEMORY_BATCH_BYTES_MAX;
    JournalBatch *batch = journal->open[kind];
    if (batch && batch->log.len + bytes + NOTE_BYTES > max) {
        hand_over(journal, kind);
        batch = NULL;
    }
    if (batch == NULL)
        batch = open_batch(journal, kind);
    if (batch->log.len + bytes > shared_len(batch->log.bytes))
        grow(batch, bytes);
    return shared_bytes(batch->log.bytes) + batch->log.len;
}

static void push_context(Buf *contexts, JournalGroup *group, const ProposalContext *context,
                         Status why) {
    size_t data_len = context ? context->data.len : 0;
    size_t bytes = sizeof(ProposalHead) + ((data_len + 7) & ~(size_t)7);
    char *to = buf_reserve(contexts, bytes);
    ProposalHead head = {
        .group = group,
        .pointer = context ? context->pointer : NULL,
        .data_len = (uint32_t)data_len,
        .kind = context ? context->kind : 0,
        .why = (uint8_t)why,
    };
    memcpy(to, &head, sizeof head);
    if (data_len)
        memcpy(to + sizeof head, context->data.ptr, data_len);
    contexts->len += bytes;
}

/* Why an entry cannot even be submitted. */
static Status refusal(Journal *journal, const JournalGroup *group, const Record *draft,
                      bool is_small) {
    if (draft->subject.len > UINT16_MAX ||
        RECORD_HEADER_BYTES + draft->subject.len + draft->headers.len + draft->payload.len >
            RECORD_BYTES_MAX)
        return ERR_FULL;
    if (group->is_retired)
        return ERR_CLOSED;
    if (group->offline)
        return ERR_DENIED;
    if (group->is_memory)
        return OK;
    const Log *log = journal->store->log;
    if (log_is_failed(log) || journal->is_refusing || journal->refused != 0)
        return ERR_IO;
    const bool is_admitted = store_space_admits(journal->store->space, draft, is_small);
    if (is_small)
        return is_admitted ? OK : ERR_FULL;
    journal->lacks_room |= !is_admitted;
    return journal->lacks_room ? ERR_FULL : OK;
}

/* For the heads of a block, and of the note in which a snapshot sends an entry. */
enum { HEADS_BYTES = 1024 };

static bool fits_segment(const Journal *journal, const Record *draft) {
    return record_bytes(draft) + HEADS_BYTES <= log_segment_bytes(journal->store->log);
}

/* record has its index. */
static void write_record(Journal *journal, JournalGroup *group, const Record *record,
                         const ProposalContext *context, BatchKind kind, Status why) {
    group->in_flight++;
    size_t bytes = record_bytes(record);
    record_write(record, reserve(journal, kind, bytes));
    JournalBatch *batch = journal->open[kind];
    batch->log.len += bytes;
    batch->log.record_count++;
    batch->log.needs_sync |= record_type_needs_sync(record->type);
    push_context(&batch->contexts, group, context, why);
    if (why == ERR_IO) {
        batch->refused++;
        journal->refused++;
    }
}

void journal_refuse(Journal *journal, JournalGroup *group, const Record *draft,
                    const ProposalContext *context, Status why) {
    Record record = *draft;
    record.group = group->id;
    record.term = 0;
    record.index = 0;
    if (record_bytes(&record) > RECORD_BYTES_MAX || record.subject.len > UINT16_MAX)
        record.subject = record.headers = record.payload = (Slice){0};
    write_record(journal, group, &record, context, BATCH_REFUSED, why);
}

static void tell_appended(JournalGroup *group, const Record *draft) {
    if (group->ops->appended && journal_notes_outcomes(group))
        group->ops->appended(group, draft);
}

void journal_append(Journal *journal, JournalGroup *group, const Record *draft,
                    const ProposalContext *context, bool is_small) {
    ASSERT_HOME(journal);
    if (__builtin_expect(group->pause != NULL, 0)) {
        journal_keep_held(journal, group, draft, context, is_small, false);
        return;
    }
    Status why = refusal(journal, group, draft, is_small);
    if (__builtin_expect(group->replica != NULL, 0)) {
        if (why == OK && !fits_segment(journal, draft))
            why = ERR_FULL; /* a refusal by the log would cost the replica its lead */
        if (why == OK && !is_small && replica_majority_refuses(group->replica, draft))
            why = ERR_FULL;
        if (why == OK && replica_takes(group->replica)) {
            group_share_note(journal, group, draft);
            replica_append(group->replica, draft, context);
            tell_appended(group, draft);
        } else {
            journal_refuse(journal, group, draft, context, why == OK ? ERR_LEAD_LOST : why);
        }
        return;
    }
    if (__builtin_expect(why != OK, 0)) {
        journal_refuse(journal, group, draft, context, why);
        return;
    }
    Record record = *draft;
    record.group = group->id;
    record.term = 0;
    record.index = ++group->index_last;
    group_share_note(journal, group, draft);
    write_record(journal, group, &record, context, group->is_memory ? BATCH_MEMORY : BATCH_LOG, OK);
    tell_appended(group, draft);
}

void journal_note(Journal *journal, JournalGroup *group, const Record *draft,
                  const ProposalContext *context, bool is_small) {
    /* It may be a replica when it is released. The notes of a replica pass a lock. */
    if (group->pause != NULL && (group->replica == NULL || journal_is_paused(group))) {
        journal_keep_held(journal, group, draft, context, is_small, true);
        return;
    }
    if (group->replica == NULL) {
        journal_append(journal, group, draft, context, is_small);
        return;
    }
    Status why = refusal(journal, group, draft, is_small);
    if (why != OK) {
        journal_refuse(journal, group, draft, context, why);
        return;
    }
    Record record = *draft;
    record.group = group->id;
    record.term = 0;
    record.index = 0;
    write_record(journal, group, &record, context, BATCH_LOG, OK);
}

char *journal_reserve(Journal *journal, JournalGroup *group, size_t bytes, uint32_t count,
                      uint32_t *out_at) {
    char *to = reserve(journal, BATCH_LOG, bytes);
    JournalBatch *batch = journal->open[BATCH_LOG];
    *out_at = (uint32_t)batch->log.len;
    batch->log.len += bytes;
    batch->log.record_count += count;
    ProposalHead *heads = (void *)buf_reserve(&batch->contexts, count * sizeof *heads);
    for (uint32_t i = 0; i < count; i++)
        heads[i] = (ProposalHead){.group = group, .why = OK};
    batch->contexts.len += count * sizeof *heads;
    return to;
}

/* --- handing over --- */

/* A batch lives long, in caches and as held messages. So a large buffer is shrunk to size; a small
 * batch is copied, and its buffer reused. */
static void trim(Journal *journal, JournalBatch *batch) {
    WriteBatch *log = &batch->log;
    if (log->len * 4 >= shared_len(log->bytes) * 3)
        return;
    if (log->len >= HAND_OVER_BYTES) {
        log->bytes = shared_shrink(log->bytes, log->len);
        return;
    }
    Shared *exact = shared_new(log->len);
    memcpy(shared_bytes(exact), shared_bytes(log->bytes), log->len);
    if (journal->scratch[batch->kind] == NULL && shared_len(log->bytes) <= HAND_OVER_BYTES)
        journal->scratch[batch->kind] = log->bytes;
    else
        shared_unref(log->bytes);
    log->bytes = exact;
}

/* After this the batch's bytes do not move. Returns how many of its records are entries that a
 * leader cannot commit before a follower has replied. */
static uint32_t close_batch(Journal *journal, JournalBatch *batch) {
    journal->len_last[batch->kind] = batch->log.len;
    trim(journal, batch);
    if (batch->kind != BATCH_LOG || list_is_empty(&journal->writing))
        return 0;
    return replicas_on_batch_closed(journal, batch->log.bytes);
}

static void on_committed(Worker *home, WriteBatch *write_batch) {
    (void)home;
    JournalBatch *batch = (JournalBatch *)write_batch;
    batch->journal->submitted--;
    if (batch->is_void) { /* deliver_refusal has refused its entries already */
        ASSERT(write_batch->status != OK);
        recycle(batch);
        return;
    }
    on_written(batch);
}

/* What this worker has heard of its peers' logs goes along with the records of replicas, at no
 * further write. Returns the number of records added. */
static uint32_t add_witness_note(Journal *journal, JournalBatch *batch) {
    uint32_t at;
    if (batch->kind != BATCH_LOG || list_is_empty(&journal->writing) ||
        !journal->snapshots.heard.len)
        return 0;
    const Record note = witness_note(journal);
    if (batch->log.len + record_bytes(&note) + NOTE_BYTES > journal->batch_bytes_max)
        return 0;
    record_write(&note, journal_reserve(journal, NULL, record_bytes(&note), 1, &at));
    batch->log.unread_count++;
    vec_clear(&journal->snapshots.heard);
    return 1;
}

/* The note may take the batch beyond its usual size: it has to share the fate of the entries that
 * it predicts, as the indexes of refused ones are used again. Returns the number of records added.
 */
static uint32_t add_outcome_note(Journal *journal, JournalBatch *batch) {
    if (batch->kind != BATCH_LOG || journal->outcomes.runs.len == 0)
        return 0;
    const size_t used = batch->log.len + HEADS_BYTES, max = log_segment_bytes(journal->store->log);
    const Record note = outcomes_take_note(&journal->outcomes, used < max ? max - used : 0);
    const size_t bytes = record_bytes(&note);
    if (note.payload.len == 0)
        return 0;
    if (batch->log.len + bytes > shared_len(batch->log.bytes))
        grow(batch, bytes);
    record_write(&note, shared_bytes(batch->log.bytes) + batch->log.len);
    batch->log.len += bytes;
    batch->log.record_count++;
    batch->log.unread_count++;
    push_context(&batch->contexts, NULL, NULL, OK);
    return 1;
}

static void hand_over(Journal *journal, BatchKind kind) {
    JournalBatch *batch = journal->open[kind];
    if (batch == NULL)
        return;
    uint32_t notes = add_witness_note(journal, batch);
    notes += add_outcome_note(journal, batch);
    journal->open[kind] = NULL;
    const bool awaits_reply = close_batch(journal, batch) + notes == batch->log.record_count;
    if (kind != BATCH_LOG) {
        list_push_back(&journal->ready, &batch->link);
        return;
    }
    list_push_back(&journal->in_flight, &batch->link);
    /* The reply wakes this worker, or else the leader's next tick does. */
    log_skip_wake(&journal->source, awaits_reply && journal->submitted == 0);
    journal->submitted++;
    batch->log.done = on_committed;
    log_submit(journal->store->log, &batch->log);
}

void journal_hand_over(Journal *journal) {
    hand_over(journal, BATCH_LOG);
}

/* Writes and delivers the open batch on this worker if the log allows it; else hands it to the log
 * thread. Returns the entries written. Only in the submit step: the worker must take no mail
 * between the write and on_written. */
static uint64_t write_or_hand_over(Journal *journal) {
    JournalBatch *batch = journal->open[BATCH_LOG];
    if (batch == NULL)
        return 0;
    (void)add_outcome_note(journal, batch);
    if (journal->submitted != 0 || !log_write_here(journal->store->log, &batch->log)) {
        hand_over(journal, BATCH_LOG);
        return 0;
    }
    journal->open[BATCH_LOG] = NULL;
    (void)close_batch(journal, batch);
    uint64_t count = batch->log.record_count;
    list_push_back(&journal->in_flight, &batch->link);
    on_written(batch);
    return count;
}

/* --- delivering --- */

/* Takes the next entry off batch; false at its end. *out_head is where the context's head stands.
 */
static bool next_entry(const JournalBatch *batch, size_t *record_at, size_t *context_at,
                       Record *out_record, ProposalHead **out_head, ProposalContext *out_context) {
    const WriteBatch *log = &batch->log;
    if (*record_at >= log->len)
        return false;
    size_t used = 0;
    Slice rest = slice_from(shared_bytes(log->bytes) + *record_at, log->len - *record_at);
    Status status = record_parse_trusted(rest, out_record, &used);
    ASSERT(status == OK);
    ProposalHead *head = (ProposalHead *)(void *)(batch->contexts.ptr + *context_at);
    *out_head = head;
    *out_context =
        (ProposalContext){head->kind, slice_from(head + 1, head->data_len), head->pointer};
    *record_at += used;
    *context_at += sizeof *head + ((head->data_len + (size_t)7) & ~(size_t)7);
    return true;
}

static void recycle(JournalBatch *batch) {
    Journal *journal = batch->journal;
    journal->refused -= batch->refused;
    list_remove(&batch->link);
    shared_unref(batch->log.bytes);
    Buf contexts = batch->contexts;
    buf_clear(&contexts);
    if (contexts.cap > HAND_OVER_BYTES)
        buf_done(&contexts);
    *batch = (JournalBatch){.contexts = contexts};
    list_push_front(&journal->unused, &batch->link);
}

/* A replica applies nothing yet, so it takes the entries that follow `record` all at once. Returns
 * how many of them, at most max. */
static uint64_t deliver_run(JournalBatch *batch, Replica *replica, const Record *record,
                            uint64_t max) {
    uint64_t count =
        replica_on_run_written(replica, record, batch->log.bytes, &batch->record_at, max);
    batch->context_at += count * sizeof(ProposalHead); /* journal_reserve adds no data */
    return count;
}

/* The callbacks may append, and may remove groups, even their own. why_all: the status of a batch
 * for the log. Returns what is left of max, which may be as much as journal->work. */
static uint64_t deliver_entries(JournalBatch *batch, Status why_all, uint64_t max) {
    Record record;
    ProposalHead *head;
    ProposalContext context;
    size_t at = batch->record_at;
    const uint64_t *work = &batch->journal->work;
    batch->journal->work = 0;
    for (; max > *work &&
           next_entry(batch, &batch->record_at, &batch->context_at, &record, &head, &context);
         at = batch->record_at, max--) {
        JournalGroup *group = head->group;
        if (group == NULL)
            continue;
        if (__builtin_expect(group->replica != NULL, 0) && batch->kind == BATCH_LOG) {
            replica_on_written(group, &record, batch->log.place + at, batch->log.bytes, &context,
                               why_all);
            if (why_all == OK && record.term) /* an entry: no callback has run */
                max -= deliver_run(batch, group->replica, &record, max - 1);
            continue;
        }
        Status why = batch->kind == BATCH_REFUSED ? (Status)head->why
                     : batch->kind == BATCH_LOG   ? why_all
                                                  : OK;
        if (why != OK) {
            group->in_flight--;
            group->ops->refused(group, &record, &context,
                                store_space_shown_cause(batch->journal, why));
            continue;
        }
        LogPosition place = batch->kind == BATCH_LOG ? batch->log.place + at : 0;
        journal_deliver(batch->journal, group,
                        &(DurableEntry){&record, place, batch->log.bytes, &context});
    }
    return max;
}

static Status why_refused(const JournalBatch *batch, Status why) {
    return batch->log.is_unsure ? ERR_UNSURE : why;
}

static JournalBatch *first_unreported(Journal *journal) {
    LIST_FOR_EACH(link, &journal->in_flight) {
        JournalBatch *batch = CONTAINER_OF(link, JournalBatch, link);
        if (batch->is_void && batch->record_at < batch->log.len)
            return batch;
    }
    return NULL;
}

/* The log will refuse every batch that was built before its refusal was known. The groups hear of
 * all of them now, before they append anything new. */
static void deliver_refusal(JournalBatch *batch) {
    Journal *journal = batch->journal;
    Status why = batch->log.status;
    journal->refusals_seen++;
    journal->is_refusing = true;
    hand_over(journal, BATCH_LOG);
    LIST_FOR_EACH(link, &journal->in_flight) {
        JournalBatch *later = CONTAINER_OF(link, JournalBatch, link);
        later->is_void = later != batch && later->kind == BATCH_LOG;
    }
    (void)deliver_entries(batch, why_refused(batch, why), UINT64_MAX);
    for (JournalBatch *later; (later = first_unreported(journal)) != NULL;)
        (void)deliver_entries(later, why_refused(later, why), UINT64_MAX);
    journal->is_refusing = false;
}

/* Takes batch. */
static void finish(JournalBatch *batch) {
    Journal *journal = batch->journal;
    recycle(batch);
    if (!list_is_empty(&journal->pauses))
        journal_check_pauses(journal);
}

/* Delivers durable entries until entries_delivered has reached *upto, which their work lowers. */
static void deliver_durable(Journal *journal, uint64_t *upto) {
    while (journal->entries_delivered < journal->entries_durable &&
           journal->entries_delivered < *upto) {
        JournalBatch *batch = CONTAINER_OF(journal->in_flight.next, JournalBatch, link);
        uint64_t left = deliver_entries(batch, OK, *upto - journal->entries_delivered);
        journal->entries_delivered = *upto - left;
        ASSERT(journal->entries_delivered <= journal->entries_durable);
        *upto -= left < journal->work ? left : journal->work;
        if (batch->record_at >= batch->log.len)
            finish(batch);
    }
}

/* Takes batch, which the log has written or refused. */
static void on_written(JournalBatch *batch) {
    Journal *journal = batch->journal;
    if (batch->log.status != OK) {
        deliver_durable(journal, &(uint64_t){UINT64_MAX});
        deliver_refusal(batch);
        finish(batch);
        return;
    }
    log_reader_keep(journal->reader, &batch->log);
    journal->has_taken_memory = true;
    journal->entries_durable += batch->log.record_count;
    deliver_durable(journal, &journal->deliver_upto);
}

/* At the end of a turn: how many durable entries the next one delivers. */
static void allow_next_turn(Journal *journal) {
    uint64_t waiting = journal->entries_durable - journal->entries_delivered;
    journal->deliver_upto =
        journal->entries_delivered + JOURNAL_ENTRIES_PER_TURN + waiting / JOURNAL_WAITING_SHARE;
    if (waiting)
        worker_run_next_turn(journal->home, &journal->more);
}

static void refuse_all_of(JournalBatch *batch, JournalGroup *group) {
    size_t record_at = batch->record_at, context_at = batch->context_at;
    Record record;
    ProposalHead *head;
    ProposalContext context;
    while (next_entry(batch, &record_at, &context_at, &record, &head, &context)) {
        if (head->group != group)
            continue;
        head->group = NULL;
        if (replica_owns(&record))
            continue; /* replica_leave has told who waited */
        group->in_flight--;
        group->ops->refused(group, &record, &context, ERR_CLOSED);
    }
}

static void refuse_in_list(List *list, JournalGroup *group) {
    LIST_FOR_EACH(link, list)
    refuse_all_of(CONTAINER_OF(link, JournalBatch, link), group);
}

void journal_remove_group(Journal *journal, JournalGroup *group) {
    ASSERT_HOME(journal);
    list_remove(&group->link);
    if (group->offline && map64_get(&journal->offline, group->id) == group)
        (void)map64_remove(&journal->offline, group->id); /* the log stays kept */
    if (group->is_retired) {
        (void)atomic_count_sub(&journal->store->retired_groups, 1);
        (void)journal_want_checkpoint(journal);
        journal->wants_nudge = true; /* that checkpoint may have been wanted before */
    }
    if (journal->round)
        clean_round_forget(journal->round, group);
    if (group->pause)
        journal_drop_pause(group);
    journal_drop_backlog(journal, group);
    bool was_replicated = group->replica != NULL;
    if (was_replicated)
        replica_leave(group);
    if (group->in_flight == 0 && !was_replicated)
        return;
    /* Closes the open batches first, so that a callback that appends does not change the lists
     * below. */
    for (int kind = 0; kind < BATCH_KINDS; kind++)
        hand_over(journal, (BatchKind)kind);
    refuse_in_list(&journal->in_flight, group);
    refuse_in_list(&journal->ready, group);
    ASSERT(group->in_flight == 0);
}

/* --- the submit step --- */

static JournalBatch *next_ready(Journal *journal) {
    if (list_is_empty(&journal->ready)) {
        hand_over(journal, BATCH_REFUSED);
        hand_over(journal, BATCH_MEMORY);
    }
    Link *link = list_pop_front(&journal->ready);
    return link ? CONTAINER_OF(link, JournalBatch, link) : NULL;
}

/* Takes batch. What a turn has no room for stays the first that is ready. Returns the work, in
 * entries. */
static uint64_t deliver_ready(JournalBatch *batch) {
    Journal *journal = batch->journal;
    list_push_back(&journal->in_flight, &batch->link);
    const uint64_t left = deliver_entries(batch, OK, JOURNAL_ENTRIES_PER_TURN);
    const uint64_t work = JOURNAL_ENTRIES_PER_TURN - left + journal->work;
    if (batch->record_at >= batch->log.len) {
        finish(batch);
    } else {
        list_remove(&batch->link);
        list_push_front(&journal->ready, &batch->link);
    }
    return work;
}

static void on_nudge_back(Worker *here, Mail *mail) {
    (void)here;
    CONTAINER_OF(mail, Journal, nudge)->is_nudge_out = false;
}

/* On all[0], whose submit step then considers a checkpoint. */
static void on_nudged(Worker *here, Mail *mail) {
    Journal *journal = CONTAINER_OF(mail, Journal, nudge);
    mail->arrive = on_nudge_back;
    worker_post(here, journal->home, mail);
}

static void nudge_when_grown(Journal *journal) {
    LogPosition head = log_head(journal->store->log);
    const StoreSpace *space = journal->store->space;
    journal->wants_nudge |= store_space_is_unwatched(space) &&
                            (head != journal->nudged_at || store_space_delays(space));
    if (journal->is_nudge_out ||
        (!journal->wants_nudge &&
         head - journal->nudged_at < checkpointer_step(journal->store->checkpointer)))
        return;
    journal->wants_nudge = false;
    journal->nudged_at = head;
    journal->is_nudge_out = true;
    journal->nudge.arrive = on_nudged;
    worker_post(journal->home, journal->store->all[0], &journal->nudge);
}

uint64_t journal_want_checkpoint(Journal *journal) {
    uint64_t number = atomic_count_observe(&journal->store->checkpoint_begun) + 1;
    journal->wants_nudge |= atomic_count_raise(&journal->store->checkpoint_wanted, number);
    return number;
}

bool journal_has_checkpoint(const Journal *journal, uint64_t number) {
    return atomic_count_observe(&journal->store->checkpoint_durable) >= number;
}

static void on_turn(TurnHook *hook) {
    Journal *journal = CONTAINER_OF(hook, Journal, hook);
    uint64_t delivered = 0, count = 1;
    deliver_durable(journal, &journal->deliver_upto);
    /* An entry that is applied here may append more. */
    while (delivered < JOURNAL_ENTRIES_PER_TURN && count != 0) {
        if (!list_is_empty(&journal->due))
            delivered += replicas_run(journal);
        JournalBatch *batch = next_ready(journal);
        count = batch ? deliver_ready(batch) : write_or_hand_over(journal);
        delivered += count;
    }
    hand_over(journal, BATCH_LOG);
    if (!list_is_empty(&journal->replicas))
        replicas_end_turn(journal);
    if (delivered >= JOURNAL_ENTRIES_PER_TURN || !list_is_empty(&journal->due))
        worker_run_next_turn(journal->home, &journal->more);
    allow_next_turn(journal);
    journal->lacks_room = false;
    journal->has_taken_memory |= delivered != 0;
    store_memory_end_turn(journal);
    store_space_end_turn(journal);
    if (journal->home->index == 0) {
        index_watch_consider(journal->store->index_watch);
        store_space_consider(journal->store->space);
        cleaner_consider(journal->store->cleaner);
        checkpointer_consider(journal->store->checkpointer);
        journal_note_rest(journal->store);
    } else {
        nudge_when_grown(journal);
    }
}

/* The submit step of this turn does the rest. What these entries send to other workers could no
 * longer share a mail there. */
static void on_more(Task *task) {
    Journal *journal = CONTAINER_OF(task, Journal, more);
    deliver_durable(journal, &journal->deliver_upto);
}
