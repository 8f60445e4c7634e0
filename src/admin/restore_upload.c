#include "admin/restore_upload.h"

enum {
    CHUNK_BYTES_MAX = 64 * 1024,
    /* Sent and not answered. A stream that moves is fenced meanwhile, so a chunk must not cost a
     * round trip. */
    WINDOW_CHUNKS = 64,
    END_WAIT_MS = 3600 * 1000,
};

bool inbox_open(Inbox *inbox, Side *side) {
    natsStatus status = natsInbox_Create(&inbox->subject);

    inbox->side = side;
    if (status == NATS_OK)
        status = natsConnection_SubscribeSync(&inbox->messages, side->connection, inbox->subject);
    return status == NATS_OK || side_fail(side, "subscribe: %s", natsStatus_GetText(status));
}

void inbox_close(Inbox *inbox) {
    side_unsubscribe(inbox->side, inbox->messages);
    natsInbox_Destroy(inbox->subject);
}

/* Half of max_payload, as a server on the way may add headers. */
int restore_upload_chunk_bytes(const Side *side) {
    const int64_t half = natsConnection_GetMaxPayload(side->connection) / 2;
    return half < CHUNK_BYTES_MAX ? (int)half : CHUNK_BYTES_MAX;
}

bool restore_upload_begin(RestoreUpload *upload, Side *to, json_t *config, json_t *state) {
    upload->to = to;
    if (inbox_open(&upload->answers, to))
        upload->accepted = side_call(to, json_pack("{sOsO*}", "config", config, "state", state),
                                     "STREAM.RESTORE.%s", text_of(config, "name"));
    return upload->accepted != NULL;
}

/* Until at most `left` chunks lack their answer. */
static bool take_answers(RestoreUpload *upload, unsigned left, int wait_ms) {
    bool is_taken = true;

    for (; is_taken && upload->unanswered > left; upload->unanswered--) {
        natsMsg *reply = NULL;
        natsStatus status = natsSubscription_NextMsg(&reply, upload->answers.messages, wait_ms);
        if (status != NATS_OK)
            return side_fail(upload->to, "restore: %s", natsStatus_GetText(status));
        if (natsMsg_GetDataLength(reply) > 0) {
            json_decref(upload->info);
            upload->info = side_read(upload->to, "restore", reply);
            is_taken = upload->info != NULL;
        }
        natsMsg_Destroy(reply);
    }
    return is_taken;
}

bool restore_upload_send(RestoreUpload *upload, Slice chunk) {
    if (!take_answers(upload, chunk.len ? WINDOW_CHUNKS - 1 : 0, CHUNK_WAIT_MS))
        return false;
    natsStatus status = natsConnection_PublishRequest(
        upload->to->connection, text_of(upload->accepted, "deliver_subject"),
        upload->answers.subject, chunk.ptr, (int)chunk.len);
    if (status != NATS_OK)
        return side_fail(upload->to, "restore: %s", natsStatus_GetText(status));
    upload->unanswered++;
    return chunk.len > 0 || take_answers(upload, 0, END_WAIT_MS);
}

void restore_upload_done(RestoreUpload *upload) {
    inbox_close(&upload->answers);
    json_decref(upload->accepted);
    json_decref(upload->info);
}
