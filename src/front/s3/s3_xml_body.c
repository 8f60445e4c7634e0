/* Reads the body of a request as one document, usually XML. */
#include "front/s3/auth/s3_body.h"
#include "front/s3/s3_connection_private.h"
#include "front/s3/s3_xml.h"
#include "object/object_memory.h"

/* The shortest element is "<a/>". A response may repeat the texts, escaped. */
static size_t parsed_bytes_max(size_t len) {
    enum { NODE_BYTES = 80 };
    return 3 * len + NODE_BYTES * (len / 4 < S3_XML_NODES_MAX ? len / 4 : S3_XML_NODES_MAX);
}

static void refuse_length(S3Request *request) {
    s3_fail(request, S3_MaxMessageLengthExceeded, "The body is longer than 4 MiB.");
}

static bool on_body(S3Request *request, ObjectChunk chunk) {
    Exchange *exchange = exchange_of(request);
    const size_t len = exchange->collected.len + chunk.bytes.len;
    const size_t counted = len > OBJECT_NARROW_BYTES ? chunk.bytes.len : 0;

    if (len > S3_XML_BYTES_MAX) {
        refuse_length(request);
    } else if (counted && object_memory_is_short(exchange->document_pool)) {
        s3_slow_down(request);
    } else if (s3_reserve(request, 3 * len)) { /* the buffer doubles, and more input waits */
        buf_append(&exchange->collected, chunk.bytes);
        object_memory_take(exchange->document_pool, counted);
        exchange->document_bytes += counted;
    }
    return true;
}

static void on_body_end(S3Request *request) {
    Exchange *exchange = exchange_of(request);
    const Slice document = buf_slice(&exchange->collected);
    Digests digests;
    worker_spend(request->home, document.len);
    digests_of(document.len ? document : LIT(""), s3_body_digests(request), &digests);
    if (s3_body_verify(request, &digests))
        exchange->on_document(request, document);
}

void s3_read_document(S3Request *request, void (*then)(S3Request *, Slice document)) {
    static const S3RequestOps COLLECTOR = {.on_body = on_body, .on_body_end = on_body_end};
    if (request->has_length && request->length > S3_XML_BYTES_MAX)
        return refuse_length(request);
    exchange_of(request)->document_pool =
        request->connection->usage.has_login ? POOL_DOCUMENTS : POOL_ANONYMOUS_DOCUMENTS;
    exchange_of(request)->collector = &COLLECTOR;
    exchange_of(request)->on_document = then;
    s3_read_body(request);
}

static void parse_xml(S3Request *request, Slice document) {
    Exchange *exchange = exchange_of(request);
    const XmlElement *root = NULL;
    if (!s3_reserve(request, parsed_bytes_max(document.len)))
        return;
    if (document.len > 0 && xml_parse(document, request->arena, &root) != OK)
        return s3_fail(request, S3_MalformedXML, NULL);
    buf_done(&exchange->collected);
    exchange->on_xml(request, root);
}

void s3_read_xml(S3Request *request, void (*then)(S3Request *, const XmlElement *root)) {
    exchange_of(request)->on_xml = then;
    s3_read_document(request, parse_xml);
}
