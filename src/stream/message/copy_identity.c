/* A stream's identity, which tells it from an earlier stream of the same name. */
#include <assert.h>

#include "proto/timefmt.h"
#include "stream/call/account_hash.h"
#include "stream/message/copy_entry.h"
#include "stream/message/stream_read.h"

static_assert((int)SOURCE_IDENTITY_LEN == (int)ACCOUNT_HASH_LEN, "one hash makes both");

/* What tells incarnations of a stream apart. */
static void copy_identity_write(const Stream *stream, char out[SOURCE_IDENTITY_LEN]) {
    Buf text = {0};
    buf_printf(&text, "%.*s %.*s %lld", SLICE_ARG(account_name(stream->account)),
               SLICE_ARG(stream_name(stream)), (long long)stream->created_ns);
    account_hash_write(buf_slice(&text), out);
    buf_done(&text);
}

/* That of nats-server follows from the time of creation alone. */
static void write_taken_over(const Stream *stream, char out[SOURCE_IDENTITY_LEN]) {
    Buf text = {0};
    time_write(&text, stream->created_ns);
    account_hash_write(buf_slice(&text), out);
    buf_done(&text);
}

void copy_identity_write_for(const Stream *stream, Slice asked, char out[SOURCE_IDENTITY_LEN]) {
    write_taken_over(stream, out);
    if (!slice_equal(asked, slice_from(out, SOURCE_IDENTITY_LEN)))
        copy_identity_write(stream, out);
}
