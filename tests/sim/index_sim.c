#include "index_sim.h"

#include "base/hash.h"
#include "disk_sim.h"
#include "store/index_file/index_filter.h"
#include "store/index_file/index_stack.h"
#include "stream/message/stream_read.h"

enum { ONE_IN = 8 };

static void each_file(Worker **all, void (*visit)(IndexFile *file)) {
    uint64_t id;
    void *stream;

    for (unsigned i = 0; i < all[0]->count; i++)
        for (size_t at = 0; map64_next(&all[i]->jetstream->streams, &at, &id, &stream);) {
            const IndexStack *stack = subject_index_stack(&((Stream *)stream)->subjects);
            for (size_t l = 0; stack && l < stack->len; l++)
                visit(stack->levels[l].file);
        }
}

static void evict(IndexFile *file) {
    index_file_forget(file);
}

void index_sim_evict(Worker **all, uint64_t dice) {
    if (disk_sim_has_cold_index() && hash_checksum(&dice, sizeof dice) % ONE_IN == 0)
        each_file(all, evict);
}

static void fill_filter(IndexFile *file) {
    index_filter_note_miss(file);
    index_filter_catch_up(file, &(uint64_t){1});
}

void index_sim_fill_filters(Worker **all) {
    each_file(all, fill_filter);
}
