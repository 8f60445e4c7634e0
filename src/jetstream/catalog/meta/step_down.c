#include "jetstream/catalog/meta/step_down.h"

#include "base/mem.h"
#include "io/clock.h"
#include "jetstream/call/group_view.h"
#include "jetstream/catalog/catalog_private.h"
#include "jetstream/catalog/meta/barrier.h"
#include "jetstream/stream/stream_subscriptions.h"

#define POLL_NS      ((uint64_t)10 * NS_PER_MS)
#define HAND_OVER_NS ((uint64_t)2 * NS_PER_S)

/* Leader transfers that one worker of a leaving server runs at a time; its other groups serve until
 * their turn. */
enum { STEP_DOWNS_AT_ONCE = 256 };

/* In JetStream.step_downs. */
typedef struct StepDown {
    Timer timer;
    Wait withdrawal; /* for the last of its steps */
    JetStream *js;
    uint32_t group;
    uint64_t from, to, until_ns;
    bool has_paused, is_drained;
    bool may_choose_again; /* once, and only if the request named no server */
    bool is_withdrawing;   /* those beyond the stream's reach may not know it yet */
} StepDown;

static uint64_t hand_over_end_ns(const JetStream *js) {
    return js->home->now_ns + HAND_OVER_NS + ELECTION_ROUND_TRIPS * journal_rtt_ns(js->journal);
}

/* NULL: it is gone. */
static JournalGroup *find_group(const StepDown *down) {
    if (down->group == 0)
        return catalog_group(down->js->catalog);
    Stream *stream = map64_get(&down->js->streams, down->group);
    return stream && journal_replica(&stream->group) == down->from ? &stream->group : NULL;
}

static void on_drained(JournalGroup *group, void *cookie) {
    StepDown *down = cookie;
    down->is_drained = true;
    bool has_begun = journal_transfer(down->js->journal, group, down->to) == OK;
    down->until_ns = has_begun ? hand_over_end_ns(down->js) : 0;
}

/* While a stream hands over its lead, the servers of publishers hold their publishes. The stream
 * itself could not pass them on: a newer leader may have got the same publish. So the pause begins
 * only when its last subscription is gone. */
static void pause_group(StepDown *down, JournalGroup *group) {
    if (group->id && !stream_unsubscribe_in_steps(CONTAINER_OF(group, Stream, group)))
        return;
    down->has_paused = true;
    journal_pause(down->js->journal, group, on_drained, down);
}

static bool is_better(const PeerView *peer, const PeerView *than) {
    return peer->is_reluctant == than->is_reluctant ? peer->lag < than->lag : than->is_reluctant;
}

/* Chooses the voter on the preferred server, or else one with the least lag. 0: none is online. */
static uint64_t choose(JetStream *js, const JournalGroup *group, uint32_t preferred,
                       bool must_be_willing) {
    const PeerView *best = NULL;
    GroupView view;

    if (!group_view_take(js, group, &view) || view.count == 0)
        return 0;
    size_t first = rand_u64(&js->home->rand) % view.count; /* spreads the leaders */
    for (size_t i = 0; i < view.count; i++) {
        const PeerView *peer = &view.peers[(first + i) % view.count];
        if (peer->is_self || peer->is_learner || peer->is_offline)
            continue;
        if (preferred ? replica_server(peer->replica) != preferred : peer->is_unfit)
            continue;
        if (!best || is_better(peer, best))
            best = peer;
    }
    return best && !(must_be_willing && best->is_reluctant) ? best->replica : 0;
}

static void replace_offline_target(StepDown *down, JournalGroup *group) {
    const RemoteServer *target = jetstream_server(down->js, replica_server(down->to));
    if (!down->may_choose_again || !target ||
        remote_server_is_online(target, down->js->home->now_ns))
        return;
    uint64_t other = choose(down->js, group, 0, group->is_reluctant);
    if (!other || other == down->to)
        return;
    down->to = other;
    down->may_choose_again = false;
    if (down->is_drained)
        on_drained(group, down);
}

/* A stream whose lead has ended meanwhile has its whole reach again. */
static void end_withdrawing(JetStream *js, uint32_t group, SubReach reach, uint64_t pause_ns) {
    StepDown *down = map64_get(&js->step_downs, group);
    const Stream *stream = map64_get(&js->streams, group);

    if (!down || !down->is_withdrawing || !stream ||
        (stream_reach(stream) != reach && stream_reach(stream) != REACH_CLUSTER))
        return;
    down->is_withdrawing = false;
    timer_set(js->home, &down->timer, js->home->now_ns + pause_ns);
}

/* The answer of an older release overtakes its publishes: they get one more poll interval. */
static void on_servers_told(JetStream *js, uint32_t group) {
    end_withdrawing(js, group, REACH_SERVER, POLL_NS);
}

static void on_workers_told(JetStream *js, uint32_t group) {
    end_withdrawing(js, group, REACH_WORKER, 0);
}

static void tell_of_withdrawal(Wait *wait, WaitEnd end) {
    const StepDown *down = CONTAINER_OF(wait, StepDown, withdrawal);
    const Stream *stream = map64_get(&down->js->streams, down->group);

    if (end != WAIT_READY || !down->is_withdrawing)
        return;
    if (stream_reach(stream) == REACH_SERVER)
        barrier_pass(down->js, stream->account, down->group, on_servers_told);
    else
        barrier_pass_workers(down->js, down->group, on_workers_told);
}

/* A stream withdraws from the other servers, and then from the other workers of its own, through
 * which the servers' publishes come. It goes on storing what they have sent already. */
static void withdraw(StepDown *down, Stream *stream, SubReach reach) {
    wait_cancel(&down->withdrawal);
    stream_withdraw(stream, reach);
    down->is_withdrawing = reach == REACH_WORKER || jetstream_is_clustered(down->js);
    down->withdrawal.done = tell_of_withdrawal;
    if (!stream_wait_for_subscriptions(stream, &down->withdrawal))
        tell_of_withdrawal(&down->withdrawal, WAIT_READY);
}

static void on_timer(Timer *timer) {
    StepDown *down = CONTAINER_OF(timer, StepDown, timer);
    JournalGroup *group = find_group(down);
    Worker *home = down->js->home;
    Stream *stream = map64_get(&down->js->streams, down->group);
    bool is_open = group && (journal_leader(group) == 0 || journal_leader(group) == down->from);

    if (stream && stream_is_subscribing(stream) && !down->has_paused) /* its steps do not count */
        down->until_ns = hand_over_end_ns(down->js);
    if (is_open && (home->now_ns < down->until_ns || journal_is_transferring(group))) {
        timer_set(home, timer, home->now_ns + POLL_NS);
        replace_offline_target(down, group);
        if (down->has_paused || down->is_withdrawing || journal_is_paused(group))
            return;
        if (stream && stream_reach(stream) != REACH_WORKER)
            withdraw(down, stream, stream_reach(stream) + 1);
        else
            pause_group(down, group);
        return;
    }
    map64_remove(&down->js->step_downs, down->group);
    if (stream) /* also with another replica than the one that began */
        stream_end_withdrawal(stream);
    if (group && down->has_paused && journal_is_paused(group))
        journal_resume(down->js->journal, group);
    if (group && stream && stream_is_served(stream)) {
        stream_subscribe_in_steps(stream);
        stream_subscribe(stream);
    }
    wait_cancel(&down->withdrawal);
    mem_free(down);
}

static Status begin(JetStream *js, JournalGroup *group, uint64_t to, bool is_preferred) {
    if (to == 0)
        return ERR_NOT_FOUND;
    if (journal_is_paused(group) || map64_get(&js->step_downs, group->id))
        return ERR_BUSY;
    StepDown *down = mem_alloc(sizeof *down);
    *down = (StepDown){.js = js,
                       .group = group->id,
                       .from = journal_replica(group),
                       .to = to,
                       .may_choose_again = !is_preferred,
                       .until_ns = hand_over_end_ns(js)};
    map64_put(&js->step_downs, group->id, down);
    link_init(&down->withdrawal.link);
    timer_init(&down->timer, on_timer);
    timer_set(js->home, &down->timer, js->home->now_ns + POLL_NS);
    if (group->id == 0)
        pause_group(down, group);
    else
        withdraw(down, CONTAINER_OF(group, Stream, group), REACH_SERVER);
    return OK;
}

Status step_down(JetStream *js, JournalGroup *group, uint32_t preferred) {
    return begin(js, group, choose(js, group, preferred, false), preferred != 0);
}

/* If the transfer fails, the followers hold an election once this server is gone. */
static void step_down_if_leading(JetStream *js, JournalGroup *group, bool if_reluctant) {
    if ((group->is_reluctant || !if_reluctant) && journal_replica(group) &&
        journal_leader(group) == journal_replica(group))
        (void)(begin(js, group, choose(js, group, 0, if_reluctant), false) == OK);
}

static void step_down_each(JetStream *js, bool if_reluctant) {
    uint64_t group;
    void *stream;

    if (js->catalog)
        step_down_if_leading(js, catalog_group(js->catalog), if_reluctant);
    for (size_t at = 0;
         js->step_downs.len < STEP_DOWNS_AT_ONCE && map64_next(&js->streams, &at, &group, &stream);)
        step_down_if_leading(js, &((Stream *)stream)->group, if_reluctant);
}

size_t step_down_all(JetStream *js) {
    step_down_each(js, false);
    return js->step_downs.len;
}

void step_down_reluctant(JetStream *js) {
    step_down_each(js, true);
}

void step_down_announce(const JetStream *js) {
    if (js->catalog && js->catalog->members && js->remote_ops)
        js->remote_ops->tell(js->remote_ops->cookie, (Slice){0}, CATALOG_UNFIT, (Slice){0});
}

void step_downs_done(JetStream *js) {
    uint64_t key;
    void *down;

    for (size_t at = 0; map64_next(&js->step_downs, &at, &key, &down);) {
        timer_cancel(js->home, &((StepDown *)down)->timer);
        wait_cancel(&((StepDown *)down)->withdrawal);
        mem_free(down);
    }
    map64_done(&js->step_downs);
}
