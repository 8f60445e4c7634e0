#include "catalog/meta/step_down.h"

#include "base/mem.h"
#include "catalog/catalog_private.h"
#include "io/clock.h"
#include "stream/lifecycle/stream_assignment.h"
#include "stream/write/handoff.h"
#include "stream/write/republish.h"
#include "stream/write/stream_subscriptions.h"
#include "stream/write/stream_write.h"

#define POLL_NS      ((uint64_t)10 * NS_PER_MS)
#define HAND_OVER_NS ((uint64_t)2 * NS_PER_S)

/* Leader transfers that one worker of a leaving server runs at a time; its other groups serve until
 * their turn. */
enum { STEP_DOWNS_AT_ONCE = 256 };
/* A server with a slow disk or a broken link runs more, as it begins them only once a second. */
enum { FAULT_STEP_DOWNS_AT_ONCE = 1024 };
/* Writes wait while a successor catches up, so it must not lag further. */
enum { LAG_ENTRIES_MAX = 1024 };

typedef enum StepDownState {
    STEP_WAITING,      /* for the end of a handoff that has failed */
    STEP_HANDING_OFF,  /* write/handoff.h */
    STEP_REPUBLISHING, /* the last publishes are applied, so that the successor repeats none */
    STEP_DRAINING,     /* the group is paused from here on */
    STEP_TRANSFERRING,
} StepDownState;

/* Because of its disk, a leader goes even if its group does not drain. */
typedef enum StepDownCause { CAUSE_PLANNED, CAUSE_SLOW_DISK, CAUSE_HANGING_DISK } StepDownCause;

/* In JetStream.step_downs. */
typedef struct StepDown {
    Timer timer;
    JetStream *js;
    uint32_t group;
    uint64_t from, to, until_ns;
    StepDownState state;
    StepDownCause cause;
    bool may_choose_again; /* once, and only if the request named no server */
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

static Stream *stream_of(JournalGroup *group) {
    return group->id ? CONTAINER_OF(group, Stream, group) : NULL;
}

static void transfer(JournalGroup *group, void *cookie) {
    StepDown *down = cookie;

    if (down->state == STEP_TRANSFERRING) /* it has not waited for the disk */
        return;
    down->state = STEP_TRANSFERRING;
    if (group->id && handoff_state(stream_of(group)) == HANDOFF_SEALED)
        handoff_confirm_seal(stream_of(group));
    bool has_begun = journal_transfer(down->js->journal, group, down->to) == OK;
    down->until_ns = has_begun ? hand_over_end_ns(down->js) : 0;
}

/* A slow disk has the write that is under way to finish, and then the next. */
static void begin_wait_for_disk(StepDown *down, StepDownState state) {
    down->state = state;
    down->until_ns =
        hand_over_end_ns(down->js) + (down->cause == CAUSE_SLOW_DISK ? HAND_OVER_NS : 0);
}

static bool gives_up_on_disk(const StepDown *down) {
    return down->cause == CAUSE_HANGING_DISK ||
           (down->cause == CAUSE_SLOW_DISK && down->js->home->now_ns >= down->until_ns);
}

static void pause_group(StepDown *down, JournalGroup *group) {
    begin_wait_for_disk(down, STEP_DRAINING);
    journal_pause(down->js->journal, group, transfer, down);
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

static bool is_listed(const uint32_t *servers, size_t count, const PeerView *peer) {
    for (size_t i = 0; i < count; i++)
        if (servers[i] == replica_server(peer->replica))
            return true;
    return false;
}

/* Chooses among the faster servers. 0: they are no majority, so each commit would wait for a slow
 * disk under any leader. Any leader is better than one whose disk hangs. */
static uint64_t choose_faster(JetStream *js, const JournalGroup *group, const SlowDisk *disk) {
    const PeerView *best = NULL;
    size_t faster = 0;
    GroupView view;

    if (!group_view_take(js, group, &view) || view.count == 0)
        return 0;
    size_t first = rand_u64(&js->home->rand) % view.count;
    for (size_t i = 0; i < view.count; i++) {
        PeerView *peer = &view.peers[(first + i) % view.count];
        if (!is_listed(disk->faster, disk->faster_count, peer) || peer->is_learner ||
            peer->is_offline)
            continue;
        faster++;
        peer->is_reluctant |= peer->is_unfit;
        if (!best || is_better(peer, best))
            best = peer;
    }
    return best && 2 * faster > view.voters && (disk->is_hanging || !best->is_reluctant)
               ? best->replica
               : 0;
}

bool step_down_is_peer_ready(const PeerView *peer) {
    return !peer->is_learner && !peer->is_offline && !peer->is_unfit && peer->durable > 0 &&
           peer->lag <= LAG_ENTRIES_MAX;
}

/* A replica that is leaving, or more reluctant than the leader, would hand the lead back. */
static bool would_keep_lead(JournalGroup *group, const PeerView *peer) {
    const StreamAssignment *assigned = group->id ? stream_of(group)->assigned : NULL;

    return (!peer->is_reluctant || group->is_reluctant) &&
           !(assigned && assignment_marks(&assigned->assignment, peer->replica) & MARK_LEAVING);
}

/* Chooses among the successors, in this server's cluster if it can. 0: none is ready. */
static uint64_t choose_linked(JetStream *js, JournalGroup *group, const Successors *successors) {
    uint64_t far = 0;
    GroupView view;

    if (!group_view_take(js, group, &view) || view.count == 0)
        return 0;
    size_t first = rand_u64(&js->home->rand) % view.count;
    for (size_t i = 0; i < view.count; i++) {
        const PeerView *peer = &view.peers[(first + i) % view.count];
        if (!is_listed(successors->servers, successors->count, peer) ||
            !step_down_is_peer_ready(peer) || !would_keep_lead(group, peer))
            continue;
        if (!jetstream_is_far(js, replica_server(peer->replica)))
            return peer->replica;
        far = peer->replica;
    }
    return far;
}

static bool is_successor_offline(const StepDown *down) {
    const RemoteServer *server = jetstream_server(down->js, replica_server(down->to));
    return server && !remote_server_is_online(server, down->js->home->now_ns);
}

/* 0: the successor is online, or stays the choice. */
static uint64_t choose_again(const StepDown *down, const JournalGroup *group) {
    if (!down->may_choose_again || journal_leader(group) != down->from ||
        !is_successor_offline(down))
        return 0;
    return choose(down->js, group, 0, group->is_reluctant);
}

/* ---- the steps ---- */

static void try_handoff(StepDown *down, Stream *stream) {
    down->state = STEP_WAITING;
    if (!stream_is_served(stream) || handoff_state(stream) != HANDOFF_NONE)
        return;
    down->state = STEP_HANDING_OFF;
    handoff_begin(stream, down->to);
}

/* A stream that does not serve has no publishes to share. If it begins to serve now, it must take
 * none: they would wait behind the pause, and get no answer when the lead goes. */
static void pause_unserved(StepDown *down, Stream *stream) {
    stream_allow_subscriptions(stream, false);
    republish_hand_over(stream);
    pause_group(down, &stream->group);
}

static void continue_handoff(StepDown *down, Stream *stream) {
    const HandoffState state = handoff_state(stream);

    if (state == HANDOFF_NONE || !stream->is_started || is_successor_offline(down)) {
        down->until_ns = 0;
        return;
    }
    if (state != HANDOFF_SEALED) { /* the handoff limits its own time */
        down->until_ns = hand_over_end_ns(down->js);
        return;
    }
    if (down->state == STEP_HANDING_OFF)
        begin_wait_for_disk(down, STEP_REPUBLISHING);
    if (journal_is_paused(&stream->group) ||
        (stream->config->has_republish && stream_in_flight_bytes(stream) &&
         !gives_up_on_disk(down)))
        return;
    republish_hand_over(stream);
    pause_group(down, &stream->group);
}

/* False: its time is over. */
static bool advance(StepDown *down, JournalGroup *group) {
    if (down->state == STEP_WAITING)
        try_handoff(down, stream_of(group));
    if (down->state == STEP_HANDING_OFF || down->state == STEP_REPUBLISHING)
        continue_handoff(down, stream_of(group));
    if (down->state == STEP_DRAINING && gives_up_on_disk(down))
        transfer(group, down);
    return down->js->home->now_ns < down->until_ns || journal_is_transferring(group);
}

/* The group goes on, as leader or follower. */
static void finish(StepDown *down) {
    JournalGroup *group = find_group(down);
    Stream *stream = map64_get(&down->js->streams, down->group);
    const bool has_paused = down->state == STEP_DRAINING || down->state == STEP_TRANSFERRING;

    map64_remove(&down->js->step_downs, down->group);
    if (stream) /* also with another replica than the one that began */
        stream_allow_subscriptions(stream, true);
    if (group && has_paused && journal_is_paused(group))
        journal_resume(down->js->journal, group);
    if (stream)
        handoff_cancel(stream);
    if (group && stream && stream_is_served(stream)) {
        stream_subscribe_in_steps(stream);
        stream_subscribe(stream);
    }
    mem_free(down);
}

static Status begin(JetStream *js, JournalGroup *group, StepDown draft);

static void on_timer(Timer *timer) {
    StepDown *down = CONTAINER_OF(timer, StepDown, timer);
    JetStream *js = down->js;
    JournalGroup *group = find_group(down);

    if (!group || (journal_leader(group) != 0 && journal_leader(group) != down->from)) {
        finish(down);
        return;
    }
    const uint64_t other = choose_again(down, group);
    if (other) {
        if (journal_is_transferring(group)) /* a transfer to the leader itself ends it */
            (void)(journal_transfer(js->journal, group, down->from) == OK);
        finish(down);
        (void)(begin(js, group, (StepDown){.to = other}) == OK);
    } else if (advance(down, group)) {
        timer_set(js->home, timer, js->home->now_ns + POLL_NS);
    } else {
        if (down->cause == CAUSE_HANGING_DISK) /* the successor may lack what only that disk has */
            journal_resign(group);
        finish(down);
    }
}

/* draft has to, cause and may_choose_again. */
static Status begin(JetStream *js, JournalGroup *group, StepDown draft) {
    Stream *stream = stream_of(group);
    const HandoffState handoff = stream ? handoff_state(stream) : HANDOFF_NONE;

    if (draft.to == 0)
        return ERR_NOT_FOUND;
    if (journal_is_paused(group) || map64_get(&js->step_downs, group->id) ||
        (handoff != HANDOFF_NONE && handoff != HANDOFF_RESUMING))
        return ERR_BUSY;
    StepDown *down = mem_alloc(sizeof *down);
    *down = draft;
    down->js = js;
    down->group = group->id;
    down->from = journal_replica(group);
    down->until_ns = hand_over_end_ns(js);
    map64_put(&js->step_downs, group->id, down);
    timer_init(&down->timer, on_timer);
    timer_set(js->home, &down->timer, js->home->now_ns + POLL_NS);
    if (!stream)
        pause_group(down, group);
    else if (stream_is_served(stream))
        try_handoff(down, stream);
    else
        pause_unserved(down, stream);
    return OK;
}

Status step_down(JetStream *js, JournalGroup *group, uint32_t preferred) {
    return begin(
        js, group,
        (StepDown){.to = choose(js, group, preferred, false), .may_choose_again = !preferred});
}

/* ---- all groups of a worker ---- */

static bool is_leading(const JournalGroup *group) {
    return journal_replica(group) && journal_leader(group) == journal_replica(group);
}

/* If the transfer fails, the followers hold an election once this server is gone. */
static void step_down_if_leading(JetStream *js, JournalGroup *group, bool if_reluctant) {
    if ((group->is_reluctant || !if_reluctant) && is_leading(group))
        (void)(begin(js, group,
                     (StepDown){.to = choose(js, group, 0, if_reluctant),
                                .may_choose_again = true}) == OK);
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
    size_t waiting = 0;
    uint64_t group;
    void *stream;

    step_down_each(js, false);
    for (size_t at = 0; js->step_downs.len >= STEP_DOWNS_AT_ONCE &&
                        map64_next(&js->streams, &at, &group, &stream);)
        waiting += is_leading(&((Stream *)stream)->group) && !map64_get(&js->step_downs, group);
    return js->step_downs.len + waiting;
}

void step_down_reluctant(JetStream *js) {
    step_down_each(js, true);
}

static void leave_slow_disk(JetStream *js, JournalGroup *group, const SlowDisk *disk) {
    const StepDownCause cause = disk->is_hanging ? CAUSE_HANGING_DISK : CAUSE_SLOW_DISK;
    const uint64_t to = is_leading(group) ? choose_faster(js, group, disk) : 0;
    StepDown *under_way = map64_get(&js->step_downs, group->id);

    if (!to)
        return;
    if (under_way)
        under_way->cause = cause;
    else if (js->step_downs.len < FAULT_STEP_DOWNS_AT_ONCE &&
             begin(js, group, (StepDown){.to = to, .cause = cause}) == ERR_BUSY && disk->is_hanging)
        journal_resign(group); /* what keeps it busy waits for the disk too */
}

void step_down_for_disk(JetStream *js, const SlowDisk *disk) {
    uint64_t group;
    void *stream;

    if (js->catalog)
        leave_slow_disk(js, catalog_group(js->catalog), disk);
    for (size_t at = 0; map64_next(&js->streams, &at, &group, &stream);)
        leave_slow_disk(js, &((Stream *)stream)->group, disk);
}

/* What fails here is tried again in a second. */
static void leave_broken_link(JetStream *js, JournalGroup *group, const Successors *successors) {
    if (is_leading(group) && js->step_downs.len < FAULT_STEP_DOWNS_AT_ONCE)
        (void)(begin(js, group, (StepDown){.to = choose_linked(js, group, successors)}) == OK);
}

void step_down_for_link(JetStream *js, const Successors *successors) {
    uint64_t group;
    void *stream;

    if (js->catalog)
        leave_broken_link(js, catalog_group(js->catalog), successors);
    for (size_t at = 0; map64_next(&js->streams, &at, &group, &stream);)
        leave_broken_link(js, &((Stream *)stream)->group, successors);
}

void step_down_announce(const JetStream *js) {
    if (js->catalog && js->catalog->members && js->remote_ops)
        js->remote_ops->tell(js->remote_ops->cookie, (Slice){0}, CATALOG_UNFIT,
                             slice_from(&(uint8_t){UNFIT_SHUTDOWN}, 1));
}

void step_downs_done(JetStream *js) {
    uint64_t key;
    void *down;

    for (size_t at = 0; map64_next(&js->step_downs, &at, &key, &down);) {
        timer_cancel(js->home, &((StepDown *)down)->timer);
        mem_free(down);
    }
    map64_done(&js->step_downs);
}
