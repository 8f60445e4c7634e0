/* How tools know a server: by characters of its name's hash. */
#include "jetstream/call/remote_request.h"
#include "store/format/sha256.h"

void server_peer_id(Slice name, char out[SERVER_ID_LEN + 1]) {
    static const char digits[] = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    uint8_t hash[SHA256_BYTES];

    sha256(name, hash);
    for (int i = 0; i < SERVER_ID_LEN; i++)
        out[i] = digits[hash[i] % 62];
    out[SERVER_ID_LEN] = '\0';
}

bool remote_server_is_called(Slice name, Slice peer) {
    char id[SERVER_ID_LEN + 1];

    server_peer_id(name, id);
    return slice_equal(peer, name) || slice_equal(peer, slice_of_text(id));
}
