/* Any bytes may be the layout of a stream's index files. What is read is written the same. */
#include "base/assert.h"
#include "store/index_file/index_layout.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len) {
    enum { NEWEST = 1000 };
    IndexLayout layout, again;
    Buf first = {0}, second = {0};
    if (!index_layout_parse(slice_from(bytes, len), NEWEST, &layout))
        return 0;
    index_layout_write(&layout, &first);
    ASSERT(index_layout_parse(buf_slice(&first), NEWEST, &again));
    ASSERT(again.files.len == layout.files.len);
    ASSERT(again.patch.pages.len == layout.patch.pages.len);
    index_layout_write(&again, &second);
    ASSERT(slice_equal(buf_slice(&first), buf_slice(&second)));
    index_layout_done(&layout);
    index_layout_done(&again);
    buf_done(&first);
    buf_done(&second);
    return 0;
}
