#include "stream/archive/snapshot_read.h"

#include "base/log.h"
#include "io/clock.h"
#include "proto/archive.h"
#include "proto/json_members.h"
#include "stream/archive/archived_jumps.h"
#include "stream/consumer/consumer_stream.h"
#include "stream/source/source.h"
#include "stream/write/stream_write.h"

/* Clients give a snapshot up when nothing comes for some seconds. */
enum { READS_AGAIN_MAX = 3, READ_AGAIN_MS = 1000 };

/* ---- messages ---- */

static void write_message(SnapshotReader *reader, const StoredMsg *msg) {
    ArchiveEntry entry = {.name = msg->subject,
                          .time_ns = msg->time_ns,
                          .seq = msg->seq,
                          .headers_len = msg->headers.len,
                          .payload_len = msg->payload.len};
    archive_write_head(&reader->plain, &entry);
    buf_append(&reader->plain, msg->headers);
    buf_append(&reader->plain, msg->payload);
}

/* A disk may fail for a moment. A snapshot that lacks a message has failed already, and does not
 * wait for others. */
static bool reads_again(SnapshotReader *reader) {
    if (reader->damaged || reader->failed_reads == READS_AGAIN_MAX)
        return false;
    reader->failed_reads++;
    timer_set(reader->cursor.stream->group.home, &reader->read_again,
              clock_mono_ns() + (uint64_t)READ_AGAIN_MS * NS_PER_MS);
    return true;
}

Status snapshot_read_next(SnapshotReader *reader) {
    if (timer_is_set(&reader->read_again))
        return ERR_AGAIN;
    if (consumer_archiving_step(&reader->consumers))
        return OK;
    uint64_t seq = stream_cursor_next(&reader->cursor);
    StoredMsg msg;
    if (!seq)
        return ERR_NOT_FOUND;
    Status status = stream_cursor_read(&reader->cursor, seq, &msg);
    if (status == ERR_AGAIN || (status == ERR_IO && reads_again(reader)))
        return ERR_AGAIN;
    reader->failed_reads = 0;
    if (status == OK) {
        write_message(reader, &msg);
        if (reader->on_message)
            reader->on_message(reader, &msg);
        stored_msg_done(&msg);
    } else { /* the archive shows an unreadable message as deleted; the snapshot reports it */
        if (reader->damaged++ == 0)
            reader->first_damaged = seq;
        LOG_ERR(
            "damaged message left out of a snapshot",
            "account=%.*s stream=%.*s seq=%llu "
            "next=\"this backup is incomplete; delete the message, or back up the whole store\"",
            SLICE_ARG(account_name(reader->cursor.stream->account)),
            SLICE_ARG(stream_name(reader->cursor.stream)), (unsigned long long)seq);
    }
    stream_cursor_pass(&reader->cursor, seq);
    return OK;
}

/* ---- state and consumers ---- */

/* Writes the expiry times that HW.TOUCH has changed, as the headers still have the old ones.
 * nats-server ignores this member. */
static void write_dues(Buf *out, const Stream *stream) {
    /* Each takes 44 bytes at most, and the state is one entry of the archive. */
    enum { DUES_MAX = 1500 * 1000 };
    const Map64 *dues = stream_given_dues(stream);
    uint64_t seq;
    void *due_ns;

    if (dues->len == 0)
        return;
    if (dues->len > DUES_MAX)
        LOG_ERR("too many changed TTLs for a stream backup",
                "account=%.*s stream=%.*s messages=%zu "
                "next=\"a restore gives these messages their original TTL; back up the whole store "
                "to keep it\"",
                SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
                dues->len - DUES_MAX);
    buf_append_lit(out, ",\"hw_expires\":");
    for (size_t at = 0, n = 0; n < DUES_MAX && map64_next(dues, &at, &seq, &due_ns); n++) {
        buf_append(out, n ? LIT(",\"") : LIT("{\""));
        buf_append_u64(out, seq);
        buf_append_lit(out, "\":");
        buf_append_u64(out, (uintptr_t)due_ns);
    }
    buf_append_char(out, '}');
}

static void write_state(Buf *out, const Stream *stream, size_t consumers) {
    const StreamState *state = &stream->state;
    buf_printf(out, "{\"messages\":%llu,\"bytes\":%llu,\"first_seq\":%llu",
               (unsigned long long)state->messages, (unsigned long long)state->bytes,
               (unsigned long long)state->first_seq);
    json_add_time(out, "first_ts", state->first_time_ns);
    buf_printf(out, ",\"last_seq\":%llu", (unsigned long long)state->last_seq);
    json_add_time(out, "last_ts", state->last_time_ns);
    if (state->num_subjects)
        buf_printf(out, ",\"num_subjects\":%llu", (unsigned long long)state->num_subjects);
    if (stream_deleted_count(stream))
        json_add_u64(out, "num_deleted", stream_deleted_count(stream));
    archived_jumps_write(out, stream);
    write_dues(out, stream);
    sources_write_archived(stream, out);
    buf_printf(out, ",\"consumer_count\":%zu}", consumers);
}

static void write_json(SnapshotReader *reader, Slice name, Slice json) {
    ArchiveEntry entry = {.name = name, .time_ns = reader->start_ns, .payload_len = json.len};
    archive_write_head(&reader->plain, &entry);
    buf_append(&reader->plain, json);
}

static void write_consumer(ConsumerArchiving *archiving, const Consumer *consumer) {
    Buf json = {0}, name = {0};
    buf_append_lit(&name, "consumers/");
    buf_append(&name, consumer_name(consumer));
    consumer_archive_write(&json, consumer);
    write_json(CONTAINER_OF(archiving, SnapshotReader, consumers), buf_slice(&name),
               buf_slice(&json));
    buf_done(&json);
    buf_done(&name);
}

static void on_read_again(Timer *timer) {
    const StreamCursor *cursor = &CONTAINER_OF(timer, SnapshotReader, read_again)->cursor;
    worker_run_this_turn(cursor->stream->group.home, cursor->wake);
}

void snapshot_reader_init(SnapshotReader *reader, Stream *stream, Task *wake, bool has_consumers) {
    Buf json = {0};
    *reader = (SnapshotReader){.start_ns = clock_wall_ns()};
    timer_init(&reader->read_again, on_read_again);
    stream_cursor_init(&reader->cursor, stream, wake, SIZE_MAX);
    archive_write_magic(&reader->plain);
    write_state(&json, stream, has_consumers ? consumer_set_visible_count(stream->serving) : 0);
    write_json(reader, LIT("state.json"), buf_slice(&json));
    buf_done(&json);
    reader->consumers.write = write_consumer;
    if (has_consumers)
        consumer_archiving_begin(&reader->consumers, stream->serving);
}

void snapshot_reader_done(SnapshotReader *reader) {
    timer_cancel(reader->cursor.stream->group.home, &reader->read_again);
    stream_cursor_done(&reader->cursor);
    consumer_archiving_done(&reader->consumers);
    buf_done(&reader->plain);
}
