#include "jetstream/stream/stream_subscriptions.h"

#include "base/mem.h"
#include "io/chore.h"
#include "io/clock.h"
#include "jetstream/call/call.h"
#include "jetstream/config/pattern_clash.h"
#include "jetstream/index/subject_table.h"
#include "jetstream/stream/stream_group.h"
#include "jetstream/stream/stream_job.h"
#include "jetstream/stream/stream_parts.h"

enum { CHANGES_PER_STEP = 1024 }; /* so many go, and as many come */

static const PortOps port_ops = {
    .kind = PORT_STREAM, .deliver = stream_on_publish, .is_congested = stream_is_congested};
static const PortOps withdrawn_ops = {.kind = PORT_STREAM,
                                      .deliver = stream_on_publish,
                                      .is_congested = stream_is_congested,
                                      .is_unrouted = true};

void stream_subscriptions_init(Stream *stream) {
    stream->parts->intake.port = (Port){.ops = &port_ops, .home = stream->group.home};
}

/* Finds the subscriptions that have to go, and the subjects that lack one. */
static void plan(Stream *stream) {
    Intake *intake = &stream->parts->intake;
    const StreamConfig *config = stream->config;
    SubjectTable subjects;
    bool *is_missing = mem_alloc((config->subject_count + 1) * sizeof *is_missing);

    if (stream->group.replica && intake->sub_count == 0) {
        /* The new subscriptions cause pings on the links of this account. A publish may also come
         * from the hub of another account, by a service import. */
        intake->lead_ns = clock_mono_ns();
        jetstream_ping_hubs(stream->js, intake->lead_ns);
    }
    subject_table_init(&subjects, config->subjects, config->subject_count);
    for (size_t i = 0; i < config->subject_count; i++) /* a stored config may have a longer one */
        is_missing[i] =
            config->subjects[i].len <= UINT16_MAX && subject_table_add(&subjects, i) == i;
    for (size_t i = intake->sub_count; i-- > 0;) {
        size_t position = subject_table_find(&subjects, sub_subject(intake->subs[i]));
        if (position != SIZE_MAX) {
            is_missing[position] = false;
            continue;
        }
        vec_push(&intake->leaving, intake->subs[i]);
        intake->subs[i] = intake->subs[--intake->sub_count];
    }
    vec_clear(&intake->missing);
    for (size_t i = config->subject_count; i-- > 0;)
        if (is_missing[i])
            vec_push(&intake->missing, config->subjects[i]);
    intake->subs =
        mem_realloc(intake->subs, (intake->sub_count + intake->missing.len + 1) * sizeof(Sub *));
    subject_table_done(&subjects);
    mem_free(is_missing);
}

/* True: the plan is carried out. */
static bool change(Stream *stream, size_t max) {
    Intake *intake = &stream->parts->intake;
    for (size_t i = 0; i < max && intake->leaving.len; i++)
        sub_remove(vec_pop(&intake->leaving));
    for (size_t i = 0; i < max && intake->missing.len; i++)
        intake->subs[intake->sub_count++] =
            sub_add(stream->account, &intake->port, vec_pop(&intake->missing), (Slice){0},
                    (Slice){0}, false);
    if (intake->leaving.len || intake->missing.len)
        return false;
    vec_done(&intake->leaving);
    vec_done(&intake->missing);
    return true;
}

static bool may_subscribe(const Intake *intake) {
    return !intake->is_withdrawn || intake->sub_count;
}

void stream_subscribe(Stream *stream) {
    const Intake *intake = &stream->parts->intake;
    if (!may_subscribe(intake))
        return;
    plan(stream);
    (void)change(stream, intake->subscribing ? 0 : SIZE_MAX);
}

/* ---- a new stream ---- */

typedef struct Subscribing {
    Task task;
    Stream *stream;
    List waits;
} Subscribing;

static void end_subscribing(Intake *intake, WaitEnd end) {
    Subscribing *subscribing = intake->subscribing;
    intake->subscribing = NULL;
    task_cancel(&subscribing->task);
    waits_end(&subscribing->waits, end);
    mem_free(subscribing);
}

static void subscribe_some(Task *task) {
    Stream *stream = CONTAINER_OF(task, Subscribing, task)->stream;
    if (change(stream, CHANGES_PER_STEP))
        end_subscribing(&stream->parts->intake, WAIT_READY);
    else
        worker_run_next_turn(stream->group.home, task);
}

void stream_subscribe_in_steps(Stream *stream) {
    if (stream->config->subject_count <= CHANGES_PER_STEP)
        return;
    Subscribing *subscribing = stream->parts->intake.subscribing = mem_alloc(sizeof *subscribing);
    subscribing->stream = stream;
    list_init(&subscribing->waits);
    task_init(&subscribing->task, subscribe_some);
    worker_run_next_turn(stream->group.home, &subscribing->task);
}

bool stream_wait_for_subscriptions(Stream *stream, Wait *wait) {
    Subscribing *subscribing = stream->parts->intake.subscribing;
    if (subscribing)
        wait_add(&subscribing->waits, wait);
    return subscribing != NULL;
}

void stream_finish_subscribing(Stream *stream) {
    if (!stream->parts->intake.subscribing)
        return;
    (void)change(stream, SIZE_MAX);
    end_subscribing(&stream->parts->intake, WAIT_READY);
}

/* ---- another config ---- */

/* Between steps, a message for both an old and a new subject would be stored twice or never. */
static bool may_take_steps(const Intake *intake) {
    const size_t count = intake->leaving.len + intake->missing.len;
    if (intake->leaving.len == 0 || intake->missing.len == 0)
        return true;
    Slice *all = mem_alloc(count * sizeof *all);
    memcpy(all, intake->missing.at, intake->missing.len * sizeof *all);
    for (size_t i = 0; i < intake->leaving.len; i++)
        all[intake->missing.len + i] = sub_subject(intake->leaving.at[i]);
    const bool overlap = patterns_overlap_the_rest(all, intake->missing.len, count);
    mem_free(all);
    return !overlap;
}

void stream_resubscribe(Stream *stream) {
    Intake *intake = &stream->parts->intake;
    if (!may_subscribe(intake))
        return;
    plan(stream);
    intake->plan = PLAN_IS_NEW;
    if (intake->leaving.len + intake->missing.len <= CHANGES_PER_STEP)
        (void)change(stream, SIZE_MAX);
    else
        stream_job_add_resubscription(stream);
}

/* Making the plan fills a turn, and so does checking it. */
bool stream_resubscribe_some(Stream *stream) {
    Intake *intake = &stream->parts->intake;
    if (intake->plan == PLAN_IS_CHECKED)
        return change(stream, CHANGES_PER_STEP);
    intake->plan = intake->plan == PLAN_IS_NEW ? PLAN_IS_UNCHECKED : PLAN_IS_CHECKED;
    return intake->plan == PLAN_IS_CHECKED && !may_take_steps(intake) && change(stream, SIZE_MAX);
}

/* ---- the end ---- */

void stream_unsubscribe(Stream *stream) {
    Intake *intake = &stream->parts->intake;
    vec_clear(&intake->missing);
    (void)change(stream, SIZE_MAX);
    for (size_t i = 0; i < intake->sub_count; i++)
        sub_remove(intake->subs[i]);
    intake->sub_count = 0;
    intake->port.ops = &port_ops;
}

void stream_withdraw(Stream *stream) {
    Intake *intake = &stream->parts->intake;
    uint64_t lead_ns = intake->lead_ns;
    intake->is_withdrawn = true;
    if (intake->sub_count == 0)
        return;
    stream_unsubscribe(stream);
    intake->port.ops = &withdrawn_ops;
    plan(stream);
    (void)change(stream, SIZE_MAX);
    intake->lead_ns = lead_ns; /* it is the same lead */
}

void stream_end_withdrawal(Stream *stream) {
    stream->parts->intake.is_withdrawn = false;
}

/* The subscriptions of a deleted stream. */
typedef struct Orphans {
    Chore chore;        /* first */
    StreamParts *parts; /* nothing is left of it but the port and the subscriptions */
} Orphans;

/* Answers as the bus would without the subscription. A reply subject of JetStream would take any
 * answer for an ack. */
static void deliver_to_orphan(Port *port, Sub *sub, const Message *message) {
    const JetStream *js = port->home->jetstream;
    Account *account = sub_account(sub);
    if (js->api && message->reply.len && !slice_starts_with(message->reply, LIT("$JS.")) &&
        !bus_has_other_interest(account, message->subject, port))
        api_send_no_responders(js->api, account, message);
}

static const PortOps orphan_ops = {.kind = PORT_STREAM, .deliver = deliver_to_orphan};

static bool remove_some_orphans(Chore *chore) {
    Intake *intake = &((Orphans *)chore)->parts->intake;
    for (size_t i = 0; i < CHANGES_PER_STEP && intake->sub_count; i++)
        sub_remove(intake->subs[--intake->sub_count]);
    return intake->sub_count == 0;
}

/* The bus frees the subscriptions that are left. */
static void free_orphans(Chore *chore) {
    StreamParts *parts = ((Orphans *)chore)->parts;
    mem_free(parts->intake.subs);
    mem_free(parts);
    mem_free(chore);
}

void stream_orphan_subscriptions(Stream *stream) {
    Intake *intake = &stream->parts->intake;
    const size_t count = intake->sub_count + intake->leaving.len;
    if (count <= CHANGES_PER_STEP || intake->port.ops != &port_ops) {
        stream_unsubscribe(stream);
        return;
    }
    intake->subs = mem_realloc(intake->subs, count * sizeof(Sub *));
    while (intake->leaving.len)
        intake->subs[intake->sub_count++] = vec_pop(&intake->leaving);
    vec_clear(&intake->missing);
    intake->port.ops = &orphan_ops;
}

bool stream_subscriptions_done(Stream *stream) {
    Intake *intake = &stream->parts->intake;
    if (intake->subscribing)
        end_subscribing(intake, WAIT_ABANDONED);
    vec_done(&intake->leaving);
    vec_done(&intake->missing);
    if (intake->port.ops != &orphan_ops) {
        mem_free(intake->subs);
        return true;
    }
    Orphans *orphans = mem_alloc(sizeof *orphans);
    *orphans = (Orphans){{.owner = stream->js, .step = remove_some_orphans, .end = free_orphans},
                         stream->parts};
    chore_begin(stream->group.home, &orphans->chore);
    return false;
}
