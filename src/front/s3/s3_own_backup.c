#include "front/s3/s3_own_backup.h"

#include "base/hash.h"

/* Single servers may be copies of one machine image, with equal stores. The server's id is new at
 * each start. */
uint64_t s3_backup_source(const JetStream *js) {
    const uint64_t cluster = atomic_count_get(&js->home->all[0]->jetstream->shared_id);
    const Slice name = cluster ? js->options->cluster_name : js->options->server_id;
    const uint64_t facts[] = {cluster, hash_checksum(name.ptr, name.len)};

    return hash_checksum(facts, sizeof facts);
}

bool s3_is_own_backup(const JetStream *js, Slice header_value) {
    uint64_t source;
    return js && slice_parse_u64(header_value, &source) == OK && source == s3_backup_source(js);
}
