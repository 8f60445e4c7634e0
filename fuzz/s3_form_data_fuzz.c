/* A Content-Type in the first line, and then a form: it is the same, whole or in pieces. */
#include <assert.h>
#include <stddef.h>

#include "front/s3/auth/form_data.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* out: the file, and then the fields. */
static bool parse(Slice type, Slice body, size_t step, Buf *out) {
    Arena *arena = arena_new();
    FormData *form = NULL;
    S3Fault fault = form_data_new(type, arena, &form);
    for (; body.len && !fault.error; body = slice_from_at(body, step)) {
        for (Slice piece = slice_first(body, step), bytes; piece.len && !fault.error;) {
            fault = form_data_parse(form, &piece, &bytes);
            buf_append(out, bytes);
        }
    }
    const bool is_valid = !fault.error && !form_data_end(form).error;
    for (size_t i = 0; is_valid && i < form_data_fields(form).len; i++) {
        buf_append(out, form_data_fields(form).at[i].name);
        buf_append(out, form_data_fields(form).at[i].value);
    }
    form_data_free(form);
    arena_free(arena);
    return is_valid;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    Slice body = slice_from(data, size), type = {0};
    Buf whole = {0}, pieces = {0};

    (void)slice_cut(&body, '\n', &type);
    const bool is_valid = parse(type, body, size, &whole);
    const bool is_valid_in_pieces = parse(type, body, 1 + size % 7, &pieces);
    assert(is_valid == is_valid_in_pieces);
    assert(!is_valid || slice_equal(buf_slice(&whole), buf_slice(&pieces)));
    buf_done(&whole);
    buf_done(&pieces);
    return 0;
}
