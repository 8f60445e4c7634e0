#include "redis/channel.h"

#include "base/arith.h"
#include "bus/group_members.h"
#include "proto/redis/redis_key.h"
#include "stream/client/requests.h"

#define SUBJECT_PREFIX "redis."

enum { UNITS_PER_NAME = 8, STEPS_PER_UNIT = 32 };

static Slice marker_subject(Channels channels, ChannelKind kind) {
    return turn_printf(channels.home, SUBJECT_PREFIX "%.*s.%s", SLICE_ARG(channels.bucket),
                       kind == CHANNEL_NAME ? "$channels" : "$patterns");
}

static Slice move_to_turn(Worker *home, Buf *text) {
    const Slice copy = arena_copy(home->turn, buf_slice(text));

    buf_done(text);
    return copy;
}

static Slice group_of(Channels channels, Slice name) {
    Buf group = {0};

    redis_key_encode(&group, name);
    return move_to_turn(channels.home, &group);
}

/* The result ends with ':', or is empty. */
static Slice literal_pieces(Slice pattern) {
    Slice pieces = redis_pattern_prefix(pattern);

    while (pieces.len && pieces.ptr[pieces.len - 1] != ':')
        pieces.len--;
    return pieces;
}

Slice channels_subject(Channels channels, ChannelKind kind, Slice name) {
    const Slice pieces = kind == CHANNEL_PATTERN ? literal_pieces(name) : (Slice){0};
    Buf subject = {0};

    buf_append_lit(&subject, SUBJECT_PREFIX);
    buf_append(&subject, channels.bucket);
    buf_append_char(&subject, '.');
    if (kind == CHANNEL_NAME) {
        redis_key_encode(&subject, name);
    } else if (pieces.len) {
        redis_key_encode(&subject, slice_first(pieces, pieces.len - 1));
        buf_append_lit(&subject, ".>");
    } else {
        buf_append_char(&subject, '>');
    }
    return move_to_turn(channels.home, &subject);
}

bool channel_of_subject(Worker *home, Slice subject, Slice *out_name) {
    const Slice rest = slice_from_at(subject, sizeof SUBJECT_PREFIX - 1);
    Buf name = {0};
    const bool is_channel = slice_starts_with(subject, LIT(SUBJECT_PREFIX)) &&
                            redis_key_decode(&name, slice_from_at(rest, slice_find(rest, '.') + 1));

    *out_name = move_to_turn(home, &name);
    return is_channel;
}

bool channel_is_event(Slice name) {
    /* Each of these follows a plus or a minus. */
    static const char *const EVENTS[] = {"config-update-from",
                                         "convert-to-slave",
                                         "dup-sentinel",
                                         "elected-leader",
                                         "failover-detected",
                                         "failover-end",
                                         "failover-end-for-timeout",
                                         "failover-state-reconf-slaves",
                                         "failover-state-select-slave",
                                         "failover-state-send-slaveof-noone",
                                         "failover-state-wait-promotion",
                                         "fix-slave-config",
                                         "monitor",
                                         "new-epoch",
                                         "odown",
                                         "promoted-slave",
                                         "reboot",
                                         "replica-reconf-done",
                                         "reset-master",
                                         "role-change",
                                         "sdown",
                                         "selected-slave",
                                         "sentinel",
                                         "sentinel-address-switch",
                                         "slave",
                                         "slave-reconf-done",
                                         "slave-reconf-inprog",
                                         "slave-reconf-sent",
                                         "switch-master",
                                         "tilt",
                                         "try-failover",
                                         "vote-for-leader"};

    if (!name.len || (name.ptr[0] != '+' && name.ptr[0] != '-'))
        return false;
    for (size_t i = 0; i < sizeof EVENTS / sizeof *EVENTS; i++)
        if (slice_equal(slice_from_at(name, 1), slice_of_text(EVENTS[i])))
            return true;
    return false;
}

bool channel_matches(Slice pattern, Slice name, size_t *steps) {
    return name.len ? redis_key_matches_within(pattern, name, steps) : !pattern.len;
}

/* ---- markers ---- */

Sub *channels_add_marker(Channels channels, Port *port, ChannelKind kind, Slice name, Slice sid) {
    return sub_add(channels.account, port, marker_subject(channels, kind), group_of(channels, name),
                   sid, false);
}

uint64_t channels_count_subscribers(Channels channels, Slice name) {
    return account_group_members(channels.account, marker_subject(channels, CHANNEL_NAME),
                                 group_of(channels, name));
}

typedef struct Visit {
    Worker *home;
    void (*each)(void *cookie, Slice name, uint64_t subscribers);
    void *cookie;
    Buf name;
} Visit;

static void visit_group(void *cookie, Slice group, uint64_t members) {
    Visit *visit = cookie;

    buf_clear(&visit->name);
    worker_spend(visit->home, UNITS_PER_NAME);
    if (redis_key_decode(&visit->name, group))
        visit->each(visit->cookie, buf_slice(&visit->name), members);
}

void channels_each(Channels channels, ChannelKind kind,
                   void (*each)(void *cookie, Slice name, uint64_t subscribers), void *cookie) {
    Visit visit = {channels.home, each, cookie};

    account_each_group(channels.account, marker_subject(channels, kind), visit_group, &visit);
    buf_done(&visit.name);
}

/* ---- the receivers of a message ---- */

typedef struct Tally {
    Worker *home;
    Slice name;
    uint64_t matching; /* These subscriptions of Redis get the message. */
    uint64_t covering; /* The subjects of these cover it. */
    uint64_t on_bus;   /* These are of any protocol. Another server has one for each subject. */
} Tally;

static void add_pattern(void *cookie, Slice pattern, uint64_t subscribers) {
    Tally *tally = cookie;
    size_t steps = CHANNEL_MATCH_STEPS_MAX;

    if (!slice_starts_with(tally->name, literal_pieces(pattern)))
        return;
    tally->covering += subscribers;
    if (channel_matches(pattern, tally->name, &steps) && steps)
        tally->matching += subscribers;
    worker_spend(tally->home, (CHANNEL_MATCH_STEPS_MAX - steps) / STEPS_PER_UNIT);
}

static void add_interest(void *cookie, Slice subject, Slice queue, uint64_t count) {
    ((Tally *)cookie)->on_bus += queue.len ? 1 : count;
}

static void add_server(void *cookie, Sub *sub) {
    ((Tally *)cookie)->on_bus += sub_is_of_server(sub);
}

uint64_t channels_count_receivers(Channels channels, Slice name) {
    Tally tally = {channels.home, name};

    account_each_covering(channels.account, channels_subject(channels, CHANNEL_NAME, name),
                          add_interest, add_server, &tally);
    if (!tally.on_bus)
        return 0;
    tally.matching = tally.covering = channels_count_subscribers(channels, name);
    channels_each(channels, CHANNEL_PATTERN, add_pattern, &tally);
    return tally.matching + minus_or_zero(tally.on_bus, tally.covering);
}
