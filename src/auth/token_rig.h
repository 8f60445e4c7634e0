/* Keys and tokens for tests, made when they run. */
#pragma once

#include "base/arena.h"
#include "proto/jwt.h"

typedef struct RigKey {
    uint8_t seed[NKEY_BYTES];
    char text[NKEY_TEXT_LEN + 1];
} RigKey;

/* One number always gives the same key. */
RigKey rig_key(NkeyKind kind, uint8_t number);

/* A token about subject; more: members of the claims, "\"exp\":5,"; nats: members of what its type
 * claims. Text in arena. */
Slice rig_token(Arena *arena, const RigKey *issuer, const char *subject, const char *type,
                const char *more, const char *nats);
