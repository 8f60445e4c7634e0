#include "auth/secret.h"

#include <crypt.h>
#include <string.h>

#include "auth/auth.h"
#include "base/mem.h"
#include "proto/conf_password.h"

bool secret_is_hash(Slice secret) {
    return conf_password_kind(secret) == PASSWORD_BCRYPT;
}

bool secret_equal(Slice want, Slice have) {
    unsigned char different = want.len != have.len;
    for (size_t i = 0; i < have.len; i++)
        different |= (unsigned char)(have.ptr[i] ^ (want.len ? want.ptr[i % want.len] : 1));
    return different == 0;
}

Status auth_hash(Slice secret, Slice setting, Buf *out_hash) {
    struct crypt_data *data = mem_zalloc(sizeof *data);
    char *key = slice_to_text(secret), *text = slice_to_text(setting);
    const char *result = crypt_rn(key, text, data, sizeof *data);
    bool is_whole = result && result[0] == '$' && strlen(key) == secret.len;
    if (is_whole)
        buf_append(out_hash, slice_of_text(result));
    explicit_bzero(key, secret.len);
    mem_free(key);
    mem_free(text);
    mem_free(data);
    return is_whole ? OK : ERR_SYNTAX;
}

bool auth_hash_matches(Slice hash, Slice secret) {
    Buf result = {0};
    bool matches = secret_is_hash(hash) && auth_hash(secret, hash, &result) == OK &&
                   secret_equal(hash, buf_slice(&result));
    buf_done(&result);
    return matches;
}
