/* Any bytes as a bucket policy: it is refused with a reason, or grants no more than a policy can.
 */
#include <assert.h>
#include <stddef.h>

#include "stream/config/bucket_policy.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const Slice text = slice_from(data, size);
    const Slice names[] = {LIT(""), LIT("public/é.png"), slice_first(text, 64)};
    Arena *arena = arena_new_small();
    const BucketPolicy *policy = NULL;
    Buf why = {0};
    const bool is_valid =
        bucket_policy_parse(text, LIT("A"), LIT("b"), arena, &policy, &why) == POLICY_VALID;

    assert(is_valid == (policy != NULL) && is_valid == (why.len == 0));
    assert(slice_find(buf_slice(&why), '\n') == why.len);
    for (ObjectRight right = MAY_GET; right <= MAY_SEE_BUCKET; right++) {
        for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
            PolicyRequest request = {.right = right, .name = names[i]};
            assert(!bucket_policy_allows(policy, &request));
            request.may_be_public = true;
            assert(!bucket_policy_allows(policy, &request) || bucket_policy_is_public(policy));
            request.principal.user = LIT("ann");
            assert(!bucket_policy_allows(policy, &request) || right < MAY_READ);
        }
    }
    buf_done(&why);
    arena_free(arena);
    return 0;
}
