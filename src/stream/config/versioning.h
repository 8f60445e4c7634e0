/* Whether an S3 bucket keeps versions, and which configs allow that. */
#pragma once

#include "stream/config/stream_config.h"

/* In the version of a single server's catalog, so that release 0.2 refuses its checkpoint. */
enum { STATE_HAS_VERSIONS = 0x200 };

/* A bucket never goes back to VERSIONING_OFF. */
typedef enum Versioning { VERSIONING_OFF, VERSIONING_ENABLED, VERSIONING_SUSPENDED } Versioning;

/* The status is "Enabled" or "Suspended". Any other text gives VERSIONING_OFF. */
Versioning versioning_parse(Slice status);
/* The config may be that of any stream. */
Versioning versioning_of(const StreamConfig *config);
/* old: NULL for a new bucket. False: it has appended the reason to why. */
bool versioning_check(const StreamConfig *config, const StreamConfig *old, Buf *why);
