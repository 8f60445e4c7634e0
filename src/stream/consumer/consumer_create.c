/* Decides requests to create, update, pause or delete a consumer; consumer_put.c carries them out.
 *
 * The leader decides a request when it arrives. Where another one in flight could change the
 * verdict (the same name, a limit on consumers, a work queue), the request waits until that one is
 * applied. */
#include "base/nuid.h"
#include "proto/timefmt.h"
#include "stream/config/pattern_clash.h"
#include "stream/config/settings.h"
#include "stream/consumer/consumer.h"
#include "stream/consumer/consumer_memory.h"
#include "stream/consumer/consumer_owner.h"
#include "stream/consumer/consumer_put.h"
#include "stream/consumer/consumer_tier.h"
#include "stream/consumer/counted_reply.h"
#include "stream/consumer/hosting_private.h"
#include "stream/consumer/initial_list.h"
#include "stream/consumer/origin_check.h"
#include "stream/consumer/start_search.h"
#include "stream/message/stream_subjects.h"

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
    FilterLinks *links; /* in set->in_flight, on a work queue */
    bool is_reset;      /* the update resets a sourcing consumer: it counts in Delta.resets */
    uint16_t name_len;
    char name[];
} Creating;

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

/* In a cluster. Other consumers live on one server (hosting.h). */
static bool outlives_its_server(const ConsumerConfig *config) {
    return !config->direct &&
           (!config->mem_storage || config->durable_name.len > 0 || config->num_replicas > 1);
}

/* Work queues and interest streams log all consumers, as their acks decide which messages stay. */
bool consumer_set_logs(const ConsumerSet *set, const ConsumerConfig *config) {
    const Stream *stream = set->stream;
    if (stream->config->retention != RETENTION_LIMITS)
        return !stream->group.is_memory || stream->is_replicated;
    if (stream->group.is_memory && !stream->is_replicated)
        return false;
    if (stream->is_replicated || jetstream_is_clustered(stream->js))
        return outlives_its_server(config);
    return !config->direct && !config->mem_storage;
}

/* The watchers of nats.js do not ask for memory storage. */
static bool is_ordered(const ConsumerConfig *config) {
    return config->durable_name.len == 0 && config->ack_policy == ACK_NONE &&
           config->num_replicas == 1 && config->max_deliver == 1;
}

bool consumer_set_will_log(const ConsumerSet *set, const ConsumerConfig *config) {
    return consumer_set_logs(set, config) &&
           !(is_ordered(config) && hosting_is_possible(set->stream));
}

bool consumer_limits_deliveries(const Consumer *consumer) {
    const ConsumerConfig *config = consumer_config(consumer);
    return config->max_deliver > 0 && !config->direct &&
           (consumer->is_durable || !is_ordered(config));
}

bool consumer_set_enrolls(const ConsumerSet *set, const ConsumerConfig *config) {
    return stream_uses_roster(set->stream) && outlives_its_server(config);
}

bool consumer_changes_by_entry(const Consumer *consumer) {
    return consumer->is_logged ||
           (!consumer_set_is_local(consumer->set) &&
            stream_roster_has(consumer_stream(consumer), consumer_name(consumer)));
}

/* The consumers of mirrors and sources count against no limit, and share a work queue with any
 * other. */
static bool is_counted(const ConsumerConfig *config) {
    return !config->direct && !config->sourcing;
}

static size_t counted(const ConsumerSet *set) {
    return consumer_set_visible_count(set) - set->sourcing_count;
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
    if (config->filter_count == 0 && self == NULL && counted(set) > 0)
        return api_error(JSConsumerWQMultipleUnfilteredErr);
    if (patterns_overlap_index(config->filters, config->filter_count, &set->index, has_other, self))
        return api_error(JSConsumerWQConsumerNotUniqueErr);
    return API_OK;
}

/* How many more consumers like config the stream may have. The stream's limit (or the server's,
 * where there is no other) counts all of its consumers; the account's counts those of one tier.
 * With tiers it is exact only near that limit, where it takes O(consumers). */
static int64_t consumers_left(const ConsumerSet *set, const ConsumerConfig *config) {
    const Stream *stream = set->stream;
    const JetStreamOptions *options = stream->js->options;
    const JetStreamAccountLimits *limits =
        jetstream_limits(options, account_index(stream->account));
    unsigned tier = consumer_tier_for(stream, config->num_replicas, config->durable_name.len > 0);
    int64_t account = jetstream_tier(limits, tier)->max_consumers;
    int64_t own = stream->config->max_consumers;
    int64_t all =
        (int64_t)(counted(set) + (consumer_set_is_local(set) ? counted(stream->consumers) : 0));
    int64_t in_tier = all;

    if (own <= 0)
        own = account <= 0 && options->max_consumers_default > 0 ? options->max_consumers_default
                                                                 : INT64_MAX;
    if (account <= 0)
        account = INT64_MAX;
    const bool is_near = limits->tiers && all + (int64_t)set->creating.len >= account;
    for (size_t i = 0; is_near && i < set->all.len; i++) {
        const Consumer *other = set->all.at[i];
        in_tier -= is_counted(consumer_config(other)) && consumer_tier(other) != tier;
    }
    return own - all < account - in_tier ? own - all : account - in_tier;
}

bool consumer_set_exceeds_limit(const ConsumerSet *set) {
    unsigned checked_tiers = 0;
    for (size_t i = 0; i < set->all.len; i++) {
        const ConsumerConfig config = consumer_whole_config(set->all.at[i]);
        unsigned tier = 1u << consumer_tier(set->all.at[i]);
        if (!(checked_tiers & tier) && consumers_left(set, &config) < 0)
            return true;
        checked_tiers |= tier;
    }
    return false;
}

/* An update of the account's JWT may have removed the tier of the stream. */
static bool has_tier(const Stream *stream, const ConsumerConfig *config) {
    const JetStreamAccountLimits *limits =
        jetstream_limits(stream->js->options, account_index(stream->account));
    unsigned tier = consumer_tier_for(stream, config->num_replicas, config->durable_name.len > 0);
    return !jetstream_tier(limits, tier)->is_absent;
}

static ApiError check_new(ConsumerSet *set, const ConsumerDraft *draft) {
    const StreamConfig *stream = set->stream->config;
    if (draft->action == CONSUMER_UPDATE)
        return api_error(JSConsumerDoesNotExist);
    if (!consumer_memory_admits(set, draft->config))
        return api_error_no_memory();
    if (!is_counted(draft->config) ||
        draft->call->stage == API_FOR_HOST) /* the leader has counted */
        return API_OK;
    if (!has_tier(set->stream, draft->config))
        return api_error(JSNoLimitsErr);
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

/* An ephemeral consumer gets a default inactive_threshold. Like nats-server, a cluster sets it
 * before it compares a repeated create with the consumer; a single server sets it afterwards, and
 * so finds the two different. */
static void set_default_threshold(ConsumerConfig *config, bool is_durable) {
    if (!is_durable && config->inactive_threshold_ns == 0)
        config->inactive_threshold_ns = CONSUMER_EPHEMERAL_THRESHOLD_NS;
}

static void index_in_flight(ConsumerSet *set, Creating *creating, const ConsumerConfig *config) {
    const Slice everything = {0};
    Filters filters = {config->filters, config->filter_count};
    if (filters.count == 0)
        filters = (Filters){&everything, 1};
    creating->links =
        filter_index_add_list(&set->in_flight, filters.patterns, filters.count, NULL, creating);
}

static Creating *note_creating(ConsumerSet *set, const ConsumerConfig *config, Slice name) {
    Creating *creating = mem_zalloc(sizeof *creating + name.len);
    creating->name_len = (uint16_t)name.len;
    memcpy(creating->name, name.ptr, name.len);
    if (set->stream->config->retention == RETENTION_WORKQUEUE)
        index_in_flight(set, creating, config);
    map_put(&set->creating, slice_from(creating->name, creating->name_len), creating);
    return creating;
}

static void creating_free(ConsumerSet *set, Creating *creating) {
    if (creating == NULL)
        return;
    filter_index_remove_list(&set->in_flight, creating->links);
    mem_free(creating);
}

/* Takes draft. */
static void put_existing(ConsumerSet *set, Consumer *consumer, ConsumerDraft *draft) {
    ConsumerConfig old = consumer_whole_config(consumer), *config = draft->config;
    config->has_pause_until = old.has_pause_until; /* changed by PAUSE only */
    config->pause_until_ns = old.pause_until_ns;
    settings_keep(METADATA_OF(config), old.metadata, old.metadata_count,
                  draft->action == CONSUMER_CREATE ? REQUEST_CREATE : REQUEST_UPDATE);
    consumer_owner_keep(config, &old, draft->call);
    consumer_config_set_level(config, config->arena);
    if (config->name.len == 0) /* as it was created */
        config->name = old.name;
    if (jetstream_is_clustered(set->stream->js))
        set_default_threshold(config, consumer->is_durable);
    ApiError error = check_existing(set, consumer, draft, &old);
    if (api_failed(error)) {
        draft_fail(draft, error);
        return;
    }
    set_default_threshold(config, consumer->is_durable);
    bool is_same = consumer_config_equal(config, &old);
    if (!is_same && jetstream_is_clustered(set->stream->js) && !consumer_set_is_local(set) &&
        consumer_set_will_log(set, config))
        consumer_enter_log(consumer); /* it may ask for replicas, or be durable, only now */
    if (!is_same && (consumer_changes_by_entry(consumer) || consumer_set_enrolls(set, config))) {
        consumer_log_flush(consumer);
        note_creating(set, config, draft_name(draft))->is_reset = config->sourcing;
        if (config->sourcing)
            consumer_need_delta(consumer)->resets++;
        consumer_set_propose_put(set, PUT_UPDATE, consumer_name(consumer), config,
                                 consumer->created_ns, draft->call);
        draft_free(draft);
        return;
    }
    if (!is_same)
        consumer_take_change(consumer, config);
    if (consumer->is_paused)
        consumer_advise_pause(consumer);
    consumer_reply_when_counted(consumer, draft->call, consumer_reply_info);
    draft_free(draft);
}

/* initial and call may be NULL. */
static void begin_creation(ConsumerSet *set, const ConsumerConfig *config, Slice name,
                           InitialList *initial, ApiCall *call) {
    ConsumerCreation creation = {name, consumer_set_will_log(set, config),
                                 jetstream_now_ns(set->stream->js), initial};
    /* The stream itself asks without a call, and its next entry must find the consumer. A roster
     * would come too late for that, so it gets such a consumer with its first update. */
    if (!creation.is_logged && !(call && consumer_set_enrolls(set, config))) {
        consumer_set_install(set, config, &creation, call);
        return;
    }
    (void)note_creating(set, config, name);
    consumer_set_propose_put(set, PUT_CREATE, name, config, creation.created_ns, call);
}

/* Takes draft. */
static void put_new(ConsumerSet *set, ConsumerDraft *draft, uint32_t host) {
    ApiError error = check_new(set, draft);
    if (consumer_set_is_local(set) && consumer_set_will_log(set, draft->config))
        error = api_error(JSClusterNotAvailErr); /* the retention has changed while it waited */
    if (api_failed(error)) {
        draft_fail(draft, error);
        return;
    }
    set_default_threshold(draft->config, draft->config->durable_name.len > 0);
    if (draft->config->metadata_count > 1) /* more than the level */
        settings_keep(METADATA_OF(draft->config), NULL, 0, REQUEST_CREATE);
    if (host)
        hosting_delegate(set, draft->config, draft_name(draft), host, draft->call);
    else
        begin_creation(set, draft->config, draft_name(draft), draft->initial, draft->call);
    draft_free(draft);
}

static bool has_slots(void *cookie, FilterNode *node) {
    (void)cookie;
    return node->slots.len > 0;
}

static bool overlaps_one_in_flight(ConsumerSet *set, const ConsumerConfig *config) {
    if (config->filter_count == 0)
        return set->in_flight.links > 0;
    return patterns_overlap_index(config->filters, config->filter_count, &set->in_flight, has_slots,
                                  NULL);
}

/* The limit on consumers is not reached, but would be with those in flight. */
static bool may_reach_limit(const ConsumerSet *set, const ConsumerConfig *config) {
    int64_t left = consumers_left(set, config);
    return left > 0 && (int64_t)set->creating.len >= left;
}

/* Whether entries in flight may change the verdict on the draft. */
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
    return (!existing && may_reach_limit(set, draft->config)) ||
           (stream->retention == RETENTION_WORKQUEUE && overlaps_one_in_flight(set, draft->config));
}

static void on_searched(void *set) {
    consumer_set_note_time(set);
    consumer_set_run_drafts(set);
}

/* Searches the stream in steps for the position of a new consumer. False: the search goes on. If
 * the consumer has an entry, its last messages are those of the moment when that is applied. */
static bool prepare(ConsumerSet *set, ConsumerDraft *draft) {
    bool is_early = draft->config->deliver_policy == DELIVER_BY_START_TIME ||
                    !consumer_set_will_log(set, draft->config);
    if (!draft->initial && !draft->search)
        draft->initial = initial_list_begin(set, draft->config);
    if (draft->initial)
        return initial_list_is_whole(draft->initial);
    if (!draft->search && is_early && !consumer_set_enrolls(set, draft->config))
        draft->search = start_search_begin(set, draft->config, 0, on_searched, set);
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
    if (existing && existing->stub) {
        if (hosting_pass_call(existing, draft->call)) {
            draft_free(draft);
            return;
        }
        existing = consumer_set_find(set, draft_name(draft));
    }
    if (consumer_owner_refuses_call(set->stream, existing, draft->config, draft->call)) {
        draft_free(draft);
        return;
    }
    uint32_t host =
        draft->config && !existing ? hosting_choose(set, draft->config, draft->call) : 0;
    if (must_wait(set, draft, existing) ||
        (draft->config && !existing && !host && !prepare(set, draft)))
        list_push_back(&set->drafts, &draft->link);
    else if (!draft->config)
        delete_existing(existing, draft);
    else if (existing)
        put_existing(set, existing, draft);
    else
        put_new(set, draft, host);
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
    if (consumer_put_is(record->payload, PUT_PAUSE))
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

/* Eight characters that no consumer of the stream has as its name. */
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
    limits.min_replicas = jetstream_min_replicas(stream->js, stream->js->options->cluster_name);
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
    if (config->sourcing && !origin_check_admits(set->stream, call)) {
        consumer_config_free(config);
        return;
    }
    ApiError error = name.len ? consumer_name_check(name, set->home->turn) : API_OK;
    if (!api_failed(error))
        error = check_config(set, config, request->is_pedantic);
    if (api_failed(error)) {
        consumer_config_free(config);
        api_reply_error(call, error);
        return;
    }
    if (name.len == 0 && hosting_ticket_of(call).name.len == GENERATED_NAME_LEN)
        name = hosting_ticket_of(call).name;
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
    if (consumer_changes_by_entry(consumer)) {
        consumer_set_propose_put(set, PUT_PAUSE, name, &config, consumer->created_ns, call);
        return;
    }
    consumer_take_pause(consumer, &config);
    consumer_reply_pause(consumer, call);
}
