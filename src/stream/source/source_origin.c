#include "stream/source/source_origin.h"

#include "base/hash.h"
#include "base/mem.h"
#include "bus/mail_credit.h"
#include "io/clock.h"
#include "journal/group_share.h"
#include "stream/call/account_hash.h"
#include "stream/consumer/consumer_stream.h"
#include "stream/write/stream_group.h"

static const uint64_t retry_ns = 2000ull * NS_PER_MS, retry_max_ns = 10000ull * NS_PER_MS,
                      retry_soon_ns = 20ull * NS_PER_MS, answer_ns = 5000ull * NS_PER_MS,
                      look_ns = 500ull * NS_PER_MS; /* for an origin, or a link to it */

static void on_deliver(Port *port, Sub *sub, const Message *message) {
    SourceOrigin *source = CONTAINER_OF(port, SourceOrigin, port);
    if (sub == source->reply_sub)
        source_on_answer(source, message);
    else if (sub == source->deliver_sub)
        source_on_message(source, message);
}

/* The origin's consumer waits until the stream has its next turn at the disk. */
static bool is_congested(Port *port) {
    SourceOrigin *source = CONTAINER_OF(port, SourceOrigin, port);
    const JournalGroup *group = &source_stream(source)->group;
    if (source->state != SOURCE_RUNNING || !group_share_waits(group))
        return false;
    timer_set(port->home, &source->turn_timer, group->turn_ns);
    return true;
}

static void on_turn(Timer *timer) {
    bus_port_drained(&CONTAINER_OF(timer, SourceOrigin, turn_timer)->port);
}

static const PortOps port_ops = {
    .kind = PORT_CONSUMER, .deliver = on_deliver, .is_congested = is_congested};

static bool is_near(const SourceOrigin *source) {
    return jetstream_is_clustered(source_stream(source)->js) && source_origin_account(source) &&
           !source->config->has_consumer;
}

/* After so long without a heartbeat the origin's consumer is taken for gone. Within a cluster it
 * goes whenever the origin changes its leader, and the network is near. */
static uint64_t silence_ns(const SourceOrigin *source) {
    return (is_near(source) ? 2500ull : 10000ull) * NS_PER_MS;
}

static void watch_lead(SourceOrigin *source) {
    Account *account = source_origin_account(source);
    StreamRef *origin =
        account ? jetstream_find(source_stream(source)->js, account, source->config->name) : NULL;

    wait_cancel(&source->lead_wait);
    if (origin)
        wait_add(&origin->lead_waits, &source->lead_wait);
}

/* The consumer went with the last leader, and the next one can be asked at once. A request that is
 * under way has waited for this leader. The consumer also goes when the origin is deleted. */
static void on_origin_led(Wait *wait, WaitEnd end) {
    SourceOrigin *source = CONTAINER_OF(wait, SourceOrigin, lead_wait);

    if (end == WAIT_GONE) /* the next stream of that name is another one */
        source->lacks_origin = true;
    if (end == WAIT_GONE && source->state != SOURCE_WAITING)
        source_origin_restart(source);
    if (end != WAIT_READY)
        return;
    if (source->state == SOURCE_ASKING || !is_near(source)) {
        watch_lead(source);
        return;
    }
    source_origin_restart(source);
    source_origin_start(source, 0);
}

/* A source looks for its link more often than a leafnode reconnects. */
static void wake_by(SourceOrigin *source, uint64_t due_ns) {
    Worker *home = source_home(source);
    const bool looks = source_has_own_api(source) && home->now_ns + look_ns < due_ns;
    timer_set(home, &source->timer, looks ? home->now_ns + look_ns : due_ns);
}

static void watch_consumer(SourceOrigin *source) {
    if (source_home(source)->now_ns - source->heard_ns >= silence_ns(source) ||
        (source_has_own_api(source) && !source_may_ask(source)))
        source_origin_restart(source);
    else
        wake_by(source, source->heard_ns + silence_ns(source));
}

/* Timers space the requests of very many sources, but a worker may be slower than the clock. Each
 * request changes subscriptions, so those tell how far the other workers are. */
static bool would_flood(const SourceOrigin *source) {
    const Worker *home = source_home(source);
    return source->sources->count > SOURCE_STARTS_PER_MS &&
           (worker_is_spent(home) || mail_credit_awaits_changes(home));
}

static void ask_if_due(SourceOrigin *source) {
    const Stream *stream = source_stream(source);
    const uint64_t now_ns = source_home(source)->now_ns;
    const uint64_t soon_ns = now_ns + (stream_log_works(stream) ? retry_soon_ns : look_ns);

    if (now_ns < source->retry_ns) {
        wake_by(source, source->retry_ns);
        return;
    }
    /* Before its config it would have to refuse what it acknowledges. During a change a source that
     * goes may still hold a work queue. */
    if (stream_awaits_config(stream) || source->sources->change) {
        wake_by(source, soon_ns);
        return;
    }
    if (source->in_flight > 0)
        return;
    if (source_adopt_mirrored(source)) {
        wake_by(source, soon_ns);
        return;
    }
    if (!source_may_ask(source)) {
        wake_by(source, now_ns + look_ns);
        return;
    }
    if (would_flood(source)) {
        wake_by(source, now_ns + retry_soon_ns);
        return;
    }
    watch_lead(source);
    source_ask(source);
    if (source->state == SOURCE_ASKING)
        wake_by(source, now_ns + answer_ns);
}

static void on_timer(Timer *timer) {
    SourceOrigin *source = CONTAINER_OF(timer, SourceOrigin, timer);

    if (source->state == SOURCE_STOPPED)
        return;
    if (!source->name[0]) /* here, as it takes too long for very many in one turn */
        source_write_name(source);
    if (source_has_own_api(source) && source_find_new_link(source)) {
        source_origin_restart(source);
        source->failures = 0;
        source->retry_ns = 0;
    }
    if (source->state == SOURCE_WAITING) {
        ask_if_due(source);
    } else if (source->state == SOURCE_RUNNING) {
        source_delete_former_consumers(source);
        watch_consumer(source);
    } else if (source_home(source)->now_ns < source->tried_ns + answer_ns) {
        wake_by(source, source->tried_ns + answer_ns);
    } else { /* no answer */
        source_origin_restart(source);
    }
}

static void join(Buf *out, Slice text, bool is_first) {
    buf_append_char(out, is_first ? ' ' : '\f');
    buf_append(out, text.len ? text : LIT(">"));
}

size_t source_write_label(const SourceConfig *config, Buf *out) {
    const size_t start = out->len;
    buf_append(out, config->name);
    if (config->has_external && config->external_api.len) {
        char hash[ACCOUNT_HASH_LEN];
        account_hash_write(config->external_api, hash);
        buf_append_char(out, ':');
        buf_append_bytes(out, hash, sizeof hash);
    }
    const size_t origin_len = out->len - start;
    if (config->transform_count == 0) {
        join(out, config->filter_subject, true);
        join(out, (Slice){0}, true);
    }
    for (size_t i = 0; i < config->transform_count; i++)
        join(out, config->transforms[i].src, i == 0);
    for (size_t i = 0; i < config->transform_count; i++)
        join(out, config->transforms[i].dest, i == 0);
    return origin_len;
}

uint64_t source_key(Slice label) {
    return hash_checksum(label.ptr, label.len);
}

SourceOrigin *source_origin_new(Sources *sources, const SourceConfig *config, Slice label,
                                size_t origin_len, bool is_mirror) {
    SourceOrigin *source = mem_zalloc(sizeof *source + label.len);
    source->port = (Port){.ops = &port_ops, .home = sources->stream->group.home};
    source->sources = sources;
    source->config = config;
    source->is_mirror = is_mirror;
    source->label = slice_from(memcpy(source + 1, label.ptr, label.len), label.len);
    source->origin_len = origin_len;
    source->key = source_key(label);
    if (config->transform_count)
        source->transforms = mem_zalloc(config->transform_count * sizeof(Transform *));
    for (size_t i = 0; i < config->transform_count; i++)
        if (transform_new(config->transforms[i].src, config->transforms[i].dest, false, NULL,
                          &source->transforms[source->transform_count]) == OK)
            source->transform_count++;
    timer_init(&source->timer, on_timer);
    timer_init(&source->turn_timer, on_turn);
    link_init(&source->counter_wait.link);
    link_init(&source->lead_wait.link);
    source->lead_wait.done = on_origin_led;
    return source;
}

void source_origin_cancel(SourceOrigin *source) {
    timer_cancel(source_home(source), &source->turn_timer);
    timer_cancel(source_home(source), &source->timer);
    wait_cancel(&source->counter_wait);
    wait_cancel(&source->lead_wait);
    source_forget_link(source);
}

void source_origin_free(SourceOrigin *source) {
    source_origin_cancel(source);
    for (size_t i = 0; i < source->transform_count; i++)
        transform_free(source->transforms[i]);
    mem_free(source->transforms);
    buf_done(&source->consumer);
    buf_done(&source->flow.reply);
    buf_done(&source->error);
    buf_done(&source->refusal);
    mem_free(source);
}

uint64_t source_position(const SourceOrigin *source) {
    if (source->is_mirror)
        return source_stream(source)->state.last_seq;
    const SourcePosition *position =
        source_positions_find(&source->sources->positions, source->key);
    return position && !source->has_forgotten ? position->seq : 0;
}

void source_origin_start(SourceOrigin *source, size_t ahead) {
    /* Very many sources make a long turn. Counted from its start, thousands would be due at its
     * end. */
    const uint64_t wait_ns = ahead / SOURCE_STARTS_PER_MS * NS_PER_MS,
                   now_ns = wait_ns ? clock_mono_ns() : source_home(source)->now_ns;
    if (source->name[0]) /* a stream that was parked has another account by now */
        source_write_name(source);
    source->state = SOURCE_WAITING;
    source->retry_ns = 0;
    timer_set(source_home(source), &source->timer, now_ns + wait_ns);
}

/* A stream may be made at any time, and a server of this cluster is ready soon after its start. A
 * message seldom overtakes the answer twice. */
static uint64_t backoff_ns(const SourceOrigin *source) {
    if (source->error_code == JSStreamNotFoundErr)
        return retry_ns;
    if (source_has_diverged(source))
        return retry_max_ns;
    bool is_starting = source->error_code == JSClusterNotAvailErr && is_near(source);
    uint64_t wait_ns = (is_starting || source->has_missed ? retry_soon_ns : retry_ns)
                       << (source->failures < 10 ? source->failures : 10);
    const uint64_t max_ns = source->has_missed ? retry_ns : retry_max_ns;
    return wait_ns < max_ns ? wait_ns : max_ns;
}

void source_origin_restart(SourceOrigin *source) {
    if (source->state == SOURCE_STOPPED)
        return;
    if (source->state == SOURCE_RUNNING || source->state == SOURCE_ASKING)
        source->failures = source->state == SOURCE_RUNNING ? 0 : source->failures + 1;
    source_unsubscribe(source);
    buf_clear(&source->flow.reply);
    source->state = SOURCE_WAITING;
    uint64_t now_ns = source_home(source)->now_ns, due_ns = source->tried_ns + backoff_ns(source);
    source->retry_ns = due_ns;
    wake_by(source, due_ns > now_ns ? due_ns : now_ns);
}

void source_origin_stop(SourceOrigin *source) {
    timer_cancel(source_home(source), &source->timer);
    wait_cancel(&source->lead_wait);
    source_forget_link(source);
    source_unsubscribe(source);
    if (source->consumer.len)
        source_give_up_consumer(source);
    buf_clear(&source->consumer);
    source->has_forgotten = false; /* another leader may copy from the new incarnation meanwhile */
    source->is_level_refused = false;
    source->state = SOURCE_STOPPED;
}

void source_origin_settled(SourceOrigin *source) {
    source_answer_flow(source);
    if (source->state == SOURCE_WAITING && source->in_flight == 0 && !timer_is_set(&source->timer))
        timer_set(source_home(source), &source->timer, source_home(source)->now_ns);
}
