/* An origin shares its direct gets with the mirrors on this server that have mirror_direct. The
 * origin picks the message; a mirror reads and sends it only if it has that very one. So no answer
 * is older than the origin's would be. */
#pragma once

#include "jetstream/api/direct_message.h"

/* direct_message_send, by the stream and each of its mirrors in turn. */
void direct_share_send(Api *api, Stream *origin, const DirectPick *pick);
