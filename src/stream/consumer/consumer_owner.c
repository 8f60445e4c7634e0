#include "stream/consumer/consumer_owner.h"

#include "base/slice_list.h"
#include "proto/headers.h"
#include "stream/call/restriction.h"
#include "stream/config/settings.h"
#include "stream/consumer/consumer.h"

Slice consumer_owner_of(const ConsumerConfig *config) {
    for (size_t i = 0; i < config->metadata_count; i++)
        if (slice_equal(config->metadata[i].key, CONSUMER_OWNER_KEY))
            return config->metadata[i].value;
    return (Slice){0};
}

static Slice creator_of(const ConsumerConfig *config) {
    return metadata_get(config->metadata, config->metadata_count, CONSUMER_CREATOR_KEY);
}

void consumer_owner_keep(ConsumerConfig *config, const ConsumerConfig *old, const ApiCall *call) {
    Slice key;

    metadata_set(METADATA_OF(config), CONSUMER_CREATOR_KEY, creator_of(old));
    if (call && header_get(call->headers, RESTRICT_TO_OWNER, &key))
        metadata_set(METADATA_OF(config), CONSUMER_OWNER_KEY, consumer_owner_of(old));
}

bool consumer_owner_is_asking(const Consumer *consumer, const ApiCall *call) {
    return slice_equal(consumer_owner_of(consumer_config(consumer)), author_text(&call->author));
}

/* A key that has lost the access w keeps what it has created, unless that consumes a work queue. */
static bool is_of_key(Slice key, const ConsumerConfig *config, bool is_queue) {
    const Slice owner = consumer_owner_of(config);
    return slice_equal(owner.len || is_queue ? owner : creator_of(config), key);
}

/* Acks remove messages from a work queue, so a reader cannot choose which ones it gets. */
static bool is_permitted(Slice key, const Stream *stream, const Consumer *consumer,
                         const ConsumerConfig *wanted) {
    const bool is_queue = stream->config->retention == RETENTION_WORKQUEUE;

    if (!consumer)
        return !is_queue;
    if (!is_of_key(key, consumer_config(consumer), is_queue))
        return false;
    if (!is_queue || !wanted)
        return true;
    const ConsumerConfig old = consumer_whole_config(consumer);
    return slice_list_equal(old.filters, old.filter_count, wanted->filters, wanted->filter_count);
}

/* Empty: permitted. */
static Slice find_lack(const Stream *stream, const Consumer *consumer, const ConsumerConfig *wanted,
                       Slice headers) {
    Slice key;

    if (!header_get(headers, RESTRICT_TO_OWNER, &key) ||
        is_permitted(key, stream, consumer, wanted))
        return (Slice){0};
    Worker *home = stream->js->home;
    const Slice lack = restriction_lack(home, key, stream_name(stream),
                                        restriction_consumer_access(stream_name(stream)));
    if (!consumer || slice_equal(consumer_owner_of(consumer_config(consumer)), key))
        return lack;
    Buf text = {0};
    buf_printf(&text, "%.*s, or only this consumer: give it the metadata %s=%.*s", SLICE_ARG(lack),
               CONSUMER_OWNER_KEY.ptr, SLICE_ARG(key));
    const Slice advice = arena_copy(home->turn, buf_slice(&text));
    buf_done(&text);
    return advice;
}

bool consumer_owner_refuses_call(const Stream *stream, const Consumer *consumer,
                                 const ConsumerConfig *wanted, ApiCall *call) {
    const Slice lack = call ? find_lack(stream, consumer, wanted, call->headers) : (Slice){0};

    if (lack.len)
        restriction_refuse(call, lack);
    return lack.len > 0;
}

bool consumer_owner_refuses_message(const Consumer *consumer, const Message *message) {
    const Stream *stream = consumer_stream(consumer);
    const Slice lack = find_lack(stream, consumer, NULL, message->headers);

    if (lack.len == 0)
        return false;
    restriction_log(stream->account, message->subject, lack);
    if (message->reply.len) {
        Buf status = {0};
        if (slice_starts_with(message->subject, LIT("$JS.API.")))
            restriction_write_status(&status, true, lack);
        else
            restriction_write_refused_ack(&status, lack);
        const Message answer = {.subject = message->reply, .headers = buf_slice(&status)};
        (void)bus_publish(stream->account, answer.subject, &answer, NULL);
        buf_done(&status);
    }
    return true;
}
