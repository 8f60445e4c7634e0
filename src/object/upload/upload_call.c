#include "object/upload/upload_call.h"

static void on_answer(ObjectCall *object_call, ObjectResult result, const ObjectMessage *answer) {
    UploadCall *call = CONTAINER_OF(object_call, UploadCall, call);
    Slice body = answer->body;
    uint64_t reply = UPLOAD_DONE;
    if (result.status == OBJECT_OK && (!packed_read_u64(&body, &reply) || reply >= UPLOAD_REPLIES))
        call->done(call, UPLOAD_MALFORMED, UPLOAD_DONE, (Slice){0});
    else if (reply == UPLOAD_AGAIN)
        object_call_repeat(object_call, call->access, call->verb,
                           &(ObjectMessage){.body = buf_slice(&call->request)});
    else
        call->done(call, result, (UploadReply)reply, body);
}

void upload_call_begin(UploadCall *call, UploadName name) {
    buf_clear(&call->request);
    upload_name_write(&call->request, name);
}

void upload_call_send(UploadCall *call, const ObjectAccess *access, const ObjectVerb *verb) {
    call->access = access;
    call->verb = verb;
    call->call.done = on_answer;
    object_call_send(&call->call, access, verb,
                     &(ObjectMessage){.body = buf_slice(&call->request)});
}

void upload_call_done(UploadCall *call) {
    object_call_cancel(&call->call);
    buf_done(&call->request);
}

void upload_answer(ApiCall *call, UploadReply reply, Slice body) {
    Buf out = {0};
    packed_write_u64(&out, reply);
    buf_append(&out, body);
    object_answer(call, (ObjectResult){OBJECT_OK}, &(ObjectMessage){.body = buf_slice(&out)});
    buf_done(&out);
}

/* ---- fields ---- */

void upload_name_write(Buf *out, UploadName name) {
    packed_write_slice(out, name.id);
    packed_write_slice(out, name.key);
}

bool upload_name_read(Slice *from, UploadName *out_name) {
    return packed_read_slice(from, &out_name->id) && packed_read_slice(from, &out_name->key);
}

bool upload_flag_read(Slice *from, bool *out_flag) {
    uint64_t value;
    if (!packed_read_u64(from, &value))
        return false;
    *out_flag = value != 0;
    return true;
}

void upload_write_prefix_write(Buf *out, Slice id, uint64_t attempt, bool is_in_place) {
    packed_write_slice(out, id);
    packed_write_u64(out, attempt);
    packed_write_u64(out, is_in_place);
}

void completion_write(Buf *out, const Completion *completion) {
    packed_write_u64(out, completion->condition.must_be_absent);
    packed_write_slice(out, completion->condition.etag);
    packed_write_u64(out, completion->has_size);
    packed_write_u64(out, completion->size);
    packed_write_u64(out, completion->has_checksum_type);
    packed_write_u64(out, completion->checksum.is_composite);
    upload_digest_kind_write(out, completion->checksum.kind);
    packed_write_slice(out, completion->checksum.text);
    packed_write_u64(out, completion->part_count);
    for (size_t i = 0; i < completion->part_count; i++) {
        const ListedPart *part = &completion->parts[i];
        packed_write_u64(out, part->number);
        packed_write_slice(out, slice_from(part->md5, UPLOAD_MD5_LEN));
        part_checksum_write(out, &part->checksum);
    }
}

bool completion_read(Slice bytes, Arena *arena, Completion *out_completion) {
    Completion read = {0};
    uint32_t count;
    if (!upload_flag_read(&bytes, &read.condition.must_be_absent) ||
        !packed_read_slice(&bytes, &read.condition.etag) ||
        !upload_flag_read(&bytes, &read.has_size) || !packed_read_u64(&bytes, &read.size) ||
        !upload_flag_read(&bytes, &read.has_checksum_type) ||
        !upload_flag_read(&bytes, &read.checksum.is_composite) ||
        !upload_digest_kind_read(&bytes, &read.checksum.kind) ||
        !packed_read_slice(&bytes, &read.checksum.text) || !upload_number_read(&bytes, &count))
        return false;
    ListedPart *parts = arena_zalloc(arena, count * sizeof *parts);
    for (size_t i = 0; i < count; i++)
        if (!upload_number_read(&bytes, &parts[i].number) ||
            (i > 0 && parts[i].number <= parts[i - 1].number) ||
            !upload_md5_read(&bytes, parts[i].md5) ||
            !part_checksum_read(&bytes, &parts[i].checksum))
            return false;
    read.parts = parts;
    read.part_count = count;
    *out_completion = read;
    return true;
}
