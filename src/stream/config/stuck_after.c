#include "stream/config/stuck_after.h"

#include "proto/timefmt_period.h"
#include "stream/config/settings.h"

int64_t stuck_after_ns(const MetaPair *pairs, size_t count) {
    const Slice value = slice_trim(metadata_get(pairs, count, LIT(STUCK_AFTER_KEY)));
    int64_t ns;

    if (value.len == 0)
        return 0;
    if (slice_equal_ignoring_case(value, LIT("off")))
        return STUCK_AFTER_OFF;
    return period_parse(value, &ns) == OK && ns > 0 ? ns : -1;
}
