#include "front/http/http_login.h"

#include "auth/secret.h"
#include "proto/base64.h"

static bool has_password(Slice encoded, Slice token) {
    Buf login = {0};
    const bool is_decoded = base64_read(&login, encoded) == OK;
    Slice password = buf_slice(&login), user;
    const bool has = is_decoded && slice_cut(&password, ':', &user) && password.len > 0 &&
                     secret_equal(token, password);
    buf_done(&login);
    return has;
}

bool http_login_has_token(Slice authorization, Slice token) {
    Slice scheme;
    if (!slice_cut(&authorization, ' ', &scheme) || authorization.len == 0)
        return false;
    if (slice_equal_ignoring_case(scheme, LIT("Bearer")))
        return secret_equal(token, slice_trim(authorization));
    return slice_equal_ignoring_case(scheme, LIT("Basic")) &&
           has_password(slice_trim(authorization), token);
}
