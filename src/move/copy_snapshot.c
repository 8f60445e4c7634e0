/* A snapshot of the old stream, restored on the new side as it comes: exact, consumers too. */
#include <string.h>

#include "move/move.h"

enum { CHUNK_BYTES = 64 * 1024, CHUNK_WAIT_MS = 120000, END_WAIT_MS = 3600 * 1000 };

/* An empty chunk ends the restore, and is answered when a majority of the replicas has all. */
static bool restore_chunk(const Move *move, const char *subject, natsMsg *chunk) {
    natsMsg *reply = NULL;
    int len = natsMsg_GetDataLength(chunk);
    natsStatus status =
        natsConnection_Request(&reply, move->to->connection, subject, natsMsg_GetData(chunk), len,
                               len ? CHUNK_WAIT_MS : END_WAIT_MS);

    if (status != NATS_OK)
        return side_fail(move->to, "restore: %s", natsStatus_GetText(status));
    bool is_taken =
        natsMsg_GetDataLength(reply) == 0 || succeeded(side_read(move->to, "restore", reply));
    natsMsg_Destroy(reply);
    return is_taken;
}

static bool pass_chunk(const Move *move, const char *subject, natsMsg *chunk) {
    const char *status = NULL, *why = NULL, *reply = natsMsg_GetReply(chunk);

    if (natsMsgHeader_Get(chunk, "Status", &status) == NATS_OK && strcmp(status, "204") != 0) {
        (void)natsMsgHeader_Get(chunk, "Description", &why);
        return side_fail(move->from, "snapshot: %s %s", status, why ? why : "");
    }
    if (!restore_chunk(move, subject, chunk))
        return false;
    if (reply) /* flow control; if it is lost, the snapshot ends with a status */
        (void)natsConnection_Publish(move->from->connection, reply, NULL, 0);
    return true;
}

static bool transfer(const Move *move, natsSubscription *chunks, const char *inbox) {
    json_auto_t *snapshot = side_call(
        move->from, json_pack("{sssi}", "deliver_subject", inbox, "chunk_size", CHUNK_BYTES),
        "STREAM.SNAPSHOT.%s", move->name);
    if (!snapshot)
        return false;
    json_auto_t *restore = side_call(
        move->to,
        json_pack("{sOsO*}", "config", move->staged, "state", json_object_get(snapshot, "state")),
        "STREAM.RESTORE.%s", move->name);
    bool is_good = restore != NULL;

    for (bool is_last = false; is_good && !is_last;) {
        natsMsg *chunk = NULL;
        natsStatus status = natsSubscription_NextMsg(&chunk, chunks, CHUNK_WAIT_MS);
        if (status != NATS_OK)
            return side_fail(move->from, "snapshot: %s", natsStatus_GetText(status));
        is_last = natsMsg_GetDataLength(chunk) == 0;
        is_good = pass_chunk(move, text_of(restore, "deliver_subject"), chunk);
        natsMsg_Destroy(chunk);
    }
    return is_good;
}

bool copy_snapshot(const Move *move) {
    natsInbox *inbox = NULL;
    natsSubscription *chunks = NULL;
    natsStatus status = natsInbox_Create(&inbox);

    if (status == NATS_OK)
        status = natsConnection_SubscribeSync(&chunks, move->from->connection, inbox);
    bool is_copied = status == NATS_OK
                         ? transfer(move, chunks, inbox)
                         : side_fail(move->from, "subscribe: %s", natsStatus_GetText(status));
    natsSubscription_Destroy(chunks);
    natsInbox_Destroy(inbox);
    return is_copied;
}
