/* S3Request: one request on its connection's worker, as the operations see it.
 *
 * The connection parses the head, checks the signature, finds the operation and calls its start.
 * The operation then responds once. The request ends when its response is complete or the
 * connection closes, never inside a call of this header. */
#pragma once

#include "front/s3/s3_fault.h"
#include "object/object_call.h"

typedef enum S3Method { S3_GET, S3_HEAD, S3_PUT, S3_POST, S3_DELETE, S3_OPTIONS } S3Method;
typedef enum S3Target { S3_SERVICE, S3_BUCKET, S3_OBJECT } S3Target;

typedef struct S3Request S3Request;

/* A row of an operations table. An "x-amz-" header that has a meaning in S3 and is not listed gets
 * NotImplemented; s3_route.c says which parameters are refused. Lists have spaces between names;
 * "*" ends a prefix. */
typedef struct S3Operation {
    const char *name; /* "GetObject" */
    S3Method method;
    S3Target target;
    const char *selector;        /* NULL, or the query parameter that selects it: "tagging" */
    const char *selector_header; /* NULL, or the header that does: "x-amz-copy-source" */
    const char *parameters, *headers;
    bool authenticates_itself; /* access has no user yet: a form, or a CORS preflight */
    void (*start)(S3Request *request);
} S3Operation;

/* Each ends with a row without a name. */
extern const S3Operation S3_READ_OPERATIONS[], S3_WRITE_OPERATIONS[], S3_UPLOAD_OPERATIONS[],
    S3_BUCKET_OPERATIONS[], S3_FORM_OPERATIONS[];

/* All are optional. */
typedef struct S3RequestOps {
    /* The payload, without HTTP's and aws-chunked's framing. False: pause until s3_resume_body. */
    bool (*on_body)(S3Request *request, ObjectChunk bytes);
    /* All of it has come, with the declared length, and its signatures are right. */
    void (*on_body_end)(S3Request *request);
    /* After s3_send has said false. */
    void (*on_drained)(S3Request *request);
    /* Last, whatever has happened: the operation ends what it has begun. */
    void (*on_end)(S3Request *request);
} S3RequestOps;

struct S3Request {
    Worker *home;
    Arena *arena; /* lives as long as the request, as do all slices here */
    struct S3Connection *connection;
    const struct S3Options *options;
    S3Method method;
    Slice raw_path, raw_query; /* as sent */
    Slice host;                /* the Host header */
    bool is_virtual_hosted;    /* host names the bucket */
    /* Names are in lower case and values trimmed. A repeated header is one pair, with commas
     * between its values. */
    ObjectPairs sent_headers;
    ObjectPairs headers;    /* those, and the "x-amz-" parameters that stand for headers */
    ObjectPairs parameters; /* decoded, in the order of the URL */
    Slice bucket, key;      /* as the client spells them, decoded */
    bool has_length;        /* of the payload */
    uint64_t length;
    ObjectAccess access;
    Slice owner;         /* the user's account, for <Owner> */
    struct S3Cors *cors; /* bucket/s3_cors.h */
    struct S3Body *body; /* auth/s3_body.h */
    const S3Operation *operation;
    /* The operation sets these two. */
    const S3RequestOps *ops;
    void *state;
};

static inline bool s3_is_read(const S3Request *request) {
    return request->method == S3_GET || request->method == S3_HEAD;
}

/* NULL: absent. */
const Slice *s3_find_pair(ObjectPairs pairs, Slice name);
const Slice *s3_header(const S3Request *request, Slice name);
const Slice *s3_parameter(const S3Request *request, Slice name);
/* The NATS name for either spelling of a bucket, in arena. False: it is valid in neither. */
bool s3_bucket_name(Slice spelled, Arena *arena, Slice *out_bucket);
/* How listings show a NATS name: with dots for underscores if that is a valid S3 name. */
Slice s3_bucket_spelling(Arena *arena, Slice bucket);
/* Whether it follows S3's rules for the names of new buckets. */
bool s3_bucket_name_is_standard(Slice spelled);

/* Sends "100 Continue" if the client waits for it, and begins to call on_body. Until then no byte
 * of the body is read. No callback comes inside these two calls, and none after a response. */
void s3_read_body(S3Request *request);
void s3_resume_body(S3Request *request);
/* Reads a body of at most S3_XML_BYTES_MAX, verifies its digests and parses it. If all is well it
 * calls then; root is NULL for an empty body. It does not use request->ops. */
struct XmlElement;
void s3_read_xml(S3Request *request, void (*then)(S3Request *, const struct XmlElement *root));
/* This works like s3_read_xml without parsing. The document is borrowed for the call. */
void s3_read_document(S3Request *request, void (*then)(S3Request *, Slice document));

/* Adds a header to the response. A value with control characters is encoded as RFC 2047 says, as
 * is one of "x-amz-meta-" with bytes outside ASCII or a space at an end. */
void s3_add_header(S3Request *request, Slice name, Slice value);
void s3_add_time_header(S3Request *request, Slice name, int64_t time_ns);
/* An error response keeps this header. */
void s3_add_lasting_header(S3Request *request, Slice name, Slice value);
/* "Sun, 06 Nov 1994 08:49:37 GMT" */
void s3_write_http_date(Buf *out, int64_t time_ns);
/* Without a body. */
void s3_respond(S3Request *request, unsigned status);
/* xml: the document without its declaration. */
void s3_respond_xml(S3Request *request, Slice xml);
/* Begins a response of that length; for HEAD it is then complete. */
void s3_respond_stream(S3Request *request, unsigned status, uint64_t length);
/* False: wait for on_drained. The last byte completes the response. */
bool s3_send(S3Request *request, ObjectChunk bytes);
/* If the response takes over a second, or 25 s in a versioned bucket, sends status 200 and then a
 * space each second. s3_respond_xml and the errors then make its body. */
void s3_keep_waiting(S3Request *request);

/* Adds an element to the XML of an s3_fail that follows. */
void s3_add_error_detail(S3Request *request, const char *name, Slice text);
/* At any time, and harmless after a response. After s3_respond_stream the connection closes short
 * of the length. format NULL: the error's usual one. Headers that were added are dropped. */
void s3_fail(S3Request *request, S3Error error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void s3_fail_with(S3Request *request, ObjectResult result);
/* 501, naming what is not implemented. */
void s3_refuse(S3Request *request, Slice what);
/* False: there is a fault, and it has failed the request. */
bool s3_passes(S3Request *request, S3Fault fault);
