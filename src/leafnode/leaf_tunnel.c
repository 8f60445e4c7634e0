/* The codec of a remote behind an HTTP proxy: asks for a tunnel, then passes bytes through. */
#include "leafnode/leaf_private.h"
#include "proto/base64.h"
#include "proto/url.h"

enum { RESPONSE_BYTES_MAX = 16 * 1024, STATUS_BYTES_MAX = 128 };

typedef struct LeafTunnel {
    ConnCodec codec; /* first */
    Buf response, why;
} LeafTunnel;

static Status decode(ConnCodec *codec, Slice coded, Buf *plain) {
    LeafTunnel *tunnel = CONTAINER_OF(codec, LeafTunnel, codec);
    if (!codec->is_opening) {
        buf_append(plain, coded);
        return OK;
    }
    buf_append(&tunnel->response, coded);
    Slice all = buf_slice(&tunnel->response);
    size_t end = slice_find_slice(all, LIT("\r\n\r\n"));
    if (end == all.len && all.len <= RESPONSE_BYTES_MAX)
        return OK;
    Slice status = slice_from_at(slice_first(all, slice_find(all, '\r')), slice_find(all, ' ') + 1);
    if (end == all.len || !slice_starts_with(all, LIT("HTTP/1.")) ||
        !slice_starts_with(status, LIT("200"))) {
        buf_printf(&tunnel->why, "proxy CONNECT failed: %.*s",
                   SLICE_ARG(slice_first(status, STATUS_BYTES_MAX)));
        codec->why = buf_text(&tunnel->why);
        return ERR_SYNTAX;
    }
    codec->is_opening = false;
    buf_append(plain, slice_from_at(all, end + 4));
    buf_done(&tunnel->response);
    return OK;
}

static void encode(ConnCodec *codec, Slice plain, Buf *coded) {
    buf_append(coded, plain);
}

static void codec_free(ConnCodec *codec) {
    LeafTunnel *tunnel = CONTAINER_OF(codec, LeafTunnel, codec);
    buf_done(&tunnel->response);
    buf_done(&tunnel->why);
    mem_free(tunnel);
}

ConnCodec *leaf_tunnel_new(const LeafUrl *proxy, const LeafUrl *url) {
    static const ConnCodecOps ops = {decode, encode, NULL, codec_free};
    LeafTunnel *tunnel = mem_zalloc(sizeof *tunnel);
    Buf *request = &tunnel->codec.replies, login = {0};
    tunnel->codec.ops = &ops;
    tunnel->codec.is_opening = true;
    tunnel->codec.is_ended = true; /* a tunnel has no last words */
    buf_append_lit(request, "CONNECT ");
    url_write_address(request, url->host, url->port);
    buf_append_lit(request, " HTTP/1.1\r\nHost: ");
    url_write_address(request, url->host, url->port);
    if (proxy->user.len) {
        buf_printf(&login, "%.*s:%.*s", SLICE_ARG(proxy->user), SLICE_ARG(proxy->password));
        buf_append_lit(request, "\r\nProxy-Authorization: Basic ");
        base64_write(request, buf_slice(&login));
        buf_done(&login);
    }
    buf_append_lit(request, "\r\n\r\n");
    return &tunnel->codec;
}
