/* ConnectionCounts: how many clients and leafnodes an account has at each server, so that its
 * limits hold for the whole cluster. Servers tell each other of every change, for accounts that
 * have a limit. What a server has told goes with its link. On the main worker; main may be NULL. */
#pragma once

#include "cluster/link.h"

typedef enum ConnectionKind {
    CONNECTION_CLIENT,
    CONNECTION_LEAFNODE,
    CONNECTION_KINDS
} ConnectionKind;

/* Sets this server's count. */
void connection_counts_set(Cluster *main, Slice account, ConnectionKind kind, uint64_t count);
/* This sets the count only if it is lower than before. */
void connection_counts_lower(Cluster *main, Slice account, ConnectionKind kind, uint64_t count);

/* What is left for this server of a limit. */
typedef struct ConnectionRoom {
    uint64_t to_admit; /* beside all others */
    /* Beside the servers whose names sort before its own. When there are too many, each closes what
     * exceeds this, and the limit is met exactly. */
    uint64_t to_keep;
} ConnectionRoom;
ConnectionRoom connection_counts_room(const Cluster *main, Slice account, ConnectionKind kind,
                                      uint64_t max);
