/* How tools know a server: by characters of its name's hash. */
#include "jetstream/call/far_request.h"
#include "store/format/sha256.h"

void far_server_id(Slice name, char out[FAR_SERVER_ID_LEN + 1]) {
    static const char digits[] = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    uint8_t hash[SHA256_BYTES];

    sha256(name, hash);
    for (int i = 0; i < FAR_SERVER_ID_LEN; i++)
        out[i] = digits[hash[i] % 62];
    out[FAR_SERVER_ID_LEN] = '\0';
}

bool far_server_is_called(Slice name, Slice peer) {
    char id[FAR_SERVER_ID_LEN + 1];

    far_server_id(name, id);
    return slice_equal(peer, name) || slice_equal(peer, slice_of_text(id));
}
