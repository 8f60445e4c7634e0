/* Keeps hosted consumers and stubs in order: moves them with the lead, releases them when the
 * replica cannot serve, and takes over or drops those whose host is gone. */
#include "base/log.h"
#include "journal/raft/replica.h"
#include "stream/consumer/hosting_private.h"
#include "stream/consumer/listing.h"
#include "stream/consumer/push.h"

/* A larger set gets no short ticks, as each visits all of it. */
enum { VISITS_PER_STEP = 1024, SHORT_TICK_CONSUMERS_MAX = 4096 };

#define TICK_NS ((uint64_t)900 * NS_PER_MS) /* journal_note_reader lasts for a second */
/* For a leader that is new, or has stubs whose clients may come back. */
#define SHORT_TICK_NS ((uint64_t)100 * NS_PER_MS)
#define NEW_LEAD_NS   ((uint64_t)2 * NS_PER_S)
/* A follower that cannot keep up with a live leader for so long releases its consumers. */
#define UNFIT_NS    ((uint64_t)5 * NS_PER_S)
#define RESERVED_NS ((uint64_t)5 * NS_PER_S)
#define IDLE_NS     ((uint64_t)10 * NS_PER_S)

#define SILENT_AFTER_NS ((int64_t)30 * NS_PER_S)

static void on_tick(Timer *timer);
static void on_sweep(Task *task);

static bool is_unled_for(const Stream *stream, int64_t duration_ns) {
    return stream->unled_ns && clock_wall_ns() - stream->unled_ns >= duration_ns;
}

bool hosting_is_too_stale(const Stream *stream) {
    const int64_t timeout_ns = stream->js->options->stale_watcher_timeout_ns;
    return timeout_ns && is_unled_for(stream, timeout_ns);
}

bool hosting_is_silent(const Stream *stream) {
    if (stream->js->options->stale_watcher_timeout_ns)
        return hosting_is_too_stale(stream);
    return is_unled_for(stream, SILENT_AFTER_NS) && stream_is_voting_replica(stream);
}

bool hosting_is_possible(const Stream *stream) {
    return stream->group.replica && !stream->is_hidden && stream->js->api &&
           stream->config->retention == RETENTION_LIMITS &&
           jetstream_has_level(stream->js, REGIONS_LEVEL);
}

bool hosting_takes(const ConsumerSet *set, const ConsumerConfig *config) {
    return !config->direct && !config->sourcing && !consumer_set_will_log(set, config);
}

bool consumer_is_stub(const Consumer *consumer) {
    return consumer->stub != NULL;
}

bool consumer_is_hosted(const Consumer *consumer) {
    const ConsumerConfig *config = consumer_config(consumer);
    return !consumer->stub && !consumer->is_logged && !config->direct && !config->sourcing;
}

bool hosting_host_of(const Consumer *consumer, Slice *out_name) {
    const Stream *stream = consumer_stream(consumer);

    if (consumer->stub) {
        *out_name = hosting_state_of(consumer) == HOST_SERVES
                        ? remote_server_name(jetstream_server(stream->js, consumer->stub->host))
                        : (Slice){0};
        return true;
    }
    if (!consumer_is_hosted(consumer) || !(hosting_of(stream) || hosting_is_possible(stream)))
        return false;
    *out_name = stream->js->options->server_name;
    return true;
}

Consumer *hosting_find(const Stream *stream, Slice name) {
    const ConsumerSet *local = stream->consumers->local;
    Consumer *consumer = local ? consumer_set_find(local, name) : NULL;
    return consumer && !consumer->stub ? consumer : NULL;
}

ConsumerSet *hosting_set_of(const Stream *stream, Slice name) {
    return hosting_find(stream, name) ? stream->consumers->local : stream->serving;
}

/* ---- the directory ---- */

typedef struct DirectoryMail {
    Mail mail;
    uint32_t account, group;
    bool hosts_consumers, is_stale;
    size_t name_len;
    char name[];
} DirectoryMail;

static void directory_mail_arrived(Worker *here, Mail *mail) {
    DirectoryMail *news = CONTAINER_OF(mail, DirectoryMail, mail);
    StreamRef *ref = here->jetstream
                         ? jetstream_find(here->jetstream, bus_account(here->bus, news->account),
                                          slice_from(news->name, news->name_len))
                         : NULL;

    if (ref && ref->group == news->group) {
        ref->hosts_consumers = news->hosts_consumers;
        if (news->is_stale)
            ref->stale_listing_ns = here->now_ns;
    }
    mem_free(news);
}

void hosting_tell_directory(Hosting *hosting, bool hosts_consumers, bool is_stale) {
    const Stream *stream = hosting->stream;
    const Slice name = stream_name(stream);
    Worker *home = stream->group.home;

    if ((hosting->is_in_directory == hosts_consumers && !is_stale) || !stream->js->api)
        return;
    hosting->is_in_directory = hosts_consumers;
    for (unsigned i = 0; i < home->count; i++) {
        DirectoryMail *news = mem_alloc(sizeof *news + name.len);
        *news = (DirectoryMail){.mail = {.arrive = directory_mail_arrived},
                                .account = (uint32_t)account_index(stream->account),
                                .group = stream->group.id,
                                .hosts_consumers = hosts_consumers,
                                .is_stale = is_stale,
                                .name_len = name.len};
        memcpy(news->name, name.ptr, name.len);
        worker_post(home, home->all[i], &news->mail);
    }
    worker_fence(home); /* all workers know it before a client has its answer */
}

/* ---- beginning and end ---- */

static void add_local_set(Stream *stream) {
    stream->consumers->local = consumer_set_new(stream);
    consumer_set_start(stream->consumers->local);
}

Hosting *hosting_need(Stream *stream) {
    Worker *home = stream->group.home;
    Hosting *hosting = hosting_of(stream);

    if (!hosting) {
        hosting = stream->consumers->hosting = mem_zalloc(sizeof *hosting);
        hosting->stream = stream;
        hosting->run = rand_u64(&home->rand) | 1;
        timer_init(&hosting->tick, on_tick);
        timer_set(home, &hosting->tick, home->now_ns + TICK_NS);
        task_init(&hosting->sweep, on_sweep);
        hosting_waits_init(hosting);
    }
    if (!stream->is_started && !stream->consumers->local)
        add_local_set(stream);
    hosting->used_ns = home->now_ns;
    return hosting;
}

void hosting_free(ConsumerSet *consumers) {
    Hosting *hosting = consumers->hosting;
    ConsumerSet *local = consumers->local;

    if (!hosting)
        return;
    hosting_tell_directory(hosting, false, false);
    hosting_waits_done(hosting);
    timer_cancel(consumers->home, &hosting->tick);
    task_cancel(&hosting->sweep);
    buf_done(&hosting->items);
    vec_done(&hosting->hosts);
    mem_free(hosting);
    consumers->hosting = NULL;
    consumers->local = NULL;
    consumer_set_free(local);
}

void hosting_end(Stream *stream) {
    hosting_release(stream);
    hosting_free(stream->consumers);
}

void hosting_renew_consumers(Stream *stream) {
    ConsumerSet *old = stream->consumers, *renewed = consumer_set_new(stream);

    renewed->hosting = old->hosting;
    renewed->local = old->local;
    old->hosting = NULL;
    old->local = NULL;
    consumer_set_free(old);
    stream->consumers = stream->serving = renewed;
    if (renewed->local) /* the stream may go back */
        renewed->local->seen_seq = 0;
}

/* ---- changes of one consumer ---- */

static void note_hosted(Hosting *hosting) {
    hosting->has_hosted = true;
    hosting_tell_directory(hosting, true, false);
    if (!hosting->stream->is_started)
        journal_note_reader(&hosting->stream->group);
}

void hosting_on_change(Consumer *consumer) {
    Stream *stream = consumer_stream(consumer);

    if (!consumer->is_started || !consumer_is_hosted(consumer) || !hosting_is_possible(stream))
        return;
    Hosting *hosting = hosting_need(stream);
    note_hosted(hosting);
    hosting_add_item(hosting, consumer, ITEM_WHOLE);
    hosting_send_report(hosting);
}

void hosting_on_remove(Consumer *consumer) {
    Hosting *hosting = hosting_of(consumer_stream(consumer));

    if (!hosting || !consumer_is_hosted(consumer))
        return;
    hosting_add_item(hosting, consumer, ITEM_REMOVED);
    hosting_send_report(hosting);
}

void hosting_on_entry(ConsumerSet *consumers, Slice name) {
    Consumer *consumer = consumer_set_find(consumers->local, name);

    if (consumer && consumer_set_find(consumers, name))
        consumer_discard(consumer);
    hosting_on_applied(consumers->hosting);
}

static void start_stub(Consumer *stub) {
    consumer_leave_stub(stub);
    consumer_start(stub, true);
    hosting_on_change(stub);
}

/* At a gap an ordered consumer's client creates a new one, on its own server, behind its last
 * message. One that has got nothing must see no gap: it would ask for the whole stream. */
static bool is_resumed_by_client(const Consumer *consumer) {
    const ConsumerConfig *config = consumer_config(consumer);
    return consumer->push && consumer->ack_policy == ACK_NONE && config->flow_control &&
           config->max_deliver == 1 && consumer->delivered.dseq > 0;
}

/* The caller sends the report. */
static void release_one(Consumer *consumer) {
    if (is_resumed_by_client(consumer))
        push_show_gap(consumer);
    hosting_add_item(hosting_of(consumer_stream(consumer)), consumer, ITEM_RELEASED);
    consumer_discard(consumer);
}

/* A listing needs no newer entries, and another server would not know its overwritten values. */
static bool can_finish_listing(const Consumer *consumer) {
    return consumer->listing && !consumer->is_fetching && !consumer_stream(consumer)->state.damaged;
}

/* Returns whether it has released any. */
static bool release(Stream *stream, bool spares_listings) {
    ConsumerSet *local = stream->consumers->local;

    if (!local)
        return false;
    const size_t before = local->all.len;
    consumer_set_drop_drafts(local, false);
    for (size_t i = local->all.len; i-- > 0;)
        if (i < local->all.len && !local->all.at[i]->stub &&
            !(spares_listings && can_finish_listing(local->all.at[i])))
            release_one(local->all.at[i]);
    if (hosting_of(stream)->items.len)
        hosting_send_report(hosting_of(stream));
    return local->all.len < before;
}

void hosting_release(Stream *stream) {
    (void)release(stream, false);
}

/* ---- changes of the lead ---- */

/* The consumers have other places in their set. */
static void restart_sweep(Hosting *hosting) {
    if (task_is_listed(&hosting->sweep))
        hosting->unswept = SIZE_MAX;
    hosting->unfit_ns = 0;
    hosting_tick_soon(hosting);
}

void hosting_on_lead(Stream *stream) {
    ConsumerSet *local = stream->consumers->local;

    if (!local)
        return;
    while (local->all.len) {
        Consumer *consumer = local->all.at[local->all.len - 1];
        if (map_get(&stream->serving->by_name, consumer_name(consumer)))
            consumer_discard(consumer);
        else
            consumer_move(consumer, stream->serving);
    }
    stream->consumers->local = NULL;
    consumer_set_hand_over(local);
    hosting_of(stream)->hurry_until_ns = stream->group.home->now_ns + NEW_LEAD_NS;
    restart_sweep(hosting_of(stream));
}

void hosting_on_lead_end(Stream *stream, ConsumerSet *served) {
    const bool was_reported = hosting_of(stream) != NULL;

    if (!was_reported &&
        (served->all.len == stream->consumers->all.len || !hosting_is_possible(stream)))
        return;
    Hosting *hosting = hosting_need(stream);
    for (size_t i = served->all.len; i-- > 0;) {
        Consumer *consumer = served->all.at[i];
        const bool is_hosted = consumer_is_hosted(consumer);
        if (!consumer->stub && !is_hosted)
            continue;
        consumer_start_if_due(consumer);
        consumer_move(consumer, stream->consumers->local);
        if (is_hosted)
            note_hosted(hosting);
        if (is_hosted && consumer->reported == 0) /* it is older than the stream's replicas */
            hosting_add_item(hosting, consumer, ITEM_WHOLE);
    }
    if (hosting->items.len)
        hosting_send_report(hosting);
    if (stream->is_unserved)
        hosting_release(stream);
    restart_sweep(hosting);
}

/* ---- ticks and sweeps ---- */

/* nats.js sees a gap only in messages, so the consumer stays. The gap is wider than what the former
 * host can have sent since its last report. */
bool hosting_skip_numbers(Consumer *consumer) {
    if (!is_resumed_by_client(consumer))
        return false;
    consumer->delivered.dseq += UINT32_MAX;
    return true;
}

void hosting_take_over(Consumer *stub) {
    const bool has_gap = hosting_skip_numbers(stub);

    stub->is_adopted = true;
    start_stub(stub);
    if (has_gap)
        push_show_gap(stub);
}

void hosting_take_for_log(Consumer *stub) {
    if (stub->delivered.sseq < consumer_stream(stub)->state.last_seq)
        hosting_take_over(stub);
    else
        start_stub(stub);
}

static void visit_stub(Hosting *hosting, Consumer *consumer) {
    const Stream *stream = hosting->stream;
    const uint64_t now_ns = consumer->home->now_ns;
    const HostState state = hosting_state_of(consumer);
    Stub *stub = consumer->stub;

    if (state == HOST_DELETED || stream->config->retention != RETENTION_LIMITS ||
        (stub->is_reserved && now_ns - stub->unhosted_ns >= RESERVED_NS)) {
        consumer_discard(consumer);
        return;
    }
    if (stub->is_reserved)
        return;
    if (state != HOST_GONE) {
        stub->unhosted_ns = 0;
        return;
    }
    if (!stub->unhosted_ns)
        stub->unhosted_ns = now_ns;
    if (stream_is_served(stream) && consumer->push &&
        bus_has_interest(stream->account, push_subject(consumer)))
        hosting_take_over(consumer);
    else if (now_ns - stub->unhosted_ns >=
             (uint64_t)consumer_config(consumer)->inactive_threshold_ns)
        consumer_discard(consumer);
    else
        hosting->has_orphans = true;
}

static void visit(Hosting *hosting, Consumer *consumer) {
    if (!consumer->stub && !consumer_is_hosted(consumer))
        return;
    hosting->used_ns = consumer->home->now_ns;
    if (consumer->stub) {
        visit_stub(hosting, consumer);
        return;
    }
    if (!hosting->has_hosted)
        note_hosted(hosting);
    if (hosting->reported == REPORT_ALL || consumer->reported == 0)
        hosting_add_item(hosting, consumer, ITEM_WHOLE);
    else if (hosting->reported == REPORT_CHANGES)
        hosting_add_changes(hosting, consumer);
}

static void end_sweep(Hosting *hosting) {
    Stream *stream = hosting->stream;
    Worker *home = stream->group.home;
    const bool hurries =
        hosting->is_asked ||
        (stream->is_started && stream->serving->all.len <= SHORT_TICK_CONSUMERS_MAX &&
         (hosting->has_orphans || home->now_ns < hosting->hurry_until_ns));

    hosting_end_reports(hosting);
    hosting_tell_directory(hosting, hosting->has_hosted, false);
    if (home->now_ns - hosting->used_ns < IDLE_NS || !list_is_empty(&hosting->waits) ||
        !list_is_empty(&hosting_set(stream)->drafts))
        timer_set(home, &hosting->tick, home->now_ns + (hurries ? SHORT_TICK_NS : TICK_NS));
    else
        hosting_free(stream->consumers);
}

/* Goes down from the last consumer, so one that takes the place of a deleted one is not missed. */
static void on_sweep(Task *task) {
    Hosting *hosting = CONTAINER_OF(task, Hosting, sweep);
    ConsumerSet *set = hosting_set(hosting->stream);

    consumer_set_note_time(set);
    for (unsigned i = 0; i < VISITS_PER_STEP; i++) {
        if (hosting->unswept > set->all.len)
            hosting->unswept = set->all.len;
        if (hosting->unswept == 0) {
            end_sweep(hosting);
            return;
        }
        visit(hosting, set->all.at[--hosting->unswept]);
    }
    worker_run_next_turn(set->home, task);
}

static void release_if_unfit(Hosting *hosting) {
    Stream *stream = hosting->stream;
    const uint64_t now_ns = stream->group.home->now_ns;
    const bool has_progress = stream->group.index_applied != hosting->applied;

    hosting->applied = stream->group.index_applied;
    if (stream->config->retention != RETENTION_LIMITS ||
        !stream->js->options->account_is_enabled[account_index(stream->account)]) {
        hosting_release(stream);
    } else if (!stream_lags_behind_leader(stream, has_progress)) {
        hosting->unfit_ns = 0;
    } else if (!hosting->unfit_ns) {
        hosting->unfit_ns = now_ns;
    } else if (now_ns - hosting->unfit_ns >= UNFIT_NS) {
        if (release(stream, true))
            LOG_WARNING("replica is behind, and leaves its consumers to the leader",
                        "account=%.*s stream=%.*s", SLICE_ARG(account_name(stream->account)),
                        SLICE_ARG(stream_name(stream)));
        hosting->unfit_ns = 0;
    }
}

static void on_tick(Timer *timer) {
    Hosting *hosting = CONTAINER_OF(timer, Hosting, tick);

    if (!hosting->stream->is_started && hosting->has_hosted)
        release_if_unfit(hosting);
    hosting_begin_reports(hosting);
    hosting->has_hosted = hosting->has_orphans = false;
    hosting->unswept = SIZE_MAX;
    on_sweep(&hosting->sweep);
}

void hosting_tick_soon(Hosting *hosting) {
    Worker *home = hosting->stream->group.home;

    if (timer_is_set(&hosting->tick)) /* else a sweep is under way */
        timer_set(home, &hosting->tick, home->now_ns);
}

void consumer_set_report_hosted(ConsumerSet *set) {
    Hosting *hosting = hosting_of(set->stream);

    if (!hosting)
        return;
    for (size_t i = 0; i < set->all.len; i++)
        if (consumer_is_hosted(set->all.at[i]))
            hosting_add_changes(hosting, set->all.at[i]);
    if (hosting->items.len)
        hosting_send_report(hosting);
}
