/* The headers that a stored key may send. The server acts on names that begin with "Nats-" or
 * "HW-", so those are refused unless they are listed here. */
#include "front/client/key/key_publish.h"
#include "proto/grants/bucket_grants.h"
#include "proto/headers.h"

typedef enum Effect {
    ON_OWN_MESSAGE, /* or on the answer to it, or none */
    READS_STREAM,
    READS_VALUE,
    WRITES_STREAM,
    ROLLS_UP,
    PUBLISHES_TO_VALUE,
    WATCHES_VALUE,
} Effect;

static const struct {
    Slice name;
    Effect effect;
} HEADERS[] = {
    {LIT("Nats-Expected-Last-Subject-Sequence"), ON_OWN_MESSAGE},
    {LIT("Nats-Msg-Id"), ON_OWN_MESSAGE},
    {LIT("Nats-TTL"), ON_OWN_MESSAGE},
    {LIT("Nats-Rollup"), ROLLS_UP},
    {LIT("Nats-Expected-Stream"), ON_OWN_MESSAGE},
    {LIT("Nats-Expected-Last-Sequence"), ON_OWN_MESSAGE},
    {LIT("Nats-Expected-Last-Msg-Id"), ON_OWN_MESSAGE},
    {LIT("Nats-Expected-Last-Subject-Sequence-Subject"), ON_OWN_MESSAGE},
    {LIT("Nats-Incr"), ON_OWN_MESSAGE},
    {LIT("Nats-Batch-Id"), ON_OWN_MESSAGE},
    {LIT("Nats-Batch-Sequence"), ON_OWN_MESSAGE},
    {LIT("Nats-Batch-Commit"), ON_OWN_MESSAGE},
    {LIT("Nats-Required-Api-Level"), ON_OWN_MESSAGE},
    {LIT("Nats-Schedule"), WRITES_STREAM},
    {LIT("Nats-Schedule-Target"), PUBLISHES_TO_VALUE},
    {LIT("Nats-Schedule-Source"), READS_STREAM},
    {LIT("Nats-Schedule-Rollup"), ROLLS_UP},
    {LIT("Nats-Schedule-TTL"), ON_OWN_MESSAGE},
    {LIT("Nats-Schedule-Time-Zone"), ON_OWN_MESSAGE},
    {LIT("Nats-Schedule-Next"), WRITES_STREAM},
    {LIT("Nats-Scheduler"), WRITES_STREAM},
    {LIT("HW-Min-Seq"), ON_OWN_MESSAGE},
    {LIT("HW-Linearizable"), ON_OWN_MESSAGE},
    {LIT("HW-Max-Wait"), ON_OWN_MESSAGE},
    {LIT("HW-If-Not-Seq"), ON_OWN_MESSAGE},
    {LIT("HW-As-Of-Seq"), ON_OWN_MESSAGE},
    {LIT("HW-As-Of-Time"), ON_OWN_MESSAGE},
    {LIT("HW-Want-Current"), READS_VALUE},
    {LIT("HW-Lease"), ON_OWN_MESSAGE},
    {LIT("HW-Lease-Bind"), WATCHES_VALUE},
    /* Of services, and of messages that an application has read and passes on. */
    {LIT("Nats-Service-Error"), ON_OWN_MESSAGE},
    {LIT("Nats-Service-Error-Code"), ON_OWN_MESSAGE},
    {LIT("Nats-Reply-Counter"), ON_OWN_MESSAGE},
    {LIT("Nats-Stream"), ON_OWN_MESSAGE},
    {LIT("Nats-Subject"), ON_OWN_MESSAGE},
    {LIT("Nats-Sequence"), ON_OWN_MESSAGE},
    {LIT("Nats-Last-Sequence"), ON_OWN_MESSAGE},
    {LIT("Nats-Time-Stamp"), ON_OWN_MESSAGE},
    {LIT("Nats-Pin-Id"), ON_OWN_MESSAGE},
    {LIT("HW-Author"), ON_OWN_MESSAGE}, /* an audited stream replaces it */
};

static const Slice LEASE_BIND = LIT("HW-Lease-Bind");

/* The client's server need not know which stream takes a subject, but that stream checks
 * Nats-Expected-Stream. */
static bool need_stream(KeyPublish *publish, Slice stream, Slice header, unsigned access) {
    return stream.len ? key_need_access(publish, stream, access)
                      : key_forbid(publish, "without Nats-Expected-Stream the header", header);
}

static bool check_effect(KeyPublish *publish, Effect effect, Slice stream, Slice name,
                         Slice value) {
    const KeyRights *rights = publish->rights;
    Arena *turn = publish->home->turn;

    switch (effect) {
    case ON_OWN_MESSAGE:
        return true;
    case READS_STREAM:
        return need_stream(publish, stream, name, BUCKET_ACCESS_READ);
    case READS_VALUE:
        return slice_equal(value, LIT("1")) ||
               need_stream(publish, stream, name, BUCKET_ACCESS_READ);
    case WRITES_STREAM:
        return need_stream(publish, stream, name, BUCKET_ACCESS_WRITE);
    case ROLLS_UP:
        return need_stream(publish, stream, name,
                           slice_equal(value, LIT("sub")) ? BUCKET_ACCESS_WRITE
                                                          : BUCKET_ACCESS_OWN);
    case PUBLISHES_TO_VALUE: /* the stream refuses a target that is not among its subjects */
        return permissions_may_publish(rights->all, value) || key_need_publish(publish, value);
    case WATCHES_VALUE:
        return key_rights_own_inbox(rights, key_rights_move_inbox(rights, value, turn)) ||
               key_need_subscribe(publish, value);
    }
    return false;
}

static bool begins_with(Slice name, Slice start) {
    return slice_equal_ignoring_case(slice_first(name, start.len), start);
}

bool key_check_header(KeyPublish *publish, Slice stream, Slice name, Slice value) {
    if (!begins_with(name, LIT("Nats-")) && !begins_with(name, LIT("HW-")))
        return true;
    for (size_t i = 0; i < sizeof HEADERS / sizeof HEADERS[0]; i++)
        if (slice_equal_ignoring_case(name, HEADERS[i].name))
            return check_effect(publish, HEADERS[i].effect, stream, name, value);
    return key_forbid(publish, "the header", name);
}

bool key_check_headers(KeyPublish *publish) {
    const Slice headers = publish->headers;
    Slice stream = publish->target.stream, name, value;

    if (headers.len == 0)
        return true;
    if (!slice_ends_with(headers, LIT("\r\n\r\n"))) /* a stream reads an unfinished line too */
        return key_forbid(publish, "unfinished", LIT("headers"));
    if (stream.len == 0)
        (void)header_get(headers, LIT("Nats-Expected-Stream"), &stream);
    for (size_t at = 0; header_next(headers, &at, &name, &value);)
        if (!key_check_header(publish, stream, name, value))
            return false;
    if (header_get(headers, LEASE_BIND, &value))
        key_set_header(publish, LEASE_BIND,
                       key_rights_move_inbox(publish->rights, value, publish->home->turn));
    return true;
}

static bool is_named(Slice name, void *wanted) {
    return slice_equal(name, *(const Slice *)wanted);
}

void key_set_header(KeyPublish *publish, Slice name, Slice value) {
    Buf text = {0};

    header_copy_open(&text, publish->headers, is_named, &name);
    header_append(&text, name, value);
    header_end(&text);
    publish->headers = arena_copy(publish->home->turn, buf_slice(&text));
    buf_done(&text);
}
