#include "jetstream/api/direct_rights.h"

#include "bus/extensions.h"
#include "bus/rights.h"
#include "proto/bucket.h"
#include "proto/headers.h"
#include "stream/lifecycle/stream_answer.h"

/* The stream whose config the answer shows; empty: none. */
static Slice stream_of(Slice subject) {
    static const Slice verbs[] = {LIT("$JS.API.STREAM.INFO."), LIT("$JS.API.STREAM.CREATE."),
                                  LIT("$JS.API.STREAM.UPDATE.")};

    for (size_t i = 0; i < sizeof verbs / sizeof verbs[0]; i++)
        if (slice_starts_with(subject, verbs[i]))
            return slice_from_at(subject, verbs[i].len);
    return (Slice){0};
}

/* Clients get the newest value by its subject, and a revision by the stream's name alone. */
static bool lacks_direct_gets(Port *from, Slice stream) {
    const bool is_kv = bucket_is_kv_stream(stream);
    const Slice bucket = slice_from_at(stream, slice_find(stream, '_') + 1);
    Buf subject = {0};

    buf_printf(&subject, "$JS.API.DIRECT.GET.%.*s", SLICE_ARG(stream));
    bool lacks = is_kv && !extensions_may_publish(from, buf_slice(&subject));
    buf_printf(&subject, ".%s%.*s.%s", is_kv ? KV_SUBJECT_PREFIX : OBJECT_SUBJECT_PREFIX,
               SLICE_ARG(bucket), is_kv ? ">" : "M.*");
    lacks = lacks || !extensions_may_publish(from, buf_slice(&subject));
    buf_clear(&subject);
    buf_printf(&subject, "$JS.API.STREAM.MSG.GET.%.*s", SLICE_ARG(stream));
    lacks = lacks && extensions_may_publish(from, buf_slice(&subject));
    buf_done(&subject);
    return lacks;
}

static bool drops_none(Slice name, void *cookie) {
    return false;
}

const Message *direct_rights_mark(const Message *message) {
    const Slice stream = stream_of(message->subject);

    if (!(bucket_is_kv_stream(stream) || bucket_is_object_stream(stream)) ||
        !asset_name_is_valid(stream) || !port_rights(message->from) ||
        !lacks_direct_gets(message->from, stream))
        return message;
    Arena *turn = message->from->home->turn;
    Message *marked = arena_alloc(turn, sizeof *marked);
    Buf headers = {0};

    header_copy_open(&headers, message->headers, drops_none, NULL);
    header_append(&headers, LACKS_DIRECT_GETS, LIT("1"));
    header_end(&headers);
    *marked = *message;
    marked->headers = arena_copy(turn, buf_slice(&headers));
    buf_done(&headers);
    return marked;
}
