/* A stream's read replicas as tools see them. They are listed apart from the voters, because tools
 * compare "replicas" with num_replicas and wait until all of them are current. On the stream's
 * home. */
#pragma once

#include "stream/call/group_view.h"
#include "stream/config/read_replicas.h"

typedef struct ReadReplicaView {
    Slice cluster; /* lies in the stream's config */
    PeerView peer; /* without a name: no server has one there */
} ReadReplicaView;

/* One for each cluster that should have one; returns how many. Only the leader knows the lag of
 * all, and a read replica its own. */
size_t read_replicas_view(const Stream *stream, ReadReplicaView out[READ_REPLICAS_MAX]);
/* The member "read_replicas"; nothing if the list is empty. */
void read_replicas_write(Buf *out, const Stream *stream);
/* As group_view_take, without the read replicas. */
bool stream_view_voters(const Stream *stream, GroupView *out_view);
