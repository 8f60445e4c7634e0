/* Recovery of entries that the disk has lost. Their messages still take their sequences, as damaged
 * ones, so that later messages keep theirs. */
#include "base/log.h"
#include "catalog/catalog.h"
#include "io/clock.h"
#include "journal/outcomes.h"
#include "proto/subject.h"
#include "stream/write/batch/stream_batch.h"
#include "stream/write/batch/txn_state.h"
#include "stream/write/stream_parts.h"

/* Trusts the record's subject if the stream has that subject. The lost message then displaces older
 * ones as it did before, so that an old value of a key does not pass for the newest. */
static SubjectId known_subject(Stream *stream, const Record *record, LogPosition place) {
    if (!place || !record->subject.len || !subject_is_literal(record->subject) ||
        record->headers.len + record->payload.len > MSG_LEN_MASK)
        return 0;
    SubjectIndex *subjects = &stream->subjects;
    return subject_index_live(subjects, record->subject)
               ? subject_index_add(subjects, record->subject)
               : 0;
}

static void add_damaged(Stream *stream, const Record *record, LogPosition place) {
    StreamState *state = &stream->state;
    SubjectId id = known_subject(stream, record, place);
    uint64_t seq = state->last_seq = stream_next_seq(stream);
    uint32_t size = MSG_DAMAGED | MSG_UNSEEN;
    Slice subject = {0};
    MsgSlot *slot = msg_index_add(stream->index, seq);
    int64_t time_ns =
        state->last_time_ns > stream->created_ns ? state->last_time_ns : stream->created_ns;

    if (id) {
        subject = record->subject;
        size = (uint32_t)(record->headers.len + record->payload.len) | MSG_DAMAGED;
        size |= record->headers.len ? MSG_HAS_HEADERS : 0;
        slot->place = place;
        log_add_live(journal_log(stream->js->journal), place,
                     stream_record_bytes(subject.len, size));
    }
    slot->time_ns = time_ns;
    slot->size = size;
    if (id)
        stream_link(stream, id, seq, slot);
    stream_count_live(stream, subject, size, 1);
    counters_on_lost(stream, subject);
    state->damaged++;
    state->last_time_ns = time_ns;
    if (state->messages == 1) {
        state->first_seq = seq;
        state->first_time_ns = time_ns;
    }
    stream_enforce_limits(stream, id);
}

void stream_add_lost(Stream *stream) {
    add_damaged(stream, &(Record){0}, 0);
}

/* A purge or a jump may have skipped more sequences than the damage has room for. */
static void add_lost_upto(Stream *stream, uint64_t last_seq) {
    StreamState *state = &stream->state;
    if (stream_used_seq(stream) >= last_seq)
        return;
    const bool is_jump = last_seq - stream_used_seq(stream) > UINT32_MAX;
    for (uint64_t left = is_jump ? 0 : journal_lost_records_max(stream->js->journal);
         left && state->last_seq < last_seq; left--)
        stream_add_lost(stream);
    state->last_seq = last_seq;
    if (state->messages == 0)
        state->first_seq = last_seq + 1;
}

/* Replaces a lost config entry with the catalog's config. */
static void take_config(Stream *stream, const Record *record) {
    const JetStream *first = stream->js->home->all[0]->jetstream;
    const StreamConfig *config = catalog_config_of(first->catalog, stream->group.id);
    Buf json = {0};
    if (!config || stream_config_equal(config, stream->config))
        return;
    stream_config_write(&json, config, false);
    Record draft = {.type = RECORD_STREAM_CONFIG,
                    .index = record->index,
                    .time_ns = stream->clock_ns,
                    .payload = buf_slice(&json)};
    stream->group.ops->apply(&stream->group, &draft, 0, NULL, NULL);
    buf_done(&json);
}

/* Trusts the entry's time if that is plausible: what had expired by then has expired by now. */
static void expire(Stream *stream, const Record *record) {
    if (record->time_ns >= stream->clock_ns && record->time_ns <= clock_wall_ns())
        stream->group.ops->apply(&stream->group, record, 0, NULL, NULL);
}

static void log_loss(const Stream *stream, const Record *record, uint64_t first) {
    LOG_ERR("entry lost by the disk",
            "account=%.*s stream=%.*s index=%llu type=%d first_seq=%llu messages=%llu "
            "next=\"this server lacks that write; check the disk, and restore a backup if no other "
            "replica has it\"",
            SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
            (unsigned long long)record->index, (int)record->type, (unsigned long long)first,
            (unsigned long long)(stream_next_seq(stream) - first));
}

void stream_lose_upto(Stream *stream, uint64_t last_seq) {
    const uint64_t first = stream_next_seq(stream);
    if (last_seq < first)
        return;
    add_lost_upto(stream, last_seq);
    log_loss(stream, &(Record){.index = stream->lost_index}, first);
}

static void add_members(Stream *stream, const Record *batch, LogPosition place, uint64_t last_seq) {
    Record member;
    LogPosition member_place;
    for (size_t at = 0; stream_used_seq(stream) < last_seq &&
                        batch_next_member(batch, place, &at, &member, &member_place);)
        add_damaged(stream, &member, member_place);
}

void stream_lost_batch(Stream *stream, const Record *batch, LogPosition place) {
    uint64_t last_seq;
    if (stream->unseen)
        stream_settle_places(stream);
    if (!stream_outcome_on_lost(stream, OUTCOME_TRANSACTION, batch->index, &last_seq)) {
        stream->parts->outcomes.presumed += batch_count_members(batch);
        return;
    }
    const uint64_t first = stream_next_seq(stream);
    add_members(stream, batch, place, last_seq);
    add_lost_upto(stream, last_seq);
    log_loss(stream, batch, first);
}

/* Does what the damaged bytes still tell, with no sequence above last_seq. */
static void use_remains(Stream *stream, const Record *record, LogPosition place,
                        uint64_t last_seq) {
    const bool may_find_note = journal_is_past_damage(stream->js->journal, &stream->group);
    const bool has_room = stream_used_seq(stream) < last_seq;

    if (txn_state_lost(stream, record) || record->type == RECORD_BATCH ||
        record->type == RECORD_ROUND)
        add_members(stream, record, place, last_seq);
    switch ((int)record->type) {
    case RECORD_COPY: /* in mirrors and restored streams, the next message brings its sequence */
        if (has_room && record->flags & SOURCE_OF_SOURCE)
            add_damaged(stream, record, 0);
        break;
    case 0: /* most likely a message */
    case RECORD_PUBLISH:
        if (has_room && (place || !may_find_note) && !stream->config->has_mirror)
            add_damaged(stream, record, place);
        else if (last_seq == UINT64_MAX && !stream->config->has_mirror)
            stream->parts->outcomes.presumed++;
        break;
    case RECORD_STREAM_CONFIG:
        take_config(stream, record);
        break;
    case RECORD_EXPIRE:
        if (place)
            expire(stream, record);
        break;
    case RECORD_BLOB: /* its message, the next entry, is damaged */
        stream_lost_blob(stream, record, place);
        break;
    default:
        break;
    }
}

void stream_lost(JournalGroup *group, const Record *record, LogPosition place) {
    Stream *stream = (Stream *)group;
    uint64_t last_seq = UINT64_MAX;

    if (stream->unseen)
        stream_settle_places(stream);
    const bool is_noted = stream_outcome_on_lost(stream, OUTCOME_APPLIED, record->index, &last_seq);
    const uint64_t first = stream_next_seq(stream);
    use_remains(stream, record, place, last_seq);
    if (is_noted)
        add_lost_upto(stream, last_seq);
    if (record->type == 0 || record->type == RECORD_COUNTER_BASE)
        counters_on_lost_base(stream);
    stream->lost_index = record->index;
    consumer_set_on_lost(stream->consumers);
    log_loss(stream, record, first);
}
