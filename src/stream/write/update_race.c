#include "stream/write/update_race.h"

#include <string.h>

#include "base/hash.h"
#include "base/map.h"
#include "base/mem.h"
#include "stream/write/entry_blocks.h"
#include "stream/write/puback.h"
#include "stream/write/stream_parts.h"
#include "stream/write/update_line.h"

enum {
    /* These limits are those of one stream. Further updates are appended. */
    WAITING_MAX = 10000,
    WAITING_BYTES_MAX = 32 * 1024 * 1024,
};

/* The key of updates that expect the last sequence of the whole stream, in place of a subject's
 * hash. */
static const uint64_t whole_stream = 0;

/* An update that waits for its answer. */
typedef struct Waiting {
    Link link;
    Record draft; /* its bytes are in text, like the reply's; empty: this update has won */
    Slice reply;
    uint64_t seq;          /* of the winning message; 0: not stored yet */
    uint64_t index_before; /* of the newest entry when it came */
    char text[];
} Waiting;

/* An update in flight that will be stored. */
typedef struct CertainUpdate {
    uint64_t index;
    List losers;
} CertainUpdate;

struct UpdateRace {
    Map64 flying;       /* hash of a subject -> how many messages of it are in flight */
    Map64 certain;      /* hash of a subject, or whole_stream -> CertainUpdate */
    uint64_t since;     /* index of the newest entry before the race */
    uint64_t seen;      /* index of the newest entry that is known */
    uint64_t disturbed; /* of the newest entry that may do more than store one message */
    UpdateLines lines;
    size_t waiting, waiting_bytes;
};

static UpdateRace *race_of(const Stream *stream) {
    return stream->parts->race;
}

static void answer(Stream *stream, Link *link);

/* ---- messages in flight ---- */

void update_race_on_flight(Stream *stream, const Record *record) {
    uint64_t hash = hash_slice(record->subject);
    uintptr_t count = (uintptr_t)map64_get(&race_of(stream)->flying, hash);
    map64_put(&race_of(stream)->flying, hash, (void *)(count + 1));
}

void update_race_on_completed(Stream *stream, const Record *record) {
    if (record->index && record->index <= race_of(stream)->since)
        return;
    uint64_t hash = hash_slice(record->subject);
    uintptr_t count = (uintptr_t)map64_get(&race_of(stream)->flying, hash);
    if (count > 1)
        map64_put(&race_of(stream)->flying, hash, (void *)(count - 1));
    else
        (void)map64_remove(&race_of(stream)->flying, hash);
}

/* Entries that the race did not see being appended may change anything. */
static void note_unseen_entries(UpdateRace *race, uint64_t index_last) {
    if (race->seen != index_last)
        race->disturbed = race->seen = index_last;
}

void update_race_on_appended(Stream *stream, const Record *draft, uint64_t index_before) {
    UpdateRace *race = race_of(stream);
    note_unseen_entries(race, index_before);
    race->seen = stream->group.index_last;
    if (draft->type != RECORD_PUBLISH)
        race->disturbed = race->seen;
}

/* ---- updates that are certain to be stored ---- */

/* Message seq, if there is one, does not expire by time_ns. */
static bool outlives(const Stream *stream, uint64_t seq, int64_t time_ns) {
    const MsgSlot *slot = seq ? msg_index_get(stream->index, seq) : NULL;
    int64_t max_age_ns = stream->config->max_age_ns;
    return !slot || (!(slot->size & MSG_HAS_TTL) &&
                     (max_age_ns <= 0 || slot->time_ns > time_ns - max_age_ns));
}

/* The stream's limits admit the draft on top of all entries in flight. */
static bool has_room(const Stream *stream, const Record *draft) {
    const StreamConfig *config = stream->config;
    if (config->discard != DISCARD_NEW)
        return true;
    uint64_t messages = stream->state.messages + stream->group.in_flight;
    uint64_t bytes = stream->state.bytes + stream_in_flight_bytes(stream) + record_bytes(draft);
    return !config->discard_new_per_subject &&
           (config->max_msgs <= 0 || messages < (uint64_t)config->max_msgs) &&
           (config->max_bytes <= 0 || bytes < (uint64_t)config->max_bytes);
}

static bool is_plain(const Stream *stream, const PubHeaders *ask) {
    return (ask->expected_subject_seq.len || ask->expected_last_seq.len) &&
           !ask->expected_subject.len && !ask->msg_id.len && !ask->lease.len &&
           !ask->lease_ended.len && !ask->rollup.len && !ask->schedule.len &&
           !ask->schedule_next.len && !stream->config->allow_msg_counter;
}

/* The draft will be stored, whatever becomes of the other entries in flight. */
static bool is_independent(Stream *stream, const Record *draft, const PubHeaders *ask) {
    const UpdateRace *race = race_of(stream);
    PubVerdict verdict;
    if (ask->expected_last_seq.len || stream->group.index_applied < race->disturbed ||
        map64_get(&race->flying, hash_slice(draft->subject)) || !has_room(stream, draft) ||
        !outlives(stream, stream_last_of(stream, draft->subject), draft->time_ns))
        return false;
    stream_decide(&(PubCase){.stream = stream, .message = draft, .ask = ask}, &verdict);
    return !api_failed(verdict.error) && !verdict.is_duplicate && !verdict.is_unwanted;
}

bool update_race_is_certain(Stream *stream, const Record *draft, const PubHeaders *ask) {
    StreamParts *parts = stream->parts;
    const JournalGroup *group = &stream->group;
    if (!is_plain(stream, ask) || group->pause || stream_passes_by(stream, draft->subject) ||
        !draft_has_blocks(stream, draft))
        return false;
    if (!parts->race) {
        parts->race = mem_zalloc(sizeof *parts->race);
        parts->race->lines = (UpdateLines){.stream = stream, .answer = answer};
        parts->race->seen = parts->race->disturbed = parts->race->since = group->index_last;
    }
    note_unseen_entries(parts->race, group->index_last);
    return stream_decides_early(stream) || is_independent(stream, draft, ask);
}

void update_race_follow(Stream *stream, const Record *draft, const PubHeaders *ask) {
    UpdateRace *race = race_of(stream);
    uint64_t key = ask->expected_last_seq.len ? whole_stream : hash_slice(draft->subject);
    if (!race || stream->group.pause || race->disturbed == stream->group.index_last ||
        map64_get(&race->certain, key))
        return;
    CertainUpdate *update = mem_alloc(sizeof *update);
    update->index = stream->group.index_last;
    list_init(&update->losers);
    map64_put(&race->certain, key, update);
    UpdateLine *line = update_line_find(&race->lines, key);
    if (line)
        update_line_on_update(line);
}

/* ---- updates that are certain to be refused ---- */

static Waiting *keep(UpdateRace *race, const Record *draft, Slice reply) {
    const Slice parts[] = {draft->subject, draft->headers, draft->payload, reply};
    size_t bytes = record_bytes(draft) + reply.len;
    Waiting *waiting = mem_alloc(sizeof *waiting + bytes);
    *waiting = (Waiting){.draft = *draft, .index_before = race->lines.stream->group.index_last};
    Slice *const kept[] = {&waiting->draft.subject, &waiting->draft.headers,
                           &waiting->draft.payload, &waiting->reply};
    char *to = waiting->text;
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        if (parts[i].len)
            memcpy(to, parts[i].ptr, parts[i].len);
        *kept[i] = slice_from(to, parts[i].len);
        to += parts[i].len;
    }
    link_init(&waiting->link);
    race->waiting++;
    race->waiting_bytes += bytes;
    return waiting;
}

static bool is_full(const UpdateRace *race) {
    return race->waiting >= WAITING_MAX || race->waiting_bytes >= WAITING_BYTES_MAX;
}

/* The subject or the stream whose last sequence the update expects. */
static uint64_t key_of(const Record *draft, const PubHeaders *ask) {
    if (ask->expected_last_seq.len)
        return whole_stream;
    return hash_slice(ask->expected_subject.len ? ask->expected_subject : draft->subject);
}

/* The update in flight that outdates the draft's expected sequence; NULL: none does for certain. */
static CertainUpdate *winner_over(const Stream *stream, const Record *draft,
                                  const PubHeaders *ask) {
    Slice number = ask->expected_last_seq.len ? ask->expected_last_seq : ask->expected_subject_seq;
    uint64_t expected;
    if (!number.len || slice_parse_u64(number, &expected) || expected > stream->state.last_seq)
        return NULL;
    return map64_get(&race_of(stream)->certain, key_of(draft, ask));
}

bool update_race_is_lost(Stream *stream, const Record *draft, const PubHeaders *ask,
                         const ProposalContext *context) {
    UpdateRace *race = race_of(stream);
    if (!race || context->pointer || !context->data.len || stream->group.pause || is_full(race))
        return false;
    CertainUpdate *update = winner_over(stream, draft, ask);
    note_unseen_entries(race, stream->group.index_last);
    if (!update || race->disturbed > update->index)
        return false;
    list_push_back(&update->losers, &keep(race, draft, context->data)->link);
    return true;
}

bool update_race_stands_in_line(Stream *stream, const Record *draft, const PubHeaders *ask,
                                Slice reply, const PubVerdict *verdict) {
    UpdateRace *race = race_of(stream);
    if (!race || !ask || !reply.len || verdict->error.code != JSStreamWrongLastSequenceErrF ||
        is_full(race))
        return false;
    UpdateLine *line = update_line_find(&race->lines, key_of(draft, ask));
    if (!line || !update_line_is_moving(line))
        return false;
    Waiting *waiting = keep(race, draft, reply);
    waiting->seq = verdict->current_seq;
    update_line_join(line, &waiting->link);
    return true;
}

static void waiting_free(UpdateRace *race, Waiting *waiting) {
    race->waiting--;
    race->waiting_bytes -= record_bytes(&waiting->draft) + waiting->reply.len;
    mem_free(waiting);
}

/* Replies with the current sequence. A loser is refused even if its subject was emptied meanwhile.
 */
static void refuse(Stream *stream, const Waiting *waiting) {
    Arena *texts = stream->group.home->turn;
    PubHeaders ask;
    PubVerdict verdict;
    pub_headers_parse(waiting->draft.headers, &ask);
    stream_decide(&(PubCase){stream, &waiting->draft, &ask, NULL, texts}, &verdict);
    if (!api_failed(verdict.error)) {
        verdict.error = api_error_with_u64(texts, JSStreamWrongLastSequenceErrF, waiting->seq);
        verdict.current_seq = waiting->seq;
    }
    /* Only a later entry proves that this server still led when the update came (puback.c). */
    Intake *intake = &stream->parts->intake;
    const bool was_checking = intake->is_checking;
    intake->is_checking =
        stream->is_started && stream->group.index_applied <= waiting->index_before;
    stream_refuse(stream, waiting->reply, &ask, &verdict);
    intake->is_checking = was_checking;
}

static void answer(Stream *stream, Link *link) {
    Waiting *waiting = CONTAINER_OF(link, Waiting, link);
    if (waiting->draft.subject.len)
        refuse(stream, waiting);
    else
        puback_send(stream, waiting->reply, waiting->seq, false);
    waiting_free(race_of(stream), waiting);
}

/* The expected winner was refused, so its losers are proposed after all. */
static void propose_all(Stream *stream, CertainUpdate *update) {
    for (Link *link; (link = list_pop_front(&update->losers));) {
        Waiting *waiting = CONTAINER_OF(link, Waiting, link);
        PubHeaders ask;
        pub_headers_parse(waiting->draft.headers, &ask);
        stream_propose(stream, &waiting->draft, &ask,
                       &(ProposalContext){.kind = PROPOSED_PUBLISH, .data = waiting->reply});
        waiting_free(race_of(stream), waiting);
    }
    mem_free(update);
}

static void free_if_over(Stream *stream) {
    UpdateRace *race = race_of(stream);
    if (stream->group.in_flight || race->certain.len || race->lines.lines.len)
        return;
    stream->parts->race = NULL;
    update_race_free(race);
}

/* Finds the key of the certain update at that index; false: there is none. */
static bool find(const UpdateRace *race, Slice subject, uint64_t index, uint64_t *out_key) {
    const uint64_t keys[] = {hash_slice(subject), whole_stream};
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        const CertainUpdate *update = map64_get(&race->certain, keys[i]);
        *out_key = keys[i];
        if (update && (!index || index == update->index))
            return true;
    }
    return false;
}

/* True: the winner's PubAck waits in the line, behind the losers' replies. */
static bool end_race(Stream *stream, uint64_t key, Slice reply, uint64_t seq) {
    UpdateRace *race = race_of(stream);
    CertainUpdate *update = map64_remove(&race->certain, key);
    UpdateLine *line = update_line_find(&race->lines, key);
    bool is_first = !line && !list_is_empty(&update->losers) && stream->is_started;
    bool is_late = line && (!list_is_empty(&update->losers) || update_line_is_moving(line));
    for (Link *link; (link = list_pop_front(&update->losers));) {
        CONTAINER_OF(link, Waiting, link)->seq = seq;
        if (line)
            update_line_join(line, link);
        else
            answer(stream, link);
    }
    mem_free(update);
    if (is_first)
        (void)update_line_new(&race->lines, key);
    if (is_late) {
        Waiting *winner = keep(race, &(Record){0}, reply);
        winner->seq = seq;
        update_line_hold_winner(line, &winner->link);
        update_line_next(line);
    }
    return is_late;
}

/* A message that was no certain winner may have used a turn too, or has spoilt it. */
static void end_turns(UpdateRace *race, Slice subject) {
    const uint64_t keys[] = {hash_slice(subject), whole_stream};
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        UpdateLine *line = update_line_find(&race->lines, keys[i]);
        if (line && update_line_is_moving(line))
            update_line_next(line);
    }
}

bool update_race_on_won(Stream *stream, Slice subject, Slice reply, uint64_t seq) {
    UpdateRace *race = race_of(stream);
    uint64_t key;
    bool is_late = false;
    if (__builtin_expect(!race, 1))
        return false;
    if (find(race, subject, stream->group.index_applied, &key))
        is_late = end_race(stream, key, reply, seq);
    else
        end_turns(race, subject);
    free_if_over(stream);
    return is_late;
}

void update_race_on_refused(Stream *stream, Slice subject, uint64_t index) {
    UpdateRace *race = race_of(stream);
    uint64_t key;
    void *left;
    if (__builtin_expect(!race, 1))
        return;
    if (find(race, subject, index, &key))
        propose_all(stream, map64_remove(&race->certain, key));
    while (stream->group.in_flight == 0 && map64_next(&race->certain, &(size_t){0}, &key, &left))
        propose_all(stream, map64_remove(&race->certain, key));
    free_if_over(stream);
}

void update_race_stop(Stream *stream) {
    if (race_of(stream))
        update_lines_done(&race_of(stream)->lines);
}

void update_race_free(UpdateRace *race) {
    uint64_t hash;
    void *value;
    if (!race)
        return;
    for (size_t at = 0; map64_next(&race->certain, &at, &hash, &value);) {
        CertainUpdate *update = value;
        for (Link *link; (link = list_pop_front(&update->losers));)
            mem_free(CONTAINER_OF(link, Waiting, link));
        mem_free(update);
    }
    update_lines_done(&race->lines);
    map64_done(&race->certain);
    map64_done(&race->flying);
    mem_free(race);
}
