/* Publishers wait for a congested stream on another server as they do for one here.
 *
 * The server of the stream names the subject in a frame, and names it again when the stream has
 * drained. The link itself never pauses: the stream may wait for what else comes over it. Both
 * sides keep the same list of subjects, and a full list stands for all subjects. While the
 * publishes that streams hold are short of memory, one subject fills the list: it is repeated with
 * a space and a number behind it.
 *
 * They also wait for the lane to a far server, or an upload would fill it at the speed of its
 * client.
 *
 * Consumers wait for a slow receiver in the same way, by a second list.
 */
#include "cluster/peer_private.h"
#include "io/memory_share.h"
#include "stream/call/jetstream_root.h"
#include "stream/index/prefix_filter.h"

static size_t find(const PeerSubjects *subjects, Slice subject) {
    size_t at = 0;
    while (at < subjects->len && !slice_equal(subjects->at[at], subject))
        at++;
    return at;
}

static bool covers(const PeerSubjects *subjects, Slice subject) {
    return subjects->len == PEER_CONGESTED_SUBJECTS_MAX || find(subjects, subject) < subjects->len;
}

static bool may_add(const PeerSubjects *subjects, FrameType type, Slice subject) {
    const size_t max =
        type == FRAME_CONGESTION ? PEER_CONGESTED_SUBJECTS_MAX : PEER_SLOW_SUBJECTS_MAX;
    return subjects->len < max && find(subjects, subject) == subjects->len;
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
    clear(&peer->slow_here);
    clear(&peer->slow_there);
}

/* ---- as the server of the stream ---- */

static void tell(const PeerPort *peer, FrameType type, Slice subject, bool is_congested) {
    const CongestionFrame frame = {peer->number, is_congested, subject};
    PeerLink *link = peer->lane->link;
    char *to = link_reserve(link, type, congestion_frame_room(&frame));
    link_commit(link, (size_t)(congestion_frame_write(to, &frame) - to));
}

static void tell_drained(PeerPort *peer, FrameType type, PeerSubjects *subjects,
                         bool (*is_congested)(Account *account, Slice subject)) {
    for (size_t i = subjects->len; i-- > 0;) {
        const Slice subject = slice_first(subjects->at[i], slice_find(subjects->at[i], ' '));
        if (is_congested(peer->account->account, subject))
            continue;
        tell(peer, type, subjects->at[i], false);
        remove_at(subjects, i);
    }
    if (subjects->len)
        bus_wait_for_drain(peer->port.home->bus, &peer->stream_wait);
}

static void on_drained(DrainWait *wait) {
    PeerPort *peer = CONTAINER_OF(wait, PeerPort, stream_wait);
    tell_drained(peer, FRAME_CONGESTION, &peer->congested_here, bus_is_stream_congested);
    tell_drained(peer, FRAME_SLOW_RECEIVER, &peer->slow_here, bus_has_slow_receiver_here);
}

static void tell_congested(PeerPort *peer, FrameType type, PeerSubjects *subjects, Slice subject) {
    add(subjects, subject);
    tell(peer, type, subject, true);
    peer->stream_wait.drained = on_drained;
    bus_wait_for_drain(peer->port.home->bus, &peer->stream_wait);
}

static void fill_list(PeerPort *peer, Slice subject) {
    Buf repeated = {0};
    for (unsigned i = 0; i < PEER_CONGESTED_SUBJECTS_MAX; i++) {
        buf_clear(&repeated);
        buf_printf(&repeated, "%.*s %u", SLICE_ARG(subject), i);
        if (may_add(&peer->congested_here, FRAME_CONGESTION, buf_slice(&repeated)))
            tell_congested(peer, FRAME_CONGESTION, &peer->congested_here, buf_slice(&repeated));
    }
    buf_done(&repeated);
}

/* A link mixes publishers: a fixed stride could always hit those of other subjects. */
void peer_check_congestion(PeerPort *peer, Slice subject, Slice reply) {
    Account *account = peer->account->account;
    const PeerLink *link = peer->lane->link;
    peer->lane->unchecked_bytes = rand_below(&peer->port.home->rand, PEER_BYTES_PER_CHECK / 2);
    if (may_add(&peer->congested_here, FRAME_CONGESTION, subject) &&
        bus_is_congested_here(account, subject)) {
        tell_congested(peer, FRAME_CONGESTION, &peer->congested_here, subject);
        if (memory_share_is_short(SHARE_HELD))
            fill_list(peer, subject);
    }
    if (link_takes_slow_receivers(link) && slice_starts_with(reply, LIT("$JS.ACK.")) &&
        may_add(&peer->slow_here, FRAME_SLOW_RECEIVER, subject) &&
        bus_has_slow_receiver_here(account, subject))
        tell_congested(peer, FRAME_SLOW_RECEIVER, &peer->slow_here, subject);
}

/* ---- as the server of the publishers ---- */

bool peer_has_slow_receiver(Port *port, Slice subject) {
    const PeerSubjects *subjects = &CONTAINER_OF(port, PeerPort, port)->slow_there;
    return find(subjects, subject) < subjects->len;
}

void peer_on_congestion(PeerPort *peer, FrameType type, const CongestionFrame *frame) {
    PeerSubjects *subjects = type == FRAME_CONGESTION ? &peer->congested_there : &peer->slow_there;
    size_t at = find(subjects, frame->subject);
    if (frame->is_congested && may_add(subjects, type, frame->subject)) {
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
