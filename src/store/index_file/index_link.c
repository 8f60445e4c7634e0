#include "store/index_file/index_link.h"

#include "io/atomic_count.h"
#include "store/index_file/index_file.h"

static AtomicCount are_compatible;

void index_links_keep_compatible(bool is_compatible) {
    atomic_count_set(&are_compatible, is_compatible);
}

uint32_t index_link(uint64_t seq, uint64_t next_seq) {
    if (next_seq - seq >= INDEX_FILE_NEXT_FAR && atomic_count_get(&are_compatible))
        return INDEX_FILE_NEXT_FAR;
    return index_file_next(seq, next_seq);
}
