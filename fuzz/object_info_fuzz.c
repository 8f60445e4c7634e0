/* Any bytes as an object's description. What is written of it can be read, and names the same
 * bytes. */
#include "base/assert.h"
#include "object/object.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len) {
    const Slice text = slice_from(bytes, len);
    Arena *arena = arena_new_small();
    ObjectInfo info, again;
    Buf json = {0};

    for (NameForm form = 0; form < NAME_FORMS; form++)
        (void)object_form_subject(arena, LIT("b"), text, form);
    if (object_info_parse(text, arena, &info) == OK) {
        ASSERT(info.part_count <= OBJECT_PART_NUMBER_MAX);
        object_info_set_message(&info, 1, 1);
        object_info_write(&json, LIT("b"), &info);
        const Status status = object_info_parse(buf_slice(&json), arena, &again);
        ASSERT(status == OK);
        ASSERT(again.size == info.size && again.chunks == info.chunks);
        ASSERT(again.part_count == info.part_count);
        ASSERT(again.attributes.headers.len == info.attributes.headers.len);
    }
    buf_done(&json);
    arena_free(arena);
    return 0;
}
