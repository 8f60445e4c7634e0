/* Creation and change of consumers, from the request to the applied entry.
 *
 * The payload of RECORD_CONSUMER_PUT is {"op":"create"|"update"|"pause","created":<unix
 * ns>,"config":{...}}. A creation or an update is decided when it is requested. Where another one
 * in flight could change the verdict (the same name, a limit on consumers, a work queue), it waits
 * until that one is applied. */
#include "base/limits.h"
#include "base/log.h"
#include "base/nuid.h"
#include "io/clock.h"
#include "jetstream/config/pattern_clash.h"
#include "jetstream/consumer/consumer.h"
#include "jetstream/consumer/consumer_delta.h"
#include "jetstream/consumer/consumer_tier.h"
#include "jetstream/consumer/initial_list.h"
#include "jetstream/consumer/start_search.h"
#include "jetstream/message/stream_subjects.h"
#include "proto/json.h"
#include "proto/subject.h"
#include "proto/timefmt.h"

enum { GENERATED_NAME_LEN = 8 };

/* A checked request. */
typedef struct ConsumerDraft {
    Link link;              /* in set->drafts while it waits */
    ConsumerConfig *config; /* NULL: it asks for a deletion */
    ConsumerAction action;
    ApiCall *call;
    InitialList *initial; /* NULL = it needs none */
    Search *search;       /* likewise */
    uint16_t name_len;
    char name[];
} ConsumerDraft;

/* A name whose creation or update is in flight: key and value of set->creating. */
typedef struct Creating {
    ConsumerFilters *filters; /* NULL = everything */
    FilterLink *links;        /* in set->in_flight, on a work queue */
    bool is_reset;            /* the update resets a sourcing consumer: it counts in Delta.resets */
    uint16_t name_len;
    char name[];
} Creating;

typedef enum PutKind { PUT_CREATE, PUT_UPDATE, PUT_PAUSE } PutKind;
static const Slice put_words[] = {LIT("create"), LIT("update"), LIT("pause")};

static Slice draft_name(const ConsumerDraft *draft) {
    return slice_from(draft->name, draft->name_len);
}

static ConsumerDraft *draft_new(Slice name, ConsumerConfig *config, ApiCall *call) {
    ConsumerDraft *draft = mem_zalloc(sizeof *draft + name.len);
    link_init(&draft->link);
    draft->config = config;
    draft->call = call;
    draft->name_len = (uint16_t)name.len;
    memcpy(draft->name, name.ptr, name.len);
    return draft;
}

static void draft_free(ConsumerDraft *draft) {
    initial_list_free(draft->initial);
    search_free(draft->search);
    consumer_config_free(draft->config);
    mem_free(draft);
}

static void draft_fail(ConsumerDraft *draft, ApiError error) {
    api_reply_error(draft->call, error);
    draft_free(draft);
}

/* Kept in the log: what work queues and interest streams have depends on what their consumers
 * wanted and acknowledged, whoever these are. */
bool consumer_set_logs(const ConsumerSet *set, const ConsumerConfig *config) {
    const Stream *stream = set->stream;
    if (stream->config->retention != RETENTION_LIMITS)
        return !stream->group.is_memory || stream->is_replicated;
    if (stream->is_replicated) /* others end with the server that leads, and are made anew */
        return !config->direct &&
               (!config->mem_storage || config->durable_name.len > 0 || config->num_replicas > 1);
    return !stream->group.is_memory && !config->direct && !config->mem_storage;
}

static void propose_put(ConsumerSet *set, PutKind kind, Slice name, const ConsumerConfig *config,
                        int64_t created_ns, ApiCall *call) {
    Buf payload = {0};
    buf_printf(&payload,
               "{\"op\":\"%.*s\",\"created\":%lld,\"config\":", SLICE_ARG(put_words[kind]),
               (long long)created_ns);
    consumer_config_write(&payload, config, false);
    buf_append_char(&payload, '}');
    ConsumerProposal proposal = {
        .type = RECORD_CONSUMER_PUT, .name = name, .payload = buf_slice(&payload), .call = call};
    stream_propose_consumer(set->stream, &proposal);
    buf_done(&payload);
}

/* A consumer begins: answers call (may be NULL). */
static void install(ConsumerSet *set, const ConsumerConfig *config,
                    const ConsumerCreation *creation, ApiCall *call) {
    Consumer *consumer = consumer_new(set, config, creation);
    if (!set->is_started)
        return;
    consumer_start(consumer, false);
    if (call)
        consumer_reply_info(consumer, call);
    consumer_advise_action(consumer, true);
    consumer_advise_leader(consumer);
    if (consumer->is_paused)
        consumer_advise_pause(consumer);
}

/* The consumers of mirrors and sources count against no limit, and share a work queue with any
 * other. */
static bool is_counted(const ConsumerConfig *config) {
    return !config->direct && !config->sourcing;
}

static bool has_at_least(const ConsumerSet *set, size_t count) {
    if (consumer_set_visible_count(set) < count)
        return false;
    for (size_t i = 0; i < set->all.len && count > 0; i++)
        count -= is_counted(consumer_config(set->all.at[i]));
    return count == 0;
}

/* cookie is a consumer that does not count, or NULL. */
static bool has_other(void *cookie, FilterNode *node) {
    for (size_t i = 0; i < node->slots.len; i++) {
        const Consumer *other = node->slots.at[i].owner;
        if (other && other != cookie && is_counted(consumer_config(other)))
            return true;
    }
    return false;
}

/* On a work queue: 10099, 10100. */
static ApiError check_unique(ConsumerSet *set, Consumer *self, const ConsumerConfig *config) {
    if (config->filter_count == 0 && self == NULL && has_at_least(set, 1))
        return api_error(JSConsumerWQMultipleUnfilteredErr);
    if (patterns_overlap_index(config->filters, config->filter_count, &set->index, has_other, self))
        return api_error(JSConsumerWQConsumerNotUniqueErr);
    return API_OK;
}

/* How many more like config the stream may have. Exact only near a limit, where it takes
 * O(consumers). Its own limit (or the server's, where there is no other) counts all of its
 * consumers, the account's those of one tier. */
static int64_t consumers_left(const ConsumerSet *set, const ConsumerConfig *config) {
    const Stream *stream = set->stream;
    const JetStreamOptions *options = stream->js->options;
    const JetStreamAccountLimits *limits =
        jetstream_limits(options, account_index(stream->account));
    unsigned tier = consumer_tier_for(stream, config->num_replicas, config->durable_name.len > 0);
    int64_t account = jetstream_tier(limits, tier)->max_consumers;
    int64_t own = stream->config->max_consumers;
    int64_t all = (int64_t)consumer_set_visible_count(set), in_tier = all;

    if (own <= 0)
        own = account <= 0 && options->max_consumers_default > 0 ? options->max_consumers_default
                                                                 : INT64_MAX;
    if (account <= 0)
        account = INT64_MAX;
    int64_t at_most = all + (int64_t)set->creating.len;
    for (size_t i = 0; (at_most >= own || at_most >= account) && i < set->all.len; i++) {
        const Consumer *other = set->all.at[i];
        if (consumer_config(other)->direct)
            continue;
        bool counts = is_counted(consumer_config(other));
        all -= !counts;
        in_tier -= !counts || (limits->tiers && consumer_tier(other) != tier);
    }
    return own - all < account - in_tier ? own - all : account - in_tier;
}

static ApiError check_new(ConsumerSet *set, const ConsumerDraft *draft) {
    const StreamConfig *stream = set->stream->config;
    if (draft->action == CONSUMER_UPDATE)
        return api_error(JSConsumerDoesNotExist);
    if (!is_counted(draft->config))
        return API_OK;
    if (consumers_left(set, draft->config) <= 0)
        return api_error(JSMaximumConsumersLimitErr);
    return stream->retention == RETENTION_WORKQUEUE ? check_unique(set, NULL, draft->config)
                                                    : API_OK;
}

static ApiError check_existing(ConsumerSet *set, Consumer *consumer, const ConsumerDraft *draft,
                               const ConsumerConfig *old) {
    const ConsumerConfig *config = draft->config;
    if (draft->action == CONSUMER_CREATE && !consumer_config_equal(config, old))
        return api_error(JSConsumerAlreadyExists);
    if (set->stream->config->retention == RETENTION_WORKQUEUE && is_counted(config)) {
        ApiError error = check_unique(set, consumer, config);
        if (api_failed(error))
            return error;
    }
    ApiError error = consumer_config_check_update(config, old, set->home->turn);
    if (api_failed(error))
        return error;
    if (!slice_equal(config->deliver_subject, old->deliver_subject) &&
        bus_has_interest(set->stream->account, old->deliver_subject))
        return api_error(JSConsumerNameExistErr);
    return API_OK;
}

/* Ephemerals have one. Like nats-server, a cluster gives it before it compares a repeated create
 * with the consumer, and a single server afterwards, so that it finds the two different. */
static void set_threshold(ConsumerConfig *config, bool is_durable) {
    if (!is_durable && config->inactive_threshold_ns == 0)
        config->inactive_threshold_ns = CONSUMER_EPHEMERAL_THRESHOLD_NS;
}

/* A sourcing consumer begins anew behind what it acknowledged, and must have the answer before the
 * first message. */
static void take_change(Consumer *consumer, const ConsumerConfig *config) {
    consumer_will_change(consumer);
    if (!config->sourcing) {
        consumer_change(consumer, config);
        return;
    }
    consumer->is_pumping = true;
    consumer_change(consumer, config);
    consumer_reset(consumer, consumer->floor.sseq + 1);
    consumer->is_pumping = false;
}

static size_t creating_links(const Creating *creating) {
    return creating->filters ? creating->filters->count : 1;
}

static Creating *note_creating(ConsumerSet *set, const ConsumerConfig *config, Slice name) {
    Creating *creating = mem_zalloc(sizeof *creating + name.len);
    creating->name_len = (uint16_t)name.len;
    memcpy(creating->name, name.ptr, name.len);
    if (set->stream->config->retention == RETENTION_WORKQUEUE) {
        ConsumerFilters *filters = creating->filters = consumer_filters_new(config);
        creating->links = mem_zalloc(creating_links(creating) * sizeof(FilterLink));
        for (size_t i = 0; i < creating_links(creating); i++)
            filter_index_add(&set->in_flight, filters ? filters->patterns[i] : (Slice){0}, creating,
                             &creating->links[i]);
    }
    map_put(&set->creating, slice_from(creating->name, creating->name_len), creating);
    return creating;
}

static void creating_free(ConsumerSet *set, Creating *creating) {
    if (creating == NULL)
        return;
    for (size_t i = 0; creating->links && i < creating_links(creating); i++)
        filter_index_remove(&set->in_flight, &creating->links[i]);
    mem_free(creating->links);
    consumer_filters_free(creating->filters);
    mem_free(creating);
}

/* Takes draft. */
static void put_existing(ConsumerSet *set, Consumer *consumer, ConsumerDraft *draft) {
    ConsumerConfig old = consumer_whole_config(consumer), *config = draft->config;
    config->has_pause_until = old.has_pause_until; /* changed by PAUSE only */
    config->pause_until_ns = old.pause_until_ns;
    consumer_config_set_level(config, config->arena);
    if (config->name.len == 0) /* as it was created */
        config->name = old.name;
    if (jetstream_is_clustered(set->stream->js))
        set_threshold(config, consumer->is_durable);
    ApiError error = check_existing(set, consumer, draft, &old);
    if (api_failed(error)) {
        draft_fail(draft, error);
        return;
    }
    set_threshold(config, consumer->is_durable);
    bool is_same = consumer_config_equal(config, &old);
    if (!is_same && set->stream->is_replicated && consumer_set_logs(set, config))
        consumer_enter_log(consumer); /* it may ask for replicas only now */
    if (!is_same && consumer->is_logged) {
        consumer_log_flush(consumer);
        note_creating(set, config, draft_name(draft))->is_reset = config->sourcing;
        if (config->sourcing)
            consumer_need_delta(consumer)->resets++;
        propose_put(set, PUT_UPDATE, consumer_name(consumer), config, consumer->created_ns,
                    draft->call);
        draft_free(draft);
        return;
    }
    if (!is_same)
        take_change(consumer, config);
    if (consumer->is_paused)
        consumer_advise_pause(consumer);
    consumer_reply_info(consumer, draft->call);
    draft_free(draft);
}

/* initial and call may be NULL. */
static void begin_creation(ConsumerSet *set, const ConsumerConfig *config, Slice name,
                           InitialList *initial, ApiCall *call) {
    ConsumerCreation creation = {name, consumer_set_logs(set, config),
                                 jetstream_now_ns(set->stream->js), initial};
    if (!creation.is_logged) {
        install(set, config, &creation, call);
        return;
    }
    (void)note_creating(set, config, name);
    propose_put(set, PUT_CREATE, name, config, creation.created_ns, call);
}

/* Takes draft. */
static void put_new(ConsumerSet *set, ConsumerDraft *draft) {
    ApiError error = check_new(set, draft);
    if (api_failed(error)) {
        draft_fail(draft, error);
        return;
    }
    set_threshold(draft->config, draft->config->durable_name.len > 0);
    begin_creation(set, draft->config, draft_name(draft), draft->initial, draft->call);
    draft_free(draft);
}

static bool is_there(void *cookie, FilterNode *node) {
    (void)cookie;
    return node->slots.len > 0;
}

static bool overlaps_one_in_flight(ConsumerSet *set, const ConsumerConfig *config) {
    if (config->filter_count == 0)
        return set->in_flight.links > 0;
    return patterns_overlap_index(config->filters, config->filter_count, &set->in_flight, is_there,
                                  NULL);
}

/* The limit on consumers is not reached, but would be with those in flight. */
static bool is_on_the_brink(const ConsumerSet *set, const ConsumerConfig *config) {
    int64_t left = consumers_left(set, config);
    return left > 0 && (int64_t)set->creating.len >= left;
}

/* Whether what is in flight may change what to say to the draft. */
static bool must_wait(ConsumerSet *set, const ConsumerDraft *draft, const Consumer *existing) {
    const StreamConfig *stream = set->stream->config;
    if (existing && existing->is_deleting)
        return true;
    if (set->creating.len == 0)
        return false;
    if (map_get(&set->creating, draft_name(draft)))
        return true;
    if (!draft->config)
        return false;
    return (!existing && is_on_the_brink(set, draft->config)) ||
           (stream->retention == RETENTION_WORKQUEUE && overlaps_one_in_flight(set, draft->config));
}

static void on_searched(void *set) {
    consumer_set_note_time(set);
    consumer_set_run_drafts(set);
}

/* Finds in steps what the consumer will ask the stream. False: that goes on. One that is logged
 * does so when its entry is applied. */
static bool prepare(ConsumerSet *set, ConsumerDraft *draft, const Consumer *existing) {
    bool is_logged = existing ? existing->is_logged : consumer_set_logs(set, draft->config);
    if (!existing && !draft->initial && !draft->search)
        draft->initial = initial_list_begin(set, draft->config);
    if (draft->initial)
        return initial_list_is_whole(draft->initial);
    if (!draft->search && !is_logged)
        draft->search = start_search_begin(set, existing, draft->config, on_searched, set);
    return search_is_done(draft->search);
}

/* Takes draft. */
static void delete_existing(Consumer *existing, ConsumerDraft *draft) {
    if (existing)
        consumer_propose_delete(existing, draft->call);
    else
        api_reply_error(draft->call, api_error(JSConsumerNotFoundErr));
    draft_free(draft);
}

/* Takes draft. */
static void decide(ConsumerSet *set, ConsumerDraft *draft) {
    Consumer *existing = consumer_set_find(set, draft_name(draft));
    if (must_wait(set, draft, existing) || (draft->config && !prepare(set, draft, existing)))
        list_push_back(&set->drafts, &draft->link);
    else if (!draft->config)
        delete_existing(existing, draft);
    else if (existing)
        put_existing(set, existing, draft);
    else
        put_new(set, draft);
}

void consumer_set_run_drafts(ConsumerSet *set) {
    List waiting;
    list_init(&waiting);
    for (Link *link; (link = list_pop_front(&set->drafts)) != NULL;)
        list_push_back(&waiting, link);
    for (Link *link; (link = list_pop_front(&waiting)) != NULL;)
        decide(set, CONTAINER_OF(link, ConsumerDraft, link));
}

void consumer_set_end_put(ConsumerSet *set, const Record *record) {
    if (slice_starts_with(record->payload, LIT("{\"op\":\"pause\"")))
        return;
    Creating *creating = map_remove(&set->creating, record->subject);
    Consumer *consumer = consumer_set_find(set, record->subject);
    if (creating && creating->is_reset && consumer && consumer_is_resetting(consumer)) {
        consumer->delta->resets--;
        consumer_pump_soon(consumer);
    }
    creating_free(set, creating);
    if (set->creating.len == 0)
        map_done(&set->creating); /* most streams have few consumers, made once */
}

void consumer_set_drop_drafts(ConsumerSet *set, bool has_answers) {
    Slice name;
    void *creating;
    for (Link *link; (link = list_pop_front(&set->drafts)) != NULL;) {
        ConsumerDraft *draft = CONTAINER_OF(link, ConsumerDraft, link);
        if (has_answers)
            api_on_stream_gone(draft->call);
        else
            api_drop(draft->call);
        draft_free(draft);
    }
    for (size_t at = 0; map_next(&set->creating, &at, &name, &creating);)
        creating_free(set, creating);
    map_done(&set->creating);
}

/* Eight characters that nobody here has. */
static Slice generate_name(ConsumerSet *set, char *text) {
    Slice name = slice_from(text, GENERATED_NAME_LEN);
    do
        nuid_write(&set->home->rand, text, GENERATED_NAME_LEN);
    while (consumer_set_find(set, name) || map_get(&set->creating, name));
    return name;
}

static ApiError check_config(ConsumerSet *set, ConsumerConfig *config, bool is_pedantic) {
    const Stream *stream = set->stream;
    ConfigLimits limits = jetstream_config_limits(stream->js->options,
                                                  account_index(stream->account), stream->config);
    limits.is_clustered = jetstream_is_clustered(stream->js);
    FilterLookup *subjects = config->deliver_subject.len ? stream_subject_lookup(stream) : NULL;
    return consumer_config_check(config, stream->config, subjects, &limits, is_pedantic,
                                 set->home->turn);
}

bool consumer_set_ensure(ConsumerSet *set, ConsumerConfig *config) {
    const Consumer *existing = consumer_set_find(set, config->name);
    if ((existing && !existing->is_deleting) || map_get(&set->creating, config->name))
        return true;
    if (api_failed(check_config(set, config, false)))
        return false;
    consumer_set_note_time(set);
    begin_creation(set, config, config->name, NULL, NULL);
    return true;
}

void consumer_set_create(ConsumerSet *set, ConsumerRequest *request, Slice name, ApiCall *call) {
    ASSERT_HOME(set);
    ConsumerConfig *config = request->config;
    char generated[GENERATED_NAME_LEN];
    request->config = NULL;
    name = consumer_prepare_sourcing(set, config, name);
    if (name.len)
        config->name = arena_copy(config->arena, name);
    ApiError error = config->sourcing ? consumer_check_identity(set, call) : API_OK;
    if (!api_failed(error) && name.len)
        error = consumer_name_check(name, set->home->turn);
    if (!api_failed(error))
        error = check_config(set, config, request->is_pedantic);
    if (api_failed(error)) {
        consumer_config_free(config);
        api_reply_error(call, error);
        return;
    }
    if (name.len == 0)
        name = generate_name(set, generated);
    ConsumerDraft *draft = draft_new(name, config, call);
    draft->action = request->action;
    consumer_set_note_time(set);
    decide(set, draft);
}

bool consumer_set_knows(const ConsumerSet *set, Slice name) {
    return consumer_set_find(set, name) || map_get(&set->creating, name);
}

void consumer_set_delete(ConsumerSet *set, Slice name, ApiCall *call) {
    ASSERT_HOME(set);
    if (consumer_set_knows(set, name))
        decide(set, draft_new(name, NULL, call));
    else
        api_reply_error(call, api_error(JSConsumerNotFoundErr));
}

void consumer_set_pause(ConsumerSet *set, Slice name, int64_t until_ns, ApiCall *call) {
    ASSERT_HOME(set);
    Consumer *consumer = consumer_set_find(set, name);
    if (consumer == NULL) {
        api_reply_error(call, api_error(JSConsumerNotFoundErr));
        return;
    }
    ConsumerConfig config = consumer_whole_config(consumer);
    config.has_pause_until = until_ns != TIME_ZERO;
    config.pause_until_ns = until_ns;
    if (consumer->is_logged) {
        propose_put(set, PUT_PAUSE, name, &config, consumer->created_ns, call);
        return;
    }
    consumer_take_pause(consumer, &config);
    consumer_reply_pause(consumer, call);
}

void consumer_take_pause(Consumer *consumer, const ConsumerConfig *with) {
    consumer_will_change(consumer);
    ConsumerConfig config = consumer_whole_config(consumer);
    ConsumerOptions *old = consumer->options;
    config.has_pause_until = with->has_pause_until;
    config.pause_until_ns = with->pause_until_ns;
    consumer_config_set_level(&config, consumer->home->turn);
    consumer->options = consumer_options_take(&consumer->set->options, &config);
    consumer_options_release(&consumer->set->options, old);
    if (!consumer->is_started)
        return;
    consumer_refresh_pause(consumer);
    consumer_advise_pause(consumer);
    consumer_pump_soon(consumer);
}

/* What RECORD_CONSUMER_PUT says. */
typedef struct Put {
    PutKind kind;
    int64_t created_ns;
    ConsumerConfig *config;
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

static Status parse_put(Slice payload, Put *out_put) {
    Put put = {0};
    Slice key, value;
    Status status = json_check(payload, &(size_t){0}, false, NULL);
    for (size_t at = 0; status == OK && json_next_member(payload, &at, &key, &value);) {
        if (slice_equal(key, LIT("op")))
            status = parse_kind(value, &put.kind);
        else if (slice_equal(key, LIT("created")))
            status = slice_parse_i64(value, &put.created_ns);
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

/* An entry that waits for a search. */
typedef struct PreparedPut {
    uint64_t index;
    ConsumerConfig *config;
    Search *search;
} PreparedPut;

static void prepare_put(ConsumerSet *set, const Record *record) {
    const ConsumerSet *serving = set->stream->serving;
    Put put;
    if (parse_put(record->payload, &put) != OK)
        return;
    const Consumer *existing = consumer_set_find(serving, record->subject);
    set->prepared->config = put.config;
    if (put.kind == (existing ? PUT_UPDATE : PUT_CREATE))
        set->prepared->search = start_search_begin(serving, existing, put.config, NULL, NULL);
}

/* Only entries change the consumers of this set, so the filters outlive the search. */
static void prepare_reset(ConsumerSet *set, const Record *record) {
    const Consumer *consumer = consumer_set_find(set, record->subject);
    DeltaReader reader = delta_read(record->payload);
    DeltaOp op;
    if (consumer && consumer->is_logged && delta_next(&reader, &op) && op.kind == DELTA_RESET)
        set->prepared->search = start_search_reset(consumer, op.sseq);
}

bool consumer_set_prepare(ConsumerSet *set, const Record *record) {
    if (set->prepared && set->prepared->index == record->index)
        return search_is_done(set->prepared->search);
    consumer_set_forget_prepared(set);
    if (!stream_is_large(set->stream))
        return true;
    set->prepared = mem_zalloc(sizeof *set->prepared);
    set->prepared->index = record->index;
    if (record->type == RECORD_CONSUMER_PUT)
        prepare_put(set, record);
    else
        prepare_reset(set, record);
    return search_is_done(set->prepared->search);
}

void consumer_set_forget_prepared(ConsumerSet *set) {
    if (set->prepared == NULL)
        return;
    search_free(set->prepared->search);
    consumer_config_free(set->prepared->config);
    mem_free(set->prepared);
    set->prepared = NULL;
}

/* Every case answers call, which is NULL in recovery. */
static void apply_put(ConsumerSet *set, Slice name, const Put *put, ApiCall *call,
                      bool is_recovery) {
    Consumer *consumer = consumer_set_find(set, name);
    if (put->kind == PUT_CREATE) {
        ConsumerCreation creation = {name, consumer_set_logs(set, put->config), put->created_ns,
                                     NULL};
        if (consumer == NULL && (creation.is_logged || !is_recovery))
            install(set, put->config, &creation, call);
        else if (call && consumer)
            consumer_reply_info(consumer, call);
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
    take_change(consumer, put->config);
    if (consumer->is_paused)
        consumer_advise_pause(consumer);
    if (call)
        consumer_reply_info(consumer, call);
}

void consumer_set_apply_put(ConsumerSet *set, const Record *record, ApiCall *call,
                            bool is_recovery) {
    Put put;
    Status status = parse_put(record->payload, &put);
    if (status == OK && (record->subject.len == 0 || record->subject.len > LIMIT_NAME_BYTES)) {
        consumer_config_free(put.config);
        status = ERR_CORRUPT;
    }
    if (status != OK) {
        LOG_ERR("consumer entry not understood", "stream=%.*s consumer=%.*s status=%s",
                SLICE_ARG(stream_name(set->stream)), SLICE_ARG(record->subject),
                status_text(status));
        if (call)
            api_reply_error(call, api_error(JSInsufficientResourcesErr));
    } else {
        apply_put(set, record->subject, &put, call, is_recovery);
        consumer_config_free(put.config);
    }
    consumer_set_end_put(set, record);
    consumer_set_run_drafts(set);
}
