#include "stream/consumer/consumer_put.h"

#include "base/limits.h"
#include "base/log.h"
#include "journal/raft/replica.h"
#include "journal/store_memory.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "stream/consumer/consumer.h"
#include "stream/consumer/consumer_resume.h"
#include "stream/consumer/counted_reply.h"
#include "stream/consumer/hosting_private.h"
#include "stream/consumer/listing.h"
#include "stream/consumer/start_search.h"

static const Slice put_words[] = {LIT("create"), LIT("update"), LIT("pause")};

void consumer_set_propose_put(ConsumerSet *set, PutKind kind, Slice name,
                              const ConsumerConfig *config, int64_t created_ns, ApiCall *call) {
    ASSERT(!consumer_set_is_local(set));
    Buf payload = {0};
    buf_printf(&payload,
               "{\"op\":\"%.*s\",\"created\":%lld,\"config\":", SLICE_ARG(put_words[kind]),
               (long long)created_ns);
    consumer_config_write(&payload, config, false);
    const uint64_t no_match_below = kind == PUT_CREATE && call && consumer_set_logs(set, config)
                                        ? start_search_no_match_below(set->stream, config)
                                        : 0;
    if (no_match_below)
        json_add_u64(&payload, "no_match_below", no_match_below);
    buf_append_char(&payload, '}');
    ConsumerProposal proposal = {
        .type = RECORD_CONSUMER_PUT, .name = name, .payload = buf_slice(&payload), .call = call};
    stream_propose_consumer(set->stream, &proposal);
    buf_done(&payload);
}

static void reply_created(Consumer *consumer, ApiCall *call) {
    listing_begin(consumer);
    consumer_reply_info(consumer, call);
}

void consumer_set_install(ConsumerSet *set, const ConsumerConfig *config,
                          const ConsumerCreation *creation, ApiCall *call) {
    Consumer *consumer = consumer_new(set, config, creation);
    journal_note_memory_taken(set->stream->js->journal);
    if (!set->is_started)
        return;
    consumer_resume_after_jump(consumer);
    if (consumer_set_is_local(set) && !journal_leader(&set->stream->group))
        consumer_skip_to(consumer, stream_first_unaged(set->stream));
    consumer_start(consumer, !consumer->initial); /* that list is up to date only now */
    hosting_on_change(consumer);
    if (call)
        consumer_reply_when_counted(consumer, call, reply_created);
    consumer_advise_action(consumer, true);
    consumer_advise_leader(consumer);
    if (consumer->is_paused)
        consumer_advise_pause(consumer);
}

/* A sourcing consumer restarts behind its ack floor. is_pumping holds its messages back, as the
 * reply must come first. */
void consumer_take_change(Consumer *consumer, const ConsumerConfig *config) {
    consumer_will_change(consumer);
    if (!config->sourcing) {
        consumer_change(consumer, config);
        hosting_on_change(consumer);
        return;
    }
    consumer->is_pumping = true;
    consumer_change(consumer, config);
    consumer_reset(consumer, consumer->floor.sseq + 1);
    consumer->is_pumping = false;
}

void consumer_take_pause(Consumer *consumer, const ConsumerConfig *with) {
    consumer_will_change(consumer);
    ConsumerConfig config = consumer_whole_config(consumer);
    ConsumerOptions *old = consumer->options;
    config.has_pause_until = with->has_pause_until;
    config.pause_until_ns = with->pause_until_ns;
    consumer_config_set_level(&config, consumer->home->turn);
    consumer->options = consumer_options_take(&consumer->set->options, &config);
    consumer_options_release(old);
    if (!consumer->is_started)
        return;
    hosting_on_change(consumer);
    consumer_refresh_pause(consumer);
    consumer_advise_pause(consumer);
    consumer_pump_soon(consumer);
}

/* A parsed entry. */
typedef struct Put {
    PutKind kind;
    int64_t created_ns;
    ConsumerConfig *config;
    uint64_t no_match_below;
} Put;

static Status parse_kind(Slice value, PutKind *out_kind) {
    for (size_t i = 0; i < sizeof put_words / sizeof put_words[0]; i++)
        if (value.len == put_words[i].len + 2 &&
            slice_equal(slice_from(value.ptr + 1, value.len - 2), put_words[i])) {
            *out_kind = (PutKind)i;
            return OK;
        }
    return ERR_CORRUPT;
}

/* The JSON value of "op", with which payload begins. Empty: there is none. */
static Slice op_of(Slice payload) {
    const Slice start = LIT("{\"op\":");
    if (!slice_starts_with(payload, start))
        return slice_first(payload, 0);
    const Slice rest = slice_from_at(payload, start.len);
    return slice_first(rest, slice_find(rest, ','));
}

bool consumer_put_is(Slice payload, PutKind kind) {
    PutKind found;
    return parse_kind(op_of(payload), &found) == OK && found == kind;
}

void consumer_put_write_as(Buf *out, Slice payload, PutKind kind) {
    Slice op = op_of(payload);
    size_t at = (size_t)(op.ptr - payload.ptr);
    buf_append(out, slice_first(payload, at));
    buf_printf(out, "\"%.*s\"", SLICE_ARG(put_words[kind]));
    buf_append(out, slice_from_at(payload, at + op.len));
}

static Status parse_put(Slice payload, Put *out_put) {
    Put put = {0};
    Slice key, value;
    Status status = json_check(payload, &(size_t){0}, false, NULL);
    for (size_t at = 0; status == OK && json_next_member(payload, &at, &key, &value);) {
        if (slice_equal(key, LIT("op")))
            status = parse_kind(value, &put.kind);
        else if (slice_equal(key, LIT("created")))
            status = slice_parse_i64(value, &put.created_ns);
        else if (slice_equal(key, LIT("no_match_below")))
            status = slice_parse_u64(value, &put.no_match_below);
        else if (slice_equal(key, LIT("config")) && put.config == NULL)
            status = consumer_config_parse_stored(value, &put.config);
    }
    if (status == OK && put.config == NULL)
        status = ERR_CORRUPT;
    if (status != OK) {
        consumer_config_free(put.config);
        return status;
    }
    *out_put = put;
    return OK;
}

/* A roster repeats a creation after its memory stream has lost the messages. */
static uint64_t no_match_below(const ConsumerSet *set, const Put *put) {
    return consumer_set_logs(set, put->config) ? put->no_match_below : 0;
}

/* An entry that is parsed, and may wait for a search. */
typedef struct PreparedPut {
    uint64_t index;
    const Record *record; /* while it is applied */
    Put put;              /* without a config: there is none */
    Search *search;
} PreparedPut;

static void prepare_put(ConsumerSet *set, const Record *record) {
    const ConsumerSet *serving = set->stream->serving;
    Put *put = &set->prepared->put;
    if (parse_put(record->payload, put) != OK)
        return;
    if (put->kind == PUT_CREATE && !consumer_set_find(serving, record->subject))
        set->prepared->search =
            start_search_begin(serving, put->config, no_match_below(set, put), NULL, NULL);
}

static bool is_ready(PreparedPut *prepared, const Record *record) {
    prepared->record = search_is_done(prepared->search) ? record : NULL;
    return prepared->record != NULL;
}

bool consumer_set_prepare(ConsumerSet *set, const Record *record) {
    Stream *stream = set->stream;
    if (set->prepared && set->prepared->index == record->index)
        return is_ready(set->prepared, record);
    consumer_set_forget_prepared(set);
    if (!stream_is_large(stream))
        return true;
    set->prepared = mem_zalloc(sizeof *set->prepared);
    set->prepared->index = record->index;
    prepare_put(set, record);
    return is_ready(set->prepared, record);
}

void consumer_set_forget_prepared(ConsumerSet *set) {
    if (set->prepared == NULL)
        return;
    search_free(set->prepared->search);
    consumer_config_free(set->prepared->put.config);
    mem_free(set->prepared);
    set->prepared = NULL;
}

/* Every case answers call, which is NULL in recovery. */
static void apply_put(ConsumerSet *set, Slice name, const Put *put, ApiCall *call,
                      bool is_recovery) {
    Consumer *consumer = consumer_set_find(set, name);
    if (put->kind == PUT_CREATE) {
        ConsumerCreation creation = {name, consumer_set_logs(set, put->config), put->created_ns,
                                     NULL, no_match_below(set, put)};
        if (consumer == NULL && (creation.is_logged || !is_recovery))
            consumer_set_install(set, put->config, &creation, call);
        else if (call && consumer)
            consumer_reply_when_counted(consumer, call, consumer_reply_info);
        return;
    }
    if (consumer == NULL) {
        if (call)
            api_reply_error(call, api_error(JSConsumerNotFoundErr));
        return;
    }
    if (put->kind == PUT_PAUSE) {
        consumer_take_pause(consumer, put->config);
        if (call)
            consumer_reply_pause(consumer, call);
        return;
    }
    put->config->has_pause_until = consumer_config(consumer)->has_pause_until;
    put->config->pause_until_ns = consumer_config(consumer)->pause_until_ns;
    consumer_config_set_level(put->config, put->config->arena);
    consumer_take_change(consumer, put->config);
    if (consumer->is_paused)
        consumer_advise_pause(consumer);
    if (call)
        consumer_reply_when_counted(consumer, call, consumer_reply_info);
}

void consumer_set_apply_put(ConsumerSet *set, const Record *record, ApiCall *call,
                            bool is_recovery) {
    const PreparedPut *prepared = set->stream->consumers->prepared;
    const bool is_parsed = prepared && prepared->record == record && prepared->put.config;
    Put put = is_parsed ? prepared->put : (Put){0};
    Status status = is_parsed ? OK : parse_put(record->payload, &put);
    if (status == OK && (record->subject.len == 0 || record->subject.len > LIMIT_NAME_BYTES))
        status = ERR_CORRUPT;
    if (status != OK) {
        LOG_ERR("invalid consumer entry is skipped",
                "account=%.*s stream=%.*s consumer=%.*s status=%s "
                "next=\"no message is lost; check the consumer's config and position\"",
                SLICE_ARG(account_name(set->stream->account)), SLICE_ARG(stream_name(set->stream)),
                SLICE_ARG(record->subject), status_text(status));
        if (call)
            api_reply_error(call, api_error(JSInsufficientResourcesErr));
    } else {
        apply_put(set, record->subject, &put, call, is_recovery);
        if (put.kind == PUT_CREATE && consumer_set_decides(set))
            journal_count_state(set->stream->js->journal, record->payload.len);
    }
    if (!is_parsed)
        consumer_config_free(put.config);
    consumer_set_end_put(set, record);
    consumer_set_run_drafts(set);
}
