/* The XML of requests and responses. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"
#include "base/status.h"

#define S3_XMLNS " xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\""

/* A document beyond one of these is refused. */
enum {
    S3_XML_BYTES_MAX = 4 * 1024 * 1024,
    S3_XML_DEPTH_MAX = 16,
    S3_XML_NODES_MAX = 100 * 1000, /* elements and attributes: ten for each of 10,000 parts */
    S3_XML_TAG_BYTES = 32 * 1024,  /* a longer tag or comment may be refused */
};

typedef struct XmlElement XmlElement;
struct XmlElement {
    Slice name; /* without a namespace prefix */
    Slice text; /* UTF-8, not trimmed; empty if the element has children */
    const XmlElement *first, *next;
};

/* The tree lies in arena. ERR_CORRUPT: not well-formed, beyond a limit, or it has a DOCTYPE. */
MUST_CHECK Status xml_parse(Slice document, Arena *arena, const XmlElement **out_root);
/* The first child of that name, or NULL. parent may be NULL. */
const XmlElement *xml_child(const XmlElement *parent, const char *name);

/* Whether XML 1.0 has all its characters. */
bool xml_can_hold(Slice text);

/* Each appends <name>value</name>. Text is escaped. What XML 1.0 cannot hold, such as most control
 * characters, becomes U+FFFD. */
void xml_add_text(Buf *out, const char *name, Slice text);
/* For listings, which must not name another key: such characters become references, as in S3.
 * Clients whose parser refuses those ask for encoding-type=url. */
void xml_add_key(Buf *out, const char *name, Slice key);
void xml_add_u64(Buf *out, const char *name, uint64_t number);
void xml_add_bool(Buf *out, const char *name, bool value);
/* In whole seconds, so that it equals Last-Modified: "2026-01-02T03:04:05.000Z". */
void xml_add_time(Buf *out, const char *name, int64_t time_ns);
/* With milliseconds. */
void xml_add_time_ms(Buf *out, const char *name, int64_t time_ns);
/* <ETag>, with quotes around etag. */
void xml_add_etag(Buf *out, Slice etag);
/* With ID and DisplayName. */
void xml_add_owner(Buf *out, const char *name, Slice owner);
