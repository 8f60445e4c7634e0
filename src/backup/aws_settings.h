/* Fills in what a target's settings leave open, from the AWS variables and files. */
#pragma once

#include "backup/target.h"
#include "base/arena.h"

typedef struct AwsSettings {
    Slice endpoint, ca_file, session_token; /* may be empty */
    Slice region, access_key, secret_key;
} AwsSettings;

/* The texts are in arena. Blocks. */
MUST_CHECK Status aws_settings_find(const TargetSettings *given, Arena *arena, Buf *out_error,
                                    AwsSettings *out_settings);
