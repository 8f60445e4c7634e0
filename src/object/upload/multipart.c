#include "object/upload/multipart.h"

#include "base/mem.h"
#include "object/upload/upload_call.h"
#include "object/version/object_report.h"

/* False: the answer is not understood. Arrays go into the turn's arena. */
typedef bool ReadAnswer(Multipart *multipart, Slice body, MultipartAnswer *out_answer);

struct Multipart {
    UploadCall call;
    const ObjectAccess *access;
    ReadAnswer *read; /* NULL: the answer is empty */
    MultipartDone *done;
    void *cookie;
    char id[UPLOAD_ID_LEN]; /* of a new upload */
};

static void on_answer(UploadCall *call, ObjectResult result, UploadReply reply, Slice body) {
    Multipart *multipart = CONTAINER_OF(call, Multipart, call);
    MultipartAnswer answer = {0};
    uint64_t fault;
    if (result.status == OBJECT_OK && multipart->read && !multipart->read(multipart, body, &answer))
        result = UPLOAD_MALFORMED;
    if (result.status == OBJECT_INVALID && packed_read_u64(&body, &fault) &&
        fault < COMPLETION_FAULTS)
        answer.fault = (CompletionFault)fault;
    multipart->done(multipart->cookie, result, &answer);
}

static Multipart *multipart_new(const ObjectAccess *access, ReadAnswer *read, MultipartDone *done,
                                void *cookie) {
    Multipart *multipart = mem_alloc(sizeof *multipart);
    *multipart = (Multipart){
        .call.done = on_answer, .access = access, .read = read, .done = done, .cookie = cookie};
    return multipart;
}

void multipart_free(Multipart *multipart) {
    if (!multipart)
        return;
    upload_call_done(&multipart->call);
    mem_free(multipart);
}

static Arena *turn_of(const Multipart *multipart) {
    return multipart->access->js->home->turn;
}

static bool read_created(Multipart *multipart, Slice body, MultipartAnswer *out_answer) {
    out_answer->id = arena_copy(turn_of(multipart), slice_from(multipart->id, UPLOAD_ID_LEN));
    out_answer->report = object_report_read(body);
    return true;
}

Multipart *multipart_create(const ObjectAccess *access, const UploadHead *head, MultipartDone *done,
                            void *cookie) {
    if (!object_is_permitted(access, MAY_PUT, head->key))
        return NULL;
    Multipart *multipart = multipart_new(access, read_created, done, cookie);
    upload_id_write(multipart->id, jetstream_now_ns(access->js), &access->js->home->rand);
    packed_write_slice(&multipart->call.request, slice_from(multipart->id, UPLOAD_ID_LEN));
    upload_head_write(&multipart->call.request, head);
    upload_call_send(&multipart->call, access, &UPLOAD_CREATE_VERB);
    return multipart;
}

static bool read_checksum_type(Slice *from, ObjectChecksum *out_checksum) {
    return upload_digest_kind_read(from, &out_checksum->kind) &&
           upload_flag_read(from, &out_checksum->is_composite);
}

static bool read_completed(Multipart *multipart, Slice body, MultipartAnswer *out_answer) {
    const bool is_read = packed_read_slice(&body, &out_answer->etag) &&
                         read_checksum_type(&body, &out_answer->checksum) &&
                         packed_read_slice(&body, &out_answer->checksum.text);
    out_answer->report = object_report_read(body);
    return is_read;
}

Multipart *multipart_complete(const ObjectAccess *access, UploadName name,
                              const Completion *completion, MultipartDone *done, void *cookie) {
    if (!object_is_permitted(access, MAY_PUT, name.key))
        return NULL;
    Multipart *multipart = multipart_new(access, read_completed, done, cookie);
    upload_call_begin(&multipart->call, name);
    completion_write(&multipart->call.request, completion);
    upload_call_send(&multipart->call, access, &UPLOAD_COMPLETE_VERB);
    return multipart;
}

Multipart *multipart_abort(const ObjectAccess *access, UploadName name, MultipartDone *done,
                           void *cookie) {
    if (!object_is_permitted(access, MAY_ABORT_UPLOAD, name.key))
        return NULL;
    Multipart *multipart = multipart_new(access, NULL, done, cookie);
    upload_call_begin(&multipart->call, name);
    upload_call_send(&multipart->call, access, &UPLOAD_ABORT_VERB);
    return multipart;
}

static bool read_parts(Multipart *multipart, Slice body, MultipartAnswer *out_answer) {
    uint64_t count;
    if (!read_checksum_type(&body, &out_answer->checksum) ||
        !upload_flag_read(&body, &out_answer->has_more) || !packed_read_u64(&body, &count) ||
        count > UPLOAD_PARTS_MAX)
        return false;
    UploadPart *parts = arena_alloc(turn_of(multipart), count * sizeof *parts);
    for (size_t i = 0; i < count; i++) {
        int64_t time_ns;
        Slice record;
        if (!packed_read_i64(&body, &time_ns) || !packed_read_slice(&body, &record) ||
            upload_part_parse(record, &parts[i]) != OK)
            return false;
        parts[i].time_ns = time_ns;
    }
    out_answer->parts = parts;
    out_answer->report = object_report_read(body);
    out_answer->count = count;
    return true;
}

Multipart *multipart_list_parts(const ObjectAccess *access, UploadName name, uint64_t after,
                                uint64_t max, MultipartDone *done, void *cookie) {
    if (!object_is_permitted(access, MAY_LIST_PARTS, name.key))
        return NULL;
    Multipart *multipart = multipart_new(access, read_parts, done, cookie);
    upload_call_begin(&multipart->call, name);
    packed_write_u64(&multipart->call.request, after);
    packed_write_u64(&multipart->call.request, max);
    upload_call_send(&multipart->call, access, &UPLOAD_PARTS_VERB);
    return multipart;
}

static void ask_for_uploads(Multipart *multipart, uint64_t after_seq) {
    buf_clear(&multipart->call.request);
    packed_write_u64(&multipart->call.request, after_seq);
    upload_call_send(&multipart->call, multipart->access, &UPLOAD_LIST_VERB);
}

static bool read_uploads(Multipart *multipart, Slice body, MultipartAnswer *out_answer) {
    uint64_t next_seq, count;
    if (!packed_read_u64(&body, &next_seq) || !packed_read_u64(&body, &count) || count > body.len)
        return false;
    OpenUpload *uploads = arena_alloc(turn_of(multipart), count * sizeof *uploads);
    for (OpenUpload *upload = uploads; upload < uploads + count; upload++)
        if (!upload_name_read(&body, &upload->name) || !packed_read_i64(&body, &upload->time_ns) ||
            !upload_digest_kind_read(&body, &upload->checksum_kind) ||
            !upload_flag_read(&body, &upload->is_composite))
            return false;
    out_answer->uploads = uploads;
    out_answer->count = count;
    out_answer->has_more = next_seq != 0;
    if (next_seq)
        ask_for_uploads(multipart, next_seq);
    return true;
}

Multipart *multipart_list(const ObjectAccess *access, MultipartDone *done, void *cookie) {
    if (!object_is_permitted(access, MAY_LIST_UPLOADS, (Slice){0}))
        return NULL;
    Multipart *multipart = multipart_new(access, read_uploads, done, cookie);
    ask_for_uploads(multipart, 0);
    return multipart;
}
