/* Checks what a publish with a stored key asks for beyond its subject. It runs on the client's
 * worker, the only one that knows the key. What depends on a stream's state becomes a header of
 * stream/call/restriction.h. */
#pragma once

#include "front/client/key/key_rights.h"
#include "stream/call/restriction.h"

/* A check may replace reply, headers and payload by copies that live for the turn. */
typedef struct KeyPublish {
    Worker *home;
    const KeyRights *rights;
    Slice subject; /* without a domain */
    Slice reply, headers, payload;
    uint64_t size_max; /* of headers and payload */
    KeyTarget target;
    unsigned stream_access; /* what its headers need of a stream that is not known here */
    ApiError error;         /* of a refusal; it names the missing grant */
} KeyPublish;

/* is_permitted: the verdict of the permissions on the subject. False: it is refused, and reply is
 * empty unless the key may be answered there. */
bool key_publish_check(KeyPublish *publish, bool is_permitted);

/* ---- for key_headers.c and key_request.c. False: refused, and error is set ---- */

bool key_need_access(KeyPublish *publish, Slice stream, unsigned access);
bool key_need_publish(KeyPublish *publish, Slice subject);
bool key_need_subscribe(KeyPublish *publish, Slice subject);
/* The subject is one to which the server will send for the key. An inbox is moved. */
bool key_need_destination(KeyPublish *publish, Slice *subject);
/* No grant allows it. what: "the header", or the like. */
bool key_forbid(KeyPublish *publish, const char *what, Slice name);

bool key_check_headers(KeyPublish *publish);
/* The header belongs to an operation of a transaction, which will be stored in stream. */
bool key_check_header(KeyPublish *publish, Slice stream, Slice name, Slice value);
void key_set_header(KeyPublish *publish, Slice name, Slice value);
bool key_check_request(KeyPublish *publish);
