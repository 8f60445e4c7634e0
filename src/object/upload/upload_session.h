/* UploadSession: a multipart upload on the leader of its bucket, while it is in use.
 *
 * It has the upload's records in memory, and lets one request at a time change them. All that was
 * acknowledged is in the stream, so a session may end at any time; the next request loads another.
 */
#pragma once

#include "io/timer.h"
#include "object/object_store.h"
#include "object/upload/record_walk.h"
#include "object/upload/upload_call.h"
#include "object/upload/upload_line.h"
#include "object/upload/upload_subjects.h"

typedef enum SessionState {
    SESSION_SETTLING, /* until the entries that were in flight at its start are applied */
    SESSION_LOADING,
    SESSION_OPEN,
    SESSION_COMPLETED,  /* the object is committed, and the rest is not removed yet */
    SESSION_UNREADABLE, /* its head is damaged, or of an unknown version */
    SESSION_ABSENT,
    SESSION_REMOVING,
    SESSION_STALE, /* it may differ from the stream, and ends */
} SessionState;

typedef struct UploadRequest UploadRequest;

/* Runs when the session is loaded and no other request is running, and again after each change.
 * It answers the request, begins a step, or returns and so leaves it waiting. */
typedef void RequestAttempt(UploadRequest *request);
typedef void RequestThen(UploadRequest *request, ObjectResult result);

/* upload_removal.c */
typedef struct UploadRemoval {
    UploadSubject next;
    bool keeps_line;
    WriteId abort_id; /* of a receipt that is yet to be stored, or zeroed */
    RequestThen *then;
} UploadRemoval;

struct UploadSession {
    Stream *stream;
    Slice id;
    SessionState state;
    UploadHead head; /* its stage is UPLOAD_STAGES if it cannot be read */
    uint64_t head_seq;
    Map64 parts;      /* number -> UploadPart */
    uint64_t version; /* rises when a client's part is recorded */
    UploadLine line;
    UploadRemoval removal;
    List requests; /* that wait, oldest first */
    uint64_t used_ns;
    /* Private. */
    UploadRequest *running;
    Arena *arena;
    RecordWalk load;
    uint64_t awaited_index; /* 0, or the entry that upload_session_await_entries has noted */
    Task task;
    Timer timer;
};

struct UploadRequest {
    Link link;
    UploadSession *session;
    ApiCall *call;
    RequestAttempt *attempt;
    Slice key, body;      /* body: what follows the name */
    uint64_t deadline_ns; /* when it gets UPLOAD_AGAIN if it still waits; 0: never */
    Arena *arena;
    void *state; /* the verb's, in arena */
    ObjectStep step;
    RequestThen *then;
};

/* NULL: there is none. */
UploadSession *upload_session_find(Stream *stream, Slice id);
/* NULL: there is none. */
UploadPart *upload_session_part(const UploadSession *session, uint32_t number);
/* Something has changed: the requests that wait get another attempt. */
void upload_session_wake(UploadSession *session);
/* upload_session_awaits_entries is true until all that is proposed now is applied or refused. */
void upload_session_await_entries(UploadSession *session);
bool upload_session_awaits_entries(const UploadSession *session);

/* Takes call, whose request begins with a name. NULL: it has been answered. */
UploadRequest *upload_request_queue(ApiCall *call, Stream *stream, const ObjectMessage *message,
                                    RequestAttempt *attempt);
/* These three free the request. */
void upload_request_answer(UploadRequest *request, UploadReply reply, Slice body);
void upload_request_fail(UploadRequest *request, ObjectResult result);
void upload_request_fail_with(UploadRequest *request, ObjectResult result, Slice body);
/* True: the upload is open, and has the request's key. Else the request has failed. */
bool upload_request_finds_upload(UploadRequest *request);
/* This also requires that the bucket takes writes. */
bool upload_request_may_write(UploadRequest *request);
/* For a step with request->call. No other request runs until this one is answered. If the lead is
 * lost, the request ends without then. */
ObjectStep *upload_request_step(UploadRequest *request, RequestThen *then);
