/* ApiEndpoint: one kind of request of $JS.API: how it is checked, where it runs, how its answer is
 * called. api/api_table.c has the table of those that clients can name. */
#pragma once

#include <stdint.h>

#include "base/slice.h"
#include "stream/call/api_error.h"

typedef struct ApiCall ApiCall;
struct Record;
struct Stream;

typedef enum ApiHome {
    API_ANYWHERE, /* where the request came in */
    API_CATALOG,  /* worker 0 */
    API_STREAM,   /* the home of the stream; the catalog's when there is none of that name */
} ApiHome;

typedef enum ApiBody {
    API_BODY_FREE,     /* the handler looks itself */
    API_BODY_EMPTY,    /* else 10038 */
    API_BODY_REQUIRED, /* else 10003 */
} ApiBody;

enum {
    API_QUIET = 1,        /* success is not audited */
    API_UNAUDITED = 2,    /* errors neither */
    API_SYSTEM = 4,       /* only in the system account; silence elsewhere */
    API_CLUSTER = 8,      /* 10010 on a single server; silence for those of the system account */
    API_SETTLED = 16,     /* reads a stream's state: waits for what was proposed before */
    API_BODY_FIRST = 32,  /* the handler says 10039 itself, after it looked at the body */
    API_BY_CONSUMER = 64, /* the handler says everything, since nats-server's consumer does */
    API_INITIATED = 128,  /* success is called "initiated" */
    API_OF_ACCOUNT = 256, /* any account may ask, the system account too */
    API_NO_JSON = 1024,   /* api/plain_call.h: every error is "no responders" */
    API_READS = 2048,     /* no change and one answer: it may be sent again (remote_reads.h) */
    API_NAMES_ACCOUNT = 4096, /* of API_SYSTEM; the account that its subject names may ask too */
    API_HAS_CONFIG = 8192,    /* in its body, so it costs more of the turn's budget */
    /* A read replica in the client's cluster answers it (catalog/route/read_route.h): */
    API_READS_NEARBY = 16384,  /* whenever it keeps up */
    API_READS_CUT_OFF = 32768, /* while it reaches no voter */
};

typedef struct ApiEndpoint {
    Slice verb;                     /* between "$JS.API." and the names */
    uint8_t tokens_min, tokens_max; /* behind the verb; more than two go to rest */
    uint8_t body, scope;
    uint16_t flags;
    Slice type;         /* behind "io.nats.jetstream.api.v1." */
    Slice error_fields; /* what errors carry too, beginning with a comma */
    void (*run)(ApiCall *call);
    void (*on_error)(ApiCall *call, ApiError error); /* NULL, or takes call instead of a reply */
    /* The rest is for calls that no client has made, and that answer in a way of their own. */
    void (*on_end)(ApiCall *call); /* NULL, or the call is about to be freed, for whatever reason */
    void (*send)(ApiCall *call);   /* NULL, or takes call to call->remote, on the account's home */
    /* Both NULL, or they take call when its transaction or purge is applied, or refused. */
    void (*on_applied)(ApiCall *call, struct Stream *stream, const struct Record *record,
                       ApiError error);
    void (*on_refused)(ApiCall *call, struct Stream *stream, const struct Record *record,
                       Status why);
} ApiEndpoint;
