/* The subjects of objects. */
#include "object/object.h"

#include "base/nuid.h"
#include "base/utf8.h"
#include "proto/base64.h"
#include "proto/bucket.h"

static Slice take(Arena *arena, Buf *text) {
    const Slice copy = arena_copy(arena, buf_slice(text));
    buf_done(text);
    return copy;
}

Slice object_new_nuid(Worker *worker, Arena *arena) {
    char nuid[NUID_LEN];
    nuid_write(&worker->rand, nuid, sizeof nuid);
    return arena_copy(arena, slice_from(nuid, sizeof nuid));
}

Slice object_chunk_subject(Arena *arena, Slice bucket, Slice nuid) {
    Buf subject = {0};
    object_subject_write(&subject, bucket, OBJECT_CHUNK, nuid);
    return take(arena, &subject);
}

Slice object_description_subject(Arena *arena, Slice bucket, Slice name) {
    Buf subject = {0};
    object_subject_write(&subject, bucket, OBJECT_META, LIT(""));
    base64_write_url(&subject, name);
    return take(arena, &subject);
}

static Slice latin1_subject(Arena *arena, Slice bucket, Slice name) {
    char *bytes = arena_alloc(arena, name.len);
    size_t count = 0;

    while (name.len) {
        uint32_t rune;
        const size_t len = utf8_cut_rune(name, &rune);
        if (len == 0 || rune > UINT8_MAX)
            return (Slice){0};
        bytes[count++] = (char)rune;
        name = slice_from_at(name, len);
    }
    const Slice latin1 = slice_from(bytes, count);
    return utf8_is_valid(latin1) ? (Slice){0} : object_description_subject(arena, bucket, latin1);
}

static Slice plain_base64_subject(Arena *arena, Slice bucket, Slice name) {
    Buf subject = {0};
    object_subject_write(&subject, bucket, OBJECT_META, LIT(""));
    const size_t start = subject.len;
    base64_write(&subject, name);
    const Slice text = slice_from_at(buf_slice(&subject), start);
    if (slice_find(text, '+') < text.len || slice_find(text, '/') < text.len)
        return take(arena, &subject);
    buf_done(&subject);
    return (Slice){0};
}

Slice object_form_subject(Arena *arena, Slice bucket, Slice name, NameForm form) {
    switch (form) {
    case NAME_LATIN1:
        return latin1_subject(arena, bucket, name);
    case NAME_PLAIN_BASE64:
        return plain_base64_subject(arena, bucket, name);
    default:
        return object_description_subject(arena, bucket, name);
    }
}
