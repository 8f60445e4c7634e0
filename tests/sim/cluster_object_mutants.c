/* The mutations of cluster_mutants.h that concern objects. */
#include "catalog/bucket_change.h"
#include "cluster_mutants.h"
#include "cluster_object_clients.h"
#include "machine_sim.h"
#include "object/write/object_commit.h"
#include "stream/write/object/chunk_sweep.h"
#include "stream/write/object/object_pins.h"
#include "stream/write/object/upload.h"
#include "stream/write/stream_propose.h"

/* No mutation: the clients learn when their reads may be stale. */
WRAP(stream_is_cut_off_read_replica);
bool mutant_stream_is_cut_off_read_replica(const Stream *stream) {
    const bool is_cut_off = real_stream_is_cut_off_read_replica(stream);

    if (is_cut_off && slice_equal(stream_name(stream), LIT(OBJECTS_STREAM)))
        objects_on_cut_off(machine_entered());
    return is_cut_off;
}

WRAP(object_commit);
void mutant_object_commit(ObjectStep *step, ApiCall *call, Stream *stream,
                          const ObjectCommit *commit) {
    ObjectCommit changed = *commit;

    if (cluster_mutation == IGNORE_IF_MATCH)
        changed.condition.etag = (Slice){0};
    if (cluster_mutation == EXPIRE_NEWER_OBJECT)
        changed.has_expected_seq = false;
    real_object_commit(step, call, stream, &changed);
}

WRAP(object_chunks_release);
void mutant_object_chunks_release(Stream *stream, Slice nuid) {
    real_object_chunks_release(stream, nuid);
    if (cluster_mutation == FREE_OLDER_CHUNKS)
        stream_propose_purge(stream, LIT("$O.b.C.>"), stream->state.last_seq / 2 + 1, 0, NULL);
}

WRAP(chunk_sweep_release);
void mutant_chunk_sweep_release(Stream *stream, Slice nuid) {
    real_chunk_sweep_release(stream, nuid);
    if (cluster_mutation == FREE_SHARED_CHUNKS)
        upload_purge(stream, object_chunk_subject(stream->group.home->turn, LIT("b"), nuid), 0);
}

WRAP(bucket_change_refuse_outdated);
bool mutant_bucket_change_refuse_outdated(ApiCall *call, const StreamConfig *current) {
    return cluster_mutation != TAKE_LATE_BUCKET_CHANGES &&
           real_bucket_change_refuse_outdated(
               call, cluster_mutation == DELETE_REOPENED_BUCKET ? NULL : current);
}
