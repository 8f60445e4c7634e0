/* MirrorDirect: a mirror with mirror_direct answers direct gets of its origin that no stream of the
 * account serves itself (direct_get.c): such a request goes to "$JSC.DG.<origin>", where one of the
 * mirrors takes it, on whatever worker it lives. */
#pragma once

#include "jetstream/message/stream_read.h"

typedef struct MirrorDirect MirrorDirect;

/* Listens or stops listening, as the started stream's config says. */
void mirror_direct_configure(Stream *stream);
/* NULL-safe; its subscription goes with the bus. */
void mirror_direct_free(MirrorDirect *direct);

/* Hands a DIRECT.GET of that stream to a mirror; false: there is none that can answer it. */
bool mirror_direct_pass(Account *account, Slice origin, const Message *message);

/* A mirror tells an origin on this server that it takes a share of its gets (direct_share.h). */
void mirror_direct_offer(Stream *mirror);
/* Of an origin with Stream.direct_mirrors: the group whose turn it is; 0 = the origin's own. */
uint32_t direct_mirrors_next(Stream *origin);
void direct_mirrors_remove(Stream *origin, uint32_t mirror);
