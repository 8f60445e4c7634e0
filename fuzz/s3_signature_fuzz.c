/* A URL and header lines, which also serve as the fields of a form: no signature that the fuzzer
 * makes up matches. */
#include <assert.h>
#include <stddef.h>

#include "front/s3/auth/signature.h"
#include "front/s3/s3_target.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(const S3Request *request, const Signature *signature) {
    SignedTexts texts = {0};
    SigningKey4 key;
    if (signature->version == SIGNATURE_NONE)
        return;
    signing_derive_key(LIT("secret"), signature->scope, &key);
    const S3Fault fault = signature->version == SIGNATURE_V4
                              ? signature_check_v4(request, signature, &key, &texts)
                              : signature_check_v2(request, signature, LIT("secret"), &texts);
    assert(fault.error != S3_OK);
    buf_done(&texts.canonical_request);
    buf_done(&texts.string_to_sign);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    enum { NOW_S = 1369353600 }; /* 20130524T000000Z */
    ObjectPair headers[S3_HEADERS_MAX];
    S3Head head = {
        .has_method = true, .method = S3_PUT, .headers.at = headers, .is_http_1_0 = true};
    S3Request request = {.arena = arena_new()};
    Slice rest = slice_from(data, size), line, name;
    Signature signature;

    (void)slice_cut(&rest, '\n', &head.url);
    while (head.headers.len < S3_HEADERS_MAX && slice_cut(&rest, '\n', &line))
        if (slice_cut(&line, ':', &name))
            headers[head.headers.len++] = (ObjectPair){name, slice_trim(line)};
    if (s3_target_parse(&request, &head, LIT("s3.test")).error == S3_OK &&
        signature_parse(&request, NOW_S, &signature).error == S3_OK)
        check(&request, &signature);
    if (signature_parse_form(head.headers, &signature).error == S3_OK)
        check(&request, &signature);
    arena_free(request.arena);
    return 0;
}
