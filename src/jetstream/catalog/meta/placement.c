#include "jetstream/catalog/meta/placement.h"

#include <stdlib.h>

#include "base/mem.h"

/* Why servers were ruled out. */
typedef struct Reasons {
    bool is_offline, has_excluded, lacks_room, is_not_unique, is_at_limit;
    bool *is_missing; /* by tag that was asked for: some server lacks it, or has the excluded one */
} Reasons;

static bool has_tag(const PlacementServer *server, Slice tag) {
    for (size_t i = 0; i < server->tag_count; i++)
        if (slice_equal_ignoring_case(server->tags[i], tag))
            return true;
    return false;
}

static bool is_among(const size_t *all, size_t count, size_t one) {
    for (size_t i = 0; i < count; i++)
        if (all[i] == one)
            return true;
    return false;
}

static bool is_excluding(Slice tag) {
    return tag.len > 0 && tag.ptr[0] == '!';
}

static bool tags_suit(const PlacementServer *server, const PlacementAsk *ask, Reasons *reasons) {
    bool suits = true;
    for (size_t i = 0; i < ask->tag_count; i++) {
        bool is_excluded = is_excluding(ask->tags[i]);
        Slice tag = slice_from_at(ask->tags[i], is_excluded);
        if (has_tag(server, tag) != is_excluded)
            continue;
        reasons->is_missing[i] = true;
        suits = false;
    }
    return suits;
}

static bool suits(const PlacementServer *servers, size_t at, const PlacementAsk *ask,
                  Reasons *reasons) {
    const PlacementServer *server = &servers[at];
    bool is_kept = is_among(ask->kept, ask->kept_count, at);

    if (is_kept && ask->keeps_all)
        return true;
    if (ask->cluster.len > 0 && !slice_equal(server->cluster, ask->cluster))
        return false;
    if (is_among(ask->avoided, ask->avoided_count, at))
        return false;
    if (has_tag(server, LIT("!jetstream"))) {
        reasons->has_excluded = true;
        return false;
    }
    if (!tags_suit(server, ask, reasons))
        return false;
    if (!server->is_online && !is_kept) {
        reasons->is_offline = true;
        if (!ask->takes_offline || !server->has_reported)
            return false;
    }
    if (!is_kept && (server->lacks_storage || server->free_bytes < ask->bytes)) {
        reasons->lacks_room = true;
        return false;
    }
    if (!is_kept && ask->ha_assets_max > 0 && server->ha_assets >= ask->ha_assets_max) {
        reasons->is_at_limit = true;
        return false;
    }
    return true;
}

/* Empty: it has none, and stands in nobody's way. */
static Slice unique_tag_of(const PlacementServer *server, Slice prefix) {
    for (size_t i = 0; i < server->tag_count && prefix.len > 0; i++)
        if (server->tags[i].len >= prefix.len &&
            slice_equal_ignoring_case(slice_first(server->tags[i], prefix.len), prefix))
            return server->tags[i];
    return (Slice){0};
}

static bool is_unique(const PlacementServer *servers, size_t at, const size_t *chosen, size_t count,
                      Slice prefix) {
    Slice tag = unique_tag_of(&servers[at], prefix);
    for (size_t i = 0; i < count && tag.len > 0; i++)
        if (slice_equal_ignoring_case(unique_tag_of(&servers[chosen[i]], prefix), tag))
            return false;
    return true;
}

/* A stream that asks for a tag with the prefix wants its replicas together. */
static Slice unique_prefix(const PlacementAsk *ask) {
    const PlacementServer wanted = {.tags = ask->tags, .tag_count = ask->tag_count};
    return unique_tag_of(&wanted, ask->unique_tag).len ? (Slice){0} : ask->unique_tag;
}

/* a is the better server for one more replica. */
static bool is_better(const PlacementServer *a, const PlacementServer *b) {
    if (a->is_online != b->is_online)
        return a->is_online;
    if (a->is_unfit != b->is_unfit)
        return b->is_unfit;
    if (a->lacks_account != b->lacks_account)
        return b->lacks_account;
    if (a->replicas != b->replicas)
        return a->replicas < b->replicas;
    return a->free_bytes > b->free_bytes;
}

static void write_tags(Buf *out, const char *what, const PlacementAsk *ask, const Reasons *reasons,
                       bool is_excluded) {
    const char *separator = "";
    for (size_t i = 0; i < ask->tag_count; i++) {
        if (!reasons->is_missing[i] || is_excluding(ask->tags[i]) != is_excluded)
            continue;
        Slice tag = slice_from_at(ask->tags[i], is_excluded);
        buf_printf(out, "%s'%.*s'", *separator ? separator : what, SLICE_ARG(tag));
        separator = ", ";
    }
    if (*separator)
        buf_append_char(out, ']');
}

static void write_why(Buf *out, const PlacementAsk *ask, const Reasons *reasons) {
    buf_append_lit(out, "no suitable peers for placement");
    if (reasons->is_offline)
        buf_append_lit(out, ", peer offline");
    if (reasons->has_excluded)
        buf_append_lit(out, ", exclude tag set");
    if (reasons->lacks_room)
        buf_append_lit(out, ", insufficient storage");
    if (reasons->is_not_unique)
        buf_append_lit(out, ", server tag not unique");
    if (reasons->is_at_limit)
        buf_append_lit(out, ", miscellaneous issue");
    write_tags(out, ", tags not matched [", ask, reasons, false);
    write_tags(out, ", tags excluded [", ask, reasons, true);
}

static bool choose_in_cluster(const PlacementServer *servers, size_t count, const PlacementAsk *ask,
                              Reasons *reasons, size_t *out) {
    bool *is_open = mem_zalloc(count + 1); /* it suits, and was not chosen */
    size_t chosen = 0;

    for (size_t i = 0; i < count; i++)
        is_open[i] = suits(servers, i, ask, reasons);
    for (size_t i = 0; i < ask->kept_count && chosen < ask->replicas; i++) {
        if (!is_open[ask->kept[i]])
            continue;
        out[chosen++] = ask->kept[i];
        is_open[ask->kept[i]] = false;
    }
    while (chosen < ask->replicas) {
        size_t best = count;
        for (size_t i = 0; i < count; i++) {
            if (!is_open[i])
                continue;
            if (!is_unique(servers, i, out, chosen, unique_prefix(ask))) {
                reasons->is_not_unique = true;
                is_open[i] = false;
            } else if (best == count || is_better(&servers[i], &servers[best])) {
                best = i;
            }
        }
        /* Offline servers come last, so all that were chosen before the first one are a majority.
         */
        if (best == count || (!servers[best].is_online && chosen <= ask->replicas / 2))
            break;
        out[chosen++] = best;
        is_open[best] = false;
    }
    mem_free(is_open);
    return chosen == ask->replicas;
}

Status placement_choose(const PlacementServer *servers, size_t count, const PlacementAsk *ask,
                        size_t *out, Buf *out_why) {
    Reasons reasons = {.is_missing = mem_zalloc(ask->tag_count + 1)};
    bool is_found = choose_in_cluster(servers, count, ask, &reasons, out);
    PlacementAsk elsewhere = *ask;

    elsewhere.keeps_all = false;
    for (size_t i = 0; i < ask->other_cluster_count && !is_found; i++) {
        elsewhere.cluster = ask->other_clusters[i];
        is_found = choose_in_cluster(servers, count, &elsewhere, &reasons, out);
    }
    if (!is_found)
        write_why(out_why, ask, &reasons);
    mem_free(reasons.is_missing);
    return is_found ? OK : ERR_NOT_FOUND;
}
