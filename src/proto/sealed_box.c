#include "proto/sealed_box.h"

#include <assert.h>
#include <sodium.h>

#include "base/assert.h"

#define MARK LIT("xkv1")

static_assert(crypto_box_PUBLICKEYBYTES == NKEY_BYTES, "an nkey is a key of NaCl");
static_assert(crypto_box_NONCEBYTES == SEALED_BOX_NONCE_BYTES, "so is the nonce");

void sealed_box_public(const uint8_t secret[NKEY_BYTES], uint8_t out_key[NKEY_BYTES]) {
    int failed = crypto_scalarmult_base(out_key, secret);
    ASSERT(failed == 0);
}

Status sealed_box_write(Buf *out, Slice message, const uint8_t nonce[SEALED_BOX_NONCE_BYTES],
                        const uint8_t to[NKEY_BYTES], const uint8_t from_secret[NKEY_BYTES]) {
    size_t begin = out->len, len = message.len + crypto_box_MACBYTES;
    buf_append(out, MARK);
    buf_append_bytes(out, nonce, SEALED_BOX_NONCE_BYTES);
    unsigned char *room = (unsigned char *)buf_reserve(out, len);
    if (crypto_box_easy(room, (const unsigned char *)message.ptr, message.len, nonce, to,
                        from_secret) != 0) {
        out->len = begin;
        return ERR_DENIED;
    }
    out->len += len;
    return OK;
}

Status sealed_box_read(Buf *out, Slice box, const uint8_t from[NKEY_BYTES],
                       const uint8_t to_secret[NKEY_BYTES]) {
    const size_t head = MARK.len + SEALED_BOX_NONCE_BYTES;
    if (!slice_starts_with(box, MARK) || box.len < head + crypto_box_MACBYTES)
        return ERR_SYNTAX;
    const unsigned char *nonce = (const unsigned char *)box.ptr + MARK.len;
    size_t len = box.len - head - crypto_box_MACBYTES;
    unsigned char *room = (unsigned char *)buf_reserve(out, len + 1);
    if (crypto_box_open_easy(room, nonce + SEALED_BOX_NONCE_BYTES, box.len - head, nonce, from,
                             to_secret) != 0)
        return ERR_SYNTAX;
    out->len += len;
    return OK;
}
