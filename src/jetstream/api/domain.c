#include "jetstream/api/domain.h"

#include <string.h>

#include "base/bytes.h"
#include "base/mem.h"
#include "proto/bucket.h"

typedef struct Republish {
    Mail mail;
    uint32_t account, via;
    uint64_t sent_after_ns, generation;
    bool is_ours; /* this server says so if nobody wants it */
    Slice subject, reply, headers, payload;
    Author author;
    char bytes[];
} Republish;

static void republish_arrived(Worker *here, Mail *mail) {
    Republish *again = CONTAINER_OF(mail, Republish, mail);
    Account *account = bus_account(here->bus, again->account);
    Message message = {.subject = again->subject,
                       .reply = again->reply,
                       .headers = again->headers,
                       .payload = again->payload,
                       .via = again->via,
                       .author = again->author,
                       .sent_after_ns = again->sent_after_ns,
                       .generation = again->via ? again->generation : 0};

    bool is_wanted = bus_publish(account, again->subject, &message, NULL) > 0 ||
                     (again->via && bus_has_interest(account, again->subject));
    if (!is_wanted && again->is_ours)
        api_send_no_responders(((JetStream *)here->jetstream)->api, account, &message);
    mem_free(again);
}

/* In a later turn, since the bus is in the middle of a delivery. */
static void republish(ApiPort *port, Slice subject, const Message *message, bool is_ours) {
    const Slice parts[] = {subject, message->reply, message->headers, message->payload};
    const Author author = message_author(message);
    size_t len = author.name_len;

    for (size_t i = 0; i < 4; i++)
        len += parts[i].len;
    Republish *again = mem_try_alloc(sizeof *again + len);
    if (!again)
        return;
    *again = (Republish){.mail = {.arrive = republish_arrived},
                         .account = port->index,
                         .via = message->via & VIA_SERVICE ? 0 : message->via,
                         .sent_after_ns = message->sent_after_ns,
                         .generation = message->generation,
                         .is_ours = is_ours};
    Slice *const to[] = {&again->subject, &again->reply, &again->headers, &again->payload};
    char *at = again->bytes;
    again->author = author_of(author.kind, bytes_keep(&at, author_name(author)));
    for (size_t i = 0; i < 4; i++) {
        if (parts[i].len)
            memcpy(at, parts[i].ptr, parts[i].len);
        *to[i] = slice_from(at, parts[i].len);
        at += parts[i].len;
    }
    worker_post(port->port.home, port->port.home, &again->mail);
}

static bool is_of_bucket(Slice tail) {
    return bucket_is_domain_subject(tail);
}

void domain_on_request_of_others(ApiPort *port, const Message *message) {
    Slice tail = slice_from_at(message->subject, port->api->domain.len);
    if (is_of_bucket(tail))
        republish(port, tail, message, false);
}

bool domain_plain_request(ApiPort *port, const Message *message, Message *out_plain) {
    static const Slice mapped[] = {LIT("STREAM."), LIT("CONSUMER."), LIT("DIRECT."), LIT("META."),
                                   LIT("SERVER."), LIT("ACCOUNT."),  LIT("HW.")};
    Slice tail = slice_from_at(message->subject, port->api->domain.len);

    if (is_of_bucket(tail)) {
        republish(port, tail, message, true);
        return false;
    }
    bool is_mapped = slice_equal(tail, LIT("INFO"));
    for (size_t i = 0; i < sizeof mapped / sizeof mapped[0]; i++)
        is_mapped = is_mapped || slice_starts_with(tail, mapped[i]);
    if (!is_mapped) {
        api_send_no_responders(port->api, port->account, message);
        return false;
    }
    char *subject = arena_alloc(port->port.home->turn, API_PREFIX.len + tail.len);
    memcpy(subject, API_PREFIX.ptr, API_PREFIX.len);
    memcpy(subject + API_PREFIX.len, tail.ptr, tail.len);
    *out_plain = *message;
    out_plain->subject = slice_from(subject, API_PREFIX.len + tail.len);
    return true;
}
