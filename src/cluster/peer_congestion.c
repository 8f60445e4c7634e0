/* Publishers wait for a congested stream on another server as they do for one here.
 *
 * The server of the stream names the subject in a frame, and names it again when the stream has
 * drained. The link itself never pauses: the stream may wait for what else comes over it. Both
 * sides keep the same list of subjects, and a full list stands for all subjects.
 *
 * They also wait for the lane to a far server, or an upload would fill it at the speed of its
 * client.
 */
#include "cluster/peer_private.h"
#include "jetstream/call/jetstream_root.h"
#include "jetstream/index/prefix_filter.h"

static size_t find(const PeerSubjects *subjects, Slice subject) {
    size_t at = 0;
    while (at < subjects->len && !slice_equal(subjects->at[at], subject))
        at++;
    return at;
}

static bool covers(const PeerSubjects *subjects, Slice subject) {
    return subjects->len == PEER_CONGESTED_SUBJECTS_MAX || find(subjects, subject) < subjects->len;
}

static void add(PeerSubjects *subjects, Slice subject) {
    vec_push(subjects, slice_from(mem_copy(subject.ptr, subject.len), subject.len));
}

static void remove_at(PeerSubjects *subjects, size_t at) {
    mem_free((void *)subjects->at[at].ptr);
    vec_remove_unordered(subjects, at);
}

static void clear(PeerSubjects *subjects) {
    while (subjects->len)
        remove_at(subjects, 0);
    vec_done(subjects);
}

void peer_congestion_done(PeerPort *peer) {
    bus_cancel_wait(&peer->stream_wait);
    clear(&peer->congested_here);
    clear(&peer->congested_there);
}

/* ---- as the server of the stream ---- */

static void tell(const PeerPort *peer, Slice subject, bool is_congested) {
    const CongestionFrame frame = {peer->number, is_congested, subject};
    PeerLink *link = peer->lane->link;
    char *to = link_reserve(link, FRAME_CONGESTION, congestion_frame_room(&frame));
    link_commit(link, (size_t)(congestion_frame_write(to, &frame) - to));
}

static void on_drained(DrainWait *wait) {
    PeerPort *peer = CONTAINER_OF(wait, PeerPort, stream_wait);
    PeerSubjects *subjects = &peer->congested_here;
    for (size_t i = subjects->len; i-- > 0;) {
        if (bus_is_stream_congested(peer->account->account, subjects->at[i]))
            continue;
        tell(peer, subjects->at[i], false);
        remove_at(subjects, i);
    }
    if (subjects->len)
        bus_wait_for_drain(peer->port.home->bus, wait);
}

/* A link mixes publishers: a fixed stride could always hit those of other subjects. */
void peer_check_congestion(PeerPort *peer, Slice subject) {
    Worker *home = peer->port.home;
    peer->lane->unchecked_bytes = rand_below(&home->rand, PEER_BYTES_PER_CHECK / 2);
    if (!link_takes_congestion(peer->lane->link) || covers(&peer->congested_here, subject) ||
        !bus_is_congested_here(peer->account->account, subject))
        return;
    add(&peer->congested_here, subject);
    tell(peer, subject, true);
    peer->stream_wait.drained = on_drained;
    bus_wait_for_drain(home->bus, &peer->stream_wait);
}

/* ---- as the server of the publishers ---- */

void peer_on_congestion(PeerPort *peer, const CongestionFrame *frame) {
    PeerSubjects *subjects = &peer->congested_there;
    size_t at = find(subjects, frame->subject);
    if (frame->is_congested && !covers(subjects, frame->subject)) {
        add(subjects, frame->subject);
    } else if (!frame->is_congested && at < subjects->len) {
        remove_at(subjects, at);
        bus_port_drained(&peer->port);
    }
}

static bool may_have_stream(const PeerPort *peer, Slice subject) {
    const JetStream *js = peer->port.home->jetstream;
    return js && jetstream_is_clustered(js) &&
           prefix_filter_may_match(js->subjects, account_name(peer->account->account), subject);
}

bool peer_has_congested_stream(Port *port, Slice subject) {
    PeerPort *peer = CONTAINER_OF(port, PeerPort, port);
    if (covers(&peer->congested_there, subject))
        return true;
    if (!peer->lane || !link_is_draining(peer->lane->link) || !may_have_stream(peer, subject))
        return false;
    peer->was_congested = true;
    return true;
}
