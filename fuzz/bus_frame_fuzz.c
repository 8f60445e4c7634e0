/* What is read lies within the body, and is the same once it was written again. */
#include "proto/bus_frame.h"

#include "base/assert.h"
#include "base/buf.h"
#include "base/mem.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

static void check_same(Slice body, const Buf *written) {
    ASSERT(slice_equal(body, buf_slice(written)));
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len) {
    Slice body = slice_from(bytes, len), name;
    AccountFrame account;
    InterestFrame interest;
    MessageFrame message;
    CongestionFrame congestion;
    Buf out = {0};
    if (congestion_frame_read(body, &congestion) == OK) {
        char *at = buf_reserve(&out, congestion_frame_room(&congestion));
        out.len += (size_t)(congestion_frame_write(at, &congestion) - at);
        check_same(body, &out);
        buf_clear(&out);
    }
    if (account_frame_read(body, &account) == OK) {
        char *at = buf_reserve(&out, account_frame_room(&account));
        out.len += (size_t)(account_frame_write(at, &account) - at);
        check_same(body, &out);
        buf_clear(&out);
    }
    if (interest_frame_read(body, &interest) == OK) {
        char *at = buf_reserve(&out, interest_frame_room(&interest));
        out.len += (size_t)(interest_frame_write(at, &interest) - at);
        check_same(body, &out);
        buf_clear(&out);
    }
    if (message_frame_read(body, &message) == OK) {
        char *at = buf_reserve(&out, message_frame_room(&message));
        out.len += (size_t)(message_frame_write(at, &message) - at);
        buf_append(&out, message.headers);
        buf_append(&out, message.payload);
        check_same(body, &out);
        while (frame_cut_queue(&message.queues, &name))
            ASSERT(name.len > 0);
    }
    buf_done(&out);
    return 0;
}
