#include "catalog/asset_facts.h"

/* The facts in the types that the JSON tables know. */
typedef struct Stored {
    AssetFacts facts;
    int64_t *replicas, *marks, *origin;
    size_t count, mark_count, origin_count;
    uint64_t epoch, change, rescue, rescue_epoch, rescue_term, evacuated, cluster_of, former_home;
} Stored;

#define OPTIONAL(member, name, kind) JSON_ROW(Stored, member, name, kind, .flags = JSON_OMIT_EMPTY)
#define NUMBERS(member, count, name)                                                               \
    JSON_LIST_ROW(Stored, member, count, name, JSON_DURATIONS, .flags = JSON_OMIT_EMPTY)

static const JsonField rows[] = {
    JSON_ROW(Stored, facts.group, "group", JSON_UINT),
    JSON_ROW(Stored, facts.created_ns, "created", JSON_INT),
    OPTIONAL(facts.is_update, "update", JSON_BOOL),
    OPTIONAL(facts.is_hidden, "hidden", JSON_BOOL),
    OPTIONAL(facts.is_reveal, "reveal", JSON_BOOL),
    NUMBERS(replicas, count, "copies"),
    NUMBERS(marks, mark_count, "marks"),
    OPTIONAL(epoch, "epoch", JSON_UINT),
    OPTIONAL(change, "change", JSON_UINT),
    OPTIONAL(facts.assignment.since_ns, "since", JSON_INT),
    OPTIONAL(facts.assignment.is_restored, "restored", JSON_BOOL),
    NUMBERS(origin, origin_count, "origin_servers"),
    OPTIONAL(facts.origin, "origin_config", JSON_RAW),
    OPTIONAL(evacuated, "evacuated", JSON_UINT),
    OPTIONAL(cluster_of, "cluster_of", JSON_UINT),
    OPTIONAL(rescue, "rescue", JSON_UINT),
    OPTIONAL(rescue_epoch, "rescue_epoch", JSON_UINT),
    OPTIONAL(rescue_term, "rescue_term", JSON_UINT),
    OPTIONAL(facts.assignment.rescue_ns, "rescue_time", JSON_INT),
    OPTIONAL(former_home, "former_home", JSON_UINT),
    OPTIONAL(facts.assignment.failover_ns, "failover", JSON_INT),
    OPTIONAL(facts.assignment.seed_seq, "seed_seq", JSON_UINT),
    OPTIONAL(facts.assignment.seed_time_ns, "seed_time", JSON_INT),
    OPTIONAL(facts.config, "config", JSON_RAW),
};
static const JsonSchema schema = JSON_SCHEMA("Asset", rows);

void asset_facts_write(Buf *out, const AssetFacts *facts, const StreamConfig *config) {
    const Assignment *assignment = &facts->assignment;
    int64_t replicas[ASSIGNED_MAX], marks[ASSIGNED_MAX], origin[STREAM_REPLICAS_MAX];
    const bool has_marks =
        assignment->change != CHANGE_NONE || assignment_voters(assignment) < assignment->count;
    Stored stored = {
        .facts = *facts,
        .replicas = replicas,
        .marks = marks,
        .origin = origin,
        .count = assignment->count,
        .mark_count = has_marks ? assignment->count : 0,
        .origin_count = assignment->origin_count,
        .epoch = assignment->epoch,
        .change = assignment->change,
        .rescue = assignment->rescue,
        .rescue_epoch = assignment->rescue_epoch,
        .rescue_term = assignment->rescue_term,
        .evacuated = assignment->evacuated,
        .cluster_of = assignment->cluster_of,
        .former_home = assignment->former_home,
    };

    for (size_t i = 0; i < assignment->count; i++) {
        replicas[i] = (int64_t)assignment->replicas[i];
        marks[i] = assignment->marks[i];
    }
    for (size_t i = 0; i < assignment->origin_count; i++)
        origin[i] = assignment->origin[i];
    stored.facts.config = (Slice){0};
    json_write(out, &schema, &stored);
    out->len--; /* the config is the last member, and may be too long to be copied */
    buf_append_lit(out, ",\"config\":");
    stream_config_write(out, config, false);
    buf_append_char(out, '}');
}

static bool read_assignment(const Stored *stored, Assignment *assignment) {
    if (stored->count > ASSIGNED_MAX || stored->mark_count > stored->count ||
        stored->origin_count > STREAM_REPLICAS_MAX || stored->change > CHANGE_READ_REPLICAS ||
        stored->rescue > RESCUE_SEEDED || (stored->epoch > 0 && stored->count == 0) ||
        (stored->epoch | stored->rescue_epoch | stored->rescue_term | stored->evacuated |
         stored->cluster_of | stored->former_home) >>
            32)
        return false;
    assignment->count = (uint8_t)stored->count;
    assignment->origin_count = (uint8_t)stored->origin_count;
    assignment->change = (AssignmentChange)stored->change;
    assignment->rescue = (RescuePhase)stored->rescue;
    assignment->epoch = (uint32_t)stored->epoch;
    assignment->rescue_epoch = (uint32_t)stored->rescue_epoch;
    assignment->rescue_term = (uint32_t)stored->rescue_term;
    assignment->evacuated = (uint32_t)stored->evacuated;
    assignment->cluster_of = (uint32_t)stored->cluster_of;
    assignment->former_home = (uint32_t)stored->former_home;
    for (size_t i = 0; i < stored->count; i++) {
        uint64_t marks = i < stored->mark_count ? (uint64_t)stored->marks[i] : 0;
        assignment->replicas[i] = (uint64_t)stored->replicas[i];
        assignment->marks[i] = (uint8_t)marks;
        if (marks > MARKS_ALL || replica_server(assignment->replicas[i]) == 0)
            return false;
    }
    for (size_t i = 0; i < stored->origin_count; i++)
        assignment->origin[i] = (uint32_t)stored->origin[i];
    return true;
}

Status asset_facts_read(Slice json, Arena *arena, AssetFacts *out_facts) {
    Stored stored = {0};

    if (json_read(json, &schema, JSON_LOOSE, arena, &stored, NULL) != OK ||
        stored.facts.group == 0 || stored.facts.group > UINT32_MAX ||
        stored.facts.config.len == 0 || !read_assignment(&stored, &stored.facts.assignment))
        return ERR_CORRUPT;
    *out_facts = stored.facts;
    return OK;
}
