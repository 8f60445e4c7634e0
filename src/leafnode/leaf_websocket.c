/* The codec of a remote that is reached by a WebSocket: asks for one over HTTP, then frames. */
#include <openssl/rand.h>

#include "leafnode/leaf_private.h"
#include "proto/base64.h"
#include "proto/url.h"
#include "proto/websocket.h"

enum { KEY_BYTES = 16, ANSWER_BYTES_MAX = 16 * 1024 };

typedef struct LeafWebSocket {
    ConnCodec codec;   /* first */
    WebSocket *socket; /* NULL until the answer is there */
    bool asks_deflate, asks_no_masking;
    Buf accept; /* what the answer must have */
    Buf answer; /* of HTTP, until it is whole */
    Buf why;
} LeafWebSocket;

static LeafWebSocket *of(ConnCodec *codec) {
    return CONTAINER_OF(codec, LeafWebSocket, codec);
}

static Slice find_header(Slice head, Slice name) {
    Slice line;
    while (slice_cut(&head, '\n', &line)) {
        size_t colon = slice_find(line, ':');
        if (slice_equal_ignoring_case(slice_first(line, colon), name))
            return slice_trim(slice_from_at(line, colon + 1));
    }
    return (Slice){0};
}

static Status refuse(LeafWebSocket *web, Slice head) {
    Slice first;
    (void)slice_cut(&head, '\n', &first);
    buf_printf(&web->why, "invalid websocket connection: %.*s", SLICE_ARG(slice_trim(first)));
    web->codec.why = buf_text(&web->why);
    web->codec.is_ended = true;
    return ERR_SYNTAX;
}

static Status read_frames(LeafWebSocket *web, Slice coded, Buf *plain) {
    const char *error = NULL;
    Status status = websocket_read(web->socket, coded, plain, &web->codec.replies, &error);
    web->codec.is_behind = websocket_is_behind(web->socket);
    web->codec.is_ended = status != OK;
    if (error)
        LOG_ERR("websocket read error:", "%s", error);
    return status;
}

/* The answer to our request, and what came behind it already. */
static Status read_answer(LeafWebSocket *web, Slice coded, Buf *plain) {
    buf_append(&web->answer, coded);
    Slice all = buf_slice(&web->answer);
    size_t end = slice_find_slice(all, LIT("\r\n\r\n"));
    if (end == all.len)
        return all.len > ANSWER_BYTES_MAX ? refuse(web, all) : OK;
    Slice head = slice_first(all, end);
    if (!slice_starts_with(head, LIT("HTTP/1.1 101")) ||
        !slice_equal(find_header(head, LIT("Sec-WebSocket-Accept")), buf_slice(&web->accept)))
        return refuse(web, head);
    const Slice extensions = find_header(head, LIT("Sec-WebSocket-Extensions"));
    const bool is_unmasked =
        web->asks_no_masking && slice_equal(find_header(head, LIT("Nats-No-Masking")), LIT("true"));
    const WebSocketOptions agreed = {.is_compressed =
                                         web->asks_deflate &&
                                         slice_starts_with(extensions, LIT("permessage-deflate")),
                                     .takes_unmasked = true,
                                     .is_client = !is_unmasked,
                                     .inflated_max = LEAF_INFLATED_BYTES_MAX};
    if (agreed.is_compressed &&
        slice_find_slice(extensions, LIT("server_no_context_takeover")) == extensions.len)
        return refuse(web, LIT("compression negotiation error"));
    web->socket = websocket_new(&agreed);
    web->codec.is_opening = false;
    Status status = read_frames(web, slice_from_at(all, end + 4), plain);
    buf_done(&web->answer);
    return status;
}

static Status decode(ConnCodec *codec, Slice coded, Buf *plain) {
    return codec->is_opening ? read_answer(of(codec), coded, plain)
                             : read_frames(of(codec), coded, plain);
}

static void encode(ConnCodec *codec, Slice plain, Buf *coded) {
    websocket_write(of(codec)->socket, plain, coded);
}

static void end(ConnCodec *codec, Buf *coded) {
    if (!codec->is_opening)
        websocket_write_close(of(codec)->socket, WEBSOCKET_NORMAL, (Slice){0}, coded);
}

static void codec_free(ConnCodec *codec) {
    LeafWebSocket *web = of(codec);
    websocket_free(web->socket);
    buf_done(&web->accept);
    buf_done(&web->answer);
    buf_done(&web->why);
    mem_free(web);
}

ConnCodec *leaf_websocket_new(const LeafRemoteOptions *remote) {
    static const ConnCodecOps ops = {decode, encode, end, codec_free};
    LeafWebSocket *web = mem_zalloc(sizeof *web);
    const LeafUrl *url = &remote->urls[0];
    unsigned char bytes[KEY_BYTES];
    Buf key = {0};
    (void)RAND_bytes(bytes, sizeof bytes);
    base64_write(&key, slice_from(bytes, sizeof bytes));
    web->codec.ops = &ops;
    web->codec.is_opening = true;
    web->asks_deflate = remote->asks_deflate;
    web->asks_no_masking = remote->asks_no_masking;
    Status status = websocket_accept(buf_slice(&key), &web->accept);
    ASSERT(status == OK);
    buf_printf(&web->codec.replies, "GET %.*s/leafnode HTTP/1.1\r\nHost: ", SLICE_ARG(url->path));
    url_write_address(&web->codec.replies, url->host, url->port);
    if (web->asks_deflate)
        buf_append_lit(&web->codec.replies,
                       "\r\nSec-WebSocket-Extensions: permessage-deflate; "
                       "server_no_context_takeover; client_no_context_takeover");
    if (web->asks_no_masking)
        buf_append_lit(&web->codec.replies, "\r\nNats-No-Masking: true");
    buf_printf(&web->codec.replies,
               "\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Key: %s\r\n"
               "Sec-WebSocket-Version: 13\r\n\r\n",
               buf_text(&key));
    buf_done(&key);
    return &web->codec;
}
