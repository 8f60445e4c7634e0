/* Entries are of the types RECORD_CONSUMER_PUT and RECORD_CONSUMER_DELETE. The state in a
 * checkpoint is packed (packed.h):
 *   version | for each consumer: name, definition, pause (len, bytes) */
#include "stream/write/roster.h"

#include "base/mem.h"
#include "stream/consumer/consumer_put.h"
#include "stream/consumer/consumer_stream.h"
#include "stream/index/packed.h"
#include "stream/message/stream_wait.h"
#include "stream/write/stream_write.h"

enum { ROSTER_VERSION = 1 };

/* Payloads of RECORD_CONSUMER_PUT. They stay apart, because an update and a pause that are in
 * flight together each carry the other's old value. */
typedef struct Definition {
    Slice name;
    Slice put;   /* the latest creation or update */
    Slice pause; /* the latest; empty: none since the creation */
    char bytes[];
} Definition;

typedef struct Roster {
    JournalGroup group;
    JetStream *js;
    Map definitions; /* name -> Definition */
} Roster;

static Roster *roster_of(const Stream *stream) {
    return map64_get(&stream->js->rosters, stream->group.id);
}

/* NULL in recovery, and while the account of the stream is missing. */
static Stream *stream_of(const Roster *roster) {
    return map64_get(&roster->js->streams, roster->group.id & ~ROSTER_GROUP_BIT);
}

static Slice copy_to(char **to, Slice from) {
    Slice copy = slice_from(*to, from.len);
    if (from.len)
        memcpy(*to, from.ptr, from.len);
    *to += from.len;
    return copy;
}

/* The slices may belong to the definition that it replaces. */
static void define(Roster *roster, Slice name, Slice put, Slice pause) {
    Definition *definition = mem_alloc(sizeof *definition + name.len + put.len + pause.len);
    char *to = definition->bytes;
    definition->name = copy_to(&to, name);
    definition->put = copy_to(&to, put);
    definition->pause = copy_to(&to, pause);
    mem_free(map_remove(&roster->definitions, name));
    map_put(&roster->definitions, definition->name, definition);
}

static void change(Roster *roster, const Record *record) {
    const Definition *old = map_get(&roster->definitions, record->subject);
    if (record->type == RECORD_CONSUMER_DELETE) {
        mem_free(map_remove(&roster->definitions, record->subject));
    } else if (record->type != RECORD_CONSUMER_PUT) {
        return;
    } else if (!consumer_put_is(record->payload, PUT_PAUSE)) {
        bool keeps_pause = old && !consumer_put_is(record->payload, PUT_CREATE);
        define(roster, record->subject, record->payload, keeps_pause ? old->pause : (Slice){0});
    } else if (old) {
        define(roster, record->subject, old->put, record->payload);
    }
}

static void on_apply(JournalGroup *group, const Record *record, LogPosition place, Shared *owner,
                     const ProposalContext *context) {
    Roster *roster = (Roster *)group;
    Stream *stream = stream_of(roster);
    (void)place;
    (void)owner;
    change(roster, record);
    if (stream) /* the calls go on at the end of the turn's input, behind the entry below */
        stream_wake_for_roster(stream, record->index);
    if (!context || stream->is_hidden) /* a restore has made its consumers already */
        return;
    const Record draft = {.type = record->type,
                          .time_ns = stream_clock(stream),
                          .subject = record->subject,
                          .payload = record->payload};
    journal_append(stream->js->journal, &stream->group, &draft, context, true);
}

/* An inactive consumer goes although the log refuses that, or it would hold its messages for as
 * long as the disk fails. If a restart brings it back, it is inactive again. */
static void on_refused(JournalGroup *group, const Record *record, const ProposalContext *context,
                       Status why) {
    Stream *stream = stream_of((Roster *)group);
    stream_wake_for_roster(stream, UINT64_MAX);
    if (record->type == RECORD_CONSUMER_DELETE && !context->pointer && why != ERR_CLOSED) {
        on_apply(group, record, 0, NULL, context);
        return;
    }
    Record refused = *record;
    refused.index = 0; /* the stream has indexes of its own */
    stream->group.ops->refused(&stream->group, &refused, context, why);
}

static void save(JournalGroup *group, Buf *out) {
    const Roster *roster = (Roster *)group;
    Slice name;
    void *value;
    packed_write_u64(out, ROSTER_VERSION);
    for (size_t at = 0; map_next(&roster->definitions, &at, &name, &value);) {
        const Definition *definition = value;
        packed_write_slice(out, name);
        packed_write_slice(out, definition->put);
        packed_write_slice(out, definition->pause);
    }
}

static Status load(JournalGroup *group, Slice state) {
    uint64_t version;
    Slice name, put, pause;
    if (!packed_read_u64(&state, &version))
        return ERR_CORRUPT;
    if (version != ROSTER_VERSION)
        return ERR_VERSION;
    while (state.len) {
        if (!packed_read_slice(&state, &name) || !packed_read_slice(&state, &put) ||
            !packed_read_slice(&state, &pause))
            return ERR_CORRUPT;
        define((Roster *)group, name, put, pause);
    }
    return OK;
}

JournalGroup *roster_group(JetStream *js, uint32_t stream_id) {
    static const GroupOps ops = {
        .apply = on_apply, .refused = on_refused, .save = save, .load = load};
    Roster *roster = map64_get(&js->rosters, stream_id);
    if (roster)
        return &roster->group;
    roster = mem_zalloc(sizeof *roster);
    roster->group =
        (JournalGroup){.home = js->home, .ops = &ops, .id = stream_id | ROSTER_GROUP_BIT};
    roster->js = js;
    link_init(&roster->group.link);
    journal_add_group(js->journal, &roster->group);
    map64_put(&js->rosters, stream_id, roster);
    return &roster->group;
}

bool roster_exists(const Stream *stream) {
    return roster_of(stream) != NULL;
}

bool roster_delays(Stream *stream, ApiCall *call) {
    const Roster *roster = roster_of(stream);
    if (!roster || roster->group.in_flight == 0)
        return false;
    stream_run_after_roster(stream, call, roster->group.index_last);
    return true;
}

void roster_drop(JetStream *js, uint32_t stream_id) {
    Roster *roster = map64_remove(&js->rosters, stream_id);
    if (!roster)
        return;
    journal_remove_group(js->journal, &roster->group);
    map_done_with_values(&roster->definitions);
    mem_free(roster);
}

void rosters_done(JetStream *js) {
    uint64_t id;
    void *roster;
    while (js->rosters.len) /* each leaves the map, so a pass may miss some */
        for (size_t at = 0; map64_next(&js->rosters, &at, &id, &roster);)
            roster_drop(js, (uint32_t)id);
    map64_done(&js->rosters);
}

/* A replicated stream changes by entries only. */
static void put_again(Stream *stream, Slice name, Slice payload) {
    const ConsumerProposal put = {.type = RECORD_CONSUMER_PUT, .name = name, .payload = payload};
    const Record record = {.type = put.type, .subject = name, .payload = payload};
    if (stream->is_replicated)
        stream_propose_consumer(stream, &put);
    else
        consumer_set_apply(stream->serving, &record, NULL, (Slice){0}, false);
}

void roster_revive(Stream *stream) {
    const Roster *roster = roster_of(stream);
    Buf creation = {0};
    Slice name;
    void *value;
    for (size_t at = 0; roster && map_next(&roster->definitions, &at, &name, &value);) {
        const Definition *definition = value;
        if (consumer_set_find(stream->serving, name))
            continue;
        buf_clear(&creation);
        consumer_put_write_as(&creation, definition->put, PUT_CREATE);
        put_again(stream, name, buf_slice(&creation));
        if (definition->pause.len)
            put_again(stream, name, definition->pause);
    }
    buf_done(&creation);
}

void roster_follow(Stream *stream, const Record *record) {
    Roster *roster = roster_of(stream);
    if (roster)
        change(roster, record);
}

bool stream_uses_roster(const Stream *stream) {
    return stream->group.is_memory && !stream->is_replicated && jetstream_is_clustered(stream->js);
}

bool stream_roster_has(const Stream *stream, Slice name) {
    const Roster *roster = stream_uses_roster(stream) ? roster_of(stream) : NULL;
    return roster && map_get(&roster->definitions, name);
}
