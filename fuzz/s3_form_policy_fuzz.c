/* Any policy: it can only narrow the sizes, and accepts no form that has other fields too. */
#include <assert.h>
#include <stddef.h>

#include "front/s3/auth/form_policy.h"
#include "proto/base64.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const ObjectPair fields[] = {
        {LIT("key"), LIT("a/b")}, {LIT("content-type"), LIT("a,b")}, {LIT("acl"), LIT("private")}};
    Arena *arena = arena_new();
    FormSizes sizes = {10, 1000};
    Buf policy = {0};

    base64_write(&policy, slice_from(data, size));
    const S3Fault of_two =
        form_policy_check(buf_slice(&policy), (ObjectPairs){fields, 2}, LIT("b"), 0, arena, &sizes);
    const S3Fault of_three =
        form_policy_check(buf_slice(&policy), (ObjectPairs){fields, 3}, LIT("b"), 0, arena, &sizes);
    assert(of_two.error || of_three.error);
    assert(sizes.min >= 10 && sizes.max <= 1000);
    buf_done(&policy);
    arena_free(arena);
    return 0;
}
