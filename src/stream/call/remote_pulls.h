/* Pulls that this server has passed on to the leader of their stream. A leader that dies cannot end
 * them, and their clients would wait for two missed heartbeats. So this server ends them when the
 * stream has its next leader. All of it runs on the account's home. */
#pragma once

#include "stream/call/jetstream_root.h"

/* Keeps the latest pull of each subscription, if it asks for heartbeats: such a client pulls
 * without a pause, so that pull is still open. */
void remote_pulls_note(StreamRef *ref, const Message *pull);
/* The stream has another leader than `before`, or none. */
void remote_pulls_end(JetStream *js, StreamRef *ref, const RemoteServer *before);
void remote_pulls_forget(StreamRef *ref);
