/* SideProcess: a program from the folder of this one, which runs with an empty environment and with
 * two descriptors: 0 is a socket, and 1 is memory that both share. No function here blocks: one
 * thread, which lives as long as this process, starts all such programs and collects them. */
#pragma once

#include "base/buf.h"
#include "io/worker.h"

typedef struct SideProcess SideProcess;

/* Both texts are static. *out_socket does not block, and belongs to the caller. The other end is
 * closed if the program cannot be started. NULL means that there is no socket or no shared memory:
 * see errno. */
SideProcess *side_process_start(Worker *home, const char *program, const char *argument,
                                size_t shared_bytes, int *out_socket);
/* It is zeroed at first, and the program can change it at any time. */
void *side_process_shared_memory(const SideProcess *process);
/* This kills the program, and frees process. */
void side_process_end(SideProcess *process);

/* The socket has been closed. False means that the program was started; else this has appended its
 * path and why it was not. */
bool side_process_write_failure(const SideProcess *process, Buf *out);
/* It is 0 until the program runs. This makes a system call. */
uint64_t side_process_cpu_ns(const SideProcess *process);
/* This sets the soft RLIMIT_DATA. ERR_AGAIN means that the start has not been noted yet. */
MUST_CHECK Status side_process_limit_data(const SideProcess *process, uint64_t bytes);
