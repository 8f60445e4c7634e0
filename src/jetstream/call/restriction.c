#include "jetstream/call/restriction.h"

#include "base/log.h"
#include "proto/bucket.h"
#include "proto/grants/bucket_grants.h"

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
