/* The headers of a stored key's messages. Each header on which the server acts beyond the message
 * itself and its answer must have a row here. Any other passes, as it does for a user.
 * tools/tidy.py looks for each header of the server here and in tools/harmless-headers.txt. */
#include "front/client/key/key_publish.h"
#include "proto/bucket.h"
#include "proto/grants/bucket_grants.h"
#include "proto/headers.h"

typedef enum Effect {
    READS_STREAM,
    READS_VALUE,
    WRITES_STREAM,
    ROLLS_UP,
    PUBLISHES_TO_VALUE,
    WATCHES_VALUE,
    TRACES,
    SPEAKS_FOR_SERVER, /* it is removed: an application may pass on what it has read */
} Effect;

typedef struct HeaderRule {
    Slice name;
    Effect effect;
} HeaderRule;

static const HeaderRule RULES[] = {
    {LIT("Nats-Rollup"), ROLLS_UP},
    {LIT("Nats-Schedule"), WRITES_STREAM},
    {LIT("Nats-Schedule-Target"), PUBLISHES_TO_VALUE},
    {LIT("Nats-Schedule-Source"), READS_STREAM},
    {LIT("Nats-Schedule-Rollup"), ROLLS_UP},
    {LIT("Nats-Schedule-Next"), WRITES_STREAM},
    {LIT("Nats-Scheduler"), WRITES_STREAM},
    {LIT("Nats-Marker-Reason"), WRITES_STREAM},
    {LIT("HW-Want-Current"), READS_VALUE},
    {LIT("HW-Lease-Bind"), WATCHES_VALUE},
    {LIT("Nats-Trace-Dest"), TRACES},
    {LIT("Nats-Trace-Hop"), SPEAKS_FOR_SERVER},
    {LIT("Nats-Trace-Origin-Account"), SPEAKS_FOR_SERVER},
    {LIT("Nats-Stream-Source"), SPEAKS_FOR_SERVER},
    {LIT("Nats-Stream-Identity"), SPEAKS_FOR_SERVER},
    {LIT("Nats-Counter-Sources"), SPEAKS_FOR_SERVER},
    {LIT("Nats-Request-Info"), SPEAKS_FOR_SERVER},
    {LIT("Nats-Response-Type"), SPEAKS_FOR_SERVER},
    {LIT("Nats-Last-Consumer"), SPEAKS_FOR_SERVER},
    {LIT("Nats-Last-Stream"), SPEAKS_FOR_SERVER},
    {LIT("Nats-Consumer-Stalled"), SPEAKS_FOR_SERVER},
    {LIT("HW-Lease-Ended"), SPEAKS_FOR_SERVER},
    {LIT("HW-Last-Copied"), SPEAKS_FOR_SERVER},
    {LIT("HW-Touch"), SPEAKS_FOR_SERVER},
    {LIT("HW-Touches"), SPEAKS_FOR_SERVER},
    {LIT("HW-Presence"), SPEAKS_FOR_SERVER},
    {LIT("HW-If-Standard"), SPEAKS_FOR_SERVER},
    {LIT("HW-Bucket-Term"), SPEAKS_FOR_SERVER},
    {LIT("HW-Bucket-Deadline"), SPEAKS_FOR_SERVER},
    {LIT("HW-Bucket-Key"), SPEAKS_FOR_SERVER},
    {LIT("HW-Bucket-Mark"), SPEAKS_FOR_SERVER},
    {RESTRICT_TO_OWNER, SPEAKS_FOR_SERVER},
    {RESTRICT_TO_UNCHANGED, SPEAKS_FOR_SERVER},
    {RESTRICT_TO_STREAMS, SPEAKS_FOR_SERVER},
    {RESTRICT_TO_HERE, SPEAKS_FOR_SERVER},
};

static const Slice LEASE_BIND = LIT("HW-Lease-Bind"), EXPECTED_STREAM = LIT("Nats-Expected-Stream");

/* NULL: it has none. The server knows a name only in its exact case, but a service trusts
 * Nats-Request-Info, and its library may not. */
static const HeaderRule *rule_of(Slice name) {
    const Slice request_info = LIT("Nats-Request-Info");

    if (slice_equal_ignoring_case(slice_trim(name), request_info))
        name = request_info;
    for (size_t i = 0; i < sizeof RULES / sizeof RULES[0]; i++)
        if (slice_equal(name, RULES[i].name))
            return &RULES[i];
    return NULL;
}

/* If the stream is not known here, the one that takes the message will check the access. */
static bool need_stream(KeyPublish *publish, Slice stream, unsigned access) {
    if (stream.len)
        return key_need_access(publish, stream, access);
    publish->stream_access |= access;
    return true;
}

static bool check_rule(KeyPublish *publish, const HeaderRule *rule, Slice stream, Slice value) {
    const KeyRights *rights = publish->rights;
    Arena *turn = publish->home->turn;

    switch (rule->effect) {
    case READS_STREAM:
        return need_stream(publish, stream, BUCKET_ACCESS_READ);
    case READS_VALUE:
        return slice_equal(value, LIT("1")) || need_stream(publish, stream, BUCKET_ACCESS_READ);
    case WRITES_STREAM:
        return need_stream(publish, stream, BUCKET_ACCESS_WRITE);
    case ROLLS_UP:
        return need_stream(publish, stream,
                           slice_equal(value, LIT("sub")) ? BUCKET_ACCESS_WRITE
                                                          : BUCKET_ACCESS_OWN);
    case PUBLISHES_TO_VALUE: /* the stream refuses a target that is not among its subjects */
        return permissions_may_publish(rights->all, value) || key_need_publish(publish, value);
    case WATCHES_VALUE:
        return key_rights_own_inbox(rights, key_rights_move_inbox(rights, value, turn)) ||
               key_need_subscribe(publish, value);
    case TRACES: /* a stream stores a traced message with this value */
        return slice_equal(value, LIT("trace disabled")) ||
               key_forbid(publish, "the header", rule->name);
    case SPEAKS_FOR_SERVER:
        break;
    }
    return key_forbid(publish, "the header", rule->name);
}

bool key_check_header(KeyPublish *publish, Slice stream, Slice name, Slice value) {
    const HeaderRule *rule = rule_of(name);
    return !rule || check_rule(publish, rule, stream, value);
}

static bool speaks_for_server(Slice name, void *cookie) {
    const HeaderRule *rule = rule_of(name);
    (void)cookie;
    return rule && rule->effect == SPEAKS_FOR_SERVER;
}

static bool expect_stream(KeyPublish *publish, Slice value) {
    key_set_header(publish, EXPECTED_STREAM, value);
    /* A leafnode would close its link over a larger one. */
    return publish->headers.len + publish->payload.len <= publish->size_max ||
           key_forbid(publish, "so large a message without", EXPECTED_STREAM);
}

/* Buckets are left out, as their subjects name them. */
static bool restrict_to_streams(KeyPublish *publish) {
    const KeyRights *rights = publish->rights;
    Buf list = {0};
    Slice stream;
    void *grant;

    restriction_begin_expected(&list, rights->name, publish->stream_access);
    for (size_t at = 0; map_next(&rights->streams, &at, &stream, &grant);)
        if (!bucket_is_kv_stream(stream) && !bucket_is_object_stream(stream) &&
            key_rights_have(rights, stream, publish->stream_access))
            buf_printf(&list, " %.*s", SLICE_ARG(stream));
    const bool fits = expect_stream(publish, buf_slice(&list));
    buf_done(&list);
    return fits;
}

static bool is_named(Slice name, void *wanted) {
    return slice_equal(name, *(const Slice *)wanted);
}

static void remove_headers(KeyPublish *publish, bool (*is_removed)(Slice name, void *cookie),
                           void *cookie) {
    Buf text = {0};

    header_copy_with_status(&text, publish->headers, is_removed, cookie);
    header_end(&text);
    publish->headers = arena_copy(publish->home->turn, buf_slice(&text));
    buf_done(&text);
}

/* The stream that alone can store the message; empty: not known. */
static Slice take_expected_stream(KeyPublish *publish) {
    Slice name = EXPECTED_STREAM, stream = {0};

    if (header_get(publish->headers, name, &stream) &&
        (restriction_is_expected(stream) || restriction_is_confined(publish->headers))) {
        remove_headers(publish, is_named, &name); /* a subscriber passes on a key's message */
        return (Slice){0};
    }
    return stream;
}

bool key_check_headers(KeyPublish *publish) {
    const Slice headers = publish->headers;
    bool has_removed = false;
    Slice name, value;

    if (headers.len == 0)
        return true;
    if (!slice_ends_with(headers, LIT("\r\n\r\n"))) /* a stream reads an unfinished line too */
        return key_forbid(publish, "unfinished", LIT("headers"));
    const Slice expected = take_expected_stream(publish);
    const Slice stream = publish->target.stream.len ? publish->target.stream : expected;
    for (size_t at = 0; header_next(headers, &at, &name, &value);) {
        const HeaderRule *rule = rule_of(name);
        if (rule && rule->effect == SPEAKS_FOR_SERVER)
            has_removed = true;
        else if (rule && !check_rule(publish, rule, stream, value))
            return false;
    }
    if (has_removed)
        remove_headers(publish, speaks_for_server, NULL);
    if (header_get(headers, LEASE_BIND, &value))
        key_set_header(publish, LEASE_BIND,
                       key_rights_move_inbox(publish->rights, value, publish->home->turn));
    if (restriction_removes_other_subjects(headers)) {
        key_set_header(publish, RESTRICT_TO_HERE, LIT("1"));
        if (stream.len)
            return expect_stream(publish, expected.len ? expected : stream);
    } else if (restriction_is_schedule(headers)) {
        key_set_header(publish, RESTRICT_TO_HERE, LIT("1"));
    }
    return publish->stream_access == 0 || restrict_to_streams(publish);
}

void key_set_header(KeyPublish *publish, Slice name, Slice value) {
    Buf text = {0};

    header_copy_open(&text, publish->headers, is_named, &name);
    header_append(&text, name, value);
    header_end(&text);
    publish->headers = arena_copy(publish->home->turn, buf_slice(&text));
    buf_done(&text);
}
