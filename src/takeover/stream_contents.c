#include "takeover/stream_contents.h"

#include <stdio.h>

#include "proto/base64.h"
#include "proto/bucket.h"
#include "proto/json_members.h"
#include "proto/subject.h"
#include "stream/consumer/consumer_stream.h"
#include "stream/message/messages.h"
#include "stream/write/object/version_guard.h"
#include "stream/write/pub_headers.h"

bool subject_is_of_object(Slice subject) {
    return slice_starts_with(subject, LIT(OBJECT_SUBJECT_PREFIX)) &&
           object_subject_is(subject, subject_token(subject, 1), OBJECT_META);
}

bool subject_is_of_version(Slice subject) {
    return slice_starts_with(subject, LIT(VERSION_SUBJECT_PREFIX));
}

static void write_name(Buf *out, Slice subject) {
    const Slice encoded = subject_is_of_object(subject)    ? subject_token(subject, 3)
                          : subject_is_of_version(subject) ? subject_token(subject, 2)
                                                           : (Slice){0};
    const Slice key = subject_token(subject, 2);

    if (encoded.len && base64_read_url(out, encoded) == OK)
        return;
    buf_clear(out);
    buf_append(out, slice_starts_with(subject, LIT(KV_SUBJECT_PREFIX)) && key.len
                        ? slice_from_at(subject, (size_t)(key.ptr - subject.ptr))
                        : subject);
}

void name_sample_add(NameSample *sample, Slice subject) {
    const size_t len_max = SAMPLE_NAME_BYTES - sizeof "...";
    Buf name = {0};

    write_name(&name, subject);
    memmove(sample->names[1], sample->names[0], sizeof sample->names - SAMPLE_NAME_BYTES);
    (void)snprintf(sample->names[0], SAMPLE_NAME_BYTES, "%.*s%s", (int)len_max, buf_text(&name),
                   name.len > len_max ? "..." : "");
    sample->count += sample->count < SAMPLE_NAMES_MAX;
    buf_done(&name);
}

void name_sample_write(Buf *out, const NameSample *sample) {
    Slice names[SAMPLE_NAMES_MAX] = {0};

    for (size_t i = 0; i < sample->count; i++)
        names[i] = slice_of_text(sample->names[i]);
    json_add_list(out, "names", names, sample->count);
}

static bool has_expired(Stream *stream, const StoredMsg *msg, const PubHeaders *ask,
                        int64_t now_ns) {
    const int64_t due_ns = (intptr_t)map64_get(stream_given_dues(stream), msg->seq);
    const int64_t life_ns = ask->ttl_kind == TTL_SOME ? ask->ttl_ns : stream->config->max_age_ns;

    if (due_ns)
        return due_ns <= now_ns;
    return ask->ttl_kind != TTL_FOREVER && life_ns > 0 && now_ns - msg->time_ns >= life_ns;
}

static bool is_value_of_key(Stream *stream, const StoredMsg *msg, const PubHeaders *ask) {
    return !pub_headers_are_tombstone(ask) && (stream->config->max_msgs_per_subject == 1 ||
                                               stream_last_of(stream, msg->subject) == msg->seq);
}

static bool describes_object(const StoredMsg *msg) {
    if (!subject_is_of_object(msg->subject) && !subject_is_of_version(msg->subject))
        return false;
    Arena *arena = arena_new_small();
    ObjectMeta meta;
    const bool is_there = object_meta_parse(msg->payload, arena, &meta) == OK && !meta.deleted;
    arena_free(arena);
    return is_there;
}

void stream_contents_add(StreamContents *contents, Stream *stream, const StoredMsg *msg,
                         int64_t now_ns) {
    const bool has_keys = bucket_is_kv_stream(stream_name(stream)),
               has_objects = bucket_is_object_stream(stream_name(stream));
    PubHeaders ask;

    pub_headers_parse(msg->headers, &ask);
    if (has_keys ? !is_value_of_key(stream, msg, &ask) : has_objects && !describes_object(msg))
        return;
    if (has_expired(stream, msg, &ask, now_ns))
        contents->expired++;
    else if (has_objects && subject_is_of_version(msg->subject))
        contents->versions++;
    else if (contents->count++ < SAMPLE_NAMES_MAX && (has_keys || has_objects))
        name_sample_add(&contents->sample, msg->subject);
}

void stream_contents_write(Buf *out, const StreamContents *contents) {
    const NameSample *sample = &contents->sample;
    NameSample in_order = {.count = sample->count};

    for (size_t i = 0; i < sample->count; i++)
        memcpy(in_order.names[i], sample->names[sample->count - 1 - i], SAMPLE_NAME_BYTES);
    json_add_name(out, "contents");
    buf_append_char(out, '{');
    json_add_u64(out, "count", contents->count);
    json_add_u64(out, "versions", contents->versions);
    json_add_u64(out, "expired", contents->expired);
    name_sample_write(out, &in_order);
    buf_append_char(out, '}');
}
