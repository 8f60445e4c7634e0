#include "jetstream/consumer/consumer_owner.h"

#include "jetstream/call/restriction.h"
#include "jetstream/consumer/consumer.h"
#include "proto/headers.h"

static bool is_owned_by(const Consumer *consumer, Slice key) {
    const ConsumerConfig *config = consumer_config(consumer);

    for (size_t i = 0; i < config->metadata_count; i++)
        if (slice_equal(config->metadata[i].key, CONSUMER_OWNER_KEY))
            return slice_equal(config->metadata[i].value, key);
    return false;
}

/* Empty: permitted. A reader cannot make a consumer of a work queue, whose acks remove messages. */
static Slice find_lack(const Stream *stream, const Consumer *consumer, Slice headers) {
    Slice key;

    if (!header_get(headers, RESTRICT_TO_OWNER, &key) ||
        (consumer ? is_owned_by(consumer, key) : stream->config->retention != RETENTION_WORKQUEUE))
        return (Slice){0};
    return restriction_lack(stream->js->home, key, stream_name(stream),
                            restriction_consumer_access(stream_name(stream)));
}

bool consumer_owner_refuses_call(const Stream *stream, const Consumer *consumer, ApiCall *call) {
    const Slice lack = call ? find_lack(stream, consumer, call->headers) : (Slice){0};

    if (lack.len)
        restriction_refuse(call, lack);
    return lack.len > 0;
}

/* Clients take any answer to an ack for its confirmation, so only a pull gets one. */
bool consumer_owner_refuses_message(const Consumer *consumer, const Message *message) {
    const Stream *stream = consumer_stream(consumer);
    const Slice lack = find_lack(stream, consumer, message->headers);

    if (lack.len == 0)
        return false;
    restriction_log(stream->account, message->subject, lack);
    if (slice_starts_with(message->subject, LIT("$JS.API.")))
        consumer_send_status(consumer, message->reply, (Slice){0}, LIT("403 Forbidden"),
                             (Slice){0});
    return true;
}
