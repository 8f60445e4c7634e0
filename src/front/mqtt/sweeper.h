/* Sweeper: deletes what lies in the streams of an account and no client will come for.
 * - Once: the clean sessions that were connected when the server last stopped. Their consumers
 *   would keep messages for ever.
 * - After a reload: the retained messages of users who may no longer publish them.
 * - Always: tombstones of retained messages that $MQTT_rmsgs has copied from a source.
 * An account has one, at the broker on its home worker. */
#pragma once

#include "front/mqtt/broker.h"

/* From any broker of the account, when its streams exist. Harmless when it was started before. */
void sweeper_start(const Broker *broker);
/* Both NULL-safe. */
void sweeper_check_rights(Sweeper *sweeper);
void sweeper_free(Sweeper *sweeper);
