#include "index_sim.h"

#include "base/hash.h"
#include "disk_sim.h"
#include "store/index_file/index_stack.h"
#include "stream/message/stream_read.h"

enum { ONE_IN = 8 };

void index_sim_evict(Worker **all, uint64_t dice) {
    uint64_t id;
    void *stream;

    if (!disk_sim_has_cold_index() || hash_checksum(&dice, sizeof dice) % ONE_IN)
        return;
    for (unsigned i = 0; i < all[0]->count; i++)
        for (size_t at = 0; map64_next(&all[i]->jetstream->streams, &at, &id, &stream);) {
            const IndexStack *stack = subject_index_stack(&((Stream *)stream)->subjects);
            for (size_t l = 0; stack && l < stack->len; l++)
                index_file_forget(stack->levels[l].file);
        }
}
