#include "jetstream/catalog/meta/founding.h"

#include <string.h>

/* a founds rather than b. Of clusters that know only a hub, none could invite all servers. */
static bool goes_before(const FoundingServer *a, const FoundingServer *b) {
    if (a->has_streams != b->has_streams)
        return a->has_streams;
    if (a->other_clusters != b->other_clusters)
        return a->other_clusters > b->other_clusters;
    size_t common = a->name.len < b->name.len ? a->name.len : b->name.len;
    int order = memcmp(a->name.ptr, b->name.ptr, common);
    return order != 0 ? order < 0 : a->name.len < b->name.len;
}

uint32_t founding_count_servers(const FoundingServer *own, const FoundingServer *others,
                                size_t count, Slice cluster_name) {
    uint32_t found = slice_equal(own->cluster_name, cluster_name);

    for (size_t i = 0; i < count; i++)
        found += slice_equal(others[i].cluster_name, cluster_name);
    return found;
}

uint32_t founding_count_clusters(const FoundingServer *own, const FoundingServer *others,
                                 size_t count) {
    uint32_t found = 1;

    for (size_t i = 0; i < count; i++)
        found += founding_count_servers(own, others, i, others[i].cluster_name) == 0;
    return found;
}

static bool are_all_there(const FoundingServer *own, const FoundingServer *others, size_t count) {
    const uint32_t clusters = founding_count_clusters(own, others, count);

    for (size_t i = 0; i <= count; i++) {
        const FoundingServer *one = i < count ? &others[i] : own;
        if (founding_count_servers(own, others, count, one->cluster_name) < one->named ||
            clusters <= one->other_clusters)
            return false;
    }
    return true;
}

FoundingStep founding_decide(const FoundingServer *own, const FoundingServer *others, size_t count,
                             bool is_settled, size_t *out_members, size_t *out_count) {
    const uint32_t present = founding_count_servers(own, others, count, own->cluster_name);

    for (size_t i = 0; i < count; i++)
        if (others[i].cluster != 0 || others[i].has_streams || !goes_before(own, &others[i]))
            return FOUNDING_WAIT;
    bool has_enough = are_all_there(own, others, count) ||
                      (own->has_streams && is_settled && present * 2 > own->named);
    if (count == 0 || !has_enough)
        return FOUNDING_WAIT;
    out_members[0] = count;
    *out_count = 1;
    for (size_t i = 0; i < count && !own->has_streams; i++)
        out_members[(*out_count)++] = i;
    return FOUNDING_FOUND;
}

/* The founder may have known of fewer servers than this one does. */
static bool are_enough(const FoundingTally *tally, uint32_t promises) {
    return promises >= tally->founders ||
           (promises * 2 > tally->founders && promises * 2 > tally->named);
}

FoundingFate founding_judge(const FoundingTally *tally) {
    if (tally->has_begun || are_enough(tally, tally->promised))
        return FOUNDING_BEGINS;
    if (tally->has_other_begun || !are_enough(tally, tally->founders - tally->refused))
        return FOUNDING_FAILS;
    return FOUNDING_IS_OPEN;
}

FoundingOutcome founding_compare(FoundingSide own, FoundingSide other) {
    bool is_smaller =
        own.servers != other.servers ? own.servers < other.servers : own.cluster < other.cluster;

    if (!own.has_streams && (other.has_streams || is_smaller))
        return FOUNDING_YIELDS;
    return own.servers > other.servers ? FOUNDING_STAYS : FOUNDING_IS_APART;
}
