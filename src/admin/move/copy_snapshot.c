/* A snapshot of the old stream, restored on the new side as it comes: exact, consumers too. */
#include <string.h>

#include "admin/move/move.h"
#include "admin/restore_upload.h"

typedef struct Transfer {
    const Move *move;
    Inbox chunks; /* on the old side */
    RestoreUpload upload;
} Transfer;

static bool pass_chunk(Transfer *transfer, natsMsg *chunk) {
    Side *from = transfer->move->from;
    const char *status = NULL, *why = NULL, *reply = natsMsg_GetReply(chunk);

    if (natsMsgHeader_Get(chunk, "Status", &status) == NATS_OK && strcmp(status, "204") != 0) {
        (void)natsMsgHeader_Get(chunk, "Description", &why);
        return side_fail(from, "snapshot: %s %s", status, why ? why : "");
    }
    if (!restore_upload_send(&transfer->upload, slice_from(natsMsg_GetData(chunk),
                                                           (size_t)natsMsg_GetDataLength(chunk))))
        return false;
    if (reply) /* flow control; if it is lost, the snapshot ends with a status */
        (void)natsConnection_Publish(from->connection, reply, NULL, 0);
    return true;
}

static int chunk_bytes(const Move *move) {
    const int from = restore_upload_chunk_bytes(move->from),
              to = restore_upload_chunk_bytes(move->to);
    return from < to ? from : to;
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
    bool is_good = restore_upload_begin(&transfer->upload, move->to, move->staged,
                                        json_object_get(snapshot, "state"));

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
    bool is_copied = inbox_open(&transfer.chunks, move->from) && run(&transfer);

    inbox_close(&transfer.chunks);
    restore_upload_done(&transfer.upload);
    return is_copied;
}
