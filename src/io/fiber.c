#include "io/fiber.h"

#include <stdint.h>
#include <sys/mman.h>
#include <ucontext.h>

#include "base/assert.h"
#include "base/mem.h"
#include "io/loop.h"

#if __has_feature(address_sanitizer)
#include <sanitizer/common_interface_defs.h>
#elif __has_feature(thread_sanitizer)
#include <sanitizer/tsan_interface.h>
#endif

/* Only the pages that are used take memory. The guard is a whole page on every system. */
enum { STACK_BYTES = 512 * 1024, GUARD_BYTES = 64 * 1024 };

typedef struct Context {
    ucontext_t registers;
    /* Sanitizers must know the stack that is in use. */
    const void *stack;
    size_t stack_bytes;
    void *of_sanitizer;
} Context;

struct Fiber {
    Context own, caller;
    char *mapping;
    void (*run)(void *cookie);
    void (*interrupt)(void *cookie);
    void *cookie;
    bool is_under_way;
    Link link; /* in WorkerLoop.fibers */
};

/* This leaves from, and returns when to has switched back. */
static void switch_context(Context *from, Context *to) {
#if __has_feature(address_sanitizer)
    __sanitizer_start_switch_fiber(&from->of_sanitizer, to->stack, to->stack_bytes);
#elif __has_feature(thread_sanitizer)
    from->of_sanitizer = __tsan_get_current_fiber();
    __tsan_switch_to_fiber(to->of_sanitizer, 0);
#endif
    const int failed = swapcontext(&from->registers, &to->registers);
    ASSERT(!failed);
#if __has_feature(address_sanitizer)
    __sanitizer_finish_switch_fiber(from->of_sanitizer, &to->stack, &to->stack_bytes);
#endif
}

/* makecontext passes only ints. */
static void run_fiber(unsigned high, unsigned low) {
    Fiber *fiber = (Fiber *)(uintptr_t)((uint64_t)high << 32 | low);

#if __has_feature(address_sanitizer)
    __sanitizer_finish_switch_fiber(NULL, &fiber->caller.stack, &fiber->caller.stack_bytes);
#endif
    for (;;) {
        fiber->is_under_way = true;
        fiber->run(fiber->cookie);
        fiber->is_under_way = false;
        fiber_yield(fiber);
    }
}

static void begin_context(Fiber *fiber) {
    const uint64_t address = (uintptr_t)fiber;
    const int failed = getcontext(&fiber->own.registers);

    ASSERT(!failed);
    fiber->own.stack = fiber->own.registers.uc_stack.ss_sp = fiber->mapping + GUARD_BYTES;
    fiber->own.stack_bytes = fiber->own.registers.uc_stack.ss_size = STACK_BYTES;
    makecontext(&fiber->own.registers, (void (*)(void))run_fiber, 2, (unsigned)(address >> 32),
                (unsigned)address);
#if __has_feature(thread_sanitizer)
    fiber->own.of_sanitizer = __tsan_create_fiber(0);
#endif
}

Fiber *fiber_new(void (*run)(void *cookie), void (*interrupt)(void *cookie), void *cookie) {
    char *mapping = mmap(NULL, GUARD_BYTES + STACK_BYTES, PROT_NONE,
                         MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);

    if (mapping == MAP_FAILED)
        return NULL;
    if (mprotect(mapping + GUARD_BYTES, STACK_BYTES, PROT_READ | PROT_WRITE) != 0) {
        munmap(mapping, GUARD_BYTES + STACK_BYTES);
        return NULL;
    }
    Fiber *fiber = mem_alloc(sizeof *fiber);
    *fiber = (Fiber){.mapping = mapping, .run = run, .interrupt = interrupt, .cookie = cookie};
    link_init(&fiber->link);
    begin_context(fiber);
    return fiber;
}

void fiber_free(Fiber *fiber) {
    if (!fiber)
        return;
    ASSERT(!fiber->is_under_way);
#if __has_feature(thread_sanitizer)
    __tsan_destroy_fiber(fiber->own.of_sanitizer);
#endif
    munmap(fiber->mapping, GUARD_BYTES + STACK_BYTES);
    mem_free(fiber);
}

bool fiber_resume(Fiber *fiber) {
    WorkerLoop *loop = loop_current();

    if (loop && !fiber->is_under_way)
        list_push_back(&loop->fibers, &fiber->link);
    switch_context(&fiber->caller, &fiber->own);
    if (!fiber->is_under_way)
        list_remove(&fiber->link);
    return !fiber->is_under_way;
}

void fiber_yield(Fiber *fiber) {
    switch_context(&fiber->own, &fiber->caller);
}

void loop_interrupt_fibers(WorkerLoop *loop) {
    while (!list_is_empty(&loop->fibers)) {
        const Fiber *fiber = CONTAINER_OF(loop->fibers.next, Fiber, link);
        fiber->interrupt(fiber->cookie);
    }
}
