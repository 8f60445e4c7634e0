/* The id by which tools know a server: some characters of the hash of its name. */
#include "stream/call/account_hash.h"
#include "stream/call/remote_request.h"

static_assert((int)SERVER_ID_LEN == (int)ACCOUNT_HASH_LEN, "the id is the hash of the name");

void server_peer_id(Slice name, char out[SERVER_ID_LEN + 1]) {
    account_hash_write(name, out);
    out[SERVER_ID_LEN] = '\0';
}

bool remote_server_is_called(Slice name, Slice peer) {
    char id[SERVER_ID_LEN + 1];

    server_peer_id(name, id);
    return slice_equal(peer, name) || slice_equal(peer, slice_of_text(id));
}
