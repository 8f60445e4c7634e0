#include "stream/call/account_hash.h"

#include "store/format/sha256.h"

void account_hash_write(Slice account, char out[ACCOUNT_HASH_LEN]) {
    static const char digits[] = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    uint8_t sum[SHA256_BYTES];

    sha256(account, sum);
    for (size_t i = 0; i < ACCOUNT_HASH_LEN; i++)
        out[i] = digits[sum[i] % 62];
}

void account_prefix_write(Buf *out, Slice domain, Slice account) {
    char hash[ACCOUNT_HASH_LEN];

    account_hash_write(account, hash);
    buf_append(out, domain.len ? domain : LIT("_"));
    buf_append_char(out, '.');
    buf_append_bytes(out, hash, sizeof hash);
    buf_append_char(out, '.');
}
