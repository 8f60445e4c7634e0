#include "object/upload/upload_sweep.h"

#include "base/mem.h"
#include "object/upload/upload_call.h"
#include "object/upload/upload_subjects.h"
#include "object/version/object_report.h"
#include "stream/write/object/object_state.h"
#include "stream/write/object/upload.h"

typedef struct UploadSweep {
    ObjectState state;
    uint64_t *records; /* the sequences of heads and parts; NULL: no sweep is under way */
    size_t len, at;
    Buf bucket;
    ObjectAccess access;
    UploadCall call;
    Task task;
} UploadSweep;

static void stop(ObjectState *state) {
    UploadSweep *sweep = CONTAINER_OF(state, UploadSweep, state);
    task_cancel(&sweep->task);
    upload_call_done(&sweep->call);
    buf_done(&sweep->bucket);
    mem_free(sweep->records);
    sweep->records = NULL;
}

/* A second message on the subject of a head says that the upload is completed. A lifecycle rule
 * gives it a day at least. */
static bool is_due(Stream *stream, Slice id) {
    return upload_subject_state(stream, id, SUBJECT_HEAD).count > 1 ||
           upload_is_abandoned(stream, id) ||
           (bucket_rules(stream) &&
            stream_clock(stream) - upload_began_ns(stream, id) >= LIFECYCLE_DAY_NS);
}

/* name: "<id>" or "<id>.<number>". */
static bool is_orphaned_part(Stream *stream, Slice name) {
    const Slice id = slice_first(name, UPLOAD_ID_LEN);
    return name.len > id.len && upload_id_is_valid(id) &&
           upload_subject_state(stream, id, SUBJECT_HEAD).count == 0;
}

static void look_at_next(Task *task) {
    UploadSweep *sweep = CONTAINER_OF(task, UploadSweep, task);
    Stream *stream = sweep->state.stream;
    Slice subject, id = {0};
    if (sweep->at == sweep->len) {
        stop(&sweep->state);
        return;
    }
    if (stream_subject_of(stream, sweep->records[sweep->at++], &subject) == OK) {
        subject = arena_copy(stream->group.home->turn, subject);
        id = upload_id_of(subject);
    }
    if (is_orphaned_part(stream, id))
        upload_purge(stream, subject, 0);
    if (!upload_id_is_valid(id) || !is_due(stream, id)) {
        worker_run_next_turn(stream->group.home, task);
        return;
    }
    upload_call_begin(&sweep->call, (UploadName){.id = id});
    upload_call_send(&sweep->call, &sweep->access, &UPLOAD_EXPIRE_VERB);
}

/* The next sweep repeats what has failed. */
static void on_expired(UploadCall *call, ObjectResult result, UploadReply reply, Slice body) {
    UploadSweep *sweep = CONTAINER_OF(call, UploadSweep, call);
    worker_run_next_turn(sweep->state.stream->group.home, &sweep->task);
}

static void init(ObjectState *state) {
    UploadSweep *sweep = CONTAINER_OF(state, UploadSweep, state);
    task_init(&sweep->task, look_at_next);
    sweep->call.done = on_expired;
}

void upload_sweep(Stream *stream) {
    static const ObjectStateOps ops = {.size = sizeof(UploadSweep), .init = init, .stop = stop};
    UploadSweep *sweep = object_state_get(stream, &ops);
    if (sweep->records || upload_is_read_only(stream))
        return;
    sweep->len = stream_last_per_subject(stream, &(Filters){&LIT(UPLOAD_SUBJECT_PREFIX ">"), 1}, 0,
                                         &sweep->records);
    sweep->at = 0;
    if (sweep->len == 0) {
        stop(&sweep->state);
        return;
    }
    buf_clear(&sweep->bucket);
    buf_append(&sweep->bucket, object_store_bucket(stream));
    sweep->access = (ObjectAccess){
        .js = stream->js, .account = stream->account, .bucket = buf_slice(&sweep->bucket)};
    worker_run_next_turn(stream->group.home, &sweep->task);
}
