/* Sweeper: deletes what lies in the streams of an account and no client will come for.
 * - After a start, and after JetStream has failed: clean sessions of this server that have no
 *   client. Their consumers would keep messages for ever.
 * - After a reload: the retained messages of users who may no longer publish them.
 * - Always: tombstones of retained messages that $MQTT_rmsgs has copied from a source.
 * It repeats a scan that has failed. An account has one, at the broker on its home worker. */
#pragma once

#include "front/mqtt/broker.h"

/* From any broker of the account, each time that it has found the streams in order. */
void sweeper_start(Broker *broker);
/* Both NULL-safe. */
void sweeper_check_rights(Sweeper *sweeper);
void sweeper_free(Sweeper *sweeper);
