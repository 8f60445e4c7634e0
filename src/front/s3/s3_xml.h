/* The XML of requests and responses. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"
#include "base/status.h"

#define S3_XMLNS " xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\""

enum { S3_XML_BYTES_MAX = 4 * 1024 * 1024 };

typedef struct XmlElement XmlElement;
struct XmlElement {
    Slice name, text; /* name: without a namespace prefix */
    const XmlElement *first, *next;
};

/* The tree lies in arena. ERR_CORRUPT: not well-formed, too deep, or it has a DOCTYPE. */
MUST_CHECK Status xml_parse(Slice document, Arena *arena, const XmlElement **out_root);
/* The first child of that name, or NULL. */
const XmlElement *xml_child(const XmlElement *parent, const char *name);

/* Each appends <name>value</name>. Text is escaped. */
void xml_add_text(Buf *out, const char *name, Slice text);
void xml_add_u64(Buf *out, const char *name, uint64_t number);
void xml_add_bool(Buf *out, const char *name, bool value);
void xml_add_time(Buf *out, const char *name, int64_t time_ns);
void xml_add_etag(Buf *out, Slice etag);
/* With ID and DisplayName. */
void xml_add_owner(Buf *out, const char *name, Slice owner);
