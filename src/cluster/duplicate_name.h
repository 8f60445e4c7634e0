/* DuplicateName: notices that two running servers have one name. A single refusal proves nothing,
 * since a peer may still hold the link of a server that has died. On the main worker. */
#pragma once

#include "cluster/cluster.h"

#define DUPLICATE_NAME_ERROR "Remote server has a duplicate name"

/* Refusals between this server and one other that follow each other closely. Monotonic times; 0:
 * there was none. */
typedef struct Refusals {
    uint64_t first_ns, last_ns;
    uint64_t other; /* hash of its id */
} Refusals;

typedef struct DuplicateName {
    Refusals received, given;
    Buf warning;
} DuplicateName;

/* This server has refused one at that address, which has logged in. */
void duplicate_name_on_given(Cluster *main, Slice id, Slice name, Slice ip);
/* A server that this one has dialled has refused it. */
void duplicate_name_on_received(Cluster *main, Slice id);
/* A server that this one has dialled has this one's name. */
void duplicate_name_on_met(Cluster *main);
/* Appends to the warnings of /healthz while this server keeps refusing one. NULL-safe. */
void duplicate_name_write_warning(const Cluster *main, Buf *out);
