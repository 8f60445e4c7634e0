#include "stream/config/audit.h"

#include "proto/timefmt.h"
#include "stream/config/s3_metadata.h"

#define SINCE_KEY LIT("_holdwater.audit_since")

bool audit_is_on(const StreamConfig *config) {
    return slice_equal(s3_metadata_get(config, LIT(AUDIT_KEY)), LIT("true"));
}

void audit_note_start(StreamConfig *config, const StreamConfig *old, int64_t now_ns) {
    Buf since = {0};

    if (!old)
        return;
    if (audit_is_on(config) && audit_is_on(old))
        buf_append(&since, s3_metadata_get(old, SINCE_KEY));
    else if (audit_is_on(config))
        time_write(&since, now_ns);
    s3_metadata_set(config, SINCE_KEY, buf_slice(&since));
    buf_done(&since);
}

int64_t audit_since_ns(const StreamConfig *config) {
    const Slice text = s3_metadata_get(config, SINCE_KEY);
    int64_t since_ns;
    return text.len && time_parse(text, &since_ns) == OK ? since_ns : 0;
}
