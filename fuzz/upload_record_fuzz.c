/* A record of a multipart upload that is read can be written, and reads the same again. */
#include "object/upload/upload_record.h"

#include "base/assert.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

static bool rewrite_head(Slice bytes, Buf *out) {
    Arena *arena = arena_new_small();
    UploadHead head;
    const bool is_read = upload_head_parse(bytes, arena, &head) == OK;
    if (is_read)
        upload_head_write(out, &head);
    arena_free(arena);
    return is_read;
}

static bool rewrite_part(Slice bytes, Buf *out) {
    UploadPart part;
    if (upload_part_parse(bytes, &part) != OK)
        return false;
    ASSERT(part.number >= 1 && part.number <= UPLOAD_PARTS_MAX);
    upload_part_write(out, &part);
    return true;
}

static void check(Slice bytes, bool (*rewrite)(Slice bytes, Buf *out)) {
    Buf first = {0}, second = {0};
    if (rewrite(bytes, &first)) {
        const bool is_read = rewrite(buf_slice(&first), &second);
        ASSERT(is_read);
        ASSERT(slice_equal(buf_slice(&first), buf_slice(&second)));
    }
    buf_done(&first);
    buf_done(&second);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len) {
    check(slice_from(bytes, len), rewrite_head);
    check(slice_from(bytes, len), rewrite_part);
    return 0;
}
