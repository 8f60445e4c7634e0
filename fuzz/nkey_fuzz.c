/* Any bytes, as text and as a key: a key has one text, and a changed letter is noticed. */
#include <assert.h>

#include "auth/nonce.h"
#include "proto/nkey.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const Slice input = slice_from(data, size);
    uint8_t key[NKEY_BYTES];
    char text[NKEY_TEXT_LEN + 1];
    bool looks_secret = nkey_looks_secret(input);
    assert(nkey_parse_seed(input, NKEY_USER, key) != OK || looks_secret);
    if (nkey_parse_public(input, NKEY_USER, key) == OK) {
        nkey_write_public(NKEY_USER, key, text);
        assert(slice_equal(input, slice_of_text(text)));
    }
    if (size < NKEY_BYTES + 2)
        return 0;
    const Slice written = slice_from(text, NKEY_TEXT_LEN);
    nkey_write_public(NKEY_USER, data, text);
    assert(nkey_parse_public(written, NKEY_USER, key) == OK && memcmp(key, data, sizeof key) == 0);
    (void)nonce_is_signed(LIT("nonce"), slice_from_at(input, NKEY_BYTES), written);
    text[data[NKEY_BYTES] % NKEY_TEXT_LEN] ^= (char)data[NKEY_BYTES + 1];
    assert(nkey_is_public(written, NKEY_USER) == (data[NKEY_BYTES + 1] == 0));
    return 0;
}
