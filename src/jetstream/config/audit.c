#include "jetstream/config/audit.h"

#include "jetstream/config/s3_metadata.h"

bool audit_is_on(const StreamConfig *config) {
    return slice_equal(s3_metadata_get(config, LIT(AUDIT_KEY)), LIT("true"));
}

void audit_inherit(StreamConfig *config, const StreamConfig *old) {
    if (old && s3_metadata_get(config, LIT(AUDIT_KEY)).len == 0)
        s3_metadata_set(config, LIT(AUDIT_KEY), s3_metadata_get(old, LIT(AUDIT_KEY)));
}
