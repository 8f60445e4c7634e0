#include "base/shared.h"

#include <stdatomic.h>
#include <stdint.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

struct Shared {
    _Atomic(uint32_t) refs;
    size_t len;
    char bytes[]; /* IS_OVER: behind len of them the one that lies under it. IS_ADOPTED: a pointer
                     to them */
};

static const size_t IS_OVER = (size_t)1 << (8 * sizeof(size_t) - 1);
static const size_t IS_ADOPTED = (size_t)1 << (8 * sizeof(size_t) - 2);

static Shared *under_of(const Shared *shared) {
    Shared *under = NULL;
    if (shared->len & IS_OVER)
        memcpy(&under, shared->bytes + shared_len(shared), sizeof under);
    return under;
}

Shared *shared_try_new(size_t len) {
    Shared *shared = mem_try_alloc(sizeof *shared + len);
    if (shared == NULL)
        return NULL;
    atomic_init(&shared->refs, 1);
    shared->len = len;
    return shared;
}

Shared *shared_new(size_t len) {
    Shared *shared = shared_try_new(len);
    ASSERT(shared != NULL);
    return shared;
}

Shared *shared_new_over(size_t len, Shared *under) {
    Shared *shared = shared_new(len + sizeof under);
    shared->len = len | IS_OVER;
    memcpy(shared->bytes + len, &under, sizeof under);
    return shared;
}

Shared *shared_adopt(char *bytes, size_t len) {
    Shared *shared = shared_new(sizeof bytes);
    shared->len = len | IS_ADOPTED;
    memcpy(shared->bytes, &bytes, sizeof bytes);
    return shared;
}

Shared *shared_take_buf(Buf *buf) {
    Shared *shared = shared_adopt(mem_realloc(buf->ptr, buf->len), buf->len);
    *buf = (Buf){0};
    return shared;
}

Shared *shared_shrink(Shared *shared, size_t len) {
    ASSERT(len <= shared->len && !(shared->len & (IS_OVER | IS_ADOPTED)));
    shared = mem_realloc(shared, sizeof *shared + len);
    shared->len = len;
    return shared;
}

void shared_ref_many(Shared *shared, uint32_t count) {
    (void)atomic_fetch_add_explicit(&shared->refs, count, memory_order_relaxed);
}

Shared *shared_ref(Shared *shared) {
    shared_ref_many(shared, 1);
    return shared;
}

void shared_unref_many(Shared *shared, uint32_t count) {
    if (shared == NULL ||
        atomic_fetch_sub_explicit(&shared->refs, count, memory_order_acq_rel) != count)
        return;
    Shared *under = under_of(shared);
    if (shared->len & IS_ADOPTED)
        mem_free(shared_bytes(shared));
    mem_free(shared);
    shared_unref(under);
}

void shared_unref(Shared *shared) {
    shared_unref_many(shared, 1);
}

bool shared_is_held_once(const Shared *shared) {
    return atomic_load_explicit(&shared->refs, memory_order_acquire) == 1;
}

char *shared_bytes(Shared *shared) {
    char *bytes = shared->bytes;
    if (__builtin_expect(shared->len & IS_ADOPTED, 0))
        memcpy(&bytes, shared->bytes, sizeof bytes);
    return bytes;
}

size_t shared_len(const Shared *shared) {
    return shared->len & ~(IS_OVER | IS_ADOPTED);
}

bool shared_holds(Shared *shared, Slice part) {
    for (; shared != NULL; shared = under_of(shared)) {
        const size_t at = (uintptr_t)part.ptr - (uintptr_t)shared_bytes(shared);
        if (at <= shared_len(shared) && part.len <= shared_len(shared) - at)
            return true;
    }
    return false;
}

Shared *shared_holder(Shared *shared, Slice part) {
    while (shared_len(shared) && shared_holds(under_of(shared), part))
        shared = under_of(shared);
    return shared;
}
