#include "catalog/meta/master_choice.h"

uint32_t master_newest(PortReports reports) {
    const PortReport *newest = NULL;

    for (size_t i = 0; i < reports.count; i++)
        if (!newest || reports.at[i].index > newest->index)
            newest = &reports.at[i];
    return newest ? newest->master : 0;
}

RedisAddress master_address(PortReports reports, uint32_t master) {
    RedisAddress passed = {};

    for (size_t i = 0; i < reports.count; i++) {
        const PortReport *report = &reports.at[i];
        if (report->server == master)
            return report->own;
        if (report->master == master && report->passed.port)
            passed = report->passed;
    }
    return passed;
}

uint32_t master_choose(PortReports reports, uint32_t master) {
    const PortReport *best = NULL;

    if (master_address(reports, master).port)
        return master;
    for (size_t i = 0; i < reports.count; i++)
        if (reports.at[i].own.port && (!best || reports.at[i].rank < best->rank))
            best = &reports.at[i];
    return best ? best->server : master;
}

uint64_t master_majority_heard_ns(const uint64_t *heard_ns, size_t count) {
    uint64_t latest_ns = 0;

    for (size_t i = 0; i < count; i++) {
        size_t since = 0;
        for (size_t other = 0; other < count; other++)
            since += heard_ns[other] >= heard_ns[i];
        if (2 * since > count && heard_ns[i] > latest_ns)
            latest_ns = heard_ns[i];
    }
    return latest_ns;
}
