/* The keys of a stream's metadata that hold the settings of an S3 bucket. NATS clients do not know
 * them: they replace the whole config in an update, and many create their bucket at each start. So
 * a config that lacks such a key leaves it as it is, and an empty value removes it. */
#pragma once

#include "jetstream/config/stream_config.h"

#define S3_METADATA_PREFIX "_holdwater.s3."

/* Applies that rule to config. old: the stream's current config, or NULL. */
void s3_metadata_inherit(StreamConfig *config, const StreamConfig *old);
