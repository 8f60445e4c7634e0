/* WebSocketCodec: the frames of one connection, for io/conn.h. */
#pragma once

#include "io/conn_codec.h"
#include "proto/websocket.h"

/* greeting: raw bytes that go out first (copied). forwarded_for: the X-Forwarded-For header; its
 * first entry is kept if that is an IP address. */
ConnCodec *websocket_codec_new(const WebSocketOptions *options, Slice greeting,
                               Slice forwarded_for);
