/* The secrets that `holdwater init` makes, and how it finds them in a file that was edited. */
#pragma once

#include "command/init/settings.h"

typedef enum InitSecret {
    SECRET_APP,
    SECRET_SYSTEM,
    SECRET_S3,
    SECRET_MONITOR,
    SECRET_ROUTE,
    INIT_SECRETS
} InitSecret;

typedef unsigned SecretSet; /* a bit for each */
/* The backup service makes the backup login, so "all" does not include it. */
enum { ALL_SECRETS = (1 << INIT_SECRETS) - 1, BACKUP_LOGIN = 1 << INIT_SECRETS };

static inline bool secret_set_has(SecretSet set, InitSecret secret) {
    return set >> secret & 1;
}

/* list: names with commas, or "all". */
MUST_CHECK Status init_secrets_parse(Slice list, Buf *error, SecretSet *out);
MUST_CHECK Status init_secrets_make(InitSettings *settings, SecretSet set, Arena *arena,
                                    Buf *error);
MUST_CHECK Status init_store_key_make(InitSettings *settings, Arena *arena, Buf *error);

const char *init_secret_name(InitSecret secret);
/* As clients give it. */
Slice init_secret_plain(const InitSettings *settings, InitSecret secret);
/* As holdwater.conf has it, which for a user is a hash. */
Slice init_secret_configured(const InitSettings *settings, InitSecret secret);

/* The value in the place where init has written the secret. Empty: config has no such place. */
Slice init_secret_find(Slice config, InitSecret secret);
/* config with value in each such place. */
Slice init_secret_set(Slice config, InitSecret secret, Slice value, Arena *arena);
