/* Any bytes as an object's metadata, and as a bucket's name: its subjects are recognised. */
#include <assert.h>
#include <stddef.h>

#include "proto/bucket.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const Slice text = slice_from(data, size);
    Arena *arena = arena_new_small();
    Buf subject = {0};
    ObjectMeta meta;
    const Slice nuid = object_meta_parse(text, arena, &meta) == OK ? meta.nuid : text;
    (void)object_subject_is_chunk(text);
    object_subject_write(&subject, text, OBJECT_CHUNK, nuid);
    assert(object_subject_is(buf_slice(&subject), text, OBJECT_CHUNK));
    assert(!object_subject_is(buf_slice(&subject), text, OBJECT_META));
    assert(slice_equal(bucket_of_object_stream(bucket_object_stream(arena, text)), text));
    buf_done(&subject);
    arena_free(arena);
    return 0;
}
