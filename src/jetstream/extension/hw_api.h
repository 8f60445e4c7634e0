/* Endpoints of $JS.API.HW.> (docs/reference/extensions.md) beside transactions; each takes call. */
#pragma once

#include "bus/extensions.h"
#include "proto/headers.h"
#include "stream/call/call.h"

void api_on_hw_elements(ApiCall *call);
void api_on_hw_keys(ApiCall *call);
void api_on_hw_object_get(ApiCall *call);
void api_on_hw_redis_read(ApiCall *call);
void api_on_hw_redis_write(ApiCall *call);
void api_on_hw_touch(ApiCall *call);

/* The caller may do only what a direct get or a publish could do with the stream. */
static inline bool hw_call_is_limited(const ApiCall *call) {
    return header_get(call->headers, LIT(EXTENSION_IF_STANDARD), &(Slice){0});
}

/* Refuses a limited call. verb: of the request whose permission would lift the limit. */
static inline void hw_refuse_limited(ApiCall *call, const char *verb) {
    Buf subject = {0};
    buf_printf(&subject, "$JS.API.%s.%.*s", verb, SLICE_ARG(call->stream));
    api_reply_error(call, api_error_with(api_arena(call), HWNotPermittedF, buf_slice(&subject)));
    buf_done(&subject);
}
