#include "catalog/meta/bootstrap.h"

#include <string.h>

/* a bootstraps rather than b. Of clusters that know only a hub, none could invite all servers. */
static bool goes_before(const BootstrapServer *a, const BootstrapServer *b) {
    if (a->has_streams != b->has_streams)
        return a->has_streams;
    if (a->other_clusters != b->other_clusters)
        return a->other_clusters > b->other_clusters;
    size_t common = a->name.len < b->name.len ? a->name.len : b->name.len;
    int order = memcmp(a->name.ptr, b->name.ptr, common);
    return order != 0 ? order < 0 : a->name.len < b->name.len;
}

uint32_t bootstrap_count_servers(const BootstrapServer *own, const BootstrapServer *others,
                                 size_t count, Slice cluster_name) {
    uint32_t found = slice_equal(own->cluster_name, cluster_name);

    for (size_t i = 0; i < count; i++)
        found += slice_equal(others[i].cluster_name, cluster_name);
    return found;
}

uint32_t bootstrap_count_clusters(const BootstrapServer *own, const BootstrapServer *others,
                                  size_t count) {
    uint32_t found = 1;

    for (size_t i = 0; i < count; i++)
        found += bootstrap_count_servers(own, others, i, others[i].cluster_name) == 0;
    return found;
}

static bool are_all_there(const BootstrapServer *own, const BootstrapServer *others, size_t count) {
    const uint32_t clusters = bootstrap_count_clusters(own, others, count);

    for (size_t i = 0; i <= count; i++) {
        const BootstrapServer *one = i < count ? &others[i] : own;
        if (bootstrap_count_servers(own, others, count, one->cluster_name) < one->named ||
            clusters <= one->other_clusters)
            return false;
    }
    return true;
}

BootstrapStep bootstrap_decide(const BootstrapServer *own, const BootstrapServer *others,
                               size_t count, bool is_settled, size_t *out_members,
                               size_t *out_count) {
    const uint32_t present = bootstrap_count_servers(own, others, count, own->cluster_name);

    for (size_t i = 0; i < count; i++)
        if (others[i].cluster != 0 || others[i].has_streams || !goes_before(own, &others[i]))
            return BOOTSTRAP_WAIT;
    bool has_enough = are_all_there(own, others, count) ||
                      (own->has_streams && is_settled && present * 2 > own->named);
    if (count == 0 || !has_enough)
        return BOOTSTRAP_WAIT;
    out_members[0] = count;
    *out_count = 1;
    for (size_t i = 0; i < count && !own->has_streams; i++)
        out_members[(*out_count)++] = i;
    return BOOTSTRAP_START;
}

/* The founder may have known of fewer servers than this one does. */
static bool are_enough(const BootstrapTally *tally, uint32_t promises) {
    return promises >= tally->founders ||
           (promises * 2 > tally->founders && promises * 2 > tally->named);
}

BootstrapFate bootstrap_judge(const BootstrapTally *tally) {
    if (tally->has_begun || are_enough(tally, tally->promised))
        return BOOTSTRAP_BEGINS;
    if (tally->has_other_begun || !are_enough(tally, tally->founders - tally->refused))
        return BOOTSTRAP_FAILS;
    return BOOTSTRAP_IS_OPEN;
}

BootstrapOutcome bootstrap_compare(BootstrapSide own, BootstrapSide other) {
    bool is_smaller =
        own.servers != other.servers ? own.servers < other.servers : own.cluster < other.cluster;

    if (!own.has_streams && (other.has_streams || is_smaller))
        return BOOTSTRAP_YIELDS;
    return own.servers > other.servers ? BOOTSTRAP_STAYS : BOOTSTRAP_IS_APART;
}
