/* What the files about imports share. */
#pragma once

#include "base/vec.h"
#include "bus/import.h"
#include "proto/renaming.h"
#include "proto/subject_tree.h"

/* Each worker has its own. Its account and its pending responses hold it. */
typedef struct Import Import;
struct Import {
    Renaming *renaming;
    ImportSpec spec; /* texts lie in key */
    Account *importer, *exporter;
    Sub *sub; /* of a service, in the importer's account */
    uint32_t refs;
    bool is_active, is_renamed;
    bool is_plain; /* a service that is not tracked and tells only the sender's account and rtt */
    bool is_info_in_use;  /* a request with info is being delivered */
    uint64_t search;      /* for congestion: the last one that came here */
    Buf info;             /* headers of the last request that had none of its own */
    uint64_t info_rtt_ns; /* of its sender */
    Buf key;              /* equal for equal imports */
};

void import_unref(Import *import);

/* The part of an account. */
typedef struct AccountImports {
    VEC(Import *) streams;
    SubjectTree stream_patterns; /* their local ones */
    VEC(Import *) services;
    Map unrouted;      /* "subject queue" -> Unrouted */
    Sub *response_sub; /* for all responses to this worker; NULL until the first request */
    /* Responses to this account's requests, the oldest first. */
    List waiting, answered;
    size_t waiting_bytes, answered_bytes;
    uint64_t warn_from_ns; /* mono: the log is silent about dropped ones until then */
} AccountImports;

enum { RESPONSE_PREFIX_LEN = 6 };

/* The part of a bus. */
typedef struct Imports {
    size_t count;          /* of active imports */
    Port port;             /* of service imports and responses */
    DrainWait drain;       /* after other workers were told that the port is congested */
    Map64 shadows;         /* address of a subscription -> its first shadow */
    Shared *plain_denials; /* of shadows whose original is denied nothing */
    Map64 responses;       /* id -> Response */
    size_t response_bytes_max;
    uint64_t dropped_responses;
    char prefix[RESPONSE_PREFIX_LEN];
    Port latency_port;
    Sub *latency_sub;  /* NULL until a service is tracked */
    bool is_reporting; /* a latency metric is being published */
    uint64_t search;   /* for congestion; it follows each import once */
    unsigned search_depth;
    VEC(Buf) scratch;
} Imports;

void imports_init(Bus *bus);
/* Before the accounts' interest is freed. */
void imports_done(Bus *bus);

/* Before the taps hear of the subscription. */
void account_count_unrouted(Account *account, Slice subject, Slice queue, int64_t delta);

/* An empty buffer that has its memory already. Deliveries nest, so each takes its own. */
static inline Buf scratch_take(Imports *imports) {
    return imports->scratch.len ? vec_pop(&imports->scratch) : (Buf){0};
}
static inline void scratch_return(Imports *imports, Buf buf) {
    buf_clear(&buf);
    vec_push(&imports->scratch, buf);
}
