/* RedisLink: a blocking connection to Redis. hiredis writes commands and reads replies. The socket
 * is OpenSSL's, as Debian 12's hiredis has no TLS. */
#pragma once

#include <hiredis/hiredis.h>
#include <openssl/bio.h>

#include "admin/redis/redis_url.h"
#include "base/buf.h"

typedef struct RedisOptions {
    RedisUrl url;
    const char *tls_ca, *tls_cert, *tls_key; /* files; NULL: none */
} RedisOptions;

typedef struct RedisLink {
    const RedisOptions *options;
    Buf *error;      /* gets the reason of each failure */
    bool is_refused; /* the last failure was an answer that a new attempt would get too */
    BIO *bio;        /* NULL: closed */
    redisReader *reader;
    Buf output;
} RedisLink;

/* Connects, logs in and selects the database. */
bool redis_open(RedisLink *link);
void redis_close(RedisLink *link);

/* Queues a command, which the next read sends. format: as for redisCommand. */
void redis_send(RedisLink *link, const char *format, ...);
void redis_send_words(RedisLink *link, const Slice *words, size_t count);
/* This appends a command to out, which may be a link's output. */
void redis_write_words(Buf *out, const Slice *words, size_t count);
#define REDIS_WRITE(out, ...)                                                                      \
    redis_write_words(out, (const Slice[]){__VA_ARGS__},                                           \
                      sizeof((const Slice[]){__VA_ARGS__}) / sizeof(Slice))
/* The caller owns the reply, which may be an error. NULL: the link has failed. */
redisReply *redis_read(RedisLink *link);
/* This works like redis_read for a reply that must have that type. The error's text names `what`,
 * the command. */
redisReply *redis_read_as(RedisLink *link, int type, const char *what);
/* This reads the reply to a command that the server may not know or permit. Only such an error is
 * returned. */
redisReply *redis_read_optional(RedisLink *link, const char *what);
/* Describes a failure that a new attempt may not meet, and returns false. */
bool redis_fail(RedisLink *link, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Takes reply, which is not the expected one, and returns false. */
bool redis_reject(RedisLink *link, redisReply *reply, const char *what);
/* Sets *out_reply to one that has arrived, or to NULL. False: the link has failed. */
bool redis_poll(RedisLink *link, redisReply **out_reply);

static inline Slice reply_text(const redisReply *reply) {
    return reply->str ? slice_from(reply->str, reply->len) : (Slice){0};
}

/* The reply is an array of names and values in turn. The result is empty if the name is absent. */
Slice reply_member(const redisReply *reply, const char *name);

static inline void reply_release(redisReply **reply) {
    freeReplyObject(*reply);
}
/* A local variable that owns its reply. */
#define OWNED_REPLY __attribute__((cleanup(reply_release))) redisReply
