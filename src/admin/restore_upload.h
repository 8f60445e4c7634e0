/* RestoreUpload: sends a stream's archive to STREAM.RESTORE. The server refuses a name that is in
 * use, and shows the stream only when it is whole. False: the side's error is set. */
#pragma once

#include "admin/side.h"

typedef struct Inbox {
    const Side *side;
    natsInbox *subject;
    natsSubscription *messages;
} Inbox;

bool inbox_open(Inbox *inbox, Side *side);
void inbox_close(Inbox *inbox);

enum { CHUNK_WAIT_MS = 120000 };

typedef struct RestoreUpload {
    Side *to;
    Inbox answers;
    json_t *accepted; /* the answer to the request */
    json_t *info;     /* of the stream, after the last chunk */
    unsigned unanswered;
} RestoreUpload;

/* The largest chunk for that side. */
int restore_upload_chunk_bytes(const Side *side);
/* upload is zeroed; restore_upload_done is due in any case. state may be NULL. */
bool restore_upload_begin(RestoreUpload *upload, Side *to, json_t *config, json_t *state);
/* An empty chunk ends the restore, and returns when a majority of the replicas has all. */
bool restore_upload_send(RestoreUpload *upload, Slice chunk);
void restore_upload_done(RestoreUpload *upload);
