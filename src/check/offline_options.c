#include "check/offline_options.h"

#include "config/version.h"

JetStreamOptions offline_options(CipherKind cipher, Slice key) {
    return (JetStreamOptions){
        .is_enabled = true,
        .journal = {.log = {.cipher = {.kind = cipher, .key = key}, .is_read_ahead = true},
                    .is_cleaned = true},
        .is_deduplicated = true,
        .server_name = LIT("import"),
        .server_id = LIT("import"),
        .version = LIT(VERSION_PROTOCOL),
    };
}
