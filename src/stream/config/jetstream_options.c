#include "stream/config/jetstream_options.h"

#include "base/arith.h"

const JetStreamAccountLimits *jetstream_limits(const JetStreamOptions *options, size_t account) {
    static const JetStreamAccountLimits none = {-1, -1, -1, -1, -1, -1, -1, false, true};

    return options->account_limits ? &options->account_limits[account] : &none;
}

ConfigLimits jetstream_config_limits(const JetStreamOptions *options, size_t account,
                                     const StreamConfig *config) {
    const JetStreamAccountLimits *mine =
        jetstream_tier(jetstream_limits(options, account), config->num_replicas);
    ConfigLimits limits = options->limits;

    limits.max_stream_bytes = least_positive(
        limits.max_stream_bytes, config->storage == STORAGE_MEMORY ? mine->max_memory_stream_bytes
                                                                   : mine->max_file_stream_bytes);
    limits.max_ack_pending = least_positive(limits.max_ack_pending, mine->max_ack_pending);
    limits.max_bytes_required = limits.max_bytes_required || mine->max_bytes_required;
    return limits;
}
