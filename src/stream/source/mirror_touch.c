/* A mirror's side of consumer/touch_feed.h. */
#include "io/clock.h"
#include "proto/headers.h"
#include "proto/subject.h"
#include "stream/consumer/consumer_stream.h"
#include "stream/consumer/touch_feed.h"
#include "stream/source/source_origin.h"
#include "stream/write/lease_ops.h"

static bool read_touch(Slice text, MirrorTouch *out, Slice *out_subject) {
    Slice seq, due;
    *out_subject = text;
    return slice_cut(out_subject, ' ', &seq) && slice_cut(out_subject, ' ', &due) &&
           slice_parse_u64(seq, &out->seq) == OK && out->seq > 0 &&
           slice_parse_i64(due, &out->due_ns) == OK && out->due_ns > 0 &&
           subject_is_literal(*out_subject);
}

/* The origin repeats all touches for each new consumer, and most need no entry. */
static bool is_known(const Stream *mirror, MirrorTouch touch) {
    return !msg_index_get(mirror->index, touch.seq) ||
           (intptr_t)map64_get(stream_given_dues(mirror), touch.seq) == touch.due_ns;
}

static void take(SourceOrigin *source, Slice text, bool is_repeat) {
    Stream *mirror = source_stream(source);
    MirrorTouch touch;
    Slice subject;

    if (!mirror->config->allow_msg_ttl || !read_touch(text, &touch, &subject))
        return;
    if (touch.seq > source->taken_seq) {
        source->next_touch = touch;
        return;
    }
    subject = source_make_subject(source, subject);
    if (subject.len <= UINT16_MAX && !(is_repeat && is_known(mirror, touch)))
        mirror->js->leases->propose_due(mirror, subject, touch.seq, touch.due_ns);
}

bool mirror_touch_on_status(SourceOrigin *source, Slice headers) {
    Slice text;
    uint64_t count;

    if (!source->is_mirror || !header_get(headers, LIT(HEADER_TOUCHES), &text) ||
        slice_parse_u64(text, &count) != OK)
        return false;
    const bool is_touch = header_get(headers, LIT(HEADER_TOUCH), &text);
    source->touches += is_touch;
    if (count != source->touches || (is_touch && !stream_log_works(source_stream(source)))) {
        source_origin_restart(source);
        return true;
    }
    if (is_touch)
        take(source, text, slice_starts_with(headers, LIT("NATS/1.0 " STATUS_TOUCHED_EARLIER)));
    return is_touch;
}

static bool is_ttl(Slice name, void *cookie) {
    return slice_equal(name, LIT("Nats-TTL"));
}

/* A second entry would come too late for a message whose first TTL has passed. */
void mirror_touch_rewrite_ttl(const SourceOrigin *source, int64_t stored_ns, Record *draft) {
    const int64_t due_ns = source->next_touch.due_ns;
    Record rewritten = *draft;
    Buf headers = {0};

    header_copy_open(&headers, draft->headers, is_ttl, NULL);
    if (due_ns == INT64_MAX)
        header_append(&headers, LIT("Nats-TTL"), LIT("never"));
    else
        header_append_u64(&headers, LIT("Nats-TTL"),
                          due_ns > stored_ns ? (uint64_t)(due_ns - stored_ns) / NS_PER_S + 1 : 1);
    header_end(&headers);
    rewritten.headers = arena_copy(source_home(source)->turn, buf_slice(&headers));
    buf_done(&headers);
    if (stream_fits(source_stream(source), &rewritten))
        *draft = rewritten;
}
