/* ApiCall: a request of $JS.API under way, and its answer.
 *
 * api/ makes it where the request came in, catalog/route/call_route.h brings it to where its
 * endpoint runs, and that handler owns it: exactly one api_reply_*, api_finish* or api_drop ends
 * it. */
#pragma once

#include "base/vec.h"
#include "base/wait.h"
#include "bus/bus.h"
#include "proto/json.h"
#include "stream/call/api_error.h"
#include "stream/call/endpoint.h"
#include "stream/call/jetstream_root.h"
#include "stream/call/remote_request.h"

enum {
    /* Requests that one worker has taken and not answered: over it, some are dropped
     * (api_has_room), as nats-server drops them when its queue is full; an advisory tells of it. */
    API_CALLS_MAX = 10000,
};

/* What the requests of one worker share. */
typedef struct Api Api;
struct Api {
    JetStream *js;
    size_t calls;              /* taken here and not answered */
    VEC(size_t) account_calls; /* the same by the index of their account */
    uint64_t dropped;          /* beyond API_CALLS_MAX, since the last advisory */
    uint64_t next_advisory_ns; /* mono: none before */
    bool is_closing;           /* nothing is sent any more */
    Buf domain;                /* "$JS.<domain>.API." or empty */
    Buf headers;               /* of the reply being made */
    struct Listings *listings; /* catalog/listings.h; NULL before the first list */
    uint32_t relay_origin;     /* ApiCall.origin while api_on_relayed runs; else 0 */
    /* Answers a DIRECT.GET of a stream that lives here. rest: the subject behind the stream's name,
     * or empty. */
    void (*direct_get)(Api *api, Stream *stream, Slice rest, const Message *message);
};

void api_count_call(Api *api, const Account *account, int change);
/* Whether a limit of max calls allows the account another one. Beyond max an account may have a
 * share of what is left to twice API_CALLS_MAX, so those with the most calls are refused first. */
bool api_has_room(const Api *api, const Account *account, size_t max);

/* How far a change of a stream has come: the meta leader and the stream's leader may be two
 * servers. On the wire: the values stay. */
typedef enum ApiStage {
    API_ASKED = 0,
    API_IN_QUESTION = 1, /* STREAM.UPDATE: the stream's home checks its consumers */
    API_CHECKED = 2,     /* it has agreed */
    API_DECIDED = 3,     /* done: the stream's home only has to answer */
    API_ORPHANED = 4,    /* its stream was deleted under it: the meta leader says if another came */
    API_FOR_HOST = 5,    /* the leader has passed it to the server that hosts its consumer */
    API_FROM_HOST = 6,   /* that server has passed it back: the leader serves the consumer */
    API_STAGES,
} ApiStage;

/* Heap; crosses workers as mail. */
struct ApiCall {
    Mail mail;
    Wait wait;                   /* for entries of its stream, or of the catalog */
    void (*then)(ApiCall *call); /* private to api_continue */
    Worker *home;                /* where it is now */
    JetStream *js;               /* of that worker */
    Account *account;            /* of that worker */
    const ApiEndpoint *endpoint;
    void *cookie;  /* of an endpoint with on_end */
    Slice subject; /* as requested, after domain mapping */
    Slice reply, headers, body;
    Slice client;   /* who asks, a JSON object; empty: not known, or nobody listens to advisories */
    Slice presence; /* HW.TOUCH that asks for it: subject with interest while who asks is there */
    Slice stream, consumer,
        rest; /* tokens of the subject: stream name, consumer name, the remaining ones */
    uint64_t catalog_index;     /* what the catalog has to have applied before it is looked at */
    const RemoteServer *remote; /* private to api_pass_on */
    uint8_t hops;               /* servers that have passed it on */
    uint32_t origin;            /* the number of the client's server; 0: this one, or not known */
    ApiStage stage;
    uint64_t held_until_ns;    /* 0, or it has waited for a leader: no longer than this */
    uint64_t asked_ns;         /* mono; 0, or when an info of consumers was first tried */
    bool is_unsure;            /* the answer says what is not certain yet (late_answer.h) */
    bool has_waited;           /* it has waited once for the account's entries in flight */
    bool is_absence_confirmed; /* of its stream, by a quorum of the meta group */
    bool is_lead_confirmed;    /* likewise, by a quorum of its stream (stream_confirm_lead) */
    bool is_for_leader;        /* the replica on this server cannot answer it */
    AuthorText author;         /* who asks; not set for API_READS */
    char bytes[];              /* what the slices point into */
};

/* Makes a call that no client has sent, for the end of a restore. Its answer goes to reply. */
ApiCall *api_call_make(Api *api, Account *account, const ApiEndpoint *endpoint, Slice subject,
                       Slice stream, Slice reply, Slice body);

/* The call's account has JetStream. */
bool api_is_enabled(const ApiCall *call);
/* The stream of the call when it lives on this worker, also as a follower; or NULL. */
Stream *api_call_stream(ApiCall *call);
Arena *api_arena(const ApiCall *call);
/* Parses the body by a schema. False: the call is answered with 10025, and gone. */
bool api_read_body(ApiCall *call, const JsonSchema *schema, JsonMode mode, void *out);
/* True when the request may be served: no Nats-Required-Api-Level, or one that we have. */
bool api_level_is_met(Slice headers);

/* About what its endpoint spends of a turn's budget (WORKER_BUDGET). */
uint32_t api_call_units(const ApiCall *call);

/* Continues on another worker, with then. */
void api_continue(ApiCall *call, Worker *to, void (*then)(ApiCall *call));
/* For a call that travels inside other mail: detach before it leaves, attach when it has come. */
void api_detach(ApiCall *call);
void api_attach(ApiCall *call, Worker *here);

/* Takes call and forwards it to another server. */
void api_pass_on(ApiCall *call, const RemoteServer *to);

/* Begins a JSON reply in a buffer of the turn: {"type":"io.nats.jetstream.api.v1.<suffix of the
 * endpoint>" */
void api_begin(ApiCall *call, Buf *out);
void api_begin_success(ApiCall *call, Buf *out);
/* api_begin with another type. */
void api_begin_as(ApiCall *call, Slice type, Buf *out);
/* Closes the object, sends it, counts, audits; frees call and out. */
void api_finish(ApiCall *call, Buf *out);
/* This works like api_finish with a header block. */
void api_finish_with(ApiCall *call, Slice headers, Buf *out);
/* The error reply, with the endpoint's always-present fields. error.text may be in the turn's
 * arena. Frees call. */
void api_reply_error(ApiCall *call, ApiError error);
/* With other fields, which begin with a comma. */
void api_reply_error_with(ApiCall *call, ApiError error, Slice fields);
/* {"type":...,"success":true} */
void api_reply_success(ApiCall *call);
/* No answer at all (or an answer that is no JSON was sent). Frees call. */
void api_drop(ApiCall *call);
/* Takes call, whose entry was refused with ERR_LEAD_LOST. */
void api_on_lead_lost(ApiCall *call, const Record *record);
/* Takes call, whose stream was deleted while it waited. */
void api_on_stream_gone(ApiCall *call);

/* The API error for a refusal of the store. */
ApiError api_error_of_status(Arena *arena, Status status);

/* Paged answers: total, offset, limit. */
void api_write_page(Buf *out, uint64_t total, uint64_t offset, uint64_t limit);
/* The offset as it is used: 0 .. total. */
uint64_t api_clamp_offset(int64_t offset, uint64_t total);

/* Answers without a call: status lines and messages without JSON. */
void api_send(Api *api, Account *account, Slice reply, Slice headers, Slice payload);
/* The payload lies in owner, so a large one is not copied. */
void api_send_stored(Api *api, Account *account, Slice reply, Slice headers, Slice payload,
                     Shared *owner);
void api_send_status(Api *api, Account *account, Slice reply, Slice status);
/* As the bus would answer a request that nobody takes. */
void api_send_no_responders(Api *api, Account *account, const Message *message);
