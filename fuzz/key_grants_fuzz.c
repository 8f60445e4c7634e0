/* Any bytes as a stored key's grants: they give no subject of the server, and no foreign inbox. */
#include <assert.h>
#include <stddef.h>

#include "front/client/key/key_rights.h"
#include "proto/grants/bucket_grants.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const StoredKey key = {
        .name = LIT("shop"), .buckets = BUCKET_GRANTS_NONE, .grants = slice_from(data, size)};
    KeyRights *rights = key_rights_new(&key, (Slice){0});

    assert(!permissions_may_publish(rights->all, LIT("$JS.API.STREAM.INFO.$MQTT_sess")));
    assert(!permissions_may_publish(rights->all, LIT("$O.photos.C.x")));
    assert(!permissions_may_subscribe(rights->all, LIT("_INBOX.x.1"), (Slice){0}));
    (void)key_target_of(key.grants, rights->arena);
    key_rights_free(rights);
    return 0;
}
