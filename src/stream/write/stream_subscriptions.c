#include "stream/write/stream_subscriptions.h"

#include "base/mem.h"
#include "io/clock.h"
#include "stream/write/stream_job.h"
#include "stream/write/stream_parts.h"

/* Another worker takes all its mail in one turn, so a step waits for one that is behind. It waits
 * no longer than this: publishers may keep that worker behind for ever. */
#define STEP_WAIT_NS ((uint64_t)10 * NS_PER_MS)

/* True: no set is going. */
static bool shrink_going(Intake *intake) {
    if (intake->going && !sub_set_shrink(intake->going))
        return false;
    sub_set_free(intake->going);
    intake->going = NULL;
    return true;
}

/* True: none is left. A set that goes may still take messages, so nothing grows before it is gone.
 */
static bool step(Stream *stream) {
    Intake *intake = &stream->parts->intake;
    if (!shrink_going(intake) || (intake->taking && !sub_set_grow(intake->taking, stream)))
        return false;
    if (!intake->coming)
        return true;
    if (!sub_set_grow(intake->coming, stream))
        return false;
    intake->going = intake->taking;
    intake->taking = intake->coming;
    intake->coming = NULL;
    intake->going->stream = NULL;
    intake->taking->stream = stream;
    return shrink_going(intake);
}

static bool step_in_pace(Stream *stream) {
    Intake *intake = &stream->parts->intake;
    const uint64_t now_ns = clock_mono_ns();
    if (bus_has_worker_behind(stream->group.home->bus) && now_ns < intake->step_ns + STEP_WAIT_NS)
        return false;
    intake->step_ns = now_ns;
    return step(stream);
}

/* ---- the task that takes the steps ---- */

typedef struct Subscribing {
    Task task;
    Stream *stream;
    List waits;
} Subscribing;

static void end_task(Intake *intake, WaitEnd end) {
    Subscribing *subscribing = intake->subscribing;
    intake->subscribing = NULL;
    task_cancel(&subscribing->task);
    waits_end(&subscribing->waits, end);
    mem_free(subscribing);
}

static void on_task(Task *task) {
    Stream *stream = CONTAINER_OF(task, Subscribing, task)->stream;
    if (step_in_pace(stream))
        end_task(&stream->parts->intake, WAIT_READY);
    else
        worker_run_next_turn(stream->group.home, task);
}

static void begin_task(Stream *stream) {
    Intake *intake = &stream->parts->intake;
    if (intake->subscribing)
        return;
    Subscribing *subscribing = intake->subscribing = mem_alloc(sizeof *subscribing);
    subscribing->stream = stream;
    list_init(&subscribing->waits);
    task_init(&subscribing->task, on_task);
    worker_run_next_turn(stream->group.home, &subscribing->task);
}

bool stream_is_subscribing(const Stream *stream) {
    return stream->parts->intake.subscribing != NULL;
}

bool stream_wait_for_subscriptions(Stream *stream, Wait *wait) {
    Subscribing *subscribing = stream->parts->intake.subscribing;
    if (subscribing)
        wait_add(&subscribing->waits, wait);
    return subscribing != NULL;
}

/* A request that has waited may begin other steps, for which the next one waits again. */
void stream_end_subscription_waits(Stream *stream) {
    while (stream_is_subscribing(stream))
        end_task(&stream->parts->intake, WAIT_READY);
}

/* ---- subscribing ---- */

static void begin_first_set(Stream *stream) {
    Intake *intake = &stream->parts->intake;
    if (stream->group.replica) {
        /* The new subscriptions cause pings on the links of this account. A publish may also come
         * from the hub of another account, by a service import. */
        intake->lead_ns = clock_mono_ns();
        intake->first_generation = 0;
        jetstream_ping_hubs(stream->js, intake->lead_ns);
    }
    intake->taking = sub_set_new(stream);
    intake->taking->stream = stream;
}

static void begin_next_set(Stream *stream) {
    Intake *intake = &stream->parts->intake;
    sub_set_orphan(intake->coming, false);
    intake->coming = sub_set_new(stream);
}

void stream_subscribe(Stream *stream) {
    const Intake *intake = &stream->parts->intake;
    if (intake->may_not_subscribe)
        return;
    if (!intake->coming && !intake->taking)
        begin_first_set(stream);
    while (!intake->subscribing && !step(stream))
        continue;
}

void stream_subscribe_in_steps(Stream *stream) {
    if (stream->config->subject_count > SUB_SET_STEP)
        begin_task(stream);
}

void stream_resubscribe(Stream *stream) {
    SubSet *taking = stream->parts->intake.taking;
    if (!taking)
        return;
    taking->missing = 0; /* they were subjects of the old config */
    begin_next_set(stream);
    if (!step(stream))
        stream_job_add_steps(stream, step_in_pace);
}

/* ---- unsubscribing ---- */

void stream_allow_subscriptions(Stream *stream, bool is_allowed) {
    stream->parts->intake.may_not_subscribe = !is_allowed;
}

void stream_unsubscribe(Stream *stream) {
    Intake *intake = &stream->parts->intake;
    sub_set_remove(intake->coming);
    sub_set_remove(intake->taking);
    sub_set_remove(intake->going);
    intake->coming = intake->taking = intake->going = NULL;
}

void stream_orphan_subscriptions(Stream *stream, bool is_mute) {
    Intake *intake = &stream->parts->intake;
    sub_set_orphan(intake->coming, is_mute);
    sub_set_orphan(intake->taking, is_mute);
    sub_set_orphan(intake->going, is_mute);
    intake->coming = intake->taking = intake->going = NULL;
}

void stream_subscriptions_done(Stream *stream) {
    Intake *intake = &stream->parts->intake;
    if (intake->subscribing)
        end_task(intake, WAIT_ABANDONED);
    sub_set_free(intake->coming);
    sub_set_free(intake->taking);
    sub_set_free(intake->going);
}
