/* S3Options: the s3 block of the configuration, as plain data with its defaults filled in. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "auth/auth.h"
#include "base/slice.h"
#include "tls/tls_options.h"

typedef struct S3Options {
    Slice host;
    int64_t port;    /* 0 = there is no S3 port, -1 = any */
    Slice domain;    /* in lower case; empty = path style only */
    AccessKey *keys; /* a worker's copy has none: they are in the credentials */
    size_t key_count;
    Slice no_auth_user; /* of unsigned requests; empty = that of the top level, if any */
    /* As in S3PortFacts, where workers find it. ptr is NULL until it is read or has its default. */
    Slice public_account;
    Slice *cors_origins; /* allowed in buckets without CORS rules */
    size_t cors_origin_count;
    int64_t replicas;         /* of new buckets; 0 = one for each server, three at most */
    int64_t head_timeout_ns;  /* for the head of a request, with the TLS handshake before it */
    int64_t idle_timeout_ns;  /* between two requests */
    int64_t stall_timeout_ns; /* for a body that does not come, or a response that is not read */
    TlsOptions tls;           /* a worker's copy has only is_set, verify, map and context */
    /* The client port's logins need TLS that this port lacks: only keys and no_auth_user count. */
    bool refuses_client_logins;
    bool is_open; /* both as in S3PortFacts */
    uint64_t keys_digest;
    const char *warning; /* NULL, or what is surprising about who may use the port; static */
    /* console_hosts: more names that a server without logins answers to. */
    const Slice *hosts;
    size_t host_count;
} S3Options;

/* A counted copy for one worker, so that a request keeps its options over a reload. */
const S3Options *s3_options_copy(const S3Options *options);
/* These two take only such a copy. s3_options_unref is NULL-safe. */
const S3Options *s3_options_ref(const S3Options *copy);
void s3_options_unref(const S3Options *copy);
