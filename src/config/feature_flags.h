/* Feature flags: a configuration may opt in to, or out of, a change of the protocol. Flags about
 * how servers of a cluster agree are accepted and shown, and have no effect on one server. The
 * start logs unknown names. */
#pragma once

#include "base/buf.h"
#include "config/options.h"

#define FLAG_LONG_ACKS    LIT("js_ack_fc_v2")
#define FLAG_LONG_REPLIES LIT("js_api_reply_v2")

bool feature_flag_is_known(Slice name);
/* As configured, or its default. False for an unknown one. */
bool feature_flag_is_on(const Options *options, Slice name);
/* All that are known: {"js_ack_fc_v2":false,...} */
void feature_flags_write(Buf *out, const Options *options);
/* A reload cannot change them: now gets back the old ones, out_restart a line, when they differ. */
void feature_flags_compare(const Options *old, Options *now, Buf *out_restart);
