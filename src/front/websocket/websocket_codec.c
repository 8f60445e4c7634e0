#include "front/websocket/websocket_codec.h"

#include <arpa/inet.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/mem.h"

typedef struct WebSocketCodec {
    ConnCodec codec; /* first */
    WebSocket *socket;
    char forwarded_for[INET6_ADDRSTRLEN];
} WebSocketCodec;

static WebSocketCodec *of(ConnCodec *codec) {
    return CONTAINER_OF(codec, WebSocketCodec, codec);
}

static Status decode(ConnCodec *codec, Slice coded, Buf *plain) {
    WebSocket *socket = of(codec)->socket;
    const char *error = NULL;
    websocket_set_inflated_max(socket, codec->message_max);
    Status status = websocket_read(socket, coded, plain, &codec->replies, &error);
    codec->is_behind = websocket_is_behind(socket);
    codec->is_ended = status != OK;
    if (error)
        LOG_ERR("websocket read error:", "%s", error);
    return status;
}

static void encode(ConnCodec *codec, Slice plain, Buf *coded) {
    websocket_write(of(codec)->socket, plain, coded);
}

static void end(ConnCodec *codec, Buf *coded) {
    websocket_write_close(of(codec)->socket,
                          codec->close_code ? codec->close_code : WEBSOCKET_NORMAL,
                          slice_of_text(codec->close_reason), coded);
}

static void codec_free(ConnCodec *codec) {
    websocket_free(of(codec)->socket);
    mem_free(of(codec));
}

static void keep_forwarded_for(WebSocketCodec *codec, Slice addresses) {
    const Slice first = slice_trim(slice_first(addresses, slice_find(addresses, ',')));
    char *text = codec->forwarded_for;
    struct in6_addr parsed;
    if (first.len == 0 || first.len >= sizeof codec->forwarded_for)
        return;
    memcpy(text, first.ptr, first.len);
    if (inet_pton(strchr(text, ':') ? AF_INET6 : AF_INET, text, &parsed) == 1)
        codec->codec.forwarded_for = text;
}

ConnCodec *websocket_codec_new(const WebSocketOptions *options, Slice greeting,
                               Slice forwarded_for) {
    static const ConnCodecOps ops = {decode, encode, end, codec_free};
    WebSocketCodec *codec = mem_zalloc(sizeof *codec);
    codec->codec.ops = &ops;
    codec->codec.message_max = options->inflated_max;
    codec->socket = websocket_new(options);
    buf_append(&codec->codec.replies, greeting);
    keep_forwarded_for(codec, forwarded_for);
    return &codec->codec;
}
