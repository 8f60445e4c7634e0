/* Fiber: a function with a stack of its own, which can wait without blocking its thread. It runs
 * on the thread that resumes it. Its worker stays there until the function has returned, as
 * compiled code may keep the address of a thread-local variable, such as errno. */
#pragma once

typedef struct Fiber Fiber;

/* A worker that quits, also for a reload, loses its thread. So it first calls interrupt until a
 * fiber that is under way has returned. That must tell run to give up, and resume the fiber.
 * NULL means that the system has no memory for the stack. */
Fiber *fiber_new(void (*run)(void *cookie), void (*interrupt)(void *cookie), void *cookie);
/* The fiber is not in the middle of its function. NULL is harmless. */
void fiber_free(Fiber *fiber);

/* This calls the function, or lets it go on after fiber_yield. True means that it has returned;
 * the next fiber_resume calls it anew. */
bool fiber_resume(Fiber *fiber);
/* The function calls this to return from fiber_resume. */
void fiber_yield(Fiber *fiber);
