/* MirrorDirect: a mirror with mirror_direct answers direct gets of its origin that no stream of the
 * account serves itself (direct_get.c): such a request goes to "$JSC.DG.<origin>", where one of the
 * mirrors takes it, on whatever worker it lives.
 *
 * In a super-cluster it also answers the clients of its own cluster in place of a far origin, on
 * "$JSC.DG.<origin>.<hash of the cluster's name>", while it is a whole and current copy. */
#pragma once

#include "stream/message/stream_read.h"

typedef struct MirrorDirect MirrorDirect;

/* Listens or stops listening, as the started stream's config says. A mirror that has stopped
 * does not listen. One whose origin does not exist answers "no responders". */
void mirror_direct_configure(Stream *stream);
/* NULL-safe; its subscription goes with the bus. */
void mirror_direct_free(MirrorDirect *direct);

/* Hands a DIRECT.GET of that stream to a mirror; false: there is none that can answer it. */
bool mirror_direct_pass(Account *account, Slice origin, const Message *message);
/* This hands it only to a current mirror in the cluster of this server. */
bool mirror_direct_pass_in_cluster(const JetStream *js, Account *account, Slice origin,
                                   const Message *message);
/* The mirror lacks so many messages of its origin; UINT64_MAX: it does not follow. */
void mirror_direct_note_lag(Stream *mirror, uint64_t lag);

/* A mirror tells an origin on this server that it takes a share of its gets (direct_share.h). */
void mirror_direct_offer(Stream *mirror);
/* For an origin with Stream.direct_mirrors, this returns the group whose turn it is. 0 means the
 * origin's own. */
uint32_t direct_mirrors_next(Stream *origin);
void direct_mirrors_remove(Stream *origin, uint32_t mirror);
