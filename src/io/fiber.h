/* Fiber: a function with a stack of its own, which can wait without blocking its thread. It runs
 * on the thread that resumes it. Its worker stays there until the function has returned, as
 * compiled code may keep the address of a thread-local variable. */
#pragma once

typedef struct Fiber Fiber;

/* NULL means that the system has no memory for the stack. */
Fiber *fiber_new(void (*run)(void *cookie), void *cookie);
/* The fiber is not in the middle of its function. NULL is harmless. */
void fiber_free(Fiber *fiber);

/* This calls the function, or lets it go on after fiber_yield. True means that it has returned;
 * the next fiber_resume calls it anew. */
bool fiber_resume(Fiber *fiber);
/* The function calls this to return from fiber_resume. */
void fiber_yield(Fiber *fiber);
