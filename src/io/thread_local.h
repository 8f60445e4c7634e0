/* ThreadLocal: an object that each thread has for itself, and that is freed when the thread ends.
 */
#pragma once

#include <pthread.h>

#include "io/atomic_count.h"

/* Static. Initialise only `bytes` and `free`. */
typedef struct ThreadLocal {
    size_t bytes;
    void (*free)(void *object); /* ends with mem_free */
    pthread_key_t key;
    AtomicCount has_key;
} ThreadLocal;

/* The calling thread's object, zeroed at its first call. */
void *thread_local_get(ThreadLocal *local);
