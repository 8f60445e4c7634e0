/* Who has written a message, and the header that says so in an audited stream. */
#pragma once

#include <stdint.h>

#include "base/arena.h"
#include "base/slice.h"

#define AUTHOR_HEADER "HW-Author"

/* Sent between servers: the values stay. */
typedef enum AuthorKind {
    AUTHOR_SERVER = 0,
    AUTHOR_UNKNOWN,  /* the message came through a server of an earlier release */
    AUTHOR_LOGIN,    /* a user or a key. Without a name: the client did not have to log in */
    AUTHOR_TOKEN,    /* has no name, as the token is a secret */
    AUTHOR_LEAFNODE, /* the server at the other end of the connection */
    AUTHOR_ACCOUNT,  /* the one from which an import brought the message */
    AUTHOR_STREAM,   /* a source, or a stream that republishes */
    AUTHOR_KINDS,
} AuthorKind;

/* The name is borrowed. It is no Slice, so that a Message stays within two cache lines. */
typedef struct Author {
    const char *name;
    uint16_t name_len;
    uint8_t kind;
} Author;

static inline Author author_of(AuthorKind kind, Slice name) {
    return (Author){name.ptr, name.len < UINT16_MAX ? (uint16_t)name.len : UINT16_MAX,
                    (uint8_t)kind};
}

static inline Slice author_name(Author author) {
    return slice_from(author.name, author.name_len);
}

enum { AUTHOR_TEXT_BYTES_MAX = 127 }; /* a longer name is cut, and ends with a checksum */

/* An author in printable ASCII: a login's name, or anything else in parentheses, as in
 * "(leafnode edge)". Names are percent-encoded where needed. Zeroed, it is "(unknown)". */
typedef struct AuthorText {
    uint8_t len;
    char bytes[AUTHOR_TEXT_BYTES_MAX];
} AuthorText;

void author_text_write(AuthorText *out, Author author);
/* Text that is too long or not printable gives "(unknown)". */
void author_text_parse(Slice text, AuthorText *out);
/* The author in the headers of a stored message. */
void author_text_of_headers(Slice headers, AuthorText *out);
Slice author_text(const AuthorText *text);

/* A header block that begins with the author. Of headers, which may be empty, it has nothing that
 * any client library could read as another author. In arena. */
Slice author_add_header(Arena *arena, Slice headers, const AuthorText *author);
