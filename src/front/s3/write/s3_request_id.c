/* The signature is no id: two clients that share a key and want the same lock in the same second
 * send the same one. */
#include "front/s3/write/s3_request_id.h"

#include "front/s3/auth/s3_login.h"
#include "front/s3/auth/signature.h"

/* 128 bits in hexadecimal. A shorter id, such as a counter, may not be unique and is ignored. */
enum { ID_LEN_MIN = 32 };

Slice s3_request_id(const S3Request *request) {
    if (request->method == S3_GET || request->method == S3_HEAD)
        return (Slice){0};
    /* That of the SDK comes first, as a proxy takes each of the SDK's retries for a new request. */
    Slice id = signature_value(request->headers, LIT("amz-sdk-invocation-id"));
    if (id.len < ID_LEN_MIN)
        id = signature_value(request->headers, LIT("idempotency-key"));
    if (id.len < ID_LEN_MIN)
        return (Slice){0};

    const Slice key_id = s3_login_key_id(request);
    const Slice upload = signature_value(request->parameters, LIT("uploadId"));
    Buf text = {0};
    buf_printf(&text, "%.*s\n%.*s\n%.*s", SLICE_ARG(key_id), SLICE_ARG(id), SLICE_ARG(upload));
    const Slice whole = arena_copy(request->arena, buf_slice(&text));
    buf_done(&text);
    return whole;
}
