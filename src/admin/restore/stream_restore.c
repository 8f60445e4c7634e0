#include "admin/restore/stream_restore.h"

#include <stdlib.h>
#include <string.h>

#include "admin/move/move.h"
#include "admin/restore_upload.h"
#include "proto/bucket.h"
#include "proto/headers.h"
#include "proto/s2.h"
#include "proto/subject.h"

typedef struct Sending {
    StreamRestore *restore;
    RestoreUpload upload;
    json_t *config, *state;
    json_t *lasting; /* names of the consumers that do not expire */
    json_int_t first_seq, max_msg_size;
    json_int_t earlier_jump_end; /* of the newest jump that the backup has */
    bool has_ttl;                /* some message has */
    Buf plain, packed;
} Sending;

/* ---- the archive ---- */

/* Sends what is written, until fewer than `least` bytes are left. */
static bool flush(Sending *sending, size_t least) {
    const size_t chunk_bytes = (size_t)restore_upload_chunk_bytes(sending->restore->to);
    Slice rest = buf_slice(&sending->plain);

    for (; rest.len >= least; rest = slice_from_at(rest, S2_WRITE_BYTES_MAX)) {
        s2_write_chunk(&sending->packed, slice_first(rest, S2_WRITE_BYTES_MAX));
        for (Slice left = buf_slice(&sending->packed); left.len;
             left = slice_from_at(left, chunk_bytes))
            if (!restore_upload_send(&sending->upload, slice_first(left, chunk_bytes)))
                return false;
        buf_clear(&sending->packed);
    }
    if (rest.len < sending->plain.len)
        buf_consume(&sending->plain, sending->plain.len - rest.len);
    return true;
}

static void write_entry(Sending *sending, const BackupEntry *entry) {
    archive_write_head(&sending->plain, &(ArchiveEntry){entry->name, entry->time_ns, entry->seq,
                                                        entry->headers.len, entry->payload.len});
    buf_append(&sending->plain, entry->headers);
    buf_append(&sending->plain, entry->payload);
}

static void write_json_entry(Sending *sending, BackupEntry entry, const json_t *value) {
    char *text = json_dumps(value, JSON_COMPACT);
    entry.payload = slice_of_text(text);
    write_entry(sending, &entry);
    free(text);
}

static json_t *parse(const Sending *sending, const BackupEntry *entry) {
    json_error_t problem;
    json_t *value = json_loadb(entry->payload.ptr, entry->payload.len, JSON_ALLOW_NUL, &problem);
    if (!value)
        side_fail(sending->restore->to, "%.*s of the backup is not understood: %s",
                  SLICE_ARG(entry->name), problem.text);
    return value;
}

static bool write_consumer(Sending *sending, const BackupEntry *entry) {
    json_auto_t *consumer = parse(sending, entry);
    json_t *config = json_object_get(consumer, "config");

    if (!consumer)
        return false;
    sending->restore->consumers++;
    if (number_of(config, "inactive_threshold") == 0)
        json_object_set_new(sending->lasting, text_of(config, "name"), json_true());
    stream_rename_consumer(sending->restore->rename, config);
    write_json_entry(sending, *entry, consumer);
    return true;
}

/* The metadata of a deleted object stays. A mirror has the subjects of its origin. */
static bool describes_object(const BackupEntry *message) {
    if (!slice_starts_with(message->name, LIT(OBJECT_SUBJECT_PREFIX)) ||
        !object_subject_is(message->name, subject_token(message->name, 1), OBJECT_META))
        return false;
    json_auto_t *metadata =
        json_loadb(message->payload.ptr, message->payload.len, JSON_ALLOW_NUL, NULL);
    return metadata && !json_is_true(json_object_get(metadata, "deleted"));
}

static void write_message(Sending *sending, BackupEntry *message) {
    Slice ttl;
    if (sending->restore->messages++ == 0)
        sending->first_seq = (json_int_t)message->seq;
    sending->has_ttl |= message->headers.len && header_get(message->headers, LIT("Nats-TTL"), &ttl);
    sending->restore->objects += describes_object(message);
    stream_rename_message(sending->restore->rename, message);
    write_entry(sending, message);
}

static bool read_entry(const Sending *sending, BackupEntry *out_entry) {
    return backup_reader_next(sending->restore->reader, out_entry) ||
           side_fail(sending->restore->to, "the backup was not read to its end");
}

static bool begin(Sending *sending) {
    const StreamRestore *restore = sending->restore;
    json_t *config = sending->config;
    BackupEntry entry;

    sending->state = read_entry(sending, &entry) ? parse(sending, &entry) : NULL;
    if (!sending->state)
        return false;
    if (restore->rename->is_needed)
        json_object_del(sending->state, "hw_sources");
    const json_t *jumps = json_object_get(sending->state, "hw_jumps");
    sending->earlier_jump_end = number_of(json_array_get(jumps, json_array_size(jumps) - 1), "to");
    json_object_set_new(sending->state, "hw_rolled_back", json_true());
    s2_write_magic(&sending->packed);
    archive_write_magic(&sending->plain);
    write_json_entry(sending, entry, sending->state);
    sending->has_ttl = json_object_del(sending->state, "hw_expires") == 0;
    json_object_del(sending->state, "hw_sources"); /* only the archive has these */
    json_object_del(sending->state, "hw_jumps");
    json_object_del(sending->state, "hw_rolled_back");

    stream_rename_config(restore->rename, config, sending->state);
    if (restore->replicas) {
        json_object_set_new(config, "num_replicas", json_integer(restore->replicas));
        json_object_del(config, "placement");
    }
    const json_int_t limit = number_of(config, "max_consumers"),
                     consumers = number_of(sending->state, "consumer_count");
    if (limit > 0 && limit < consumers) /* an update has lowered it */
        json_object_set_new(config, "max_consumers", json_integer(consumers));
    sending->max_msg_size = number_of(config, "max_msg_size");
    json_object_del(config, "max_msg_size");
    return restore_upload_begin(&sending->upload, restore->to, config, sending->state);
}

static bool send_rest(Sending *sending) {
    for (BackupEntry entry; flush(sending, S2_WRITE_BYTES_MAX) && read_entry(sending, &entry);) {
        if (entry.seq) {
            write_message(sending, &entry);
        } else if (!entry.name.len) {
            archive_write_end(&sending->plain);
            return flush(sending, 1) && restore_upload_send(&sending->upload, (Slice){0});
        } else if (!write_consumer(sending, &entry)) {
            break;
        }
    }
    return false;
}

/* An update may have lowered it below stored messages, which a restore would refuse. */
static bool put_back_max_msg_size(const Sending *sending, const char *stream) {
    json_t *config = json_object_get(sending->upload.info, "config");
    Side *to = sending->restore->to;

    if (sending->max_msg_size <= 0)
        return true;
    json_object_set_new(config, "max_msg_size", json_integer(sending->max_msg_size));
    if (succeeded(side_call(to, json_incref(config), "STREAM.UPDATE.%s", stream)))
        return true;
    buf_printf(to->error, ". Set its max_msg_size to %lld", sending->max_msg_size);
    return false;
}

/* ---- the checks ---- */

/* The stream runs from the moment that it exists: messages expire, are acknowledged, or give way
 * to new ones. */
static bool may_have_removed(const Sending *sending, const json_t *info) {
    const json_t *config = sending->config;
    return (number_of(config, "max_age") > 0 && state_of(info, "first_seq") > sending->first_seq) ||
           sending->has_ttl || state_of(info, "last_seq") > number_of(sending->state, "last_seq") ||
           (strcmp(text_of(config, "retention"), "limits") != 0 && sending->restore->consumers);
}

static bool check_messages(const Sending *sending) {
    StreamRestore *restore = sending->restore;
    const json_t *info = sending->upload.info;
    const json_int_t found = state_of(info, "messages"), last = state_of(info, "last_seq");

    if (last < number_of(sending->state, "last_seq") ||
        (found < restore->messages && !may_have_removed(sending, info)))
        return side_fail(restore->to,
                         "it has %lld messages up to sequence %lld, and the backup %lld up to %lld",
                         found, last, restore->messages, number_of(sending->state, "last_seq"));
    restore->removed = found < restore->messages ? restore->messages - found : 0;
    return true;
}

static bool check_consumers(const Sending *sending, const char *stream) {
    Side *to = sending->restore->to;
    json_auto_t *names = side_list(to, "consumers", "CONSUMER.NAMES", stream);

    for (size_t i = 0; i < json_array_size(names); i++)
        json_object_del(sending->lasting, json_string_value(json_array_get(names, i)));
    void *missing = json_object_iter(sending->lasting);
    return names &&
           (!missing || side_fail(to, "it lacks consumer %s", json_object_iter_key(missing)));
}

static void note_jump(const Sending *sending) {
    StreamRestore *restore = sending->restore;
    const json_int_t next = number_of(json_object_get(sending->upload.info, "hw_jump"), "next_seq");

    restore->next_seq = next > sending->earlier_jump_end + 1 ? next : 0;
    restore->reuses_sequences = !restore->next_seq && !restore->rename->is_needed &&
                                !json_object_get(sending->config, "mirror");
}

bool stream_restore_run(StreamRestore *restore) {
    const char *name = restore->rename->name.ptr;
    Sending sending = {.restore = restore,
                       .config = json_object_get(restore->reader->head, "config"),
                       .lasting = json_object()};

    restore->exists = begin(&sending) && send_rest(&sending);
    const bool is_good = restore->exists &&
                         move_await_replicas(&(Move){.to = restore->to, .name = name}) &&
                         put_back_max_msg_size(&sending, name) && check_messages(&sending) &&
                         check_consumers(&sending, name);
    restore->replicas = number_of(json_object_get(sending.upload.info, "config"), "num_replicas");
    note_jump(&sending);
    restore_upload_done(&sending.upload);
    json_decref(sending.state);
    json_decref(sending.lasting);
    buf_done(&sending.plain);
    buf_done(&sending.packed);
    return is_good;
}
