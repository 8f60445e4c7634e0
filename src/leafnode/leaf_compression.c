#include "leafnode/leaf_compression.h"

Compression leaf_compression_offer(const Compression *configured, bool is_websocket) {
    return is_websocket && !configured->is_configured ? (Compression){COMPRESSION_OFF}
                                                      : *configured;
}

void leaf_s2_begin(Conn *conn, ConnCodec *codec, bool is_websocket, Slice rest) {
    if (is_websocket)
        conn_insert_codec(conn, codec);
    else
        conn_push_codec(conn, codec, rest);
}
