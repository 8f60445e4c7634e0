#include "io/thread_local.h"

#include "base/assert.h"

static void make_key(ThreadLocal *local) {
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

    (void)pthread_mutex_lock(&lock);
    if (!atomic_count_get(&local->has_key)) {
        const int error = pthread_key_create(&local->key, local->free);
        ASSERT(error == 0);
        atomic_count_publish(&local->has_key, 1);
    }
    (void)pthread_mutex_unlock(&lock);
}

void *thread_local_get(ThreadLocal *local) {
    if (!atomic_count_observe(&local->has_key))
        make_key(local);
    void *object = pthread_getspecific(local->key);
    if (!object) {
        object = mem_zalloc(local->bytes);
        const int error = pthread_setspecific(local->key, object);
        ASSERT(error == 0);
    }
    return object;
}
