/* A snapshot of the old stream, restored on the new side as it comes: exact, consumers too. */
#include <string.h>

#include "move/move.h"

enum {
    CHUNK_BYTES_MAX = 64 * 1024,
    /* Sent to the new side and not answered. The stream is fenced meanwhile, so a chunk must not
     * cost a round trip. */
    WINDOW_CHUNKS = 64,
    CHUNK_WAIT_MS = 120000,
    END_WAIT_MS = 3600 * 1000,
};

typedef struct Inbox {
    natsInbox *subject;
    natsSubscription *messages;
} Inbox;

typedef struct Transfer {
    const Move *move;
    Inbox chunks, answers; /* on the old side, on the new one */
    const char *restore_subject;
    unsigned unanswered;
} Transfer;

static bool inbox_open(Inbox *inbox, Side *side) {
    natsStatus status = natsInbox_Create(&inbox->subject);

    if (status == NATS_OK)
        status = natsConnection_SubscribeSync(&inbox->messages, side->connection, inbox->subject);
    return status == NATS_OK || side_fail(side, "subscribe: %s", natsStatus_GetText(status));
}

static void inbox_close(Inbox *inbox) {
    natsSubscription_Destroy(inbox->messages);
    natsInbox_Destroy(inbox->subject);
}

/* Until at most `left` chunks lack their answer. */
static bool take_answers(Transfer *transfer, unsigned left, int wait_ms) {
    Side *to = transfer->move->to;
    bool is_taken = true;

    for (; is_taken && transfer->unanswered > left; transfer->unanswered--) {
        natsMsg *reply = NULL;
        natsStatus status = natsSubscription_NextMsg(&reply, transfer->answers.messages, wait_ms);
        if (status != NATS_OK)
            return side_fail(to, "restore: %s", natsStatus_GetText(status));
        is_taken = natsMsg_GetDataLength(reply) == 0 || succeeded(side_read(to, "restore", reply));
        natsMsg_Destroy(reply);
    }
    return is_taken;
}

/* An empty chunk ends the restore, and is answered when a majority of the replicas has all. */
static bool restore_chunk(Transfer *transfer, natsMsg *chunk) {
    Side *to = transfer->move->to;
    int len = natsMsg_GetDataLength(chunk);

    if (!take_answers(transfer, len ? WINDOW_CHUNKS - 1 : 0, CHUNK_WAIT_MS))
        return false;
    natsStatus status =
        natsConnection_PublishRequest(to->connection, transfer->restore_subject,
                                      transfer->answers.subject, natsMsg_GetData(chunk), len);
    if (status != NATS_OK)
        return side_fail(to, "restore: %s", natsStatus_GetText(status));
    transfer->unanswered++;
    return len > 0 || take_answers(transfer, 0, END_WAIT_MS);
}

static bool pass_chunk(Transfer *transfer, natsMsg *chunk) {
    Side *from = transfer->move->from;
    const char *status = NULL, *why = NULL, *reply = natsMsg_GetReply(chunk);

    if (natsMsgHeader_Get(chunk, "Status", &status) == NATS_OK && strcmp(status, "204") != 0) {
        (void)natsMsgHeader_Get(chunk, "Description", &why);
        return side_fail(from, "snapshot: %s %s", status, why ? why : "");
    }
    if (!restore_chunk(transfer, chunk))
        return false;
    if (reply) /* flow control; if it is lost, the snapshot ends with a status */
        (void)natsConnection_Publish(from->connection, reply, NULL, 0);
    return true;
}

/* Half of the lower max_payload, as a server on the way may add headers. */
static int chunk_bytes(const Move *move) {
    const int64_t from = natsConnection_GetMaxPayload(move->from->connection),
                  to = natsConnection_GetMaxPayload(move->to->connection),
                  half = (from < to ? from : to) / 2;
    return half < CHUNK_BYTES_MAX ? (int)half : CHUNK_BYTES_MAX;
}

static bool run(Transfer *transfer) {
    const Move *move = transfer->move;
    json_auto_t *snapshot =
        side_call(move->from,
                  json_pack("{sssi}", "deliver_subject", transfer->chunks.subject, "chunk_size",
                            chunk_bytes(move)),
                  "STREAM.SNAPSHOT.%s", move->name);
    if (!snapshot)
        return false;
    /* The list of gaps may exceed max_payload, and the archive shows them too. */
    (void)json_object_del(json_object_get(snapshot, "state"), "deleted");
    json_auto_t *restore = side_call(
        move->to,
        json_pack("{sOsO*}", "config", move->staged, "state", json_object_get(snapshot, "state")),
        "STREAM.RESTORE.%s", move->name);
    bool is_good = restore != NULL;

    transfer->restore_subject = text_of(restore, "deliver_subject");
    for (bool is_last = false; is_good && !is_last;) {
        natsMsg *chunk = NULL;
        natsStatus status =
            natsSubscription_NextMsg(&chunk, transfer->chunks.messages, CHUNK_WAIT_MS);
        if (status != NATS_OK)
            return side_fail(move->from, "snapshot: %s", natsStatus_GetText(status));
        is_last = natsMsg_GetDataLength(chunk) == 0;
        is_good = pass_chunk(transfer, chunk);
        natsMsg_Destroy(chunk);
    }
    return is_good;
}

bool copy_snapshot(const Move *move) {
    Transfer transfer = {.move = move};
    bool is_copied = inbox_open(&transfer.chunks, move->from) &&
                     inbox_open(&transfer.answers, move->to) && run(&transfer);

    inbox_close(&transfer.chunks);
    inbox_close(&transfer.answers);
    return is_copied;
}
