#include "stream/call/restriction.h"

#include "base/log.h"
#include "proto/bucket.h"
#include "proto/grants/bucket_grants.h"
#include "proto/headers.h"

static bool is_bucket(Slice stream) {
    return bucket_is_kv_stream(stream) || bucket_is_object_stream(stream);
}

Slice restriction_lack(Worker *home, Slice key, Slice stream, unsigned access) {
    const char *flag = bucket_is_kv_stream(stream) ? "kv" : is_bucket(stream) ? "bucket" : "stream";
    const Slice name =
        is_bucket(stream) ? slice_from_at(stream, slice_find(stream, '_') + 1) : stream;
    const char *letters = access & BUCKET_ACCESS_OWN     ? "rwo"
                          : access & BUCKET_ACCESS_WRITE ? "rw"
                                                         : "r";
    Buf text = {0};

    buf_printf(&text, "key %.*s lacks --%s %.*s:%s", SLICE_ARG(key), flag, SLICE_ARG(name),
               letters);
    const Slice lack = arena_copy(home->turn, buf_slice(&text));
    buf_done(&text);
    return lack;
}

/* Applications share the durable consumers of a stream, but not the watchers of a bucket. */
unsigned restriction_consumer_access(Slice stream) {
    return is_bucket(stream) ? BUCKET_ACCESS_OWN : BUCKET_ACCESS_WRITE;
}

void restriction_begin_expected(Buf *out, Slice key, unsigned access) {
    buf_append(out, RESTRICT_EXPECTED);
    buf_printf(out, "%.*s %u", SLICE_ARG(key), access);
}

Slice restriction_check_expected(Worker *home, Slice value, Slice stream) {
    Slice rest = slice_from_at(value, RESTRICT_EXPECTED.len), key = {0}, word;
    uint64_t access;

    if (!slice_cut(&rest, ' ', &key) || !slice_cut(&rest, ' ', &word) ||
        slice_parse_u64(word, &access) != OK)
        return restriction_lack(home, key, stream, BUCKET_ACCESS_OWN);
    while (slice_cut(&rest, ' ', &word))
        if (slice_equal(word, stream))
            return (Slice){0};
    return restriction_lack(home, key, stream, (unsigned)access);
}

static const Slice ROLLUP = LIT("Nats-Rollup"), SCHEDULER = LIT("Nats-Scheduler"),
                   EXPECTED_STREAM = LIT("Nats-Expected-Stream");

static bool rolls_up_all(Slice headers) {
    Slice value;
    return header_get(headers, ROLLUP, &value) && !slice_equal_ignoring_case(value, LIT("sub"));
}

bool restriction_removes_other_subjects(Slice headers) {
    return header_get(headers, SCHEDULER, &(Slice){0}) || rolls_up_all(headers);
}

bool restriction_is_schedule(Slice headers) {
    return header_get(headers, LIT("Nats-Schedule"), &(Slice){0});
}

bool restriction_is_removing_header(Slice headers, Slice name) {
    return slice_equal(name, SCHEDULER) || slice_equal(name, LIT("Nats-Schedule-Next")) ||
           (slice_equal(name, ROLLUP) && rolls_up_all(headers));
}

bool restriction_is_confined(Slice headers) {
    return header_get(headers, RESTRICT_TO_HERE, &(Slice){0});
}

static bool is_confining(Slice name, void *cookie) {
    (void)cookie;
    return slice_equal(name, EXPECTED_STREAM) || slice_equal(name, RESTRICT_TO_HERE);
}

/* A stream that the sender expects stays, so that a wrong one is still refused. */
Slice restriction_confine(Arena *arena, Slice headers, Slice stream) {
    Buf text = {0};

    (void)header_get(headers, EXPECTED_STREAM, &stream);
    header_copy_open(&text, headers, is_confining, NULL);
    header_append(&text, RESTRICT_TO_HERE, LIT("1"));
    header_append(&text, EXPECTED_STREAM, stream);
    header_end(&text);
    const Slice confined = arena_copy(arena, buf_slice(&text));
    buf_done(&text);
    return confined;
}

static void write_status(Buf *out, Slice start, Slice why) {
    buf_append(out, start);
    json_go_escape(out, why);
    buf_append_lit(out, "\r\n\r\n");
}

/* Libraries show the text of a status, but some recognize a 503 only without one. */
void restriction_write_status(Buf *out, bool is_for_read, Slice why) {
    write_status(out,
                 is_for_read ? LIT("NATS/1.0 403 Forbidden: ") : LIT("NATS/1.0 503\r\nHW-Error: "),
                 why);
}

static const Slice REFUSED_ACK = LIT("NATS/1.0 503\r\nHW-Refused: ack\r\nHW-Error: ");

void restriction_write_refused_ack(Buf *out, Slice why) {
    write_status(out, REFUSED_ACK, why);
}

bool restriction_is_refused_ack(Slice headers) {
    return slice_starts_with(headers, REFUSED_ACK);
}

ApiError restriction_error(Slice why) {
    ApiError error = api_error(HWNotPermittedF);
    error.text = why;
    return error;
}

void restriction_log(const Account *account, Slice subject, Slice why) {
    Buf line = {0};

    json_go_quote(&line, subject);
    buf_append_lit(&line, ": ");
    json_go_escape(&line, why);
    LOG_ERR("Publish Violation -", "Account \"%.*s\", Subject %s", SLICE_ARG(account_name(account)),
            buf_text(&line));
    buf_done(&line);
}

void restriction_refuse(ApiCall *call, Slice why) {
    restriction_log(call->account, call->subject, why);
    api_reply_error(call, restriction_error(why));
}
