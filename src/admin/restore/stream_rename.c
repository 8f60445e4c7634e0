#include "admin/restore/stream_rename.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "admin/side.h"
#include "proto/bucket.h"
#include "proto/subject.h"

enum {
    PREFIXES_MAX = 8,      /* then the server reports the overlap */
    NAMES_PER_MESSAGE = 3, /* of the bucket: in the subject, an object's metadata, and its link */
};

static bool is_valid(Slice name, bool is_bucket) {
    for (size_t i = 0; i < name.len; i++) {
        const unsigned char c = (unsigned char)name.ptr[i];
        if (is_bucket ? !isalnum(c) && c != '-' && c != '_' : c <= ' ' || strchr(".*>/\\", c))
            return false;
    }
    return name.len > 0;
}

bool stream_rename_init(StreamRename *rename, const char *from, const char *to) {
    const Slice old = slice_of_text(from);
    Slice prefix = LIT("");

    *rename = (StreamRename){0};
    if (bucket_is_kv_stream(old)) {
        prefix = LIT(KV_STREAM_PREFIX);
        rename->subject_prefix = LIT(KV_SUBJECT_PREFIX);
    } else if (bucket_is_object_stream(old)) {
        prefix = LIT(OBJECT_STREAM_PREFIX);
        rename->subject_prefix = LIT(OBJECT_SUBJECT_PREFIX);
    }
    if (!slice_starts_with(slice_of_text(to), prefix))
        buf_append(&rename->name, prefix);
    buf_append(&rename->name, slice_of_text(to));
    rename->is_needed = strcmp(from, buf_text(&rename->name)) != 0;
    rename->old_bucket = slice_from_at(old, prefix.len);
    rename->new_bucket = slice_from_at(buf_slice(&rename->name), prefix.len);
    return is_valid(rename->new_bucket, prefix.len && rename->is_needed);
}

void stream_rename_done(StreamRename *rename) {
    buf_done(&rename->name);
    buf_done(&rename->subject);
    buf_done(&rename->payload);
}

/* The subject may be that of any bucket, since a mirror has the subjects of its origin. */
static Slice renamed_subject(StreamRename *rename, Slice subject) {
    const Slice rest = slice_from_at(subject, rename->subject_prefix.len);
    const Slice tail = slice_from_at(rest, slice_find(rest, '.'));

    if (!rename->subject_prefix.len || !slice_starts_with(subject, rename->subject_prefix) ||
        !tail.len)
        return subject;
    buf_clear(&rename->subject);
    buf_append(&rename->subject, rename->subject_prefix);
    buf_append(&rename->subject, rename->new_bucket);
    buf_append(&rename->subject, tail);
    return buf_slice(&rename->subject);
}

static Slice slice_of_json(const json_t *text) {
    return slice_from(json_string_value(text), json_string_length(text));
}

/* ---- configs ---- */

static bool overlaps_any(Slice subject, const json_t *subjects) {
    for (size_t i = 0; i < json_array_size(subjects); i++)
        if (subject_overlaps(subject, slice_of_json(json_array_get(subjects, i))))
            return true;
    return false;
}

static json_t *new_subjects(StreamRename *rename, const json_t *old) {
    const char *name = rename->new_bucket.ptr;

    if (slice_equal(rename->subject_prefix, LIT(KV_SUBJECT_PREFIX)))
        return json_pack("[s++]", KV_SUBJECT_PREFIX, name, ".>");
    if (rename->subject_prefix.len)
        return json_pack("[s++s++]", OBJECT_SUBJECT_PREFIX, name, ".C.>", OBJECT_SUBJECT_PREFIX,
                         name, ".M.>");
    json_t *subject = json_string(name);
    for (int i = 0; i < PREFIXES_MAX && overlaps_any(slice_of_json(subject), old); i++) {
        json_auto_t *shorter = subject;
        subject = json_pack("s+", "restored.", json_string_value(shorter));
    }
    return json_pack("[o]", subject);
}

void stream_rename_config(StreamRename *rename, json_t *config, const json_t *state) {
    static const char *const dropped[] = {"mirror", "mirror_direct", "sources", "republish",
                                          "subject_transform"};
    if (!rename->is_needed)
        return;
    /* A longer name makes each message larger, and a full bucket would drop some. The name of a
     * mirror's origin may be of any length. */
    const size_t old_len = json_object_get(config, "mirror") ? 0 : rename->old_bucket.len;
    const json_int_t growth = (json_int_t)rename->new_bucket.len - (json_int_t)old_len,
                     limit = number_of(config, "max_bytes"),
                     needed = number_of(state, "bytes") +
                              number_of(state, "messages") * NAMES_PER_MESSAGE * growth;
    if (rename->subject_prefix.len && limit > 0 && limit < needed)
        json_object_set_new(config, "max_bytes", json_integer(needed));
    for (size_t i = 0; i < sizeof dropped / sizeof dropped[0]; i++)
        json_object_del(config, dropped[i]);
    json_object_set_new(config, "name", json_string(rename->name.ptr));
    json_object_set_new(config, "subjects",
                        new_subjects(rename, json_object_get(config, "subjects")));
}

static void rename_filter(StreamRename *rename, json_t *filter) {
    const Slice subject = renamed_subject(rename, slice_of_json(filter));
    json_string_setn(filter, subject.ptr, subject.len);
}

void stream_rename_consumer(StreamRename *rename, json_t *config) {
    const json_t *filters = json_object_get(config, "filter_subjects");
    const char *deliver = text_of(config, "deliver_subject");

    if (!rename->is_needed)
        return;
    if (text_of(config, "filter_subject")[0])
        rename_filter(rename, json_object_get(config, "filter_subject"));
    for (size_t i = 0; i < json_array_size(filters); i++)
        rename_filter(rename, json_array_get(filters, i));
    if (deliver[0])
        json_object_set_new(config, "deliver_subject",
                            json_pack("s+++", "restored.", rename->name.ptr, ".", deliver));
}

/* ---- messages ---- */

/* A link within the bucket stays within it. Metadata that no client could read stays as it is. */
static Slice renamed_metadata(StreamRename *rename, Slice text) {
    json_auto_t *metadata = json_loadb(text.ptr, text.len, JSON_ALLOW_NUL, NULL);
    json_t *bucket = json_object_get(metadata, "bucket");
    json_t *linked =
        json_object_get(json_object_get(json_object_get(metadata, "options"), "link"), "bucket");

    if (!json_is_string(bucket))
        return text;
    if (json_equal(linked, bucket))
        json_string_set(linked, rename->new_bucket.ptr);
    json_string_set(bucket, rename->new_bucket.ptr);
    char *renamed = json_dumps(metadata, JSON_COMPACT);
    buf_clear(&rename->payload);
    buf_append(&rename->payload, slice_of_text(renamed));
    free(renamed);
    return buf_slice(&rename->payload);
}

void stream_rename_message(StreamRename *rename, BackupEntry *message) {
    if (!rename->is_needed || !rename->subject_prefix.len)
        return;
    message->name = renamed_subject(rename, message->name);
    if (object_subject_is(message->name, rename->new_bucket, OBJECT_META) ||
        slice_starts_with(message->name, LIT("$HW.V."))) /* a noncurrent version */
        message->payload = renamed_metadata(rename, message->payload);
}
