/* Redis channels on the bus. A channel is the subject "redis.<bucket>.<encoded name>", where the
 * bucket is that of the login's database 0. A pattern subscribes to its literal pieces and ">".
 *
 * Each subscription has a marker too: a member of the queue group that is named like its channel or
 * pattern, on "redis.<bucket>.$channels" or "redis.<bucket>.$patterns". No channel has those
 * subjects. Workers and servers tell each other the sizes of queue groups, so each of them can
 * count the subscribers of the whole cluster. */
#pragma once

#include "bus/bus.h"

enum {
    /* The subject of a longer name might not fit into a control line of NATS. */
    CHANNEL_NAME_BYTES_MAX = 1024,
    /* One match of a pattern takes no more steps. A subscriber that needs more is closed. */
    CHANNEL_MATCH_STEPS_MAX = 64 * 1024,
};

#define CHANNEL_TOO_LONG    "ERR a channel or pattern may have at most 1024 bytes"
#define CHANNEL_TOO_LARGE   "ERR the message exceeds the maximum allowed size (max_payload)"
#define CHANNEL_NOT_ALLOWED "NOPERM No permissions to access a channel"
#define CHANNEL_IS_EVENT    CHANNEL_NOT_ALLOWED " (only the server publishes Sentinel's events)"

/* These are the channels of one application. It is used on the worker of its account. */
typedef struct Channels {
    Worker *home;
    Account *account;
    Slice bucket;
} Channels;

typedef enum ChannelKind { CHANNEL_NAME, CHANNEL_PATTERN, CHANNEL_KINDS } ChannelKind;

/* The results of these two are in the turn's arena. */
Slice channels_subject(Channels channels, ChannelKind kind, Slice name);
/* False means that the subject is no channel. It may be one of any bucket. */
bool channel_of_subject(Worker *home, Slice subject, Slice *out_name);

/* Whether Sentinel has an event of that name. Its clients act on those, even by logging in at the
 * address in a message, so only the server publishes there. */
bool channel_is_event(Slice name);

/* This works like redis_key_matches_within, but as in Redis no star matches an empty name. */
bool channel_matches(Slice pattern, Slice name, size_t *steps);

/* The caller removes the marker with sub_remove. */
Sub *channels_add_marker(Channels channels, Port *port, ChannelKind kind, Slice name, Slice sid);
/* This counts the Redis connections that have subscribed to exactly that channel. */
uint64_t channels_count_subscribers(Channels channels, Slice name);
/* This visits each channel or pattern that has subscribers. Its name is borrowed for the call. */
void channels_each(Channels channels, ChannelKind kind,
                   void (*each)(void *cookie, Slice name, uint64_t subscribers), void *cookie);
/* The result is the reply of PUBLISH. It has all subscriptions of Redis that match. Those of NATS
 * clients are exact only on a single server. It costs a step for each pattern of the bucket. */
uint64_t channels_count_receivers(Channels channels, Slice name);
