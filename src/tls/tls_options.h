/* TlsOptions: a tls block of the configuration, as plain data. Slices are borrowed. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

typedef struct TlsContext TlsContext;

typedef struct TlsPair {
    Slice cert_file, key_file;
} TlsPair;

/* ocsp_peer: the authorities of the other side's certificates are asked about them. */
typedef struct OcspPeerOptions {
    bool verify, warn_only, unknown_is_good, allow_when_unreachable;
    double skew_s, timeout_s, ttl_s; /* ttl_s: of responses without a next update */
} OcspPeerOptions;
#define OCSP_PEER_DEFAULTS ((OcspPeerOptions){.skew_s = 30, .timeout_s = 2, .ttl_s = 3600})

typedef struct TlsOptions {
    bool is_set;
    const TlsPair *pairs;
    size_t pair_count;
    Slice ca_file;         /* empty = the system's */
    Slice ciphers, suites; /* of TLS 1.2 and 1.3, as OpenSSL lists them; empty = ours */
    Slice groups;          /* the same for curves */
    const Slice *pinned;   /* SHA-256 of public keys, in small hex; none = all may come */
    size_t pinned_count;
    int min_version;     /* 13; else 1.2 */
    bool only_accepts;   /* of a listener: no connection is made with it */
    bool verify;         /* clients must show a certificate */
    bool map;            /* and are the user that it names */
    bool checks_urls;    /* of a cluster: and name the host of one of its routes */
    bool is_insecure;    /* as a client: any server will do */
    double timeout_s;    /* 0 = 2 */
    bool is_first;       /* the handshake comes before INFO */
    int64_t fallback_ns; /* unless none has begun after this; 0 = in any case */
    int64_t rate_limit;  /* handshakes a second; 0 = none */
    OcspPeerOptions ocsp_peer;
    TlsContext *context; /* a reference: made when all else was read */
} TlsOptions;
